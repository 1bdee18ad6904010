//! Limits password guesses per account name and per client address. Each node counts on its own. With a bus, a name
//! must also pass the count of all nodes.

use actors_access::auth;
use actors_context::Context;
use actors_model::limits::{Pacer, Rate};
use actors_slack::failure::Failure;
use cluster::cache::Cache;
use parking_lot::Mutex;
use proto::refusal::Refusal;
use std::net::IpAddr;
use std::time::Duration;

/// Wrong passwords per minute for one name, whether or not it has an account.
const PER_NAME_PER_MINUTE: u64 = 5;
/// Wrong passwords per minute from one address.
const PER_ADDRESS_PER_MINUTE: u64 = 60;
/// Maximum number of buckets. Each new name costs its sender a hash, and a refused attempt adds no bucket. Evicting a
/// bucket therefore takes longer than the minute in which it refills.
const BUCKETS_MAX: usize = 100_000;

#[derive(Clone, PartialEq, Eq, Hash)]
enum Key {
    /// A hash of the name, whose size the client does not control.
    Name(String),
    Address(IpAddr),
}

impl Key {
    /// Groups IPv6 addresses by /64, because one customer has a whole prefix.
    fn of_address(address: IpAddr) -> Self {
        Self::Address(match address {
            IpAddr::V4(_) => address,
            IpAddr::V6(v6) => IpAddr::V6((v6.to_bits() >> 64 << 64).into()),
        })
    }
}

/// A node's count of recent attempts.
pub(crate) struct Attempts(Mutex<Cache<Key, Pacer>>);

impl Default for Attempts {
    fn default() -> Self {
        Self(Mutex::new(Cache::new(BUCKETS_MAX)))
    }
}

fn refusal(limit: &'static str, retry_after_ms: u32) -> Failure {
    metrics::counter!("waggle_password_refusals_total", "limit" => limit).increment(1);
    Refusal::Busy { retry_after_ms }.into()
}

fn name_on_bus(name: &str) -> String {
    format!("password/{}", auth::hash(name))
}

impl Attempts {
    /// Counts an attempt on this node and on the bus, or fails with `ratelimited`.
    pub(crate) fn count(
        &self,
        context: &Context,
        name: &str,
        address: Option<IpAddr>,
    ) -> Result<(), Failure> {
        self.take_with(name, address, context.host.monotonic(), || {
            let bus = context.router.extensions().bus();
            bus.map_or(Ok(()), |bus| bus.take_token(&name_on_bus(name), PER_NAME_PER_MINUTE))
        })
    }

    /// Records that a counted attempt had the right password.
    pub(crate) fn count_success(&self, context: &Context, name: &str, address: Option<IpAddr>) {
        self.succeeded(name, address);
        if let Some(bus) = context.router.extensions().bus() {
            bus.return_token(&name_on_bus(name), PER_NAME_PER_MINUTE);
        }
    }

    /// Counts an attempt, or fails with `ratelimited`. A refused attempt counts towards neither limit, so guesses at
    /// one name cannot use up the allowance of the people who share its sender's address.
    fn take_with(
        &self,
        name: &str,
        address: Option<IpAddr>,
        now: Duration,
        take_shared: impl FnOnce() -> Result<(), u32>,
    ) -> Result<(), Failure> {
        let mut buckets = self.0.lock();
        let counted = |key: Key, limit, per_minute| -> Result<(Key, Pacer), Failure> {
            let mut bucket = buckets.peek(&key).copied().unwrap_or_default();
            bucket.take(now, Rate::per_minute(per_minute)).map_err(|wait_ms| refusal(limit, wait_ms))?;
            Ok((key, bucket))
        };
        let of_name = counted(Key::Name(auth::hash(name)), "name", PER_NAME_PER_MINUTE)?;
        let of_address = address
            .map(|from| counted(Key::of_address(from), "address", PER_ADDRESS_PER_MINUTE))
            .transpose()?;
        take_shared().map_err(|retry_after_ms| refusal("name", retry_after_ms))?;
        for (key, bucket) in [of_name].into_iter().chain(of_address) {
            buckets.insert(key, bucket);
        }
        Ok(())
    }

    /// Forgets the attempts for a name, and the last one from its address, because that had the right password.
    fn succeeded(&self, name: &str, address: Option<IpAddr>) {
        let key = Key::Name(auth::hash(name));
        let mut buckets = self.0.lock();
        buckets.remove(&key);
        if let Some(address) = address {
            let token = Rate::per_minute(PER_ADDRESS_PER_MINUTE).interval();
            buckets.update(&Key::of_address(address), |bucket| bucket.refund(token));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Attempts {
        fn take(&self, name: &str, address: Option<IpAddr>, now: Duration) -> Result<(), Failure> {
            self.take_with(name, address, now, || Ok(()))
        }
    }

    #[test]
    fn a_name_is_limited_from_all_addresses_until_time_passes_or_it_succeeds() {
        let attempts = Attempts::default();
        let from = |last: u8, now| attempts.take("ann", Some([192, 0, 2, last].into()), now).is_ok();
        assert_eq!((0..20).filter(|last| from(*last, Duration::ZERO)).count(), 5);
        assert_eq!((0..20).filter(|last| from(*last, Duration::from_secs(12))).count(), 1);
        attempts.succeeded("ann", None);
        assert_eq!((0..20).filter(|last| from(*last, Duration::from_secs(12))).count(), 5);
    }

    #[test]
    fn neither_guesses_at_one_name_nor_right_passwords_lock_out_an_address() {
        let attempts = Attempts::default();
        let office = Some([192, 0, 2, 1].into());
        assert_eq!((0..200).filter(|_| attempts.take("ann", office, Duration::ZERO).is_ok()).count(), 5);
        for name in (0..200).map(|name| name.to_string()) {
            assert_eq!(attempts.take(&name, office, Duration::ZERO), Ok(()));
            attempts.succeeded(&name, office);
        }
    }

    #[test]
    fn the_addresses_of_an_ipv6_network_share_a_limit() {
        let attempts = Attempts::default();
        let from = |network: u16, host: u16| {
            let address = IpAddr::from([0x2001, 0xdb8, 0, network, 0, 0, 0, host]);
            attempts.take(&host.to_string(), Some(address), Duration::ZERO).is_ok()
        };
        assert_eq!((0..100).filter(|host| from(1, *host)).count(), 60);
        assert!(from(2, 100));
    }

    #[test]
    fn an_address_is_limited_for_all_names() {
        let attempts = Attempts::default();
        let allowed = |address| {
            (0..100).filter(|name| attempts.take(&name.to_string(), address, Duration::ZERO).is_ok()).count()
        };
        assert_eq!(allowed(Some([192, 0, 2, 1].into())), 60);
        assert_eq!(attempts.0.lock().len(), 61, "a refused attempt adds no bucket, so it evicts none");
        assert_eq!(allowed(None), 100);
    }
}
