//! The region's home records, and each node's cache of them.
//!
//! The cache follows the records' log. It is valid for [`LEASE`] from the start of the last poll, so every node obeys a
//! change once the lease has passed.

use crate::table::{self, Table, Write};
use crate::{HomeRecord, Replication, Result, from_json, malformed, to_json};
use actors_channel::home::{Homes, LocalCopy, Standing};
use actors_channel::router::Router;
use actors_store::{ListPage, LogId, READ_ROWS_MAX, Store, StoreError, StoreFuture};
use cluster::cache::FastCache;
use cluster::host::Host;
use cluster::node::RegionId;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::id::WorkspaceId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use tokio::sync::broadcast;

const LOG_NAME: &str = "CHOMES";
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const LEASE: Duration = Duration::from_millis(600);
/// An allowance for clocks that run at different rates.
const LEASE_MARGIN: Duration = Duration::from_millis(60);
/// The time after the end of the lease at which the store counts as lost, and not as slow.
const OUTDATED_AFTER: Duration = Duration::from_secs(1);
/// Maximum number of cached workspaces. The oldest entry goes first.
const CACHED_MAX: usize = 100_000;
/// Maximum number of changes that a subscriber may leave unread.
const CHANGES_MAX: usize = 4096;
/// Maximum size of a record, so that any 128 fit one append.
const RECORD_BYTES_MAX: usize = 1792;

type Found = Option<Arc<HomeRecord>>;

pub(crate) fn records_log() -> LogId {
    table::log_named(LOG_NAME)
}

pub(crate) struct Directory {
    table: Table,
    cache: Mutex<Cache>,
    /// The number and the result of the last finished poll. The running poll holds the lock.
    polled: tokio::sync::Mutex<(u64, Result<()>)>,
    /// The peers whose records this region has read since it started.
    heard: Mutex<BTreeSet<RegionId>>,
    changes: broadcast::Sender<(WorkspaceId, Arc<HomeRecord>)>,
    /// Weak, because the router holds the directory.
    router: OnceLock<Weak<Router>>,
}

struct Cache {
    records: FastCache<WorkspaceId, Found>,
    /// The last event that the cache reflects, or `None` before the first poll.
    tail: Option<u64>,
    valid_until: Duration,
    polls_started: u64,
}

impl Cache {
    fn insert(&mut self, workspace: &WorkspaceId, found: Found) {
        if let Some(Some(cached)) = self.records.peek(workspace)
            && !found.as_ref().is_some_and(|found| found.is_newer_than(cached))
        {
            return;
        }
        self.records.insert(workspace.clone(), found);
    }
}

impl Directory {
    pub(crate) fn new(host: &Host, store: &Arc<dyn Store>) -> Self {
        let records = FastCache::new(CACHED_MAX);
        Self {
            table: Table::new(host, store, LOG_NAME).with_history(),
            cache: Mutex::new(Cache { records, tail: None, valid_until: Duration::ZERO, polls_started: 0 }),
            polled: tokio::sync::Mutex::new((0, Ok(()))),
            heard: Mutex::default(),
            changes: broadcast::Sender::new(CHANGES_MAX),
            router: OnceLock::new(),
        }
    }
}

fn parse((key, value): (String, String)) -> Result<(WorkspaceId, HomeRecord)> {
    Ok((WorkspaceId::parse(&key).map_err(malformed)?, from_json(value.as_bytes())?))
}

fn parse_stored(value: Option<&str>) -> Result<Option<HomeRecord>> {
    value.map(|value| from_json(value.as_bytes())).transpose()
}

fn write_of(workspace: &WorkspaceId, record: &HomeRecord) -> Result<Write> {
    let value = to_json(record);
    if value.len() > RECORD_BYTES_MAX {
        let why =
            format!("the home record of {workspace} exceeds {RECORD_BYTES_MAX} bytes and was not stored");
        return Err(StoreError::Unavailable(why));
    }
    Ok(Write::new(workspace.as_str(), Some(value)))
}

impl Replication {
    /// Returns a workspace's record, which may be as old as the lease.
    #[cluster::boxed]
    pub async fn record(&self, workspace: &WorkspaceId) -> Result<Found> {
        let valid_until = self.0.directory.cache.lock().valid_until;
        if self.0.host.monotonic() >= valid_until {
            self.refresh().await?;
        }
        self.polled_record(workspace).await
    }

    /// Returns a workspace's record, with every change that was complete when the call began.
    #[cluster::boxed]
    pub async fn fresh_record(&self, workspace: &WorkspaceId) -> Result<Found> {
        self.refresh().await?;
        self.polled_record(workspace).await
    }

    /// Returns the record that decides whether a stored change must wait for the standby.
    ///
    /// With a witness, a record that waives the wait is read from the store. A return to `sync` writes the record and
    /// then reads the logs, so either it finds the change, or the change waits. That needs no lease.
    pub async fn record_after_write(&self, workspace: &WorkspaceId) -> Result<Found> {
        let record = self.record(workspace).await?;
        if self.witness_settings().names.is_empty()
            || record.as_deref().is_some_and(HomeRecord::needs_confirmation)
        {
            return Ok(record);
        }
        self.fresh_record(workspace).await
    }

    /// Returns a record that is no older than the last poll.
    pub(crate) async fn polled_record(&self, workspace: &WorkspaceId) -> Result<Found> {
        let directory = &self.0.directory;
        let tail = {
            let cache = directory.cache.lock();
            if let Some(found) = cache.records.peek(workspace) {
                return Ok(found.clone());
            }
            cache.tail
        };
        let found = parse_stored(directory.table.get(workspace.as_str()).await?.as_deref())?.map(Arc::new);
        let mut cache = directory.cache.lock();
        // Otherwise the poll may have passed a change that this read missed.
        if cache.tail == tail {
            cache.insert(workspace, found.clone());
        }
        Ok(found)
    }

    /// Lists the records of all regions' workspaces by id.
    pub async fn records(
        &self,
        after: Option<WorkspaceId>,
        limit: usize,
    ) -> Result<ListPage<WorkspaceId, HomeRecord>> {
        let page = self.0.directory.table.page(after.map(|id| id.to_string()), limit).await?;
        Ok(ListPage { rows: page.rows.into_iter().map(parse).collect::<Result<_>>()?, more: page.more })
    }

    /// Replaces each workspace's record if it is the expected one. Returns each new record as stored, or `None` if
    /// another change came first. After an error, any of them may be stored.
    #[cluster::boxed]
    pub async fn replace(
        &self,
        changes: Vec<(WorkspaceId, Option<HomeRecord>, HomeRecord)>,
    ) -> Result<Vec<Option<HomeRecord>>> {
        let mut writes = Vec::new();
        let mut records = Vec::new();
        let store = self.store_id().await?;
        for (workspace, expected, mut record) in changes {
            let before = expected.clone().unwrap_or_else(|| HomeRecord::new(record.home.clone()));
            record.succeed(&before, self.0.host.now_us());
            if record.home == *self.region() {
                record.stores.entry(record.home.clone()).or_insert(store);
            }
            let write = write_of(&workspace, &record)?;
            writes
                .push(write.when(move |stored| parse_stored(stored).is_ok_and(|stored| stored == expected)));
            records.push(record);
        }

        let written = self.0.directory.table.write(writes).await?;
        self.refresh().await?;
        Ok(records
            .into_iter()
            .zip(written)
            .map(|(record, is_written)| is_written.then_some(record))
            .collect())
    }

    /// Stores those of another region's records that are newer than this region's.
    pub(crate) async fn adopt(&self, records: BTreeMap<String, HomeRecord>) -> Result<()> {
        let stored = self.current(records.keys().cloned().collect()).await?;
        let mut writes = Vec::new();
        let mut lost = None;
        let own = self.region();
        for (workspace, mut record) in records {
            let stored = stored.get(&workspace);
            if stored.is_none_or(|stored| record.is_newer_than(stored)) && !record.can_follow(stored, own) {
                let has_role = |stored: &HomeRecord| {
                    stored.generation == record.generation && stored.home == record.home
                };
                if record.is_stored_in(own) && !stored.is_some_and(has_role) {
                    record.stores.insert(own.clone(), HomeRecord::LOST_STORE);
                }
                lost = Some(format!("the store lacks its own earlier home records of {workspace}"));
            }

            let write = write_of(&WorkspaceId::parse(&workspace).map_err(malformed)?, &record)?;
            writes.push(write.when(move |stored| {
                parse_stored(stored)
                    .is_ok_and(|stored| stored.is_none_or(|stored| record.is_newer_than(&stored)))
            }));
        }

        if let Some(evidence) = lost {
            self.renew_store_id(&evidence).await?;
        }
        self.0.directory.table.write(writes).await?;
        self.refresh().await
    }

    /// Subscribes to the changes of records, in order. A subscriber that lags must list the records.
    pub fn changes(&self) -> broadcast::Receiver<(WorkspaceId, Arc<HomeRecord>)> {
        self.0.directory.changes.subscribe()
    }

    /// Waits until no node of this region uses a record that was replaced before the call.
    pub async fn wait_out_lease(&self) {
        self.0.host.sleep(LEASE + LEASE_MARGIN).await;
    }

    pub(crate) fn start_polling(&self, router: &Router) {
        let this = self.clone();
        let router = Arc::new(router.clone());
        assert!(self.0.directory.router.set(Arc::downgrade(&router)).is_ok(), "replication starts once");
        self.0.host.spawn_critical("home records", async move {
            let _kept = router;
            loop {
                // Once the lease has ended, each reader polls and reports the error itself.
                let _ = this.refresh().await;
                this.0.host.tick(POLL_INTERVAL).await;
            }
        });
    }

    /// Waits for a poll that starts after this call. Concurrent callers share it.
    pub(crate) fn refresh(&self) -> BoxFuture<'_, Result<()>> {
        let directory = &self.0.directory;
        Box::pin(async move {
            let earlier = directory.cache.lock().polls_started;
            let mut polled = directory.polled.lock().await;
            if polled.0 <= earlier {
                let number = {
                    let mut cache = directory.cache.lock();
                    cache.polls_started += 1;
                    cache.polls_started
                };
                *polled = (number, self.poll_records().await);
            }
            polled.1.clone()
        })
    }

    async fn poll_records(&self) -> Result<()> {
        let directory = &self.0.directory;
        let started = self.0.host.monotonic();
        let end = self.0.store.head(&directory.table.log).await?.map_or(0, |(_, head)| head.tail);
        let mut tail = *directory.cache.lock().tail.get_or_insert(end);
        while tail < end {
            let events = self.0.store.log(&directory.table.log, tail, READ_ROWS_MAX).await?.events;
            tail = events.last().ok_or_else(|| malformed("the log of home records lacks events"))?.seq;
            let changes: Vec<_> =
                events.into_iter().filter_map(table::change_of).map(parse).collect::<Result<_>>()?;
            directory.cache.lock().tail = Some(tail);
            for (workspace, record) in changes {
                let record = Arc::new(record);
                directory.cache.lock().insert(&workspace, Some(record.clone()));
                self.announce(workspace, record);
            }
        }
        directory.cache.lock().valid_until = started + LEASE;
        Ok(())
    }

    pub(crate) fn router(&self) -> Option<Arc<Router>> {
        self.0.directory.router.get()?.upgrade()
    }

    fn announce(&self, workspace: WorkspaceId, record: Arc<HomeRecord>) {
        if let Some(router) = self.router() {
            router.announce_home(&workspace, self.standing_by(Some(&record)));
        }
        let _ = self.0.directory.changes.send((workspace, record)); // there may be no subscriber
    }

    pub(crate) fn heard(&self) -> BTreeSet<RegionId> {
        self.0.directory.heard.lock().clone()
    }

    /// Returns whether this region has had contact with a peer since it started. Only then can it tell that its store
    /// has not gone back to a snapshot.
    pub fn has_heard(&self, peer: &RegionId) -> bool {
        self.0.directory.heard.lock().contains(peer)
    }

    /// Starts to serve the workspaces that a peer could have taken over. Its records must be in the store.
    pub(crate) async fn mark_heard(&self, peer: &RegionId) -> Result<()> {
        if !self.has_heard(peer) {
            self.refresh().await?;
            self.store_id().await?;
            self.0.directory.heard.lock().insert(peer.clone());
        }
        Ok(())
    }

    /// Returns the region to which this one ships a workspace's appends.
    pub(crate) fn ships_to<'a>(&self, record: &'a HomeRecord) -> Option<&'a RegionId> {
        if record.home == *self.region() { record.follower() } else { None }
    }

    pub(crate) fn standing_by(&self, record: Option<&HomeRecord>) -> Standing {
        let Some(record) = record else { return Standing::Served { generation: 0 } };
        let generation = record.generation;
        if record.home != *self.region() {
            let copy = match (record.standby.as_ref() == Some(self.region()), record.is_ready()) {
                (false, _) => LocalCopy::Absent,
                (true, false) => LocalCopy::Incomplete,
                (true, true) => LocalCopy::Ready,
            };
            Standing::Elsewhere { generation, copy }
        } else if record
            .follower()
            .is_some_and(|standby| !self.has_heard(standby) || !self.has_store_of(record))
        {
            Standing::Unconfirmed { generation }
        } else if record.paused {
            Standing::Paused { generation }
        } else {
            Standing::Served { generation }
        }
    }
}

impl Homes for Replication {
    fn cached(&self, workspace: &WorkspaceId) -> Option<Standing> {
        let cache = self.0.directory.cache.lock();
        let found = cache.records.peek(workspace)?;
        if self.0.host.monotonic() >= cache.valid_until {
            return None;
        }
        Some(self.standing_by(found.as_deref()))
    }

    fn standing(&self, workspace: &WorkspaceId) -> StoreFuture<Standing> {
        let this = self.clone();
        let workspace = workspace.clone();
        Box::pin(async move { Ok(this.standing_by(this.record(&workspace).await?.as_deref())) })
    }

    fn is_outdated(&self) -> bool {
        self.0.host.monotonic() >= self.0.directory.cache.lock().valid_until + OUTDATED_AFTER
    }

    fn last_generation(&self, workspace: &WorkspaceId) -> u32 {
        let cache = self.0.directory.cache.lock();
        cache.records.peek(workspace).and_then(Option::as_ref).map_or(0, |record| record.generation)
    }

    fn discards(&self, workspace: &WorkspaceId) -> StoreFuture<u32> {
        let this = self.clone();
        let workspace = workspace.clone();
        Box::pin(async move {
            let record = this.record(&workspace).await?;
            Ok(record.and_then(|record| record.discards.get(this.region()).copied()).unwrap_or(0))
        })
    }
}
