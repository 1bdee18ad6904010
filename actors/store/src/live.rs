//! A view of a store without deleted conversations and workspaces.
//!
//! A deletion leaves a row that is marked as deleted. A log's owner needs it to refuse late commands, and a consumer
//! needs it to find the log's last events. To all other readers the row does not exist.

use crate::indexes::ChangeKey;
use crate::replica::{Request, Response};
use crate::{
    ActivationSnapshot, Append, Appended, KeyRecord, ListPage, LogId, LogPage, LoginSnapshot, MessageRange,
    READ_ROWS_MAX, ReactionCount, ScanFuture, Store, StoreFuture,
};
use cluster::ownership::slots::Slot;
use futures::{FutureExt, TryFutureExt};
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::{
    BucketRow, ConversationRow, DueRow, Head, ItemKind, ItemRow, JoinedRow, MarkRow, MemberRow, MessageRow,
    TokenRow, UserRow, WorkspaceRow,
};
use std::collections::{BTreeMap, BTreeSet};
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
fn live_page<K: Clone + Send + 'static, V: Send + 'static>(
    list: impl Fn(Option<K>, usize) -> StoreFuture<ListPage<K, V>> + Send + 'static,
    is_deleted: fn(&V) -> bool,
    after: Option<K>,
    limit: usize,
) -> StoreFuture<ListPage<K, V>> {
    let (mut read, limit) = (list(after, limit), limit.min(READ_ROWS_MAX));
    Box::pin(async move {
        let mut rows = Vec::new();
        loop {
            let page = read.await?;
            let last = page.rows.last().map(|(id, _)| id.clone());
            rows.extend(page.rows.into_iter().filter(|(_, row)| !is_deleted(row)));
            if rows.len() >= limit || !page.more || last.is_none() {
                let more = page.more || rows.len() > limit;
                rows.truncate(limit);
                return Ok(ListPage { rows, more });
            }
            read = list(last, READ_ROWS_MAX);
        }
    })
}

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

    fn conversations(
        &self,
        workspace: &WorkspaceId,
        after: Option<ConversationId>,
        limit: usize,
    ) -> StoreFuture<ListPage<ConversationId, ConversationRow>> {
        let (store, workspace) = (self.0.clone(), workspace.clone());
        live_page(
            move |after, limit| store.conversations(&workspace, after, limit),
            |row| row.deleted,
            after,
            limit,
        )
    }

    fn workspace(&self, id: &WorkspaceId) -> StoreFuture<Option<WorkspaceRow>> {
        self.0.workspace(id).map_ok(|row| row.filter(|row| !row.deleted)).boxed()
    }

    fn workspaces_named(&self, name: &str) -> StoreFuture<Vec<(WorkspaceId, WorkspaceRow)>> {
        let named = self.0.workspaces_named(name);
        named.map_ok(|all| all.into_iter().filter(|(_, row)| !row.deleted).collect()).boxed()
    }

    fn workspace_page(
        &self,
        after: Option<WorkspaceId>,
        limit: usize,
    ) -> StoreFuture<ListPage<WorkspaceId, WorkspaceRow>> {
        let store = self.0.clone();
        live_page(move |after, limit| store.workspace_page(after, limit), |row| row.deleted, after, limit)
    }

    fn workspace_tokens(
        &self,
        workspace: &WorkspaceId,
        after: Option<String>,
        limit: usize,
    ) -> ScanFuture<'_, ListPage<String, TokenRow>> {
        self.0.workspace_tokens(workspace, after, limit)
    }

    fn due_in(
        &self,
        slots: &BTreeSet<Slot>,
        until_us: Micros,
        after: Option<LogId>,
        limit: usize,
    ) -> ScanFuture<'_, ListPage<LogId, Micros>> {
        self.0.due_in(slots, until_us, after, limit)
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
        logins(hashes: Vec<String>) -> Vec<Option<LoginSnapshot>>;
        item(log: &LogId, kind: ItemKind, id: &str) -> Option<ItemRow>;
        items(log: &LogId, kind: ItemKind, after: Option<String>, limit: usize) -> ListPage<String, ItemRow>;
        due(log: &LogId) -> DueRow;
        all_due(after: Option<LogId>, limit: usize) -> ListPage<LogId, Micros>;
        newest_changes(slots: &BTreeSet<Slot>) -> Option<BTreeMap<Slot, u64>>;
        changed_logs(from: &BTreeMap<Slot, u64>, after: Option<(ChangeKey, LogId)>, limit: usize)
            -> ListPage<ChangeKey, LogId>;
        active(slot: Slot, minute: u64) -> Vec<LogId>;
        last_active(slots: &BTreeSet<Slot>, after: Option<LogId>, limit: usize) -> ListPage<LogId, Head>;
        retain_log(log: &LogId, before_us: Micros, keep: usize) -> usize;
        retain_views(log: &LogId, before_us: Micros) -> usize;
        replica(request: Request) -> Response;
    }
}
