//! Limits password guesses per account name and per client address. Each node counts separately.

use actors_model::limits::TokenBucket;
use actors_services::auth;
use actors_slack::failure::Failure;
use proto::refusal::Refusal;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Wrong passwords per minute for one name, whether or not it has an account.
const PER_NAME_PER_MINUTE: u64 = 5;
/// Attempts per minute from one address.
const PER_ADDRESS_PER_MINUTE: u64 = 60;
/// Maximum number of buckets in a generation. Each new name costs its sender a hash, so filling a generation takes
/// longer than the minute in which a bucket refills.
const GENERATION_MAX: usize = 50_000;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    /// A hash of the name, whose size the client does not control.
    Name(String),
    Address(IpAddr),
}

/// Buckets in two generations. When the newer one is full, the older one is dropped.
#[derive(Default)]
struct Buckets {
    newer: BTreeMap<Key, TokenBucket>,
    older: BTreeMap<Key, TokenBucket>,
}

/// A node's count of recent attempts.
#[derive(Default)]
pub(crate) struct Attempts(Mutex<Buckets>);

impl Attempts {
    /// Counts an attempt, or fails with `ratelimited`.
    pub(crate) fn take(&self, name: &str, address: Option<IpAddr>, now: Duration) -> Result<(), Failure> {
        if let Some(address) = address {
            self.take_from(Key::Address(address), ("address", PER_ADDRESS_PER_MINUTE), now)?;
        }
        self.take_from(Key::Name(auth::hash(name)), ("name", PER_NAME_PER_MINUTE), now)
    }

    /// Forgets the attempts for a name, because the last one had the right password.
    pub(crate) fn succeeded(&self, name: &str) {
        let (key, mut buckets) = (Key::Name(auth::hash(name)), self.buckets());
        buckets.newer.remove(&key);
        buckets.older.remove(&key);
    }

    fn take_from(&self, key: Key, (limit, rate): (&'static str, u64), now: Duration) -> Result<(), Failure> {
        let mut buckets = self.buckets();
        let Buckets { newer, older } = &mut *buckets;
        if newer.len() >= GENERATION_MAX && !newer.contains_key(&key) {
            *older = std::mem::take(newer);
        }
        let full = TokenBucket::per_minute(rate, now);
        let bucket = newer.entry(key).or_insert_with_key(|key| older.remove(key).unwrap_or(full));
        bucket.take(now).map_err(|retry_after_ms| {
            metrics::counter!("waggle_password_refusals_total", "limit" => limit).increment(1);
            Refusal::Busy { retry_after_ms }.into()
        })
    }

    fn buckets(&self) -> MutexGuard<'_, Buckets> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_limited_from_all_addresses_until_time_passes_or_it_succeeds() {
        let attempts = Attempts::default();
        let from = |last: u8, now| attempts.take("ann", Some([192, 0, 2, last].into()), now).is_ok();
        assert_eq!((0..20).filter(|last| from(*last, Duration::ZERO)).count(), 5);
        assert_eq!((0..20).filter(|last| from(*last, Duration::from_secs(12))).count(), 1);
        attempts.succeeded("ann");
        assert_eq!((0..20).filter(|last| from(*last, Duration::from_secs(12))).count(), 5);
    }

    #[test]
    fn an_address_is_limited_for_all_names() {
        let attempts = Attempts::default();
        let allowed = |address| {
            (0..100).filter(|name| attempts.take(&name.to_string(), address, Duration::ZERO).is_ok()).count()
        };
        assert_eq!([allowed(Some([192, 0, 2, 1].into())), allowed(None)], [60, 100]);
    }
}
