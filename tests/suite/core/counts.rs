//! Reads of a store, counted.

use simulations::world::through::Hook;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

/// Reads of the store by name.
#[derive(Clone, Default)]
pub(crate) struct Counts(Arc<Mutex<BTreeMap<&'static str, usize>>>);

impl Counts {
    /// What was read since the last time.
    pub(crate) fn take(&self) -> BTreeMap<&'static str, usize> {
        std::mem::take(&mut *self.0.lock().unwrap())
    }
}

impl Hook for Counts {
    fn read(&self, name: &'static str) {
        *self.0.lock().unwrap().entry(name).or_default() += 1;
    }
}
