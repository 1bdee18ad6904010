//! Checks a queued message against the present: it must exist, be unread, and still concern a user who may read it.

use super::facts::{self, FactReader};
use super::inbox::references::References;
use super::prefs::Prefs;
use super::seen::{Seen, precedes_join};
use super::threads;
use actors_context::Context;
use actors_model::access::{Actor, InConversation, Place};
use actors_store::{LogId, StoreError};
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::{ConversationRow, MarkRow, MessageKind, MessageRow, QueuedMessage};
use std::collections::BTreeMap;

/// A message that is to be sent, with its current text.
pub(super) struct Unread {
    pub(super) channel: ConversationId,
    /// The conversation's name, or `None` for a direct one.
    pub(super) channel_name: Option<String>,
    pub(super) row: MessageRow,
    pub(super) rings: bool,
}

/// The result of a check. The error is the metric label of the reason why the message is not sent.
pub(super) type Verdict = Result<Unread, &'static str>;

/// Checks the messages of one user.
pub(super) struct Checker<'a> {
    context: &'a Context,
    workspace: &'a WorkspaceId,
    user: &'a UserId,
    prefs: &'a Prefs,
    marks: BTreeMap<ConversationId, MarkRow>,
    references: References,
    seen: Seen<'a>,
    /// The conversations that were checked. `None` means that the user is not a member.
    conversations: BTreeMap<ConversationId, Option<Membership>>,
}

/// A conversation of which the user is a member.
struct Membership {
    conversation: ConversationRow,
    joined_seq: u64,
    reader: FactReader,
}

impl<'a> Checker<'a> {
    pub(super) async fn new(
        context: &'a Context,
        workspace: &'a WorkspaceId,
        user: &'a UserId,
        prefs: &'a Prefs,
    ) -> Result<Self, StoreError> {
        let marks = context.store.marks(workspace, user).await?.into_iter().collect();
        let references = References::read(context, workspace, user).await?;
        let seen = Seen::new(context, context.views().uncached(), user);
        Ok(Self { context, workspace, user, prefs, marks, references, seen, conversations: BTreeMap::new() })
    }

    pub(super) async fn check(&mut self, queued: &QueuedMessage) -> Result<Verdict, StoreError> {
        let Ok(channel) = ConversationId::parse(&queued.channel) else { return Ok(Err("deleted")) };
        let context = self.context;
        let log = Context::conversation(self.workspace, &channel);
        let row = context.store.message(&log, queued.us).await?;
        let Some(row) = row.filter(|row| row.kind() != MessageKind::Tombstone) else {
            return Ok(Err("deleted"));
        };

        let mark = self.marks.get(&channel).copied();
        if self.is_read(&log, mark.map_or(0, |mark| mark.us), &row).await? {
            return Ok(Err("read"));
        }

        if !self.conversations.contains_key(&channel) {
            let member = context.store.member(&log, self.user).await?;
            let is_member = member.is_some();
            let joined_seq = member.map_or(0, |member| member.seq);
            let may =
                |row: &_| Actor::MEMBER.may_in(Place::new(row, is_member), InConversation::Attend).is_ok();
            let found = context.store.conversation(self.workspace, &channel).await?.filter(may);
            let reader = FactReader::new(&log, &channel, found.as_ref().is_some_and(facts::is_direct));
            self.conversations.insert(
                channel.clone(),
                found.map(|conversation| Membership { conversation, joined_seq, reader }),
            );
        }

        let Some(Some(Membership { conversation, joined_seq, reader })) =
            self.conversations.get_mut(&channel)
        else {
            return Ok(Err("no_access"));
        };
        if precedes_join(&row, *joined_seq, mark.as_ref()) {
            return Ok(Err("read"));
        }

        let facts = reader.read(context, &row).await?;
        if !self.prefs.wants(self.user, &facts) {
            return Ok(Err("unwanted"));
        }
        let channel_name = (!facts.is_direct).then(|| conversation.name.clone());
        Ok(Ok(Unread { channel, channel_name, row, rings: facts.rings() }))
    }

    /// A conversation's mark also covers a reply if it is at a later one, which only their thread shows.
    async fn is_read(&mut self, log: &LogId, mark_us: Micros, row: &MessageRow) -> Result<bool, StoreError> {
        let is_seen = self.seen.in_conversation(&self.references, log, mark_us, row).await?;
        if is_seen || row.thread_us == 0 {
            return Ok(is_seen);
        }
        if mark_us >= row.us {
            let marked = self.context.store.message(log, mark_us).await?;
            if marked.is_some_and(|marked| marked.thread_us == row.thread_us && !marked.reply_broadcast) {
                return Ok(true);
            }
        }
        threads::has_read(self.context, &self.references, log, row, self.user).await
    }
}
