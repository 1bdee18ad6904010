//! Records which logs of a slot were appended to in each minute.
//!
//! A new owner settles those logs, which completes any append that the previous owner left unfinished. A log must
//! therefore be listed under a recent minute before its head changes.

use super::records::Progress;
use super::rows::{Writes, all, first_page};
use super::{CassandraStore, keys};
use crate::statement::{Change, KEY_MIN, Partition, ReadMode, Row, Select, Table};
use actors_store::fence::{self, ACTIVE_MINUTES_MAX, LAST_ACTIVE_MINUTES};
use actors_store::{ACTIVE_ROWS_MAX, Append, ListPage, LogId, StoreError, StoreFuture};
use cluster::ownership::claims::{self, SLOTS_PER_PARTITION};
use cluster::ownership::slots::Slot;
use proto::v1::{ActiveRow, Head};
use std::collections::BTreeSet;

/// A slot's expired rows are deleted as one range, at most once in this number of minutes.
const PRUNE_MINUTES: u64 = 24 * 60;
/// The size of the first page of a slot's rows.
const FIRST_PAGE_ROWS: usize = 64;

/// What this process has recorded for a slot under one claim.
#[derive(Default)]
pub struct SlotActivity {
    epoch: u64,
    /// The slot's newest minute.
    minute: u64,
    /// The logs that are listed under that minute, and those under the minute before it.
    current: BTreeSet<LogId>,
    previous: BTreeSet<LogId>,
}

/// The rows that an append adds.
pub struct Activity {
    pub writes: Writes,
    /// Whether the log is not listed under a recent minute, so that the rows must precede the swap.
    pub is_urgent: bool,
    minutes: Vec<u64>,
}

fn of_slot(slot: Slot) -> Partition {
    keys::global(Table::Active, slot.number())
}

fn of_partition(partition: u16) -> Partition {
    keys::global(Table::ActiveSlot, partition)
}

impl CassandraStore {
    /// Returns the rows that an append must add. Reads the slot's newest minute once per claim.
    pub(super) async fn activity(&self, append: &Append) -> Result<Activity, StoreError> {
        let (slot, log, epoch) = (append.slot, &append.log, append.epoch);
        let (summary, slot_key) = (of_partition(claims::partition(slot)), keys::number(slot.number().into()));
        let is_known = self.0.slots.lock().get(&slot).is_some_and(|known| known.epoch == epoch);
        let stored = match is_known {
            true => None,
            false => self.record::<Progress>(summary.clone(), slot_key.clone()).await?,
        };
        let mut slots = self.0.slots.lock();
        let known = slots.entry(slot).or_default();
        let minute = known.minute.max(stored.map_or(0, |stored| stored.position));
        if known.epoch != epoch || known.minute != minute {
            *known = SlotActivity { epoch, minute, ..SlotActivity::default() };
        }
        let mut minutes: Vec<u64> =
            fence::minutes(append).into_iter().map(|at| at.max(known.minute)).collect();
        minutes.dedup();
        minutes.retain(|minute| *minute > known.minute || !known.current.contains(log));
        let mut writes = Writes::default();
        for &minute in &minutes {
            writes.put(
                of_slot(slot),
                keys::number_and_text(minute, &keys::log_name(log)),
                minute,
                &ActiveRow {},
            );
        }
        if let Some(&newest) =
            minutes.last().filter(|newest| **newest > known.minute || known.current.is_empty())
        {
            writes.put(summary, slot_key, newest, &Progress { position: newest, bucket: 0 });
            if known.minute > 0 && newest / PRUNE_MINUTES != known.minute / PRUNE_MINUTES {
                let oldest = newest.saturating_sub(ACTIVE_MINUTES_MAX);
                let expired = Change::DeleteRange { from: KEY_MIN.to_vec(), before: keys::number(oldest) };
                writes.add(of_slot(slot), oldest, expired);
            }
        }
        let is_urgent = !known.current.contains(log) && !known.previous.contains(log);
        Ok(Activity { writes, is_urgent, minutes })
    }

    /// Remembers that an append's rows were written.
    pub(super) fn note_active(&self, append: &Append, activity: &Activity) {
        let mut slots = self.0.slots.lock();
        let Some(known) = slots.get_mut(&append.slot).filter(|known| known.epoch == append.epoch) else {
            return;
        };
        for &minute in &activity.minutes {
            if minute > known.minute {
                (known.minute, known.previous) = (minute, std::mem::take(&mut known.current));
            }
            if minute == known.minute {
                known.current.insert(append.log.clone());
            }
        }
    }

    /// Returns the logs under a slot's newest `count` minutes from `first` to `last`.
    pub(super) fn active_logs(
        &self,
        slot: Slot,
        first: u64,
        last: u64,
        count: usize,
    ) -> StoreFuture<Vec<LogId>> {
        let store = self.clone();
        Box::pin(async move {
            let (mut minutes, mut logs) = (BTreeSet::new(), BTreeSet::new());
            let visit = |partition: &Partition, row: &Row| {
                partition.open::<ActiveRow>(row)?;
                let parsed = keys::parse_number_and_text(&row.key);
                let parsed = parsed.and_then(|(minute, name)| Some((minute, keys::parse_log(name)?)));
                let (minute, log) =
                    parsed.ok_or_else(|| partition.damaged(&row.key, "its key does not parse"))?;
                minutes.insert(minute);
                logs.extend((minutes.len() <= count).then_some(log));
                Ok(minutes.len() <= count)
            };
            let select = of_slot(slot).between(first, last, FIRST_PAGE_ROWS);
            store.scan(Select { descending: true, ..select }, visit).await?;
            Ok(logs.into_iter().collect())
        })
    }

    /// Returns the slots of a partition that have ever been appended to.
    fn used_slots(&self, partition: u16) -> StoreFuture<Vec<Slot>> {
        let store = self.clone();
        Box::pin(async move {
            let mut slots = Vec::new();
            let visit = |partition: &Partition, row: &Row| {
                partition.open::<Progress>(row)?;
                slots.extend(row.key.last_chunk().and_then(|number| Slot::new(u16::from_be_bytes(*number))));
                Ok(true)
            };
            store.scan(of_partition(partition).all(usize::from(SLOTS_PER_PARTITION) + 1), visit).await?;
            Ok(slots)
        })
    }

    pub(super) async fn read_last_active(
        &self,
        slots: BTreeSet<Slot>,
        after: Option<LogId>,
        limit: usize,
    ) -> Result<ListPage<LogId, Head>, StoreError> {
        let partitions: BTreeSet<u16> = slots.iter().map(|slot| claims::partition(*slot)).collect();
        let reads: Vec<_> = partitions.into_iter().map(|partition| self.used_slots(partition)).collect();
        let mut used = all(reads).await?.concat();
        used.retain(|slot| slots.contains(slot));
        let reads: Vec<_> =
            used.into_iter().map(|slot| self.active_logs(slot, 0, u64::MAX, LAST_ACTIVE_MINUTES)).collect();
        let mut logs: BTreeSet<LogId> = all(reads).await?.into_iter().flatten().collect();
        logs.retain(|log| Some(log) > after.as_ref());
        // A log is listed before its first append, so it may have no head. Such a log takes no room in the page.
        let (limit, mut rows) = (limit.min(ACTIVE_ROWS_MAX), Vec::new());
        let mut logs = logs.into_iter();
        while rows.len() <= limit && logs.len() > 0 {
            let next: Vec<LogId> = logs.by_ref().take(limit + 1 - rows.len()).collect();
            let reads: Vec<_> = next.iter().map(|log| self.settle(log, ReadMode::Quorum)).collect();
            let heads = all(reads).await?;
            rows.extend(next.into_iter().zip(heads).filter_map(|(log, head)| Some((log, head?.head))));
        }
        Ok(first_page(rows, limit))
    }
}
