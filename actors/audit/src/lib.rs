//! The audit logs of operators and workspaces.
