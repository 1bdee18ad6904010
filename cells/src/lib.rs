//! The `waggle` binary: its command line, and the wiring of a node.
//!
//! [`boot`] assembles a node from `actors` and the `cells-*` crates, and stops it again. Its only feature is
//! `waggle doctor`, whose checks need most of them.

// `println!` panics if the reader has closed the pipe. Commands print through `cli::output`.
#![deny(clippy::print_stdout)]

pub mod boot;
pub mod cli;
mod doctor;
pub mod search;
