//! The fuzz target for `tests/suite/parsers/records.rs`.
#![no_main]

fuzz::target!(records);
