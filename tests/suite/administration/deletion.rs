//! Deleting channels, workspaces and people.
