//! An open index folder, and the blocking operations on it.

use super::buffer::Buffer;
use super::recent_cursors::{self, RECENT_CURSORS_MAX, RecentCursors};
use super::schema::{CURSORS, Fields, TOMBSTONES, US, VERSION, message_key};
use super::without_panic;
use actors_search::condition::Condition;
use actors_search::document::tag;
use actors_search::index::{Change, FORMAT, TOMBSTONE_LIFETIME};
use actors_store::LogId;
use cluster::FastMap;
use parking_lot::{Mutex, RwLock};
use proto::id::WorkspaceId;
use proto::ts::Micros;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{fs, io};
use tantivy::collector::Count;
use tantivy::directory::MmapDirectory;
use tantivy::directory::error::OpenWriteError;
use tantivy::indexer::{IndexWriterOptions, LogMergePolicy, UserOperation};
use tantivy::schema::IndexRecordOption;
use tantivy::{
    DocSet, Index, IndexReader, IndexWriter, ReloadPolicy, Searcher, SegmentReader, TERMINATED, TantivyError,
    Term,
};

/// Maximum memory for documents that are not yet written to disk, on a node without a memory budget.
pub(super) const WRITER_BYTES: usize = 32 * 1024 * 1024;
/// Number of operations that go to the indexing thread together, so that it wakes once for all of them.
const OPERATIONS_PER_BATCH: usize = 256;
/// Segments with fewer entries are merged regardless of their sizes. With tantivy's 10,000, a quiet node would rewrite
/// thousands of entries at every seventh commit.
const SMALL_SEGMENT_ENTRIES: u32 = 500;
/// Minimum interval between removals of expired tombstones, in microseconds.
const PURGE_INTERVAL_US: Micros = 3600 * 1_000_000;
/// The condition that every entry meets.
const ANY: Condition = Condition::All(Vec::new());

pub(super) struct OpenFolder {
    pub(super) fields: Fields,
    pub(super) reader: IndexReader,
    /// `None` once the folder is closed.
    writer: Mutex<Option<IndexWriter>>,
    recent: Mutex<Arc<RecentCursors>>,
    purged_us: AtomicU64,
    pub(super) buffer: Arc<RwLock<Buffer>>,
    /// Multiplies the limits of the buffer.
    pub(super) buffer_factor: usize,
}

fn cursor_key(log: &LogId) -> String {
    format!("{}/{}", log.workspace, log.channel)
}

pub(super) fn damaged(what: &str) -> TantivyError {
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
    /// `buffer` has the writes that were waiting when the folder was closed.
    pub(super) fn open_or_reset(
        path: &Path,
        buffer: Arc<RwLock<Buffer>>,
        writer_bytes: usize,
    ) -> tantivy::Result<Self> {
        let current = path.join(FORMAT);
        if current.exists() {
            match without_panic(|| Self::open(&current, buffer, writer_bytes)) {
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
        Self::open(&current, Arc::default(), writer_bytes)
    }

    fn open(path: &Path, buffer: Arc<RwLock<Buffer>>, writer_bytes: usize) -> tantivy::Result<Self> {
        let fields = Fields::new();
        let index = Index::open_or_create(MmapDirectory::open(path)?, fields.schema.clone())?;
        if !index.validate_checksum()?.is_empty() {
            return Err(damaged("a file's checksum does not match"));
        }
        let reader: IndexReader = index.reader_builder().reload_policy(ReloadPolicy::Manual).try_into()?;
        let options =
            IndexWriterOptions::builder().memory_budget_per_thread(writer_bytes).num_merge_threads(1);
        let writer = index.writer_with_options(options.build())?;
        let mut merges = LogMergePolicy::default();
        merges.set_min_layer_size(SMALL_SEGMENT_ENTRIES);
        writer.set_merge_policy(Box::new(merges));
        let (recent, buffer) = match index.load_metas()?.payload {
            Some(payload) => {
                (recent_cursors::decode(&payload).ok_or_else(|| damaged("invalid cursors"))?, buffer)
            }
            // The buffered cursors may stand for documents that an empty index has lost.
            None => Default::default(),
        };
        let writer = Mutex::new(Some(writer));
        let recent = Mutex::new(Arc::new(recent));
        let buffer_factor = if writer_bytes >= WRITER_BYTES { super::buffer::AMPLE_FACTOR } else { 1 };
        Ok(Self { fields, reader, writer, recent, purged_us: AtomicU64::new(0), buffer, buffer_factor })
    }

    /// Abandons an unfinished commit and releases the folder's lock. Running searches continue.
    pub(super) fn close(&self) {
        self.writer.lock().take();
    }

    pub(super) fn committed_cursors<'a>(
        &self,
        logs: impl IntoIterator<Item = &'a LogId>,
    ) -> tantivy::Result<Vec<u64>> {
        // In this order, because a commit shows its entries before it forgets the recent cursors.
        let recent = self.recent.lock().clone();
        let searcher = self.reader.searcher();
        logs.into_iter().map(|log| self.cursor(&recent, &searcher, &cursor_key(log))).collect()
    }

    fn cursor(&self, recent: &RecentCursors, searcher: &Searcher, key: &str) -> tantivy::Result<u64> {
        match recent.get(key) {
            Some(seq) => Ok(*seq),
            None => {
                Ok(stored_version(searcher.segment_readers(), &self.fields.key(key))?.unwrap_or_default())
            }
        }
    }

    /// Makes changes, commits them and shows them to searches.
    fn commit(
        &self,
        change: impl FnOnce(&IndexWriter, &mut RecentCursors) -> tantivy::Result<()>,
    ) -> tantivy::Result<()> {
        let mut writer = self.writer.lock();
        let writer =
            writer.as_mut().ok_or_else(|| TantivyError::SystemError("the index was closed".into()))?;
        let mut recent = RecentCursors::clone(&self.recent.lock());
        change(writer, &mut recent)?;
        if recent.len() > RECENT_CURSORS_MAX {
            for (key, seq) in std::mem::take(&mut recent) {
                writer.delete_term(self.fields.key(&key));
                writer.add_document(self.fields.cursor(&key, seq))?;
            }
        }
        let mut commit = writer.prepare_commit()?;
        commit.set_payload(&recent_cursors::encode(&recent));
        commit.commit()?;
        metrics::counter!("waggle_search_index_commits_total").increment(1);
        self.reader.reload()?;
        *self.recent.lock() = Arc::new(recent);
        Ok(())
    }

    /// Commits changes of different messages, and moves of cursors.
    pub(super) fn write<'a>(
        &self,
        changes: impl Iterator<Item = &'a Change>,
        cursors: &FastMap<LogId, (u64, u64)>,
        now_us: Micros,
    ) -> tantivy::Result<()> {
        self.commit(|writer, recent| {
            let searcher = self.reader.searcher();
            self.write_changes(writer, &searcher, changes, now_us)?;
            self.purge_tombstones(writer, now_us)?;
            for (log, &(from, to)) in cursors {
                let key = cursor_key(log);
                if self.cursor(recent, &searcher, &key)? == from {
                    recent.insert(key, to);
                }
            }
            Ok(())
        })
    }

    fn write_changes<'a>(
        &self,
        writer: &IndexWriter,
        searcher: &Searcher,
        changes: impl Iterator<Item = &'a Change>,
        now_us: Micros,
    ) -> tantivy::Result<()> {
        let fields = &self.fields;
        let mut operations = Vec::new();
        let mut segments = Vec::new();
        for segment in searcher.segment_readers() {
            segments.push((segment, segment.fast_fields().u64(US)?.max_value()));
        }

        for &Change { ref workspace, ref channel, us, version, ref document } in changes {
            let key = message_key(workspace.as_str(), &tag::message(channel, us));
            // No entry is older than its message, so a new message is looked up in few segments or none.
            let candidates = segments.iter().filter(|(_, newest_us)| *newest_us >= us);
            let known = stored_version(candidates.map(|(segment, _)| *segment), &fields.key(&key))?;
            if known.is_some_and(|known| known > version) {
                continue;
            }

            operations.extend(known.map(|_| UserOperation::Delete(fields.key(&key))));
            operations.push(UserOperation::Add(match document {
                Some(document) => fields.message(&key, workspace, version, document),
                None => fields.tombstone(&key, version, now_us.max(us)),
            }));
            if operations.len() >= OPERATIONS_PER_BATCH {
                writer.run(operations.drain(..))?;
            }
        }
        writer.run(operations).map(drop)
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
        self.commit(|writer, _| {
            writer.delete_query(self.fields.query(workspace.as_str(), condition)).map(drop)
        })
    }

    pub(super) fn clear(&self) -> tantivy::Result<()> {
        let mut buffer = self.buffer.write();
        self.commit(|writer, recent| {
            recent.clear();
            // A search must not see a cursor without its documents.
            *self.recent.lock() = Arc::default();
            writer.delete_all_documents().map(drop)
        })?;
        *buffer = Buffer::default();
        Ok(())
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
}

/// Returns the version of the message or tombstone with this key, or the seq of the cursor.
fn stored_version<'a>(
    segments: impl IntoIterator<Item = &'a SegmentReader>,
    key: &Term,
) -> tantivy::Result<Option<u64>> {
    for segment in segments {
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
