//! Pages of the views whose rows are listed by id.

use super::{Result, RowStore};
use crate::{Entry, Range};
use actors_store::indexes::page_of;
use actors_store::keys::{Key, KeyReader};
use actors_store::page::rows_max;
use actors_store::{ListPage, StoreFuture};
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::record::Record;

/// The id with which a key ends.
pub(super) trait Id: Sized + ToString + Send + 'static {
    fn read(rest: &mut KeyReader) -> Option<Self>;
}

impl Id for UserId {
    fn read(rest: &mut KeyReader) -> Option<Self> {
        rest.user()
    }
}

impl Id for ConversationId {
    fn read(rest: &mut KeyReader) -> Option<Self> {
        rest.conversation()
    }
}

impl Id for WorkspaceId {
    fn read(rest: &mut KeyReader) -> Option<Self> {
        rest.workspace()
    }
}

impl Id for String {
    /// Reads an item's id, which may itself contain a zero byte.
    fn read(rest: &mut KeyReader) -> Option<Self> {
        Self::from_utf8(rest.rest().strip_suffix(&[0])?.to_vec()).ok()
    }
}

/// Returns the range of a first page, with one row that tells whether more follow.
pub(super) fn page_range(prefix: &Key, limit: usize) -> Range {
    Range::prefixed(prefix).limit(rows_max(limit) + 1)
}

pub(super) fn decode<K: Id, R: Record>(prefix: &Key, found: &[Entry]) -> Result<Vec<(K, R)>> {
    found.iter().map(|entry| Ok((entry.name(prefix, K::read)?, entry.open()?))).collect()
}

impl RowStore {
    pub(super) fn list<K: Id, R: Record + 'static>(
        &self,
        prefix: Key,
        after: Option<K>,
        limit: usize,
    ) -> StoreFuture<ListPage<K, R>> {
        let after = after.map(|id| prefix.clone().id(&id.to_string()));
        let range = page_range(&prefix, limit).after(after.as_ref());
        self.scan(range, move |found| Ok(page_of(decode(&prefix, &found)?, limit)))
    }

    pub(super) fn list_all<K: Id, R: Record + 'static>(&self, prefix: Key) -> StoreFuture<Vec<(K, R)>> {
        self.scan(Range::prefixed(&prefix), move |found| decode(&prefix, &found))
    }
}
