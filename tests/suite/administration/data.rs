//! Import, export and quotas.
