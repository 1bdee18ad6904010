//! Drops a slot's state for a workspace that has left this region. Its logs may be different when it comes back.

use super::OwnedSlot;
use crate::home;
use proto::id::WorkspaceId;

impl OwnedSlot {
    /// Stops the workspace's channels and drops their tails. The subscriptions end with their sessions.
    pub(super) fn forget(&mut self, workspace: &WorkspaceId) {
        self.generation += 1;
        self.idle_tails.forget(workspace);
        for log in home::logs_in(&self.channels, workspace) {
            let Some(entry) = self.channels.get_mut(&log) else { continue };
            if let Some(hot) = entry.hot.take() {
                hot.actor.stop(Some("the workspace has left".into()));
            }
            entry.tail = None;
            entry.generation = self.generation;
            self.evict_if_idle(&log);
        }
    }
}
