//! Caches the tails of channels that have no subscribers and no actor, so that a burst of reconnecting clients needs no
//! store reads. Tails expire, so that a dormant workspace leaves nothing on the nodes that own its logs.

use actors_store::LogId;
use cluster::cache::{FastCache, Sweep, Swept};
use cluster::host::Host;
use proto::id::WorkspaceId;
use std::sync::Arc;
use std::time::Duration;

/// Maximum number of cached tails per slot. A node with all 4096 slots caches about a million.
const IDLE_TAILS_MAX: usize = 256;
/// A tail is dropped by the sweep with this number after its insertion.
const SWEEPS_KEPT: u32 = 6;
/// Number of sweeps in `actors.dormant_after_ms`. The time that a tail is kept leaves room for its channel's actor to
/// become idle first.
const SWEEPS_UNTIL_DORMANT: u32 = 10;

/// Each tail, with the number of sweeps that it has survived.
struct Tails(FastCache<LogId, (u64, u32)>);

impl Default for Tails {
    fn default() -> Self {
        Self(FastCache::new(IDLE_TAILS_MAX))
    }
}

impl Tails {
    /// Changes the tails, and keeps their gauge current.
    fn change<T>(&mut self, change: impl FnOnce(&mut FastCache<LogId, (u64, u32)>) -> T) -> T {
        let before = self.0.len();
        let result = change(&mut self.0);
        if self.0.len() != before {
            metrics::gauge!("waggle_idle_tails").increment(self.0.len() as f64 - before as f64);
        }
        result
    }

    /// Caches a tail. If the cache is full, another entry is evicted and will be read again when needed.
    fn insert(&mut self, log: LogId, tail: u64) {
        self.change(|by_log| by_log.insert(log, (tail, 0)));
    }

    fn take(&mut self, log: &LogId) -> Option<u64> {
        self.change(|by_log| by_log.remove(log)).map(|(tail, _)| tail)
    }
}

impl Sweep for Tails {
    fn sweep(&mut self, _: Duration) -> bool {
        self.change(|by_log| {
            by_log.retain(|_, (_, sweeps)| {
                *sweeps += 1;
                *sweeps < SWEEPS_KEPT
            });
            !by_log.is_empty()
        })
    }
}

impl Drop for Tails {
    fn drop(&mut self) {
        self.change(FastCache::clear);
    }
}

/// Each channel's tail as it was when the last subscriber left.
pub(super) struct IdleTailCache {
    host: Host,
    /// Zero if tails never expire.
    sweep_interval: Duration,
    tails: Arc<Swept<Tails>>,
}

impl IdleTailCache {
    pub(super) fn new(host: Host, dormant_after_ms: u64) -> Self {
        let sweep_interval = Duration::from_millis(dormant_after_ms) / SWEEPS_UNTIL_DORMANT;
        Self { host, sweep_interval, tails: Arc::default() }
    }

    /// Caches a tail until it expires or is evicted.
    pub(super) fn insert(&mut self, log: LogId, tail: u64) {
        self.tails.lock().insert(log, tail);
        if !self.sweep_interval.is_zero() {
            self.tails.keep_sweeping(&self.host, "idle tails", self.sweep_interval);
        }
    }

    pub(super) fn forget(&mut self, workspace: &WorkspaceId) {
        self.tails.lock().change(|by_log| by_log.retain(|log, _| log.workspace != *workspace));
    }

    /// Removes and returns a tail. The caller becomes responsible for keeping it current.
    pub(super) fn take(&mut self, log: &LogId) -> Option<u64> {
        self.tails.lock().take(log)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use actors_store::LogId;
    use proto::id::{ConversationId, WorkspaceId};

    fn log(number: usize) -> LogId {
        let channel = ConversationId::parse(&format!("C{number:0>10}")).unwrap();
        LogId::new(WorkspaceId::parse("T1").unwrap(), channel)
    }

    #[test]
    fn cache_is_bounded_and_take_removes_the_entry() {
        let mut cache = Tails::default();
        (0..=IDLE_TAILS_MAX).for_each(|number| cache.insert(log(number), number as u64));
        assert_eq!(cache.take(&log(0)), None, "it was evicted");
        assert_eq!([1, 1].map(|number| cache.take(&log(number))), [Some(1), None]);
    }

    #[test]
    fn each_tail_expires_by_its_own_age() {
        let mut cache = Tails::default();
        cache.insert(log(1), 1);
        assert!((1..SWEEPS_KEPT).all(|_| cache.sweep(Duration::ZERO)));
        cache.insert(log(2), 2);
        assert!(cache.sweep(Duration::ZERO));
        assert_eq!([1, 2].map(|number| cache.take(&log(number))), [None, Some(2)]);
        assert!(!cache.sweep(Duration::ZERO));
    }
}
