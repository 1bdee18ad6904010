//! The client for another node's store. It encodes each call, sends it and decodes the response. It caches nothing.
//!
//! If the transport does not know a write's outcome, the result is [`StoreError::Unknown`] and never a failure, so the
//! appender resends the same batch. An invalid response is reported as such, and also makes a write's outcome unknown.

mod injected_bugs;

use crate::indexes::{self, ChangeKey};
use crate::replica::{Request, Response};
use crate::wire::{
    MalformedMessage, WireResult, change_message, claim_message, count_to_wire, encode_after,
    enrolment_message, minute_message,
};
use crate::{
    ActivationSnapshot, Append, Appended, KeyRecord, ListPage, LogId, LogPage, LoginSnapshot, MessageRange,
    ReactionCount, ScanFuture, Store, StoreError, StoreFuture, fence,
};
use bytes::Bytes;
use cluster::node::NodeId;
use cluster::ownership::claims::{Claim, ClaimOutcome, Claims, ClaimsError, MembershipChange};
use cluster::ownership::slots::Slot;
use futures::FutureExt;
use futures::future::BoxFuture;
use prost::Message;
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::store_call::Call;
use proto::v1::store_lookup::Lookup;
use proto::v1::{
    BucketRow, ConversationRow, DueRow, Head, ItemKind, ItemRow, JoinedRow, MarkRow, MemberRow, MessageRow,
    SlotRow, StoreAnswer, StoreCall, StoreClaim, StoreGetActive, StoreGetAllDue, StoreGetArrivals,
    StoreGetClaims, StoreGetConversation, StoreGetConversations, StoreGetDirectory, StoreGetDue,
    StoreGetHead, StoreGetHeads, StoreGetItem, StoreGetItems, StoreGetJoined, StoreGetKeys,
    StoreGetLastActive, StoreGetLog, StoreGetMarks, StoreGetMember, StoreGetMembers, StoreGetMemberships,
    StoreGetMessage, StoreGetMessages, StoreGetReaction, StoreGetReactions, StoreGetThread, StoreGetToken,
    StoreGetTokens, StoreGetUser, StoreGetUsers, StoreGetWaking, StoreGetWorkspaces, StoreRefusal,
    StoreRefusalKind, StoreRetainLog, StoreRetainViews, TokenRow, UserRow, WorkspaceRow, store_answer,
};
use proto::v1::{
    LayoutRow, StoreGetChanges, StoreGetDueIn, StoreGetLayout, StoreGetNewestChanges,
    StoreGetWorkspaceTokens, StoreLayoutReplaced, StoreLookup, StoreRange,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Transports calls to the node that holds the store, and returns the responses.
pub trait StoreTransport: Send + Sync + 'static {
    /// Sends one call. The call is queued before this returns, so a transport that preserves queue order also preserves
    /// the order of concurrent appends.
    fn carry(&self, call: Bytes) -> BoxFuture<'static, Result<Bytes, TransportError>>;
    /// If the connection was lost a moment ago, returns a future that completes when it may be back. A failed read is
    /// then retried once.
    fn coming_back(&self) -> Option<BoxFuture<'static, ()>> {
        None
    }
}

/// The reason why no response arrived.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// The call was never sent, so it had no effect.
    #[error("the call was not sent: {0}")]
    NotSent(String),
    /// The call may have arrived and taken effect.
    #[error("no response was received: {0}")]
    Lost(String),
}

/// A store and its slot table, reached through a transport. Cheap to clone.
#[derive(Clone)]
pub struct RemoteStore {
    transport: Arc<dyn StoreTransport>,
}

/// The reason why a call has no result.
#[derive(Debug, thiserror::Error)]
enum CallFailure {
    #[error(transparent)]
    Carry(#[from] TransportError),
    #[error("invalid response from the store: {0}")]
    Answer(#[from] MalformedMessage),
    #[error("{}", .0.text)]
    Refused(StoreRefusal),
}

impl RemoteStore {
    /// Creates a client that sends its calls through this transport.
    pub fn new(carry: Arc<dyn StoreTransport>) -> Self {
        Self { transport: carry }
    }

    fn call<T: WireResult>(&self, call: Call) -> BoxFuture<'static, Result<T, CallFailure>> {
        let call = StoreCall { call: Some(call) }.encode_to_vec();
        let carried = self.transport.carry(call.into());
        async move { decode_response(carried.await?) }.boxed()
    }

    fn get<T: WireResult>(&self, call: Call) -> StoreFuture<T> {
        self.read(call).map(|result| result.map_err(CallFailure::into_read_error)).boxed()
    }

    /// Runs a read that must return exactly `asked` rows, one per key.
    fn get_each<T>(&self, requested: usize, call: Call) -> StoreFuture<Vec<T>>
    where
        Vec<T>: WireResult,
    {
        self.read(call)
            .map(move |found| {
                found.and_then(|rows| check_row_count(requested, rows)).map_err(CallFailure::into_read_error)
            })
            .boxed()
    }

    fn read<T: WireResult>(&self, call: Call) -> BoxFuture<'static, Result<T, CallFailure>> {
        let (store, first) = (self.clone(), self.call(call.clone()));
        async move {
            let found = first.await;
            if let Err(CallFailure::Carry(_)) = &found
                && let Some(back) = store.transport.coming_back()
            {
                back.await;
                return store.call(call).await;
            }
            found
        }
        .boxed()
    }

    /// Reads an index. An older store rejects the call as malformed, and `scan` then supplies the result.
    fn look_up<T: WireResult>(
        &self,
        lookup: Lookup,
        limit: usize,
        scan: impl FnOnce(&Self) -> ScanFuture<'_, T> + Send + 'static,
    ) -> StoreFuture<T> {
        let (store, read) = (self.clone(), self.read::<T>(lookup_call(lookup, limit)));
        Box::pin(async move {
            match read.await {
                Err(CallFailure::Refused(why)) if why.kind() == StoreRefusalKind::Malformed => {
                    scan(&store).await
                }
                found => found.map_err(CallFailure::into_read_error),
            }
        })
    }

    fn put<T: WireResult>(&self, call: Call) -> StoreFuture<T> {
        self.call(call).map(|result| result.map_err(CallFailure::into_write_error)).boxed()
    }
}

fn lookup_call(lookup: Lookup, limit: usize) -> Call {
    Call::Lookup(StoreLookup { lookup: Some(lookup), limit: count_to_wire(limit) })
}

fn numbers(slots: &BTreeSet<Slot>) -> Vec<u32> {
    slots.iter().map(|slot| slot.number().into()).collect()
}

/// Decodes a response into its result.
fn decode_response<T: WireResult>(answer: Bytes) -> Result<T, CallFailure> {
    let answer = StoreAnswer::decode(answer).map_err(MalformedMessage::Bytes)?;
    match answer.answer.ok_or(MalformedMessage::Missing("answer"))? {
        store_answer::Answer::Refusal(refusal) => Err(CallFailure::Refused(refusal)),
        answer => Ok(T::from_answer(answer)?),
    }
}

/// Checks that a response has one row per requested key.
fn check_row_count<T>(requested: usize, rows: Vec<T>) -> Result<Vec<T>, CallFailure> {
    let found = rows.len();
    if found == requested {
        Ok(rows)
    } else {
        Err(MalformedMessage::NotAsMany { asked: requested, found }.into())
    }
}

impl CallFailure {
    /// Converts the failure for a read. A read has no effects, so its outcome is never unknown.
    fn into_read_error(self) -> StoreError {
        self.into_definite_error().unwrap_or_else(StoreError::Unavailable)
    }

    /// Converts the failure for a write, whose outcome may be unknown.
    fn into_write_error(self) -> StoreError {
        self.into_definite_error().unwrap_or_else(StoreError::Unknown)
    }

    /// Returns the error if the call certainly had no effect, or else the reason why its outcome is unknown.
    fn into_definite_error(self) -> Result<StoreError, String> {
        match self {
            Self::Carry(TransportError::NotSent(why)) => Ok(StoreError::Unavailable(why)),
            Self::Carry(TransportError::Lost(why)) if cluster::planted!(LostWriteIsRefused) => {
                Ok(StoreError::Unavailable(why))
            }
            Self::Carry(TransportError::Lost(why)) => Err(why),
            Self::Refused(refusal) => match refusal.kind() {
                StoreRefusalKind::Full => Ok(StoreError::Full(refusal.text)),
                StoreRefusalKind::Damaged => Ok(StoreError::Damaged(refusal.text)),
                StoreRefusalKind::Busy => Ok(StoreError::Busy),
                StoreRefusalKind::Unavailable => Ok(StoreError::Unavailable(refusal.text)),
                StoreRefusalKind::Malformed => Ok(StoreError::Unavailable(format!(
                    "the store rejected a malformed call: {}",
                    refusal.text
                ))),
                StoreRefusalKind::UnknownOutcome => Err(refusal.text),
                StoreRefusalKind::Unknown => Err(format!(
                    "the store refused the call for a reason unknown to this version: {}",
                    refusal.text
                )),
            },
            invalid @ Self::Answer(_) => Err(invalid.to_string()),
        }
    }
}

impl Store for RemoteStore {
    fn append(&self, append: Append) -> StoreFuture<Appended> {
        fence::assert_valid_append(&append);
        let answer = self.put(Call::Append(append.into()));
        if cluster::planted!(UnsentIsApplied) { injected_bugs::unsent_is_applied(answer) } else { answer }
    }
    fn head(&self, log: &LogId) -> StoreFuture<Option<(u32, Head)>> {
        self.get(Call::Head(StoreGetHead { log: Some(log.into()) }))
    }
    fn heads(&self, logs: Vec<LogId>) -> StoreFuture<Vec<Option<Head>>> {
        self.get_each(logs.len(), Call::Heads(StoreGetHeads { logs: logs.iter().map(Into::into).collect() }))
    }
    fn waking(&self, log: &LogId) -> StoreFuture<ActivationSnapshot> {
        self.get(Call::Waking(StoreGetWaking { log: Some(log.into()) }))
    }
    fn log(&self, log: &LogId, after: u64, limit: usize) -> StoreFuture<LogPage> {
        self.get(Call::Log(StoreGetLog { log: Some(log.into()), after, limit: count_to_wire(limit) }))
    }
    fn keys(&self, log: &LogId, bucket: u32) -> StoreFuture<Vec<KeyRecord>> {
        self.get(Call::Keys(StoreGetKeys { log: Some(log.into()), bucket }))
    }
    fn directory(&self, log: &LogId, limit: usize) -> StoreFuture<Vec<(u32, BucketRow)>> {
        self.get(Call::Directory(StoreGetDirectory { log: Some(log.into()), limit: count_to_wire(limit) }))
    }
    fn messages(&self, log: &LogId, range: MessageRange) -> StoreFuture<Vec<MessageRow>> {
        self.get(Call::Messages(StoreGetMessages { log: Some(log.into()), range: Some(range.into()) }))
    }
    fn thread(&self, log: &LogId, parent_us: Micros, range: MessageRange) -> StoreFuture<Vec<MessageRow>> {
        let (log, range) = (Some(log.into()), Some(range.into()));
        self.get(Call::Thread(StoreGetThread { log, parent_us, range }))
    }
    fn message_page(
        &self,
        log: &LogId,
        parent_us: Micros,
        range: MessageRange,
    ) -> StoreFuture<Vec<MessageRow>> {
        let (log, range) = (Some(log.into()), Some(StoreRange { is_bounded: true, ..range.into() }));
        self.get(match parent_us {
            0 => Call::Messages(StoreGetMessages { log, range }),
            _ => Call::Thread(StoreGetThread { log, parent_us, range }),
        })
    }
    fn message(&self, log: &LogId, us: Micros) -> StoreFuture<Option<MessageRow>> {
        self.get(Call::Message(StoreGetMessage { log: Some(log.into()), us }))
    }
    fn reactions(&self, log: &LogId, from_us: Micros, to_us: Micros) -> StoreFuture<Vec<ReactionCount>> {
        self.get(Call::Reactions(StoreGetReactions { log: Some(log.into()), from_us, to_us }))
    }
    fn reaction(&self, log: &LogId, us: Micros, name: &str, user: &UserId) -> StoreFuture<bool> {
        let (log, name, user) = (Some(log.into()), name.into(), user.to_string());
        self.get(Call::Reaction(StoreGetReaction { log, us, name, user }))
    }
    fn member(&self, log: &LogId, user: &UserId) -> StoreFuture<Option<MemberRow>> {
        self.get(Call::Member(StoreGetMember { log: Some(log.into()), user: user.to_string() }))
    }
    fn memberships(
        &self,
        workspace: &WorkspaceId,
        user: &UserId,
        channels: Vec<ConversationId>,
    ) -> StoreFuture<Vec<Option<MemberRow>>> {
        let (workspace, user, requested) = (workspace.to_string(), user.to_string(), channels.len());
        let channels = channels.iter().map(ToString::to_string).collect();
        self.get_each(requested, Call::Memberships(StoreGetMemberships { workspace, user, channels }))
    }
    fn members(
        &self,
        log: &LogId,
        after: Option<UserId>,
        limit: usize,
    ) -> StoreFuture<ListPage<UserId, MemberRow>> {
        let (log, after, limit) = (Some(log.into()), encode_after(after), count_to_wire(limit));
        self.get(Call::Members(StoreGetMembers { log, after, limit }))
    }
    fn joined(
        &self,
        workspace: &WorkspaceId,
        user: &UserId,
        after: Option<ConversationId>,
        limit: usize,
    ) -> StoreFuture<ListPage<ConversationId, JoinedRow>> {
        let (workspace, user) = (workspace.to_string(), user.to_string());
        let (after, limit) = (encode_after(after), count_to_wire(limit));
        self.get(Call::Joined(StoreGetJoined { workspace, user, after, limit }))
    }
    fn marks(&self, workspace: &WorkspaceId, user: &UserId) -> StoreFuture<Vec<(ConversationId, MarkRow)>> {
        self.get(Call::Marks(StoreGetMarks { workspace: workspace.to_string(), user: user.to_string() }))
    }
    fn user(&self, workspace: &WorkspaceId, user: &UserId) -> StoreFuture<Option<UserRow>> {
        self.get(Call::User(StoreGetUser { workspace: workspace.to_string(), user: user.to_string() }))
    }
    fn conversation(
        &self,
        workspace: &WorkspaceId,
        channel: &ConversationId,
    ) -> StoreFuture<Option<ConversationRow>> {
        let (workspace, channel) = (workspace.to_string(), channel.to_string());
        self.get(Call::Conversation(StoreGetConversation { workspace, channel }))
    }
    fn users(
        &self,
        workspace: &WorkspaceId,
        after: Option<UserId>,
        limit: usize,
    ) -> StoreFuture<ListPage<UserId, UserRow>> {
        let (workspace, after, limit) = (workspace.to_string(), encode_after(after), count_to_wire(limit));
        self.get(Call::Users(StoreGetUsers { workspace, after, limit }))
    }
    fn conversations(
        &self,
        workspace: &WorkspaceId,
        after: Option<ConversationId>,
        limit: usize,
    ) -> StoreFuture<ListPage<ConversationId, ConversationRow>> {
        let (workspace, after, limit) = (workspace.to_string(), encode_after(after), count_to_wire(limit));
        self.get(Call::Conversations(StoreGetConversations { workspace, after, limit }))
    }
    fn workspaces(&self) -> StoreFuture<Vec<(WorkspaceId, WorkspaceRow)>> {
        self.get(Call::Workspaces(StoreGetWorkspaces {}))
    }
    fn workspace(&self, id: &WorkspaceId) -> StoreFuture<Option<WorkspaceRow>> {
        let id = id.clone();
        self.look_up(Lookup::Workspace(id.to_string()), 0, move |store| indexes::scan_workspace(store, id))
    }
    fn workspaces_named(&self, name: &str) -> StoreFuture<Vec<(WorkspaceId, WorkspaceRow)>> {
        let name = name.to_owned();
        self.look_up(Lookup::WorkspacesNamed(name.clone()), 0, move |store| indexes::scan_names(store, name))
    }
    fn workspace_page(
        &self,
        after: Option<WorkspaceId>,
        limit: usize,
    ) -> StoreFuture<ListPage<WorkspaceId, WorkspaceRow>> {
        let lookup = Lookup::WorkspacePage(encode_after(after.as_ref()));
        self.look_up(lookup, limit, move |store| indexes::scan_workspace_page(store, after, limit))
    }
    fn workspace_tokens(
        &self,
        workspace: &WorkspaceId,
        after: Option<String>,
        limit: usize,
    ) -> ScanFuture<'_, ListPage<String, TokenRow>> {
        let of =
            StoreGetWorkspaceTokens { workspace: workspace.to_string(), after: encode_after(after.as_ref()) };
        let (lookup, id) = (Lookup::WorkspaceTokens(of), workspace.clone());
        self.look_up(lookup, limit, move |store| indexes::scan_tokens(store, id, after, limit).boxed())
    }
    fn token(&self, hash: &str) -> StoreFuture<Option<TokenRow>> {
        self.get(Call::Token(StoreGetToken { hash: hash.into() }))
    }
    fn tokens(&self, after: Option<String>, limit: usize) -> StoreFuture<ListPage<String, TokenRow>> {
        self.get(Call::Tokens(StoreGetTokens {
            after: after.unwrap_or_default(),
            limit: count_to_wire(limit),
        }))
    }
    fn arrivals(&self, hashes: Vec<String>) -> StoreFuture<Vec<Option<LoginSnapshot>>> {
        self.get_each(hashes.len(), Call::Arrivals(StoreGetArrivals { hashes }))
    }
    fn item(&self, log: &LogId, kind: ItemKind, id: &str) -> StoreFuture<Option<ItemRow>> {
        self.get(Call::Item(StoreGetItem { log: Some(log.into()), kind: kind.into(), id: id.into() }))
    }
    fn items(
        &self,
        log: &LogId,
        kind: ItemKind,
        after: Option<String>,
        limit: usize,
    ) -> StoreFuture<ListPage<String, ItemRow>> {
        let (log, kind, after) = (Some(log.into()), kind.into(), after.unwrap_or_default());
        self.get(Call::Items(StoreGetItems { log, kind, after, limit: count_to_wire(limit) }))
    }
    fn due(&self, log: &LogId) -> StoreFuture<DueRow> {
        self.get(Call::Due(StoreGetDue { log: Some(log.into()) }))
    }
    fn all_due(&self, after: Option<LogId>, limit: usize) -> StoreFuture<ListPage<LogId, Micros>> {
        let after = after.as_ref().map(Into::into);
        self.get(Call::AllDue(StoreGetAllDue { after, limit: count_to_wire(limit) }))
    }
    fn due_in(
        &self,
        slots: &BTreeSet<Slot>,
        until_us: Micros,
        after: Option<LogId>,
        limit: usize,
    ) -> ScanFuture<'_, ListPage<LogId, Micros>> {
        let of = StoreGetDueIn { slots: numbers(slots), until_us, after: after.as_ref().map(Into::into) };
        let (lookup, slots) = (Lookup::DueIn(of), slots.clone());
        self.look_up(lookup, limit, move |store| {
            indexes::scan_due(store, slots, until_us, after, limit).boxed()
        })
    }
    fn newest_changes(&self, slots: &BTreeSet<Slot>) -> StoreFuture<Option<BTreeMap<Slot, u64>>> {
        let lookup = Lookup::NewestChanges(StoreGetNewestChanges { slots: numbers(slots) });
        self.look_up(lookup, 0, |_| std::future::ready(Ok(None)).boxed())
    }
    fn changed_logs(
        &self,
        from: &BTreeMap<Slot, u64>,
        after: Option<(ChangeKey, LogId)>,
        limit: usize,
    ) -> StoreFuture<ListPage<ChangeKey, LogId>> {
        let starts = from.iter().map(|(slot, minute)| minute_message((*slot, *minute))).collect();
        let of = StoreGetChanges { starts, after: after.map(change_message) };
        self.get(lookup_call(Lookup::Changes(of), limit))
    }
    fn active(&self, slot: Slot, minute: u64) -> StoreFuture<Vec<LogId>> {
        self.get(Call::Active(StoreGetActive { slot: slot.number().into(), minute }))
    }
    fn last_active(
        &self,
        slots: &BTreeSet<Slot>,
        after: Option<LogId>,
        limit: usize,
    ) -> StoreFuture<ListPage<LogId, Head>> {
        let after = after.as_ref().map(Into::into);
        if slots.is_empty() {
            // On the wire, an empty list would mean all slots.
            return Box::pin(std::future::ready(Ok(ListPage::default())));
        }
        let slots = numbers(slots);
        self.get(Call::LastActive(StoreGetLastActive { slots, after, limit: count_to_wire(limit) }))
    }
    fn retain_log(&self, log: &LogId, before_us: Micros, keep: usize) -> StoreFuture<usize> {
        self.put(Call::RetainLog(StoreRetainLog {
            log: Some(log.into()),
            before_us,
            keep: count_to_wire(keep),
        }))
    }
    fn retain_views(&self, log: &LogId, before_us: Micros) -> StoreFuture<usize> {
        self.put(Call::RetainViews(StoreRetainViews { log: Some(log.into()), before_us }))
    }
    fn replica(&self, request: Request) -> StoreFuture<Response> {
        let is_read = matches!(request, Request::Outbox(..) | Request::Export(..));
        let call = Call::Replica(crate::wire::replica::encode_request(request));
        if is_read { self.get(call) } else { self.put(call) }
    }
}

/// Never exclusive, because other nodes use the same store.
impl Claims for RemoteStore {
    fn read(&self, partition: u16) -> BoxFuture<'static, Result<Vec<(Slot, SlotRow)>, ClaimsError>> {
        let rows = self.call(Call::Claims(StoreGetClaims { partition: partition.into() }));
        rows.map(|rows| rows.map_err(claims_error)).boxed()
    }
    fn claim(&self, claims: Vec<Claim>) -> BoxFuture<'static, Result<Vec<ClaimOutcome>, ClaimsError>> {
        claims.iter().for_each(Claim::assert_rising);
        let requested = claims.len();
        let claims = claims.into_iter().map(claim_message).collect();
        let outcomes = self.call(Call::Claim(StoreClaim { claims }));
        async move { check_row_count(requested, outcomes.await?) }
            .map(|rows| rows.map_err(claims_error))
            .boxed()
    }
    fn layout(&self) -> BoxFuture<'static, Result<LayoutRow, ClaimsError>> {
        self.call(Call::Layout(StoreGetLayout {})).map(|row| row.map_err(claims_error)).boxed()
    }
    fn replace_layout(&self, row: LayoutRow) -> BoxFuture<'static, Result<bool, ClaimsError>> {
        let outcome = self.call::<StoreLayoutReplaced>(Call::ReplaceLayout(row));
        outcome.map(|outcome| Ok(outcome.map_err(claims_error)?.is_replaced)).boxed()
    }
    fn enrol(&self, change: MembershipChange) -> BoxFuture<'static, Result<BTreeSet<NodeId>, ClaimsError>> {
        let members = self.call(Call::Enrol(enrolment_message(change)));
        members.map(|members| members.map_err(claims_error)).boxed()
    }
}

fn claims_error(failure: CallFailure) -> ClaimsError {
    ClaimsError(failure.to_string())
}

#[cfg(test)]
mod tests;
