//! The fuzz target for `tests/suite/parsers/queries.rs`.
#![no_main]

fuzz::target!(queries);
