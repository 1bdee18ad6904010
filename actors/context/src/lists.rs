//! Reads the store's lists, whole or page by page.

use crate::Context;
use actors_channel::channel::load::all_pages;
use actors_store::{ListPage, LogId, READ_ROWS_MAX, StoreError};
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::v1::{ItemKind, ItemRow, JoinedRow, MemberRow, UserRow};

/// A position in a list that is too long to hold in memory.
pub struct Pages<K, F> {
    read: F,
    after: Option<K>,
    more: bool,
}

impl<K: Clone, V, F, Read> Pages<K, F>
where
    F: FnMut(Option<K>) -> Read,
    Read: Future<Output = Result<ListPage<K, V>, StoreError>>,
{
    /// Starts before the first row. `read` returns the page after a key.
    pub fn new(read: F) -> Self {
        Self { read, after: None, more: true }
    }

    /// Returns the rows of the next page, or `None` after the last one.
    pub async fn next_rows(&mut self) -> Result<Option<Vec<(K, V)>>, StoreError> {
        if !self.more {
            return Ok(None);
        }
        let page = (self.read)(self.after.take()).await?;
        self.after = page.rows.last().map(|(key, _)| key.clone());
        self.more = page.more;
        Ok(Some(page.rows))
    }
}

impl Context {
    /// Reads all of a log's items of one kind.
    #[cluster::boxed]
    pub async fn all_items(&self, log: &LogId, kind: ItemKind) -> Result<Vec<(String, ItemRow)>, StoreError> {
        all_pages(|after| self.store.items(log, kind, after, READ_ROWS_MAX)).await
    }

    /// Reads all users of a workspace.
    pub async fn all_users(&self, workspace: &WorkspaceId) -> Result<Vec<(UserId, UserRow)>, StoreError> {
        all_pages(|after| self.store.users(workspace, after, READ_ROWS_MAX)).await
    }

    /// Reads all members of a conversation.
    #[cluster::boxed]
    pub async fn all_members(&self, log: &LogId) -> Result<Vec<(UserId, MemberRow)>, StoreError> {
        all_pages(|after| self.store.members(log, after, READ_ROWS_MAX)).await
    }

    /// Reads the conversations that a user has joined, including those that they have left since.
    #[cluster::boxed]
    pub async fn all_joined(
        &self,
        workspace: &WorkspaceId,
        user: &UserId,
    ) -> Result<Vec<(ConversationId, JoinedRow)>, StoreError> {
        all_pages(|after| self.store.joined(workspace, user, after, READ_ROWS_MAX)).await
    }
}
