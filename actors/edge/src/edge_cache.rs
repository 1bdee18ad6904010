//! The edge cache: a node's copy of the users, bots and channel names of the workspaces that it serves.
//!
//! Owns: one [`Directory`] per workspace, up to `actors.edge_cache_bytes_max` in all.
//! Promises: [`current`] reflects every write that completed before the call, on whichever node it was made.
//! May lose: any directory at any time. The next look-up loads it again.
//! Never does: decide who may see a channel. Only the member rows in the store do.

pub mod directory;
pub mod query;
mod refresh;

use actors_context::Context;
use actors_context::dormancy::Dormancy;
use actors_store::{Store, StoreError};
use cluster::host::Host;
use directory::Directory;
use parking_lot::Mutex;
use proto::id::WorkspaceId;
pub use refresh::Snapshot;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Maximum number of workspaces that are loaded at the same time.
const LOADS_MAX: usize = 16;
/// At this number of look-ups, the counts behind the hit rate are halved.
const HIT_RATE_LOOKUPS: u32 = 4096;

/// Returns a workspace's directory with all completed writes. It costs one read of the workspace's log, which
/// concurrent callers share.
pub async fn current(context: &Context, workspace: &WorkspaceId) -> Result<Snapshot, StoreError> {
    EdgeCache::of(context).current(workspace).await
}

struct Entry {
    snapshot: Snapshot,
    /// The directory's size, as included in the total.
    bytes: usize,
    /// The number of the last access.
    used: u64,
}

#[derive(Default)]
struct Table {
    entries: BTreeMap<WorkspaceId, Entry>,
    bytes: usize,
    accesses: u64,
    hits: u32,
    lookups: u32,
}

impl Table {
    fn remove(&mut self, workspace: &WorkspaceId) {
        self.bytes -= self.entries.remove(workspace).map_or(0, |entry| entry.bytes);
        metrics::gauge!("waggle_edge_cache_bytes").set(self.bytes as f64);
    }

    /// Evicts the least recently used workspaces other than `kept`, until the cache is no larger than `bytes`.
    fn evict_to(&mut self, bytes: usize, kept: &WorkspaceId) {
        let others = self.entries.iter().filter(|(workspace, entry)| *workspace != kept && entry.bytes > 0);
        let by_age: BTreeMap<u64, WorkspaceId> = others.map(|(id, entry)| (entry.used, id.clone())).collect();
        for workspace in by_age.values() {
            if self.bytes <= bytes {
                return;
            }
            self.remove(workspace);
            metrics::counter!("waggle_edge_cache_evictions_total").increment(1);
        }
    }
}

struct Shared {
    host: Host,
    store: Arc<dyn Store>,
    dormancy: Dormancy,
    bytes_max: usize,
    table: Arc<Mutex<Table>>,
    loads: Semaphore,
    hits: metrics::Counter,
    misses: metrics::Counter,
    hit_rate: metrics::Gauge,
}

/// A node's edge cache. Cheap to clone.
#[derive(Clone)]
pub struct EdgeCache(Arc<Shared>);

impl EdgeCache {
    /// Returns the node's cache. The first call creates it, and a node makes that call before it serves anything.
    pub fn of(context: &Context) -> Self {
        context.router.extensions().get().unwrap_or_else(|| Self::start(context))
    }

    fn start(context: &Context) -> Self {
        let (dormancy, table) = (Dormancy::of(context), Arc::new(Mutex::new(Table::default())));
        let swept = table.clone();
        dormancy
            .on_dormant(move |dormant| dormant.iter().for_each(|workspace| swept.lock().remove(workspace)));
        let this = Self(Arc::new(Shared {
            host: context.host.clone(),
            store: context.store.clone(),
            dormancy,
            bytes_max: context.config.edge_cache_bytes_max,
            table,
            loads: Semaphore::new(LOADS_MAX),
            hits: metrics::counter!("waggle_edge_cache_lookups_total", "result" => "hit"),
            misses: metrics::counter!("waggle_edge_cache_lookups_total", "result" => "miss"),
            hit_rate: metrics::gauge!("edge_cache_hit_rate", "region" => "0"),
        }));
        this.0.hit_rate.set(1.0);
        context.router.extensions().insert(this.clone());
        this
    }

    /// Returns a workspace's directory with all completed writes.
    pub async fn current(&self, workspace: &WorkspaceId) -> Result<Snapshot, StoreError> {
        let snapshot = self.entry(workspace);
        self.count(snapshot.is_loaded());
        let ended = || StoreError::Unavailable("the task that refreshes the edge cache failed".into());
        snapshot.refresh(self).await.map_err(|_| ended())??;
        Ok(snapshot)
    }

    /// Reads a workspace's directory without the store, if it is cached up to this seq of the workspace's log.
    /// `read` returns `None` if it needs a newer directory.
    pub fn read_at<T>(
        &self,
        workspace: &WorkspaceId,
        seq: u64,
        read: impl FnOnce(&Directory) -> Option<T>,
    ) -> Option<T> {
        let snapshot = Some(self.entry(workspace)).filter(Snapshot::is_loaded)?;
        let found = snapshot.read(|directory| if directory.cursor() >= seq { read(directory) } else { None });
        found.inspect(|_| self.count(true))
    }

    /// Starts to load a workspace in the background, unless it is cached.
    pub fn preload(&self, workspace: &WorkspaceId) {
        let snapshot = self.entry(workspace);
        if !snapshot.is_loaded() {
            drop(snapshot.refresh(self));
        }
    }

    /// Returns the estimated size of the cache.
    pub fn bytes(&self) -> usize {
        self.0.table.lock().bytes
    }

    fn entry(&self, workspace: &WorkspaceId) -> Snapshot {
        let mut table = self.0.table.lock();
        table.accesses += 1;
        let used = table.accesses;
        let new = || Entry { snapshot: Snapshot::new(workspace.clone()), bytes: 0, used };
        let entry = table.entries.entry(workspace.clone()).or_insert_with(new);
        entry.used = used;
        let snapshot = entry.snapshot.clone();
        drop(table);
        // This comes last, so that an entry never remains without an awake workspace.
        self.0.dormancy.record_use(workspace);
        snapshot
    }

    fn count(&self, is_hit: bool) {
        let counter = if is_hit { &self.0.hits } else { &self.0.misses };
        counter.increment(1);
        let mut table = self.0.table.lock();
        let divisor = if table.lookups >= HIT_RATE_LOOKUPS { 2 } else { 1 };
        (table.hits, table.lookups) = (table.hits / divisor + u32::from(is_hit), table.lookups / divisor + 1);
        self.0.hit_rate.set(f64::from(table.hits) / f64::from(table.lookups));
    }

    /// Records a directory's new size, and evicts others if the cache is too large.
    fn record_size(&self, snapshot: &Snapshot) {
        let (bytes, mut table) = (snapshot.read(Directory::bytes), self.0.table.lock());
        let entry = table.entries.get_mut(snapshot.workspace());
        let Some(entry) = entry.filter(|entry| entry.snapshot.is(snapshot) && entry.bytes != bytes) else {
            return;
        };
        let before = std::mem::replace(&mut entry.bytes, bytes);
        table.bytes = table.bytes - before + bytes;
        if table.bytes > self.0.bytes_max {
            // The margin keeps evictions, which sort all entries, rare.
            table.evict_to(self.0.bytes_max - self.0.bytes_max / 10, snapshot.workspace());
        }
        metrics::gauge!("waggle_edge_cache_bytes").set(table.bytes as f64);
    }
}
