//! Spares a slot's owner the sweep after the slot's first append.
//!
//! The feed of a slot that was lately empty lists all its logs, unless events with old timestamps were appended and
//! have been pruned at once. Only a node that has owned the slot throughout knows that there were none.

use super::slot_cursor::SlotCursor;
use crate::router::Router;
use cluster::ownership::slots::Slot;
use proto::ts::Micros;
use std::collections::BTreeMap;

/// An event counts as backdated if it is this much older than its append.
pub(super) const BACKDATED_US: Micros = 3600 * 1_000_000;

/// For each slot, the epoch of this node's claim and the earliest minute of a later event that is not backdated.
#[derive(Default)]
pub(super) struct UnusedSlots(BTreeMap<Slot, (u64, u64)>);

fn own_epoch(router: &Router, slot: Slot) -> Option<u64> {
    let epoch = router.table().now().owner(slot)?.epoch;
    router.is_local(slot).then_some(epoch)
}

impl UnusedSlots {
    /// Returns all slots of this node. Call it before the feed is read.
    pub(super) fn candidates(router: &Router) -> Self {
        let minute = router.host().now_us().saturating_sub(BACKDATED_US) / 60_000_000;
        Self(Slot::all().filter_map(|slot| Some((slot, (own_epoch(router, slot)?, minute)))).collect())
    }

    /// Records the candidates that were read and are not among the used slots.
    pub(super) fn record(&mut self, candidates: Self, is_unused: impl Fn(&Slot) -> bool) {
        self.0.extend(candidates.0.into_iter().filter(|(slot, _)| is_unused(slot)));
    }

    /// Returns a cursor from before the slot's first append, if the feed is known to reach back to it.
    pub(super) fn start(&self, router: &Router, slot: Slot, newest_minute: u64) -> Option<SlotCursor> {
        let (epoch, minute) = *self.0.get(&slot)?;
        let is_whole = own_epoch(router, slot) == Some(epoch) && !router.changes().has_backdated(slot);
        if is_whole { SlotCursor::resume(SlotCursor::at(minute).encode(), newest_minute) } else { None }
    }
}
