//! Detects an index that was built from another history than the store's, and rebuilds it.
//!
//! After a restore, the logs reuse sequence numbers that the index has seen. Its cursors would skip the new messages,
//! and its versions would reject them. Only an empty index is free of both.
//!
//! The index keeps a mark: the identity of its store, as the cursor of a log that is never indexed. Every read of
//! cursors checks it, so an index with a wrong mark is neither searched nor written. A cursor beyond the end of its log
//! spoils the mark too. That reveals a store that was rolled back with other tools, which keep its identity.

use crate::condition::Condition;
use crate::control::Control;
use crate::index::{Change, Hits, Index, Request};
use actors_channel::consumer::{Consumer, ConsumerError, SinkFuture};
use actors_channel::router::Router;
use actors_store::LogId;
use actors_store::identity::{StoreIdentity, log_id};
use futures::FutureExt;
use proto::id::WorkspaceId;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

/// The mark of an index that is new, or was written by an earlier build.
const UNMARKED: u64 = 0;
/// The mark of an index that was found to be ahead of its store.
const AHEAD: u64 = 1;
/// Delay before a node that waits for a rebuild checks the mark again.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Minimum interval between a node's rebuilds. Two installations that share an index by mistake cause them in turn.
const REBUILD_INTERVAL: Duration = Duration::from_secs(30);

/// An index that fails while it does not belong to the store.
pub struct CheckedIndex {
    inner: Arc<dyn Index>,
    store: StoreIdentity,
    mismatch: Notify,
}

impl CheckedIndex {
    /// Wraps an index. [`Self::rebuild_on_mismatch`] must run too.
    pub fn new(inner: Arc<dyn Index>, store: StoreIdentity) -> Self {
        Self { inner, store, mismatch: Notify::new() }
    }

    async fn mark(&self) -> Result<u64, ConsumerError> {
        Ok(self.inner.cursors(vec![log_id()]).await?.pop().unwrap_or(UNMARKED))
    }

    async fn move_mark(&self, from: u64, to: u64) -> Result<(), ConsumerError> {
        self.inner.apply(Vec::new(), vec![(log_id(), from, to)]).await
    }

    /// A store that was never restored has only one history, so an upgrade keeps its index.
    fn accepts(&self, mark: u64) -> bool {
        mark == self.store.id || (mark == UNMARKED && !self.store.is_restored)
    }

    fn report_mismatch(&self) -> ConsumerError {
        self.mismatch.notify_one();
        ConsumerError(format!(
            "the search index was not built from the store {}; it is being rebuilt",
            self.store
        ))
    }

    async fn check(&self, mark: u64) -> Result<(), ConsumerError> {
        match mark {
            _ if !self.accepts(mark) => Err(self.report_mismatch()),
            UNMARKED => self.move_mark(UNMARKED, self.store.id).await,
            _ => Ok(()),
        }
    }

    /// Rebuilds the index whenever it does not belong to the store. Never returns.
    ///
    /// One node rebuilds a shared index: the owner of the mark's slot. An operator's pause postpones the rebuild.
    pub async fn rebuild_on_mismatch(self: Arc<Self>, router: Router, consumer: Consumer, control: Control) {
        let is_shared = self.inner.is_shared();
        loop {
            self.mismatch.notified().await;
            while !self.mark().await.is_ok_and(|mark| self.accepts(mark)) {
                if is_shared && !router.is_local(Router::slot(&log_id())) {
                    // Reporting its status makes that node check the mark.
                    Box::pin(control.run("status")).await;
                } else if !consumer.status().is_paused && self.rebuild(&control).await {
                    router.host().sleep(REBUILD_INTERVAL).await;
                }
                router.host().sleep(RETRY_DELAY).await;
            }
        }
    }

    /// Empties the index if it has a wrong mark, and makes its writers fill it. Returns whether it was emptied. It
    /// pauses no node, because a crash would leave them paused.
    #[cluster::boxed]
    async fn rebuild(&self, control: &Control) -> bool {
        let on_writers = async |step: &str| {
            if self.inner.is_shared() {
                control.on_all_nodes(step).await
            } else {
                vec![control.step(step).await]
            }
        };
        // A batch that began before the mark was spoilt could move a cursor after its documents are gone.
        let is_settled = on_writers("settle").await.iter().all(|status| status["state"] != "failed");
        let is_empty = self.inner.count().await == Ok(0);
        let Some(mark) = self.mark().await.ok().filter(|mark| !self.accepts(*mark)) else { return false };
        if mark == AHEAD && !is_settled {
            return false;
        }
        if mark != UNMARKED || !is_empty {
            metrics::counter!("waggle_search_index_resets_total").increment(1);
            tracing::warn!(store = %self.store, "the search index was not built from this store; rebuilding it");
        }
        let cleared = self.clear().await;
        on_writers("sweep").await;
        cleared.inspect_err(|error| tracing::warn!(%error, "cannot empty the search index; retrying")).is_ok()
    }
}

impl Index for CheckedIndex {
    fn is_shared(&self) -> bool {
        self.inner.is_shared()
    }
    fn cursors(&self, mut logs: Vec<LogId>) -> SinkFuture<'_, Vec<u64>> {
        logs.push(log_id());
        async move {
            let mut cursors = self.inner.cursors(logs).await?;
            self.check(cursors.pop().unwrap_or(UNMARKED)).await?;
            Ok(cursors)
        }
        .boxed()
    }
    fn apply(&self, changes: Vec<Change>, cursors: Vec<(LogId, u64, u64)>) -> SinkFuture<'_, ()> {
        self.inner.apply(changes, cursors)
    }
    fn remove(&self, workspace: WorkspaceId, condition: Condition) -> SinkFuture<'_, ()> {
        self.inner.remove(workspace, condition)
    }
    fn search(&self, request: Request) -> SinkFuture<'_, Hits> {
        self.inner.search(request)
    }
    fn clear(&self) -> SinkFuture<'_, ()> {
        async move {
            self.inner.clear().await?;
            self.move_mark(UNMARKED, self.store.id).await
        }
        .boxed()
    }
    fn invalidate(&self) -> SinkFuture<'_, ()> {
        async move {
            self.move_mark(self.store.id, AHEAD).await?;
            Err(self.report_mismatch())
        }
        .boxed()
    }
    fn count(&self) -> SinkFuture<'_, u64> {
        async move {
            self.check(self.mark().await?).await?;
            self.inner.count().await
        }
        .boxed()
    }
}
