//! Bounded waits in world time. Every sleep is an event, so a change of a polling period changes what a seed does.

use crate::world::World;
use crate::world::report::{Checked, Violation};
use futures::future::BoxFuture;
use std::time::Duration;

/// The limit of a wait for a condition.
pub(crate) struct Deadline<'a> {
    world: &'a World,
    at: Duration,
    period: Duration,
}

impl World {
    /// Starts a wait that polls with this period, for at most `limit`.
    pub(crate) fn deadline(&self, limit: Duration, period: Duration) -> Deadline<'_> {
        Deadline { world: self, at: self.now() + limit, period }
    }

    /// Returns the output of `work`, or `None` if it takes longer than `limit`.
    pub(crate) async fn timeout<T>(&self, limit: Duration, work: BoxFuture<'_, T>) -> Option<T> {
        tokio::select! {
            biased;
            output = work => Some(output),
            () = self.sleep(limit) => None,
        }
    }
}

impl Deadline<'_> {
    /// Waits before the next try. Once the time is up, it fails with the reason for waiting.
    pub(crate) async fn retry(&self, reason: Violation) -> Checked {
        if self.world.now() >= self.at {
            return Err(reason);
        }
        self.world.sleep(self.period).await;
        Ok(())
    }

    /// Repeats a check until it passes.
    pub(crate) async fn until(&self, check: &(dyn Fn() -> Checked + Sync)) -> Checked {
        while let Err(reason) = check() {
            self.retry(reason).await?;
        }
        Ok(())
    }
}
