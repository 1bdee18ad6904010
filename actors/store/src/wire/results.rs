//! Encoding of call results. Each result type maps to one variant of the response.

use super::snapshots::{decode_activation, encode_activation};
use super::{
    MalformedMessage, change, change_message, count_from_wire, count_to_wire, each, minute_message, minutes,
    nodes, required, sixteen_bytes, slot,
};
use crate::indexes::ChangeKey;
use crate::{
    ActivationSnapshot, Appended, KeyRecord, ListPage, LogId, LogPage, LoginSnapshot, MembershipSnapshot,
    ReactionCount,
};
use cluster::node::NodeId;
use cluster::ownership::claims::ClaimOutcome;
use cluster::ownership::slots::Slot;
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::store_answer::Answer;
use proto::v1::{
    BucketRow, ConversationRow, DueRow, Head, ItemRow, JoinedRow, MarkRow, MemberRow, MessageRow, SlotRow,
    StoreAllDue, StoreAppended, StoreArrival, StoreArrivals, StoreBucket, StoreCell, StoreClaimOutcome,
    StoreClaimed, StoreConversation, StoreConversations, StoreDirectory, StoreDue, StoreFoundConversation,
    StoreFoundDue, StoreFoundHead, StoreFoundItem, StoreFoundMessage, StoreFoundToken, StoreFoundUser,
    StoreFoundWorkspace, StoreHead, StoreHeads, StoreItem, StoreItems, StoreJoined, StoreJoinedPage,
    StoreKey, StoreKeys, StoreLog, StoreLogPage, StoreLogs, StoreMark, StoreMarks, StoreMember, StoreMembers,
    StoreMembership, StoreMemberships, StoreMessages, StoreOutcome, StoreReacted, StoreReactionCount,
    StoreReactions, StoreRetained, StoreSlot, StoreSlots, StoreStay, StoreToken, StoreTokens, StoreUser,
    StoreUsers, StoreWorkspace, StoreWorkspaces, TokenRow, UserRow, WorkspaceRow,
};
use proto::v1::{LayoutRow, StoreChanges, StoreLayoutReplaced, StoreNewestChanges, StoreWorkspacePage};
use std::collections::{BTreeMap, BTreeSet};

/// A call's result, convertible to and from a response.
pub trait WireResult: Sized + Send + 'static {
    /// Wraps the result in a response.
    fn into_answer(self) -> Answer;
    /// Extracts the result from a response.
    fn from_answer(answer: Answer) -> Result<Self, MalformedMessage>;
}

/// Implements [`WireResult`]. Each entry has the form `Result = Arm: |result| its message, |message| the result;`.
macro_rules! carried {
    ($($result:ty = $arm:ident: |$value:pat_param| $write:expr, |$message:pat_param| $read:expr;)+) => {$(
        impl WireResult for $result {
            fn into_answer(self) -> Answer {
                let $value = self;
                Answer::$arm($write)
            }
            fn from_answer(answer: Answer) -> Result<Self, MalformedMessage> {
                match answer {
                    Answer::$arm($message) => $read,
                    _ => Err(MalformedMessage::OtherKind(stringify!($arm))),
                }
            }
        }
    )+};
}

carried! {
    Appended = Appended: |outcome| appended_message(outcome), |message| appended(message);
    usize = Retained:
        |dropped| StoreRetained { dropped: count_to_wire(dropped) },
        |message| Ok(count_from_wire(message.dropped));
    Vec<ClaimOutcome> = Claimed:
        |outcomes| StoreClaimed { outcomes: map_each(outcomes, claim_outcome_message) },
        |message| each(message.outcomes, claim_outcome);

    BTreeSet<NodeId> = Cell:
        |members| StoreCell { members: members.iter().map(NodeId::to_string).collect() },
        |message| nodes(&message.members);
    LayoutRow = Layout: |row| row, |row| Ok(row);
    StoreLayoutReplaced = LayoutReplaced: |outcome| outcome, |outcome| Ok(outcome);

    Option<(u32, Head)> = Head:
        |head| {
            let (bucket, head) = head.map_or((0, None), |(bucket, head)| (bucket, Some(head)));
            StoreHead { bucket, head }
        },
        |message| Ok(message.head.map(|head| (message.bucket, head)));
    Vec<Option<Head>> = Heads:
        |heads| StoreHeads { heads: map_each(heads, |head| StoreFoundHead { head }) },
        |message| Ok(map_each(message.heads, |of| of.head));
    LogPage = Page:
        |LogPage { events, first, tail }| StoreLogPage { events, first, tail },
        |StoreLogPage { events, first, tail }| Ok(LogPage { events, first, tail });
    Vec<KeyRecord> = Keys:
        |keys| StoreKeys { keys: map_each(keys, key_message) },
        |message| each(message.keys, key);
    Vec<(u32, BucketRow)> = Directory:
        |rows| StoreDirectory {
            buckets: map_each(rows, |(bucket, row)| StoreBucket { bucket, row: Some(row) }),
        },
        |message| each(message.buckets, |of| Ok((of.bucket, required(of.row, "bucket")?)));
    Vec<LogId> = Logs:
        |logs| StoreLogs { logs: logs.iter().map(Into::into).collect(), ..StoreLogs::default() },
        |message| each(message.logs, TryInto::try_into);
    ListPage<LogId, Head> = Logs:
        |ListPage { rows, more }| {
            let (logs, heads) = rows.into_iter().map(|(log, head)| (StoreLog::from(&log), head)).unzip();
            StoreLogs { logs, heads, more }
        },
        |StoreLogs { logs, heads, more }| match (logs.len(), heads.len()) {
            (asked, found) if asked != found => Err(MalformedMessage::NotAsMany { asked, found }),
            _ => Ok(ListPage {
                rows: each(logs.into_iter().zip(heads).collect(), |(log, head)| Ok((log.try_into()?, head)))?,
                more,
            }),
        };
    Vec<(Slot, SlotRow)> = Slots:
        |rows| StoreSlots {
            slots: map_each(rows, |(slot, row)| StoreSlot { slot: slot.number().into(), row: Some(row) }),
        },
        |message| each(message.slots, |of| Ok((slot(of.slot)?, required(of.row, "slot's row")?)));

    Vec<MessageRow> = Messages: |rows| StoreMessages { rows }, |message| Ok(message.rows);
    Option<MessageRow> = Message: |row| StoreFoundMessage { row }, |message| Ok(message.row);
    Vec<ReactionCount> = Reactions:
        |counts| StoreReactions { counts: map_each(counts, count_message) },
        |message| each(message.counts, count);
    bool = Reacted: |reacted| StoreReacted { reacted }, |message| Ok(message.reacted);
    Option<MemberRow> = Membership: |row| StoreMembership { row }, |message| Ok(message.row);
    Vec<Option<MemberRow>> = Memberships:
        |rows| StoreMemberships { memberships: map_each(rows, |row| StoreMembership { row }) },
        |message| Ok(map_each(message.memberships, |of| of.row));
    ListPage<UserId, MemberRow> = Members:
        |ListPage { rows, more }| StoreMembers {
            rows: map_each(rows, |(user, row)| StoreMember { user: user.to_string(), row: Some(row) }),
            more,
        },
        |StoreMembers { rows, more }| Ok(ListPage {
            rows: each(rows, |of| Ok((UserId::parse(&of.user)?, required(of.row, "member")?)))?,
            more,
        });
    ListPage<ConversationId, JoinedRow> = Joined:
        |ListPage { rows, more }| StoreJoinedPage {
            rows: map_each(rows, |(id, row)| StoreJoined { channel: id.to_string(), row: Some(row) }),
            more,
        },
        |StoreJoinedPage { rows, more }| Ok(ListPage {
            rows: each(rows, |of| Ok((ConversationId::parse(&of.channel)?, required(of.row, "join")?)))?,
            more,
        });
    Vec<(ConversationId, MarkRow)> = Marks:
        |rows| StoreMarks {
            rows: map_each(rows, |(id, row)| StoreMark { channel: id.to_string(), row: Some(row) }),
        },
        |message| each(message.rows, |of| Ok((ConversationId::parse(&of.channel)?, required(of.row, "mark")?)));
    Option<UserRow> = User: |row| StoreFoundUser { row }, |message| Ok(message.row);
    Option<ConversationRow> = Conversation: |row| StoreFoundConversation { row }, |message| Ok(message.row);
    ListPage<UserId, UserRow> = Users:
        |ListPage { rows, more }| StoreUsers {
            rows: map_each(rows, |(user, row)| StoreUser { user: user.to_string(), row: Some(row) }),
            more,
        },
        |StoreUsers { rows, more }| Ok(ListPage {
            rows: each(rows, |of| Ok((UserId::parse(&of.user)?, required(of.row, "user")?)))?,
            more,
        });
    ListPage<ConversationId, ConversationRow> = Conversations:
        |ListPage { rows, more }| StoreConversations {
            rows: map_each(rows, |(id, row)| StoreConversation { channel: id.to_string(), row: Some(row) }),
            more,
        },
        |StoreConversations { rows, more }| Ok(ListPage {
            rows: each(rows, |of| Ok((ConversationId::parse(&of.channel)?, required(of.row, "conversation")?)))?,
            more,
        });
    Vec<(WorkspaceId, WorkspaceRow)> = Workspaces:
        |rows| StoreWorkspaces {
            rows: map_each(rows, |(id, row)| StoreWorkspace { workspace: id.to_string(), row: Some(row) }),
        },
        |message| each(message.rows, |of| {
            Ok((WorkspaceId::parse(&of.workspace)?, required(of.row, "workspace")?))
        });
    ListPage<WorkspaceId, WorkspaceRow> = WorkspacePage:
        |ListPage { rows, more }| StoreWorkspacePage {
            rows: map_each(rows, |(id, row)| StoreWorkspace { workspace: id.to_string(), row: Some(row) }),
            more,
        },
        |StoreWorkspacePage { rows, more }| Ok(ListPage {
            rows: each(rows, |of| Ok((WorkspaceId::parse(&of.workspace)?, required(of.row, "workspace")?)))?,
            more,
        });
    Option<WorkspaceRow> = Workspace: |row| StoreFoundWorkspace { row }, |message| Ok(message.row);
    Option<BTreeMap<Slot, u64>> = NewestChanges:
        |newest| StoreNewestChanges {
            is_supported: newest.is_some(),
            rows: newest.into_iter().flatten().map(minute_message).collect(),
        },
        |StoreNewestChanges { rows, is_supported }| is_supported.then(|| minutes(rows)).transpose();
    ListPage<ChangeKey, LogId> = Changes:
        |ListPage { rows, more }| StoreChanges { rows: map_each(rows, change_message), more },
        |StoreChanges { rows, more }| Ok(ListPage { rows: each(rows, change)?, more });
    Option<TokenRow> = Token: |row| StoreFoundToken { row }, |message| Ok(message.row);
    ListPage<String, TokenRow> = Tokens:
        |ListPage { rows, more }| StoreTokens {
            rows: map_each(rows, |(hash, row)| StoreToken { hash, row: Some(row) }),
            more,
        },
        |StoreTokens { rows, more }| Ok(ListPage {
            rows: each(rows, |of| Ok((of.hash, required(of.row, "token")?)))?,
            more,
        });
    Option<LoginSnapshot> = Arrival:
        |arrival| arrival.map(arrival_message).unwrap_or_default(),
        |message| arrival(message);
    Vec<Option<LoginSnapshot>> = Arrivals:
        |found| StoreArrivals {
            arrivals: map_each(found, |arrival| arrival.map(arrival_message).unwrap_or_default()),
        },
        |message| each(message.arrivals, arrival);
    ActivationSnapshot = Waking: |waking| encode_activation(waking), |message| decode_activation(message);
    Option<ItemRow> = Item: |row| StoreFoundItem { row }, |message| Ok(message.row);
    DueRow = Due: |row| StoreFoundDue { row: Some(row) }, |message| Ok(message.row.unwrap_or_default());
    ListPage<LogId, Micros> = AllDue:
        |ListPage { rows, more }| StoreAllDue {
            rows: map_each(rows, |(log, at_us)| StoreDue { log: Some((&log).into()), at_us }),
            more,
        },
        |StoreAllDue { rows, more }| Ok(ListPage {
            rows: each(rows, |of| Ok((required(of.log, "log")?.try_into()?, of.at_us)))?,
            more,
        });
    ListPage<String, ItemRow> = Items:
        |ListPage { rows, more }| StoreItems {
            rows: map_each(rows, |(id, row)| StoreItem { id, row: Some(row) }),
            more,
        },
        |StoreItems { rows, more }| Ok(ListPage {
            rows: each(rows, |of| Ok((of.id, required(of.row, "item")?)))?,
            more,
        });
}

/// Maps each element of a list.
fn map_each<T, U>(parts: Vec<T>, make: impl FnMut(T) -> U) -> Vec<U> {
    parts.into_iter().map(make).collect()
}

fn appended_message(appended: Appended) -> StoreAppended {
    let (outcome, head) = match appended {
        Appended::Applied => (StoreOutcome::Applied, None),
        Appended::Already => (StoreOutcome::Already, None),
        Appended::Refused(head) => (StoreOutcome::Refused, head),
    };
    StoreAppended { outcome: outcome.into(), head }
}

fn appended(message: StoreAppended) -> Result<Appended, MalformedMessage> {
    match message.outcome() {
        StoreOutcome::Applied => Ok(Appended::Applied),
        StoreOutcome::Already => Ok(Appended::Already),
        StoreOutcome::Refused => Ok(Appended::Refused(message.head)),
        StoreOutcome::Unknown => Err(MalformedMessage::Missing("outcome of the append")),
    }
}

fn claim_outcome_message(outcome: ClaimOutcome) -> StoreClaimOutcome {
    let (outcome, row) = match outcome {
        ClaimOutcome::Applied => (StoreOutcome::Applied, None),
        ClaimOutcome::Refused(row) => (StoreOutcome::Refused, Some(row)),
    };
    StoreClaimOutcome { outcome: outcome.into(), row }
}

fn claim_outcome(message: StoreClaimOutcome) -> Result<ClaimOutcome, MalformedMessage> {
    match message.outcome() {
        StoreOutcome::Applied => Ok(ClaimOutcome::Applied),
        StoreOutcome::Refused => {
            Ok(ClaimOutcome::Refused(required(message.row, "row of the refused claim")?))
        }
        StoreOutcome::Already | StoreOutcome::Unknown => {
            Err(MalformedMessage::Missing("outcome of the claim"))
        }
    }
}

fn arrival_message(arrival: LoginSnapshot) -> StoreArrival {
    let LoginSnapshot { token, user, own, stays: ListPage { rows, more } } = arrival;
    let stay = |(id, MembershipSnapshot { since, tail }): (ConversationId, MembershipSnapshot)| StoreStay {
        channel: id.to_string(),
        since,
        tail,
    };
    StoreArrival { token: Some(token), user, own, stays: map_each(rows, stay), more }
}

fn arrival(message: StoreArrival) -> Result<Option<LoginSnapshot>, MalformedMessage> {
    let StoreArrival { token, user, own, stays, more } = message;
    let Some(token) = token else { return Ok(None) };
    let stay = |StoreStay { channel, since, tail }| {
        Ok((ConversationId::parse(&channel)?, MembershipSnapshot { since, tail }))
    };
    Ok(Some(LoginSnapshot { token, user, own, stays: ListPage { rows: each(stays, stay)?, more } }))
}

fn key_message(seen: KeyRecord) -> StoreKey {
    let KeyRecord { key, seq, us, body } = seen;
    StoreKey { key: key.to_be_bytes().to_vec(), seq, us, body }
}

fn key(message: StoreKey) -> Result<KeyRecord, MalformedMessage> {
    let StoreKey { key, seq, us, body } = message;
    Ok(KeyRecord { key: u128::from_be_bytes(sixteen_bytes(&key, "key's hash")?), seq, us, body })
}

fn count_message(count: ReactionCount) -> StoreReactionCount {
    let ReactionCount { us, name, count, users } = count;
    StoreReactionCount { us, name, count, users: map_each(users, |user| user.to_string()) }
}

fn count(message: StoreReactionCount) -> Result<ReactionCount, MalformedMessage> {
    let StoreReactionCount { us, name, count, users } = message;
    Ok(ReactionCount { us, name, count, users: each(users, |user| Ok(UserId::parse(&user)?))? })
}
