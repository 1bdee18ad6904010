//! A workspace's audit log.
