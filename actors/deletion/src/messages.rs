//! Reads all messages and replies of a conversation, a page at a time.

use actors_store::{LogId, MessageRange, Store, StoreError};
use proto::ts::Micros;
use proto::v1::{MessageKind, MessageRow};

const PAGE_ROWS: usize = 200;

/// A position in a conversation. Replies come before their parents, so that a deleted parent leaves no placeholder.
#[derive(Default)]
pub(crate) struct Messages {
    from_us: Micros,
    /// The last page of the timeline, until its threads have been read.
    timeline: Vec<MessageRow>,
    /// Those threads, each with the time at which it continues.
    threads: Vec<(Micros, Micros)>,
}

impl Messages {
    /// Returns the next rows, which may be none, or `None` at the end.
    pub(crate) async fn next(
        &mut self,
        store: &dyn Store,
        log: &LogId,
    ) -> Result<Option<Vec<MessageRow>>, StoreError> {
        let range =
            |from_us| MessageRange { from_us, to_us: Micros::MAX, newest_first: false, limit: PAGE_ROWS };
        if let Some((parent_us, from_us)) = self.threads.pop() {
            let mut replies = store.message_page(log, parent_us, range(from_us)).await?;
            self.threads.extend(replies.last().map(|last| (parent_us, last.us + 1)));
            replies.retain(|reply| !reply.reply_broadcast);
            return Ok(Some(replies));
        }
        if !self.timeline.is_empty() {
            return Ok(Some(
                self.timeline.drain(..).filter(|row| row.kind() != MessageKind::Tombstone).collect(),
            ));
        }
        self.timeline = store.message_page(log, 0, range(self.from_us)).await?;
        let Some(last) = self.timeline.last() else { return Ok(None) };
        self.from_us = last.us + 1;
        self.threads =
            self.timeline.iter().filter(|row| row.reply_count > 0).map(|row| (row.us, 0)).collect();
        Ok(Some(Vec::new()))
    }
}
