//! Reads of messages, replies and reactions.

use super::rows::{single, view_of};
use super::{Result, RowStore};
use crate::{Filter, Range};
use actors_store::keys::{Key, KeyReader};
use actors_store::message_pages::{MESSAGE_PAGE_BYTES, PageSize};
use actors_store::page::{ReactionCounter, rows_max};
use actors_store::view_rows::View;
use actors_store::{LogId, MessageRange, READ_ROWS_MAX, ReactionCount, StoreFuture};
use proto::id::UserId;
use proto::record::HEADER;
use proto::ts::Micros;
use proto::v1::{MessageRow, ReactionRow, ReplyOfRow};

/// The stored size of a full page.
const STORED_PAGE_BYTES: usize = MESSAGE_PAGE_BYTES + HEADER * READ_ROWS_MAX;

pub(super) fn reaction_name(rest: &mut KeyReader) -> Option<(Micros, String, UserId)> {
    Some((rest.u64()?, rest.text()?, rest.user()?))
}

impl RowStore {
    #[cluster::boxed]
    pub(super) async fn read_messages(
        self,
        prefix: Key,
        range: MessageRange,
        mut size: PageSize,
    ) -> Result<Vec<MessageRow>> {
        let keys = Range::through(&prefix.clone().u64(range.from_us), &prefix.u64(range.to_us));
        let keys = Range { is_reversed: range.newest_first, ..keys.limit(rows_max(range.limit)) };
        let filter =
            Filter { bytes_max: size.is_bounded().then_some(STORED_PAGE_BYTES), ..Filter::default() };
        let [found] = self.fetch_filtered([keys], filter).await?;
        let mut rows = Vec::new();
        for entry in found {
            let row = entry.open()?;
            size.add(&row);
            rows.push(row);
            if size.is_full() {
                break;
            }
        }
        Ok(rows)
    }

    #[cluster::boxed]
    pub(super) async fn read_message(self, log: LogId, us: Micros) -> Result<Option<MessageRow>> {
        let ranges = [View::Message, View::ReplyOf].map(|view| Range::single(&view_of(view, &log).u64(us)));
        let [shown, parent] = self.fetch(ranges).await?;
        match single(&parent)? {
            Some(ReplyOfRow { parent_us }) if shown.is_empty() => {
                self.get(&view_of(View::Thread, &log).u64(parent_us).u64(us)).await
            }
            _ => single(&shown),
        }
    }

    pub(super) fn count_reactions(
        &self,
        log: &LogId,
        from_us: Micros,
        to_us: Micros,
    ) -> StoreFuture<Vec<ReactionCount>> {
        let prefix = view_of(View::Reaction, log);
        self.scan(Range::through(&prefix.clone().u64(from_us), &prefix.clone().u64(to_us)), move |found| {
            let mut counter = ReactionCounter::default();
            for entry in found {
                let (us, name, user) = entry.name(&prefix, reaction_name)?;
                counter.add(us, &name, user, entry.open::<ReactionRow>()?.seq);
            }
            Ok(counter.finish())
        })
    }
}
