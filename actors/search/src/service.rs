//! Runs searches. It combines the index with the messages that the index does not have yet, and says so if the result
//! may be incomplete.

mod scans;
mod turns;

use crate::condition::Condition;
use crate::document::{Document, tag};
use crate::index::{Change, Hit, Hits, Index, Order, Request};
use crate::language::Generation;
use crate::language::indexer::StemmingIndexer;
use actors_channel::consumer::{Consumer, ConsumerError, Scope};
use actors_channel::extensions::Service;
use actors_context::Context;
use actors_store::{LogId, StoreError};
use proto::id::{ConversationId, WorkspaceId};
use scans::Scan;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use turns::Work;

/// Maximum number of events not yet in the index that one search reads from the logs.
const UNINDEXED_MAX: u64 = 2000;
/// A search that reads more of those events needs a turn.
const UNINDEXED_WITHOUT_TURN_MAX: u64 = 100;
/// Time after which a search stops waiting for the index and reads the store instead.
const INDEX_TIMEOUT: Duration = Duration::from_secs(3);

/// The conversations that one search covers.
pub struct Searchable<'a> {
    /// The node.
    pub context: &'a Context,
    /// The workspace.
    pub workspace: &'a WorkspaceId,
    /// The conversations, all of which the caller may read.
    pub conversations: &'a BTreeSet<ConversationId>,
}

/// The result of a search.
#[derive(Debug, Clone, Default)]
pub struct Found {
    /// The matches.
    pub hits: Hits,
    /// Whether older messages were left out, because the index is behind or down.
    pub is_partial: bool,
}

/// A node's index and the consumer that fills it.
#[derive(Clone)]
pub struct Indexing {
    /// The index.
    pub index: Arc<dyn Index>,
    /// The consumer.
    pub consumer: Consumer,
}

/// A node's search service. Without an index, it reads the store. Cheap to clone.
#[derive(Clone, Default)]
pub struct Search(Option<(Indexing, Arc<StemmingIndexer>)>);

/// The division of a search between the index and the store.
#[derive(Default)]
struct Plan {
    indexed: Vec<ConversationId>,
    /// The matches among the messages in `indexed` that have changed since they were indexed.
    recent: Vec<Hit>,
    /// The tags of those messages, and of recently deleted ones. The index must not return them.
    superseded: BTreeSet<String>,
    /// The conversations that the index lacks too much of.
    to_scan: Vec<ConversationId>,
}

impl Search {
    /// Starts to fill the index, and makes the service available through [`Self::of`]. Call it once per node.
    pub fn start(context: &Context, index: Arc<dyn Index>) -> Self {
        let scope = if index.is_shared() { Scope::Owned } else { Scope::All };
        let indexer = Arc::new(StemmingIndexer::new(context, index.clone()));
        let consumer =
            Consumer::start("search", scope, context.router.clone(), context.store.clone(), indexer.clone());
        let search = Self(Some((Indexing { index, consumer }, indexer)));
        context.router.extensions().register(Service::SearchIndex, search.clone());
        search
    }

    /// Returns the node's service.
    pub fn of(context: &Context) -> Self {
        context.router.extensions().get().unwrap_or_default()
    }

    /// Returns the index and its consumer, if the node has them.
    pub fn indexing(&self) -> Option<&Indexing> {
        self.0.as_ref().map(|(indexing, _)| indexing)
    }

    /// Starts to index a workspace whose language has changed.
    pub(crate) fn follow_language(&self, workspace: WorkspaceId) {
        if let Some((indexing, indexer)) =
            self.0.as_ref().filter(|(indexing, _)| !indexing.index.is_forwarded())
        {
            indexer.follow_change(&indexing.consumer, &workspace);
        }
    }

    /// Reads the languages again, and indexes the workspaces whose language has changed.
    pub(crate) fn check_languages(&self) {
        if let Some((indexing, indexer)) =
            self.0.as_ref().filter(|(indexing, _)| !indexing.index.is_forwarded())
        {
            indexer.check_all(&indexing.consumer);
        }
    }

    /// Returns the first `limit` matches and their total number.
    #[cluster::boxed]
    pub async fn find(
        &self,
        scope: &Searchable<'_>,
        condition: &Condition,
        order: Order,
        limit: usize,
    ) -> Result<Found, StoreError> {
        let mut indexed = Hits::default();
        let mut unindexed = Vec::new();
        let mut to_scan: Vec<_> = scope.conversations.iter().cloned().collect();
        let generation = Generation::read(&*scope.context.store, scope.workspace).await?;
        let generation = generation.after_discards(scope.context.router.discards(scope.workspace).await?);

        if let Some((indexing, indexer)) = &self.0 {
            indexer.learn(scope.workspace, generation);
            let search = Box::pin(indexing.find(scope, generation, condition, order, limit));
            let timed_out = |_| Err(ConsumerError("it did not respond in time".into()));
            match scope.context.host.timeout(INDEX_TIMEOUT, search).await.unwrap_or_else(timed_out) {
                Ok((hits, plan)) => {
                    indexed = hits;
                    unindexed = plan.recent;
                    to_scan = plan.to_scan;
                }
                Err(error) => {
                    tracing::warn!(%error, "the search index failed; searching the store instead");
                    // The index may have lost its data.
                    indexing.consumer.backlog().request_check([]);
                }
            }
        }

        let is_partial = scan(scope, generation, &to_scan, condition, &mut unindexed).await?;
        let source = if is_partial {
            "partial"
        } else if to_scan.is_empty() {
            "index"
        } else {
            "store"
        };
        metrics::counter!("waggle_searches_total", "source" => source).increment(1);
        Ok(Found { hits: merge(indexed, unindexed, order, limit), is_partial })
    }
}

impl Indexing {
    async fn find(
        &self,
        scope: &Searchable<'_>,
        generation: Generation,
        condition: &Condition,
        order: Order,
        limit: usize,
    ) -> Result<(Hits, Plan), ConsumerError> {
        let mut plan = self.plan(scope, generation, condition).await?;
        let readable = Condition::AnyTag(plan.indexed.iter().map(tag::conversation).collect());
        let superseded = Condition::AnyTag(std::mem::take(&mut plan.superseded));
        let mut all = vec![condition.clone(), readable, superseded.negated()];
        all.extend(generation.copy_tag().map(Condition::tag));
        let condition = Condition::All(all);
        let request = Request { workspace: scope.workspace.clone(), condition, order, limit };
        let hits = if plan.indexed.is_empty() { Hits::default() } else { self.index.search(request).await? };
        Ok((hits, plan))
    }

    /// Compares each conversation's tail with the index's cursor, and reads the events in between.
    async fn plan(
        &self,
        Searchable { context, workspace, conversations }: &Searchable<'_>,
        generation: Generation,
        condition: &Condition,
    ) -> Result<Plan, ConsumerError> {
        let store = &*context.store;
        let backlog = self.consumer.backlog();
        backlog.note_demand(workspace);
        let logs: Vec<LogId> = conversations.iter().map(|id| LogId::of_conversation(workspace, id)).collect();
        let cursors = self.index.cursors(logs.clone()).await?;
        let cursors: Vec<u64> = cursors.into_iter().map(|cursor| generation.seq(cursor)).collect();
        let heads = store.heads(logs.clone()).await?;

        if cursors
            .iter()
            .zip(&heads)
            .any(|(cursor, head)| *cursor > head.as_ref().map_or(0, |head| head.tail))
        {
            // The logs of a workspace that has just left may have been reset.
            context.router.require_home(workspace).await?;
            self.index.invalidate().await?;
        }

        let mut plan = Plan::default();
        let mut budget = UNINDEXED_MAX;
        let mut turn = None;
        for (((id, log), cursor), head) in conversations.iter().zip(logs).zip(cursors).zip(heads) {
            let head = head.unwrap_or_default();
            if head.tail == cursor {
                plan.indexed.push(id.clone());
                continue;
            }

            backlog.add(&log, head.last_us);
            let Some(behind) = head.tail.checked_sub(cursor).filter(|behind| *behind <= budget) else {
                plan.to_scan.push(id.clone());
                continue;
            };
            budget -= behind;
            if turn.is_none() && UNINDEXED_MAX - budget > UNINDEXED_WITHOUT_TURN_MAX {
                turn = Some(turns::take(context, Work::CatchUp).await?);
            }

            let mut changed = BTreeMap::new();
            let visit = |change: &Change| {
                let found = change.document.as_ref().filter(|document| condition.matches_stemmed(document));
                changed.insert(change.us, found.map(Hit::from));
            };
            if !Scan::new(context, log, generation).recent(cursor, head.tail, visit).await? {
                plan.to_scan.push(id.clone());
                continue;
            }
            plan.indexed.push(id.clone());
            plan.superseded.extend(changed.keys().map(|us| tag::message(id, *us)));
            plan.recent.extend(changed.into_values().flatten());
        }
        Ok(plan)
    }
}

/// Adds the matches among the newest messages of these conversations. Returns whether older messages were left out.
#[cluster::boxed]
async fn scan(
    scope: &Searchable<'_>,
    generation: Generation,
    conversations: &[ConversationId],
    condition: &Condition,
    hits: &mut Vec<Hit>,
) -> Result<bool, StoreError> {
    if conversations.is_empty() {
        return Ok(false);
    }

    let _turn = turns::take(scope.context, Work::Scan).await?;
    let logs: Vec<LogId> =
        conversations.iter().map(|id| LogId::of_conversation(scope.workspace, id)).collect();
    let heads = scope.context.store.heads(logs.clone()).await?;
    let mut remaining = scope.context.config.search_scan_max;
    let mut is_partial = false;

    for (position, (log, head)) in logs.into_iter().zip(heads).enumerate() {
        // Divide the budget so that a long conversation does not starve the others.
        let budget = remaining.div_ceil(conversations.len() - position);
        let visit = |document: &Document| {
            if condition.matches_stemmed(document) {
                hits.push(Hit::from(document));
            }
        };
        let tail = head.unwrap_or_default().tail;
        let coverage = Scan::new(scope.context, log, generation).newest(tail, budget, visit).await?;
        remaining = remaining.saturating_sub(coverage.rows);
        is_partial |= !coverage.is_whole;
    }
    Ok(is_partial)
}

/// Combines the index's hits with the others. Those have no score, and are new, so by relevance they come first.
fn merge(indexed: Hits, mut hits: Vec<Hit>, order: Order, limit: usize) -> Hits {
    let total = indexed.total + hits.len();
    hits.sort_by(|a, b| b.cmp(a));
    hits.extend(indexed.hits);
    match order {
        Order::Relevance => {}
        Order::Newest => hits.sort_by(|a, b| b.cmp(a)),
        Order::Oldest => hits.sort(),
    }
    hits.truncate(limit);
    Hits { total, hits }
}
