//! Reads a log's events, idempotency keys and directory.

use super::records::{DirectoryEntry, KeyRow, LogHead};
use super::rows::{LOG_FIRST, PAGE_ROWS_MAX};
use super::{CassandraStore, Result, keys};
use crate::statement::{Partition, ReadMode, Row, Select, Table};
use actors_store::page::{LOG_PAGE_BYTES, rows_max};
use actors_store::row_keys::bucket_of;
use actors_store::{BUCKET_ROWS, KeyRecord, LogId, LogPage, StoreError, StoreFuture};
use futures::future::try_join;
use prost::Message;
use proto::v1::{BucketRow, Event, Head, LogRow};

impl CassandraStore {
    pub(super) async fn read_log(&self, log: &LogId, after: u64, limit: usize) -> Result<LogPage> {
        let (head, first) =
            try_join(self.settle(log, ReadMode::Quorum), self.progress(log, LOG_FIRST)).await?;
        self.log_page(log, head.as_ref(), first.position, after, limit).await
    }

    /// Returns a page of a log with this settled head, from which retention had dropped the rows before `first`.
    pub(super) async fn log_page(
        &self,
        log: &LogId,
        head: Option<&LogHead>,
        mut first: u64,
        after: u64,
        limit: usize,
    ) -> Result<LogPage> {
        let tail = head.map_or(0, |head| head.head.tail);
        loop {
            let from = after.saturating_add(1).max(first).max(1);
            let last = tail.min((from - 1).saturating_add(rows_max(limit) as u64));
            let missing = match self.events(log, from, last).await? {
                Ok(events) => return Ok(LogPage { events, first: first.clamp(1, tail + 1), tail }),
                Err(missing) => missing,
            };

            // Retention raises the first seq before it deletes rows.
            first = self.progress(log, LOG_FIRST).await?.position;
            if first <= missing {
                if let Some(head) = head
                    && Box::pin(self.was_reset(log, head)).await?
                {
                    return Err(StoreError::Unavailable(format!("{log:?} was reset while it was read")));
                }
                let partition = keys::of_log(Table::Log, log, bucket_of(missing));
                return Err(partition.damaged(&keys::number(missing), "it is missing"));
            }
        }
    }

    /// Returns the events from `from` to `last` that fit a page, or the seq of one that is missing.
    async fn events(&self, log: &LogId, from: u64, last: u64) -> Result<Result<Vec<Event>, u64>> {
        let mut events = Vec::<Event>::new();
        let mut bytes = 0;
        let mut is_full = false;
        let mut next = from;
        while next <= last && !is_full {
            let end = last.min((u64::from(bucket_of(next)) + 1) * BUCKET_ROWS);
            let rows = (end - next + 1) as usize;
            let select = keys::of_log(Table::Log, log, bucket_of(next)).between(next, end, rows);

            let visit = |partition: &Partition, row: &Row| {
                let row: LogRow = partition.open(row)?;
                let Some(event) = row.event.filter(|event| event.seq == next) else { return Ok(false) };
                bytes += event.encoded_len();
                is_full = bytes > LOG_PAGE_BYTES && !events.is_empty();
                if !is_full {
                    events.push(event);
                }
                next += 1;
                Ok(!is_full && next <= end)
            };
            self.scan_large_rows(select, visit).await?;
            if !is_full && next <= end {
                return Ok(Err(next));
            }
        }
        Ok(Ok(events))
    }

    pub(super) fn read_keys(&self, log: &LogId, bucket: u32) -> StoreFuture<Vec<KeyRecord>> {
        let select = keys::of_log(Table::IdempotencyKey, log, bucket).all(BUCKET_ROWS as usize + 1);
        let rows = self.records::<KeyRow>(select, usize::MAX);
        let record = |KeyRow { key_high, key_low, seq, us, body }| KeyRecord {
            key: u128::from(key_high) << 64 | u128::from(key_low),
            seq,
            us,
            body,
        };
        Box::pin(async move { Ok(rows.await?.into_iter().map(record).collect()) })
    }

    pub(super) async fn read_directory(&self, log: &LogId, limit: usize) -> Result<Vec<(u32, BucketRow)>> {
        let (head, first) =
            try_join(self.settle(log, ReadMode::Quorum), self.progress(log, LOG_FIRST)).await?;
        self.buckets(log, head.as_ref(), first.position, limit).await
    }

    /// Returns the newest `limit` buckets up to a settled head, in ascending order.
    pub(super) async fn buckets(
        &self,
        log: &LogId,
        head: Option<&LogHead>,
        first: u64,
        limit: usize,
    ) -> Result<Vec<(u32, BucketRow)>> {
        let Some(head) = head else { return Ok(Vec::new()) };
        let mut rows = Vec::new();
        let mut last = head.head.clone();
        for entry in self.entries(log, head.first_us, rows_max(limit)).await? {
            let DirectoryEntry { bucket, first_seq, first_us, previous } = entry;
            let last_seq = last.tail;
            let last_us = last.last_us;
            rows.push((
                bucket,
                BucketRow { first_seq, last_seq, first_us, last_us, dropped: last_seq < first },
            ));
            last = previous.unwrap_or_default();
        }
        rows.reverse();
        Ok(rows)
    }

    /// Returns the newest `count` directory entries of buckets that began at or before `us`, newest first.
    pub(super) fn entries(&self, log: &LogId, us: u64, count: usize) -> StoreFuture<Vec<DirectoryEntry>> {
        let select = keys::whole_log(Table::Directory, log).between(0, us, PAGE_ROWS_MAX);
        self.records(Select { descending: true, ..select }, count)
    }

    /// Returns the last head of a closed bucket.
    pub(super) async fn last_head_of(
        &self,
        log: &LogId,
        head: &LogHead,
        bucket: u32,
    ) -> Result<Option<Head>> {
        let mut later = self.entries(log, head.first_us, (head.bucket - bucket) as usize).await?;
        Ok(later.pop().and_then(|next| next.previous))
    }
}
