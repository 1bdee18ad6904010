//! Per-node services of higher layers, which every holder of the node's router can look up by type.

use crate::bus::Bus;
use crate::router::homes::HomeState;
use crate::views::ViewCache;
use parking_lot::RwLock;
use std::any::Any;
use std::sync::{Arc, OnceLock};

/// At most one value of each type.
#[derive(Default)]
pub struct Extensions {
    values: RwLock<Vec<Box<dyn Any + Send + Sync>>>,
    /// Every append asks for the bus, so it is found without a lock.
    bus: OnceLock<Arc<Bus>>,
    pub(crate) homes: OnceLock<HomeState>,
    pub(crate) views: OnceLock<ViewCache>,
}

impl Extensions {
    /// Adds a value, replacing any earlier one of its type.
    pub fn insert<T: Any + Send + Sync>(&self, value: T) {
        let mut values = self.values.write();
        values.retain(|value| !value.is::<T>());
        values.push(Box::new(value));
    }

    /// Returns a copy of the value of this type.
    pub fn get<T: Any + Clone>(&self) -> Option<T> {
        self.values.read().iter().find_map(|value| value.downcast_ref()).cloned()
    }

    /// Like [`Self::get`], for a cache that starts empty. Of two concurrent first calls, one's value is kept.
    pub fn get_or_default<T: Any + Clone + Default + Send + Sync>(&self) -> T {
        self.get().unwrap_or_else(|| {
            let value = T::default();
            self.insert(value.clone());
            value
        })
    }

    /// Returns the node's bus, if it has one.
    pub fn bus(&self) -> Option<&Arc<Bus>> {
        self.bus.get()
    }

    pub(crate) fn set_bus(&self, bus: Arc<Bus>) {
        assert!(self.bus.set(bus).is_ok(), "a node has at most one bus");
    }
}
