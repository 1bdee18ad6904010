//! Rate limiting.

use std::time::Duration;

/// One token in the bucket's internal unit. The unit is exact, so refills are never lost to rounding.
const TOKEN: u64 = 60_000_000_000;

/// A token bucket with an average rate per minute and a maximum `burst`. The caller passes in the time.
#[derive(Debug, Clone, Copy)]
pub struct TokenBucket {
    per_minute: u64,
    burst: u64,
    /// The current fill. One unit is the refill per nanosecond at a rate of one token per minute.
    held: u64,
    at: Duration,
}

impl TokenBucket {
    /// Creates a full bucket.
    pub fn new(per_s: u32, burst: u32, now: Duration) -> Self {
        Self::with_rate(u64::from(per_s) * 60, burst.into(), now)
    }
    /// Creates a full bucket whose burst equals one minute's refill.
    pub fn per_minute(per_minute: u64, now: Duration) -> Self {
        Self::with_rate(per_minute, per_minute, now)
    }
    fn with_rate(per_minute: u64, burst: u64, now: Duration) -> Self {
        let burst = burst.max(1).saturating_mul(TOKEN);
        Self { per_minute: per_minute.max(1), burst, held: burst, at: now }
    }
    /// Returns a token that was taken.
    pub fn give_back(&mut self) {
        self.held = self.held.saturating_add(TOKEN).min(self.burst);
    }
    /// Takes one token, or returns the number of milliseconds until one is available.
    pub fn take(&mut self, now: Duration) -> Result<(), u32> {
        let passed = u64::try_from(now.saturating_sub(self.at).as_nanos()).unwrap_or(u64::MAX);
        self.at = self.at.max(now);
        self.held = self.held.saturating_add(passed.saturating_mul(self.per_minute)).min(self.burst);
        if let Some(rest) = self.held.checked_sub(TOKEN) {
            self.held = rest;
            return Ok(());
        }
        let wait_ms = (TOKEN - self.held).div_ceil(self.per_minute).div_ceil(1_000_000);
        Err(u32::try_from(wait_ms).unwrap_or(u32::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_passes_then_the_rate_holds_and_the_refusal_names_the_delay() {
        let at = Duration::from_millis;
        let mut bucket = TokenBucket::new(10, 3, at(0));
        assert_eq!([bucket.take(at(0)), bucket.take(at(0)), bucket.take(at(0))], [Ok(()); 3]);
        assert_eq!(bucket.take(at(0)), Err(100));
        assert_eq!(bucket.take(at(99)), Err(1));
        assert_eq!(bucket.take(at(100)), Ok(()));
        assert_eq!(bucket.take(at(50)), Err(100), "a clock that goes back adds no tokens");
    }

    #[test]
    fn a_bucket_of_a_minute_is_full_again_after_one() {
        let at = Duration::from_millis;
        let mut bucket = TokenBucket::per_minute(2, at(0));
        assert_eq!(
            [bucket.take(at(0)), bucket.take(at(0)), bucket.take(at(0))],
            [Ok(()), Ok(()), Err(30_000)]
        );
        assert_eq!((bucket.take(at(29_999)), bucket.take(at(30_000))), (Err(1), Ok(())));
    }
}
