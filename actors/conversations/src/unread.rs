//! Unread counts without deleted messages.
//!
//! The difference of two running counts includes messages that were deleted since. If the log has any event but a
//! message after the mark, the messages that remain are counted instead.

use actors_model::message_text::Mentions;
use actors_store::{LogId, MessageRange, Store, StoreError, message_pages};
use proto::ts::Micros;
use proto::v1::{Head, MarkRow, MessageKind, MessageRow};

/// Maximum number of messages that are counted. With more, the count is an upper bound.
pub const COUNTED_MAX: usize = 100;

/// The part of a conversation that follows a read mark.
#[derive(Default)]
#[non_exhaustive]
pub struct Unread {
    /// The mark, with its counts raised by the deleted messages that follow it.
    pub mark: MarkRow,
    /// The newest messages after the mark, newest first.
    pub newest: Vec<MessageRow>,
    /// Whether messages after the mark may have been deleted.
    may_have_gaps: bool,
    /// The time before which deletions are not known, or 0.
    pub unchecked_before_us: Micros,
}

impl Unread {
    /// Reads at most one page of messages.
    pub async fn read(
        store: &dyn Store,
        log: &LogId,
        head: &Head,
        mut mark: MarkRow,
    ) -> Result<Self, StoreError> {
        if head.countable <= mark.countable {
            return Ok(Self { mark, may_have_gaps: true, ..Self::default() });
        }
        let may_have_gaps = head.tail.saturating_sub(mark.seq) != head.countable - mark.countable;
        let limit = if may_have_gaps { COUNTED_MAX } else { 1 };
        let range = MessageRange { from_us: mark.us + 1, to_us: head.last_us, newest_first: true, limit };
        let newest = store.message_page(log, 0, range).await?;
        if newest.len() == limit || message_pages::is_full(&newest) {
            let unchecked_before_us = newest.last().filter(|_| may_have_gaps).map_or(0, |row| row.us);
            return Ok(Self { mark, newest, may_have_gaps, unchecked_before_us });
        }
        let posts = || newest.iter().filter(|row| row.kind() == MessageKind::Plain);
        let broadcasts = posts()
            .filter_map(|row| row.content.as_ref())
            .filter(|content| Mentions::of(content).is_broadcast());
        mark.countable = mark.countable.max(head.countable.saturating_sub(posts().count() as u64));
        if head.broadcast > mark.broadcast {
            mark.broadcast = mark.broadcast.max(head.broadcast.saturating_sub(broadcasts.count() as u64));
        }
        Ok(Self { mark, newest, may_have_gaps: true, unchecked_before_us: 0 })
    }

    /// Returns whether a message that was posted after the mark is shown in the conversation, if that is known.
    pub fn shows(&self, us: Micros) -> Option<bool> {
        let is_found = self.newest.iter().any(|row| row.us == us && row.kind() == MessageKind::Plain);
        (us >= self.unchecked_before_us).then_some(is_found || !self.may_have_gaps)
    }
}

/// Returns the number of messages after a mark.
#[cluster::boxed]
pub async fn count(store: &dyn Store, log: &LogId, mark: MarkRow) -> Result<u64, StoreError> {
    let head = store.head(log).await?.map(|(_, head)| head).unwrap_or_default();
    Ok(head.countable.saturating_sub(Unread::read(store, log, &head, mark).await?.mark.countable))
}

/// Returns a mark at the event with which a user joined, because earlier messages do not count as unread.
#[cluster::boxed]
pub async fn mark_at_join(store: &dyn Store, log: &LogId, seq: u64) -> Result<MarkRow, StoreError> {
    let join = store.log(log, seq.saturating_sub(1), 1).await?.events.pop().unwrap_or_default();
    Ok(MarkRow { us: join.us, seq: join.seq, countable: join.countable, broadcast: join.broadcast })
}
