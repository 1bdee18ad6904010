//! Applies [the unread rule](actors_model::unread) to single messages, for activity and notifications.

use crate::inbox::references::References;
use actors_channel::views::Views;
use actors_context::Context;
use actors_model::unread::{EXAMINED_MAX, ReadPosition, counts_in_conversation};
use actors_store::{LogId, MessageRange, StoreError};
use proto::id::UserId;
use proto::ts::Micros;
use proto::v1::{MarkRow, MessageRow};
use std::collections::BTreeMap;

/// Returns whether a message counts as seen because its conversation had it before the user last joined, at
/// `joined_seq`. A mark that the user has set since then decides instead.
pub(crate) fn precedes_join(row: &MessageRow, joined_seq: u64, mark: Option<&MarkRow>) -> bool {
    counts_in_conversation(row) && row.seq < joined_seq && mark.is_none_or(|mark| mark.seq < joined_seq)
}

/// What one user has seen in conversations, for the duration of a request. It examines each range of messages once.
pub(crate) struct Seen<'a> {
    context: &'a Context,
    views: Views<'a>,
    user: &'a UserId,
    /// Each conversation's position, and the time after which its messages have been examined.
    known: BTreeMap<LogId, (ReadPosition, Micros)>,
}

impl<'a> Seen<'a> {
    pub(crate) fn new(context: &'a Context, views: Views<'a>, user: &'a UserId) -> Self {
        Self { context, views, user, known: BTreeMap::new() }
    }

    /// Returns whether the user has seen a message in its conversation, where their mark is at `mark_us`.
    pub(crate) async fn in_conversation(
        &mut self,
        references: &References,
        log: &LogId,
        mark_us: Micros,
        row: &MessageRow,
    ) -> Result<bool, StoreError> {
        if !counts_in_conversation(row) {
            return Ok(false);
        }

        let stored = || (references.in_conversation(self.user, &log.channel, mark_us), Micros::MAX);
        let (position, to_us) = self.known.entry(log.clone()).or_insert_with(stored);
        if position.read_us() < row.us && row.us < *to_us {
            // The owner's cache usually shows that the user has written nothing since, which saves the store's read.
            if self.views.authors(log, row.us, *to_us, EXAMINED_MAX).await?.contains(self.user.as_str()) {
                let range = MessageRange {
                    from_us: row.us + 1,
                    to_us: *to_us,
                    newest_first: true,
                    limit: EXAMINED_MAX,
                };
                let mut later = self.context.store.message_page(log, 0, range).await?;
                later.retain(counts_in_conversation);
                position.advance(&later);
            }
            *to_us = row.us;
        }
        Ok(position.read_us() >= row.us)
    }
}
