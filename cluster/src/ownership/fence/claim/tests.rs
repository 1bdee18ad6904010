//! Tests each condition of the takeover (F1) and handover (F2) rules alone, and all of them together.

use super::*;
use crate::node::{BootId, CellId};
use proptest::prelude::*;
use std::sync::Arc;

fn node(name: &str, boot: u64) -> Node {
    Node { id: NodeId::parse(name).unwrap(), boot: BootId(boot), cell: CellId::parse("a").unwrap() }
}
fn slot() -> Slot {
    Slot::new(77).unwrap()
}
fn owned(node: &Node, epoch: u64) -> Owner {
    Owner { node: Arc::new(node.clone()), epoch }
}

/// Returns the view of a node, one of five, that may take the slot from a dead owner.
fn allowed<'a>(me: &'a Node, owner: Option<&'a Owner>) -> ClaimView<'a> {
    ClaimView {
        me,
        slot: slot(),
        owner,
        owner_seen: OwnerStatus::Down,
        second_observer: true,
        successor: Some(&me.id),
        members: 5,
        members_linked: 3,
        loop_lag: Duration::from_millis(99),
    }
}

#[test]
fn a_confirmed_loss_is_claimed_by_the_successor() {
    let me = node("n", 1);
    let dead = owned(&node("m", 1), 8);
    let claim = forced_claim(&allowed(&me, Some(&dead))).unwrap();
    assert_eq!((claim.slot, claim.from_epoch, claim.to.epoch), (slot(), 8, 9));
    assert_eq!((claim.to.node.as_str(), claim.to.boot, claim.to.cell.as_str()), ("n", 1, "a"));
    for owner_seen in [OwnerStatus::Rebooted, OwnerStatus::Yields] {
        let other = ClaimView { owner_seen, ..allowed(&me, Some(&dead)) };
        assert_eq!(forced_claim(&other), Ok(claim.clone()));
    }
    let minority = ClaimView { members_linked: 1, ..allowed(&me, Some(&dead)) };
    assert!(forced_claim(&minority).is_err());
    let yields = ClaimView { owner_seen: OwnerStatus::Yields, ..minority };
    assert_eq!(forced_claim(&yields), Ok(claim), "a self-report needs no majority");
}

#[test]
fn each_condition_alone_denies_the_claim_with_its_message() {
    let me = node("n", 1);
    let other = node("p", 1);
    let dead = owned(&node("m", 1), 8);
    let base = || allowed(&me, Some(&dead));
    let table = [
        (
            ClaimView { owner_seen: OwnerStatus::Up, ..base() },
            "m owns the slot and is up: only it can hand the slot over",
        ),
        (ClaimView { second_observer: false, ..base() }, "no second member confirms that m is dead"),
        (
            ClaimView { successor: Some(&other.id), ..base() },
            "this node is not the slot's successor on the ring: p is",
        ),
        (ClaimView { successor: None, ..base() }, "this node is not the slot's successor on the ring"),
        (
            ClaimView { members_linked: 2, ..base() },
            "no majority: this node reaches 2 of 5 configured members, including itself",
        ),
        (
            ClaimView { members: 4, members_linked: 2, ..base() },
            "no majority: this node reaches 2 of 4 configured members, including itself",
        ),
        (
            ClaimView { loop_lag: Duration::from_millis(100), ..base() },
            "this node lags by 100 ms, so its view of other nodes is unreliable",
        ),
    ];
    for (view, words) in table {
        assert_eq!(forced_claim(&view).unwrap_err().to_string(), words);
    }
}

#[test]
fn in_a_cell_of_one_or_two_the_store_is_the_witness() {
    let me = node("n", 1);
    let dead = owned(&node("m", 1), 8);
    for members in [1, 2] {
        let alone =
            ClaimView { second_observer: false, members, members_linked: 1, ..allowed(&me, Some(&dead)) };
        assert!(forced_claim(&alone).is_ok(), "cell of {members}");
        let up = ClaimView { owner_seen: OwnerStatus::Up, ..alone };
        assert!(matches!(forced_claim(&up), Err(ClaimDenied::OwnerUp { .. })), "cell of {members}");
    }
}

#[test]
fn a_restarted_node_takes_its_own_slots_back_without_asking_anyone() {
    let before = owned(&node("n", 1), 8);
    let now = node("n", 2);
    let cut_off = ClaimView {
        owner_seen: OwnerStatus::Rebooted,
        second_observer: false,
        members_linked: 1,
        successor: None,
        ..allowed(&now, Some(&before))
    };
    let claim = forced_claim(&cut_off).unwrap();
    assert_eq!((claim.from_epoch, claim.to.epoch, claim.to.boot), (8, 9, 2));
}

#[test]
fn own_slot_is_not_reclaimed_and_unowned_slot_needs_no_observers() {
    let me = node("n", 1);
    let mine = owned(&me, 8);
    assert_eq!(forced_claim(&allowed(&me, Some(&mine))), Err(ClaimDenied::Ours { epoch: 8 }));
    let no_observer = ClaimView { second_observer: false, owner_seen: OwnerStatus::Up, ..allowed(&me, None) };
    assert_eq!(forced_claim(&no_observer).unwrap().to.epoch, 1);
    let minority = ClaimView { members_linked: 2, ..no_observer };
    assert!(matches!(forced_claim(&minority), Err(ClaimDenied::Minority { .. })));
}

#[test]
fn only_the_owner_moves_a_slot_and_not_again_within_ten_seconds() {
    let me = node("n", 1);
    let to = node("p", 4);
    let mine = owned(&me, 8);
    let earlier = owned(&node("n", 0), 8);
    let held = HOLD_MIN;
    let base =
        MoveView { me: &me, slot: slot(), owner: Some(&mine), to: &to, held, reason: MoveReason::Balance };
    let claim = planned_move(&base).unwrap();
    assert_eq!((claim.from_epoch, claim.to.epoch, claim.to.node.as_str(), claim.to.boot), (8, 9, "p", 4));
    for owner in [None, Some(&earlier)] {
        assert_eq!(planned_move(&MoveView { owner, ..base.clone() }), Err(MoveDenied::NotOwner));
    }
    let same = MoveView { to: &me, ..base.clone() };
    assert_eq!(planned_move(&same).unwrap_err().to_string(), "the slot is already at n");
    let young = MoveView { held: Duration::from_millis(9_999), ..base.clone() };
    assert_eq!(planned_move(&young), Err(MoveDenied::HeldTooShort { held_ms: 9_999 }));
    assert!(planned_move(&MoveView { reason: MoveReason::Drain, ..young }).is_ok());
}

#[test]
fn owner_raises_its_epoch_above_a_log_from_another_slot() {
    let mine = owned(&node("n", 1), 8);
    let claim = raised_claim(slot(), &mine, 31);
    assert_eq!((claim.from_epoch, claim.to.epoch, claim.to.node.as_str()), (8, 31, "n"));
}

proptest! {
    #[test]
    fn never_claims_from_a_live_owner_or_in_a_minority_without_consent(
        seen in 0u8..4, second: bool, next: bool, members in 1usize..9, up in 1usize..9, lag in 0u64..200,
        owner in 0u8..4,
    ) {
        let me = node("n", 2);
        let other = node("p", 1);
        let owner = [None, Some(owned(&me, 3)), Some(owned(&node("n", 1), 3)), Some(owned(&other, 3))]
            [usize::from(owner)].clone();
        let view = ClaimView {
            me: &me,
            slot: slot(),
            owner: owner.as_ref(),
            owner_seen: [OwnerStatus::Up, OwnerStatus::Down, OwnerStatus::Rebooted, OwnerStatus::Yields]
                [usize::from(seen)],
            second_observer: second,
            successor: Some(if next { &me.id } else { &other.id }),
            members,
            members_linked: up.min(members),
            loop_lag: Duration::from_millis(lag),
        };
        let Ok(claim) = forced_claim(&view) else { return Ok(()) };
        prop_assert_eq!(claim.to.epoch, claim.from_epoch + 1);
        prop_assert_eq!((claim.to.node.as_str(), claim.to.boot), ("n", 2));
        let foreign = owner.as_ref().is_some_and(|o| o.node.id == other.id);
        prop_assert!(!foreign || view.owner_seen != OwnerStatus::Up);
        let may_decide = view.members_linked * 2 > members || view.owner_seen == OwnerStatus::Yields;
        prop_assert!(!foreign || members <= 2 || (second && may_decide));
        prop_assert!(!foreign || (next && lag < 100));
    }
}
