//! The `waggle` binary: its command line, and the wiring of a node.
//!
//! [`boot`] assembles a node from `actors` and the `cells-*` crates, and stops it again. This crate implements no
//! feature itself.

pub mod boot;
pub mod cli;
mod compat;
pub mod search;

#[doc(hidden)]
pub use compat::*;
