//! The fuzz target for `tests/suite/parsers/cursors.rs`.
#![no_main]

fuzz::target!(cursors);
