//! The pure plans for hot nodes and large workspaces, and the stored form of overrides.

use cluster::node::NodeId;
use cluster::ownership::balancing::{NodeRates, hot_nodes, relieve, spread};
use cluster::ownership::layout::{Layout, Override};
use cluster::ownership::slots::Slot;
use prost::Message;
use std::collections::BTreeSet;

fn node(number: usize) -> NodeId {
    NodeId::parse(&format!("node-{number}")).unwrap()
}

fn rates(rates: &[f64]) -> NodeRates {
    (0..).map(node).zip(rates.iter().copied()).collect()
}

#[test]
fn a_node_is_hot_only_above_twice_the_average_of_the_others_and_the_minimum() {
    for calm in [&[][..], &[900.0], &[99.0, 0.0], &[200.0, 150.0, 50.0]] {
        assert!(hot_nodes(&rates(calm)).is_empty(), "{calm:?}");
    }
    assert_eq!(hot_nodes(&rates(&[300.0, 0.0, 400.0, 0.0])), [node(2), node(0)]);
}

#[test]
fn slots_move_only_if_that_lowers_the_highest_rate() {
    let moved = |slots: &[f64], others: f64| {
        let rates = rates(&[slots.iter().sum(), others, others]);
        let slots: Vec<_> = Slot::all().zip(slots.iter().copied()).collect();
        relieve(&node(0), &slots, &rates).into_keys().map(Slot::number).collect::<Vec<_>>()
    };
    assert_eq!(moved(&[500.0, 500.0], 0.0), [0]);
    assert_eq!(moved(&[300.0, 300.0, 300.0], 0.0), [0, 1]);
    assert!(moved(&[990.0, 10.0], 0.0).is_empty(), "one channel would be as hot anywhere");
    assert_eq!(moved(&[800.0, 100.0, 100.0], 200.0), [1, 2], "its neighbours move instead");
    assert_eq!(moved(&[10.0; 64], 0.0).len(), 16);
}

#[test]
fn a_block_is_spread_over_the_least_busy_nodes_with_the_fewest_moves() {
    let rates = rates(&(0..20).map(f64::from).collect::<Vec<_>>());
    let mut slots: Vec<_> = Slot::all().zip((0..16).map(|number| node(number % 4))).collect();
    let moves = spread(&slots, &rates);
    assert_eq!(moves.len(), 12);
    assert_eq!(moves.values().cloned().collect::<BTreeSet<_>>(), (4..16).map(node).collect());
    slots.retain(|(slot, _)| !moves.contains_key(slot));
    slots.extend(moves);
    assert!(spread(&slots, &rates).is_empty());
}

#[test]
fn a_layout_with_an_override_for_every_slot_is_small_and_is_read_back() {
    let target = |number: usize| [Override::automatic, Override::by_operator][number % 2](node(number % 300));
    let changes = Slot::all().zip((0..).map(target).map(Some)).collect();
    let layout = Layout::default().with_overrides(&changes).with_auto_move(true);
    assert!(layout.to_row().encoded_len() < 16 * 1024);
    assert_eq!(Layout::from_row(&layout.to_row()), layout);
    assert_eq!(layout.with_cells([]).overrides().len(), 4096);
}
