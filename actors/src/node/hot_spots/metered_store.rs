//! A store that counts its calls and passes them on.

use super::Meter;
use actors_store::indexes::ChangeKey;
use actors_store::replica::{Request, Response};
use actors_store::{
    ActivationSnapshot, Append, Appended, KeyRecord, ListPage, LogId, LogPage, LoginSnapshot, MessageRange,
    ReactionCount, ScanFuture, Store, StoreError, StoreFuture,
};
use cluster::ownership::slots::Slot;
use futures::FutureExt;
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::{
    BucketRow, ConversationRow, DueRow, Head, ItemKind, ItemRow, JoinedRow, MarkRow, MemberRow, MessageRow,
    TokenRow, UserRow, WorkspaceRow,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub(super) struct MeteredStore {
    pub(super) meter: Arc<Meter>,
    pub(super) store: Arc<dyn Store>,
}

/// Defines methods that count a call under the method's name and pass it on.
macro_rules! counted {
    ($($name:ident($($argument:ident: $kind:ty),*) -> $result:ty;)*) => {$(
        fn $name(&self, $($argument: $kind),*) -> StoreFuture<$result> {
            self.meter.count_call(stringify!($name));
            self.store.$name($($argument),*)
        }
    )*};
}

// A missing method would use the trait's default instead of the engine's implementation.
#[deny(clippy::missing_trait_methods)]
impl Store for MeteredStore {
    fn append(&self, append: Append) -> StoreFuture<Appended> {
        self.append_shared(Arc::new(append))
    }

    fn append_shared(&self, append: Arc<Append>) -> StoreFuture<Appended> {
        self.meter.count_call("append");
        let (meter, log, events) = (self.meter.clone(), append.log.clone(), append.events.len() as u64);
        let count = move |outcome: &Result<Appended, StoreError>| match outcome {
            Ok(Appended::Refused(_)) => {}
            Ok(_) => meter.count_events(&log, events),
            Err(error) => meter.record_failed_append(error),
        };
        self.store.append_shared(append).inspect(count).boxed()
    }

    fn unfiltered(&self) -> Option<&dyn Store> {
        self.store.unfiltered()
    }

    fn is_disk_full(&self) -> bool {
        self.store.is_disk_full()
    }

    fn message_page(
        &self,
        log: &LogId,
        parent_us: Micros,
        range: MessageRange,
    ) -> StoreFuture<Vec<MessageRow>> {
        self.meter.count_call(if parent_us == 0 { "messages" } else { "thread" });
        self.store.message_page(log, parent_us, range)
    }

    fn workspace_tokens(
        &self,
        workspace: &WorkspaceId,
        after: Option<String>,
        limit: usize,
    ) -> ScanFuture<'_, ListPage<String, TokenRow>> {
        self.meter.count_call("workspace_tokens");
        self.store.workspace_tokens(workspace, after, limit)
    }

    fn due_in(
        &self,
        slots: &BTreeSet<Slot>,
        until_us: Micros,
        after: Option<LogId>,
        limit: usize,
    ) -> ScanFuture<'_, ListPage<LogId, Micros>> {
        self.meter.count_call("due_in");
        self.store.due_in(slots, until_us, after, limit)
    }

    fn logins(&self, hashes: Vec<String>) -> StoreFuture<Vec<Option<LoginSnapshot>>> {
        self.meter.count_call("arrivals");
        self.store.logins(hashes)
    }

    counted! {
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
        conversation(workspace: &WorkspaceId, channel: &ConversationId) -> Option<ConversationRow>;
        users(workspace: &WorkspaceId, after: Option<UserId>, limit: usize) -> ListPage<UserId, UserRow>;
        conversations(workspace: &WorkspaceId, after: Option<ConversationId>, limit: usize)
            -> ListPage<ConversationId, ConversationRow>;
        workspaces() -> Vec<(WorkspaceId, WorkspaceRow)>;
        workspace(id: &WorkspaceId) -> Option<WorkspaceRow>;
        workspaces_named(name: &str) -> Vec<(WorkspaceId, WorkspaceRow)>;
        workspace_page(after: Option<WorkspaceId>, limit: usize) -> ListPage<WorkspaceId, WorkspaceRow>;
        token(hash: &str) -> Option<TokenRow>;
        tokens(after: Option<String>, limit: usize) -> ListPage<String, TokenRow>;
        arrivals(hashes: Vec<String>) -> Vec<Option<LoginSnapshot>>;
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
