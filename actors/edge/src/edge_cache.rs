//! The edge cache: a node's copy of the users, bots and channel names of the workspaces that it serves.
//!
//! Owns: one [`Directory`] per workspace, up to `actors.edge_cache_bytes_max` in all.
//! Promises: [`current`] reflects every write that completed before the call, on whichever node it was made.
//! May lose: any directory at any time. The next look-up loads it again.
//! Never does: decide who may see a channel. Only the member rows in the store do.

pub mod directory;
pub mod query;
mod refresh;

use actors_channel::extensions::Service;
use actors_context::Context;
use actors_context::dormancy::Dormancy;
use actors_store::{Store, StoreError};
use cluster::cache::FastCache;
use cluster::host::Host;
use cluster::memory::{Memory, Share};
use directory::Directory;
use parking_lot::Mutex;
use proto::id::WorkspaceId;
pub use refresh::Snapshot;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tokio::sync::Semaphore;

/// Maximum number of workspaces that are loaded at the same time.
const LOADS_MAX: usize = 16;
/// At this number of look-ups, the counts behind the hit rate are halved.
const HIT_RATE_LOOKUPS: u32 = 4096;

/// Returns a workspace's directory with all completed writes. It costs one read of the workspace's log, which
/// concurrent callers share.
#[cluster::boxed]
pub async fn current(context: &Context, workspace: &WorkspaceId) -> Result<Snapshot, StoreError> {
    EdgeCache::of(context).current(workspace).await
}

struct Table {
    /// Each directory with its size, which is 0 until it is loaded.
    entries: FastCache<WorkspaceId, (Snapshot, usize)>,
    hits: u32,
    lookups: u32,
}

struct Shared {
    host: Host,
    store: Arc<dyn Store>,
    dormancy: Dormancy,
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
        let entries = FastCache::weighted(context.config.edge_cache_bytes_max, |(_, bytes)| *bytes);
        let table = Arc::new(Mutex::new(Table { entries, hits: 0, lookups: 0 }));
        let dormancy = Dormancy::of(context);
        let swept = table.clone();
        let memory = context.host.memory().clone();
        dormancy.on_dormant(move |dormant| {
            let entries = &mut swept.lock().entries;
            entries.retain(|workspace, _| !dormant.contains(workspace));
            record_weight(&memory, entries.weight());
        });
        let this = Self(Arc::new(Shared {
            host: context.host.clone(),
            store: context.store.clone(),
            dormancy,
            table,
            loads: Semaphore::new(LOADS_MAX),
            hits: metrics::counter!("waggle_edge_cache_lookups_total", "result" => "hit"),
            misses: metrics::counter!("waggle_edge_cache_lookups_total", "result" => "miss"),
            hit_rate: metrics::gauge!("edge_cache_hit_rate", "region" => "0"),
        }));
        this.0.hit_rate.set(1.0);
        context.router.extensions().register(Service::EdgeCache, this.clone());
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
        self.0.table.lock().entries.weight()
    }

    fn entry(&self, workspace: &WorkspaceId) -> Snapshot {
        let new = || (Snapshot::new(workspace.clone()), 0);
        let (snapshot, _) = self.0.table.lock().entries.get_or_insert_with(workspace, new);
        // This comes last, so that an entry never remains without an awake workspace.
        self.0.dormancy.record_use(workspace);
        snapshot
    }

    fn count(&self, is_hit: bool) {
        let counter = if is_hit { &self.0.hits } else { &self.0.misses };
        counter.increment(1);
        let mut table = self.0.table.lock();
        let divisor = if table.lookups >= HIT_RATE_LOOKUPS { 2 } else { 1 };
        table.hits = table.hits / divisor + u32::from(is_hit);
        table.lookups = table.lookups / divisor + 1;
        self.0.hit_rate.set(f64::from(table.hits) / f64::from(table.lookups));
    }

    /// Records a directory's new size, and evicts others if the cache is too large.
    fn record_size(&self, snapshot: &Snapshot) {
        let workspace = snapshot.workspace();
        let bytes = snapshot.read(Directory::bytes);
        let entries = &mut self.0.table.lock().entries;
        if entries.peek(workspace).is_some_and(|(cached, size)| cached.is(snapshot) && *size != bytes) {
            let before = entries.len();
            entries.update(workspace, |(_, size)| *size = bytes);
            metrics::counter!("waggle_edge_cache_evictions_total").increment((before - entries.len()) as u64);
            record_weight(self.0.host.memory(), entries.weight());
        }
    }
}

fn record_weight(memory: &Memory, bytes: usize) {
    metrics::gauge!("waggle_edge_cache_bytes").set(bytes as f64);
    memory.used(Share::Edge).store(bytes, Relaxed);
}
