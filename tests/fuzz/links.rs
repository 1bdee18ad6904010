//! The fuzz target for `tests/suite/parsers/links.rs`.
#![no_main]

fuzz::target!(links);
