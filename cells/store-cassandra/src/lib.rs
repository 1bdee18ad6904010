//! The store engine for Cassandra and ScyllaDB.
