//! Checks a node's decision for each slot (claim, wait or suspend) against `golden/decisions.txt`. The cases cover the
//! takeover rule (F1) and the fresh-claim rule (F6).
//!
//! To accept new decisions, delete the file and run this test. It rewrites the file and fails once. Commit the file
//! with the reason for the change.
#![allow(clippy::disallowed_methods, reason = "the test reads its golden file from disk")]

use super::failure_detector::FailureSignals;
use super::peer_report::{PeerReport, PeerReports};
use crate::node::{BootId, CellId, Node, NodeId};
use crate::ownership::claimant::CellView;
use crate::ownership::cluster_view::ClusterView;
use crate::ownership::fence::{Freshness, freshness};
use crate::ownership::slots::Slot;
use crate::ownership::table::{Owner, Table};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
    sync::Arc,
    time::Duration,
};

const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/golden/decisions.txt");

/// The view of node `a`. Each letter is a node. Every slot is with its owner on the ring of all members.
#[derive(Clone, Copy)]
struct Case {
    members: &'static str,
    /// Nodes without a link.
    silent: &'static str,
    suspected: &'static str,
    /// Nodes that every connected peer declares dead. The next field lists those that the peers once had a link to.
    confirmed: &'static str,
    missed: &'static str,
    /// Nodes without a link since startup, and the time since startup in ms.
    unmet: (&'static str, u64),
    rebooted: &'static str,
    degraded: &'static str,
    lag_ms: u64,
    /// Milliseconds since the store last responded, and whether most other nodes reach it.
    storeless: (u64, bool),
}

const HEALTHY: Case = Case {
    members: "abcd",
    silent: "",
    suspected: "",
    confirmed: "",
    missed: "",
    unmet: ("", 60_000),
    rebooted: "",
    degraded: "",
    lag_ms: 0,
    storeless: (0, true),
};
const DEAD: Case = Case { silent: "d", suspected: "d", confirmed: "d", ..HEALTHY };

const CASES: [(&str, Case); 17] = [
    ("all nodes are healthy", HEALTHY),
    ("the link to d is silent, but gossip reaches d", Case { suspected: "", ..DEAD }),
    ("gossip suspects d, but its link is up", Case { silent: "", ..DEAD }),
    ("d is silent and suspected, but no peer confirms it", Case { confirmed: "", ..DEAD }),
    ("d is silent and suspected, and peers confirm it", DEAD),
    ("the same, and this node lags by 100 ms", Case { lag_ms: 100, ..DEAD }),
    ("the same, 4 s after startup, and d was never seen", Case { unmet: ("d", 4000), ..DEAD }),
    ("the same, but peers have seen d", Case { unmet: ("d", 4000), missed: "d", ..DEAD }),
    ("the same after 5 s, and no node has seen d", Case { unmet: ("d", 5000), ..DEAD }),
    ("c and d are dead", Case { silent: "cd", suspected: "cd", confirmed: "cd", ..HEALTHY }),
    ("the other node of two is dead", Case { members: "ad", confirmed: "", ..DEAD }),
    ("d has restarted", Case { rebooted: "d", ..HEALTHY }),
    ("d reports itself as degraded", Case { degraded: "d", ..HEALTHY }),
    ("the same, and b and c are unreachable", Case { degraded: "d", silent: "bc", ..HEALTHY }),
    ("the store has not responded for 1.9 s", Case { storeless: (1900, true), ..HEALTHY }),
    ("the same for 2 s, and most other nodes reach it", Case { storeless: (2000, true), ..HEALTHY }),
    ("the same for 2 s, and other nodes do not reach it", Case { storeless: (2000, false), ..HEALTHY }),
];

fn ids(letters: &str) -> BTreeSet<NodeId> {
    letters.chars().map(|letter| NodeId::parse(&letter.to_string()).unwrap()).collect()
}

fn first_incarnation(id: &NodeId) -> Node {
    Node { id: id.clone(), boot: BootId(1), cell: CellId::parse("c").unwrap() }
}

impl Case {
    fn view(&self) -> CellView {
        let others = &ids(self.members) - &ids("a");
        let boot_of =
            |peer: &NodeId| (peer.clone(), BootId(1 + u64::from(ids(self.rebooted).contains(peer))));
        let boots: BTreeMap<NodeId, BootId> = (&others - &ids(self.silent)).iter().map(boot_of).collect();
        let report = Arc::new(PeerReport {
            gone: ids(self.confirmed),
            missed: ids(self.missed),
            ..PeerReport::default()
        });
        let reports: PeerReports = boots.keys().map(|peer| (peer.clone(), report.clone())).collect();
        let met = &others - &ids(self.unmet.0);
        let up_for = Duration::from_millis(self.unmet.1);
        let suspects = |node: &NodeId| ids(self.suspected).contains(node);
        let gone = FailureSignals {
            links: &boots,
            suspects: &suspects,
            ever_linked: &met,
            up_for,
            reports: &reports,
            cell: &CellId::parse("c").unwrap(),
            cells: &BTreeMap::new(),
        }
        .dead(others.iter());
        let degraded = ids(self.degraded).into_iter().map(|node| (node, "late".to_owned())).collect();
        let loop_lag = Duration::from_millis(self.lag_ms);
        CellView { lives: boots, gone, gray: degraded, loop_lag, ..CellView::starting(ids(self.members)) }
    }

    /// Returns one line for each kind of decision, with the number of slots it applies to.
    fn decisions(&self) -> BTreeMap<String, usize> {
        let me = first_incarnation(&NodeId::parse("a").unwrap());
        let view = self.view();
        let ring = CellView::starting(ids(self.members)).ring();
        let owner =
            |slot| (slot, Owner { node: Arc::new(first_incarnation(ring.owner(slot).unwrap())), epoch: 1 });
        let rows: BTreeMap<Slot, Owner> = Slot::all().map(owner).collect();
        let table = Table::new();
        table.apply(&rows.clone().into_iter().collect::<Vec<_>>());
        let plan = ClusterView::single(view).plan(&table.now(), &me);
        let of = |slot: Slot| &rows[&slot].node.id;
        let claims = plan.claims.iter().map(|claim| format!("claim: from {}, immediately", of(claim.slot)));
        let yielded = plan.yielded.iter().map(|claim| format!("claim: from {}, in batches", of(claim.slot)));
        let waits = plan.denied.iter().map(|(_, why)| format!("wait: {why}"));
        let own = match freshness(Duration::from_millis(self.storeless.0), Duration::ZERO, self.storeless.1) {
            Freshness::Fresh => "serve",
            Freshness::Stale { .. } => "suspend: reads are marked as stale",
            Freshness::Silent => "suspend: no responses",
        };
        let own = rows.values().filter(|owner| *owner.node == me).map(|_| own.to_owned());
        let mut decisions = BTreeMap::new();
        claims
            .chain(yielded)
            .chain(waits)
            .chain(own)
            .for_each(|what| *decisions.entry(what).or_default() += 1);
        decisions
    }
}

#[test]
fn slot_decisions_match_golden_file() {
    let mut text = String::new();
    for (about, case) in CASES {
        writeln!(text, "{about}").unwrap();
        case.decisions().iter().for_each(|(what, slots)| writeln!(text, "{slots:>6} {what}").unwrap());
    }
    let Ok(golden) = std::fs::read_to_string(FILE) else {
        std::fs::write(FILE, &text).unwrap();
        panic!("wrote {FILE}: review and commit it");
    };
    assert!(text == golden, "{FILE} differs from the current decisions:\n{text}");
}
