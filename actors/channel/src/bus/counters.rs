//! Rate limits that all nodes count together. The server holds each token bucket as the time that it needs to refill.
//!
//! A node decides from its own copy, and reports afterwards. The reply updates the copy. A caller who has exceeded the
//! limit meanwhile waits that much longer.

use super::{Bus, Request, USED_US_MAX};
use cluster::FastMap;
use xxhash_rust::xxh3::xxh3_128_with_seed;

/// A bucket holds the tokens of this time.
pub(super) const MINUTE_US: i64 = 60_000_000;
/// A node reports once it has used the tokens of this time, so callers far below their limit cause no requests.
const REPORT_US_MIN: i64 = 100_000;
/// The interval at which full buckets are forgotten.
const SWEEP_INTERVAL_US: i64 = 10_000_000;
/// The maximum number of copies. Further callers are limited by each node alone.
const BUCKETS_MAX: usize = 100_000;

#[derive(Default)]
struct Bucket {
    full_at_us: i64,
    unreported_us: i64,
}

/// This node's copies of the buckets.
#[derive(Default)]
pub(super) struct Counters {
    buckets: FastMap<u128, Bucket>,
    swept_at_us: i64,
}

fn token_us(per_minute: u64) -> i64 {
    (MINUTE_US as u64 / per_minute.max(1)) as i64
}

impl Bus {
    /// Takes a token from the named bucket, or returns the milliseconds until there is one. It always succeeds while
    /// the server is unreachable, so the caller needs a limit of its own too.
    pub fn take_token(&self, name: &str, per_minute: u64) -> Result<(), u32> {
        self.charge(name, token_us(per_minute))
    }

    /// Returns a token that was taken.
    pub fn return_token(&self, name: &str, per_minute: u64) {
        // Only a positive cost can be refused.
        let _ = self.charge(name, -token_us(per_minute));
    }

    fn now_us(&self) -> i64 {
        self.host.monotonic().as_micros() as i64
    }

    fn charge(&self, name: &str, cost_us: i64) -> Result<(), u32> {
        let Some(identity) = self.identity.filter(|_| self.outbox.is_connected()) else { return Ok(()) };
        let key = xxh3_128_with_seed(name.as_bytes(), identity.id);
        let mut counters = self.counters.lock();
        let now_us = self.now_us();
        if now_us - counters.swept_at_us >= SWEEP_INTERVAL_US {
            counters.swept_at_us = now_us;
            counters.buckets.retain(|_, bucket| bucket.full_at_us > now_us);
        }
        if counters.buckets.len() >= BUCKETS_MAX && !counters.buckets.contains_key(&key) {
            metrics::counter!("waggle_bus_fallbacks_total", "why" => "full").increment(1);
            return Ok(());
        }
        let bucket = counters.buckets.entry(key).or_default();
        let used_us = (bucket.full_at_us - now_us).max(0) + cost_us;
        if cost_us > 0 && used_us > MINUTE_US {
            return Err(((used_us - MINUTE_US) / 1000 + 1) as u32);
        }
        bucket.full_at_us = now_us + used_us;
        bucket.unreported_us += cost_us;
        if bucket.unreported_us.abs() >= REPORT_US_MIN {
            self.outbox.push(Request::Count(key, std::mem::take(&mut bucket.unreported_us)));
        }
        Ok(())
    }

    pub(super) fn on_count(&self, key: u128, used_us: i64) {
        if let Some(bucket) = self.counters.lock().buckets.get_mut(&key) {
            bucket.full_at_us = self.now_us() + used_us.clamp(0, USED_US_MAX) + bucket.unreported_us;
        }
        metrics::counter!("waggle_bus_counts_total").increment(1);
    }
}
