//! The writes that wait in memory for the next commit. Reads take them into account, so only a restart can tell that
//! they were not committed. It loses the changes together with the moves of their cursors.

use super::folder::OpenFolder;
use super::schema::{US, message_key};
use actors_search::condition::Condition;
use actors_search::document::tag;
use actors_search::index::{Change, Request};
use actors_store::LogId;
use cluster::FastMap;
use parking_lot::{RwLockUpgradableReadGuard, RwLockWriteGuard};
use proto::id::{ConversationId, WorkspaceId};
use proto::ts::Micros;
use std::collections::BTreeSet;
use tantivy::collector::Count;
use tantivy::{Searcher, TantivyDocument};

/// This many changes, or moved cursors, are committed at once.
const ENTRIES_MAX: usize = 10_000;
/// So are this many words and tags. Each takes about 56 bytes of memory.
const WORDS_MAX: usize = 200_000;
/// Both limits are this many times as high on a node with ample memory. Only a backlog reaches them, and it then needs
/// fewer segments and merges.
pub(super) const AMPLE_FACTOR: usize = 4;
/// Maximum number of changed messages that a search looks up in the index, or indexes itself. With more, it
/// commits them.
const LOOKUPS_MAX: usize = 256;

#[derive(Default)]
pub(super) struct Buffer {
    /// The newest change of each message.
    changes: FastMap<WorkspaceId, FastMap<(ConversationId, Micros), Change>>,
    /// The committed and the new value of each cursor that has moved.
    cursors: FastMap<LogId, (u64, u64)>,
    /// The number of changes that were added, and of their words and tags.
    added: usize,
    words: usize,
}

/// The lock of a writer. It admits readers, so that they do not wait for a commit.
type Writing<'a> = RwLockUpgradableReadGuard<'a, Buffer>;

impl Buffer {
    fn is_full(&self, factor: usize) -> bool {
        self.added.max(self.cursors.len()) >= factor * ENTRIES_MAX || self.words >= factor * WORDS_MAX
    }

    fn cursor(&self, log: &LogId, committed: u64) -> u64 {
        self.cursors.get(log).filter(|(from, _)| *from == committed).map_or(committed, |(_, to)| *to)
    }

    fn add(&mut self, change: Change) {
        self.added += 1;
        self.words +=
            change.document.as_ref().map_or(0, |document| document.words.len() + document.tags.len());
        let messages = self.changes.entry(change.workspace.clone()).or_default();
        let key = (change.channel.clone(), change.us);
        if messages.get(&key).is_none_or(|known| known.version <= change.version) {
            messages.insert(key, change);
        }
    }
}

impl OpenFolder {
    pub(super) fn cursors(&self, logs: &[LogId]) -> tantivy::Result<Vec<u64>> {
        let buffer = self.buffer.read();
        let committed = self.committed_cursors(logs)?;
        Ok(logs.iter().zip(committed).map(|(log, committed)| buffer.cursor(log, committed)).collect())
    }

    /// Adds a write to the buffer. Commits it unless it `may_wait` and the buffer has room.
    pub(super) fn apply(
        &self,
        changes: Vec<Change>,
        cursors: Vec<(LogId, u64, u64)>,
        may_wait: bool,
        now_us: Micros,
    ) -> tantivy::Result<()> {
        let mut buffer = self.buffer.upgradable_read();
        if buffer.is_full(self.buffer_factor) {
            // The last commit has failed.
            self.commit_buffer(&mut buffer, now_us)?;
        }
        let committed = self.committed_cursors(cursors.iter().map(|(log, ..)| log))?;
        let mut buffer = Writing::upgrade(buffer);
        changes.into_iter().for_each(|change| buffer.add(change));
        for ((log, from, to), committed) in cursors.into_iter().zip(committed) {
            if buffer.cursor(&log, committed) == from {
                buffer.cursors.insert(log, (committed, to));
            }
        }
        if may_wait && !buffer.is_full(self.buffer_factor) {
            return Ok(());
        }
        self.commit_buffer(&mut RwLockWriteGuard::downgrade_to_upgradable(buffer), now_us)
    }

    /// Commits the buffer, unless it is empty.
    pub(super) fn flush(&self, now_us: Micros) -> tantivy::Result<()> {
        self.commit_buffer(&mut self.buffer.upgradable_read(), now_us)
    }

    /// A failure leaves the buffer as it is, because the consumer does not deliver its events again.
    fn commit_buffer(&self, buffer: &mut Writing<'_>, now_us: Micros) -> tantivy::Result<()> {
        if !buffer.changes.is_empty() || !buffer.cursors.is_empty() {
            self.write(buffer.changes.values().flat_map(FastMap::values), &buffer.cursors, now_us)?;
            drop(buffer.with_upgraded(std::mem::take));
        }
        Ok(())
    }

    /// Returns the committed index, and the new messages that match a search and are not in it. Returns `None` if the
    /// search needs a commit, as it does when a match has been edited or deleted.
    pub(super) fn buffered_matches(
        &self,
        request: &Request,
    ) -> tantivy::Result<Option<(Searcher, Vec<TantivyDocument>)>> {
        let Request { workspace, condition, .. } = request;
        let buffer = self.buffer.read();
        // A commit shows its entries before it empties the buffer, so no message is missing from both.
        let searcher = self.reader.searcher();
        let newest_us = newest_us(&searcher)?;

        let mut new = Vec::new();
        let mut older = BTreeSet::new();
        for change in buffer.changes.get(workspace).into_iter().flat_map(FastMap::values) {
            let tag = || tag::message(&change.channel, change.us);
            let matching = change.document.as_ref().filter(|document| condition.matches_stemmed(document));
            match (matching, change.us > newest_us) {
                (Some(document), true) => {
                    let key = message_key(workspace.as_str(), &tag());
                    new.push(self.fields.message(&key, workspace, change.version, document));
                }
                (Some(_), false) => return Ok(None),
                (None, false) => _ = older.insert(tag()),
                (None, true) => {}
            }
            if new.len().max(older.len()) > LOOKUPS_MAX {
                return Ok(None);
            }
        }
        drop(buffer);

        if !older.is_empty() {
            let outdated = Condition::All(vec![Condition::AnyTag(older), condition.clone()]);
            if searcher.search(&self.fields.query(workspace.as_str(), &outdated), &Count)? > 0 {
                return Ok(None);
            }
        }
        Ok(Some((searcher, new)))
    }
}

/// Returns a time that no committed message is newer than.
fn newest_us(searcher: &Searcher) -> tantivy::Result<Micros> {
    let mut segments = searcher.segment_readers().iter();
    segments.try_fold(0, |newest, segment| Ok(segment.fast_fields().u64(US)?.max_value().max(newest)))
}
