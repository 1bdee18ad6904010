//! Keeps a node's loaded logs within their share of its memory budget.
//!
//! Owns: the estimated size of each loaded log, and the time of its last use.
//! Promises: while the sum exceeds the share, the least recently used logs are asked to unload.
//! May lose: nothing. A log with work in progress stays, and an unloaded one is loaded again by its next command.
//! Never does: delay or refuse a command, or run a timer while the logs fit.

use crate::channel::ChannelMsg;
use cluster::host::Host;
use cluster::memory::Share;
use parking_lot::Mutex;
use ractor::ActorRef;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

/// A round unloads logs until this part of the share is free, so that the next one is not needed at once.
const FREED_DIVISOR: usize = 16;
/// The time that the logs of a round have to unload, before the sum is checked again.
const ROUND_INTERVAL: Duration = Duration::from_millis(200);

struct Entry {
    actor: ActorRef<ChannelMsg>,
    bytes: AtomicUsize,
    /// The value of [`Shared::uses`] at the last use.
    used: AtomicU64,
}

struct Shared {
    host: Host,
    /// The entries by the value of `uses` at which they were added.
    entries: Mutex<BTreeMap<u64, Arc<Entry>>>,
    /// Counts the uses of all logs.
    uses: AtomicU64,
    is_unloading: AtomicBool,
}

/// The loaded logs of one node. Cheap to clone.
#[derive(Clone)]
pub(crate) struct LoadedLogs(Arc<Shared>);

/// One log's entry. Dropping it removes the entry.
pub(crate) struct LoadedLog {
    all: LoadedLogs,
    number: u64,
    entry: Arc<Entry>,
}

impl LoadedLogs {
    pub(crate) fn new(host: Host) -> Self {
        Self(Arc::new(Shared {
            host,
            entries: Default::default(),
            uses: Default::default(),
            is_unloading: Default::default(),
        }))
    }

    /// Adds the log of an actor that is starting.
    pub(crate) fn add(&self, actor: ActorRef<ChannelMsg>) -> LoadedLog {
        let number = self.0.uses.fetch_add(1, Relaxed);
        let entry = Arc::new(Entry { actor, bytes: AtomicUsize::new(0), used: AtomicU64::new(number) });
        self.0.entries.lock().insert(number, entry.clone());
        LoadedLog { all: self.clone(), number, entry }
    }

    fn total(&self) -> &AtomicUsize {
        self.0.host.memory().used(Share::Logs)
    }

    /// Returns the number of bytes to free, if the logs exceed their share.
    fn excess(&self) -> Option<usize> {
        let limit = self.0.host.memory().limit(Share::Logs)?;
        let total = self.total().load(Relaxed);
        (total > limit).then(|| total - limit + limit / FREED_DIVISOR)
    }

    /// Starts to unload logs if they exceed their share.
    pub(crate) fn enforce_share(&self) {
        if self.excess().is_some() && !self.0.is_unloading.swap(true, Relaxed) {
            self.0.host.spawn_critical("unload logs", self.clone().unload());
        }
    }

    async fn unload(self) {
        while let Some(excess) = self.excess() {
            self.unload_oldest(excess);
            self.0.host.sleep(ROUND_INTERVAL).await;
        }
        self.0.is_unloading.store(false, Relaxed);
    }

    fn unload_oldest(&self, mut bytes: usize) {
        let mut entries: Vec<Arc<Entry>> = self.0.entries.lock().values().cloned().collect();
        entries.sort_by_cached_key(|entry| entry.used.load(Relaxed));
        for entry in entries {
            // An actor that has just ended drops the message.
            let _ = entry.actor.cast(ChannelMsg::Unload);
            bytes = bytes.saturating_sub(entry.bytes.load(Relaxed));
            if bytes == 0 {
                return;
            }
        }
    }
}

impl LoadedLog {
    /// Makes this the most recently used log.
    pub(crate) fn touch(&self) {
        self.entry.used.store(self.all.0.uses.fetch_add(1, Relaxed), Relaxed);
    }

    /// Records the log's size.
    pub(crate) fn set_bytes(&self, bytes: usize) {
        let before = self.entry.bytes.swap(bytes, Relaxed);
        if bytes > before {
            self.all.total().fetch_add(bytes - before, Relaxed);
            self.all.enforce_share();
        } else {
            self.all.total().fetch_sub(before - bytes, Relaxed);
        }
    }
}

impl Drop for LoadedLog {
    fn drop(&mut self) {
        self.set_bytes(0);
        self.all.0.entries.lock().remove(&self.number);
    }
}
