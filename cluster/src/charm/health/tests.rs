//! Tests which nodes declare themselves degraded in cells with missing links.

use super::*;
use crate::node::BootId;

fn ids(names: &[&str]) -> BTreeSet<NodeId> {
    names.iter().map(|name| NodeId::parse(name).unwrap()).collect()
}
const TENTH: Duration = Duration::from_millis(100);

/// A cluster with members `a` to `d`, a store node and gateways without slots, and the links missing between them.
struct Cell {
    cuts: Vec<(&'static str, &'static str)>,
    /// Links that the first node of the pair considers bad.
    bad: Vec<(&'static str, &'static str)>,
    /// Nodes whose event loop lags.
    late: BTreeSet<NodeId>,
    /// Store read latencies, where known.
    store_ms: BTreeMap<NodeId, u64>,
    /// Members that also have the gateway role.
    member_gateways: BTreeSet<NodeId>,
    members: BTreeSet<NodeId>,
    stores: BTreeSet<NodeId>,
    gateways: BTreeSet<NodeId>,
}

impl Cell {
    /// Creates a cluster with the gateways `Gate` and `gate`.
    fn with_cuts(cuts: &[(&'static str, &'static str)]) -> Self {
        Self::of(&["Gate", "gate"], cuts)
    }
    fn of(gateways: &[&str], cuts: &[(&'static str, &'static str)]) -> Self {
        let members = ids(&["a", "b", "c", "d"]);
        let stores = ids(&["store"]);
        Self {
            cuts: cuts.to_vec(),
            bad: Default::default(),
            late: Default::default(),
            store_ms: Default::default(),
            member_gateways: Default::default(),
            members,
            stores,
            gateways: ids(gateways),
        }
    }
    /// Returns the peers to which `me` reports a healthy link.
    fn healthy_links(&self, me: &NodeId) -> BTreeSet<NodeId> {
        let mut reaches = self.reaches(me);
        reaches.retain(|other| !self.bad.contains(&(me.as_str(), other.as_str())));
        reaches
    }
    fn reaches(&self, me: &NodeId) -> BTreeSet<NodeId> {
        let is_cut = |other: &NodeId| {
            let me = me.as_str();
            let other = other.as_str();
            self.cuts.contains(&(me, other)) || self.cuts.contains(&(other, me))
        };
        let all = self.members.iter().chain(&self.stores).chain(&self.gateways);
        all.filter(|other| *other != me && !is_cut(other)).cloned().collect()
    }
    /// Returns a node's verdict after the given number of ticks, each delayed by `late`.
    fn degraded_reason(&self, name: &str, ticks: u32, late: Duration) -> Option<DegradedReason> {
        let mut monitor = HealthMonitor::default();
        (0..ticks).fold(None, |_, tick| self.tick(&mut monitor, name, tick * TENTH, late))
    }
    fn tick(
        &self,
        monitor: &mut HealthMonitor,
        name: &str,
        now: Duration,
        late: Duration,
    ) -> Option<DegradedReason> {
        let me = NodeId::parse(name).unwrap();
        let reaches = self.reaches(&me);
        let takes = |node: &NodeId| self.store_ms.get(node).copied().map(Duration::from_millis);
        let report = |node: &NodeId| {
            let reaches = self.healthy_links(node);
            let store_takes = takes(node);
            let late = self.late.iter().filter(|late| *late == node);
            let degraded = late.map(|node| (node.clone(), "late".into())).collect();
            Arc::new(PeerReport { reaches, ailing: degraded, store_takes, ..PeerReport::default() })
        };
        let reports_of = |nodes: &mut dyn Iterator<Item = &NodeId>| -> PeerReports {
            nodes.filter(|node| reaches.contains(*node)).map(|node| (node.clone(), report(node))).collect()
        };
        let reports = reports_of(&mut self.members.iter());
        let by_gateways = reports_of(&mut self.gateways.iter().chain(&self.member_gateways));
        let members = &self.members;
        let stores = &self.stores;
        let bad = reaches.difference(&self.healthy_links(&me)).cloned().collect();
        let links = reaches.iter().map(|node| (node.clone(), BootId(1))).collect();
        let by_all = reports.clone().into_iter().chain(by_gateways.clone()).collect();
        let links = &healthy_links(&me, (&links, &bad), &by_all);
        let store_takes = takes(&me);
        let me = &me;
        let reports = &reports;
        let by_gateways = &by_gateways;
        let around = PeerComparison {
            me,
            members,
            stores,
            cells: &BTreeMap::new(),
            links,
            store_latency: store_takes,
            by_members: reports,
            by_gateways,
        };
        monitor.tick(now, late, &around).cloned()
    }
    /// Returns the nodes that are degraded after ten seconds.
    fn degraded_nodes(&self) -> Vec<&str> {
        let is_degraded = |node: &&NodeId| self.degraded_reason(node.as_str(), 100, Duration::ZERO).is_some();
        self.members.iter().chain(&self.gateways).filter(is_degraded).map(NodeId::as_str).collect()
    }
}

#[test]
fn only_one_end_of_a_cut_link_is_degraded() {
    assert_eq!(Cell::with_cuts(&[]).degraded_nodes(), [""; 0]);
    assert_eq!(Cell::with_cuts(&[("a", "b")]).degraded_nodes(), ["b"], "on a tie, the last by name");
    assert_eq!(Cell::with_cuts(&[("a", "b"), ("a", "c")]).degraded_nodes(), ["a"], "it has the fewest links");
    assert_eq!(Cell::with_cuts(&[("a", "store")]).degraded_nodes(), ["a"], "the store never steps back");
    let alone = [("a", "b"), ("a", "c"), ("a", "d"), ("a", "store"), ("a", "Gate"), ("a", "gate")];
    assert_eq!(Cell::with_cuts(&alone).degraded_nodes(), [""; 0], "it gets no reports, and is declared dead");
    let all_cut = [("a", "store"), ("b", "store"), ("c", "store"), ("d", "store")];
    assert_eq!(Cell::with_cuts(&all_cut).degraded_nodes(), [""; 0], "a store that no node reaches is down");
    let from_members = [("a", "b"), ("a", "c"), ("a", "d")];
    assert_eq!(Cell::with_cuts(&from_members).degraded_nodes(), ["a"], "gateways report the other members");
    assert_eq!(Cell::of(&[], &from_members).degraded_nodes(), [""; 0]);
    let why = Cell::with_cuts(&[("a", "b")]).degraded_reason("b", 100, Duration::ZERO).unwrap();
    assert_eq!(why.to_string(), "it has no healthy link to a, but other nodes do");
}

#[test]
fn link_that_one_end_reports_bad_counts_as_missing() {
    let degraded = |bad: &[(&'static str, &'static str)]| {
        Cell { bad: bad.to_vec(), ..Cell::with_cuts(&[]) }.degraded_nodes().join(" ")
    };
    assert_eq!(degraded(&[("a", "b")]), "b");
    assert_eq!(degraded(&[("b", "a")]), "b", "either end may report it");
    assert_eq!(degraded(&[("b", "a"), ("c", "a")]), "a", "most of its links are bad");
    assert_eq!(degraded(&[("c", "store")]), "c");
    assert_eq!(degraded(&[("gate", "a")]), "gate");
    let names = ["a", "b", "c", "d", "store", "Gate", "gate"];
    let all = names.map(|one| names.map(|other| (one, other)));
    assert_eq!(degraded(&all.concat()), "", "no node has a healthy link");
    let late = Cell { bad: vec![("gate", "a")], late: ids(&["a"]), ..Cell::with_cuts(&[]) };
    assert_eq!(late.degraded_nodes(), [""; 0], "a reports lag, which affects all its links");
    let one = Cell { bad: vec![("a", "b")], ..Cell::with_cuts(&[]) };
    assert_eq!(
        one.degraded_reason("b", 100, LAG_THRESHOLD),
        Some(DegradedReason::Lagging),
        "lag may be the cause"
    );
}

#[test]
fn gateway_steps_back_unless_most_gateways_miss_the_member() {
    assert_eq!(Cell::with_cuts(&[("gate", "d")]).degraded_nodes(), ["gate"]);
    assert_eq!(Cell::with_cuts(&[("Gate", "d")]).degraded_nodes(), ["Gate"], "names do not matter");
    assert_eq!(
        Cell::with_cuts(&[("Gate", "d"), ("gate", "d")]).degraded_nodes(),
        ["d"],
        "no gateway reaches it"
    );
    assert_eq!(
        Cell::with_cuts(&[("Gate", "gate")]).degraded_nodes(),
        [""; 0],
        "gateways do not need each other"
    );
    assert_eq!(Cell::with_cuts(&[("gate", "store")]).degraded_nodes(), ["gate"]);
    let from_members = [("gate", "a"), ("gate", "b"), ("gate", "c"), ("gate", "d")];
    assert_eq!(
        Cell::with_cuts(&from_members).degraded_nodes(),
        ["gate"],
        "the other gateway reports the members"
    );
    let five = |cuts| Cell::of(&["g1", "g2", "g3", "g4", "g5"], cuts).degraded_nodes().join(" ");
    assert_eq!(five(&[("g1", "d"), ("g2", "d")]), "g1 g2", "most reach it");
    assert_eq!(five(&[("g1", "d"), ("g2", "d"), ("g3", "d")]), "d");
}

#[test]
fn member_steps_back_for_the_only_healthy_gateway() {
    let cut = [("gate", "d")];
    assert_eq!(Cell::of(&["gate"], &cut).degraded_nodes(), ["d"]);
    let with_late = Cell { late: ids(&["Gate"]), ..Cell::with_cuts(&cut) };
    assert_eq!(with_late.degraded_nodes(), ["d"], "clients are not sent to a degraded gateway");
    let with_gateways = Cell { member_gateways: ids(&["a", "b", "c", "d"]), ..Cell::of(&["gate"], &cut) };
    assert_eq!(with_gateways.degraded_nodes(), ["gate"], "members with the gateway role reach it");
}

#[test]
fn gateway_links_do_not_decide_a_cut_between_members() {
    let misses_all = [("gate", "a"), ("gate", "b"), ("gate", "c"), ("gate", "d")];
    let cuts = [&misses_all[..], &[("a", "b")]].concat();
    assert_eq!(Cell::with_cuts(&cuts).degraded_nodes(), ["b", "gate"]);
}

#[test]
fn relayed_reports_count_only_for_unreachable_nodes() {
    let id = |name: &str| NodeId::parse(name).unwrap();
    let report = |degraded: &[&str], reaches: &[&str]| {
        let degraded = degraded.iter().map(|name| (id(name), "late".into())).collect();
        Arc::new(PeerReport { ailing: degraded, reaches: ids(reaches), ..PeerReport::default() })
    };
    let direct = |by_all: &PeerReports| self_reported(Some((&id("a"), &DegradedReason::Lagging)), by_all);
    let anywhere = |reports: &PeerReports, by_all: &PeerReports| {
        let links = by_all.keys().map(|node| (node.clone(), BootId(1))).chain([(id("silent"), BootId(1))]);
        let all = with_relayed_reports((&id("a"), &links.collect()), direct(by_all), (reports, by_all));
        all.keys().map(NodeId::to_string).collect::<Vec<_>>().join(" ")
    };
    let reports: PeerReports =
        [(id("b"), report(&["b", "c", "d"], &["d"])), (id("c"), report(&[], &[]))].into();
    assert_eq!(direct(&reports).keys().map(NodeId::as_str).collect::<Vec<_>>(), ["a", "b"]);
    assert_eq!(anywhere(&reports, &reports), "a b d", "c is connected and does not report itself");
    let with = |name: &str, report| reports.clone().into_iter().chain([(id(name), report)]).collect();
    assert_eq!(
        anywhere(&reports, &with("d", report(&[], &[]))),
        "a b",
        "d owns no slots, and its own report counts"
    );
    let by_gateway = with("gate", report(&["c", "d", "e", "silent"], &[]));
    assert_eq!(anywhere(&reports, &by_gateway), "a b d e", "no member reaches e, and silent is connected");
    let of_me: PeerReports = [(id("b"), report(&["a"], &[]))].into();
    let well = with_relayed_reports((&id("a"), &BTreeMap::new()), BTreeMap::new(), (&of_me, &of_me));
    assert!(well.is_empty(), "a node ignores reports about itself");
    let reports = [(id("b"), report(&[], &["d"]))].into();
    let by_gateway = [(id("b"), report(&[], &["d"])), (id("gate"), report(&["d"], &["d"]))].into();
    assert_eq!(anywhere(&reports, &by_gateway), "a", "only members that reach d count");
}

#[test]
fn tolerates_brief_link_loss_and_lag() {
    let intact = Cell::with_cuts(&[]);
    let cut = Cell::with_cuts(&[("a", "b")]);
    assert_eq!(cut.degraded_reason("b", 50, Duration::ZERO), None);
    assert!(cut.degraded_reason("b", 51, Duration::ZERO).is_some());
    assert_eq!(intact.degraded_reason("a", 24, LAG_THRESHOLD), None);
    assert_eq!(intact.degraded_reason("a", 25, LAG_THRESHOLD), Some(DegradedReason::Lagging));
    assert_eq!(intact.degraded_reason("a", 1000, LAG_THRESHOLD - Duration::from_millis(1)), None);
}

#[test]
fn hold_time_grows_with_each_relapse() {
    let cell = Cell::with_cuts(&[]);
    let mut monitor = HealthMonitor::default();
    let mut now = Duration::ZERO;
    let mut tick = |late| {
        now += TENTH;
        cell.tick(&mut monitor, "a", now, late).is_some()
    };
    let mut rests = Vec::new();
    for _ in 0..6 {
        while !tick(LAG_THRESHOLD) {}
        let rest = (0..).take_while(|_| tick(Duration::ZERO)).count();
        rests.push(rest / 100);
    }
    // In tens of seconds. About two more seconds pass until the late ticks leave the window.
    assert_eq!(rests, [1, 2, 4, 8, 16, 16]);
    (0..6000).for_each(|_| assert!(!tick(Duration::ZERO)));
    while !tick(LAG_THRESHOLD) {}
    assert_eq!((0..).take_while(|_| tick(Duration::ZERO)).count() / 100, 1, "the hold time was reset");
}

#[test]
fn node_with_slower_store_reads_than_most_is_degraded() {
    let degraded = |takes: &[(&str, u64)]| {
        let store_ms = takes.iter().map(|(name, ms)| (NodeId::parse(name).unwrap(), *ms)).collect();
        Cell { store_ms, ..Cell::with_cuts(&[]) }.degraded_nodes().join(" ")
    };
    assert_eq!(degraded(&[("a", 16), ("b", 16), ("c", 64)]), "c");
    assert_eq!(degraded(&[("a", 16), ("b", 16), ("c", 32), ("d", 32)]), "", "the difference is small");
    assert_eq!(degraded(&[("a", 64), ("b", 128), ("c", 64), ("d", 128)]), "", "the store itself is slow");
    assert_eq!(degraded(&[("a", 16), ("b", 16), ("c", 64), ("d", 256)]), "c d");
    assert_eq!(degraded(&[("a", 16), ("b", 64), ("c", 64), ("d", 256)]), "d", "most are slow");
    assert_eq!(degraded(&[("a", 4096)]), "", "there is no peer to compare with");
    assert_eq!(degraded(&[("a", 16), ("b", 16), ("gate", 64)]), "", "gateways may be far from the store");
    let store_ms = [("a", 16), ("b", 16), ("c", 1024)].map(|(name, ms)| (NodeId::parse(name).unwrap(), ms));
    let cell = Cell { store_ms: store_ms.into(), ..Cell::with_cuts(&[]) };
    assert_eq!(cell.degraded_reason("c", 50, Duration::ZERO), None, "brief slowness is tolerated");
    let why = cell.degraded_reason("c", 51, Duration::ZERO).unwrap().to_string();
    assert_eq!(why, "its store reads take up to 1024 ms, versus 16 ms on most other nodes");
    assert_eq!(
        cell.degraded_reason("c", 100, LAG_THRESHOLD),
        Some(DegradedReason::Lagging),
        "lag may be the cause"
    );
}
