//! The bus on Valkey or Redis.
