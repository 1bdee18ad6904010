//! Rate limits that all nodes count together. The server holds each token bucket as the time that it needs to refill.
//!
//! A node decides from its own copy, and reports afterwards. The reply updates the copy. A caller who has exceeded the
//! limit meanwhile waits that much longer.

use super::{Bus, Request, USED_US_MAX};
use actors_model::limits::{Pacer, Rate};
use cluster::FastMap;
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_128_with_seed;

/// A bucket holds the tokens of this time.
pub(super) const MINUTE_US: i64 = proto::ts::MINUTE_US.cast_signed();
/// A node reports once it has used the tokens of this time, so callers far below their limit cause no requests.
const REPORT_US_MIN: i64 = 100_000;
/// The interval at which full buckets are forgotten.
const SWEEP_INTERVAL: Duration = Duration::from_secs(10);
/// The maximum number of copies. Further callers are limited by each node alone.
const BUCKETS_MAX: usize = 100_000;

#[derive(Default)]
struct Bucket {
    pacer: Pacer,
    unreported_us: i64,
}

/// This node's copies of the buckets.
#[derive(Default)]
pub(super) struct Counters {
    buckets: FastMap<u128, Bucket>,
    swept_at: Duration,
}

#[derive(Clone, Copy)]
enum Change {
    Take,
    Return,
}

impl Bus {
    /// Takes a token from the named bucket, or returns the milliseconds until there is one. It always succeeds while
    /// the server is unreachable, so the caller needs a limit of its own too.
    pub fn take_token(&self, name: &str, per_minute: u64) -> Result<(), u32> {
        self.count(name, Rate::per_minute(per_minute), Change::Take)
    }

    /// Returns a token that was taken.
    pub fn return_token(&self, name: &str, per_minute: u64) {
        // A return is never refused.
        let _ = self.count(name, Rate::per_minute(per_minute), Change::Return);
    }

    fn count(&self, name: &str, rate: Rate, change: Change) -> Result<(), u32> {
        let Some(identity) = self.identity else { return Ok(()) };
        if !self.outbox.is_connected() {
            return Ok(());
        }

        let key = xxh3_128_with_seed(name.as_bytes(), identity.id);
        let mut counters = self.counters.lock();
        let now = self.host.monotonic();
        if now >= counters.swept_at + SWEEP_INTERVAL {
            counters.swept_at = now;
            counters.buckets.retain(|_, bucket| !bucket.pacer.wait(now, Duration::ZERO).is_zero());
        }
        if counters.buckets.len() >= BUCKETS_MAX && !counters.buckets.contains_key(&key) {
            metrics::counter!("waggle_bus_fallbacks_total", "why" => "full").increment(1);
            return Ok(());
        }

        let bucket = counters.buckets.entry(key).or_default();
        let token_us = rate.interval().as_micros() as i64;
        bucket.unreported_us += match change {
            Change::Take => bucket.pacer.take(now, rate).map(|()| token_us)?,
            Change::Return => {
                bucket.pacer.refund(rate.interval());
                -token_us
            }
        };

        if bucket.unreported_us.abs() >= REPORT_US_MIN {
            self.outbox.push(Request::Count(key, std::mem::take(&mut bucket.unreported_us)));
        }
        Ok(())
    }

    pub(super) fn on_count(&self, key: u128, used_us: i64) {
        if let Some(bucket) = self.counters.lock().buckets.get_mut(&key) {
            let used_us = (used_us.clamp(0, USED_US_MAX) + bucket.unreported_us).max(0);
            bucket.pacer = Pacer::full_at(self.host.monotonic() + Duration::from_micros(used_us as u64));
        }
        metrics::counter!("waggle_bus_counts_total").increment(1);
    }
}
