//! Lets an engine implement a renamed read under either name.
//!
//! The default of each name calls the other, so old and new callers both work with old and new engines. The compiler
//! cannot require one of two methods, and with an engine that has neither, the defaults would overflow the stack.

use crate::{StoreError, StoreFuture};
use std::cell::Cell;

/// Maximum number of nested calls of former names. Each store in front of an engine makes at most one.
const DEPTH_MAX: u32 = 32;

thread_local!(static DEPTH: Cell<u32> = const { Cell::new(0) });

/// Restores the depth when a call returns or panics.
struct OuterDepth(u32);

impl Drop for OuterDepth {
    fn drop(&mut self) {
        DEPTH.set(self.0);
    }
}

/// Starts the read with this current name, or fails if the engine does not implement it.
pub(super) fn call_renamed<T: Send + 'static>(
    name: &str,
    start: impl FnOnce() -> StoreFuture<T>,
) -> StoreFuture<T> {
    let outer = OuterDepth(DEPTH.replace(DEPTH.get() + 1));
    if outer.0 >= DEPTH_MAX {
        let why = format!("this engine must implement `Store::{name}`");
        return Box::pin(std::future::ready(Err(StoreError::Unavailable(why))));
    }
    start()
}
