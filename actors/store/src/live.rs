//! A view of a store without deleted conversations and workspaces.
//!
//! A deletion leaves a row that is marked as deleted. A log's owner needs it to refuse late commands, and a consumer
//! needs it to find the log's last events. To all other readers the row does not exist.

use crate::{
    ActivationSnapshot, Append, Appended, KeyRecord, ListPage, LogId, LogPage, LoginSnapshot, MessageRange,
    READ_ROWS_MAX, ReactionCount, Store, StoreFuture,
};
use cluster::ownership::slots::Slot;
use futures::{FutureExt, TryFutureExt};
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::{
    BucketRow, ConversationRow, DueRow, Head, ItemKind, ItemRow, JoinedRow, MarkRow, MemberRow, MessageRow,
    TokenRow, UserRow, WorkspaceRow,
};
use std::collections::BTreeSet;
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

macro_rules! forwarded {
    ($($name:ident($($argument:ident: $kind:ty),*) -> $result:ty;)*) => {$(
        fn $name(&self, $($argument: $kind),*) -> StoreFuture<$result> {
            self.0.$name($($argument),*)
        }
    )*};
}

// A missing method would use the trait's default instead of the engine's implementation.
#[deny(clippy::missing_trait_methods)]
impl Store for LiveStore {
    fn unfiltered(&self) -> Option<&dyn Store> {
        Some(&*self.0)
    }

    fn is_disk_full(&self) -> bool {
        self.0.is_disk_full()
    }

    fn workspaces(&self) -> StoreFuture<Vec<(WorkspaceId, WorkspaceRow)>> {
        self.0.workspaces().map_ok(|all| all.into_iter().filter(|(_, row)| !row.deleted).collect()).boxed()
    }

    fn conversation(
        &self,
        workspace: &WorkspaceId,
        channel: &ConversationId,
    ) -> StoreFuture<Option<ConversationRow>> {
        self.0.conversation(workspace, channel).map_ok(|row| row.filter(|row| !row.deleted)).boxed()
    }

    /// Fills the page, because callers continue after its last row.
    fn conversations(
        &self,
        workspace: &WorkspaceId,
        after: Option<ConversationId>,
        limit: usize,
    ) -> StoreFuture<ListPage<ConversationId, ConversationRow>> {
        let mut read = self.0.conversations(workspace, after, limit);
        let (store, workspace, limit) = (self.0.clone(), workspace.clone(), limit.min(READ_ROWS_MAX));
        Box::pin(async move {
            let mut rows = Vec::new();
            loop {
                let page = read.await?;
                let last = page.rows.last().map(|(id, _)| id.clone());
                rows.extend(page.rows.into_iter().filter(|(_, row)| !row.deleted));
                if rows.len() >= limit || !page.more || last.is_none() {
                    let more = page.more || rows.len() > limit;
                    rows.truncate(limit);
                    return Ok(ListPage { rows, more });
                }
                read = store.conversations(&workspace, last, READ_ROWS_MAX);
            }
        })
    }

    forwarded! {
        append(append: Append) -> Appended;
        append_shared(append: Arc<Append>) -> Appended;
        message_page(log: &LogId, parent_us: Micros, range: MessageRange) -> Vec<MessageRow>;
        head(log: &LogId) -> Option<(u32, Head)>;
        heads(logs: Vec<LogId>) -> Vec<Option<Head>>;
        waking(log: &LogId) -> ActivationSnapshot;
        log(log: &LogId, after: u64, limit: usize) -> LogPage;
        keys(log: &LogId, bucket: u32) -> Vec<KeyRecord>;
        directory(log: &LogId, limit: usize) -> Vec<(u32, BucketRow)>;
        messages(log: &LogId, range: MessageRange) -> Vec<MessageRow>;
        thread(log: &LogId, parent_us: Micros, range: MessageRange) -> Vec<MessageRow>;
        message(log: &LogId, us: Micros) -> Option<MessageRow>;
        reactions(log: &LogId, from_us: Micros, to_us: Micros) -> Vec<ReactionCount>;
        reaction(log: &LogId, us: Micros, name: &str, user: &UserId) -> bool;
        member(log: &LogId, user: &UserId) -> Option<MemberRow>;
        memberships(workspace: &WorkspaceId, user: &UserId, channels: Vec<ConversationId>) -> Vec<Option<MemberRow>>;
        members(log: &LogId, after: Option<UserId>, limit: usize) -> ListPage<UserId, MemberRow>;
        joined(workspace: &WorkspaceId, user: &UserId, after: Option<ConversationId>, limit: usize)
            -> ListPage<ConversationId, JoinedRow>;
        marks(workspace: &WorkspaceId, user: &UserId) -> Vec<(ConversationId, MarkRow)>;
        user(workspace: &WorkspaceId, user: &UserId) -> Option<UserRow>;
        users(workspace: &WorkspaceId, after: Option<UserId>, limit: usize) -> ListPage<UserId, UserRow>;
        token(hash: &str) -> Option<TokenRow>;
        tokens(after: Option<String>, limit: usize) -> ListPage<String, TokenRow>;
        arrivals(hashes: Vec<String>) -> Vec<Option<LoginSnapshot>>;
        item(log: &LogId, kind: ItemKind, id: &str) -> Option<ItemRow>;
        items(log: &LogId, kind: ItemKind, after: Option<String>, limit: usize) -> ListPage<String, ItemRow>;
        due(log: &LogId) -> DueRow;
        all_due(after: Option<LogId>, limit: usize) -> ListPage<LogId, Micros>;
        active(slot: Slot, minute: u64) -> Vec<LogId>;
        last_active(slots: &BTreeSet<Slot>, after: Option<LogId>, limit: usize) -> ListPage<LogId, Head>;
        retain_log(log: &LogId, before_us: Micros, keep: usize) -> usize;
        retain_views(log: &LogId, before_us: Micros) -> usize;
    }
}
