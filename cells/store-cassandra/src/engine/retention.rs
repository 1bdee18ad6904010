//! Drops old rows. It deletes whole partitions or one range per partition, and never single rows.
//!
//! Every step can be repeated, so the next run completes an interrupted one.

use super::records::{DirectoryEntry, LogHead, Progress};
use super::redo::{Phase, final_stamp, stamp};
use super::rows::{LOG_DELETED, LOG_FIRST, PAGE_ROWS_MAX, VIEWS_FIRST, Writes};
use super::{CassandraStore, Result, keys};
use crate::statement::{Change, KEY_MIN, Partition, ReadMode, Register, Row, Select, Swap, Table, Versioned};
use actors_store::LogId;
use actors_store::row_keys::bucket_of;
use futures::future::try_join3;
use proto::ts::Micros;
use proto::v1::{ReactionRow, ReplyOfRow};
use std::collections::BTreeSet;

/// The size of the first page when counting the messages of a bucket.
const FIRST_PAGE_ROWS: usize = 128;

fn delete_before(number: u64) -> Change {
    Change::DeleteRange { from: KEY_MIN.to_vec(), before: keys::number(number) }
}

impl CassandraStore {
    pub(super) async fn drop_log_rows(&self, log: &LogId, before_us: Micros, keep: usize) -> Result<usize> {
        let (head, first, deleted) = try_join3(
            self.settle(log, ReadMode::Quorum),
            self.progress(log, LOG_FIRST),
            self.progress(log, LOG_DELETED),
        )
        .await?;
        let Some(head) = head else { return Ok(0) };

        let oldest_kept = (head.bucket as usize + 1).saturating_sub(keep.max(1));
        let mut new_first = first;
        if oldest_kept > first.bucket as usize {
            // The newest bucket whose predecessor has expired becomes the first.
            let entries = self.entries(log, head.first_us, (head.bucket - first.bucket) as usize).await?;
            let qualifies = |entry: &DirectoryEntry| {
                entry.bucket as usize <= oldest_kept
                    && entry.previous.as_ref().is_some_and(|previous| previous.last_us < before_us)
            };
            if let Some(entry) = entries.into_iter().find(qualifies) {
                new_first = Progress { position: entry.first_seq, bucket: entry.bucket };
                self.write(Writes::progress(log, head.base, LOG_FIRST, new_first)).await?;
            }
        }

        if deleted.position < new_first.position {
            let mut writes = Writes::default();
            for bucket in deleted.bucket..new_first.bucket {
                writes.add(
                    keys::of_log(Table::IdempotencyKey, log, bucket),
                    final_stamp(&head),
                    Change::DeletePartition,
                );
            }
            let boundary = bucket_of(new_first.position);
            for part in bucket_of(deleted.position)..=bucket_of(new_first.position - 1) {
                let change =
                    if part < boundary { Change::DeletePartition } else { delete_before(new_first.position) };
                writes.add(keys::of_log(Table::Log, log, part), final_stamp(&head), change);
            }
            self.write(writes).await?;
            self.write(Writes::progress(log, head.base, LOG_DELETED, new_first)).await?;
        }

        self.erase_old_versions(log, &head).await?;
        Ok((new_first.bucket - first.bucket) as usize)
    }

    pub(super) async fn drop_views(&self, log: &LogId, before_us: Micros) -> Result<usize> {
        let (head, first, entry) = try_join3(
            self.settle(log, ReadMode::Quorum),
            self.progress(log, VIEWS_FIRST),
            self.entries(log, before_us, 1),
        )
        .await?;
        let (Some(head), Some(entry), Some(last_us)) = (head, entry.first(), before_us.checked_sub(1)) else {
            return Ok(0);
        };

        // Without the marker, a reader could repeat the last append after the deletions have been purged.
        self.write_marker(log, &head).await?;
        if head.head.last_us < before_us || head.is_attached() {
            self.clear_redo(log, &head).await?;
        }

        let boundary = entry.bucket.min(head.bucket);
        let mut messages = 0;
        for bucket in first.bucket..=boundary {
            let is_whole = bucket < boundary;
            let stamp = if is_whole { final_stamp(&head) } else { stamp(head.position(), Phase::Retention) };
            messages += self.drop_views_of(log, bucket, last_us, is_whole, stamp).await?;
            if is_whole {
                let next = Progress { position: u64::from(bucket) + 1, bucket: bucket + 1 };
                self.write(Writes::progress(log, head.base, VIEWS_FIRST, next)).await?;
            }
        }
        Ok(messages)
    }

    /// Drops a bucket's rows up to `last_us`, and returns the number of messages among them.
    #[cluster::boxed]
    async fn drop_views_of(
        &self,
        log: &LogId,
        bucket: u32,
        last_us: Micros,
        is_whole: bool,
        stamp: u64,
    ) -> Result<usize> {
        let expired = |table, rows| -> Select { keys::of_log(table, log, bucket).between(0, last_us, rows) };
        let mut messages = 0;
        let count = |_: &Partition, _: &Row| {
            messages += 1;
            Ok(true)
        };
        self.scan(expired(Table::Message, FIRST_PAGE_ROWS), count).await?;

        let mut parents = BTreeSet::new();
        let mut newest_reply = Vec::new();
        let collect = |partition: &Partition, row: &Row| {
            parents.insert(partition.open::<ReplyOfRow>(row)?.parent_us);
            newest_reply.clone_from(&row.key);
            Ok(true)
        };
        self.scan(expired(Table::ReplyOf, PAGE_ROWS_MAX), collect).await?;
        let has_reactions = !self.records::<ReactionRow>(expired(Table::Reaction, 1), 1).await?.is_empty();

        // The threads go first, because only `reply_of` leads to them.
        let mut writes = Writes::default();
        for parent_us in &parents {
            let replies = Change::DeleteRange { from: KEY_MIN.to_vec(), before: keys::after(&newest_reply) };
            writes.add(keys::of_log(Table::Thread, log, *parent_us), stamp, replies);
        }
        self.write(writes).await?;

        let mut writes = Writes::default();
        for (table, has_rows) in [
            (Table::Message, messages > 0),
            (Table::ReplyOf, !parents.is_empty()),
            (Table::Reaction, has_reactions),
        ] {
            let change = if is_whole { Change::DeletePartition } else { delete_before(last_us + 1) };
            if is_whole || has_rows {
                writes.add(keys::of_log(table, log, bucket), stamp, change);
            }
        }
        self.write(writes).await?;
        Ok(messages)
    }

    /// Removes the redo record of a settled head, which holds a copy of the last messages.
    pub(super) async fn clear_redo(&self, log: &LogId, head: &LogHead) -> Result<()> {
        if head.is_attached() {
            return self.remove_from_journal(log, head).await;
        }
        let key = keys::log_name(log);
        let position = head.position();
        let _turn = self.0.locks.turn(Register::Head, &key).await;
        let stored = self.get(Register::Head, &key, ReadMode::WithRedo).await?;
        let Some(stored) = stored.filter(|stored| stored.version == position && !stored.redo.is_empty())
        else {
            return Ok(());
        };
        let to = Versioned { redo: Vec::new(), ..stored };
        let swap = Swap { register: Register::Head, key: key.clone(), expected: Some(position), to };
        // A refusal means that a later append has replaced the record.
        self.0.gate.run("swap", |statements| statements.swap(swap)).await?;
        Ok(())
    }
}
