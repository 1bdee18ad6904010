//! Adds the nodes of other regions to the manager's view.

use super::Charm;
use crate::region::RegionMap;
use crate::transport::link::roles::Role;
use std::sync::Arc;

impl Charm {
    /// Returns the regions, and adds the cells of distant gateways to the cell map.
    pub(super) fn observe_regions(&mut self) -> Arc<RegionMap> {
        self.rpc.regions().expire(self.host.monotonic());
        let regions = self.rpc.regions().map();
        if regions.has_several() {
            // Remote nodes are not in gossip, so the cells at either end of their links are known only from the links.
            let is_remote = regions.is_remote(&self.me.id);
            let gateways = self.rpc.traffic().cells().into_iter().filter(|(peer, _)| {
                (is_remote || regions.is_remote(peer)) && self.rpc.roles(peer).has(Role::Gateway)
            });
            self.cell_map.add_linked(gateways);
        }
        regions
    }
}
