//! Adds the nodes of other regions to the manager's view, and keeps their links out of its judgement of health.

use super::Charm;
use crate::node::{BootId, NodeId};
use crate::region::RegionMap;
use crate::transport::link::roles::Role;
use std::collections::BTreeMap;
use std::sync::Arc;

impl Charm {
    /// Returns the regions, and those of `links` that stay within this node's region.
    pub(super) fn observe_regions(
        &mut self,
        links: &BTreeMap<NodeId, BootId>,
    ) -> (Arc<RegionMap>, BTreeMap<NodeId, BootId>) {
        self.rpc.regions().expire(self.host.monotonic());
        let (regions, mut near) = (self.rpc.regions().map(), links.clone());
        if regions.has_several() {
            near.retain(|peer, _| !regions.is_distant(peer));
            // Remote nodes are not in gossip, so the cells at either end of their links are known only from the links.
            let is_remote = regions.is_remote(&self.me.id);
            let gateways = self.rpc.traffic().cells().into_iter().filter(|(peer, _)| {
                (is_remote || regions.is_remote(peer)) && self.rpc.roles(peer).has(Role::Gateway)
            });
            self.cell_map.add_linked(gateways);
        }
        (regions, near)
    }
}
