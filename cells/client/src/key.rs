//! Idempotency keys: UUIDv7 (RFC 9562, section 5.7).

use std::hash::{BuildHasher, Hasher, RandomState};
use std::time::{SystemTime, UNIX_EPOCH};

/// Generates keys that are unique across clients, from the time, a random generator id, and a counter.
#[derive(Debug)]
pub struct KeyGenerator {
    maker: u64,
    made: u16,
}

impl Default for KeyGenerator {
    fn default() -> Self {
        Self { maker: RandomState::new().build_hasher().finish(), made: 0 }
    }
}

impl KeyGenerator {
    /// Returns a new key with the current time.
    #[allow(clippy::disallowed_methods, reason = "a client uses its own clock and has no Host")]
    pub fn make(&mut self) -> String {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        self.at(u64::try_from(now.as_millis()).unwrap_or(u64::MAX))
    }
    /// Returns a new key with the given time, in Unix milliseconds.
    pub fn at(&mut self, ms: u64) -> String {
        self.made = self.made.wrapping_add(1);
        let mut tail = [0; 10];
        tail[..2].copy_from_slice(&self.made.to_be_bytes());
        tail[2..].copy_from_slice(&self.maker.to_be_bytes());
        uuid::Builder::from_unix_timestamp_millis(ms, &tail).into_uuid().to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_carries_its_time_and_the_server_accepts_it() {
        let key = KeyGenerator::default().at(1_800_000_000_123);
        assert_eq!(proto::key::time_us(&key), Some(1_800_000_000_123_000));
        assert_eq!(proto::key::check(&key, 1_800_000_000_123_000), Ok(()));
    }

    #[test]
    fn keys_are_unique_within_a_millisecond_and_across_generators() {
        let mut a = KeyGenerator::default();
        let mut b = KeyGenerator::default();
        let keys: std::collections::BTreeSet<String> = (0..4000).flat_map(|_| [a.at(7), b.at(7)]).collect();
        assert_eq!(keys.len(), 8000);
    }
}
