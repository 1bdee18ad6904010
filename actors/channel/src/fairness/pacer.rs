//! A token bucket that can go into debt, so that a caller learns how long to wait. It is pure.

use std::time::Duration;

/// The bucket, stored as the time at which it is full again. The caller passes in the rate, which may change.
#[derive(Debug, Clone, Copy, Default)]
pub struct Pacer {
    full_at: Duration,
}

impl Pacer {
    /// Returns the time until the bucket is out of debt. It holds the tokens of the time `burst`.
    pub fn wait(&self, now: Duration, burst: Duration) -> Duration {
        self.full_at.saturating_sub(now.saturating_add(burst))
    }

    /// Takes `cost` tokens from a bucket that gains `per_s` each second. A rate of 0 is unlimited.
    pub fn charge(&mut self, now: Duration, cost: u64, per_s: u64) {
        let nanos = cost.saturating_mul(1_000_000_000).checked_div(per_s).unwrap_or(0);
        self.full_at = self.full_at.max(now).saturating_add(Duration::from_nanos(nanos));
    }

    /// Cancels any debt, which leaves the bucket empty.
    pub fn cancel_debt(&mut self, now: Duration, burst: Duration) {
        self.full_at = self.full_at.min(now.saturating_add(burst));
    }
}
