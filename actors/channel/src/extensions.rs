//! Per-node services of higher layers, which every holder of the node's router can look up by type.

use parking_lot::RwLock;
use std::any::Any;

/// At most one value of each type.
#[derive(Default)]
pub struct Extensions(RwLock<Vec<Box<dyn Any + Send + Sync>>>);

impl Extensions {
    /// Adds a value, replacing any earlier one of its type.
    pub fn insert<T: Any + Send + Sync>(&self, value: T) {
        let mut values = self.0.write();
        values.retain(|value| !value.is::<T>());
        values.push(Box::new(value));
    }

    /// Returns a copy of the value of this type.
    pub fn get<T: Any + Clone>(&self) -> Option<T> {
        self.0.read().iter().find_map(|value| value.downcast_ref()).cloned()
    }
}
