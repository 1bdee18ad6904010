//! Chooses the slots to move between the nodes of one cell, for a large workspace or a hot node. It is pure.

use crate::node::NodeId;
use crate::ownership::slots::Slot;
use std::collections::BTreeMap;

/// A hot node has more than this many times the average rate of the other nodes.
const HOT_FACTOR: f64 = 2.0;
/// A hot node appends at least this many events per second.
const HOT_RATE_MIN: f64 = 100.0;
/// A plan must lower the highest rate of the nodes involved by this share, because moved channels have to reload.
const GAIN_MIN: f64 = 0.1;
/// The maximum number of slots that one plan takes from a hot node.
const MOVES_MAX: usize = 16;

/// The events per second of each node that accepts slots.
pub type NodeRates = BTreeMap<NodeId, f64>;

/// Returns the node with the lowest rate, apart from `except`.
pub fn least_busy<'a>(rates: &'a NodeRates, except: &NodeId) -> Option<&'a NodeId> {
    let others = rates.iter().filter(|(node, _)| *node != except);
    others.min_by(|a, b| a.1.total_cmp(b.1)).map(|(node, _)| node)
}

/// Returns the hot nodes, the busiest first.
pub fn hot_nodes(rates: &NodeRates) -> Vec<NodeId> {
    let total = rates.values().sum::<f64>();
    let others = rates.len().saturating_sub(1) as f64;
    let is_hot = |rate: f64| rate >= HOT_RATE_MIN && rate * others > HOT_FACTOR * (total - rate);
    let mut hot: Vec<NodeId> = rates.keys().filter(|node| is_hot(rates[*node])).cloned().collect();
    hot.sort_by(|a, b| rates[b].total_cmp(&rates[a]));
    hot
}

/// Plans moves from a hot node to the least busy ones. `slots` holds the rates of its movable slots, highest first.
///
/// A slot that would only make another node as hot stays, and the quieter slots around it move.
pub fn relieve(hot: &NodeId, slots: &[(Slot, f64)], rates: &NodeRates) -> BTreeMap<Slot, NodeId> {
    let mut rates = rates.clone();
    let mut moves = BTreeMap::new();
    let mut left = rates.get(hot).copied().unwrap_or_default();
    let goal = left * (1.0 - GAIN_MIN);
    for (slot, rate) in slots {
        let Some(to) = least_busy(&rates, hot).cloned() else { break };
        let after = rates[&to] + rate;
        if moves.len() < MOVES_MAX && after <= left * (1.0 - GAIN_MIN) {
            left -= rate;
            rates.insert(to.clone(), after);
            moves.insert(*slot, to);
        }
    }
    if left <= goal { moves } else { BTreeMap::new() }
}

/// Plans the fewest moves after which the nodes' shares of these slots differ by at most one.
///
/// `slots` holds each slot's node; those on a node outside `rates` stay. Later slots move first, to less busy nodes.
pub fn spread(slots: &[(Slot, NodeId)], rates: &NodeRates) -> BTreeMap<Slot, NodeId> {
    let share = |node: &NodeId| slots.iter().filter(|(_, at)| at == node).map(|(slot, _)| *slot).collect();
    let mut shares: Vec<(&NodeId, Vec<Slot>)> = rates.keys().map(|node| (node, share(node))).collect();
    shares.sort_by(|a, b| rates[a.0].total_cmp(&rates[b.0]));
    let mut moves = BTreeMap::new();
    while let Some(to) = (0..shares.len()).min_by_key(|at| shares[*at].1.len())
        && let Some(from) = (0..shares.len()).max_by_key(|at| shares[*at].1.len())
        && shares[from].1.len() > shares[to].1.len() + 1
        && let Some(slot) = shares[from].1.pop()
    {
        shares[to].1.push(slot);
        moves.insert(slot, shares[to].0.clone());
    }
    moves
}
