//! The fuzz target for `tests/suite/parsers/scim.rs`.
#![no_main]

fuzz::target!(scim);
