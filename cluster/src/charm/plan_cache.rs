//! Caches the set of slot owners. The table rarely changes, but is checked ten times a second.

use crate::node::NodeId;
use crate::ownership::table::SlotTable;
use std::{collections::BTreeSet, sync::Arc};

/// Values derived from one slot table.
#[derive(Default)]
pub(super) struct PlanCache {
    /// `None` before the first tick.
    table: Option<Arc<SlotTable>>,
    owners: BTreeSet<NodeId>,
}

impl PlanCache {
    /// Updates the cache from `table`. Returns whether it differs from the previous table.
    pub(super) fn update_table(&mut self, table: Arc<SlotTable>) -> bool {
        if self.table.as_ref().is_some_and(|known| Arc::ptr_eq(known, &table)) {
            return false;
        }
        self.owners = table.owners();
        self.table = Some(table);
        true
    }

    /// Returns the nodes that own slots.
    pub(super) fn owners(&self) -> impl Iterator<Item = &NodeId> {
        self.owners.iter()
    }
}
