//! Tracks the cell of each member and gateway.

use crate::membership::gossip::MembershipView;
use crate::node::{CellId, Node, NodeId};
use crate::ownership::layout::Layout;
use std::collections::{BTreeMap, BTreeSet};

/// The cell of each known member and gateway.
#[derive(Debug, Default)]
pub(super) struct CellMap(BTreeMap<NodeId, CellId>);

impl CellMap {
    /// Updates the cells of this node, the members, and the connected gateways.
    ///
    /// Gossip knows the running incarnation, and the layout knows members that are down. A gateway stays in the map
    /// while gossip knows it.
    pub(super) fn update<'a>(
        &mut self,
        (me, members): (&Node, &BTreeSet<NodeId>),
        linked_gateways: impl Iterator<Item = &'a NodeId>,
        (gossip, layout): (&MembershipView, &Layout),
    ) {
        let mut nodes: BTreeSet<NodeId> = linked_gateways.cloned().collect();
        nodes.extend(
            members.iter().chain(self.0.keys().filter(|node| gossip.members.contains_key(*node))).cloned(),
        );
        let with_cell = |node: NodeId| {
            let running = gossip.members.get(&node).map(|member| &member.identity.cell);
            let cell = running.or_else(|| layout.cells().get(&node)).or_else(|| self.0.get(&node))?.clone();
            Some((node, cell))
        };
        self.0 = nodes.into_iter().filter_map(with_cell).collect();
        self.0.insert(me.id.clone(), me.cell.clone());
    }

    /// Adds the cells of connected nodes that neither gossip nor the layout knows.
    pub(super) fn add_linked(&mut self, cells: impl Iterator<Item = (NodeId, CellId)>) {
        self.0.extend(cells);
    }

    pub(super) fn cells(&self) -> &BTreeMap<NodeId, CellId> {
        &self.0
    }
}
