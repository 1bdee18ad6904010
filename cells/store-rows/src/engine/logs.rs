//! Reads of a log's events and buckets.

use super::rows::{BucketRecord, HeadRecord, Kind, bucket_key, single};
use super::{Result, RowStore};
use crate::{Entry, Filter, Range};
use actors_store::bulk::Bucket;
use actors_store::page::{LOG_PAGE_BYTES, rows_max};
use actors_store::{LogId, LogPage, READ_ROWS_MAX};
use prost::Message;
use proto::v1::{BucketRow, LogRow};

/// The stored size of a full page: that of its events, and an allowance for each row's header and batch id.
pub(super) const STORED_PAGE_BYTES: usize = LOG_PAGE_BYTES + 64 * READ_ROWS_MAX;

/// Returns a log's rows from one seq through another.
pub(super) fn seqs(kind: Kind, log: &LogId, first: u64, last: u64) -> Range {
    Range::through(&kind.of(log).u64(first), &kind.of(log).u64(last))
}

/// Returns the ranges of a log's head, and of its newest buckets.
pub(super) fn bucket_ranges(log: &LogId, limit: usize) -> [Range; 2] {
    [Range::single(&Kind::Head.of(log)), Range::prefixed(&Kind::Bucket.of(log)).limit(limit)]
}

/// Decodes the rows of [`bucket_ranges`], in ascending order.
pub(super) fn buckets(log: &LogId, head: &[Entry], found: &[Entry]) -> Result<Vec<(u32, Bucket)>> {
    let Some(HeadRecord { bucket, head }) = single(head)? else { return Ok(Vec::new()) };
    let mut next_head = Some(head);
    let mut all = Vec::new();
    for (number, entry) in (0..=bucket).rev().zip(found) {
        let BucketRecord { first_seq, first_us, dropped, previous } = entry.open()?;
        let head = match next_head {
            Some(head) if entry.key == bucket_key(log, number).bytes() => head,
            _ => return Err(entry.damaged("the bucket after it is missing")),
        };
        all.push((number, Bucket { first_seq, first_us, dropped, head }));
        next_head = previous;
    }
    all.reverse();
    Ok(all)
}

pub(super) fn directory(buckets: Vec<(u32, Bucket)>) -> Vec<(u32, BucketRow)> {
    let row = |(number, Bucket { first_seq, first_us, dropped, head })| {
        (number, BucketRow { first_seq, first_us, dropped, last_seq: head.tail, last_us: head.last_us })
    };
    buckets.into_iter().map(row).collect()
}

/// Decodes a page of the events that follow `after`, given the log's oldest row.
pub(super) fn page(tail: u64, oldest: &[Entry], after: u64, found: &[Entry]) -> Result<LogPage> {
    let first = oldest.first().map_or(tail + 1, Entry::last_number);
    let mut events = Vec::new();
    let mut bytes = 0;
    for (entry, seq) in found.iter().zip(first.max(after.saturating_add(1))..=tail) {
        let event = entry.open::<LogRow>()?.event.filter(|event| event.seq == seq);
        let event = event.ok_or_else(|| entry.damaged(format!("event {seq} before it is missing")))?;
        bytes += event.encoded_len();
        if bytes > LOG_PAGE_BYTES && !events.is_empty() {
            break;
        }
        events.push(event);
    }
    Ok(LogPage { events, first, tail })
}

/// Returns the page of a log without a head. It may have rows, from an unfinished import.
pub(super) fn empty_page() -> LogPage {
    LogPage { first: 1, ..LogPage::default() }
}

impl RowStore {
    #[cluster::boxed]
    pub(super) async fn read_log(self, log: LogId, after: u64, limit: usize) -> Result<LogPage> {
        let ranges = [
            Range::single(&Kind::Head.of(&log)),
            Range::prefixed(&Kind::Event.of(&log)).limit(1),
            seqs(Kind::Event, &log, after.saturating_add(1), u64::MAX).limit(rows_max(limit)),
        ];
        let [head, oldest, found] =
            self.fetch_filtered(ranges, Filter::up_to_bytes(STORED_PAGE_BYTES)).await?;
        let Some(HeadRecord { head, .. }) = single(&head)? else { return Ok(empty_page()) };
        page(head.tail, &oldest, after, &found)
    }

    pub(super) async fn read_buckets(self, log: LogId, limit: usize) -> Result<Vec<(u32, Bucket)>> {
        let [head, found] = self.fetch(bucket_ranges(&log, limit)).await?;
        buckets(&log, &head, &found)
    }
}
