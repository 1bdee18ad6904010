//! Handles owners that this node cannot reach and that no node replaces, for example when half of a cluster is down.
//!
//! Their channels accept no writes from this node. Reads go directly to the store, which has every acknowledged event.

use super::Router;
use crate::channel::load;
use crate::channel::replay::Replay;
use actors_store::{LogId, StoreError};
use cluster::node::NodeId;
use parking_lot::{Mutex, MutexGuard};
use proto::id::WorkspaceId;
use std::collections::BTreeSet;

#[derive(Debug, Default)]
pub(super) struct UnreachableOwners(Mutex<BTreeSet<NodeId>>);

impl UnreachableOwners {
    fn owners(&self) -> MutexGuard<'_, BTreeSet<NodeId>> {
        self.0.lock()
    }
}

impl Router {
    /// Replaces the set of unreachable owners.
    pub fn set_unreachable_owners(&self, owners: BTreeSet<NodeId>) {
        *self.0.unreachable.owners() = owners;
    }
    /// Marks an owner as reachable again.
    pub fn mark_reachable(&self, owner: &NodeId) {
        self.0.unreachable.owners().remove(owner);
    }
    /// Returns whether a log's owner is unreachable.
    pub fn is_owner_unreachable(&self, log: &LogId) -> bool {
        let owners = self.0.unreachable.owners();
        let owner = || self.table().now().owner(Self::slot(log)).map(|owner| owner.node.id.clone());
        !owners.is_empty() && owner().is_some_and(|owner| owners.contains(&owner))
    }
    /// Returns whether this node lacks a link to an owner of the workspace's logs, as it does during a failover.
    pub fn has_disconnected_owner(&self, workspace: &WorkspaceId) -> bool {
        let Some(peers) = &self.0.peers else { return false };
        let table = self.table().now().clone();
        let owners = table.slot_counts().iter().map(|(node, _)| &node.id);
        let lost: BTreeSet<&NodeId> =
            owners.filter(|id| *id != self.me() && !peers.is_connected(id)).collect();
        let is_lost = |slot| table.owner(slot).is_some_and(|owner| lost.contains(&owner.node.id));
        !lost.is_empty() && crate::home::slots(workspace).into_iter().any(is_lost)
    }
    /// Reads a log's tail from the store if its owner is unreachable. Otherwise returns `None`.
    pub async fn tail_if_unreachable(&self, log: &LogId) -> Option<Result<u64, StoreError>> {
        if !self.is_owner_unreachable(log) {
            return None;
        }
        metrics::counter!("waggle_unheard_reads_total").increment(1);
        Some(load::tail(&*self.0.appender.store, log).await)
    }
    /// Reads a log's events after a cursor from the store if its owner is unreachable. Otherwise returns `None`.
    pub(super) async fn events_if_unreachable(
        &self,
        log: &LogId,
        after: u64,
        limit: usize,
    ) -> Option<Result<Replay, StoreError>> {
        if !self.is_owner_unreachable(log) {
            return None;
        }
        metrics::counter!("waggle_unheard_reads_total").increment(1);
        let page = self.0.appender.store.log(log, after, limit).await;
        Some(page.map(|page| Replay::stored(log, page)))
    }
}
