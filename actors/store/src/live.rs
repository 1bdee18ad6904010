//! A view of a store without deleted conversations and workspaces.
//!
//! A deletion leaves a row that is marked as deleted. A log's owner needs it to refuse late commands, and a consumer
//! needs it to find the log's last events. To all other readers the row does not exist.

use crate::wrapper::{CallInfo, Rows, Wrapper};
use crate::{ListPage, READ_ROWS_MAX, ScanFuture, Store, StoreFuture};
use futures::TryFutureExt;
use proto::id::{ConversationId, WorkspaceId};
use proto::v1::{ConversationRow, WorkspaceRow};
use std::sync::Arc;

/// Returns a view of the store that hides deleted conversations and workspaces.
pub fn without_deleted(store: Arc<dyn Store>) -> Arc<dyn Store> {
    Arc::new(LiveStore(store))
}

/// Undoes [`without_deleted`].
pub fn with_deleted(store: &dyn Store) -> &dyn Store {
    store.unfiltered().unwrap_or(store)
}

struct LiveStore(Arc<dyn Store>);

/// Reads a page without deleted rows. Fills it, because callers continue after its last row.
fn live_page<K: Clone + Send + 'static, V: Rows>(
    list: impl Fn(Option<K>, usize) -> StoreFuture<ListPage<K, V>> + Send + 'static,
    after: Option<K>,
    limit: usize,
) -> StoreFuture<ListPage<K, V>> {
    let mut read = list(after, limit);
    let limit = limit.min(READ_ROWS_MAX);
    Box::pin(async move {
        let mut rows = Vec::new();
        loop {
            let mut page = read.await?;
            let last = page.rows.last().map(|(id, _)| id.clone());
            page.retain_live();
            rows.extend(page.rows);
            if rows.len() >= limit || !page.more || last.is_none() {
                let more = page.more || rows.len() > limit;
                rows.truncate(limit);
                return Ok(ListPage { rows, more });
            }
            read = list(last, READ_ROWS_MAX);
        }
    })
}

impl Wrapper for LiveStore {
    fn inner(&self) -> &dyn Store {
        &*self.0
    }

    fn activation_state(&self, log: &crate::LogId) -> crate::StoreFuture<crate::ActivationSnapshot> {
        crate::wrapper::pass_activation_state(self, log)
    }

    fn member_and_conversation(
        &self,
        workspace: &WorkspaceId,
        channel: &ConversationId,
        user: &crate::UserId,
    ) -> StoreFuture<crate::MemberAndConversation> {
        crate::wrapper::pass_member_and_conversation(self, workspace, channel, user)
    }

    /// Filters every result that can hold deleted rows. That shortens a page, so the lists below fill theirs.
    fn around<'a, T: Rows>(
        &self,
        _: CallInfo,
        start: impl FnOnce() -> ScanFuture<'a, T>,
    ) -> ScanFuture<'a, T> {
        if !T::IS_FILTERED {
            return start();
        }
        Box::pin(start().map_ok(|mut rows| {
            rows.retain_live();
            rows
        }))
    }

    fn unfiltered(&self) -> Option<&dyn Store> {
        Some(&*self.0)
    }

    fn conversations(
        &self,
        workspace: &WorkspaceId,
        after: Option<ConversationId>,
        limit: usize,
    ) -> StoreFuture<ListPage<ConversationId, ConversationRow>> {
        let store = self.0.clone();
        let workspace = workspace.clone();
        live_page(move |after, limit| store.conversations(&workspace, after, limit), after, limit)
    }

    fn workspace_page(
        &self,
        after: Option<WorkspaceId>,
        limit: usize,
    ) -> StoreFuture<ListPage<WorkspaceId, WorkspaceRow>> {
        let store = self.0.clone();
        live_page(move |after, limit| store.workspace_page(after, limit), after, limit)
    }
}
