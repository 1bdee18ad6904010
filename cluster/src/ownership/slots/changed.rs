//! A coalescing notifier for slots whose actor has stopped or whose owner has changed.

use super::Slot;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::Notify;

/// A set of changed slots with many producers and one consumer. It holds each slot once, so it is bounded and loses no
/// notification. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct ChangedSlots(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    slots: Mutex<BTreeSet<Slot>>,
    changed: Notify,
}

impl ChangedSlots {
    /// Adds a slot and wakes the consumer.
    pub fn notify(&self, slot: Slot) {
        self.0.slots.lock().insert(slot);
        self.0.changed.notify_one();
    }
    /// Returns all slots added since the last call. Waits until there is at least one.
    pub async fn next(&self) -> BTreeSet<Slot> {
        loop {
            let slots = std::mem::take(&mut *self.0.slots.lock());
            if !slots.is_empty() {
                return slots;
            }
            self.0.changed.notified().await;
        }
    }
}
