//! The released paths of items that are now in crates of their own. New code uses those crates.

mod compat;

#[doc(hidden)]
pub use compat::*;
