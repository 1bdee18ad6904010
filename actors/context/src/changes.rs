//! Tracks whether a request of several steps has already changed something.
//!
//! A refusal promises that nothing was changed, but it speaks only for its own step. The caller of [`track`] must not
//! pass that promise on once an earlier step has taken effect.

use futures::FutureExt;
use std::cell::Cell;

tokio::task_local! {
    /// Whether a command of the request that the current task serves has appended an event.
    static HAS_CHANGED: Cell<bool>;
}

/// Runs a request. Returns its result, and whether any command that it executed took effect.
pub fn track<T>(request: impl Future<Output = T>) -> impl Future<Output = (T, bool)> {
    HAS_CHANGED.scope(Cell::new(false), request.map(|result| (result, HAS_CHANGED.with(Cell::get))))
}

/// Notes that a command has taken effect.
pub fn record() {
    let _ = HAS_CHANGED.try_with(|has_changed| has_changed.set(true)); // background work is not tracked
}
