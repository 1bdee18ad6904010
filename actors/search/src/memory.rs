//! An index in memory that evaluates conditions one document at a time. The simulator uses it, and it is the reference
//! for the contract that the real engines meet.

use crate::condition::Condition;
use crate::index::{Change, Hit, Hits, Index, Order, Request};
use actors_channel::consumer::SinkFuture;
use actors_store::LogId;
use futures::FutureExt;
use futures::future::ready;
use parking_lot::Mutex;
use proto::id::{ConversationId, WorkspaceId};
use proto::ts::Micros;
use std::collections::BTreeMap;

#[derive(Default)]
struct State {
    /// The newest change of each message, including deletions.
    messages: BTreeMap<(WorkspaceId, ConversationId, Micros), Change>,
    cursors: BTreeMap<LogId, u64>,
}

/// An index that is lost with its process. By relevance, it returns the shortest messages first.
pub struct MemoryIndex {
    is_shared: bool,
    state: Mutex<State>,
}

impl MemoryIndex {
    /// Creates an empty index, for all nodes or for one.
    pub fn new(is_shared: bool) -> Self {
        Self { is_shared, state: Mutex::default() }
    }

    fn with<T: Send + 'static>(&self, work: impl FnOnce(&mut State) -> T) -> SinkFuture<'_, T> {
        ready(Ok(work(&mut self.state.lock()))).boxed()
    }
}

fn is_match(change: &Change, workspace: &WorkspaceId, condition: &Condition) -> bool {
    change.workspace == *workspace
        && change.document.as_ref().is_some_and(|found| condition.matches_stemmed(found))
}

impl Index for MemoryIndex {
    fn is_shared(&self) -> bool {
        self.is_shared
    }

    fn cursors(&self, logs: Vec<LogId>) -> SinkFuture<'_, Vec<u64>> {
        self.with(|state| {
            logs.iter().map(|log| state.cursors.get(log).copied().unwrap_or_default()).collect()
        })
    }

    fn apply(&self, changes: Vec<Change>, cursors: Vec<(LogId, u64, u64)>) -> SinkFuture<'_, ()> {
        self.with(|state| {
            for change in changes {
                let key = (change.workspace.clone(), change.channel.clone(), change.us);
                if state.messages.get(&key).is_none_or(|known| known.version <= change.version) {
                    state.messages.insert(key, change);
                }
            }
            for (log, from, to) in cursors {
                let cursor = state.cursors.entry(log).or_default();
                if *cursor == from {
                    *cursor = to;
                }
            }
        })
    }

    fn remove(&self, workspace: WorkspaceId, condition: Condition) -> SinkFuture<'_, ()> {
        self.with(|state| state.messages.retain(|_, change| !is_match(change, &workspace, &condition)))
    }

    fn search(&self, Request { workspace, condition, order, limit }: Request) -> SinkFuture<'_, Hits> {
        self.with(|state| {
            let matches = state.messages.values().filter(|change| is_match(change, &workspace, &condition));
            let mut found: Vec<_> = matches.filter_map(|change| change.document.as_ref()).collect();
            found.sort_by_key(|document| Hit::from(*document));
            match order {
                Order::Relevance => found.sort_by_key(|document| document.words.len()),
                Order::Newest => found.reverse(),
                Order::Oldest => {}
            }
            Hits { total: found.len(), hits: found.into_iter().take(limit).map(Hit::from).collect() }
        })
    }

    fn clear(&self) -> SinkFuture<'_, ()> {
        self.with(|state| *state = State::default())
    }

    fn count(&self) -> SinkFuture<'_, u64> {
        self.with(|state| state.messages.values().filter(|change| change.document.is_some()).count() as u64)
    }
}
