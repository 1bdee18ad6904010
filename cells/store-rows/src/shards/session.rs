//! This process's use of a database with shards: it sends each call to its shard, and follows changes of the shards.
//!
//! Promises: a change that is reported as applied, and every row that a read returns, is as durable as the shard's
//! settings make a commit. Once any shard has lost commits, every call fails.

use super::layout::Layout;
use super::shard::{Process, ShardSession};
use super::{Cause, Database, Failure, Place, Shard, attach};
use crate::batch::{HEARTBEAT_INTERVAL, HEARTBEATS_MISSED, WENT_BACK};
use crate::{Change, Entry, Filter, Range, RowStore, Rows, RowsFuture};
use actors_store::StoreError;
use cluster::host::Host;
use futures::future::try_join_all;
use parking_lot::Mutex;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// A call that was not sent is repeated until its shard has failed for this long. A planned change takes less.
const PATIENCE: Duration = Duration::from_secs(4);
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// Minimum interval between two reads of the shards.
const REFRESH_INTERVAL: Duration = Duration::from_millis(250);

/// The shards that serve, by their first place.
type ShardMap = Arc<[Arc<ShardSession>]>;

struct Shards {
    process: Arc<Process>,
    database: Arc<dyn Database>,
    map: Mutex<ShardMap>,
}

/// The connections to all shards, which close with the last clone.
#[derive(Clone)]
pub struct Session(Arc<Shards>);

fn position(map: &ShardMap, place: Place) -> usize {
    map.partition_point(|session| session.shard().first <= place) - 1
}

impl Session {
    /// Attaches this process to every shard. Each call has the time limit `timeout`, and each shard at most
    /// `connections_max` calls at a time, of which one is the writer's.
    #[cluster::boxed]
    pub async fn start(
        host: &Host,
        database: Arc<dyn Database>,
        timeout: Duration,
        connections_max: usize,
    ) -> Result<Self, Failure> {
        let process = Arc::new(Process::new(host, timeout, connections_max));
        let shards = process.in_time("the database", database.shards()).await?;
        let open = |shard| ShardSession::open(&process, shard, database.link(shard));

        // The first shard tells the others which store this is.
        let mut map = vec![open(&shards[0]).await?];
        map.extend(try_join_all(Vec::from_iter(shards[1..].iter().map(open))).await?);
        process.finish_start();

        let shards = Arc::new(Shards { process: process.clone(), database, map: Mutex::new(map.into()) });
        host.spawn_critical("database shards", follow_shards(process, Arc::downgrade(&shards)));
        Ok(Self(shards))
    }

    /// Returns the store on these shards.
    pub fn store(&self) -> RowStore {
        RowStore::new(Arc::new(Layout(self.clone())))
    }

    /// Completes when a shard is found to have lost commits, or may have.
    pub async fn went_back(&self) {
        self.0.process.went_back.cancelled().await;
    }

    /// Returns the Unix time in seconds at which that last happened before this session.
    pub fn went_back_at(&self) -> Option<u64> {
        Some(self.0.process.store.lock().went_back_s).filter(|at| *at > 0)
    }

    /// Describes each shard on which this process has failed to commit for longer than a planned change takes.
    pub fn failures(&self) -> Vec<String> {
        let now = self.host().monotonic();
        let has_failed =
            |shard: &&Arc<ShardSession>| shard.failing_since().is_some_and(|since| now >= since + PATIENCE);
        self.map().iter().filter(has_failed).map(|shard| shard.describe_failure()).collect()
    }

    /// Returns the number of other processes that use the store. It waits to see which of them still commit.
    #[cluster::boxed]
    pub async fn other_users(&self) -> Result<usize, StoreError> {
        let writers = [Range { place: Some(Place::FIRST), ..attach::writers(Place::FIRST) }];
        let own = self.0.process.writer_key(Place::FIRST);
        let read = async || -> Result<Vec<Entry>, StoreError> {
            let found = self.read(&writers, Filter::default()).await?.into_iter().flatten();
            Ok(found.filter(|entry| entry.key != own.bytes()).collect())
        };

        let before = read().await?;
        if !before.is_empty() {
            self.host().sleep(HEARTBEAT_INTERVAL * HEARTBEATS_MISSED).await;
        }
        let is_unchanged =
            |now: &Entry| before.iter().any(|old| old.key == now.key && old.value == now.value);
        Ok(read().await?.iter().filter(|entry| !is_unchanged(entry)).count())
    }

    fn map(&self) -> ShardMap {
        self.0.map.lock().clone()
    }

    /// Waits before a further attempt at a call that began at this time. Fails if the call should fail instead.
    async fn wait_for(&self, shard: &ShardSession, began: Duration, failure: Failure) -> Result<(), Failure> {
        if self.0.process.went_back.is_cancelled() {
            return Err(Failure::new(failure.cause, WENT_BACK));
        }
        let since = shard.failing_since().map_or(began, |since| since.min(began));
        if self.host().monotonic() >= since + PATIENCE {
            return Err(failure);
        }
        self.host().sleep(RETRY_INTERVAL).await;
        Ok(())
    }

    #[cluster::boxed]
    async fn read_all(&self, ranges: &[Range], filter: Filter) -> Result<Vec<Vec<Entry>>, StoreError> {
        let began = self.host().monotonic();
        loop {
            // All parts of a read use the same map, so that no row is missed or found twice.
            let map = self.map();
            match read_shards(&map, ranges, filter).await {
                Err((at, StoreError::Unavailable(why))) => {
                    let failure = Failure::new(Cause::NotSent, why);
                    self.wait_for(&map[at], began, failure).await.map_err(Failure::of_read)?;
                }
                result => return result.map_err(|(_, error)| error),
            }
        }
    }

    #[cluster::boxed]
    async fn write_change(&self, change: Arc<Change>) -> Result<bool, StoreError> {
        let began = self.host().monotonic();
        loop {
            let map = self.map();
            let shard = &map[position(&map, change.place)];
            match shard.write(change.clone()).await? {
                Err(failure) if failure.cause == Cause::NotSent => {
                    self.wait_for(shard, began, failure).await.map_err(Failure::of_write)?;
                }
                outcome => return outcome.map_err(Failure::of_write),
            }
        }
    }
}

/// Sends each range to its shard, or to all if it has no place. An error comes with the position of its shard.
async fn read_shards(
    map: &ShardMap,
    ranges: &[Range],
    filter: Filter,
) -> Result<Vec<Vec<Entry>>, (usize, StoreError)> {
    let mut positions = vec![Vec::new(); map.len()];
    for (at, range) in ranges.iter().enumerate() {
        match range.place {
            Some(place) => positions[position(map, place)].push(at),
            None => positions.iter_mut().for_each(|of_shard| of_shard.push(at)),
        }
    }

    let mut reads = Vec::new();
    for (shard, positions) in positions.iter().enumerate().filter(|(_, positions)| !positions.is_empty()) {
        let own = Vec::from_iter(positions.iter().map(|at| ranges[*at].clone()));
        reads.push(async move {
            let found = map[shard].read(&own, filter).await.map_err(|error| (shard, error))?;
            Ok(Vec::from_iter(positions.iter().copied().zip(found)))
        });
    }

    let mut merged = vec![Vec::new(); ranges.len()];
    for (at, entries) in try_join_all(reads).await?.into_iter().flatten() {
        merged[at].extend(entries);
    }
    Ok(ranges.iter().zip(merged).map(|(range, entries)| range.arrange(entries, filter)).collect())
}

/// Reads the shards again whenever one of them fails. An outdated map only makes calls fail, so it needs no more.
#[cluster::boxed]
async fn follow_shards(process: Arc<Process>, shards: Weak<Shards>) {
    loop {
        // The time limit lets this task notice that the session has ended.
        let has_failure = process.host.timeout(HEARTBEAT_INTERVAL, process.failed.notified()).await.is_ok();
        let Some(shards) = shards.upgrade() else { return };
        if !has_failure {
            continue;
        }

        match process.in_time("the database", shards.database.shards()).await {
            Ok(serving) => shards.replace(&serving),
            Err(failure) => tracing::debug!(cause = failure.text, "cannot read the shards; will retry"),
        }
        process.host.sleep(REFRESH_INTERVAL).await;
    }
}

impl Shards {
    fn replace(&self, serving: &[Shard]) {
        let mut map = self.map.lock();
        if map.iter().map(|session| session.shard()).eq(serving) {
            return;
        }

        let names = Vec::from_iter(serving.iter().map(|shard| shard.name.as_str()));
        tracing::info!(shards = names.join(" "), "the database's shards have changed");
        for session in map.iter().filter(|session| !serving.contains(session.shard())) {
            session.retire();
        }

        let session_of = |shard: &Shard| match map.iter().find(|session| session.shard() == shard) {
            Some(session) => session.clone(),
            None => ShardSession::open_later(&self.process, shard, self.database.link(shard)),
        };
        *map = serving.iter().map(session_of).collect();
    }
}

/// The rows without a layout, which suit a database that has one shard for good.
impl Rows for Session {
    fn host(&self) -> &Host {
        &self.0.process.host
    }

    fn read<'a>(&'a self, ranges: &'a [Range], filter: Filter) -> RowsFuture<'a, Vec<Vec<Entry>>> {
        self.read_all(ranges, filter)
    }

    fn write(&self, change: Change) -> RowsFuture<'_, bool> {
        self.write_change(Arc::new(change))
    }

    fn write_upkeep(&self, change: Change) -> RowsFuture<'_, bool> {
        Box::pin(async move {
            let map = self.map();
            map[position(&map, change.place)].write_upkeep(&change).await
        })
    }
}
