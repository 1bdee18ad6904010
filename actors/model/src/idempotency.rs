//! Idempotent API calls: a retried call takes effect once.
//!
//! If a response is lost, the client or load balancer retries the call under the same `Idempotency-Key`
//! (draft-ietf-httpapi-idempotency-key-header). The key of each of the call's commands is derived from that key and the
//! command's content. The ids that the call generates are derived from the call's key too. Logs therefore recognise
//! repeated commands, even if the retry skips steps that the first attempt completed.

use crate::command::Operation;
use actors_store::LogId;
use proto::key::{self, KeyError};
use proto::ts::Micros;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use xxhash_rust::xxh3::{xxh3_128, xxh3_128_with_seed};

/// Maximum time between a call's first attempt and its retry.
const RETRY_WINDOW_US: Micros = 60_000_000;

/// The arguments of a call, merged from the query string and the body.
pub type Args = BTreeMap<String, Value>;

/// Derives command keys and ids from the idempotency key of one call.
#[derive(Debug)]
pub struct IdempotencyScope {
    /// The call's identity: caller, method, argument hash and key.
    name: String,
    /// The time embedded in the key, if it has one.
    at_us: Option<Micros>,
    minted: AtomicU64,
}

impl IdempotencyScope {
    /// Creates the scope of a call. Two calls are the same only if caller, method, arguments and key all match.
    pub fn new(
        (caller, method): (&str, &str),
        args: &Args,
        key: &str,
        now: Micros,
    ) -> Result<Self, KeyError> {
        key::check(key, now)?;
        let args = xxh3_128(&serde_json::to_vec(args).unwrap_or_default());
        let name = format!("{caller}\n{method}\n{args:032x}\n{key}");
        Ok(Self { name, at_us: key::time_us(key), minted: AtomicU64::new(0) })
    }
    /// Returns the time of the first attempt, if the key contains a time that is within the retry window of `now`.
    pub fn first_attempt_us(&self, now: Micros) -> Option<Micros> {
        self.at_us.filter(|at_us| now.abs_diff(*at_us) < RETRY_WINDOW_US)
    }
    /// Returns the next number of a deterministic pseudo-random sequence.
    pub fn next_u64(&self) -> u64 {
        xxh3_128_with_seed(self.name.as_bytes(), self.minted.fetch_add(1, Relaxed)) as u64
    }
    /// Starts that sequence again, for another attempt of the call.
    pub fn restart(&self) {
        self.minted.store(0, Relaxed);
    }
    /// Derives the key of a command. It carries the time of the call's key, which tells the log how far back to search
    /// for it.
    pub fn key(&self, log: &LogId, verb: &Operation) -> String {
        let input = format!("{}\n{log:?}", self.name);
        let hash = xxh3_128_with_seed(input.as_bytes(), verb.fingerprint());
        match self.at_us {
            Some(us) => key::mint(us, hash),
            None => format!("i-{hash:032x}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::id::{ConversationId, WorkspaceId};

    const NOW: Micros = 1_800_000_000_000_000;

    fn derived_values(caller: &str, method: &str, key: &str) -> Vec<String> {
        let args = [("a".to_owned(), method.into())].into();
        let once = IdempotencyScope::new((caller, "m"), &args, key, NOW).expect("a valid key");
        let log = |id| LogId::new(WorkspaceId::parse("T1").unwrap(), ConversationId::parse(id).unwrap());
        let topic = |topic: &str| Operation::SetTopic { topic: topic.to_owned() };
        let commands = [
            (log("C1"), Operation::Join),
            (log("C2"), Operation::Join),
            (log("C1"), topic("a")),
            (log("C1"), topic("b")),
        ];
        let keys = commands.iter().map(|(log, verb)| once.key(log, verb));
        keys.chain([once.next_u64().to_string(), once.next_u64().to_string()]).collect()
    }

    #[test]
    fn same_call_derives_same_keys_and_other_calls_differ() {
        let first = derived_values("U1", "chat.postMessage", "a");
        assert_eq!(first, derived_values("U1", "chat.postMessage", "a"));
        let others =
            [("U2", "chat.postMessage", "a"), ("U1", "pins.add", "a"), ("U1", "chat.postMessage", "b")];
        let all =
            others.iter().flat_map(|(caller, method, key)| derived_values(caller, method, key)).chain(first);
        assert_eq!(all.collect::<std::collections::BTreeSet<_>>().len(), 4 * 6);
    }

    #[test]
    fn derived_keys_are_valid_and_keep_the_call_time() {
        for key in &derived_values("U1", "chat.postMessage", &key::mint(NOW, 7))[..4] {
            assert_eq!(key::time_us(key), Some(NOW));
        }
        assert!(derived_values("U1", "pins.add", "no-uuid").iter().all(|key| key::check(key, NOW) == Ok(())));
        let once = |key: &str| IdempotencyScope::new(("U1", "pins.add"), &Args::new(), key, NOW);
        assert_eq!(once("with space").unwrap_err(), KeyError::Malformed);
        assert_eq!(once(&key::mint(1000, 7)).unwrap_err(), KeyError::TooOld);
    }
}
