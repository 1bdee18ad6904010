//! A node's memory budget: the share of each cache, and how close the process is to the limit.
//!
//! The shares leave room for connections, queues and the allocator's free space. If those need more, the share of the
//! loaded logs shrinks. If that is not enough, the node counts as full and sheds load. Large pieces of
//! work take a [`Lease`] before they start.

mod lease;

pub use lease::{LARGE_REQUEST_BYTES, Lease, Need, NoRoom, Patience, REQUEST_FACTOR};

use lease::Leased;
use parking_lot::Mutex;
use proto::v1::{MemoryShare, MemoryUse};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed};

/// From this use of the budget on, the share of the logs shrinks.
const TIGHT_PERCENT: u64 = 78;
/// From this use on, that share is at its minimum and the node is full.
const FULL_PERCENT: u64 = 92;
/// A full node stays so down to this use.
const RECOVERED_PERCENT: u64 = 88;
/// The part of their share that the logs keep on a full node.
const LOGS_KEPT_PERCENT: u64 = 12;

/// From this budget on, buffers have their whole size.
const AMPLE_BYTES: u64 = 1 << 30;

/// A cache that has a share of the budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Share {
    /// The embedded store's pages.
    Store,
    /// The writer of the embedded search index.
    Index,
    /// The loaded logs, with their recent events, rows and idempotency keys.
    Logs,
    /// The rows of views that owners cache.
    Views,
    /// The newest messages of conversations that were read recently.
    History,
    /// The users and channel names of workspaces.
    Edge,
    /// The spans for `waggle cluster trace`.
    Traces,
}

const SHARES: usize = Share::Traces as usize + 1;

impl Share {
    /// Returns the name in metrics and in the status.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Store => "store",
            Self::Index => "index",
            Self::Logs => "logs",
            Self::Views => "views",
            Self::History => "history",
            Self::Edge => "edge",
            Self::Traces => "traces",
        }
    }

    /// Returns whether the cache reports its size. The others fill their share sooner or later.
    fn is_measured(self) -> bool {
        matches!(self, Self::Logs | Self::Views | Self::History | Self::Edge)
    }
}

#[derive(Debug)]
struct Budget {
    bytes: u64,
    /// The memory beyond the budget that only leases may use.
    headroom: u64,
    shares: Vec<(Share, usize)>,
}

/// The budget and its use. Without a budget, nothing is limited.
#[derive(Debug, Default)]
pub struct Memory {
    budget: OnceLock<Budget>,
    used: [AtomicUsize; SHARES],
    /// The percentage by which the share of the logs is cut.
    cut_percent: AtomicU64,
    is_full: AtomicBool,
    leased: Mutex<Leased>,
}

impl Memory {
    /// Sets the budget, and the shares of the caches that the node has, before it starts. Later calls are ignored.
    /// The headroom is further memory that only leases may use.
    pub fn set_budget(&self, bytes: u64, headroom: u64, shares: Vec<(Share, usize)>) {
        self.budget.get_or_init(|| Budget { bytes, headroom, shares });
    }

    /// Returns the budget in bytes.
    pub fn budget(&self) -> Option<u64> {
        self.budget.get().map(|budget| budget.bytes)
    }

    /// Returns the number of bytes that a cache may use now, if it has a share.
    pub fn limit(&self, share: Share) -> Option<usize> {
        let (_, bytes) = self.budget.get()?.shares.iter().find(|(own, _)| *own == share)?;
        let cut_percent = if share == Share::Logs { self.cut_percent.load(Relaxed) } else { 0 };
        Some(bytes - bytes / 100 * cut_percent as usize)
    }

    /// Returns the size of a buffer that has no share. It is smaller than `bytes` on a node with little memory.
    pub fn scaled(&self, bytes: usize) -> usize {
        let budget = self.budget().map_or(AMPLE_BYTES, |budget| budget.min(AMPLE_BYTES));
        (bytes as u64 * budget / AMPLE_BYTES) as usize
    }

    /// Returns the counter of the bytes that a cache uses.
    pub fn used(&self, share: Share) -> &AtomicUsize {
        &self.used[share as usize]
    }

    /// Returns whether the node must shed load to stay within its budget.
    pub fn is_full(&self) -> bool {
        self.is_full.load(Relaxed)
    }

    /// Adjusts the share of the logs to the memory that the process holds, and decides whether the node is full.
    pub fn observe(&self, resident_bytes: u64) {
        let Some(budget) = self.budget.get() else { return };
        let in_headroom = self.leased.lock().of_work().min(budget.headroom);
        let used = resident_bytes.saturating_add(self.child_bytes()).saturating_sub(in_headroom);
        let percent = used / (budget.bytes / 100).max(1);

        let excess = percent.clamp(TIGHT_PERCENT, FULL_PERCENT) - TIGHT_PERCENT;
        self.cut_percent.store(excess * (100 - LOGS_KEPT_PERCENT) / (FULL_PERCENT - TIGHT_PERCENT), Relaxed);
        let threshold = if self.is_full() { RECOVERED_PERCENT } else { FULL_PERCENT };
        self.is_full.store(percent >= threshold, Relaxed);
    }

    /// Returns the resident memory of the child processes.
    fn child_bytes(&self) -> u64 {
        // A probe reads a file, so it runs without the lock.
        let children = self.leased.lock().children();
        children.iter().filter_map(|probe| probe()).sum()
    }

    /// Describes the budget and its use, if there is one.
    pub fn report(&self, resident_bytes: Option<u64>) -> Option<MemoryUse> {
        let budget = self.budget.get()?;
        let describe = |(share, _): &(Share, usize)| MemoryShare {
            name: share.name().to_owned(),
            limit_bytes: self.limit(*share).unwrap_or(0) as u64,
            is_measured: share.is_measured(),
            used_bytes: self.used(*share).load(Relaxed) as u64,
        };
        Some(MemoryUse {
            budget_bytes: budget.bytes,
            resident_bytes: resident_bytes.map_or(0, |own| own + self.child_bytes()),
            is_full: self.is_full(),
            shares: budget.shares.iter().map(describe).collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_give_way_before_the_node_is_full_and_return_afterwards() {
        let memory = Memory::default();
        memory.set_budget(10_000, 0, vec![(Share::Logs, 2000), (Share::Views, 500)]);
        let states = [7800, 8500, 9100, 9200, 20_000, 8800, 8700, 100].map(|resident| {
            memory.observe(resident);
            (memory.limit(Share::Logs).unwrap(), memory.is_full())
        });
        let limits = [2000, 1120, 380, 240, 240, 760, 880, 2000];
        assert_eq!(states.map(|(limit, _)| limit), limits);
        assert_eq!(states.map(|(_, is_full)| is_full), [false, false, false, true, true, true, false, false]);
        assert_eq!(memory.limit(Share::Views), Some(500));
    }

    #[test]
    fn nothing_is_limited_without_a_budget() {
        let memory = Memory::default();
        memory.observe(u64::MAX);
        assert!(!memory.is_full() && memory.limit(Share::Logs).is_none() && memory.report(None).is_none());
    }
}
