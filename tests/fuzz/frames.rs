//! The fuzz target for `tests/suite/parsers/frames.rs`.
#![no_main]

fuzz::target!(frames);
