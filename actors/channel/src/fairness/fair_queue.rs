//! A queue per workspace, served so that all workspaces with work get equal shares of its cost. It is pure.
//!
//! This is start-time fair queueing: the workspace that has been served least goes next, and a workspace saves up no
//! credit while it is idle.

use proto::id::WorkspaceId;
use std::collections::{BTreeMap, VecDeque};

/// Number of idle workspaces whose recent cost is remembered. Beyond it, all are forgotten.
const REMEMBERED_MAX: usize = 1024;

/// The queues. The caller limits their length.
#[derive(Debug)]
pub struct FairQueue<T> {
    /// The queues that have items, ordered by the virtual time at which their next item starts.
    order: BTreeMap<(u64, WorkspaceId), VecDeque<T>>,
    /// The virtual time of each workspace in `order`, and of idle ones that were served recently.
    starts: BTreeMap<WorkspaceId, u64>,
    /// The start of the item that was served last.
    virtual_now: u64,
}

impl<T> Default for FairQueue<T> {
    fn default() -> Self {
        Self { order: BTreeMap::new(), starts: BTreeMap::new(), virtual_now: 0 }
    }
}

impl<T> FairQueue<T> {
    /// Returns whether no item is queued.
    pub fn is_empty(&self) -> bool {
        self.order.is_empty()
    }

    /// Adds an item at the end of its workspace's queue.
    pub fn push(&mut self, workspace: &WorkspaceId, item: T) {
        // A queued workspace never starts before the virtual time, so this moves only idle ones.
        let start = self.starts.entry(workspace.clone()).or_default();
        *start = self.virtual_now.max(*start);
        self.order.entry((*start, workspace.clone())).or_default().push_back(item);
    }

    /// Removes the next item, and charges its workspace the item's `cost`.
    pub fn pop(&mut self, cost: impl FnOnce(&T) -> u64) -> Option<T> {
        let ((start, workspace), mut items) = self.order.pop_first()?;
        let item = items.pop_front()?;
        let next_start = start + cost(&item);
        self.virtual_now = start;
        if self.starts.len() > self.order.len() + REMEMBERED_MAX {
            self.starts = self.order.keys().map(|(start, workspace)| (workspace.clone(), *start)).collect();
        }
        self.starts.insert(workspace.clone(), next_start);
        if !items.is_empty() {
            self.order.insert((next_start, workspace), items);
        }
        Some(item)
    }
}
