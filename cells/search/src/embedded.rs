//! The embedded search index, on tantivy. Each gateway keeps its own copy in a folder.
//!
//! Owns: the folder.
//! Promises: documents and cursors are committed together, so a crash loses neither without the other.
//! May lose: everything. A folder that cannot be read is emptied, and the index is rebuilt from the store.
//! Never does: block the async runtime, or keep a message's text in a form that can be read back whole.

mod folder;
mod recent_cursors;
mod schema;

use actors_channel::consumer::{ConsumerError, SinkFuture};
use actors_search::condition::Condition;
use actors_search::index::{Change, Hits, Index, Request};
use actors_store::LogId;
use cluster::host::Host;
use cluster::jobs::{Job, JobError, Next, Work};
use folder::OpenFolder;
use futures::FutureExt;
use parking_lot::{Mutex, MutexGuard};
use proto::id::WorkspaceId;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tantivy::TantivyError;

/// Maximum delay before the first removal of deleted words, and before a retry. A node that restarts often still runs
/// one.
const EXPUNGE_DELAY_MAX: Duration = Duration::from_secs(600);
/// Minimum interval between those removals.
const EXPUNGE_INTERVAL_MIN: Duration = Duration::from_millis(100);

/// An index in a local folder. Clones share it.
#[derive(Clone)]
pub struct EmbeddedIndex {
    host: Host,
    path: PathBuf,
    /// `None` before the first use and after an error. Opening checks the files.
    open: Arc<Mutex<Option<Arc<OpenFolder>>>>,
}

struct Expunge {
    index: EmbeddedIndex,
    /// The pause after a run that left work undone.
    delay: Duration,
}

impl Work for Expunge {
    async fn run(&mut self) -> Result<Next, JobError> {
        let is_complete = self.index.run(OpenFolder::expunge).await?;
        Ok(if is_complete { Next::AsScheduled } else { Next::After(self.delay) })
    }
}

impl EmbeddedIndex {
    /// Uses this folder, which is opened or created in the background at the first use.
    pub fn new(host: Host, path: PathBuf) -> Self {
        Self { host, path, open: Arc::default() }
    }

    /// Removes the words of edited and deleted messages from the index's files, once per interval.
    pub async fn expunge_periodically(self, interval: Duration) {
        let interval = interval.max(EXPUNGE_INTERVAL_MIN);
        let delay = interval.min(EXPUNGE_DELAY_MAX);
        let job = Job::every("search expunge", interval).first_after(delay).backoff(delay, delay);
        job.run(self.host.clone(), Expunge { index: self, delay }).await;
    }

    fn lock(&self) -> MutexGuard<'_, Option<Arc<OpenFolder>>> {
        self.open.lock()
    }

    fn folder(&self) -> tantivy::Result<Arc<OpenFolder>> {
        let mut open = self.lock();
        if let Some(folder) = &*open {
            return Ok(folder.clone());
        }
        Ok(open.insert(Arc::new(OpenFolder::open_or_reset(&self.path)?)).clone())
    }

    fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&OpenFolder) -> tantivy::Result<T> + Send + 'static,
    ) -> SinkFuture<'_, T> {
        let this = self.clone();
        let blocking = move || {
            let result = without_panic(|| work(&*this.folder()?));
            result.map_err(|error| {
                this.lock().take().inspect(|folder| folder.close());
                ConsumerError(format!("the search index in {} failed: {error}", this.path.display()))
            })
        };
        let stopped = || Err(ConsumerError("the node is shutting down".into()));
        async move { self.host.blocking(blocking).await.unwrap_or_else(stopped) }.boxed()
    }
}

/// Converts a panic into an error. tantivy can panic on a damaged file.
fn without_panic<T>(work: impl FnOnce() -> tantivy::Result<T>) -> tantivy::Result<T> {
    catch_unwind(AssertUnwindSafe(work))
        .unwrap_or_else(|_| Err(TantivyError::InternalError("it panicked".into())))
}

impl Index for EmbeddedIndex {
    fn is_shared(&self) -> bool {
        false
    }
    fn cursors(&self, logs: Vec<LogId>) -> SinkFuture<'_, Vec<u64>> {
        self.run(move |folder| folder.cursors(&logs))
    }
    fn apply(&self, changes: Vec<Change>, cursors: Vec<(LogId, u64, u64)>) -> SinkFuture<'_, ()> {
        let now_us = self.host.now_us();
        self.run(move |folder| folder.apply(changes, cursors, now_us))
    }
    fn remove(&self, workspace: WorkspaceId, condition: Condition) -> SinkFuture<'_, ()> {
        self.run(move |folder| folder.remove(&workspace, &condition))
    }
    fn search(&self, request: Request) -> SinkFuture<'_, Hits> {
        self.run(move |folder| folder.search(&request))
    }
    fn clear(&self) -> SinkFuture<'_, ()> {
        self.run(OpenFolder::clear)
    }
    fn count(&self) -> SinkFuture<'_, u64> {
        self.run(OpenFolder::count)
    }
}
