//! The fuzz target for `tests/suite/parsers/archives.rs`.
#![no_main]

fuzz::target!(archives);
