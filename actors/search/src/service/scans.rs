//! Reads the messages that the index lacks, and keeps their documents for the next searches.
//!
//! Owns: the documents that the node's searches have built in the last few seconds, by conversation.
//! Promises: a search sees every event up to the tail that it has just read from the store.
//! May lose: everything, at any time.
//! Never does: decide who may read a conversation, or supply a message's text to a result.

use crate::document::Document;
use crate::index::Change;
use crate::indexer::{self, HELD_WORDS_MAX, History};
use crate::language::Generation;
use crate::stems::Stems;
use actors_channel::consumer::Batch;
use actors_context::Context;
use actors_store::{LogId, READ_ROWS_MAX, StoreError};
use cluster::cache::FastCache;
use futures::TryStreamExt;
use parking_lot::Mutex;
use proto::ts::Micros;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// Time after which the whole cache is dropped.
const LIFETIME: Duration = Duration::from_secs(5);
/// Maximum size of the cache, in words and tags. Each takes about 56 bytes. It is less on a node with little memory.
const SIZE_MAX: usize = 600_000;
/// Maximum size of one conversation's entry. It shrinks in the same way.
const ENTRY_SIZE_MAX: usize = 200_000;
/// The size of an entry or a change without its words.
const OVERHEAD: usize = 8;

/// The changes that a range of events makes.
#[derive(Clone, Default)]
struct Recent {
    /// From the cursor before the first event to the cursor after the last.
    seqs: Range<u64>,
    changes: BTreeMap<Micros, Arc<Change>>,
}

/// A conversation's newest messages.
struct Newest {
    /// The log's tail before they were read.
    tail: u64,
    documents: Vec<Document>,
    coverage: Coverage,
}

/// How much of a conversation a scan has covered.
#[derive(Clone, Copy)]
pub(super) struct Coverage {
    pub(super) rows: usize,
    pub(super) is_whole: bool,
}

#[derive(Clone)]
enum Entry {
    Recent(Arc<Recent>),
    Newest(Arc<Newest>),
}

/// The state that is dropped after its [`LIFETIME`].
struct Shared {
    /// The entries and their sizes, by log and generation.
    cache: Mutex<FastCache<(LogId, u64), (Entry, usize)>>,
    stems: Mutex<Stems>,
    size_max: usize,
    entry_size_max: usize,
}

/// The node's extension that holds that state.
#[derive(Clone, Default)]
struct Current(Arc<Mutex<Option<Arc<Shared>>>>);

/// Reads one conversation through the node's cache.
pub(super) struct Scan<'a> {
    context: &'a Context,
    log: LogId,
    generation: Generation,
    shared: Arc<Shared>,
}

fn weight(document: Option<&Document>) -> usize {
    OVERHEAD + document.map_or(0, |document| document.words.len() + document.tags.len())
}

impl<'a> Scan<'a> {
    pub(super) fn new(context: &'a Context, log: LogId, generation: Generation) -> Self {
        let Current(current) = context.router.extensions().get_or_default();
        let start = || {
            let host = context.host.clone();
            let current = current.clone();
            context.host.spawn("search cache", async move {
                host.sleep(LIFETIME).await;
                current.lock().take();
            });

            let size_max = context.host.memory().scaled(SIZE_MAX);
            let entry_size_max = context.host.memory().scaled(ENTRY_SIZE_MAX);
            let cache = Mutex::new(FastCache::weighted(size_max, |(_, size)| *size));
            Arc::new(Shared { cache, stems: Mutex::default(), size_max, entry_size_max })
        };
        let shared = current.lock().get_or_insert_with(start).clone();
        Self { context, log, generation, shared }
    }

    fn cached(&self) -> Option<Entry> {
        let cache = self.shared.cache.lock();
        cache.peek(&(self.log.clone(), self.generation.number)).map(|(entry, _)| entry.clone())
    }

    /// Replaces the conversation's entry, or removes it if the new one does not fit. It evicts no other, because
    /// a search that reads more than fits would then lose each entry before its next use.
    fn keep(&self, entry: Entry, size: usize) {
        let cache = &mut *self.shared.cache.lock();
        let key = (self.log.clone(), self.generation.number);
        cache.remove(&key);
        if size <= self.shared.entry_size_max && cache.weight() + size <= self.shared.size_max {
            cache.insert(key, (entry, size));
        }
    }

    fn add_stems(&self, document: &mut Document) {
        self.shared.stems.lock().add_to(document, self.generation.language);
    }

    /// Visits the changes between a cursor and the tail. A later change of a message replaces an earlier one. Returns
    /// false if the log lacks some of the events.
    pub(super) async fn recent(
        &self,
        cursor: u64,
        tail: u64,
        mut visit: impl FnMut(&Change),
    ) -> Result<bool, StoreError> {
        let known = match self.cached() {
            Some(Entry::Recent(known)) if known.seqs.contains(&cursor) => known,
            _ => Arc::new(Recent { seqs: cursor..cursor, ..Recent::default() }),
        };
        let mut changes = BTreeMap::new();
        let mut size = OVERHEAD;
        for change in known.changes.values().filter(|change| change.version > cursor) {
            visit(change);
            size += weight(change.document.as_ref());
            changes.insert(change.us, change.clone());
        }

        let store = &*self.context.store;
        let after = known.seqs.end;
        if after >= tail {
            return Ok(true);
        }
        let pages = ((tail - after) as usize).div_ceil(READ_ROWS_MAX);
        let batch = Batch::read(store, self.log.clone(), after, pages).await?;
        if batch.has_gap || batch.end() < tail {
            return Ok(false);
        }

        let mut new = indexer::changes(store, &batch);
        while let Some(mut change) = new.try_next().await? {
            change.document.iter_mut().for_each(|document| self.add_stems(document));
            visit(&change);
            size += weight(change.document.as_ref());
            if size <= self.shared.entry_size_max {
                changes.insert(change.us, Arc::new(change));
            }
        }
        self.keep(Entry::Recent(Arc::new(Recent { seqs: cursor..batch.end(), changes })), size);
        Ok(true)
    }

    /// Visits the documents of at least the newest `rows` messages.
    pub(super) async fn newest(
        &self,
        tail: u64,
        rows: usize,
        mut visit: impl FnMut(&Document),
    ) -> Result<Coverage, StoreError> {
        if let Some(Entry::Newest(known)) = self.cached()
            && known.tail == tail
            && (known.coverage.is_whole || known.coverage.rows >= rows)
        {
            known.documents.iter().for_each(visit);
            return Ok(Coverage { rows: known.coverage.rows.min(rows), ..known.coverage });
        }

        // With no room for a word, the history would never advance.
        let page_words_max = self.context.host.memory().scaled(HELD_WORDS_MAX).max(1);
        let mut history = History::new(&*self.context.store, self.log.clone(), page_words_max);
        let mut documents = Vec::new();
        let mut size = OVERHEAD;
        while history.rows_read < rows
            && let Some(page) = history.next((rows - history.rows_read).min(READ_ROWS_MAX)).await?
        {
            for mut document in page {
                self.add_stems(&mut document);
                visit(&document);
                size += weight(Some(&document));
                if size <= self.shared.entry_size_max {
                    documents.push(document);
                }
            }
        }

        let coverage = Coverage { rows: history.rows_read, is_whole: history.is_finished() };
        self.keep(Entry::Newest(Arc::new(Newest { tail, documents, coverage })), size);
        Ok(coverage)
    }
}
