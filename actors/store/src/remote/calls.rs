//! The `StoreCall` of `store.proto` that the remote store sends for each method. [`crate::service`] decodes it.

use super::{RemoteStore, injected_bugs};
use crate::replica::{Request, Response};
use crate::wire::Wire;
use crate::*;
use proto::v1;
use proto::v1::store_call::Call;
use proto::v1::store_lookup::Lookup;

impl Store for RemoteStore {
    fn append(&self, append: Append) -> StoreFuture<Appended> {
        fence::assert_valid_append(&append);
        let answer = self.put(Call::Append(append.into()));
        if cluster::planted!(UnsentIsApplied) { injected_bugs::unsent_is_applied(answer) } else { answer }
    }
    fn record_followed(&self, heads: Vec<(LogId, Head)>) -> StoreFuture<usize> {
        self.put(Call::RecordFollowed(ListPage { rows: heads, more: false }.into_wire()))
    }
    fn head(&self, log: &LogId) -> StoreFuture<Option<(u32, Head)>> {
        self.get(Call::Head(v1::StoreGetHead { log: Some(log.into()) }), None)
    }
    fn heads(&self, logs: Vec<LogId>) -> StoreFuture<Vec<Option<Head>>> {
        let requested = logs.len();
        self.get(Call::Heads(v1::StoreGetHeads { logs: logs.into_wire() }), Some(requested))
    }
    fn activation_snapshot(&self, log: &LogId) -> StoreFuture<ActivationSnapshot> {
        self.get(Call::Waking(v1::StoreGetWaking { log: Some(log.into()), without_keys: false }), None)
    }
    fn activation_state(&self, log: &LogId) -> StoreFuture<ActivationSnapshot> {
        self.get(Call::Waking(v1::StoreGetWaking { log: Some(log.into()), without_keys: true }), None)
    }
    fn log(&self, log: &LogId, after: u64, limit: usize) -> StoreFuture<LogPage> {
        self.get(Call::Log(v1::StoreGetLog { log: Some(log.into()), after, limit: limit.into_wire() }), None)
    }
    fn keys(&self, log: &LogId, bucket: u32) -> StoreFuture<Vec<KeyRecord>> {
        self.get(Call::Keys(v1::StoreGetKeys { log: Some(log.into()), bucket }), None)
    }
    fn directory(&self, log: &LogId, limit: usize) -> StoreFuture<Vec<(u32, BucketRow)>> {
        let request = v1::StoreGetDirectory { log: Some(log.into()), limit: limit.into_wire() };
        self.get(Call::Directory(request), None)
    }
    fn messages(&self, log: &LogId, range: MessageRange) -> StoreFuture<Vec<MessageRow>> {
        let request = v1::StoreGetMessages { log: Some(log.into()), range: range.into_wire() };
        self.get(Call::Messages(request), None)
    }
    fn thread(&self, log: &LogId, parent_us: Micros, range: MessageRange) -> StoreFuture<Vec<MessageRow>> {
        let request = v1::StoreGetThread { log: Some(log.into()), parent_us, range: range.into_wire() };
        self.get(Call::Thread(request), None)
    }
    fn message_page(
        &self,
        log: &LogId,
        parent_us: Micros,
        range: MessageRange,
    ) -> StoreFuture<Vec<MessageRow>> {
        let log = Some(log.into());
        let range = Some(v1::StoreRange { is_bounded: true, ..range.into() });
        let call = match parent_us {
            0 => Call::Messages(v1::StoreGetMessages { log, range }),
            _ => Call::Thread(v1::StoreGetThread { log, parent_us, range }),
        };
        self.get(call, None)
    }
    fn message(&self, log: &LogId, us: Micros) -> StoreFuture<Option<MessageRow>> {
        self.get(Call::Message(v1::StoreGetMessage { log: Some(log.into()), us }), None)
    }
    fn reactions(&self, log: &LogId, from_us: Micros, to_us: Micros) -> StoreFuture<Vec<ReactionCount>> {
        self.get(Call::Reactions(v1::StoreGetReactions { log: Some(log.into()), from_us, to_us }), None)
    }
    fn reaction(&self, log: &LogId, us: Micros, name: &str, user: &UserId) -> StoreFuture<bool> {
        let request =
            v1::StoreGetReaction { log: Some(log.into()), us, name: name.to_owned(), user: user.to_string() };
        self.get(Call::Reaction(request), None)
    }
    fn member(&self, log: &LogId, user: &UserId) -> StoreFuture<Option<MemberRow>> {
        self.get(Call::Member(v1::StoreGetMember { log: Some(log.into()), user: user.to_string() }), None)
    }
    fn memberships(
        &self,
        workspace: &WorkspaceId,
        user: &UserId,
        channels: Vec<ConversationId>,
    ) -> StoreFuture<Vec<Option<MemberRow>>> {
        let requested = channels.len();
        let request = v1::StoreGetMemberships {
            workspace: workspace.to_string(),
            user: user.to_string(),
            channels: channels.into_wire(),
        };
        self.get(Call::Memberships(request), Some(requested))
    }
    fn members(
        &self,
        log: &LogId,
        after: Option<UserId>,
        limit: usize,
    ) -> StoreFuture<ListPage<UserId, MemberRow>> {
        let request =
            v1::StoreGetMembers { log: Some(log.into()), after: after.into_wire(), limit: limit.into_wire() };
        self.get(Call::Members(request), None)
    }
    fn joined(
        &self,
        workspace: &WorkspaceId,
        user: &UserId,
        after: Option<ConversationId>,
        limit: usize,
    ) -> StoreFuture<ListPage<ConversationId, JoinedRow>> {
        let request = v1::StoreGetJoined {
            workspace: workspace.to_string(),
            user: user.to_string(),
            after: after.into_wire(),
            limit: limit.into_wire(),
        };
        self.get(Call::Joined(request), None)
    }
    fn marks(&self, workspace: &WorkspaceId, user: &UserId) -> StoreFuture<Vec<(ConversationId, MarkRow)>> {
        let request = v1::StoreGetMarks { workspace: workspace.to_string(), user: user.to_string() };
        self.get(Call::Marks(request), None)
    }
    fn user(&self, workspace: &WorkspaceId, user: &UserId) -> StoreFuture<Option<UserRow>> {
        let request = v1::StoreGetUser { workspace: workspace.to_string(), user: user.to_string() };
        self.get(Call::User(request), None)
    }
    fn conversation(
        &self,
        workspace: &WorkspaceId,
        channel: &ConversationId,
    ) -> StoreFuture<Option<ConversationRow>> {
        let request =
            v1::StoreGetConversation { workspace: workspace.to_string(), channel: channel.to_string() };
        self.get(Call::Conversation(request), None)
    }
    fn member_and_conversation(
        &self,
        workspace: &WorkspaceId,
        channel: &ConversationId,
        user: &UserId,
    ) -> StoreFuture<MemberAndConversation> {
        let request = v1::StoreGetMemberAndConversation {
            workspace: workspace.to_string(),
            channel: channel.to_string(),
            user: user.to_string(),
        };
        self.look_up(Lookup::MemberAndConversation(request), 0)
    }
    fn users(
        &self,
        workspace: &WorkspaceId,
        after: Option<UserId>,
        limit: usize,
    ) -> StoreFuture<ListPage<UserId, UserRow>> {
        let request = v1::StoreGetUsers {
            workspace: workspace.to_string(),
            after: after.into_wire(),
            limit: limit.into_wire(),
        };
        self.get(Call::Users(request), None)
    }
    fn conversations(
        &self,
        workspace: &WorkspaceId,
        after: Option<ConversationId>,
        limit: usize,
    ) -> StoreFuture<ListPage<ConversationId, ConversationRow>> {
        let request = v1::StoreGetConversations {
            workspace: workspace.to_string(),
            after: after.into_wire(),
            limit: limit.into_wire(),
        };
        self.get(Call::Conversations(request), None)
    }
    fn workspaces(&self) -> StoreFuture<Vec<(WorkspaceId, WorkspaceRow)>> {
        self.get(Call::Workspaces(v1::StoreGetWorkspaces {}), None)
    }
    fn workspace(&self, id: &WorkspaceId) -> StoreFuture<Option<WorkspaceRow>> {
        self.look_up(Lookup::Workspace(id.to_string()), 0)
    }
    fn workspaces_named(&self, name: &str) -> StoreFuture<Vec<(WorkspaceId, WorkspaceRow)>> {
        self.look_up(Lookup::WorkspacesNamed(name.to_owned()), 0)
    }
    fn workspace_page(
        &self,
        after: Option<WorkspaceId>,
        limit: usize,
    ) -> StoreFuture<ListPage<WorkspaceId, WorkspaceRow>> {
        self.look_up(Lookup::WorkspacePage(after.into_wire()), limit)
    }
    fn workspace_tokens(
        &self,
        workspace: &WorkspaceId,
        after: Option<String>,
        limit: usize,
    ) -> ScanFuture<'_, ListPage<String, TokenRow>> {
        let request =
            v1::StoreGetWorkspaceTokens { workspace: workspace.to_string(), after: after.into_wire() };
        self.look_up(Lookup::WorkspaceTokens(request), limit)
    }
    fn token(&self, hash: &str) -> StoreFuture<Option<TokenRow>> {
        self.get(Call::Token(v1::StoreGetToken { hash: hash.to_owned() }), None)
    }
    fn tokens(&self, after: Option<String>, limit: usize) -> StoreFuture<ListPage<String, TokenRow>> {
        let request = v1::StoreGetTokens { after: after.into_wire(), limit: limit.into_wire() };
        self.get(Call::Tokens(request), None)
    }
    fn login_snapshots(&self, hashes: Vec<String>) -> StoreFuture<Vec<Option<LoginSnapshot>>> {
        let requested = hashes.len();
        self.get(Call::Arrivals(v1::StoreGetArrivals { hashes }), Some(requested))
    }
    fn item(&self, log: &LogId, kind: ItemKind, id: &str) -> StoreFuture<Option<ItemRow>> {
        let request = v1::StoreGetItem { log: Some(log.into()), kind: kind.into_wire(), id: id.to_owned() };
        self.get(Call::Item(request), None)
    }
    fn items(
        &self,
        log: &LogId,
        kind: ItemKind,
        after: Option<String>,
        limit: usize,
    ) -> StoreFuture<ListPage<String, ItemRow>> {
        let request = v1::StoreGetItems {
            log: Some(log.into()),
            kind: kind.into_wire(),
            after: after.into_wire(),
            limit: limit.into_wire(),
        };
        self.get(Call::Items(request), None)
    }
    fn due(&self, log: &LogId) -> StoreFuture<DueRow> {
        self.get(Call::Due(v1::StoreGetDue { log: Some(log.into()) }), None)
    }
    fn all_due(&self, after: Option<LogId>, limit: usize) -> StoreFuture<ListPage<LogId, Micros>> {
        let request = v1::StoreGetAllDue { after: after.into_wire(), limit: limit.into_wire() };
        self.get(Call::AllDue(request), None)
    }
    fn due_in(
        &self,
        slots: &BTreeSet<Slot>,
        until_us: Micros,
        after: Option<LogId>,
        limit: usize,
    ) -> ScanFuture<'_, ListPage<LogId, Micros>> {
        let request =
            v1::StoreGetDueIn { slots: slots.clone().into_wire(), until_us, after: after.into_wire() };
        self.look_up(Lookup::DueIn(request), limit)
    }
    fn newest_changes(&self, slots: &BTreeSet<Slot>) -> StoreFuture<Option<BTreeMap<Slot, u64>>> {
        let request = v1::StoreGetNewestChanges { slots: slots.clone().into_wire() };
        self.look_up(Lookup::NewestChanges(request), 0)
    }
    fn changed_logs(
        &self,
        from: &BTreeMap<Slot, u64>,
        after: Option<(ChangeKey, LogId)>,
        limit: usize,
    ) -> StoreFuture<ListPage<ChangeKey, LogId>> {
        let request = v1::StoreGetChanges { starts: from.clone().into_wire(), after: after.into_wire() };
        self.look_up(Lookup::Changes(request), limit)
    }
    fn active(&self, slot: Slot, minute: u64) -> StoreFuture<Vec<LogId>> {
        self.get(Call::Active(v1::StoreGetActive { slot: slot.into_wire(), minute }), None)
    }
    fn last_active(
        &self,
        slots: &BTreeSet<Slot>,
        after: Option<LogId>,
        limit: usize,
    ) -> StoreFuture<ListPage<LogId, Head>> {
        let request = v1::StoreGetLastActive {
            slots: slots.clone().into_wire(),
            after: after.into_wire(),
            limit: limit.into_wire(),
        };
        self.get(Call::LastActive(request), None)
    }
    fn retain_log(&self, log: &LogId, before_us: Micros, keep: usize) -> StoreFuture<usize> {
        let log = Some(log.into());
        let keep = keep.into_wire();
        self.put(Call::RetainLog(v1::StoreRetainLog { log, before_us, keep }))
    }
    fn retain_views(&self, log: &LogId, before_us: Micros) -> StoreFuture<usize> {
        self.put(Call::RetainViews(v1::StoreRetainViews { log: Some(log.into()), before_us }))
    }
    fn replica(&self, request: Request) -> StoreFuture<Response> {
        let is_read = matches!(request, Request::Outbox(..) | Request::Export(..));
        let call = Call::Replica(crate::wire::replica::encode_request(request));
        if is_read { self.get(call, None) } else { self.put(call) }
    }
}
