//! Reads of the logs that were appended to, by slot and minute.

use super::rows::Kind;
use super::{Result, RowStore};
use crate::{Entry, Filter, Range};
use actors_store::fence::{ACTIVE_MINUTES_MAX, ACTIVE_PRUNED_MAX, LAST_ACTIVE_MINUTES};
use actors_store::indexes::{ChangeKey, page_of};
use actors_store::page::rows_max;
use actors_store::{ACTIVE_ROWS_MAX, ListPage, LogId, Store};
use cluster::ownership::slots::Slot;
use proto::v1::Head;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// The number of slots whose changes one statement reads.
const SLOTS_PER_READ: usize = 64;

const _: () = assert!(
    ACTIVE_MINUTES_MAX == 7 * 24 * 60 && ACTIVE_PRUNED_MAX == 2 && LAST_ACTIVE_MINUTES == 3,
    "mark_active in PostgreSQL's functions.sql has the same numbers"
);

pub(super) fn decode(entry: &Entry) -> Result<(ChangeKey, LogId)> {
    entry.name(&Kind::Active.all(), |rest| Some(((Slot::new(rest.u16()?)?, rest.u64()?), rest.log()?)))
}

fn since(slot: Slot, minute: u64) -> Range {
    Range::through(&Kind::Active.of_slot(slot).u64(minute), &Kind::Active.of_slot(slot))
}

impl RowStore {
    /// Returns the span of the last three minutes of each of these slots that has any.
    pub(super) async fn last_minutes(
        self,
        slots: BTreeSet<Slot>,
    ) -> Result<Vec<(Slot, RangeInclusive<u64>)>> {
        let Some((low, high)) = slots.first().zip(slots.last()) else { return Ok(Vec::new()) };
        let [found] =
            self.fetch([Range::through(&Kind::Minutes.of_slot(*low), &Kind::Minutes.of_slot(*high))]).await?;
        let mut spans = Vec::new();
        for entry in found {
            let slot = entry.name(&Kind::Minutes.all(), |rest| Slot::new(rest.u16()?))?;
            if slots.contains(&slot)
                && let Some((oldest, newest)) = entry.numbers().min().zip(entry.numbers().max())
            {
                spans.push((slot, oldest..=newest));
            }
        }
        Ok(spans)
    }

    #[cluster::boxed]
    pub(super) async fn read_changes(
        self,
        from: BTreeMap<Slot, u64>,
        last: Option<(ChangeKey, LogId)>,
        limit: usize,
    ) -> Result<ListPage<ChangeKey, LogId>> {
        let last = last.map(|((slot, minute), log)| Kind::Active.of_slot(slot).u64(minute).and_log(&log));
        let slots = from.keys().copied().collect();
        let mut ranges = Vec::new();
        let mut rows = Vec::new();
        for (slot, minutes) in self.clone().last_minutes(slots).await? {
            let range = since(slot, from[&slot]).after(last.as_ref()).limit(rows_max(limit) + 1);
            if *minutes.end() >= from[&slot] && range.low < range.high {
                ranges.push(range);
            }
        }
        for ranges in ranges.chunks(SLOTS_PER_READ) {
            for entry in self.fetch_all(ranges, Filter::default()).await?.iter().flatten() {
                rows.push(decode(entry)?);
            }
            if rows.len() > rows_max(limit) {
                break;
            }
        }
        Ok(page_of(rows, limit))
    }

    #[cluster::boxed]
    pub(super) async fn read_last_active(
        self,
        slots: BTreeSet<Slot>,
        last: Option<LogId>,
        limit: usize,
    ) -> Result<ListPage<LogId, Head>> {
        let mut logs = BTreeSet::new();
        for spans in self.clone().last_minutes(slots).await?.chunks(SLOTS_PER_READ) {
            let ranges: Vec<Range> =
                spans.iter().map(|(slot, minutes)| since(*slot, *minutes.start())).collect();
            for entry in self.fetch_all(&ranges, Filter::default()).await?.iter().flatten() {
                logs.extend(Some(decode(entry)?.1).filter(|log| Some(log) > last.as_ref()));
            }
        }
        let limit = limit.min(ACTIVE_ROWS_MAX);
        let more = logs.len() > limit;
        let logs = Vec::from_iter(logs.into_iter().take(limit));
        let heads = self.heads(logs.clone()).await?;
        Ok(ListPage {
            rows: logs.into_iter().zip(heads).filter_map(|(log, head)| Some((log, head?))).collect(),
            more,
        })
    }
}
