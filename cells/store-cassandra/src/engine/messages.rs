//! Reads messages, replies and reactions. The directory maps their times to the buckets that hold them.

use super::rows::{PAGE_ROWS_MAX, VIEWS_FIRST};
use super::{CassandraStore, Result, keys};
use crate::statement::{Partition, Row, Select, Table};
use actors_store::message_pages::PageSize;
use actors_store::page::{ReactionCounter, rows_max};
use actors_store::{LogId, MessageRange, ReactionCount};
use futures::future::try_join;
use proto::id::UserId;
use proto::ts::Micros;
use proto::v1::{MessageRow, ReactionRow, ReplyOfRow};

/// A page of messages under construction.
struct MessagePage {
    range: MessageRange,
    size: PageSize,
    rows: Vec<MessageRow>,
}

impl MessagePage {
    /// Returns the maximum number of rows that the page still takes.
    fn missing(&self) -> usize {
        if self.size.is_full() { 0 } else { rows_max(self.range.limit) - self.rows.len() }
    }
}

impl CassandraStore {
    /// Returns the bucket that holds the rows with this time, if there are any.
    async fn bucket_at(&self, log: &LogId, us: Micros) -> Result<u32> {
        if us == 0 {
            return Ok(0);
        }
        Ok(self.entries(log, us, 1).await?.pop().map_or(0, |entry| entry.bucket))
    }

    /// Returns the first and the last bucket of a time range.
    async fn buckets_between(&self, log: &LogId, from_us: Micros, to_us: Micros) -> Result<(u32, u32)> {
        let (first, last) = try_join(self.bucket_at(log, from_us), self.bucket_at(log, to_us)).await?;
        Ok((first.min(last), last))
    }

    /// Returns the first bucket from `first` to `last` that retention has not emptied, or `last`.
    async fn skip_dropped(&self, log: &LogId, first: u32, last: u32) -> Result<u32> {
        if first == last {
            return Ok(first);
        }
        Ok(self.progress(log, VIEWS_FIRST).await?.bucket.clamp(first, last))
    }

    /// Adds rows of one partition to a page. Returns whether the page is complete.
    async fn fill(&self, page: &mut MessagePage, partition: Partition) -> Result<bool> {
        let MessageRange { from_us, to_us, newest_first, .. } = page.range;
        let select = Select { descending: newest_first, ..partition.between(from_us, to_us, page.missing()) };
        let is_bounded = page.size.is_bounded();
        let visit = |partition: &Partition, row: &Row| {
            let row = partition.open(row)?;
            page.size.add(&row);
            page.rows.push(row);
            Ok(page.missing() > 0)
        };
        if is_bounded {
            self.scan_large_rows(select, visit).await?;
        } else {
            self.scan(select, visit).await?;
        }
        Ok(page.missing() == 0)
    }

    pub(super) async fn read_thread(
        &self,
        log: &LogId,
        parent_us: Micros,
        range: MessageRange,
        size: PageSize,
    ) -> Result<Vec<MessageRow>> {
        let mut page = MessagePage { range, size, rows: Vec::new() };
        self.fill(&mut page, keys::of_log(Table::Thread, log, parent_us)).await?;
        Ok(page.rows)
    }

    pub(super) async fn read_messages(
        &self,
        log: &LogId,
        range: MessageRange,
        size: PageSize,
    ) -> Result<Vec<MessageRow>> {
        let mut page = MessagePage { range, size, rows: Vec::new() };
        if range.from_us > range.to_us || range.limit == 0 {
            return Ok(page.rows);
        }
        let (first, last) = self.buckets_between(log, range.from_us, range.to_us).await?;
        // The most frequent read, that of the newest messages, usually ends in the first bucket.
        if range.newest_first && self.fill(&mut page, keys::of_log(Table::Message, log, last)).await? {
            return Ok(page.rows);
        }
        let first = self.skip_dropped(log, first, last).await?;
        let buckets: Vec<u32> =
            if range.newest_first { (first..last).rev().collect() } else { (first..=last).collect() };
        for bucket in buckets {
            if self.fill(&mut page, keys::of_log(Table::Message, log, bucket)).await? {
                break;
            }
        }
        Ok(page.rows)
    }

    pub(super) async fn read_message(&self, log: &LogId, us: Micros) -> Result<Option<MessageRow>> {
        // Most reads are of recent messages, whose bucket the cached head names without a query of the directory.
        let guess = self.0.heads.lock().get(log).filter(|head| head.first_us <= us).map(|head| head.bucket);
        if let Some(bucket) = guess
            && let Some(row) = self.message_in(log, bucket, us).await?
        {
            return Ok(Some(row));
        }
        let bucket = self.bucket_at(log, us).await?;
        if guess == Some(bucket) { Ok(None) } else { self.message_in(log, bucket, us).await }
    }

    async fn message_in(&self, log: &LogId, bucket: u32, us: Micros) -> Result<Option<MessageRow>> {
        if let Some(shown) = self.record(keys::of_log(Table::Message, log, bucket), keys::number(us)).await? {
            return Ok(Some(shown));
        }
        let reply_of = self.record(keys::of_log(Table::ReplyOf, log, bucket), keys::number(us)).await?;
        let Some(ReplyOfRow { parent_us }) = reply_of else { return Ok(None) };
        self.record(keys::of_log(Table::Thread, log, parent_us), keys::number(us)).await
    }

    pub(super) async fn read_reactions(
        &self,
        log: &LogId,
        from_us: Micros,
        to_us: Micros,
    ) -> Result<Vec<ReactionCount>> {
        if from_us > to_us {
            return Ok(Vec::new());
        }

        let (first, last) = self.buckets_between(log, from_us, to_us).await?;
        let mut counter = ReactionCounter::default();
        for bucket in self.skip_dropped(log, first, last).await?..=last {
            let mut reactions = Vec::new();
            let visit = |partition: &Partition, row: &Row| {
                let ReactionRow { seq } = partition.open(row)?;
                let key = parse_reaction(&row.key);
                reactions
                    .push((key.ok_or_else(|| partition.damaged(&row.key, "its key does not parse"))?, seq));
                Ok(true)
            };
            let select = keys::of_log(Table::Reaction, log, bucket).between(from_us, to_us, PAGE_ROWS_MAX);
            self.scan(select, visit).await?;

            reactions.sort_unstable();
            reactions.into_iter().for_each(|((us, name, user), seq)| counter.add(us, &name, user, seq));
        }
        Ok(counter.finish())
    }

    pub(super) async fn has_reaction(&self, log: &LogId, us: Micros, key: Vec<u8>) -> Result<bool> {
        let partition = keys::of_log(Table::Reaction, log, self.bucket_at(log, us).await?);
        Ok(self.record::<ReactionRow>(partition, key).await?.is_some())
    }
}

pub(super) fn parse_reaction(key: &[u8]) -> Option<(Micros, String, UserId)> {
    let (us, text) = keys::parse_number_and_text(key)?;
    let (name, user) = text.rsplit_once(' ')?;
    Some((us, name.to_owned(), UserId::parse(user).ok()?))
}
