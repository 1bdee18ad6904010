//! The circuit breaker for connection storms. While it is open, connections are refused before they are
//! authenticated, which is much cheaper. It is pure.

use cluster::breaker::{self, Recovery};
use std::time::Duration;

/// Attempts are counted over this period, and the breaker stays open for as long. The clients that wait for the
/// subscription budget keep the gateway busy meanwhile.
pub const PERIOD: Duration = Duration::from_secs(1);
/// A client that exceeds the subscription budget counts as this many attempts.
const REFUSAL_WEIGHT: u64 = 10;

/// The breaker's state.
#[derive(Debug)]
pub struct Breaker(breaker::Breaker);

impl Default for Breaker {
    fn default() -> Self {
        Self::new(0)
    }
}

impl Breaker {
    /// Creates a closed breaker that opens above this many attempts per second. With 0 it never opens.
    pub fn new(attempts_max: u64) -> Self {
        let limit = if attempts_max == 0 { u64::MAX } else { attempts_max.saturating_add(1) };
        Self(breaker::Breaker::new(limit, Recovery::Period(PERIOD)))
    }

    /// Returns whether connections are refused.
    pub fn is_open(&self, now: Duration) -> bool {
        self.0.is_open(now)
    }

    /// Counts a connection attempt. Returns whether that opened the breaker.
    pub fn record_attempt(&mut self, now: Duration) -> bool {
        self.0.record_failures(now, 1)
    }

    /// Counts a client that exceeded the subscription budget. Returns whether that opened the breaker.
    pub fn record_refusal(&mut self, now: Duration) -> bool {
        self.0.record_failures(now, REFUSAL_WEIGHT)
    }
}
