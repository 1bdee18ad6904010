//! The event queue. It orders events by time, and breaks ties with a number drawn from the seed, so simultaneous events
//! fire in a random but reproducible order.

use crate::world::clock::Nanos;
use crate::world::machine::MachineIncarnation;
use crate::world::timer::Timer;
use cluster::host::Entropy;
use std::{
    cmp::{Ordering, Reverse},
    collections::BinaryHeap,
    sync::Arc,
};

/// The action of an event.
pub(crate) enum EventAction {
    /// Wakes a sleeper.
    Wake(Arc<Timer>),
    /// Runs a closure.
    Call(Box<dyn FnOnce() + Send>),
}

impl EventAction {
    /// Returns whether this is a sleep that no task awaits any more.
    pub(crate) fn is_cancelled(&self) -> bool {
        matches!(self, Self::Wake(timer) if Arc::strong_count(timer) == 1)
    }
}

/// One event.
pub(crate) struct QueuedEvent {
    pub(crate) at: Nanos,
    tie: u64,
    order: u64,
    pub(crate) owner: Option<MachineIncarnation>,
    pub(crate) kind: &'static str,
    pub(crate) ids: [u64; 2],
    pub(crate) fire: EventAction,
}

impl QueuedEvent {
    fn rank(&self) -> (Nanos, u64, u64) {
        (self.at, self.tie, self.order)
    }
    /// Returns the event, postponed to `at` if it was due earlier.
    pub(crate) fn postponed(mut self, at: Nanos) -> Self {
        self.at = self.at.max(at);
        self
    }
}

impl PartialEq for QueuedEvent {
    fn eq(&self, other: &Self) -> bool {
        self.rank() == other.rank()
    }
}
impl Eq for QueuedEvent {}
impl PartialOrd for QueuedEvent {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl Ord for QueuedEvent {
    fn cmp(&self, other: &Self) -> Ordering {
        self.rank().cmp(&other.rank())
    }
}

/// The pending events.
pub(crate) struct EventQueue {
    heap: BinaryHeap<Reverse<QueuedEvent>>,
    ties: Entropy,
    order: u64,
    /// Size at which cancelled sleeps are swept out.
    sweep_at: usize,
}

/// Smallest queue that is swept for cancelled sleeps.
const SWEEP_MIN: usize = 4096;

impl EventQueue {
    pub(crate) fn new(ties: Entropy) -> Self {
        Self { heap: BinaryHeap::new(), ties, order: 0, sweep_at: SWEEP_MIN }
    }

    pub(crate) fn push(
        &mut self,
        at: Nanos,
        owner: Option<MachineIncarnation>,
        kind: &'static str,
        ids: [u64; 2],
        fire: EventAction,
    ) {
        self.order += 1;
        let tie = self.ties.next_u64();
        let order = self.order;
        self.heap.push(Reverse(QueuedEvent { at, tie, order, owner, kind, ids, fire }));
        if self.heap.len() >= self.sweep_at {
            self.heap.retain(|Reverse(entry)| !entry.fire.is_cancelled());
            self.sweep_at = SWEEP_MIN.max(2 * self.heap.len());
        }
    }

    /// Reinserts an event, keeping its position among simultaneous events.
    pub(crate) fn put_back(&mut self, entry: QueuedEvent) {
        self.heap.push(Reverse(entry));
    }

    /// Returns the time of the next event.
    pub(crate) fn next_at(&self) -> Option<Nanos> {
        self.heap.peek().map(|Reverse(entry)| entry.at)
    }

    pub(crate) fn pop(&mut self) -> Option<QueuedEvent> {
        self.heap.pop().map(|Reverse(entry)| entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn order_of(seed: u64) -> Vec<u64> {
        let mut queue = EventQueue::new(Entropy::from_u64(seed));
        for id in 0..20 {
            queue.push(5, None, "call", [id, 0], EventAction::Call(Box::new(|| ())));
        }
        queue.push(4, None, "call", [99, 0], EventAction::Call(Box::new(|| ())));
        std::iter::from_fn(|| queue.pop()).map(|entry| entry.ids[0]).collect()
    }

    #[test]
    fn equal_times_come_in_an_order_that_only_the_seed_decides() {
        assert_eq!(order_of(1), order_of(1));
        assert_ne!(order_of(1), order_of(2));
        assert_eq!(order_of(1)[0], 99, "an earlier time always comes first");
        assert_eq!(order_of(2).len(), 21);
    }

    #[test]
    fn cancelled_sleeps_do_not_pile_up() {
        let mut queue = EventQueue::new(Entropy::from_u64(1));
        for at in 0..10 * SWEEP_MIN as u64 {
            queue.push(at, None, "sleep", [0, 0], EventAction::Wake(Arc::new(Timer::default())));
        }
        assert!(queue.heap.len() < SWEEP_MIN, "{} cancelled sleeps are kept", queue.heap.len());
    }
}
