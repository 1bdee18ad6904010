//! Retention. It holds up no append: a bucket is dropped beside the writer, and messages in small steps.

use super::logs::{self, seqs};
use super::rows::{BucketRecord, Kind, view_of};
use super::{Result, RowStore};
use crate::{Change, Entry, Filter, Range, after};
use actors_store::LogId;
use actors_store::page::LOG_PAGE_BYTES;
use actors_store::view_rows::View;
use proto::record::seal_at;
use proto::ts::Micros;
use proto::v1::ReplyOfRow;

/// Maximum number of a view's rows that one step removes.
const STEP_ROWS_MAX: usize = 500;

impl RowStore {
    /// Reads the rows for the next step and takes them out of the range. Returns them with the part that held them.
    pub(super) async fn next_step(&self, range: &mut Range) -> Result<Option<(Vec<Entry>, Range)>> {
        let [found] = self
            .fetch_filtered([range.clone().limit(STEP_ROWS_MAX)], Filter::up_to_bytes(LOG_PAGE_BYTES))
            .await?;
        let Some(last) = found.last() else { return Ok(None) };
        let part = Range { high: after(&last.key), ..range.clone() };
        range.low.clone_from(&part.high);
        Ok(Some((found, part)))
    }

    pub(super) async fn drop_buckets(&self, log: &LogId, before_us: Micros, keep: usize) -> Result<usize> {
        let [head, stored] = self.fetch(logs::bucket_ranges(log, usize::MAX)).await?;
        let mut closed = logs::buckets(log, &head, &stored)?;
        let mut count = 0;
        closed.truncate(closed.len().saturating_sub(keep.max(1)));
        for ((_, bucket), entry) in closed.into_iter().zip(stored.into_iter().rev()) {
            if bucket.dropped || bucket.head.last_us >= before_us {
                continue;
            }
            let dropped = seal_at(&entry.key, &BucketRecord { dropped: true, ..entry.open()? });
            let mut change = Change::swap(&entry.to_key(), &entry.value, dropped);
            for kind in [Kind::Event, Kind::IdempotencyKey] {
                change.delete(seqs(kind, log, bucket.first_seq, bucket.head.tail));
            }
            // Another process is dropping these buckets, or has reset the log.
            if !self.rows.write_upkeep(change).await? {
                break;
            }
            count += 1;
        }
        Ok(count)
    }

    pub(super) async fn drop_messages(&self, log: &LogId, before_us: Micros) -> Result<usize> {
        let mut count = 0;
        for view in [View::Reaction, View::ReplyOf, View::Message] {
            let prefix = view_of(view, log);
            let mut expired =
                Range { high: prefix.clone().u64(before_us).bytes().to_vec(), ..Range::prefixed(&prefix) };
            while let Some((found, part)) = self.next_step(&mut expired).await? {
                let mut change = Change::default();
                change.delete(part);
                if view == View::ReplyOf {
                    for reply in &found {
                        let thread = view_of(View::Thread, log).u64(reply.open::<ReplyOfRow>()?.parent_us);
                        change.delete(Range::single(&thread.u64(reply.last_number())));
                    }
                }

                self.rows.write(change).await?;
                if view == View::Message {
                    count += found.len();
                }
            }
        }
        Ok(count)
    }
}
