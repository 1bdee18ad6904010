//! Makes every [`Wrapper`] a [`Store`].

use super::Wrapper;
use crate::*;

// A missing method would use the trait's default instead of the engine's implementation.
#[deny(clippy::missing_trait_methods)]
impl<W: Wrapper> Store for W {
    fn append(&self, append: Append) -> StoreFuture<Appended> {
        Wrapper::append(self, append)
    }
    fn append_shared(&self, append: Arc<Append>) -> StoreFuture<Appended> {
        Wrapper::append_shared(self, append)
    }
    fn record_followed(&self, heads: Vec<(LogId, Head)>) -> StoreFuture<usize> {
        Wrapper::record_followed(self, heads)
    }
    fn head(&self, log: &LogId) -> StoreFuture<Option<(u32, Head)>> {
        Wrapper::head(self, log)
    }
    fn heads(&self, logs: Vec<LogId>) -> StoreFuture<Vec<Option<Head>>> {
        Wrapper::heads(self, logs)
    }
    fn activation_snapshot(&self, log: &LogId) -> StoreFuture<ActivationSnapshot> {
        Wrapper::activation_snapshot(self, log)
    }
    fn activation_state(&self, log: &LogId) -> StoreFuture<ActivationSnapshot> {
        Wrapper::activation_state(self, log)
    }
    fn log(&self, log: &LogId, after: u64, limit: usize) -> StoreFuture<LogPage> {
        Wrapper::log(self, log, after, limit)
    }
    fn keys(&self, log: &LogId, bucket: u32) -> StoreFuture<Vec<KeyRecord>> {
        Wrapper::keys(self, log, bucket)
    }
    fn directory(&self, log: &LogId, limit: usize) -> StoreFuture<Vec<(u32, BucketRow)>> {
        Wrapper::directory(self, log, limit)
    }
    fn messages(&self, log: &LogId, range: MessageRange) -> StoreFuture<Vec<MessageRow>> {
        Wrapper::messages(self, log, range)
    }
    fn thread(&self, log: &LogId, parent_us: Micros, range: MessageRange) -> StoreFuture<Vec<MessageRow>> {
        Wrapper::thread(self, log, parent_us, range)
    }
    fn message_page(
        &self,
        log: &LogId,
        parent_us: Micros,
        range: MessageRange,
    ) -> StoreFuture<Vec<MessageRow>> {
        Wrapper::message_page(self, log, parent_us, range)
    }
    fn message(&self, log: &LogId, us: Micros) -> StoreFuture<Option<MessageRow>> {
        Wrapper::message(self, log, us)
    }
    fn reactions(&self, log: &LogId, from_us: Micros, to_us: Micros) -> StoreFuture<Vec<ReactionCount>> {
        Wrapper::reactions(self, log, from_us, to_us)
    }
    fn reaction(&self, log: &LogId, us: Micros, name: &str, user: &UserId) -> StoreFuture<bool> {
        Wrapper::reaction(self, log, us, name, user)
    }
    fn member(&self, log: &LogId, user: &UserId) -> StoreFuture<Option<MemberRow>> {
        Wrapper::member(self, log, user)
    }
    fn memberships(
        &self,
        workspace: &WorkspaceId,
        user: &UserId,
        channels: Vec<ConversationId>,
    ) -> StoreFuture<Vec<Option<MemberRow>>> {
        Wrapper::memberships(self, workspace, user, channels)
    }
    fn members(
        &self,
        log: &LogId,
        after: Option<UserId>,
        limit: usize,
    ) -> StoreFuture<ListPage<UserId, MemberRow>> {
        Wrapper::members(self, log, after, limit)
    }
    fn joined(
        &self,
        workspace: &WorkspaceId,
        user: &UserId,
        after: Option<ConversationId>,
        limit: usize,
    ) -> StoreFuture<ListPage<ConversationId, JoinedRow>> {
        Wrapper::joined(self, workspace, user, after, limit)
    }
    fn marks(&self, workspace: &WorkspaceId, user: &UserId) -> StoreFuture<Vec<(ConversationId, MarkRow)>> {
        Wrapper::marks(self, workspace, user)
    }
    fn user(&self, workspace: &WorkspaceId, user: &UserId) -> StoreFuture<Option<UserRow>> {
        Wrapper::user(self, workspace, user)
    }
    fn conversation(
        &self,
        workspace: &WorkspaceId,
        channel: &ConversationId,
    ) -> StoreFuture<Option<ConversationRow>> {
        Wrapper::conversation(self, workspace, channel)
    }
    fn member_and_conversation(
        &self,
        workspace: &WorkspaceId,
        channel: &ConversationId,
        user: &UserId,
    ) -> StoreFuture<MemberAndConversation> {
        Wrapper::member_and_conversation(self, workspace, channel, user)
    }
    fn users(
        &self,
        workspace: &WorkspaceId,
        after: Option<UserId>,
        limit: usize,
    ) -> StoreFuture<ListPage<UserId, UserRow>> {
        Wrapper::users(self, workspace, after, limit)
    }
    fn conversations(
        &self,
        workspace: &WorkspaceId,
        after: Option<ConversationId>,
        limit: usize,
    ) -> StoreFuture<ListPage<ConversationId, ConversationRow>> {
        Wrapper::conversations(self, workspace, after, limit)
    }
    fn workspaces(&self) -> StoreFuture<Vec<(WorkspaceId, WorkspaceRow)>> {
        Wrapper::workspaces(self)
    }
    fn workspace(&self, id: &WorkspaceId) -> StoreFuture<Option<WorkspaceRow>> {
        Wrapper::workspace(self, id)
    }
    fn workspaces_named(&self, name: &str) -> StoreFuture<Vec<(WorkspaceId, WorkspaceRow)>> {
        Wrapper::workspaces_named(self, name)
    }
    fn workspace_page(
        &self,
        after: Option<WorkspaceId>,
        limit: usize,
    ) -> StoreFuture<ListPage<WorkspaceId, WorkspaceRow>> {
        Wrapper::workspace_page(self, after, limit)
    }
    fn workspace_tokens(
        &self,
        workspace: &WorkspaceId,
        after: Option<String>,
        limit: usize,
    ) -> ScanFuture<'_, ListPage<String, TokenRow>> {
        Wrapper::workspace_tokens(self, workspace, after, limit)
    }
    fn token(&self, hash: &str) -> StoreFuture<Option<TokenRow>> {
        Wrapper::token(self, hash)
    }
    fn tokens(&self, after: Option<String>, limit: usize) -> StoreFuture<ListPage<String, TokenRow>> {
        Wrapper::tokens(self, after, limit)
    }
    fn login_snapshots(&self, hashes: Vec<String>) -> StoreFuture<Vec<Option<LoginSnapshot>>> {
        Wrapper::login_snapshots(self, hashes)
    }
    fn logins(&self, hashes: Vec<String>) -> StoreFuture<Vec<Option<LoginSnapshot>>> {
        Wrapper::logins(self, hashes)
    }
    fn item(&self, log: &LogId, kind: ItemKind, id: &str) -> StoreFuture<Option<ItemRow>> {
        Wrapper::item(self, log, kind, id)
    }
    fn items(
        &self,
        log: &LogId,
        kind: ItemKind,
        after: Option<String>,
        limit: usize,
    ) -> StoreFuture<ListPage<String, ItemRow>> {
        Wrapper::items(self, log, kind, after, limit)
    }
    fn due(&self, log: &LogId) -> StoreFuture<DueRow> {
        Wrapper::due(self, log)
    }
    fn all_due(&self, after: Option<LogId>, limit: usize) -> StoreFuture<ListPage<LogId, Micros>> {
        Wrapper::all_due(self, after, limit)
    }
    fn due_in(
        &self,
        slots: &BTreeSet<Slot>,
        until_us: Micros,
        after: Option<LogId>,
        limit: usize,
    ) -> ScanFuture<'_, ListPage<LogId, Micros>> {
        Wrapper::due_in(self, slots, until_us, after, limit)
    }
    fn newest_changes(&self, slots: &BTreeSet<Slot>) -> StoreFuture<Option<BTreeMap<Slot, u64>>> {
        Wrapper::newest_changes(self, slots)
    }
    fn changed_logs(
        &self,
        from: &BTreeMap<Slot, u64>,
        after: Option<(ChangeKey, LogId)>,
        limit: usize,
    ) -> StoreFuture<ListPage<ChangeKey, LogId>> {
        Wrapper::changed_logs(self, from, after, limit)
    }
    fn active(&self, slot: Slot, minute: u64) -> StoreFuture<Vec<LogId>> {
        Wrapper::active(self, slot, minute)
    }
    fn last_active(
        &self,
        slots: &BTreeSet<Slot>,
        after: Option<LogId>,
        limit: usize,
    ) -> StoreFuture<ListPage<LogId, Head>> {
        Wrapper::last_active(self, slots, after, limit)
    }
    fn retain_log(&self, log: &LogId, before_us: Micros, keep: usize) -> StoreFuture<usize> {
        Wrapper::retain_log(self, log, before_us, keep)
    }
    fn retain_views(&self, log: &LogId, before_us: Micros) -> StoreFuture<usize> {
        Wrapper::retain_views(self, log, before_us)
    }
    fn replica(&self, request: replica::Request) -> StoreFuture<replica::Response> {
        Wrapper::replica(self, request)
    }
    fn unfiltered(&self) -> Option<&dyn Store> {
        Wrapper::unfiltered(self)
    }
    fn is_disk_full(&self) -> bool {
        Wrapper::is_disk_full(self)
    }
}
