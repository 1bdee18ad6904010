//! Caches the tails of channels that have no subscribers and no actor, so that a burst of reconnecting clients needs no
//! store reads. Tails expire, so that a dormant workspace leaves nothing on the nodes that own its logs.

use actors_store::LogId;
use cluster::host::Host;
use parking_lot::{Mutex, MutexGuard};
use proto::id::WorkspaceId;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Maximum number of cached tails per slot. A node with all 4096 slots caches about a million.
const IDLE_TAILS_MAX: usize = 256;
/// A tail is dropped by the sweep with this number after its insertion.
const SWEEPS_KEPT: u32 = 6;
/// Number of sweeps in `actors.dormant_after_ms`. The time that a tail is kept leaves room for its channel's actor to
/// become idle first.
const SWEEPS_UNTIL_DORMANT: u32 = 10;

#[derive(Debug, Default)]
struct Tails {
    /// Each tail, with the number of sweeps that it has survived.
    by_log: BTreeMap<LogId, (u64, u32)>,
    is_sweeping: bool,
}

impl Tails {
    /// Changes the tails, and keeps their gauge current.
    fn change<T>(&mut self, change: impl FnOnce(&mut BTreeMap<LogId, (u64, u32)>) -> T) -> T {
        let before = self.by_log.len();
        let result = change(&mut self.by_log);
        if self.by_log.len() != before {
            metrics::gauge!("waggle_idle_tails").increment(self.by_log.len() as f64 - before as f64);
        }
        result
    }

    /// Caches a tail. If the cache is full, another entry is evicted and will be read again when needed.
    fn insert(&mut self, log: LogId, tail: u64) {
        self.change(|by_log| {
            if by_log.len() >= IDLE_TAILS_MAX {
                by_log.pop_first();
            }
            by_log.insert(log, (tail, 0));
        });
    }

    fn take(&mut self, log: &LogId) -> Option<u64> {
        self.change(|by_log| by_log.remove(log)).map(|(tail, _)| tail)
    }

    /// Drops the expired tails, and returns whether any remain.
    fn sweep(&mut self) -> bool {
        self.change(|by_log| {
            by_log.values_mut().for_each(|(_, sweeps)| *sweeps += 1);
            *by_log =
                std::mem::take(by_log).into_iter().filter(|(_, (_, sweeps))| *sweeps < SWEEPS_KEPT).collect();
        });
        self.is_sweeping = !self.by_log.is_empty();
        self.is_sweeping
    }
}

impl Drop for Tails {
    fn drop(&mut self) {
        self.change(BTreeMap::clear);
    }
}

fn lock(tails: &Mutex<Tails>) -> MutexGuard<'_, Tails> {
    tails.lock()
}

/// Each channel's tail as it was when the last subscriber left.
#[derive(Debug)]
pub(super) struct IdleTailCache {
    host: Host,
    /// Zero if tails never expire.
    sweep_interval: Duration,
    tails: Arc<Mutex<Tails>>,
}

impl IdleTailCache {
    pub(super) fn new(host: Host, dormant_after_ms: u64) -> Self {
        let sweep_interval = Duration::from_millis(dormant_after_ms) / SWEEPS_UNTIL_DORMANT;
        Self { host, sweep_interval, tails: Arc::default() }
    }

    /// Caches a tail until it expires or is evicted.
    pub(super) fn insert(&mut self, log: LogId, tail: u64) {
        let mut tails = lock(&self.tails);
        tails.insert(log, tail);
        if !self.sweep_interval.is_zero() && !std::mem::replace(&mut tails.is_sweeping, true) {
            let sweeps =
                sweep_until_empty(self.host.clone(), self.sweep_interval, Arc::downgrade(&self.tails));
            self.host.spawn("idle tails", sweeps);
        }
    }

    pub(super) fn forget(&mut self, workspace: &WorkspaceId) {
        lock(&self.tails).change(|by_log| by_log.retain(|log, _| log.workspace != *workspace));
    }

    /// Removes and returns a tail. The caller becomes responsible for keeping it current.
    pub(super) fn take(&mut self, log: &LogId) -> Option<u64> {
        lock(&self.tails).take(log)
    }
}

async fn sweep_until_empty(host: Host, interval: Duration, tails: Weak<Mutex<Tails>>) {
    loop {
        host.sleep(interval).await;
        if !tails.upgrade().is_some_and(|tails| lock(&tails).sweep()) {
            return;
        }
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
        assert!((1..SWEEPS_KEPT).all(|_| cache.sweep()));
        cache.insert(log(2), 2);
        assert!(cache.sweep());
        assert_eq!([1, 2].map(|number| cache.take(&log(number))), [None, Some(2)]);
        assert!(!cache.sweep());
    }
}
