//! Lazy start: reads a user's own conversations with their counts. The cost does not depend on the workspace's size.

use crate::edge_cache::{EdgeCache, query};
use crate::mentions;
use actors_access::visibility;
use actors_channel::channel::load;
use actors_context::Context;
use actors_context::workspaces;
use actors_conversations::create_conversation::DIRECT_MEMBERS_MAX;
use actors_model::access::InConversation;
use actors_model::login::Login;
use actors_slack::json::conversation::VisibleConversation;
use actors_store::{LogId, MessageRange, READ_ROWS_MAX, StoreError};
use futures::future::try_join;
use futures::stream::{self, StreamExt, TryStreamExt};
use proto::id::{ConversationId, UserId};
use proto::ts::Micros;
use proto::v1::{ConversationKind, FirstScreen, Head, MarkRow, OwnConversation, UserRow};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of conversations on a page of the native first screen.
pub const CONVERSATIONS_MAX: usize = 100;
/// Maximum number of people from direct conversations whose profiles come with a first screen.
pub const PARTNERS_MAX: usize = 24;
/// Number of conversations or users that are read concurrently.
const CONCURRENT_READS: usize = 32;

/// One of the user's conversations.
pub struct Entry {
    /// The conversation.
    pub conversation: VisibleConversation,
    /// The members of a direct conversation. Empty for a channel.
    pub members: Vec<UserId>,
    /// The head of the conversation's log.
    pub head: Head,
    /// The user's read position.
    pub read: MarkRow,
    /// The times of the unread messages that mention the user by name.
    pub mentions: Vec<Micros>,
}

impl Entry {
    /// Returns the number of unread messages.
    pub fn unread(&self) -> u64 {
        self.head.countable.saturating_sub(self.read.countable)
    }

    /// Returns the number of unread messages that address the user. In a direct conversation, all of them do.
    pub fn mention_count(&self) -> u64 {
        let addressed = self.mentions.len() as u64 + self.head.broadcast.saturating_sub(self.read.broadcast);
        if self.members.is_empty() { addressed.min(self.unread()) } else { self.unread() }
    }

    fn into_native(self) -> OwnConversation {
        OwnConversation {
            members: self.members.iter().map(UserId::to_string).collect(),
            seq: self.head.tail,
            read_us: self.read.us,
            unread: self.unread(),
            mentions: self.mention_count(),
            channel: Some(query::describe_channel(self.conversation)),
        }
    }
}

/// Reads a page of the first screen for a native client, and starts to load the workspace into the edge cache.
pub async fn native(context: &Context, login: &Login, after: &str) -> Result<FirstScreen, StoreError> {
    let own_tail = load::tail(&*context.store, &Context::user(&login.workspace, &login.user)).await?;
    let (entries, next) = entries(context, login, own_tail, (after, CONVERSATIONS_MAX)).await?;
    let (people, workspace) =
        try_join(people(context, login, &entries), workspaces::row(context, &login.workspace)).await?;
    let viewer = query::viewer(login, context.host.now_us());
    EdgeCache::of(context).preload(&login.workspace);
    Ok(FirstScreen {
        workspace_name: workspace.unwrap_or_default().name,
        users: people.iter().map(|(id, row)| query::describe_user((id, row), viewer)).collect(),
        conversations: entries.into_iter().map(Entry::into_native).collect(),
        next: next.map(|id| id.to_string()).unwrap_or_default(),
    })
}

/// Reads the user, and up to [`PARTNERS_MAX`] people from the most recently active direct conversations.
pub async fn people(
    context: &Context,
    login: &Login,
    entries: &[Entry],
) -> Result<Vec<(UserId, UserRow)>, StoreError> {
    let mut recent: Vec<&Entry> = entries.iter().collect();
    recent.sort_by_key(|entry| std::cmp::Reverse(entry.head.last_us));
    let (mut seen, mut ids) = (BTreeSet::from([&login.user]), vec![login.user.clone()]);
    let partners = recent.into_iter().flat_map(|entry| &entry.members);
    ids.extend(partners.filter(|id| seen.insert(*id)).take(PARTNERS_MAX).cloned());
    let reads: Vec<_> = ids.iter().map(|id| context.store.user(&login.workspace, id)).collect();
    let rows = futures::future::try_join_all(reads).await?;
    Ok(ids.into_iter().zip(rows).filter_map(|(id, row)| Some((id, row?))).collect())
}

/// Reads up to `limit` conversations whose ids follow `after`, and the `after` of the next page if there is one.
/// Mentions are counted up to `own_tail` in the user's log.
pub async fn entries(
    context: &Context,
    login: &Login,
    own_tail: u64,
    (after, limit): (&str, usize),
) -> Result<(Vec<Entry>, Option<ConversationId>), StoreError> {
    let (store, workspace, user) = (&context.store, &login.workspace, &login.user);
    let joined = load::all_pages(|after| store.joined(workspace, user, after, READ_ROWS_MAX));
    let (mut joined, marks) = try_join(joined, store.marks(workspace, user)).await?;
    joined.retain(|(id, row)| !row.left && id.as_str() > after);
    let has_more = joined.len() > limit;
    joined.truncate(limit);
    let next = joined.last().filter(|_| has_more).map(|(id, _)| id.clone());
    let marks: BTreeMap<_, _> = marks.into_iter().collect();
    let mut reads = Vec::new();
    for (id, row) in joined {
        // A mark from an earlier membership does not count.
        let mark = marks.get(&id).copied().filter(|mark| mark.seq >= row.seq);
        reads.push(Box::pin(entry(context, login, id, row.seq, mark)));
    }
    let entries: Vec<_> = stream::iter(reads).buffered(CONCURRENT_READS).try_collect().await?;
    let mut entries: Vec<Entry> = entries.into_iter().flatten().collect();
    let since_us = entries.iter().filter(|entry| entry.unread() > 0).map(|entry| entry.read.us).min();
    if let Some(since_us) = since_us {
        let mentions = mentions::since(context, &Context::user(workspace, user), own_tail, since_us).await?;
        for entry in entries.iter_mut().filter(|entry| entry.unread() > 0) {
            let all = mentions.get(entry.conversation.id.as_str()).into_iter().flatten();
            entry.mentions = all.copied().filter(|us| *us > entry.read.us).collect();
        }
    }
    Ok((entries, next))
}

async fn entry(
    context: &Context,
    login: &Login,
    id: ConversationId,
    joined_seq: u64,
    mark: Option<MarkRow>,
) -> Result<Option<Entry>, StoreError> {
    let (store, log) = (&context.store, Context::conversation(&login.workspace, &id));
    // The head is read before the conversation's row, so a client that resumes from it misses no change.
    let head = store.head(&log).await?.map(|(_, head)| head).unwrap_or_default();
    let Some(conversation) = visibility::allowing(context, login, id, InConversation::Attend).await? else {
        return Ok(None);
    };
    let mut members = Vec::new();
    if matches!(conversation.row.kind(), ConversationKind::Im | ConversationKind::Mpim) {
        let listed = store.members(&log, None, DIRECT_MEMBERS_MAX).await?;
        members.extend(listed.rows.into_iter().map(|(user, _)| user));
    }
    let read = match mark {
        Some(mark) => mark,
        None => mark_at_join(context, &log, joined_seq).await?,
    };
    let read = skip_if_nothing_to_read(context, &login.user, &log, &head, read).await?;
    Ok(Some(Entry { conversation, members, head, read, mentions: Vec::new() }))
}

/// Moves a mark to the head if the messages after it were deleted, or if the newest one is the user's own.
async fn skip_if_nothing_to_read(
    context: &Context,
    user: &UserId,
    log: &LogId,
    head: &Head,
    mark: MarkRow,
) -> Result<MarkRow, StoreError> {
    if head.countable <= mark.countable {
        return Ok(mark);
    }
    let range = MessageRange { from_us: mark.us + 1, to_us: head.last_us, newest_first: true, limit: 1 };
    let us = match context.store.messages(log, range).await?.pop() {
        Some(newest) if newest.sender != user.as_str() => return Ok(mark),
        newest => newest.map_or(mark.us, |own| own.us),
    };
    Ok(MarkRow { us, seq: head.tail, countable: head.countable, broadcast: head.broadcast })
}

/// Returns a mark at the user's join, because earlier messages do not count as unread.
async fn mark_at_join(context: &Context, log: &LogId, seq: u64) -> Result<MarkRow, StoreError> {
    let join = context.store.log(log, seq.saturating_sub(1), 1).await?.events.pop().unwrap_or_default();
    Ok(MarkRow { us: join.us, seq: join.seq, countable: join.countable, broadcast: join.broadcast })
}
