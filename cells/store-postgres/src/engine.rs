//! Logs, views and claims as ordered rows.

mod active;
mod append;
mod bulk;
mod claims;
pub(crate) mod completeness;
mod export;
mod indexes;
mod keys;
mod listed;
mod lists;
mod logs;
mod messages;
mod replica;
mod retention;
mod rows;
mod snapshots;
mod store;

use crate::Report;
use crate::connection::Connection;
use crate::error::Failure;
use crate::session::{Entry, Filter, Range, Session};
use actors_store::bulk::BulkStore;
use actors_store::keys::Key;
use actors_store::{LogId, StoreError, StoreFuture};
use cluster::cache::Cache;
use listed::{Listing, NewestMinutes};
use parking_lot::Mutex;
use proto::record::Record;
use std::sync::Arc;

type Result<T> = std::result::Result<T, StoreError>;
/// What this process last saw of a log, if anything. An append holds the lock, so appends keep their order.
type KnownHead = Arc<tokio::sync::Mutex<Option<Known>>>;

struct Known {
    /// The result of the last read or write of the head.
    head: Vec<Entry>,
    /// Where the append that wrote that head has left the log among the active ones.
    listing: Option<Listing>,
}

/// Maximum number of logs whose head is remembered. An append to any other takes one more read.
const KNOWN_HEADS_MAX: usize = 100_000;
/// Maximum number of attempts of an operation whose rows other processes keep changing.
const ATTEMPTS_MAX: usize = 32;
/// Maximum number of keys in one statement, where a read needs no common snapshot.
const KEYS_PER_READ: usize = 2048;

/// The store in a PostgreSQL database. Clones share the connections, which close with the last clone.
#[derive(Clone)]
pub struct PostgresStore {
    session: Arc<Session>,
    heads: Arc<Mutex<Cache<LogId, KnownHead>>>,
    newest_minutes: Arc<NewestMinutes>,
    /// The schema's version when the store was opened.
    version: i32,
    /// The transaction in which all reads run, for a backup.
    snapshot: Option<Arc<Connection>>,
}

impl PostgresStore {
    pub(crate) fn new(session: Session, version: i32) -> Self {
        Self {
            session: Arc::new(session),
            heads: Arc::new(Mutex::new(Cache::new(KNOWN_HEADS_MAX))),
            newest_minutes: Arc::default(),
            version,
            snapshot: None,
        }
    }

    /// Completes when the database is found to have lost commits, or may have. Every call fails from then on, because
    /// the caller remembers events whose seqs will be used again.
    pub async fn went_back(&self) {
        self.session.went_back().await;
    }

    /// Returns the Unix time in seconds at which that last happened before this store was opened.
    pub fn went_back_at(&self) -> Option<u64> {
        Some(self.session.went_back_s).filter(|at| *at > 0)
    }

    /// Reads the server's settings.
    #[cluster::boxed]
    pub async fn report(&self) -> Result<Report> {
        self.session.report().await
    }

    /// Returns the number of other processes that have this store open.
    #[cluster::boxed]
    pub async fn other_users(&self) -> Result<usize> {
        self.session.other_users().await.map_err(Failure::of_read)
    }

    /// Returns the whole store as of this moment, for reading. Vacuum frees no newer rows until it is dropped.
    #[cluster::boxed]
    pub async fn snapshot(&self) -> Result<Arc<dyn BulkStore>> {
        let connection = self.session.begin_snapshot().await.map_err(Failure::of_read)?;
        Ok(Arc::new(Self { snapshot: Some(Arc::new(connection)), ..self.clone() }) as Arc<dyn BulkStore>)
    }

    fn known_head(&self, log: &LogId) -> KnownHead {
        self.heads.lock().get_or_insert_with(log, KnownHead::default)
    }

    async fn fetch_all(&self, ranges: &[Range], filter: Filter) -> Result<Vec<Vec<Entry>>> {
        self.session.read(self.snapshot.as_deref(), ranges, filter).await
    }

    async fn fetch_filtered<const N: usize>(
        &self,
        ranges: [Range; N],
        filter: Filter,
    ) -> Result<[Vec<Entry>; N]> {
        Ok(self.fetch_all(&ranges, filter).await?.try_into().expect("each range has one result"))
    }

    /// Reads several ranges from one snapshot.
    async fn fetch<const N: usize>(&self, ranges: [Range; N]) -> Result<[Vec<Entry>; N]> {
        self.fetch_filtered(ranges, Filter::default()).await
    }

    /// Reads one range, and decodes its rows.
    fn scan<T>(
        &self,
        range: Range,
        decode: impl FnOnce(Vec<Entry>) -> Result<T> + Send + 'static,
    ) -> StoreFuture<T> {
        let store = self.clone();
        Box::pin(async move { store.fetch([range]).await.and_then(|[found]| decode(found)) })
    }

    fn get<R: Record>(&self, key: &Key) -> StoreFuture<Option<R>> {
        self.scan(Range::single(key), |found| rows::single(&found))
    }

    fn get_each<R: Record>(&self, keys: impl Iterator<Item = Key>) -> StoreFuture<Vec<Option<R>>> {
        let store = self.clone();
        let ranges: Vec<Range> = keys.map(|key| Range::single(&key)).collect();
        Box::pin(async move {
            let mut found = Vec::new();
            for ranges in ranges.chunks(KEYS_PER_READ) {
                found.extend(store.fetch_all(ranges, Filter::default()).await?);
            }
            found.iter().map(|found| rows::single(found)).collect()
        })
    }
}

/// Returns the filter that ends each range at this size.
fn up_to_bytes(bytes: usize) -> Filter {
    Filter { bytes_max: Some(bytes), ..Filter::default() }
}
