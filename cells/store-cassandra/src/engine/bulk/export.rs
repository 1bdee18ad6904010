//! Reads the rows of one part of a keyspace.

use super::super::messages::parse_reaction;
use super::super::records::DirectoryEntry;
use super::super::rows::{LOG_FIRST, PAGE_ROWS_MAX, all};
use super::super::{CassandraStore, claims::CELL, keys};
use crate::statement::{Partition, ReadMode, Register, Row as Stored, Select, Table};
use actors_store::bulk::{Bucket, ChunkSender, Chunker, Part, Row, receiver_gone};
use actors_store::row_keys::bucket_of;
use actors_store::{LogId, Store, StoreError, StoreFuture, ViewWrite};
use cluster::ownership::claims::{Claims, SLOTS_PER_PARTITION};
use cluster::ownership::slots::Slot;
use proto::id::ChannelId;
use proto::record::Record;
use proto::v1::{CellRow, ItemKind, ReactionRow, ReplyOfRow};
use std::collections::BTreeMap;
use std::str::FromStr;

/// Number of rows per query. An event or a message may have hundreds of kilobytes.
const PAGE_ROWS: usize = 128;
/// Number of partitions whose first pages are read at a time. Most partitions are small or empty.
const PARTITIONS_AT_ONCE: usize = 16;
/// All item kinds have lower numbers.
const ITEM_KINDS_END: i32 = 1024;

struct Export {
    store: CassandraStore,
    chunker: Chunker,
    to: ChunkSender,
}

pub(super) async fn export(store: CassandraStore, part: Part, to: ChunkSender) -> Result<(), StoreError> {
    let mut export = Export { store, chunker: Chunker::default(), to };
    match &part {
        Part::Log(log) => Box::pin(export.log(log)).await?,
        Part::Shared => Box::pin(export.shared()).await?,
    }
    export.to.send(export.chunker.take()).await.map_err(receiver_gone)
}

fn name<K: FromStr>(key: &[u8]) -> Option<K> {
    keys::parse_text(key)?.parse().ok()
}

fn view(view: ViewWrite) -> Option<Row> {
    Some(Row::View(view))
}

fn whole(partition: Partition) -> Vec<Select> {
    vec![partition.all(PAGE_ROWS)]
}

impl Export {
    async fn push(&mut self, row: Row) -> Result<(), StoreError> {
        let Some(chunk) = self.chunker.push(row) else { return Ok(()) };
        self.to.send(chunk).await.map_err(receiver_gone)
    }

    fn page(&self, select: &Select) -> StoreFuture<std::sync::Arc<Vec<Stored>>> {
        let (store, select) = (self.store.clone(), select.clone());
        Box::pin(async move { store.0.selects.read(select).await })
    }

    /// Exports all rows of these ranges. `row` gets the partition's number, and returns `None` for a bad key.
    async fn rows<R: Record>(
        &mut self,
        ranges: Vec<Select>,
        row: impl Fn(u64, &[u8], R) -> Option<Row> + Send + Sync,
    ) -> Result<(), StoreError> {
        for ranges in ranges.chunks(PARTITIONS_AT_ONCE) {
            let first_pages: Vec<_> = ranges.iter().map(|select| self.page(select)).collect();
            for (select, mut page) in ranges.iter().zip(all(first_pages).await?) {
                let partition = &select.partition;
                loop {
                    for stored in page.iter() {
                        if stored.value.is_empty() {
                            continue;
                        }
                        let parsed = row(partition.part, &stored.key, partition.open(stored)?);
                        self.push(
                            parsed.ok_or_else(|| partition.damaged(&stored.key, "its key does not parse"))?,
                        )
                        .await?;
                    }
                    let from =
                        page.last().filter(|_| page.len() >= select.limit).map(|last| keys::after(&last.key));
                    let Some(from) = from.filter(|from| *from < select.before) else { break };
                    page = self.page(&Select { from, ..select.clone() }).await?;
                }
            }
        }
        Ok(())
    }

    /// Returns the log's buckets. There are none if the log has no head.
    async fn buckets(&self, log: &LogId) -> Result<Vec<Bucket>, StoreError> {
        let Some(newest) = self.store.settle(log, ReadMode::Quorum).await? else { return Ok(Vec::new()) };
        let first = self.store.progress(log, LOG_FIRST).await?.position;
        let mut entries = self.store.entries(log, newest.first_us, usize::MAX).await?.into_iter();
        let (mut buckets, mut head) = (Vec::new(), newest.head);
        for number in (0..=newest.bucket).rev() {
            let missing =
                || keys::whole_log(Table::Directory, log).damaged(&[], format!("bucket {number} is missing"));
            let entry = entries.next().filter(|entry| entry.bucket == number).ok_or_else(missing)?;
            let DirectoryEntry { first_seq, first_us, previous, .. } = entry;
            let head = std::mem::replace(&mut head, previous.unwrap_or_default());
            buckets.push(Bucket { first_seq, first_us, dropped: head.tail < first, head });
        }
        buckets.reverse();
        Ok(buckets)
    }

    async fn log(&mut self, log: &LogId) -> Result<(), StoreError> {
        let buckets = self.buckets(log).await?;
        let (Some(first), Some(last)) = (buckets.iter().find(|bucket| !bucket.dropped), buckets.last())
        else {
            return Ok(());
        };
        let (from, tail) = (first.first_seq, last.head.tail);
        let events = |part| keys::of_log(Table::Log, log, part).between(from, tail, PAGE_ROWS);
        self.rows((bucket_of(from)..=bucket_of(tail)).map(events).collect(), |_, _, row| {
            Some(Row::Event(row))
        })
        .await?;
        let kinds = (0..ITEM_KINDS_END).filter(|kind| ItemKind::try_from(*kind).is_ok());
        let items = kinds.map(|kind| keys::of_log(Table::Item, log, kind as u64).all(PAGE_ROWS)).collect();
        self.rows(items, |_, key, row| view(ViewWrite::Item { id: name(key)?, row })).await?;
        let due = self.store.due(log).await?;
        if !due.dues.is_empty() {
            self.push(Row::View(ViewWrite::Due(due))).await?;
        }
        match &log.channel {
            ChannelId::Conversation(_) => Box::pin(self.conversation(log, buckets.len() as u32)).await?,
            ChannelId::User(_) => {
                let own = |table| whole(keys::whole_log(table, log));
                self.rows(own(Table::Joined), |_, key, row| {
                    view(ViewWrite::Joined { channel: name(key)?, row })
                })
                .await?;
                self.rows(own(Table::Mark), |_, key, row| view(ViewWrite::Mark { channel: name(key)?, row }))
                    .await?;
            }
            ChannelId::Workspace(_) => Box::pin(self.workspace(log)).await?,
        }
        self.push(Row::Buckets(buckets)).await
    }

    async fn conversation(&mut self, log: &LogId, buckets: u32) -> Result<(), StoreError> {
        let members = whole(keys::whole_log(Table::Member, log));
        self.rows(members, |_, key, row| view(ViewWrite::Member { user: name(key)?, row })).await?;
        for bucket in 0..buckets {
            let of_bucket = |table| keys::of_log(table, log, bucket);
            self.rows(whole(of_bucket(Table::Message)), |_, _, row| view(ViewWrite::Message(row))).await?;
            self.rows(whole(of_bucket(Table::Reaction)), |_, key, ReactionRow { seq }| {
                let (us, name, user) = parse_reaction(key)?;
                view(ViewWrite::Reaction { bucket, us, name, user, seq })
            })
            .await?;
            // Each thread's replies in this bucket. A reply may outlive its parent, so the messages do not lead to all.
            let mut threads = BTreeMap::<u64, Select>::new();
            let collect = |partition: &Partition, row: &Stored| {
                let parent_us = partition.open::<ReplyOfRow>(row)?.parent_us;
                let first = || Select {
                    from: row.key.clone(),
                    ..keys::of_log(Table::Thread, log, parent_us).all(PAGE_ROWS)
                };
                threads.entry(parent_us).or_insert_with(first).before = keys::after(&row.key);
                Ok(true)
            };
            self.store.scan(of_bucket(Table::ReplyOf).all(PAGE_ROWS_MAX), collect).await?;
            self.rows(threads.into_values().collect(), |_, _, row| view(ViewWrite::Reply(row))).await?;
        }
        Ok(())
    }

    async fn workspace(&mut self, log: &LogId) -> Result<(), StoreError> {
        let shared = |table| whole(keys::of_workspace(table, &log.workspace));
        self.rows(shared(Table::User), |_, key, row| view(ViewWrite::User { user: name(key)?, row })).await?;
        self.rows(shared(Table::Conversation), |_, key, row| {
            view(ViewWrite::Conversation { channel: name(key)?, row })
        })
        .await?;
        let row = self
            .store
            .record(keys::global(Table::Workspace, 0u64), keys::text(log.workspace.as_str()))
            .await?;
        let Some(row) = row else { return Ok(()) };
        self.push(Row::View(ViewWrite::Workspace(row))).await
    }

    async fn shared(&mut self) -> Result<(), StoreError> {
        let tokens =
            (0..keys::TOKEN_PREFIXES).map(|prefix| keys::global(Table::Token, prefix).all(PAGE_ROWS));
        self.rows(tokens.collect(), |_, key, row| Some(Row::Token(name(key)?, row))).await?;
        for partition in 0..Slot::all().count() as u16 / SLOTS_PER_PARTITION {
            let used = self.store.used_slots(partition).await?;
            let (from, mut after) = (used.into_iter().map(|(slot, _)| (slot, 0)).collect(), None);
            loop {
                let page = self.store.changed_logs(&from, after, usize::MAX).await?;
                after = page.rows.last().cloned();
                for ((slot, minute), log) in page.rows {
                    self.push(Row::Active(slot, minute, log)).await?;
                }
                if !page.more {
                    break;
                }
            }
            let claims = Claims::read(&self.store, partition).await;
            for (slot, row) in claims.map_err(|error| StoreError::Unavailable(error.to_string()))? {
                self.push(Row::Slot(slot, row)).await?;
            }
        }
        let (_, cell) = self.store.register::<CellRow>(Register::Cell, CELL, ReadMode::Serial).await?;
        if cell == CellRow::default() { Ok(()) } else { self.push(Row::Cell(cell)).await }
    }
}
