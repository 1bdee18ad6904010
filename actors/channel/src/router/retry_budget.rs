//! A retry budget for commands whose replies were lost.
//!
//! If many replies are lost at once, unlimited retries would keep a slow node from ever recovering (Bronson et al.,
//! "Metastable failures in distributed systems", HotOS 2021). First attempts earn tokens and retries spend them. When
//! the budget is empty, a retry is delayed but never refused.

use actors_model::limits::{Pacer, Rate};
use cluster::host::Host;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

/// Number of first attempts that earn one retry.
const ATTEMPTS_PER_RETRY: u64 = 5;
/// Number of retries added to the budget each second, regardless of traffic.
const RETRIES_PER_SECOND: u64 = 100;
/// Maximum number of saved retries. It lets everything that was in flight to a dead node be resent at once.
const BURST_MAX: u64 = 4096;
/// Maximum time that a retry waits for the budget, because its caller does not wait indefinitely.
const WAIT_MAX: Duration = Duration::from_secs(5);
/// Interval at which a waiting retry checks the budget.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A token bucket with one token for each retry.
#[derive(Debug, Default)]
pub(super) struct RetryBudget {
    /// The first attempts that the bucket does not reflect yet.
    earned: AtomicU64,
    bucket: Mutex<Pacer>,
}

impl RetryBudget {
    /// Credits the budget for a command's first attempt.
    pub(super) fn deposit(&self) {
        self.earned.fetch_add(1, Relaxed);
    }

    /// Waits until the budget allows a retry, or until [`WAIT_MAX`] has passed.
    pub(super) async fn acquire(&self, host: &Host) {
        let until = host.monotonic() + WAIT_MAX;
        while host.monotonic() < until && !self.try_acquire(host.monotonic()) {
            metrics::counter!("waggle_commands_resent_later_total").increment(1);
            host.sleep(POLL_INTERVAL).await;
        }
        metrics::counter!("waggle_commands_resent_total").increment(1);
    }

    fn try_acquire(&self, now: Duration) -> bool {
        let mut bucket = self.bucket.lock();
        let rate = Rate::per_s(RETRIES_PER_SECOND, BURST_MAX);
        let earned = u32::try_from(self.earned.swap(0, Relaxed)).unwrap_or(u32::MAX);
        bucket.refund(rate.interval() * earned / ATTEMPTS_PER_RETRY as u32);
        bucket.take(now, rate).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drain(budget: &RetryBudget, now: Duration) -> u64 {
        (0..).take_while(|_| budget.try_acquire(now)).count() as u64
    }

    #[test]
    fn allows_a_burst_and_then_one_retry_per_five_first_attempts() {
        let budget = RetryBudget::default();
        let now = Duration::from_secs(7);
        assert_eq!(drain(&budget, now), BURST_MAX);
        (0..1000).for_each(|_| budget.deposit());
        assert_eq!(drain(&budget, now), 1000 / ATTEMPTS_PER_RETRY);
        assert_eq!(drain(&budget, now + Duration::from_secs(2)), 2 * RETRIES_PER_SECOND);
        assert_eq!(drain(&budget, now + Duration::from_secs(9999)), BURST_MAX);
    }

    #[test]
    fn frequent_polling_does_not_reduce_the_refill() {
        let budget = RetryBudget::default();
        let begun = Duration::from_secs(7);
        drain(&budget, begun);
        let each = (1..=1000).map(|ms| drain(&budget, begun + Duration::from_millis(ms)));
        assert_eq!(each.sum::<u64>(), RETRIES_PER_SECOND);
    }
}
