//! Activates channels without a client request, because their logs may have events that no actor has fanned out or
//! followed up.

use super::Router;
use crate::channel::load;
use crate::channel::replay::NO_EVENTS;
use crate::home;
use actors_store::{LogId, StoreError};
use cluster::backoff::Backoff;
use futures::future::ready;
use futures::stream::{self, StreamExt};
use std::time::Duration;

/// The name of the tasks that activate such channels. A task runs until its last check.
pub const ACTIVATION_TASK: &str = "wake";

/// Delays before each check for an append that may commit late. A store request ends within seconds.
pub const LATE_APPEND_CHECKS: [Duration; 3] =
    [Duration::from_secs(2), Duration::from_secs(5), Duration::from_secs(10)];

/// Maximum number of concurrent activations. A node that takes over from a busy one has thousands to run.
const CONCURRENCY_MAX: usize = 32;
/// The first and the maximum backoff between activation attempts.
const BACKOFF_FIRST: Duration = Duration::from_millis(200);
const BACKOFF_MAX: Duration = Duration::from_secs(5);
/// Maximum number of attempts, about five minutes in total. After that a channel is activated only on demand.
const ATTEMPTS_MAX: usize = 64;

/// Returns the exponential backoff to wait after each activation attempt.
pub fn backoffs() -> impl Iterator<Item = Duration> {
    let mut backoff = Backoff::new(BACKOFF_FIRST, BACKOFF_MAX);
    std::iter::repeat_with(move || backoff.next_delay()).take(ATTEMPTS_MAX)
}

impl Router {
    /// Watches for an append after `tail` that has lost its task or its actor, and may commit after the log was
    /// reloaded. Polls the log for a while, and notifies the owner if it advances.
    pub(crate) fn watch_orphaned_append(&self, log: LogId, tail: u64) {
        metrics::counter!("waggle_appends_orphaned_total").increment(1);
        let router = self.clone();
        self.host().spawn(ACTIVATION_TASK, async move {
            for wait in [Duration::ZERO].into_iter().chain(LATE_APPEND_CHECKS) {
                router.host().sleep(wait).await;
                if let Some(found) = router.stored_tail(&log).await.filter(|found| *found > tail) {
                    router.tail_seen(&log, found);
                    return router.activate_all(vec![log]).await;
                }
            }
        });
    }

    /// Reads a log's stored tail, retrying with backoff. Returns `None` if the log is damaged or all attempts fail.
    async fn stored_tail(&self, log: &LogId) -> Option<u64> {
        for backoff in backoffs() {
            match load::tail(&*self.0.appender.store, log).await {
                Ok(tail) => return Some(tail),
                Err(StoreError::Damaged(_)) => break,
                Err(_) => self.host().sleep(backoff).await,
            }
        }
        None
    }

    /// Activates channels, retrying failures with backoff.
    pub async fn activate_all(&self, mut remaining: Vec<LogId>) {
        for backoff in backoffs() {
            remaining = self.try_activate(remaining).await;
            if remaining.is_empty() {
                return;
            }
            self.host().sleep(backoff).await;
        }
    }

    /// Tries once to activate each channel. Returns those that failed and are worth retrying.
    #[cluster::boxed]
    pub async fn try_activate(&self, logs: Vec<LogId>) -> Vec<LogId> {
        let activations = stream::iter(logs).map(async |log| {
            let error =
                self.read(&log, NO_EVENTS, 1).await.err().filter(|error| !home::is_elsewhere_error(error))?;
            if self.host().is_draining() {
                // The node that takes the slot over activates its channels.
                return None;
            }
            tracing::warn!(?log, %error, "failed to activate the channel");
            // Damage is permanent, and is reported to any caller that needs the channel.
            (!matches!(error, StoreError::Damaged(_))).then_some(log)
        });
        activations.buffered(CONCURRENCY_MAX).filter_map(ready).collect().await
    }
}
