//! The store interface. Reads of a single row or range are complete here.

use super::lists::page_range;
use super::rows::{HeadRecord, Kind, single, token_key, view_of, whole_view};
use super::{Result, RowStore, active, logs};
use crate::Range;
use actors_store::indexes::{ChangeKey, page_of};
use actors_store::message_pages::PageSize;
use actors_store::page::rows_max;
use actors_store::row_keys::{ALWAYS, earliest};
use actors_store::view_rows::{RowName, View};
use actors_store::{
    ActivationSnapshot, Append, Appended, KeyRecord, ListPage, LogId, LogPage, LoginSnapshot,
    MemberAndConversation, MessageRange, READ_ROWS_MAX, ReactionCount, ScanFuture, Store, StoreFuture, fence,
    replica,
};
use cluster::ownership::slots::Slot;
use futures::TryFutureExt;
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::{
    BucketRow, ConversationRow, DueRow, Head, ItemKind, ItemRow, JoinedRow, MarkRow, MemberRow, MessageRow,
    TokenRow, UserRow, WorkspaceRow,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Store for RowStore {
    fn append(&self, append: Append) -> StoreFuture<Appended> {
        self.append_shared(Arc::new(append))
    }
    fn append_shared(&self, append: Arc<Append>) -> StoreFuture<Appended> {
        fence::assert_valid_append(&append);
        self.clone().append_in_order(append)
    }
    fn record_followed(&self, heads: Vec<(LogId, Head)>) -> StoreFuture<usize> {
        self.clone().write_followed(heads)
    }
    fn head(&self, log: &LogId) -> StoreFuture<Option<(u32, Head)>> {
        Box::pin(
            self.get(&Kind::Head.of(log))
                .map_ok(|found| found.map(|HeadRecord { bucket, head }| (bucket, head))),
        )
    }
    fn heads(&self, logs: Vec<LogId>) -> StoreFuture<Vec<Option<Head>>> {
        let found = self.get_each::<HeadRecord>(logs.iter().map(|log| Kind::Head.of(log)));
        Box::pin(found.map_ok(|all| all.into_iter().map(|record| Some(record?.head)).collect()))
    }
    fn activation_snapshot(&self, log: &LogId) -> StoreFuture<ActivationSnapshot> {
        self.clone().read_activation(log.clone(), READ_ROWS_MAX)
    }
    fn activation_state(&self, log: &LogId) -> StoreFuture<ActivationSnapshot> {
        self.clone().read_activation(log.clone(), 0)
    }
    fn log(&self, log: &LogId, after: u64, limit: usize) -> StoreFuture<LogPage> {
        self.clone().read_log(log.clone(), after, limit)
    }
    fn keys(&self, log: &LogId, bucket: u32) -> StoreFuture<Vec<KeyRecord>> {
        self.clone().read_keys(log.clone(), bucket)
    }
    fn directory(&self, log: &LogId, limit: usize) -> StoreFuture<Vec<(u32, BucketRow)>> {
        Box::pin(self.clone().read_buckets(log.clone(), rows_max(limit)).map_ok(logs::directory))
    }
    fn messages(&self, log: &LogId, range: MessageRange) -> StoreFuture<Vec<MessageRow>> {
        self.clone().read_messages(view_of(View::Message, log), range, PageSize::UNBOUNDED)
    }
    fn thread(&self, log: &LogId, parent_us: Micros, range: MessageRange) -> StoreFuture<Vec<MessageRow>> {
        self.clone().read_messages(view_of(View::Thread, log).u64(parent_us), range, PageSize::UNBOUNDED)
    }
    fn message_page(
        &self,
        log: &LogId,
        parent_us: Micros,
        range: MessageRange,
    ) -> StoreFuture<Vec<MessageRow>> {
        let prefix = if parent_us == 0 {
            view_of(View::Message, log)
        } else {
            view_of(View::Thread, log).u64(parent_us)
        };
        self.clone().read_messages(prefix, range, PageSize::BOUNDED)
    }
    fn message(&self, log: &LogId, us: Micros) -> StoreFuture<Option<MessageRow>> {
        self.clone().read_message(log.clone(), us)
    }
    fn reactions(&self, log: &LogId, from_us: Micros, to_us: Micros) -> StoreFuture<Vec<ReactionCount>> {
        self.count_reactions(log, from_us, to_us)
    }
    fn reaction(&self, log: &LogId, us: Micros, name: &str, user: &UserId) -> StoreFuture<bool> {
        let key = RowName::Reaction { us, bucket: 0, name, user }.key(view_of(View::Reaction, log));
        self.scan(Range::single(&key), |found| Ok(!found.is_empty()))
    }
    fn member(&self, log: &LogId, user: &UserId) -> StoreFuture<Option<MemberRow>> {
        self.get(&view_of(View::Member, log).id(user.as_str()))
    }
    fn memberships(
        &self,
        workspace: &WorkspaceId,
        user: &UserId,
        channels: Vec<ConversationId>,
    ) -> StoreFuture<Vec<Option<MemberRow>>> {
        let logs = channels.iter().map(|channel| LogId::of_conversation(workspace, channel));
        self.get_each(logs.map(|log| view_of(View::Member, &log).id(user.as_str())))
    }
    fn members(
        &self,
        log: &LogId,
        after: Option<UserId>,
        limit: usize,
    ) -> StoreFuture<ListPage<UserId, MemberRow>> {
        self.list(view_of(View::Member, log), after, limit)
    }
    fn joined(
        &self,
        workspace: &WorkspaceId,
        user: &UserId,
        after: Option<ConversationId>,
        limit: usize,
    ) -> StoreFuture<ListPage<ConversationId, JoinedRow>> {
        self.list(view_of(View::Joined, &LogId::of_user(workspace, user)), after, limit)
    }
    fn marks(&self, workspace: &WorkspaceId, user: &UserId) -> StoreFuture<Vec<(ConversationId, MarkRow)>> {
        self.list_all(view_of(View::Mark, &LogId::of_user(workspace, user)))
    }
    fn user(&self, workspace: &WorkspaceId, user: &UserId) -> StoreFuture<Option<UserRow>> {
        self.get(&view_of(View::User, &LogId::of_workspace(workspace)).id(user.as_str()))
    }
    fn conversation(
        &self,
        workspace: &WorkspaceId,
        channel: &ConversationId,
    ) -> StoreFuture<Option<ConversationRow>> {
        self.get(&view_of(View::Conversation, &LogId::of_workspace(workspace)).id(channel.as_str()))
    }
    fn member_and_conversation(
        &self,
        workspace: &WorkspaceId,
        channel: &ConversationId,
        user: &UserId,
    ) -> StoreFuture<MemberAndConversation> {
        let log = LogId::of_conversation(workspace, channel);
        let ranges = [
            Range::single(&view_of(View::Conversation, &log).id(channel.as_str())),
            Range::single(&view_of(View::Member, &log).id(user.as_str())),
        ];
        let store = self.clone();
        Box::pin(async move {
            let [conversation, member] = store.fetch(ranges).await?;
            Ok((single(&member)?, single(&conversation)?))
        })
    }
    fn users(
        &self,
        workspace: &WorkspaceId,
        after: Option<UserId>,
        limit: usize,
    ) -> StoreFuture<ListPage<UserId, UserRow>> {
        self.list(view_of(View::User, &LogId::of_workspace(workspace)), after, limit)
    }
    fn conversations(
        &self,
        workspace: &WorkspaceId,
        after: Option<ConversationId>,
        limit: usize,
    ) -> StoreFuture<ListPage<ConversationId, ConversationRow>> {
        self.list(view_of(View::Conversation, &LogId::of_workspace(workspace)), after, limit)
    }
    fn workspaces(&self) -> StoreFuture<Vec<(WorkspaceId, WorkspaceRow)>> {
        self.list_all(whole_view(View::Workspace))
    }
    fn workspace(&self, id: &WorkspaceId) -> StoreFuture<Option<WorkspaceRow>> {
        self.get(&view_of(View::Workspace, &LogId::of_workspace(id)))
    }
    fn workspaces_named(&self, name: &str) -> StoreFuture<Vec<(WorkspaceId, WorkspaceRow)>> {
        self.clone().find_workspaces(name.to_owned())
    }
    fn workspace_page(
        &self,
        after: Option<WorkspaceId>,
        limit: usize,
    ) -> StoreFuture<ListPage<WorkspaceId, WorkspaceRow>> {
        self.list(whole_view(View::Workspace), after, limit)
    }
    fn workspace_tokens(
        &self,
        workspace: &WorkspaceId,
        after: Option<String>,
        limit: usize,
    ) -> ScanFuture<'_, ListPage<String, TokenRow>> {
        Box::pin(self.find_tokens(Kind::TokenByWorkspace.all().text(workspace.as_str()), after, limit))
    }
    fn token(&self, hash: &str) -> StoreFuture<Option<TokenRow>> {
        self.get(&token_key(hash))
    }
    fn tokens(&self, after: Option<String>, limit: usize) -> StoreFuture<ListPage<String, TokenRow>> {
        let prefix = whole_view(View::Token);
        let after = after.as_deref().map(token_key);
        self.scan(page_range(&prefix, limit).after(after.as_ref()), move |found| {
            let rows =
                found.iter().map(|entry| Ok((entry.name(&prefix, |rest| rest.text())?, entry.open()?)));
            Ok(page_of(rows.collect::<Result<Vec<_>>>()?, limit))
        })
    }
    fn login_snapshots(&self, hashes: Vec<String>) -> StoreFuture<Vec<Option<LoginSnapshot>>> {
        self.clone().read_logins(hashes)
    }
    fn item(&self, log: &LogId, kind: ItemKind, id: &str) -> StoreFuture<Option<ItemRow>> {
        self.get(&RowName::Item(kind, id).key(view_of(View::Item, log)))
    }
    fn items(
        &self,
        log: &LogId,
        kind: ItemKind,
        after: Option<String>,
        limit: usize,
    ) -> StoreFuture<ListPage<String, ItemRow>> {
        self.list(view_of(View::Item, log).u16(kind as u16), after, limit)
    }
    fn due(&self, log: &LogId) -> StoreFuture<DueRow> {
        Box::pin(self.get(&view_of(View::Due, log)).map_ok(Option::unwrap_or_default))
    }
    fn all_due(&self, after: Option<LogId>, limit: usize) -> StoreFuture<ListPage<LogId, Micros>> {
        let prefix = whole_view(View::Due);
        let after = after.map(|log| view_of(View::Due, &log));
        self.scan(page_range(&prefix, limit).after(after.as_ref()), move |found| {
            let rows = found.iter().map(|entry| {
                Ok((
                    entry.name(&prefix, |rest| rest.log())?,
                    entry.open().map_or(ALWAYS, |row| earliest(&row)),
                ))
            });
            Ok(page_of(rows.collect::<Result<Vec<_>>>()?, limit))
        })
    }
    fn due_in(
        &self,
        slots: &BTreeSet<Slot>,
        until_us: Micros,
        after: Option<LogId>,
        limit: usize,
    ) -> ScanFuture<'_, ListPage<LogId, Micros>> {
        self.find_due(slots.clone(), until_us, after, limit)
    }
    fn newest_changes(&self, slots: &BTreeSet<Slot>) -> StoreFuture<Option<BTreeMap<Slot, u64>>> {
        let spans = self.clone().last_minutes(slots.clone());
        Box::pin(
            spans.map_ok(|spans| Some(spans.into_iter().map(|(slot, span)| (slot, *span.end())).collect())),
        )
    }
    fn changed_logs(
        &self,
        from: &BTreeMap<Slot, u64>,
        after: Option<(ChangeKey, LogId)>,
        limit: usize,
    ) -> StoreFuture<ListPage<ChangeKey, LogId>> {
        self.clone().read_changes(from.clone(), after, limit)
    }
    fn active(&self, slot: Slot, minute: u64) -> StoreFuture<Vec<LogId>> {
        self.scan(Range::prefixed(&Kind::Active.of_slot(slot).u64(minute)), |found| {
            found.iter().map(|entry| Ok(active::decode(entry)?.1)).collect()
        })
    }
    fn last_active(
        &self,
        slots: &BTreeSet<Slot>,
        after: Option<LogId>,
        limit: usize,
    ) -> StoreFuture<ListPage<LogId, Head>> {
        self.clone().read_last_active(slots.clone(), after, limit)
    }
    fn retain_log(&self, log: &LogId, before_us: Micros, keep: usize) -> StoreFuture<usize> {
        self.clone().drop_buckets_captured(log.clone(), before_us, keep)
    }
    fn retain_views(&self, log: &LogId, before_us: Micros) -> StoreFuture<usize> {
        self.clone().drop_messages_captured(log.clone(), before_us)
    }
    fn replica(&self, request: replica::Request) -> StoreFuture<replica::Response> {
        self.clone().serve_replica(request)
    }
}
