//! Everything that the web client shows before its socket is open, in one response.

use crate::mentions::{self, Mentions};
use actors_api::{ApiResult, Call, conversations, emoji, items, membership, prefs};
use actors_channel::channel::load;
use actors_services::context::Context;
use actors_slack::failure::Failure;
use actors_slack::json::{self, Object};
use actors_store::{LogId, MessageRange, READ_ROWS_MAX};
use futures::future::try_join;
use futures::stream::{self, StreamExt, TryStreamExt};
use proto::id::{ConversationId, UserId};
use proto::ts;
use proto::v1::item_row::What;
use proto::v1::{ConversationKind, Head, ItemKind, MarkRow};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Number of users that are listed, not counting the caller and the people in the caller's direct conversations.
const USERS_MAX: usize = 500;
/// Maximum number of members of a direct conversation.
const DIRECT_MEMBERS_MAX: usize = 9;
/// Number of conversations or users that are read concurrently.
const CONCURRENT_READS: usize = 32;

/// One of the caller's conversations.
struct Entry {
    id: ConversationId,
    fields: Object,
    /// The members of a direct conversation. Empty for a channel.
    members: Vec<UserId>,
    head: Head,
    read: MarkRow,
}

impl Entry {
    fn unread(&self) -> u64 {
        self.head.countable.saturating_sub(self.read.countable)
    }

    fn into_json(self, mentions: &Mentions) -> Value {
        let (unread, Self { id, mut fields, members, head, read }) = (self.unread(), self);
        let all = mentions.get(id.as_str()).into_iter().flatten();
        let mentions: Vec<_> = all.filter(|us| unread > 0 && **us > read.us).collect();
        let addressed = mentions.len() as u64 + head.broadcast.saturating_sub(read.broadcast);
        fields.extend(json::object(json!({
            "seq": head.tail, "countable": head.countable, "broadcast": head.broadcast, "latest_us": head.last_us,
            "last_read": ts::format(read.us), "read_us": read.us,
            "read_countable": read.countable, "read_broadcast": read.broadcast,
            "unread_count": unread, "mentions": mentions,
            "mention_count": if members.is_empty() { addressed.min(unread) } else { unread },
        })));
        fields.into()
    }
}

/// Reads the first screen. The cursors are read first, so a client that resumes from them misses no change.
pub(crate) async fn read(call: &Call) -> ApiResult {
    let logs = vec![Context::user(call.workspace(), call.user()), Context::workspace(call.workspace())];
    let heads = call.context.store.heads(logs.clone()).await?;
    let tails: Vec<u64> = heads.into_iter().map(|head| head.map_or(0, |head| head.tail)).collect();
    let cursor = |(log, seq): (&LogId, &u64)| json!({ "channel": log.channel.to_string(), "seq": seq });
    let cursors: Vec<Value> = logs.iter().zip(&tails).map(cursor).collect();
    let entries = entries(call).await?;
    let mentions = match entries.iter().filter(|entry| entry.unread() > 0).map(|entry| entry.read.us).min() {
        Some(since_us) => mentions::since(call, tails[0], since_us).await?,
        None => Mentions::new(),
    };
    let partners = entries.iter().flat_map(|entry| entry.members.iter().cloned()).collect();
    let mut answer = users(call, partners).await?;
    let conversations: Vec<Value> = entries.into_iter().map(|entry| entry.into_json(&mentions)).collect();
    let emoji = emoji::list(call).await?.remove("emoji");
    let (prefs, views) = try_join(prefs::all(call), open_modals(call)).await?;
    answer.extend(json::object(json!({
        "cursors": cursors, "conversations": conversations, "emoji": emoji, "prefs": prefs, "views": views,
    })));
    Ok(answer)
}

async fn entries(call: &Call) -> Result<Vec<Entry>, Failure> {
    let (store, workspace, user) = (&call.context.store, call.workspace(), call.user());
    let joined = load::all_pages(|after| store.joined(workspace, user, after, READ_ROWS_MAX));
    let (joined, marks) = try_join(joined, store.marks(workspace, user)).await?;
    let marks: BTreeMap<_, _> = marks.into_iter().collect();
    let mut reads = Vec::new();
    for (id, row) in joined.into_iter().filter(|(_, row)| !row.left) {
        // A mark from an earlier membership does not count.
        let mark = marks.get(&id).copied().filter(|mark| mark.seq >= row.seq);
        reads.push(Box::pin(entry(call, id, row.seq, mark)));
    }
    let entries: Vec<_> = stream::iter(reads).buffered(CONCURRENT_READS).try_collect().await?;
    Ok(entries.into_iter().flatten().collect())
}

async fn entry(
    call: &Call,
    id: ConversationId,
    joined_seq: u64,
    mark: Option<MarkRow>,
) -> Result<Option<Entry>, Failure> {
    let (store, log) = (&call.context.store, call.log(&id));
    // The head is read before the conversation's row, for the same reason as the cursors.
    let head = store.head(&log).await?.map(|(_, head)| head).unwrap_or_default();
    let Some(visible) = call.visible(id.clone()).await?.filter(|visible| visible.member) else {
        return Ok(None);
    };
    let mut fields = conversations::conversation_json(call, &visible).await?;
    let mut members = Vec::new();
    if matches!(visible.row.kind(), ConversationKind::Im | ConversationKind::Mpim) {
        let listed = store.members(&log, None, DIRECT_MEMBERS_MAX).await?;
        members.extend(listed.rows.into_iter().map(|(user, _)| user));
        fields.insert("members".into(), members.iter().map(UserId::as_str).collect());
        fields.insert("is_open".into(), membership::is_open(call, &visible).await?.into());
    }
    let read = match mark {
        Some(mark) => mark,
        None => mark_at_join(call, &log, joined_seq).await?,
    };
    let read = skip_if_nothing_to_read(call, &log, &head, read).await?;
    Ok(Some(Entry { id, fields, members, head, read }))
}

/// Moves a mark to the head if the messages after it were deleted, or if the newest one is the caller's own.
async fn skip_if_nothing_to_read(
    call: &Call,
    log: &LogId,
    head: &Head,
    mark: MarkRow,
) -> Result<MarkRow, Failure> {
    if head.countable <= mark.countable {
        return Ok(mark);
    }
    let range = MessageRange { from_us: mark.us + 1, to_us: head.last_us, newest_first: true, limit: 1 };
    let us = match call.context.store.messages(log, range).await?.pop() {
        Some(newest) if newest.sender != call.user().as_str() => return Ok(mark),
        newest => newest.map_or(mark.us, |own| own.us),
    };
    Ok(MarkRow { us, seq: head.tail, countable: head.countable, broadcast: head.broadcast })
}

/// Returns a mark at the user's join, because earlier messages do not count as unread.
async fn mark_at_join(call: &Call, log: &LogId, seq: u64) -> Result<MarkRow, Failure> {
    let join = call.context.store.log(log, seq.saturating_sub(1), 1).await?.events.pop().unwrap_or_default();
    Ok(MarkRow { us: join.us, seq: join.seq, countable: join.countable, broadcast: join.broadcast })
}

async fn users(call: &Call, mut needed: BTreeSet<UserId>) -> ApiResult {
    let (store, workspace) = (&call.context.store, call.workspace());
    let mut listed = store.users(workspace, None, USERS_MAX).await?;
    needed.insert(call.user().clone());
    for (id, _) in &listed.rows {
        needed.remove(id);
    }
    let reads: Vec<_> = needed.iter().map(|id| store.user(workspace, id)).collect();
    let rows: Vec<_> = stream::iter(reads).buffered(CONCURRENT_READS).try_collect().await?;
    listed.rows.extend(needed.into_iter().zip(rows).filter_map(|(id, row)| Some((id, row?))));
    let viewer = call.viewer();
    let users: Vec<_> = listed.rows.iter().map(|(id, row)| json::user(workspace, id, row, viewer)).collect();
    Ok(json::object(json!({ "users": users, "users_complete": !listed.more })))
}

async fn open_modals(call: &Call) -> Result<Vec<Object>, Failure> {
    let mut rows = items::all(call, &Context::user(call.workspace(), call.user()), ItemKind::View).await?;
    rows.sort_by_key(|(_, row)| row.created_us);
    let views = rows.into_iter().filter_map(|(id, row)| match row.what {
        Some(What::View(view)) if id.starts_with('V') => {
            Some(json::view_without_app(call.workspace(), &id, &view))
        }
        _ => None,
    });
    Ok(views.filter(|view| view.get("type").is_some_and(|kind| kind == "modal")).collect())
}
