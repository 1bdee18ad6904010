//! The fuzz target for `tests/suite/parsers/gossip.rs`.
#![no_main]

fuzz::target!(gossip);
