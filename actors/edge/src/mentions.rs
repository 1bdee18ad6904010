//! Finds a user's unread mentions. The inbox has those of names, groups and keywords. The newest events of the user's
//! log add the mentions by name that the inbox does not have yet.

use actors_context::Context;
use actors_conversations::unread::Unread;
use actors_model::login::Login;
use actors_model::unread::counts_in_conversation;
use actors_model::user_log::reference::Role;
use actors_notifications::inbox::references::{self, References};
use actors_notifications::inbox::{is_addressed, mentions_everyone};
use actors_store::{LogId, READ_ROWS_MAX, StoreError};
use proto::id::ConversationId;
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::{Head, MessageRow};
use std::collections::{BTreeMap, BTreeSet};

/// Number of the newest events that are searched.
const EVENTS_MAX: u64 = READ_ROWS_MAX as u64;
/// Maximum number of a conversation's mentions that are looked up one by one. Older ones count unchecked.
const LOOKUPS_MAX: usize = 10;

/// The times of the messages that mention the user, by conversation id.
pub(crate) type Mentions = BTreeMap<String, BTreeSet<Micros>>;

/// Reads the recent mentions, given the tail of the user's log. Some may be read or deleted.
pub(crate) async fn recent(
    context: &Context,
    log: &LogId,
    tail: u64,
    references: &References,
) -> Result<Mentions, StoreError> {
    let mut mentions = Mentions::new();
    let mut after = tail.saturating_sub(EVENTS_MAX);
    for mention in references.newest(Role::Mention) {
        mentions.entry(mention.channel).or_default().insert(mention.target_us);
    }
    while after < tail {
        let page = context.store.log(log, after, (tail - after) as usize).await?;
        after = page.events.last().map_or(tail, |last| last.seq);
        for event in page.events {
            if let Some(Body::Mentioned(mention)) = event.body {
                mentions.entry(mention.channel).or_default().insert(mention.target_us);
            }
        }
    }
    Ok(mentions)
}

/// Counts the unread messages of one conversation whose present text mentions the user.
pub(crate) struct Counter<'a> {
    pub(crate) context: &'a Context,
    pub(crate) login: &'a Login,
    pub(crate) channel: &'a ConversationId,
    pub(crate) log: &'a LogId,
    pub(crate) unread: &'a Unread,
}

impl Counter<'_> {
    /// Returns those of the mentions by name, group or keyword that count, oldest first.
    pub(crate) async fn personal(&self, all: &BTreeSet<Micros>) -> Result<Vec<Micros>, StoreError> {
        let mut kept = Vec::new();
        let mut lookups = 0..LOOKUPS_MAX;
        for &us in all.range(self.unread.mark.us + 1..).rev() {
            let counts = match (self.listed(us), self.unread.shows(us)) {
                (Some(row), _) => self.is_personal(row).await?,
                (None, Some(is_shown)) => is_shown,
                (None, None) if lookups.next().is_none() => true,
                (None, None) => self.is_personal(&self.look_up(us).await?).await?,
            };
            if counts {
                kept.push(us);
            }
        }
        kept.reverse();
        Ok(kept)
    }

    /// Returns the running count of mentions of everyone, less those that count. A message that is also among the
    /// `personal` mentions counts only there.
    pub(crate) async fn read_broadcasts(&self, head: &Head, personal: &[Micros]) -> Result<u64, StoreError> {
        let Unread { mark, newest, is_partial, .. } = self.unread;
        if head.broadcast <= mark.broadcast {
            return Ok(mark.broadcast);
        }

        let counts =
            |row: &MessageRow| self.is_news(row) && mentions_everyone(row) && !personal.contains(&row.us);
        if !is_partial {
            let mut read = head.broadcast;
            let mut lookups = 0..LOOKUPS_MAX;
            for row in newest {
                if counts(row)
                    && (row.edited_us == 0 || lookups.next().is_none() || self.was_broadcast(row).await?)
                {
                    read = read.saturating_sub(1);
                }
            }
            return Ok(read.max(mark.broadcast));
        }

        // Too many messages are unread to read them all. Beyond the page, the first mention that counts ends the check.
        let mut read = mark.broadcast;
        for one in references::broadcasts(self.context, self.log).await? {
            match self.listed(one.at_us) {
                Some(row) => read += u64::from(!counts(row)),
                None if one.at_us <= mark.us || counts(&self.look_up(one.at_us).await?) => break,
                None => read += 1,
            }
        }
        Ok(read.min(head.broadcast))
    }

    fn listed(&self, us: Micros) -> Option<&MessageRow> {
        self.unread.newest.iter().find(|row| row.us == us)
    }

    /// Returns an empty row, which is never unread, for a message that does not count in the conversation.
    async fn look_up(&self, us: Micros) -> Result<MessageRow, StoreError> {
        let row = self.context.store.message(self.log, us).await?;
        Ok(row.filter(counts_in_conversation).unwrap_or_default())
    }

    fn is_news(&self, row: &MessageRow) -> bool {
        self.unread.position.is_unread(row) && !self.unread.position.is_own(row)
    }

    async fn is_personal(&self, row: &MessageRow) -> Result<bool, StoreError> {
        Ok(self.is_news(row)
            && (row.edited_us == 0 || is_addressed(self.context, self.login, self.channel, row).await?))
    }

    /// Returns whether a message mentioned everyone when it was posted. An edit cannot add such a mention.
    async fn was_broadcast(&self, row: &MessageRow) -> Result<bool, StoreError> {
        let events = self.context.store.log(self.log, row.seq.saturating_sub(2), 2).await?.events;
        Ok(
            !matches!(&events[..], [before, post] if post.seq == row.seq && post.broadcast == before.broadcast),
        )
    }
}
