//! Runs the [`Indexer`] in each workspace's language.

use super::{Generation, SEQ_BITS};
use crate::condition::Condition;
use crate::index::{Change, Hits, Index, Request};
use crate::indexer::Indexer;
use crate::stems::Stems;
use actors_channel::consumer::{Batch, Consumer, ConsumerError, Sink, SinkFuture};
use actors_channel::router::Router;
use actors_context::Context;
use actors_store::{LogId, Store, StoreError};
use cluster::cache::FastCache;
use cluster::host::Host;
use cluster::ownership::slots::Slot;
use futures::{FutureExt, StreamExt, TryFutureExt, TryStreamExt, stream};
use parking_lot::Mutex;
use proto::id::{ConversationId, WorkspaceId};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Time after which a workspace's language is read again, in case the node was not told of a change.
const LANGUAGE_LIFETIME: Duration = Duration::from_secs(600);
/// Maximum number of workspaces whose languages are cached.
const WORKSPACES_MAX: usize = 50_000;
/// Maximum number of concurrent reads of languages.
const READS_MAX: usize = 8;

type Generations = BTreeMap<WorkspaceId, Generation>;

/// The sink of a node's search consumer.
pub(crate) struct StemmingIndexer {
    host: Host,
    router: Router,
    store: Arc<dyn Store>,
    index: Arc<dyn Index>,
    stems: Arc<Mutex<Stems>>,
    /// Each workspace's newest known generation, and the time at which it expires.
    known: Mutex<FastCache<WorkspaceId, (Generation, Duration)>>,
}

impl StemmingIndexer {
    pub(crate) fn new(context: &Context, index: Arc<dyn Index>) -> Self {
        let host = context.host.clone();
        let store = context.store.clone();
        Self {
            host,
            router: context.router.clone(),
            store,
            index,
            stems: Arc::default(),
            known: Mutex::new(FastCache::new(WORKSPACES_MAX)),
        }
    }

    /// Records a generation that was just read. Returns the newest one known.
    pub(crate) fn learn(&self, workspace: &WorkspaceId, read: Generation) -> Generation {
        let mut known = self.known.lock();
        let newest =
            known.remove(workspace).map(|(known, _)| known).filter(|known| known.number > read.number);
        let newest = newest.unwrap_or(read);
        known.insert(workspace.clone(), (newest, self.host.monotonic() + LANGUAGE_LIFETIME));
        newest
    }

    /// Starts to index a workspace whose language has changed. Its own log has the change, so a check finds it.
    pub(crate) fn follow_change(&self, consumer: &Consumer, workspace: &WorkspaceId) {
        self.expire(workspace);
        consumer.backlog().request_check([Router::slot(&LogId::of_workspace(workspace))]);
    }

    fn expire(&self, workspace: &WorkspaceId) {
        self.known.lock().update(workspace, |(_, until)| *until = Duration::ZERO);
    }

    fn plain(&self) -> Indexer {
        Indexer { store: self.store.clone(), index: self.index.clone() }
    }

    /// Looks for changes of language that this node was not told of.
    pub(crate) fn check_all(&self, consumer: &Consumer) {
        self.known.lock().clear();
        consumer.backlog().request_sweep();
    }

    /// Returns a workspace's generation. `seen` is the highest number in its cursors.
    async fn generation(
        &self,
        workspace: WorkspaceId,
        seen: u64,
    ) -> Result<(WorkspaceId, Generation), StoreError> {
        let discards = self.router.discards(&workspace).await?;
        let known =
            self.known.lock().get(&workspace).copied().filter(|(known, _)| known.discards == discards);
        if let Some((known, _)) =
            known.filter(|(known, until)| known.number >= seen && self.host.monotonic() < *until)
        {
            return Ok((workspace, known));
        }
        let read = match Generation::read(&*self.store, &workspace).await {
            // One damaged workspace must not stop the others.
            Err(StoreError::Damaged(_)) => Generation::default(),
            read => read?,
        };
        let read = read.after_discards(discards);
        // A deleted workspace has lost its setting, but its cursors must still move.
        let generation = self.learn(&workspace, Generation { number: read.number.max(seen), ..read });
        Ok((workspace, generation))
    }

    /// Removes the documents of a workspace's discarded copies, once. A late repeat spares those of the current copy.
    async fn remove_discarded(
        &self,
        workspace: &WorkspaceId,
        generation: Generation,
    ) -> Result<(), ConsumerError> {
        if self.index.is_forwarded() {
            return Ok(());
        }
        let Some(tag) = generation.copy_tag() else { return Ok(()) };
        // The index keeps the count as the cursor of a conversation that does not exist.
        let name = ConversationId::parse("CDISCARDEDCOPIES").expect("the constant is a valid id");
        let key = LogId::new(workspace.clone(), name);
        let discards = u64::from(generation.discards);
        let removed = self.index.cursors(vec![key.clone()]).await?.pop().unwrap_or(0);
        if removed < discards {
            self.index.remove(workspace.clone(), Condition::tag(tag).negated()).await?;
            self.index.apply(Vec::new(), vec![(key, removed, discards)]).await?;
        }
        Ok(())
    }

    async fn generations(&self, seen: BTreeMap<WorkspaceId, u64>) -> Result<Generations, StoreError> {
        let reads = stream::iter(seen).map(|(workspace, seen)| self.generation(workspace, seen));
        reads.buffered(READS_MAX).try_collect().await
    }
}

impl Sink for StemmingIndexer {
    fn reads_copies(&self) -> bool {
        true
    }

    /// A search can make an embedded index write a segment for each delivery.
    fn prefers_large_deliveries(&self) -> bool {
        !self.index.is_shared()
    }

    fn homed_elsewhere(&self, workspace: WorkspaceId) -> SinkFuture<'_, ()> {
        self.expire(&workspace);
        async move {
            let generation = Generation::default().after_discards(self.router.discards(&workspace).await?);
            self.remove_discarded(&workspace, generation).await
        }
        .boxed()
    }

    fn slot_cursors(&self, slots: Vec<Slot>) -> SinkFuture<'_, Vec<u64>> {
        let indexer = self.plain();
        async move { indexer.slot_cursors(slots).await }.boxed()
    }

    fn move_slot_cursors(&self, moves: Vec<(Slot, u64, u64)>) -> SinkFuture<'_, ()> {
        let indexer = self.plain();
        async move { indexer.move_slot_cursors(moves).await }.boxed()
    }

    /// The index keeps the last completed generation as the cursor of the workspace's own log.
    fn restarts(&self, workspaces: Vec<WorkspaceId>) -> SinkFuture<'_, Vec<(WorkspaceId, u64, u64)>> {
        workspaces.iter().for_each(|workspace| self.expire(workspace));
        let logs: Vec<LogId> = workspaces.iter().map(LogId::of_workspace).collect();
        async move {
            let numbers = self.index.cursors(logs).await?;
            let completed: BTreeMap<WorkspaceId, u64> = workspaces.into_iter().zip(numbers).collect();
            let current = self.generations(completed.clone()).await?;
            let both = completed.into_iter().zip(current.into_values());
            let behind = both.filter(|((_, completed), current)| *completed < current.number);
            Ok(behind
                .map(|((workspace, completed), current)| (workspace, completed, current.number))
                .collect())
        }
        .boxed()
    }

    fn finish_restarts(&self, restarts: Vec<(WorkspaceId, u64, u64)>) -> SinkFuture<'_, ()> {
        let moves =
            restarts.into_iter().map(|(workspace, from, to)| (LogId::of_workspace(&workspace), from, to));
        self.index.apply(Vec::new(), moves.collect())
    }

    fn cursors(&self, logs: Vec<LogId>) -> SinkFuture<'_, Vec<u64>> {
        async move {
            let cursors = self.index.cursors(logs.clone()).await?;
            let mut seen = BTreeMap::new();
            for (log, cursor) in logs.iter().zip(&cursors) {
                let number = seen.entry(log.workspace.clone()).or_insert(0);
                *number = (cursor >> SEQ_BITS).max(*number);
            }
            let generations = self.generations(seen).await?;
            Ok(logs
                .iter()
                .zip(cursors)
                .map(|(log, cursor)| generations[&log.workspace].seq(cursor))
                .collect())
        }
        .boxed()
    }

    fn deliver(&self, batches: Vec<Batch>) -> SinkFuture<'_, ()> {
        self.deliver_undamaged(batches).map_ok(drop).boxed()
    }

    fn deliver_undamaged(&self, mut batches: Vec<Batch>) -> SinkFuture<'_, Vec<(LogId, ConsumerError)>> {
        let workspaces = batches.iter().map(|batch| (batch.log.workspace.clone(), 0)).collect();
        async move {
            let generations = self.generations(workspaces).await?;
            for (workspace, generation) in &generations {
                if !self.router.home_standing(workspace).await?.has_logs() {
                    // The logs may have been reset during the read.
                    batches.retain(|batch| batch.log.workspace != *workspace);
                } else if generation.discards > 0
                    && batches.iter().any(|batch| batch.after == 0 && batch.log.workspace == *workspace)
                {
                    self.remove_discarded(workspace, *generation).await?;
                }
            }
            let index =
                Arc::new(Delivery { index: self.index.clone(), stems: self.stems.clone(), generations });
            let indexer = Indexer { store: self.store.clone(), index };
            indexer.deliver_undamaged(batches).await
        }
        .boxed()
    }
}

/// The index as one delivery writes it. Its documents and cursors must all be of the same generation.
struct Delivery {
    index: Arc<dyn Index>,
    stems: Arc<Mutex<Stems>>,
    generations: Generations,
}

impl Delivery {
    /// Converts moves between seqs into moves between stored cursors.
    async fn stamp(&self, moves: &mut [(LogId, u64, u64)]) -> Result<(), ConsumerError> {
        let mut restarted = Vec::new();
        let mut starts = Vec::new();
        for (log, from, to) in moves {
            let generation = self.generations[&log.workspace];
            let is_restart = *from == 0 && generation.number > 0;
            *from = generation.stamp(*from);
            *to = generation.stamp(*to);
            if is_restart {
                restarted.push(log.clone());
                starts.push(from);
            }
        }
        if !restarted.is_empty() {
            // A generation's first move starts wherever an older one has left the cursor.
            let stored = self.index.cursors(restarted).await?;
            starts.into_iter().zip(stored).for_each(|(from, stored)| *from = stored.min(*from));
        }
        Ok(())
    }
}

impl Index for Delivery {
    fn apply(&self, mut changes: Vec<Change>, mut cursors: Vec<(LogId, u64, u64)>) -> SinkFuture<'_, ()> {
        for change in &mut changes {
            let generation = self.generations[&change.workspace];
            change.version = generation.stamp(change.version);
            if let Some(document) = &mut change.document {
                self.stems.lock().add_to(document, generation.language);
                document.tags.extend(generation.copy_tag());
            }
        }
        async move {
            self.stamp(&mut cursors).await?;
            self.index.apply(changes, cursors).await
        }
        .boxed()
    }
    fn is_shared(&self) -> bool {
        self.index.is_shared()
    }
    fn cursors(&self, logs: Vec<LogId>) -> SinkFuture<'_, Vec<u64>> {
        self.index.cursors(logs)
    }
    fn remove(&self, workspace: WorkspaceId, condition: Condition) -> SinkFuture<'_, ()> {
        self.index.remove(workspace, condition)
    }
    fn search(&self, request: Request) -> SinkFuture<'_, Hits> {
        self.index.search(request)
    }
    fn clear(&self) -> SinkFuture<'_, ()> {
        self.index.clear()
    }
    fn invalidate(&self) -> SinkFuture<'_, ()> {
        self.index.invalidate()
    }
    fn count(&self) -> SinkFuture<'_, u64> {
        self.index.count()
    }
}
