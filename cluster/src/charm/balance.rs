//! Decides when this node hands slots to their owners on the ring, for example after a node has returned.
//!
//! A move forces the slot's channels to reload. Slots therefore move in small batches, and only after the cluster has
//! been stable for [`HOLD_MIN`] and this node has held the slot equally long (the handover rule, F2). An operator's
//! order to rebalance skips both waits.

use super::HANDOVER_BATCH;
use crate::node::{BootId, Node, NodeId};
use crate::ownership::claims::Claim;
use crate::ownership::cluster_view::ClusterView;
use crate::ownership::fence::HOLD_MIN;
use crate::ownership::slots::Slot;
use crate::ownership::table::Owner;
use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    time::Duration,
};

/// Interval between checks of all slots while none has to move.
const BALANCED_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The parts of the cluster view that affect placement.
#[derive(Debug, Default, PartialEq, Eq)]
struct PlacementInputs {
    linked: BTreeMap<NodeId, BootId>,
    dead: BTreeSet<NodeId>,
    leaving: BTreeSet<NodeId>,
    /// Members that are degraded or stuck. Non-members are left out because they never take slots.
    unhealthy: BTreeSet<NodeId>,
    layout_version: u64,
}

/// Tracks how long the cluster has been stable and how long each slot has been held.
#[derive(Debug, Default)]
pub(super) struct Rebalancer {
    inputs: PlacementInputs,
    stable_since: Duration,
    /// The number of orders to rebalance in the last layout seen.
    rebalances: u64,
    /// Whether such an order is still being carried out.
    is_ordered: bool,
    /// The time before which the slots are not checked again.
    next_check: Duration,
    /// The slots of this node, each with the time at which it was acquired.
    held: BTreeMap<Slot, (Owner, Duration)>,
}

impl Rebalancer {
    /// Records the slots that this node owns now.
    pub(super) fn update_owned(&mut self, own: impl Iterator<Item = (Slot, Owner)>, now: Duration) {
        let mut before = mem::take(&mut self.held);
        let since = |(slot, owner): (Slot, Owner)| {
            let known = before.remove(&slot).filter(|(known, _)| known.epoch == owner.epoch);
            (slot, known.unwrap_or((owner, now)))
        };
        self.held = own.map(since).collect();
    }

    /// Returns the moves to make now.
    pub(super) fn moves(&mut self, me: &Node, view: &ClusterView, now: Duration) -> Vec<Claim> {
        let cell = view.nodes();
        let layout = view.layout();
        // The first layout that a node reads also counts the orders from before its start.
        self.is_ordered |= self.inputs.layout_version > 0 && layout.rebalances() > self.rebalances;
        self.rebalances = layout.rebalances();

        let degraded = cell.gray.keys().filter(|node| cell.members.contains(*node));
        let inputs = PlacementInputs {
            linked: cell.lives.clone(),
            dead: cell.gone.keys().cloned().collect(),
            leaving: cell.leaving.clone(),
            unhealthy: degraded.chain(&cell.stuck).cloned().collect(),
            layout_version: layout.version(),
        };
        if inputs != self.inputs {
            self.inputs = inputs;
            self.stable_since = now;
        }

        if now.saturating_sub(self.stable_since) < HOLD_MIN && !self.is_ordered {
            return Vec::new();
        }
        if now < self.next_check && !self.is_ordered {
            return Vec::new();
        }

        let moved = |(slot, (owner, since)): (&Slot, &(Owner, Duration))| {
            let held = if self.is_ordered { HOLD_MIN } else { now.saturating_sub(*since) };
            view.plan_rebalance(*slot, owner, me, held)
        };
        let moves: Vec<Claim> = self.held.iter().filter_map(moved).take(HANDOVER_BATCH).collect();
        self.next_check = if moves.is_empty() { now + BALANCED_CHECK_INTERVAL } else { now };
        self.is_ordered &= !moves.is_empty();
        moves
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::CellId;
    use crate::ownership::claimant::CellView;
    use std::sync::Arc;

    fn node(name: &str) -> Node {
        Node { id: NodeId::parse(name).unwrap(), boot: BootId(1), cell: CellId::parse("c").unwrap() }
    }
    /// Returns a table in which `a` owns every slot.
    fn own() -> BTreeMap<Slot, Owner> {
        let owner = Owner { node: Arc::new(node("a")), epoch: 1 };
        Slot::all().map(|slot| (slot, owner.clone())).collect()
    }
    fn cell(up: &[&str]) -> CellView {
        let members: BTreeSet<NodeId> = ["a", "b"].map(|name| node(name).id).into();
        CellView {
            lives: up.iter().map(|name| (node(name).id, BootId(1))).collect(),
            ..CellView::starting(members)
        }
    }
    /// Returns the moves at the given second.
    fn at(balance: &mut Rebalancer, own: &BTreeMap<Slot, Owner>, up: &[&str], second: u32) -> Vec<Claim> {
        let cell = cell(up);
        balance.update_owned(own.iter().map(|(slot, owner)| (*slot, owner.clone())), second * SECOND);
        balance.moves(&node("a"), &ClusterView::single(cell), second * SECOND)
    }
    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn returning_node_gets_its_slots_in_batches_after_a_delay() {
        let mut balance = Rebalancer::default();
        let mut own = own();
        let me = node("a");
        assert!(at(&mut balance, &own, &[], 20).is_empty(), "no peer is up to take them");
        assert!(at(&mut balance, &own, &["b"], 50).is_empty(), "the peer has only just joined");
        assert!(at(&mut balance, &own, &["b"], 59).is_empty());
        let ring = cell(&["b"]).ring();
        let misplaced = own.keys().filter(|slot| ring.owner(**slot) != Some(&me.id)).count();
        let mut moved = 0;
        for tick in 0..100 {
            let moves = at(&mut balance, &own, &["b"], 60 + tick);
            assert!(moves.len() <= HANDOVER_BATCH);
            for claim in &moves {
                assert_eq!((claim.to.node.as_str(), claim.from_epoch, claim.to.epoch), ("b", 1, 2));
                assert_eq!(ring.owner(claim.slot), Some(&node("b").id));
                own.remove(&claim.slot);
            }
            moved += moves.len();
        }
        assert!(moved == misplaced && misplaced > 1000, "{moved} of {misplaced}");
    }

    #[test]
    fn new_slots_stay_and_nothing_moves_while_membership_changes() {
        let mut balance = Rebalancer::default();
        let mut own = own();
        let me = node("a");
        at(&mut balance, &own, &["b"], 1);
        let ring = cell(&["b"]).ring();
        let late = *own.keys().find(|slot| ring.owner(**slot) != Some(&me.id)).unwrap();
        own.get_mut(&late).unwrap().epoch = 5;
        at(&mut balance, &own, &["b"], 8);
        let moves = at(&mut balance, &own, &["b"], 12);
        assert!(moves.len() == HANDOVER_BATCH && moves.iter().all(|claim| claim.slot != late));
        for second in 13..60 {
            let up: &[&str] = if second % 9 == 0 { &[] } else { &["b"] };
            assert!(at(&mut balance, &own, up, second).is_empty() || second < 18, "{second}");
        }
    }
}
