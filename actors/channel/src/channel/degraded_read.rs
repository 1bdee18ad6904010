//! Degraded reads: serves a conversation's events from the owner's memory when a member's gateway cannot reach the
//! store. The owner also checks membership, which the gateway then cannot do. These reads never use the store.

use super::log::LogWriter;
use super::recent::RecentEvents;
use super::replay::Replay;
use super::{ActiveChannel, HotState};
use crate::mailbox_limiter::Permit;
use actors_model::aggregate::Aggregate;
use actors_store::StoreError;
use proto::code;
use proto::id::UserId;
use proto::refusal::Refusal;
use proto::v1::Event;
use proto::v1::event::Body;
use tokio::sync::oneshot;

/// The events that a member may see, or the reason for refusing the read.
pub type DegradedReadResult = Result<Replay, Refusal>;

/// A request for a degraded read.
pub struct DegradedRead {
    /// The user who requests the events.
    pub user: UserId,
    /// The seq after which to start.
    pub after: u64,
    /// Maximum number of events.
    pub limit: usize,
    /// The reply channel.
    pub reply: oneshot::Sender<Result<DegradedReadResult, StoreError>>,
    /// The mailbox permit.
    pub place: Permit,
}

/// A log's in-memory state when an append failed to reach the store. It serves reads until the log is reloaded.
pub(crate) struct FallbackState {
    subject: Aggregate,
    /// Events that were applied to the aggregate but are not in the store.
    unwritten: Vec<Event>,
    recent: RecentEvents,
    tail: u64,
}

impl FallbackState {
    /// Returns the last durable seq.
    pub(super) fn tail(&self) -> u64 {
        self.tail
    }
    /// Returns events from memory, or `None` if that needs a store read.
    pub(super) fn replay(&self, after: u64, limit: usize) -> Option<Replay> {
        replay(&self.recent, self.tail, after, limit)
    }
}

impl ActiveChannel {
    /// Discards the in-memory state and returns its log. If `reason` is an unreachable store, retains the state as a
    /// fallback for reads.
    pub(super) fn unload(&mut self, reason: Option<&StoreError>) -> Option<LogWriter> {
        let HotState { log, aggregate, .. } = self.hot.take()?;
        if !cluster::planted!(RecentKeptOnReload) {
            let recent = std::mem::replace(&mut self.recent, self.args.new_recent_events());
            let unwritten = log.unwritten().cloned().collect();
            let tail = log.durable();
            let is_unreached = matches!(reason, Some(StoreError::Unavailable(_)));
            self.fallback =
                is_unreached.then_some(FallbackState { subject: aggregate, unwritten, recent, tail });
        }
        Some(log)
    }

    /// Serves a member's read from memory.
    pub(super) fn degraded_read(&self, recall: DegradedRead) {
        let DegradedRead { user, after, limit, reply, place: _permit } = recall;
        let aggregate =
            self.hot.as_ref().map(|hot| &hot.aggregate).or(self.fallback.as_ref().map(|past| &past.subject));
        if matches!(aggregate, Some(Aggregate::Conversation(conversation)) if !conversation.knows(&user)) {
            let unknown =
                Refusal::OutOfReach("the channel's owner does not have this membership in memory".into());
            let _ = reply.send(Ok(Err(unknown)));
            return;
        }

        let recalled = match (&self.hot, &self.fallback) {
            (Some(HotState { log, aggregate, .. }), _) => {
                let since = visible_after(&user, aggregate, log.unwritten(), &self.recent);
                since.map(|since| replay(&self.recent, log.durable(), after.max(since), limit))
            }
            (None, Some(past)) => {
                let since = visible_after(&user, &past.subject, past.unwritten.iter(), &past.recent);
                since.map(|since| past.replay(after.max(since), limit))
            }
            (None, None) => Some(None),
        };

        let forgotten =
            || Refusal::OutOfReach("the channel's owner does not have these events in memory".into());
        let recalled = recalled.ok_or(Refusal::Named(code::NOT_IN_CHANNEL));
        let _ = reply.send(Ok(recalled.and_then(|replay| replay.ok_or_else(forgotten))));
    }
}

/// Returns events from memory. If there are any, this owner has written, so no previous owner's event can follow.
fn replay(recent: &RecentEvents, tail: u64, after: u64, limit: usize) -> Option<Replay> {
    let events = recent.after(after, limit)?;
    Some(Replay { events, first: 1, tail, stale_since: None })
}

/// Returns the seq after which a user may see the events in memory, or `None` if the durable log does not make the user
/// a member. `unwritten` holds the events that the aggregate has applied and the store lacks.
fn visible_after<'a>(
    user: &UserId,
    aggregate: &Aggregate,
    mut unwritten: impl Iterator<Item = &'a Event>,
    recent: &RecentEvents,
) -> Option<u64> {
    let Aggregate::Conversation(conversation) = aggregate else { return None };
    let is_member = match unwritten.find_map(|event| membership_change(event, user)) {
        Some(enters) => !enters,
        None => conversation.has(user),
    };
    let entered = recent.newest_changes_first().find(|event| membership_change(event, user) == Some(true));
    is_member.then(|| entered.map_or(0, |event| event.seq - 1))
}

/// Returns `Some(true)` if an event adds this user as a member, `Some(false)` if it removes them, and otherwise `None`.
fn membership_change(event: &Event, user: &UserId) -> Option<bool> {
    match event.body.as_ref()? {
        Body::Created(created) => {
            created.members.iter().any(|member| member == user.as_str()).then_some(true)
        }
        Body::Joined(joined) => (joined.user == user.as_str()).then_some(true),
        Body::Left(left) => (left.user == user.as_str()).then_some(false),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use actors_model::aggregate::Aggregate;
    use actors_model::command::EventContext;
    use actors_model::conversation::{Conversation, ConversationLimits};
    use actors_slack::delivery::Delivery;
    use actors_store::LogId;
    use proto::id::{ConversationId, WorkspaceId};
    use proto::v1::{Joined, Left, Posted};
    use std::sync::Arc;

    fn user(name: &str) -> UserId {
        UserId::parse(name).unwrap()
    }
    fn event(seq: u64, body: Body) -> Event {
        Event { seq, body: Some(body), ..Event::default() }
    }
    fn joined(user: &str) -> Body {
        Body::Joined(Joined { user: user.into(), ..Joined::default() })
    }
    fn left(user: &str) -> Body {
        Body::Left(Left { user: user.into(), ..Left::default() })
    }

    /// Returns a conversation with these members, and a cache of these recent events.
    fn conversation_state(members: &[&str], events: Vec<Event>) -> (Aggregate, RecentEvents) {
        let channel = ConversationId::parse("C1").unwrap();
        let log = LogId::new(WorkspaceId::parse("T1").unwrap(), channel.clone());
        let limits =
            ConversationLimits { text_chars_max: 9, json_bytes_max: 9, message_edits_max: 9, rows_max: 9 };
        let members = members.iter().map(|name| user(name)).collect();
        let mut recent = RecentEvents::new(9);
        for event in events {
            recent.push(Arc::new(Delivery::new(log.clone(), event, EventContext::default())));
        }
        (Aggregate::Conversation(Box::new(Conversation::new(channel, true, None, members, limits))), recent)
    }

    #[test]
    fn member_sees_events_from_their_last_durable_join() {
        let events = vec![
            event(5, left("UBOB")),
            event(6, Body::Posted(Posted::default())),
            event(7, joined("UBOB")),
            event(8, Body::Posted(Posted::default())),
        ];
        let (aggregate, recent) = conversation_state(&["UANN", "UBOB", "UEVE"], events);
        // Eve's join and Ann's leave did not reach the store.
        let unwritten = [event(9, joined("UEVE")), event(10, left("UANN")), event(11, joined("UANN"))];
        let since = |name| visible_after(&user(name), &aggregate, unwritten.iter(), &recent);
        assert_eq!(["UANN", "UBOB", "UEVE", "UDAN"].map(since), [Some(0), Some(6), None, None]);
        let seen = |after| replay(&recent, 8, after, 9).map(|replay| replay.events.len());
        assert_eq!([3, 4, 6, 8].map(seen), [None, Some(4), Some(2), Some(0)], "3 would need the store");
    }
}
