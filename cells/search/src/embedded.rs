//! The embedded search index, on tantivy. Each gateway keeps its own copy in a folder.
//!
//! Owns: the folder, and the writes that wait for the next commit.
//! Promises: documents and cursors are committed together, so a crash loses neither without the other.
//! May lose: everything. A folder that cannot be read is emptied, and the index is rebuilt from the store.
//! Never does: block the async runtime, or store a message's text in a form that can be read back whole.

mod buffer;
mod folder;
mod rare_words;
mod recent_cursors;
mod schema;
mod search;

use actors_channel::consumer::{ConsumerError, SinkFuture};
use actors_search::condition::Condition;
use actors_search::index::{Change, Hits, Index, Request};
use actors_store::LogId;
use buffer::Buffer;
use cluster::host::Host;
use cluster::jobs::{Job, JobError, Next, Work};
use cluster::memory::Share;
use folder::OpenFolder;
use futures::FutureExt;
use parking_lot::{Mutex, MutexGuard, RwLock};
use proto::id::WorkspaceId;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tantivy::TantivyError;
use tokio::sync::Notify;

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
    state: Arc<Mutex<State>>,
    /// Present if commits are delayed.
    delayed: Option<Arc<DelayedCommits>>,
}

#[derive(Default)]
struct DelayedCommits {
    /// Tells the job that a write waits.
    written: Notify,
    /// The job's last error. The next write fails with it, so that the consumer checks whether the index was emptied.
    failure: Mutex<Option<ConsumerError>>,
}

#[derive(Default)]
struct State {
    /// `None` before the first use and after an error. Opening checks the files.
    open: Option<Arc<OpenFolder>>,
    /// The buffer of the folder that was opened last.
    buffer: Arc<RwLock<Buffer>>,
}

/// The job that commits the buffer.
struct Commit {
    index: EmbeddedIndex,
    delayed: Arc<DelayedCommits>,
    delay: Duration,
}

impl Work for Commit {
    async fn wait_for_work(&mut self) {
        self.delayed.written.notified().await;
        self.index.host.sleep(self.delay).await;
    }

    async fn run(&mut self) -> Result<Next, JobError> {
        let result = self.index.run_committed(|_| Ok(())).await;
        result.inspect_err(|error| *self.delayed.failure.lock() = Some(error.clone()))?;
        Ok(Next::AsScheduled)
    }
}

struct Expunge {
    index: EmbeddedIndex,
    /// The pause after a run that left work undone.
    delay: Duration,
}

impl Work for Expunge {
    async fn run(&mut self) -> Result<Next, JobError> {
        let is_complete = self.index.run_committed(OpenFolder::expunge).await?;
        Ok(if is_complete { Next::AsScheduled } else { Next::After(self.delay) })
    }
}

impl EmbeddedIndex {
    /// Uses this folder, which is opened or created in the background at the first use.
    pub fn new(host: Host, path: PathBuf) -> Self {
        Self { host, path, state: Arc::default(), delayed: None }
    }

    /// Lets changes wait in memory for up to `delay`, so that many share a commit. Searches find the same messages. The
    /// folder then stays open until the host stops.
    #[must_use]
    pub fn with_commit_delay(self, delay: Duration) -> Self {
        let delayed = Arc::<DelayedCommits>::default();
        let commit = Commit { index: self.clone(), delayed: delayed.clone(), delay };
        Job::on_demand("search commit").spawn(&self.host, commit);
        Self { delayed: Some(delayed), ..self }
    }

    /// Removes the words of edited and deleted messages from the index's files, once per interval.
    pub async fn expunge_periodically(self, interval: Duration) {
        let interval = interval.max(EXPUNGE_INTERVAL_MIN);
        let delay = interval.min(EXPUNGE_DELAY_MAX);
        let job = Job::every("search expunge", interval).first_after(delay).backoff(delay, delay);
        job.run(self.host.clone(), Expunge { index: self, delay }).await;
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    fn folder(&self) -> tantivy::Result<Arc<OpenFolder>> {
        let mut state = self.lock();
        if let Some(folder) = &state.open {
            return Ok(folder.clone());
        }
        let writer_bytes = self.host.memory().limit(Share::Index).unwrap_or(folder::WRITER_BYTES);
        let folder = Arc::new(OpenFolder::open_or_reset(&self.path, state.buffer.clone(), writer_bytes)?);
        *state = State { open: Some(folder.clone()), buffer: folder.buffer.clone() };
        Ok(folder)
    }

    /// Commits the buffer, and then runs `work`.
    fn run_committed<T: Send + 'static>(
        &self,
        work: impl FnOnce(&OpenFolder) -> tantivy::Result<T> + Send + 'static,
    ) -> SinkFuture<'_, T> {
        let now_us = self.host.now_us();
        self.run(move |folder| folder.flush(now_us).and_then(|()| work(folder)))
    }

    fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&OpenFolder) -> tantivy::Result<T> + Send + 'static,
    ) -> SinkFuture<'_, T> {
        let this = self.clone();
        let blocking = move || {
            let result = without_panic(|| work(&*this.folder()?));
            result.map_err(|error| {
                this.lock().open.take().inspect(|folder| folder.close());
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
        let delayed = self.delayed.clone();
        if let Some(error) = delayed.as_ref().and_then(|delayed| delayed.failure.lock().take()) {
            return std::future::ready(Err(error)).boxed();
        }
        // Cursors alone may be a checkpoint, or the mark of the index's store.
        let may_wait = delayed.is_some() && !changes.is_empty();
        self.run(move |folder| {
            let result = folder.apply(changes, cursors, may_wait, now_us);
            delayed.iter().for_each(|delayed| delayed.written.notify_one());
            result
        })
    }
    fn remove(&self, workspace: WorkspaceId, condition: Condition) -> SinkFuture<'_, ()> {
        self.run_committed(move |folder| folder.remove(&workspace, &condition))
    }
    fn search(&self, request: Request) -> SinkFuture<'_, Hits> {
        let now_us = self.host.now_us();
        self.run(move |folder| folder.search(&request, now_us))
    }
    fn clear(&self) -> SinkFuture<'_, ()> {
        self.run(OpenFolder::clear)
    }
    fn count(&self) -> SinkFuture<'_, u64> {
        self.run_committed(OpenFolder::count)
    }
}
