//! Per-node services of higher layers, which every holder of the node's router can look up by type.

use std::any::Any;
use std::sync::{PoisonError, RwLock};

/// At most one value of each type.
#[derive(Default)]
pub struct Extensions(RwLock<Vec<Box<dyn Any + Send + Sync>>>);

impl Extensions {
    /// Adds a value, replacing any earlier one of its type.
    pub fn insert<T: Any + Send + Sync>(&self, value: T) {
        let mut values = self.0.write().unwrap_or_else(PoisonError::into_inner);
        values.retain(|value| !value.is::<T>());
        values.push(Box::new(value));
    }

    /// Returns a copy of the value of this type.
    pub fn get<T: Any + Clone>(&self) -> Option<T> {
        self.0
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .iter()
            .find_map(|value| value.downcast_ref())
            .cloned()
    }
}
