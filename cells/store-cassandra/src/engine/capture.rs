//! Records all changes while a backup runs, because the database has no snapshots.
//!
//! A backup may read a thread's parent before a reply arrives, and the replies afterwards. Reading again does not help
//! in a channel that never rests. During a *capture*, every node therefore stores a copy of each append before it
//! commits it. View writes are blind, so repeating those appends corrects every row that changed during the reading.
//!
//! The repetition must also end at one moment in all logs, or a user's log could have a join that the channel lacks.
//! Each append first reads the capture's *round*. A *cut* raises the round, and contains the appends of earlier rounds.
//! An effect reads the round after its cause has committed, so no cut has an effect without its cause.

use super::rows::{LOG_FIRST, PAGE_ROWS_MAX, Writes};
use super::{CassandraStore, Result, keys};
use crate::statement::{Change, Partition, ReadMode, Register, Row, Select, Table};
use actors_store::page::LOG_PAGE_BYTES;
use actors_store::replica::{decode_append, encode_append, without_outbox};
use actors_store::row_keys::bucket_of;
use actors_store::{Append, LogId, Store, StoreError};
use prost::Message;
use proto::record::Record;
use proto::ts::Micros;
use proto::v1::Head;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::sync::oneshot;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The key of the [`State`] in `cell`.
const STATE: &str = "capture";
/// How often a node looks for a capture, and how long a new capture waits for the nodes to find it.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
const START_DELAY: Duration = Duration::from_secs(3);
/// Any node removes a capture that was not renewed for this long.
const LEASE_US: Micros = 120_000_000;
const RENEWAL_INTERVAL: Duration = Duration::from_secs(15);
/// The number of partitions for the appends. One more holds the work of retention.
const SHARDS: u64 = 256;
/// The number of appends after which a page ends.
const PAGE_APPENDS: usize = 128;
/// The timestamps of a capture's rows and of their removal, which also hides writes that arrive after it.
const WRITE_STAMP: u64 = 1;
const REMOVAL_STAMP: u64 = 2;

#[derive(Clone, PartialEq, Message)]
struct State {
    /// Names the capture's partitions. It is 0 once they are removed.
    #[prost(uint64, tag = "1")]
    id: u64,
    #[prost(uint64, tag = "2")]
    round: u64,
    /// The end of the lease. It is 0 once the capture has ended.
    #[prost(uint64, tag = "3")]
    expires_us: Micros,
}

/// One try of an append, which may never commit. Its key is the log, the previous tail, the round and the batch.
#[derive(Message)]
struct CapturedAppend {
    #[prost(uint64, tag = "1")]
    round: u64,
    #[prost(bytes = "vec", tag = "2")]
    append: Vec<u8>,
}

/// Rows that retention has dropped without an append. Its key starts with the round.
#[derive(Message)]
struct CapturedRetention {
    #[prost(string, tag = "1")]
    log: String,
    #[prost(uint64, tag = "2")]
    views_before_us: Micros,
    #[prost(uint32, tag = "3")]
    first_bucket: u32,
}

impl Record for State {
    const KIND: u8 = 120;
}
impl Record for CapturedAppend {
    const KIND: u8 = 121;
}
impl Record for CapturedRetention {
    const KIND: u8 = 122;
}

fn partition(id: u64, part: u64) -> Partition {
    Partition { table: Table::Progress, scope: format!("capture/{id:016x}"), part }
}

/// Returns the partition of the appends that follow this tail, and the start of their keys.
fn place(id: u64, log: &LogId, tail: u64) -> (Partition, Vec<u8>) {
    let name = keys::text(&keys::log_name(log));
    let shard = xxh3_64_with_seed(&name, bucket_of(tail + 1).into()) % SHARDS;
    (partition(id, shard), [name, keys::number(tail)].concat())
}

/// A running capture. Dropping it ends it in the background.
pub struct Capture {
    store: CassandraStore,
    id: u64,
    _running: oneshot::Sender<()>,
}

/// A moment in all logs.
#[derive(Debug, Clone, Copy)]
pub struct Cut {
    last_round: u64,
}

impl CassandraStore {
    /// Makes this engine take part in captures, and removes those of crashed nodes. Never returns.
    #[cluster::boxed]
    pub async fn watch_captures(self) {
        loop {
            if let Err(error) = self.poll_capture().await {
                tracing::debug!(%error, "cannot check for a running backup; will retry");
            }
            self.0.host.tick(POLL_INTERVAL).await;
        }
    }

    /// Begins a capture. Returns `None` if another is running.
    #[cluster::boxed]
    pub async fn begin_capture(&self) -> Result<Option<Capture>> {
        self.poll_capture().await?;
        let host = &self.0.host;
        let id = self.0.host.entropy().next_u64() | 1;
        let begin = |state: &mut State, _| {
            if state.id == 0 {
                *state = State { id, round: 0, expires_us: host.now_us() + LEASE_US };
            }
            state.id == id
        };
        if !self.update(Register::Cell, STATE, begin).await? {
            return Ok(None);
        }
        let (running, dropped) = oneshot::channel();
        host.spawn("backup lease", self.clone().hold_capture(id, dropped));
        host.sleep(START_DELAY).await;
        Ok(Some(Capture { store: self.clone(), id, _running: running }))
    }

    async fn poll_capture(&self) -> Result<()> {
        let (_, state) = self.register::<State>(Register::Cell, STATE, ReadMode::Quorum).await?;
        self.0.is_capturing.store(state.expires_us != 0, Relaxed);
        if state.id != 0 && state.expires_us < self.0.host.now_us() {
            Box::pin(self.remove_capture(state.id)).await?;
        }
        Ok(())
    }

    async fn hold_capture(self, id: u64, mut dropped: oneshot::Receiver<()>) {
        while self.0.host.timeout(RENEWAL_INTERVAL, &mut dropped).await.is_err() {
            if let Err(error) = self.next_round(id).await {
                tracing::warn!(%error, "cannot renew the backup's lease; will retry");
            }
        }
        if let Err(error) = self.remove_capture(id).await {
            tracing::warn!(%error, "cannot remove the backup's rows from the database; will retry");
        }
    }

    /// Raises the round and renews the lease.
    async fn next_round(&self, id: u64) -> Result<Cut> {
        let raise = |state: &mut State, _| {
            (state.id == id && state.expires_us != 0).then(|| {
                state.round += 1;
                state.expires_us = self.0.host.now_us() + LEASE_US;
                Cut { last_round: state.round - 1 }
            })
        };
        let expired =
            "the backup's lease has expired; check the database and the nodes' clocks, and try again";
        self.update(Register::Cell, STATE, raise)
            .await?
            .ok_or_else(|| StoreError::Unavailable(expired.into()))
    }

    /// Ends a capture first, so that its holder cannot mistake removed rows for absent ones.
    async fn remove_capture(&self, id: u64) -> Result<()> {
        let replace_by = |next| {
            move |state: &mut State, _| {
                (state.id == id).then(|| *state = State { id: next, ..State::default() })
            }
        };
        if self.update(Register::Cell, STATE, replace_by(id)).await?.is_some() {
            let mut writes = Writes::default();
            (0..=SHARDS)
                .for_each(|part| writes.add(partition(id, part), REMOVAL_STAMP, Change::DeletePartition));
            self.write(writes).await?;
            self.update(Register::Cell, STATE, replace_by(0)).await?;
        }
        Ok(())
    }

    /// Reads the current round, if this engine knows of a capture.
    async fn running_capture(&self) -> Result<Option<State>> {
        if !self.0.is_capturing.load(Relaxed) {
            return Ok(None);
        }
        let (_, state) = self.register::<State>(Register::Cell, STATE, ReadMode::Quorum).await?;
        Ok((state.expires_us != 0).then_some(state))
    }

    /// Records an append that is about to be tried.
    pub(super) async fn capture_append(&self, append: &Append) -> Result<()> {
        let Some(State { id, round, .. }) = self.running_capture().await? else { return Ok(()) };
        let (at, start) = place(id, &append.log, append.tail);
        let mut writes = Writes::default();
        let key = [start, keys::number(round), append.batch.0.to_vec()].concat();
        writes.put(at, key, WRITE_STAMP, &CapturedAppend { round, append: encode_append(append) });
        self.write(writes).await
    }

    /// Drops old events, and records that.
    pub(super) async fn drop_log_rows_captured(
        &self,
        log: &LogId,
        before_us: Micros,
        keep: usize,
    ) -> Result<usize> {
        let dropped = self.drop_log_rows(log, before_us, keep).await?;
        if dropped > 0 {
            self.capture_retention(log, 0).await?;
        }
        Ok(dropped)
    }

    /// Drops old messages. It records that first, because a backup may read a part of the result.
    pub(super) async fn drop_views_captured(&self, log: &LogId, before_us: Micros) -> Result<usize> {
        self.capture_retention(log, before_us).await?;
        self.drop_views(log, before_us).await
    }

    async fn capture_retention(&self, log: &LogId, views_before_us: Micros) -> Result<()> {
        let Some(State { id, round, .. }) = self.running_capture().await? else { return Ok(()) };
        let first_bucket = self.progress(log, LOG_FIRST).await?.bucket;
        let row = CapturedRetention { log: keys::log_name(log), views_before_us, first_bucket };
        let key = [keys::number(round), row.encode_to_vec()].concat();
        let mut writes = Writes::default();
        writes.put(partition(id, SHARDS), key, WRITE_STAMP, &row);
        self.write(writes).await
    }
}

impl Capture {
    /// Fixes a moment that includes every append committed so far. Fails if the capture has ended, so it also confirms
    /// all earlier reads.
    #[cluster::boxed]
    pub async fn cut(&self) -> Result<Cut> {
        self.store.next_round(self.id).await
    }

    /// Returns the next committed appends after the head `from`, or an empty page at the cut. `tail` is the log's tail
    /// at any time after the cut. Returns `None` if an append was not captured, or the log no longer continues `from`.
    #[cluster::boxed]
    pub async fn appends(
        &self,
        log: &LogId,
        from: &Head,
        tail: u64,
        cut: Cut,
    ) -> Result<Option<Vec<Append>>> {
        let tries = self.tries(log, from.tail, tail).await?;
        let seqs: Vec<u64> = tries.iter().map(|(_, append)| append.tail + 1).chain([from.tail]).collect();
        let mut rows = self.store.read_events(log, seqs.into_iter()).await?;
        if rows.pop().flatten().and_then(|row| row.event).map_or(0, |event| event.us) != from.last_us {
            return Ok(None);
        }
        let mut appends = Vec::new();
        let mut reached = from.tail;
        // Of an append's tries, the one with the lowest round comes first. Any of them may have committed it.
        for ((round, append), row) in tries.into_iter().zip(rows) {
            if append.tail != reached || row.is_none_or(|row| row.batch != append.batch.0) {
                continue;
            }
            if round > cut.last_round {
                return Ok(Some(appends));
            }
            reached += append.events.len() as u64;
            appends.push(without_outbox(append));
        }
        Ok((!appends.is_empty()).then_some(appends))
    }

    /// Returns a page of the tries between two tails, with their rounds. It has all tries on a tail, or none.
    async fn tries(&self, log: &LogId, first: u64, end: u64) -> Result<Vec<(u64, Append)>> {
        let (at, from) = place(self.id, log, first);
        let (_, before) = place(self.id, log, end);
        let mut tries = Vec::<(u64, Append)>::new();
        let mut bytes = 0;
        let visit = |at: &Partition, row: &Row| {
            let CapturedAppend { round, append } = at.open(row)?;
            let append = decode_append(&append)?;
            let is_full = bytes >= LOG_PAGE_BYTES || tries.len() >= PAGE_APPENDS;
            if is_full && tries.last().is_some_and(|(_, last)| last.tail != append.tail) {
                return Ok(false);
            }
            bytes += row.value.len();
            tries.push((round, append));
            Ok(true)
        };
        self.store.scan_large_rows(Select { from, before, ..at.all(PAGE_APPENDS + 1) }, visit).await?;
        Ok(tries)
    }

    /// Drops from a copy that has reached the cut what retention had dropped by then.
    #[cluster::boxed]
    pub async fn repeat_retention(&self, copy: &dyn Store, cut: Cut) -> Result<()> {
        let select = partition(self.id, SHARDS).between(0, cut.last_round, PAGE_ROWS_MAX);
        for row in self.store.records::<CapturedRetention>(select, usize::MAX).await? {
            let unparsed =
                || partition(self.id, SHARDS).damaged(row.log.as_bytes(), "its log does not parse");
            let log = keys::parse_log(&row.log).ok_or_else(unparsed)?;
            let Some((newest, _)) = copy.head(&log).await? else { continue };
            copy.retain_views(&log, row.views_before_us).await?;
            copy.retain_log(&log, Micros::MAX, (newest + 1).saturating_sub(row.first_bucket) as usize)
                .await?;
        }
        Ok(())
    }

    /// Ends the capture, so that the next can begin at once.
    #[cluster::boxed]
    pub async fn end(self) {
        // The lease's task tries again, and reports a failure.
        let _ = self.store.remove_capture(self.id).await;
    }
}
