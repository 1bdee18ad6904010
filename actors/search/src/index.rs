//! The contract of a search index. One test suite runs against all engines.

use crate::condition::Condition;
use crate::document::Document;
use actors_channel::consumer::SinkFuture;
use actors_store::LogId;
use proto::id::{ConversationId, WorkspaceId};
use proto::ts::Micros;
use std::time::Duration;

/// The version of the index's contents. A change of the fields or of the analysis of words needs a new one.
pub const FORMAT: &str = "2";
/// How long an engine remembers a deletion, in order to ignore older versions of the message that arrive later.
pub const TOMBSTONE_LIFETIME: Duration = Duration::from_secs(24 * 3600);
/// Maximum number of hits that one search returns.
pub const HITS_MAX: usize = 10_000;

/// A new version of a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// The workspace.
    pub workspace: WorkspaceId,
    /// The conversation.
    pub channel: ConversationId,
    /// The message's timestamp.
    pub us: Micros,
    /// The seq of the event that caused the change. An engine ignores a change that is older than the one it has.
    pub version: u64,
    /// The message's document, or `None` if it is deleted.
    pub document: Option<Document>,
}

/// The order of hits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// The best match first.
    Relevance,
    /// The newest message first.
    Newest,
    /// The oldest message first.
    Oldest,
}

/// A search within one workspace.
#[derive(Debug, Clone)]
pub struct Request {
    /// The workspace.
    pub workspace: WorkspaceId,
    /// The condition, which must include the restriction to the caller's conversations.
    pub condition: Condition,
    /// The order.
    pub order: Order,
    /// The number of hits to return, from 1 to [`HITS_MAX`].
    pub limit: usize,
}

/// A message that matches.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Hit {
    /// The message's timestamp.
    pub us: Micros,
    /// The conversation.
    pub channel: ConversationId,
    /// The timestamp of its thread's parent, or 0.
    pub thread_us: Micros,
}

impl From<&Document> for Hit {
    fn from(document: &Document) -> Self {
        Self { us: document.us, channel: document.channel.clone(), thread_us: document.thread_us }
    }
}

/// The result of a search.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Hits {
    /// The exact number of matches.
    pub total: usize,
    /// The first of them.
    pub hits: Vec<Hit>,
}

/// A search engine. A write is visible to searches when it completes, and in a shared index it is durable too. A node's
/// own index may lose its last writes when the node stops, but never keeps a write without all earlier ones.
///
/// An engine that finds its data damaged or missing starts again empty. Its cursors are then 0, so it is rebuilt.
pub trait Index: Send + Sync + 'static {
    /// Returns whether all nodes use the same index. Otherwise each node has its own copy.
    fn is_shared(&self) -> bool;
    /// Returns whether this index only passes searches on to another node's.
    fn is_forwarded(&self) -> bool {
        false
    }
    /// Returns the seq up to which each log is indexed, in the order given.
    fn cursors(&self, logs: Vec<LogId>) -> SinkFuture<'_, Vec<u64>>;
    /// Applies changes, and then moves each log's cursor from the first seq to the second. A cursor that is elsewhere
    /// stays, because the index was cleared or another node wrote to it meanwhile.
    fn apply(&self, changes: Vec<Change>, cursors: Vec<(LogId, u64, u64)>) -> SinkFuture<'_, ()>;
    /// Removes a workspace's matching documents. A change with a newer version adds one again.
    fn remove(&self, workspace: WorkspaceId, condition: Condition) -> SinkFuture<'_, ()>;
    /// Runs a search.
    fn search(&self, request: Request) -> SinkFuture<'_, Hits>;
    /// Removes all documents and cursors.
    fn clear(&self) -> SinkFuture<'_, ()>;
    /// Reports that a cursor is beyond the end of its log. The result is an error if the whole index is rebuilt because
    /// of that.
    fn invalidate(&self) -> SinkFuture<'_, ()> {
        Box::pin(std::future::ready(Ok(())))
    }
    /// Returns whether an index of the previous [`FORMAT`] exists beside this one.
    fn has_previous_format(&self) -> SinkFuture<'_, bool> {
        Box::pin(std::future::ready(Ok(false)))
    }
    /// Removes that index.
    fn remove_previous_format(&self) -> SinkFuture<'_, ()> {
        Box::pin(std::future::ready(Ok(())))
    }
    /// Returns the number of indexed messages.
    fn count(&self) -> SinkFuture<'_, u64>;
}
