//! Who is taken for gone: a node without a link whom gossip suspects, or whose machine refuses connections. Pure.
//! Why two signs, with the figures: "Who is taken for gone" in ARCHITECTURE.md.

use super::sight::Said;
use crate::node::{BootId, NodeId};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A member that this node has not seen since it started is gone after this long: it may be starting, too.
pub(super) const GRACE: Duration = Duration::from_secs(5);
/// Unless others have seen it, and say that it is gone. By now a node that starts has links to most that are there.
const LINKED_WITHIN: Duration = Duration::from_secs(1);

/// What a node has to go by.
pub(super) struct Signs<'a> {
    /// Peers whose links are up.
    pub(super) links: &'a BTreeMap<NodeId, BootId>,
    /// Whether gossip suspects a node or does not know it, or nobody listens at its address.
    pub(super) suspects: &'a dyn Fn(&NodeId) -> bool,
    /// Peers to which there was a link since this node's start.
    pub(super) met: &'a BTreeSet<NodeId>,
    /// Since that start.
    pub(super) up_for: Duration,
    /// By peers that may own slots.
    pub(super) said: &'a Said,
}

impl Signs<'_> {
    /// Those of some other nodes that are gone, and whether a second observer says so.
    pub(super) fn gone<'a>(&self, others: impl Iterator<Item = &'a NodeId>) -> BTreeMap<NodeId, bool> {
        let agrees = |node: &NodeId| self.said.values().any(|sight| sight.gone.contains(node));
        others.filter(|node| self.is_gone(node)).map(|node| (node.clone(), agrees(node))).collect()
    }

    fn is_gone(&self, node: &NodeId) -> bool {
        !self.links.contains_key(node) && (self.suspects)(node) && !self.may_be_starting(node)
    }

    fn may_be_starting(&self, node: &NodeId) -> bool {
        let is_missed = self.said.values().any(|sight| sight.missed.contains(node));
        !self.met.contains(node) && self.up_for < if is_missed { LINKED_WITHIN } else { GRACE }
    }
}
