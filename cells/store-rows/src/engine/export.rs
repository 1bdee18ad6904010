//! Reads a log's events and views as the rows that all engines exchange.

use super::lists::Id;
use super::logs::seqs;
use super::messages::reaction_name;
use super::rows::{Kind, view_of};
use super::{Result, RowStore};
use crate::{Entry, Filter, Range, after};
use actors_store::bulk::{Bucket, Row};
use actors_store::page::LOG_PAGE_BYTES;
use actors_store::replica::ExportCursor;
use actors_store::view_rows::View;
use actors_store::{LogId, READ_ROWS_MAX, ViewWrite};
use proto::id::ChannelId;
use proto::v1::ReactionRow;

/// Returns the views that are exported with a log. A cursor's table 0 is the events, and these follow.
pub(super) fn views_of(log: &LogId) -> Vec<View> {
    let own: &[View] = match log.channel {
        ChannelId::Conversation(_) => &[],
        ChannelId::User(_) => &[View::Joined, View::Mark],
        ChannelId::Workspace(_) => &[View::Workspace, View::User, View::Conversation],
    };
    [&[View::Message, View::Thread, View::Reaction, View::Member, View::Item, View::Due], own].concat()
}

fn view_write(view: View, log: &LogId, buckets: &[Bucket], entry: &Entry) -> Result<ViewWrite> {
    let prefix = &view_of(view, log);
    Ok(match view {
        View::Message => ViewWrite::Message(entry.open()?),
        View::Thread => ViewWrite::Reply(entry.open()?),
        View::Reaction => {
            let (us, name, user) = entry.name(prefix, reaction_name)?;
            let bucket = buckets.partition_point(|bucket| bucket.first_us <= us).saturating_sub(1) as u32;
            ViewWrite::Reaction { bucket, us, name, user, seq: entry.open::<ReactionRow>()?.seq }
        }
        View::Member => ViewWrite::Member { user: entry.name(prefix, Id::read)?, row: entry.open()? },
        View::Item => ViewWrite::Item {
            id: entry.name(prefix, |rest| rest.u16().and_then(|_| Id::read(rest)))?,
            row: entry.open()?,
        },
        View::Due => ViewWrite::Due(entry.open()?),
        View::Joined => ViewWrite::Joined { channel: entry.name(prefix, Id::read)?, row: entry.open()? },
        View::Mark => ViewWrite::Mark { channel: entry.name(prefix, Id::read)?, row: entry.open()? },
        View::User => ViewWrite::User { user: entry.name(prefix, Id::read)?, row: entry.open()? },
        View::Conversation => {
            ViewWrite::Conversation { channel: entry.name(prefix, Id::read)?, row: entry.open()? }
        }
        View::Workspace => ViewWrite::Workspace(entry.open()?),
        View::ReplyOf | View::Token => unreachable!("{view:?} is not among a log's exported views"),
    })
}

impl RowStore {
    pub(super) async fn all_buckets(&self, log: &LogId) -> Result<Vec<Bucket>> {
        Ok(self
            .clone()
            .read_buckets(log.clone(), usize::MAX)
            .await?
            .into_iter()
            .map(|(_, bucket)| bucket)
            .collect())
    }

    /// Reads the rows after a cursor and moves it. Also returns whether the cursor has passed the last view.
    pub(super) async fn export_page(
        &self,
        log: &LogId,
        buckets: &[Bucket],
        cursor: &mut ExportCursor,
    ) -> Result<(Vec<Row>, bool)> {
        let views = views_of(log);
        let mut ranges = vec![seqs(Kind::Event, log, 0, cursor.head.tail)];
        ranges.extend(views.iter().map(|view| Range::prefixed(&view_of(*view, log))));
        // A small log takes one read. Within a large view, the later ones would be read in vain.
        let count = if cursor.key.is_empty() { ranges.len() } else { 1 };
        let rest =
            |range: Range| Range { low: range.low.max(after(&cursor.key)), limit: READ_ROWS_MAX, ..range };
        let ranges: Vec<Range> =
            ranges.into_iter().skip(cursor.table as usize).take(count).map(rest).collect();
        let mut rows = Vec::new();
        let mut bytes = 0;
        for found in self.fetch_all(&ranges, Filter::up_to_bytes(LOG_PAGE_BYTES)).await? {
            for entry in found {
                rows.push(match cursor.table.checked_sub(1) {
                    None => Row::Event(entry.open()?),
                    Some(index) => Row::View(view_write(views[index as usize], log, buckets, &entry)?),
                });
                bytes += entry.value.len();
                // These are also the limits of each range, so a range that ends before them is complete.
                if rows.len() >= READ_ROWS_MAX || bytes >= LOG_PAGE_BYTES {
                    cursor.key = entry.key;
                    return Ok((rows, false));
                }
            }
            cursor.table += 1;
            cursor.key = Vec::new();
        }
        Ok((rows, cursor.table as usize > views.len()))
    }
}
