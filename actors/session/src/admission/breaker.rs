//! The circuit breaker for connection storms. While it is open, connections are refused before they are
//! authenticated, which is much cheaper. It is pure.

use std::time::Duration;

/// Attempts are counted over this period, and the breaker stays open for as long. The clients that wait for the
/// subscription budget keep the gateway busy meanwhile.
pub const PERIOD: Duration = Duration::from_secs(1);
/// A client that exceeds the subscription budget counts as this many attempts.
const REFUSAL_WEIGHT: u64 = 10;

/// The breaker's state.
#[derive(Debug, Default)]
pub struct Breaker {
    attempts_max: u64,
    period_ends: Duration,
    attempts: u64,
    open_until: Duration,
}

impl Breaker {
    /// Creates a closed breaker that opens above this many attempts per second. With 0 it never opens.
    pub fn new(attempts_max: u64) -> Self {
        Self { attempts_max, ..Self::default() }
    }

    /// Returns whether connections are refused.
    pub fn is_open(&self, now: Duration) -> bool {
        now < self.open_until
    }

    /// Counts a connection attempt. Returns whether that opened the breaker.
    pub fn record_attempt(&mut self, now: Duration) -> bool {
        self.record(now, 1)
    }

    /// Counts a client that exceeded the subscription budget. Returns whether that opened the breaker.
    pub fn record_refusal(&mut self, now: Duration) -> bool {
        self.record(now, REFUSAL_WEIGHT)
    }

    fn record(&mut self, now: Duration, weight: u64) -> bool {
        if self.attempts_max == 0 || self.is_open(now) {
            return false;
        }
        if now >= self.period_ends {
            (self.period_ends, self.attempts) = (now + PERIOD, 0);
        }
        self.attempts += weight;
        if self.attempts > self.attempts_max {
            self.open_until = now + PERIOD;
        }
        self.is_open(now)
    }
}
