//! The fuzz target for `tests/suite/parsers/mrkdwn.rs`.
#![no_main]

fuzz::target!(mrkdwn);
