//! The receiver rule for one log: seq `last + 1` is forwarded, seqs `<= last` are dropped, and later seqs wait until
//! the gap is filled.

use actors_slack::delivery::Delivery;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum number of events buffered behind a gap. Further events are dropped and read again later.
pub(super) const HELD_MAX: usize = 256;

/// The actions to take after an input.
#[derive(Debug, Default)]
pub(super) struct OrderOutcome {
    /// The events to forward, in order.
    pub(super) ready: Vec<Arc<Delivery>>,
    /// If set, there is a gap: read the events after this seq.
    pub(super) missing_after: Option<u64>,
}

/// The position in one log, and the events that arrived early.
#[derive(Debug, Default)]
pub(super) struct ReorderBuffer {
    last: u64,
    tail: u64,
    started: bool,
    repairing: bool,
    held: BTreeMap<u64, Arc<Delivery>>,
}

impl ReorderBuffer {
    /// Returns the last seq that was forwarded.
    pub(super) fn last(&self) -> u64 {
        self.last
    }
    /// Starts at the tail that the subscription reported. All later events are live.
    pub(super) fn start(&mut self, tail: u64) {
        if !self.started {
            self.started = true;
            self.last = self.last.max(tail);
            self.tail = self.tail.max(tail);
        }
    }
    /// Handles live events.
    pub(super) fn arrive(&mut self, events: &[Arc<Delivery>]) -> OrderOutcome {
        let mut arrived = OrderOutcome::default();
        if let (false, Some(first)) = (self.started, events.first()) {
            // A live event overtook the subscription's response, so start at that event.
            self.start(first.event.seq - 1);
        }
        for delivery in events {
            self.take(delivery, &mut arrived.ready);
        }
        self.request_repair(&mut arrived);
        arrived
    }
    /// Handles a tail announcement. It may overtake the subscription's response, and is not repeated.
    pub(super) fn tail(&mut self, tail: u64) -> OrderOutcome {
        let mut arrived = OrderOutcome::default();
        self.tail = self.tail.max(tail);
        if self.started {
            self.request_repair(&mut arrived);
        }
        arrived
    }
    /// Handles the result of a repair read: its events and the log's tail, or `None` if it failed and must be retried.
    pub(super) fn repaired(&mut self, read: Option<(Vec<Arc<Delivery>>, u64)>) -> OrderOutcome {
        self.repairing = cluster::planted!(RepairedOnce);
        let mut arrived = OrderOutcome::default();
        if let Some((events, tail)) = read {
            self.tail = self.tail.max(tail);
            if events.is_empty() {
                // The owner has nothing after `last` yet. An immediate retry would spin, so wait for the next event or
                // tail announcement.
                return arrived;
            }
            if let Some(first) = events.first() {
                // Retention may have removed the missing events. Sessions then notify their clients to skip them.
                self.last = self.last.max(first.event.seq - 1);
            }
            for delivery in &events {
                self.take(delivery, &mut arrived.ready);
            }
        }
        self.request_repair(&mut arrived);
        arrived
    }

    fn take(&mut self, delivery: &Arc<Delivery>, ready: &mut Vec<Arc<Delivery>>) {
        let seq = delivery.event.seq;
        self.tail = self.tail.max(seq);
        if seq > self.last + 1 {
            if self.held.len() < HELD_MAX {
                self.held.insert(seq, delivery.clone());
            }
            return;
        }
        if seq == self.last + 1 {
            self.last = seq;
            ready.push(delivery.clone());
        }
        while let Some(next) = self.held.remove(&(self.last + 1)) {
            self.last += 1;
            if !cluster::planted!(HeldEventsDropped) {
                ready.push(next);
            }
        }
        self.held = self.held.split_off(&(self.last + 1));
    }

    fn request_repair(&mut self, arrived: &mut OrderOutcome) {
        if self.tail > self.last && !self.repairing {
            self.repairing = true;
            arrived.missing_after = Some(self.last);
        }
    }
}

#[cfg(test)]
mod tests;
