//! Looks up how far a log has been published, without holding a cursor for every log.
//!
//! The end of the cursor topic has the recent cursors. The store has the others: they are copied there before their
//! slot's cursor moves. The whole topic is read only for a slot that has no cursor yet.

use super::cursors::{Cursor, Cursors};
use super::topics::{TIMEOUT, Topics};
use actors_channel::consumer::ConsumerError;
use actors_channel::consumer::stored::StoredCursors;
use actors_channel::router::Router;
use actors_store::LogId;
use cluster::ownership::slots::Slot;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Number of records at the end of the cursor topic that a node reads at its start.
const RECENT_RECORDS: u32 = 100_000;
/// Above this number of cursors that the store lacks, a lookup first copies some.
const UNSAVED_MAX: usize = 500_000;

pub(super) struct Positions {
    topics: Topics,
    stored: StoredCursors,
    recent: Arc<Cursors>,
    /// The whole topic, from when it is needed until slot cursors are stored.
    all: Mutex<Option<Arc<Cursors>>>,
    unsaved: Mutex<BTreeMap<LogId, u64>>,
    /// The slots that are known to have a cursor.
    copied: Mutex<BTreeSet<Slot>>,
}

impl Positions {
    pub(super) fn start(topics: Topics, stored: StoredCursors) -> Self {
        Self {
            recent: Cursors::follow(&topics, Some(RECENT_RECORDS)),
            topics,
            stored,
            all: Default::default(),
            unsaved: Default::default(),
            copied: Default::default(),
        }
    }

    async fn until_loaded(&self, cursors: &Cursors) -> Result<(), ConsumerError> {
        let loaded = self.topics.host.timeout(TIMEOUT, cursors.loaded()).await;
        loaded.map_err(|_| self.topics.error("read the cursors", "no response in time"))
    }

    pub(super) async fn of_logs(&self, logs: Vec<LogId>) -> Result<Vec<u64>, ConsumerError> {
        self.until_loaded(&self.recent).await?;
        if self.unsaved.lock().len() > UNSAVED_MAX {
            self.save_logs(logs.len()).await?;
        }
        let mut found = BTreeMap::new();
        let mut unknown = logs.clone();
        unknown.retain(|log| !self.find(&self.recent, log, &mut found));
        if !self.are_copied(&unknown) {
            self.of_slots(Slot::all().collect()).await?;
        }
        if !self.are_copied(&unknown) {
            let all = self.all.lock().get_or_insert_with(|| Cursors::follow(&self.topics, None)).clone();
            self.until_loaded(&all).await?;
            unknown.retain(|log| !self.find(&all, log, &mut found));
        }
        let stored = self.stored.of_logs(&unknown).await?;
        found.extend(unknown.into_iter().zip(stored));
        let mut seqs = Vec::with_capacity(logs.len());
        for log in &logs {
            seqs.push(self.stored.seq_at(log, found[log]).await?);
        }
        Ok(seqs)
    }

    fn are_copied(&self, logs: &[LogId]) -> bool {
        let copied = self.copied.lock();
        logs.iter().all(|log| copied.contains(&Router::slot(log)))
    }

    /// Looks a log up in memory. A cursor from the topic may be another node's, which has not copied it.
    fn find(&self, topic: &Cursors, log: &LogId, found: &mut BTreeMap<LogId, u64>) -> bool {
        let mut unsaved = self.unsaved.lock();
        unsaved.extend(topic.get(&self.topics.cursor_key(log)).map(|cursor| (log.clone(), cursor.seq)));
        found.extend(unsaved.get(log).map(|seq| (log.clone(), *seq)));
        found.contains_key(log)
    }

    /// Returns a cursor that replaces the log's current one.
    pub(super) async fn next(&self, log: &LogId, seq: u64) -> Result<Cursor, ConsumerError> {
        let seq = self.stored.cursor_at(log, seq).await?;
        let version =
            self.recent.get(&self.topics.cursor_key(log)).unwrap_or_default().version.saturating_add(1);
        Ok(Cursor { version: version.max(self.topics.host.now_us()), seq })
    }

    pub(super) fn record(&self, log: &LogId, cursor: Cursor) {
        self.recent.update(&self.topics.cursor_key(log), cursor);
        self.unsaved.lock().insert(log.clone(), cursor.seq);
    }

    async fn save_logs(&self, limit: usize) -> Result<(), ConsumerError> {
        let cursors: BTreeMap<LogId, u64> =
            self.unsaved.lock().iter().take(limit).map(|(log, seq)| (log.clone(), *seq)).collect();
        self.stored.save_logs(&cursors).await?;
        let mut unsaved = self.unsaved.lock();
        for (log, seq) in &cursors {
            if unsaved.get(log) == Some(seq) {
                unsaved.remove(log);
            }
        }
        Ok(())
    }

    pub(super) async fn of_slots(&self, slots: Vec<Slot>) -> Result<Vec<u64>, ConsumerError> {
        let cursors = self.stored.of_slots(slots.clone()).await?;
        let copied = slots.into_iter().zip(&cursors).filter(|(_, cursor)| **cursor != 0);
        self.copied.lock().extend(copied.map(|(slot, _)| slot));
        Ok(cursors)
    }

    pub(super) async fn save_slots(&self, moves: Vec<(Slot, u64, u64)>) -> Result<(), ConsumerError> {
        self.save_logs(usize::MAX).await?;
        self.stored.save_slots(moves).await?;
        self.all.lock().take();
        Ok(())
    }
}
