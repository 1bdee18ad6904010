//! Serves this node's store to other nodes: decodes each call, runs it and encodes the response.
//!
//! A call that cannot be parsed, or that no store could execute, is rejected as malformed and changes nothing. It is
//! the caller's bug, so the node that holds the store does not panic.

use crate::replica::Request;
use crate::wire::replica::decode_request;
use crate::wire::{
    MalformedMessage, WireResult, after, change, claim, count_from_wire, each, enrolment, item_kind, log,
    minutes, partition, range, required, slot,
};
use crate::{ACTIVE_ROWS_MAX, ListPage, LogId, Store, StoreError, StoreFuture};
use bytes::Bytes;
use cluster::ownership::claims::{Claims, ClaimsError};
use cluster::ownership::slots::Slot;
use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use prost::Message;
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::v1::store_call::Call;
use proto::v1::store_lookup::Lookup;
use proto::v1::{
    Head, StoreAnswer, StoreCall, StoreEnrol, StoreGetLastActive, StoreRefusal, StoreRefusalKind,
    store_answer,
};
use proto::v1::{LayoutRow, MessageRow, StoreLayoutReplaced, StoreLog, StoreLookup, StoreRange};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Serves a store and its slot table to other nodes.
pub struct StoreService {
    store: Arc<dyn Store>,
    claims: Arc<dyn Claims>,
}

type ResponseFuture = BoxFuture<'static, store_answer::Answer>;

impl StoreService {
    /// Creates a service for this store and slot table.
    pub fn new(store: Arc<dyn Store>, claims: Arc<dyn Claims>) -> Self {
        Self { store, claims }
    }

    /// Handles an encoded `StoreCall` and returns an encoded `StoreAnswer`. Writes are refused unless `may_write` is
    /// set, except for entries of the audit log.
    ///
    /// The store is called before this returns, so calls keep their order. The transport limits the size of a call.
    /// Only the store's read limits bound the size of a response.
    pub fn answer(&self, call: Bytes, may_write: bool) -> BoxFuture<'static, Bytes> {
        let answer = self.dispatch(call, may_write).unwrap_or_else(|why| ready(malformed(&why)).boxed());
        answer.map(|answer| StoreAnswer { answer: Some(answer) }.encode_to_vec().into()).boxed()
    }

    fn dispatch(&self, call: Bytes, may_write: bool) -> Result<ResponseFuture, MalformedMessage> {
        let call = StoreCall::decode(call)?.call.ok_or(MalformedMessage::Missing("call"))?;
        if !may_write && is_write(&call) && !is_audit_write(&call) {
            metrics::counter!("waggle_calls_refused_total", "why" => "role").increment(1);
            tracing::warn!("refused a write from a node whose certificate lacks the channels role");
            let why = "writing to the store requires the channels role".to_owned();
            return Ok(ready(refused(StoreError::Unavailable(why))).boxed());
        }
        self.execute(call)
    }

    /// Validates a call's arguments and passes it to the store.
    fn execute(&self, call: Call) -> Result<ResponseFuture, MalformedMessage> {
        let (store, claims) = (&self.store, &self.claims);
        let (workspace, user, channel) = (WorkspaceId::parse, UserId::parse, ConversationId::parse);
        Ok(match call {
            Call::Append(append) => respond(store.append(append.try_into()?)),
            Call::RetainLog(of) => {
                respond(store.retain_log(&log(of.log)?, of.before_us, count_from_wire(of.keep)))
            }
            Call::RetainViews(of) => respond(store.retain_views(&log(of.log)?, of.before_us)),
            Call::Claim(of) => respond_to_claims(claims.claim(each(of.claims, claim)?)),
            Call::Enrol(of) => respond_to_claims(claims.enrol(enrolment(of)?)),
            Call::ReplaceLayout(row) => respond_to_claims(replace_layout(&**claims, row)),
            Call::Layout(_) => respond_to_claims(claims.layout()),
            Call::Head(of) => respond(store.head(&log(of.log)?)),
            Call::Heads(of) => respond(store.heads(each(of.logs, TryInto::try_into)?)),
            Call::Waking(of) => respond(store.waking(&log(of.log)?)),
            Call::Log(of) => respond(store.log(&log(of.log)?, of.after, count_from_wire(of.limit))),
            Call::Keys(of) => respond(store.keys(&log(of.log)?, of.bucket)),
            Call::Directory(of) => respond(store.directory(&log(of.log)?, count_from_wire(of.limit))),
            Call::Due(of) => respond(store.due(&log(of.log)?)),
            Call::AllDue(of) => respond(store.all_due(log_after(of.after)?, count_from_wire(of.limit))),
            Call::Replica(request) => respond(store.replica(decode_request(&request)?)),
            Call::Active(of) => respond(store.active(slot(of.slot)?, of.minute)),
            Call::LastActive(of) => respond(last_active(&**store, of)?),
            Call::Claims(of) => respond_to_claims(claims.read(partition(of.partition)?)),

            Call::Messages(of) => respond(messages(&**store, &log(of.log)?, None, of.range)?),
            Call::Thread(of) => respond(messages(&**store, &log(of.log)?, Some(of.parent_us), of.range)?),
            Call::Message(of) => respond(store.message(&log(of.log)?, of.us)),
            Call::Reactions(of) => respond(store.reactions(&log(of.log)?, of.from_us, of.to_us)),
            Call::Reaction(of) => respond(store.reaction(&log(of.log)?, of.us, &of.name, &user(&of.user)?)),
            Call::Member(of) => respond(store.member(&log(of.log)?, &user(&of.user)?)),
            Call::Memberships(of) => {
                let channels = each(of.channels, |id| Ok(channel(&id)?))?;
                respond(store.memberships(&workspace(&of.workspace)?, &user(&of.user)?, channels))
            }
            Call::Members(of) => {
                respond(store.members(&log(of.log)?, after(&of.after)?, count_from_wire(of.limit)))
            }
            Call::Joined(of) => {
                let (workspace, user) = (workspace(&of.workspace)?, user(&of.user)?);
                respond(store.joined(&workspace, &user, after(&of.after)?, count_from_wire(of.limit)))
            }
            Call::Marks(of) => respond(store.marks(&workspace(&of.workspace)?, &user(&of.user)?)),
            Call::User(of) => respond(store.user(&workspace(&of.workspace)?, &user(&of.user)?)),
            Call::Conversation(of) => {
                respond(store.conversation(&workspace(&of.workspace)?, &channel(&of.channel)?))
            }
            Call::Users(of) => {
                respond(store.users(&workspace(&of.workspace)?, after(&of.after)?, count_from_wire(of.limit)))
            }
            Call::Conversations(of) => {
                let limit = count_from_wire(of.limit);
                respond(store.conversations(&workspace(&of.workspace)?, after(&of.after)?, limit))
            }
            Call::Workspaces(_) => respond(store.workspaces()),
            Call::Lookup(of) => look_up(store.clone(), of)?,
            Call::Token(of) => respond(store.token(&of.hash)),
            Call::Tokens(of) => respond(store.tokens(non_empty(of.after), count_from_wire(of.limit))),
            Call::Arrival(of) => respond_with_single(store.arrivals(vec![of.hash])),
            Call::Arrivals(of) => respond(store.arrivals(of.hashes)),
            Call::Item(of) => respond(store.item(&log(of.log)?, item_kind(of.kind)?, &of.id)),
            Call::Items(of) => {
                let (after, limit) = (non_empty(of.after), count_from_wire(of.limit));
                respond(store.items(&log(of.log)?, item_kind(of.kind)?, after, limit))
            }
        })
    }
}

/// Reads an index.
fn look_up(store: Arc<dyn Store>, call: StoreLookup) -> Result<ResponseFuture, MalformedMessage> {
    let limit = count_from_wire(call.limit);
    Ok(match required(call.lookup, "lookup")? {
        Lookup::Workspace(id) => respond(store.workspace(&WorkspaceId::parse(&id)?)),
        Lookup::WorkspacesNamed(name) => respond(store.workspaces_named(&name)),
        Lookup::WorkspacePage(id) => respond(store.workspace_page(after(&id)?, limit)),
        Lookup::WorkspaceTokens(of) => {
            let (workspace, after) = (WorkspaceId::parse(&of.workspace)?, non_empty(of.after));
            respond(async move { store.workspace_tokens(&workspace, after, limit).await }.boxed())
        }
        Lookup::DueIn(of) => {
            let (slots, until_us) = (BTreeSet::from_iter(each(of.slots, slot)?), of.until_us);
            let after = log_after(of.after)?;
            respond(async move { store.due_in(&slots, until_us, after, limit).await }.boxed())
        }
        Lookup::NewestChanges(of) => {
            respond(store.newest_changes(&BTreeSet::from_iter(each(of.slots, slot)?)))
        }
        Lookup::Changes(of) => {
            respond(store.changed_logs(&minutes(of.starts)?, of.after.map(change).transpose()?, limit))
        }
    })
}

fn log_after(log: Option<StoreLog>) -> Result<Option<LogId>, MalformedMessage> {
    log.map(LogId::try_from).transpose()
}

fn non_empty(text: String) -> Option<String> {
    (!text.is_empty()).then_some(text)
}

/// Reads a page of a thread, or of the timeline. An older version does not expect a page to end early.
fn messages(
    store: &dyn Store,
    log: &LogId,
    parent_us: Option<u64>,
    wanted: Option<StoreRange>,
) -> Result<StoreFuture<Vec<MessageRow>>, MalformedMessage> {
    let (is_bounded, range) = (wanted.is_some_and(|wanted| wanted.is_bounded), range(wanted)?);
    Ok(match parent_us {
        _ if is_bounded => store.message_page(log, parent_us.unwrap_or(0), range),
        Some(parent_us) => store.thread(log, parent_us, range),
        None => store.messages(log, range),
    })
}

fn last_active(
    store: &dyn Store,
    of: StoreGetLastActive,
) -> Result<StoreFuture<ListPage<LogId, Head>>, MalformedMessage> {
    let after = log_after(of.after)?;
    // An older version sends no limit and no slots, which requests all channels in all slots.
    let limit = if of.limit == 0 { ACTIVE_ROWS_MAX } else { count_from_wire(of.limit) };
    let slots = match of.slots.is_empty() {
        true => Slot::all().collect(),
        false => of.slots.into_iter().map(slot).collect::<Result<_, _>>()?,
    };
    Ok(store.last_active(&slots, after, limit))
}

fn replace_layout(
    claims: &dyn Claims,
    row: LayoutRow,
) -> BoxFuture<'static, Result<StoreLayoutReplaced, ClaimsError>> {
    claims.replace_layout(row).map(|outcome| Ok(StoreLayoutReplaced { is_replaced: outcome? })).boxed()
}

/// Returns whether a call modifies the store.
fn is_write(call: &Call) -> bool {
    match call {
        Call::Enrol(StoreEnrol { joins, leaves }) => !joins.is_empty() || !leaves.is_empty(),
        Call::ReplaceLayout(_) => true,
        Call::Replica(request) => {
            !matches!(decode_request(request), Ok(Request::Outbox(..) | Request::Export(..)))
        }
        _ => matches!(call, Call::Append(_) | Call::RetainLog(_) | Call::RetainViews(_) | Call::Claim(_)),
    }
}

fn is_audit_write(call: &Call) -> bool {
    if let Call::Replica(request) = call
        && let Ok(Request::DropOutbox(logs)) = decode_request(request)
    {
        return logs.iter().all(|(log, _)| log.workspace.as_str() == crate::audit_log::WORKSPACE);
    }
    let Call::Append(append) = call else { return false };
    append.clone().try_into().is_ok_and(|append| crate::audit_log::is_only_entries(&append))
}

fn respond<T: WireResult>(result: StoreFuture<T>) -> ResponseFuture {
    result.map(|result| result.map_or_else(refused, WireResult::into_answer)).boxed()
}

fn respond_with_single<T: Send + 'static>(results: StoreFuture<Vec<Option<T>>>) -> ResponseFuture
where
    Option<T>: WireResult,
{
    respond(results.map(|results| Ok(results?.pop().flatten())).boxed())
}

/// Encodes the result of a slot-table call. Any error counts as an unknown outcome.
fn respond_to_claims<T: WireResult>(result: BoxFuture<'static, Result<T, ClaimsError>>) -> ResponseFuture {
    respond(result.map(|result| result.map_err(|ClaimsError(why)| StoreError::Unknown(why))).boxed())
}

fn refused(error: StoreError) -> store_answer::Answer {
    let (kind, text) = match error {
        StoreError::Unknown(why) => (StoreRefusalKind::UnknownOutcome, why),
        StoreError::Full(why) => (StoreRefusalKind::Full, why),
        StoreError::Damaged(what) => (StoreRefusalKind::Damaged, what),
        StoreError::Busy => (StoreRefusalKind::Busy, error.to_string()),
        StoreError::Unavailable(why) => (StoreRefusalKind::Unavailable, why),
    };
    store_answer::Answer::Refusal(StoreRefusal { kind: kind.into(), text })
}

fn malformed(why: &MalformedMessage) -> store_answer::Answer {
    let kind = StoreRefusalKind::Malformed.into();
    store_answer::Answer::Refusal(StoreRefusal { kind, text: why.to_string() })
}

#[cfg(test)]
mod tests;
