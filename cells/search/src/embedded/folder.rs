//! An open index folder, and the blocking operations on it.

use super::schema::{CURSORS, Fields, TOMBSTONES, US, VERSION, message_key};
use super::without_panic;
use actors_search::condition::Condition;
use actors_search::document::tag;
use actors_search::index::{Change, FORMAT, Hits, Order, Request, TOMBSTONE_LIFETIME};
use actors_store::LogId;
use parking_lot::Mutex;
use proto::id::WorkspaceId;
use proto::ts::Micros;
use std::collections::BTreeMap;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{fs, io};
use tantivy::collector::{Count, TopDocs};
use tantivy::directory::MmapDirectory;
use tantivy::directory::error::OpenWriteError;
use tantivy::indexer::IndexWriterOptions;
use tantivy::schema::IndexRecordOption;
use tantivy::{
    DocSet, Index, IndexReader, IndexWriter, ReloadPolicy, Searcher, TERMINATED, TantivyError, Term,
};

/// Maximum memory for documents that are not yet written to disk.
const WRITER_BYTES: usize = 32 * 1024 * 1024;
/// Minimum interval between removals of expired tombstones, in microseconds.
const PURGE_INTERVAL_US: Micros = 3600 * 1_000_000;
/// The condition that every entry meets.
const ANY: Condition = Condition::All(Vec::new());

pub(super) struct OpenFolder {
    fields: Fields,
    reader: IndexReader,
    /// `None` once the folder is closed.
    writer: Mutex<Option<IndexWriter>>,
    purged_us: AtomicU64,
}

fn cursor_key(log: &LogId) -> String {
    format!("{}/{}", log.workspace, log.channel)
}

fn damaged(what: &str) -> TantivyError {
    io::Error::new(io::ErrorKind::InvalidData, what).into()
}

fn is_disk_full(error: &TantivyError) -> bool {
    let cause = match error {
        TantivyError::IoError(cause)
        | TantivyError::OpenWriteError(OpenWriteError::IoError { io_error: cause, .. }) => cause,
        _ => return false,
    };
    matches!(cause.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

impl OpenFolder {
    /// Opens the subfolder of this format. If that is damaged or missing, empties the whole folder and starts again.
    pub(super) fn open_or_reset(path: &Path) -> tantivy::Result<Self> {
        let current = path.join(FORMAT);
        if current.exists() {
            match without_panic(|| Self::open(&current)) {
                Err(error) if !matches!(error, TantivyError::LockFailure(..)) && !is_disk_full(&error) => {
                    metrics::counter!("waggle_search_index_resets_total").increment(1);
                    tracing::warn!(%error, path = %path.display(), "the search index is damaged; rebuilding it");
                }
                opened => return opened,
            }
        }
        if path.exists() {
            fs::remove_dir_all(path)?;
        }
        fs::DirBuilder::new().recursive(true).mode(0o700).create(&current)?;
        Self::open(&current)
    }

    fn open(path: &Path) -> tantivy::Result<Self> {
        let fields = Fields::new();
        let index = Index::open_or_create(MmapDirectory::open(path)?, fields.schema.clone())?;
        if !index.validate_checksum()?.is_empty() {
            return Err(damaged("a file's checksum does not match"));
        }
        let reader: IndexReader = index.reader_builder().reload_policy(ReloadPolicy::Manual).try_into()?;
        let options =
            IndexWriterOptions::builder().memory_budget_per_thread(WRITER_BYTES).num_merge_threads(1);
        let writer = Mutex::new(Some(index.writer_with_options(options.build())?));
        Ok(Self { fields, reader, writer, purged_us: AtomicU64::new(0) })
    }

    /// Discards uncommitted changes and releases the folder's lock. Running searches continue.
    pub(super) fn close(&self) {
        self.writer.lock().take();
    }

    pub(super) fn cursors(&self, logs: &[LogId]) -> tantivy::Result<Vec<u64>> {
        let searcher = self.reader.searcher();
        let read = |log: &LogId| stored_version(&searcher, &self.fields.key(&cursor_key(log)));
        logs.iter().map(|log| read(log).map(Option::unwrap_or_default)).collect()
    }

    /// Makes changes, commits them and shows them to searches.
    fn commit(&self, change: impl FnOnce(&IndexWriter) -> tantivy::Result<()>) -> tantivy::Result<()> {
        let mut writer = self.writer.lock();
        let writer =
            writer.as_mut().ok_or_else(|| TantivyError::SystemError("the index was closed".into()))?;
        change(writer)?;
        writer.commit()?;
        self.reader.reload()
    }

    pub(super) fn apply(
        &self,
        changes: Vec<Change>,
        cursors: Vec<(LogId, u64, u64)>,
        now_us: Micros,
    ) -> tantivy::Result<()> {
        self.commit(|writer| {
            let (searcher, fields, mut written) = (self.reader.searcher(), &self.fields, BTreeMap::new());
            for Change { workspace, channel, us, version, document } in changes {
                let key = message_key(workspace.as_str(), &tag::message(&channel, us));
                let known = match written.get(&key) {
                    Some(version) => Some(*version),
                    None => stored_version(&searcher, &fields.key(&key))?,
                };
                if known.is_some_and(|known| known > version) {
                    continue;
                }
                known.inspect(|_| _ = writer.delete_term(fields.key(&key)));
                writer.add_document(match &document {
                    Some(document) => fields.message(&key, &workspace, version, document),
                    None => fields.tombstone(&key, version, now_us),
                })?;
                written.insert(key, version);
            }
            self.purge_tombstones(writer, now_us)?;
            for (log, from, to) in cursors {
                if self.cursors(std::slice::from_ref(&log))? == [from] {
                    let key = cursor_key(&log);
                    writer.delete_term(fields.key(&key));
                    writer.add_document(fields.cursor(&key, to))?;
                }
            }
            Ok(())
        })
    }

    fn purge_tombstones(&self, writer: &IndexWriter, now_us: Micros) -> tantivy::Result<()> {
        if now_us.abs_diff(self.purged_us.load(Ordering::Relaxed)) >= PURGE_INTERVAL_US {
            self.purged_us.store(now_us, Ordering::Relaxed);
            let expired = Condition::Time(0..now_us.saturating_sub(TOMBSTONE_LIFETIME.as_micros() as Micros));
            writer.delete_query(self.fields.query(TOMBSTONES, &expired))?;
        }
        Ok(())
    }

    pub(super) fn remove(&self, workspace: &WorkspaceId, condition: &Condition) -> tantivy::Result<()> {
        self.commit(|writer| writer.delete_query(self.fields.query(workspace.as_str(), condition)).map(drop))
    }

    pub(super) fn clear(&self) -> tantivy::Result<()> {
        self.commit(|writer| writer.delete_all_documents().map(drop))
    }

    /// Rewrites each segment that has deleted entries, because their words stay in its files. Returns false if another
    /// merge, or the lack of space, prevented that for one of them.
    pub(super) fn expunge(&self) -> tantivy::Result<bool> {
        let index = self.reader.searcher().index().clone();
        let segments = index.searchable_segment_metas()?.into_iter().filter(|segment| segment.has_deletes());
        let mut is_complete = true;
        for id in segments.map(|segment| segment.id()).collect::<Vec<_>>() {
            let merge = self.writer.lock().as_mut().map(|writer| writer.merge(&[id]));
            is_complete &= merge.is_some_and(|merge| merge.wait().is_ok());
        }
        self.reader.reload()?;
        let removal = self.writer.lock().as_ref().map(|writer| writer.garbage_collect_files());
        removal.map(|removal| removal.wait()).transpose()?;
        Ok(is_complete)
    }

    pub(super) fn count(&self) -> tantivy::Result<u64> {
        let searcher = self.reader.searcher();
        let count = |group| searcher.search(&self.fields.query(group, &ANY), &Count);
        Ok(searcher.num_docs() - (count(CURSORS)? + count(TOMBSTONES)?) as u64)
    }

    pub(super) fn search(&self, request: &Request) -> tantivy::Result<Hits> {
        let (searcher, top) = (self.reader.searcher(), TopDocs::with_limit(request.limit.max(1)));
        let query = self.fields.query(request.workspace.as_str(), &request.condition);
        let (total, addresses): (usize, Vec<_>) = if request.order == Order::Relevance {
            let (total, found) = searcher.search(&query, &(Count, top.order_by_score()))?;
            (total, found.into_iter().map(|(_, address)| address).collect())
        } else {
            let order =
                if request.order == Order::Newest { tantivy::Order::Desc } else { tantivy::Order::Asc };
            let (total, found) =
                searcher.search(&query, &(Count, top.order_by_fast_field::<u64>(US, order)))?;
            (total, found.into_iter().map(|(_, address)| address).collect())
        };
        let hit =
            |address| self.fields.read_hit(&searcher.doc(address)?).ok_or_else(|| damaged("invalid hit"));
        Ok(Hits { total, hits: addresses.into_iter().map(hit).collect::<Result<_, _>>()? })
    }
}

/// Returns the version of the message or tombstone with this key, or the seq of the cursor.
fn stored_version(searcher: &Searcher, key: &Term) -> tantivy::Result<Option<u64>> {
    for segment in searcher.segment_readers() {
        let Some(mut entries) =
            segment.inverted_index(key.field())?.read_postings(key, IndexRecordOption::Basic)?
        else {
            continue;
        };
        while entries.doc() != TERMINATED {
            if !segment.is_deleted(entries.doc()) {
                return Ok(segment.fast_fields().u64(VERSION)?.first(entries.doc()));
            }
            entries.advance();
        }
    }
    Ok(None)
}
