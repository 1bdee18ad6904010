use super::*;
use crate::node::BootId;
use crate::ownership::layout::{DrainOrigin, Order};
use crate::ownership::slots::BLOCKS;
use crate::ownership::table::Table;

const SIX: &str = "a1 a2 b1 b2 c1 c2";

/// A node's name starts with that of its cell.
fn node(name: &str) -> Node {
    Node { id: NodeId::parse(name).unwrap(), boot: BootId(1), cell: CellId::parse(&name[..1]).unwrap() }
}

/// Returns a view in which the `dead` members are confirmed dead and all others are connected.
fn view(members: &str, dead: &str) -> ClusterView {
    let nodes = || members.split(' ').map(node);
    let is_dead = |node: &Node| dead.contains(node.id.as_str());
    let state = CellView {
        lives: nodes().filter(|node| !is_dead(node)).map(|node| (node.id, node.boot)).collect(),
        gone: nodes().filter(is_dead).map(|node| (node.id, true)).collect(),
        ..CellView::starting(nodes().map(|node| node.id).collect())
    };
    ClusterView::new(Arc::new(state), Arc::default(), nodes().map(|node| (node.id, node.cell)).collect())
}

fn drained(view: &ClusterView, name: &str, percent: u32) -> ClusterView {
    let target = view.target(name).unwrap();
    let origin = DrainOrigin::Operator;
    let order = Order::Drain { target, percent, origin, by: String::new() };
    view.with_layout(Arc::new(view.layout().with_order(&order, &view.order_context(0)).unwrap()))
}

/// Returns the table in which every slot is at its place on the view's ring.
fn table_of(view: &ClusterView) -> Arc<SlotTable> {
    let owner = |slot| Owner { node: Arc::new(node(view.ring().owner(slot).unwrap().as_str())), epoch: 1 };
    let table = Table::new();
    table.apply(&Slot::all().map(|slot| (slot, owner(slot))).collect::<Vec<_>>());
    table.now().clone()
}

/// Returns the slots that the live members claim.
fn claimed(view: &ClusterView, table: &SlotTable) -> Vec<Slot> {
    let plans = view.nodes().lives.keys().map(|me| view.plan(table, &node(me.as_str())));
    let mut slots: Vec<Slot> =
        plans.flat_map(|plan| plan.claims.into_iter().chain(plan.yielded)).map(|claim| claim.slot).collect();
    slots.sort_unstable();
    slots
}

fn slots_of(table: &SlotTable, prefix: &str) -> Vec<Slot> {
    Slot::all().filter(|slot| table.owner(*slot).unwrap().node.id.as_str().starts_with(prefix)).collect()
}

#[test]
fn one_cell_has_the_flat_ring() {
    for dead in ["", "a2", "a1 a2 a3"] {
        let view = view("a1 a2 a3 a4", dead);
        assert_eq!(view.ring().placement(), view.nodes().ring().placement());
        assert!(view.critical_cells().is_empty());
    }
}

#[test]
fn each_block_is_in_one_cell_and_homes_never_change_between_builds() {
    let view = view(SIX, "");
    let homes: BTreeSet<(u16, &CellId)> =
        Slot::all().map(|slot| (slot.block(), view.home_of(slot).unwrap())).collect();
    assert_eq!(homes.len(), usize::from(BLOCKS));
    let first: String = homes.iter().take(16).map(|(_, cell)| cell.as_str()).collect();
    assert_eq!(first, "aabbbccabaaabbba", "nodes of different builds must agree");
    let table = table_of(&view);
    assert!(SIX.split(' ').all(|node| (500..900).contains(&slots_of(&table, node).len())));
}

#[test]
fn a_failure_moves_only_the_slots_of_its_own_cell() {
    let table = table_of(&view(SIX, ""));
    for (dead, prefix, takers) in [("b1", "b1", "b2"), ("b1 b2", "b", "a1 a2 c1 c2")] {
        let view = view(SIX, dead);
        let moves = view.planned_moves(&table);
        assert_eq!(moves.iter().map(|planned| planned.slot).collect::<Vec<_>>(), slots_of(&table, prefix));
        assert!(moves.iter().all(|planned| takers.contains(planned.to.as_str())));
        assert_eq!(claimed(&view, &table), slots_of(&table, prefix));
    }
    assert_eq!(claimed(&view(SIX, ""), &table_of(&view(SIX, "b1 b2"))), [], "a returning cell takes nothing");
}

#[test]
fn a_cell_with_fewer_than_half_of_its_members_is_no_home() {
    let table = table_of(&view("a1 a2 a3 b1 b2 b3 c1 c2 c3", "b1 b2"));
    assert_eq!(slots_of(&table, "b"), []);
}

#[test]
fn a_drain_needs_neither_the_drained_cell_nor_a_majority() {
    let four = "a1 a2 b1 b2";
    let table = table_of(&view("a1 a2 b1 b2", ""));
    assert_eq!(claimed(&view(four, "b1 b2"), &table), [], "half of the members are no majority");
    for dead in ["", "b1 b2"] {
        let view = drained(&view(four, dead), "b", 100);
        assert_eq!(claimed(&view, &table), slots_of(&table, "b"));
        assert_eq!(view.slots_left(&view.target("b").unwrap(), &table), slots_of(&table, "b").len());
        assert_eq!(view.majority(&node("a1").id), (2, 2));
    }
}

#[test]
fn one_percent_moves_one_block_and_a_drained_node_leaves_its_slots_to_its_cell() {
    let view = view(SIX, "");
    let table = table_of(&view);
    let step = drained(&view, "b", 1);
    assert_eq!((claimed(&step, &table).len(), step.planned_moves(&table).len()), (16, 16));
    assert!(!step.is_drained(&node("b1").id));
    assert_eq!(slots_of(&table_of(&drained(&view, "b1", 100)), "b2"), slots_of(&table, "b"));
}

#[test]
fn drained_nodes_keep_their_slots_if_nobody_else_is_left() {
    let layout = drained(&view("a1 b1", ""), "b", 100).layout().clone();
    let alone = view("a1 b1", "a1").with_layout(layout);
    assert_eq!(slots_of(&table_of(&alone), "b").len(), 4096);
}

#[test]
fn a_handover_names_the_cell_of_the_new_owner() {
    let view = view("a1 b1 c1", "");
    let me = node("a1");
    let table = table_of(&view);
    let own = slots_of(&table, "a").into_iter().map(|slot| (slot, table.owner(slot).unwrap().clone()));
    let claims = view.plan_departure(&own.collect(), &me);
    assert_eq!(claims.len(), slots_of(&table, "a").len());
    assert!(claims.iter().all(|claim| claim.to.cell != "a" && claim.to.node.starts_with(&claim.to.cell)));
}

#[test]
fn a_cell_is_critical_if_the_others_have_no_majority() {
    let critical =
        |view: ClusterView| view.critical_cells().into_iter().map(CellId::as_str).collect::<String>();
    assert_eq!(critical(view(SIX, "")), "");
    assert_eq!(critical(view(SIX, "a1")), "bc");
    assert_eq!(critical(view("a1 a2 a3 b1 b2", "")), "a");
    assert_eq!(critical(view("a1 b1", "")), "", "the store is the witness");
    assert_eq!(critical(drained(&view(SIX, ""), "a", 100)), "bc");
}
