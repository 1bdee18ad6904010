//! Finds the outbox rows that no task knows: those of a slot's earlier owner, of a gateway, or of a removed standby.
//!
//! It reads the store's feed of changed logs from each slot's *watermark*, a minute before which no outbox has rows.

use crate::shipper::{Cause, written_us};
use crate::table::{Table, Write};
use crate::{Replication, Result, Stage, workspace_of};
use actors_store::{LogId, replica};
use cluster::ownership::router::{Route, route};
use cluster::ownership::slots::Slot;
use futures::future::try_join_all;
use parking_lot::Mutex;
use proto::ts::MINUTE_US;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Interval between sweeps while the node's slots stay the same.
const INTERVAL: Duration = Duration::from_secs(30);
/// The feed is read from this many minutes before a watermark. Cassandra lists a log before its append commits.
const OVERLAP_MINUTES: u64 = 3;
/// Number of slots, and of logs, that are read at a time.
const PAGE: usize = 64;

pub(crate) struct Sweep {
    watermarks: Table,
    last: Mutex<Swept>,
}

/// The result of a complete sweep.
#[derive(Default)]
struct Swept {
    /// The node's claims, and the shipper's count of overflows, when it began.
    claims: Vec<u64>,
    overflows: u64,
    next_at: Duration,
    /// The claim and the newest minute of each slot that was idle and had no outbox rows.
    settled: BTreeMap<Slot, (u64, u64)>,
}

impl Sweep {
    pub(crate) fn new(watermarks: Table) -> Self {
        Self { watermarks, last: Mutex::default() }
    }
}

impl Replication {
    /// Returns the epoch of this node's claim on each slot, or 0.
    fn claims(&self) -> Vec<u64> {
        let table = self.0.routes.table().now();
        let me = self.0.routes.me();
        Slot::all()
            .map(|slot| if let Route::Local { epoch } = route(&table, me, slot) { epoch } else { 0 })
            .collect()
    }

    /// Returns a bit for each slot, which is set if the shipper knows all of the slot's unconfirmed appends.
    pub(crate) fn swept_slots(&self) -> Vec<u64> {
        let claims = self.claims();
        let overflows = self.0.shipper.state.lock().overflows;
        let last = self.0.sweep.last.lock();
        let mut bits = vec![0; claims.len() / 64];
        for (slot, (now, then)) in claims.iter().zip(&last.claims).enumerate() {
            bits[slot / 64] |=
                u64::from(*now != 0 && now == then && overflows == last.overflows) << (slot % 64);
        }
        bits
    }

    pub(crate) async fn sweep(self) -> Result<()> {
        let claims = self.claims();
        let overflows = self.0.shipper.state.lock().overflows;
        let mut settled = {
            let last = self.0.sweep.last.lock();
            if last.claims == claims && self.0.host.monotonic() < last.next_at {
                return Ok(());
            }
            if last.overflows == overflows { last.settled.clone() } else { BTreeMap::new() }
        };

        let claim = |slot: Slot| claims[usize::from(slot.number())];
        let own: BTreeSet<Slot> = Slot::all().filter(|slot| claim(*slot) != 0).collect();
        let minute = self.0.host.now_us() / MINUTE_US;
        let mut newest = self.0.store.newest_changes(&own).await?.ok_or_else(replica::unsupported)?;
        newest.retain(|slot, newest| settled.get(slot) != Some(&(claim(*slot), *newest)));

        let due: Vec<(Slot, u64)> = newest.into_iter().collect();
        for slots in due.chunks(PAGE) {
            let held = self.sweep_slots(slots).await?;
            for &(slot, newest) in slots {
                if !held.contains_key(&slot) && newest + OVERLAP_MINUTES < minute {
                    settled.insert(slot, (claim(slot), newest));
                }
            }
        }

        *self.0.sweep.last.lock() =
            Swept { claims, overflows, next_at: self.0.host.monotonic() + INTERVAL, settled };
        Ok(())
    }

    /// Sweeps slots, given with their newest minutes. Returns the watermarks of those that have outbox rows.
    async fn sweep_slots(&self, slots: &[(Slot, u64)]) -> Result<BTreeMap<Slot, u64>> {
        let watermarks = &self.0.sweep.watermarks;
        let reads: Vec<_> = slots.iter().map(|(slot, _)| watermarks.get(&slot.to_string())).collect();
        let stored = try_join_all(reads).await?;
        let mut from = BTreeMap::new();
        let mut held = BTreeMap::<Slot, u64>::new();
        for (&(slot, newest), stored) in slots.iter().zip(stored) {
            let watermark = stored.and_then(|text| text.parse::<u64>().ok()).unwrap_or(0);
            from.insert(slot, watermark.min(newest).saturating_sub(OVERLAP_MINUTES));
        }

        let mut after = None;
        let mut more = true;
        while more {
            let page = self.0.store.changed_logs(&from, after, PAGE).await?;
            after = page.rows.last().cloned();
            more = page.more;

            // Each log keeps its first minute in the page.
            let logs: BTreeMap<LogId, (Slot, u64)> =
                page.rows.into_iter().rev().map(|(at, log)| (log, at)).collect();
            let visits: Vec<_> = logs.keys().map(|log| self.visit(log)).collect();
            let oldest = try_join_all(visits).await?;
            for (&(slot, listed), oldest) in logs.values().zip(oldest) {
                if let Some(oldest) = oldest {
                    let watermark = held.entry(slot).or_insert(u64::MAX);
                    *watermark = oldest.max(listed).min(*watermark);
                }
            }
        }

        let mut writes = Vec::new();
        for (slot, newest) in slots {
            let watermark = held.get(slot).unwrap_or(newest).min(newest);
            writes.push(Write::new(&slot.to_string(), Some(watermark.to_string())));
        }
        watermarks.write(writes).await?;
        Ok(held)
    }

    /// Ships or drops a log's outbox rows. Returns the minute of the oldest, if there are any.
    async fn visit(&self, log: &LogId) -> Result<Option<u64>> {
        let Some(workspace) = workspace_of(log) else { return Ok(None) };
        let Some(record) = self.record(&workspace).await? else { return Ok(None) };
        let Some(oldest) = replica::outbox(&*self.0.store, log, 0, 1).await?.pop() else { return Ok(None) };
        let is_needed =
            record.standby.is_some() && (record.home == *self.region() || record.stage == Stage::Returning);
        if !is_needed {
            let tail = self.position(log).await?.tail;
            self.0.shipper.state.lock().droppable.insert(log.clone(), tail);
        } else if self.ships_to(&record).is_some() {
            let confirmed = self.0.shipper.state.lock().logs.get(log).and_then(|progress| progress.confirmed);
            if confirmed.is_none_or(|confirmed| confirmed.tail <= oldest.tail) {
                let since = written_us(&oldest).unwrap_or_else(|| self.0.host.now_us());
                drop(self.ship(log, &record, Cause::Unconfirmed(since)));
            }
        }
        Ok(Some(actors_store::fence::first_us(&oldest) / MINUTE_US))
    }
}
