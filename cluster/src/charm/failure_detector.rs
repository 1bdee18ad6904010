//! Decides which nodes are declared dead: those that have no link and are either suspected by gossip or refuse
//! connections. Pure. `docs/internals/design/failure-detection.md` explains, with measurements, why two signals are
//! required.

use super::peer_report::PeerReports;
use crate::node::{BootId, CellId, NodeId};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A member not seen since this node started is declared dead only after this time, because it may be starting too.
pub(super) const STARTUP_GRACE: Duration = Duration::from_secs(5);
/// The shorter grace period for a member that peers have seen and declare dead. By then a starting node has links to
/// most live nodes.
const LINKED_WITHIN: Duration = Duration::from_secs(1);

/// The inputs of the failure detector.
pub(super) struct FailureSignals<'a> {
    /// Peers whose links are up.
    pub(super) links: &'a BTreeMap<NodeId, BootId>,
    /// Whether gossip suspects a node or does not know it, or its address refuses connections.
    pub(super) suspects: &'a dyn Fn(&NodeId) -> bool,
    /// Peers that have had a link to this node since it started.
    pub(super) ever_linked: &'a BTreeSet<NodeId>,
    /// The time since this node started.
    pub(super) up_for: Duration,
    /// Reports from peers that may own slots.
    pub(super) reports: &'a PeerReports,
    /// This node's cell.
    pub(super) cell: &'a CellId,
    /// The cell of each known node.
    pub(super) cells: &'a BTreeMap<NodeId, CellId>,
}

impl FailureSignals<'_> {
    /// Returns the dead nodes among `others`, each with whether a second observer confirms it.
    pub(super) fn dead<'a>(&self, others: impl Iterator<Item = &'a NodeId>) -> BTreeMap<NodeId, bool> {
        others.filter(|node| self.is_dead(node)).map(|node| (node.clone(), self.is_confirmed(node))).collect()
    }

    /// Returns whether a second observer declares the node dead.
    ///
    /// The nodes of one cell share their network faults. A node of another cell is therefore confirmed dead only from
    /// outside this cell, unless no third cell reports at all.
    fn is_confirmed(&self, node: &NodeId) -> bool {
        let elsewhere = |node: &NodeId| self.cells.get(node).filter(|cell| *cell != self.cell);
        let is_in_third_cell = |observer: &NodeId| {
            elsewhere(observer).zip(elsewhere(node)).is_some_and(|(one, other)| one != other)
        };
        let needs_outsider =
            self.reports.keys().any(is_in_third_cell) && !crate::planted!(CellConfirmsItself);
        let mut observers = self.reports.iter().filter(|(_, report)| report.gone.contains(node));
        observers.any(|(observer, _)| !needs_outsider || elsewhere(observer).is_some())
    }

    fn is_dead(&self, node: &NodeId) -> bool {
        !self.links.contains_key(node) && (self.suspects)(node) && !self.may_be_starting(node)
    }

    fn may_be_starting(&self, node: &NodeId) -> bool {
        let is_missed = self.reports.values().any(|report| report.missed.contains(node));
        !self.ever_linked.contains(node)
            && self.up_for < if is_missed { LINKED_WITHIN } else { STARTUP_GRACE }
    }
}
