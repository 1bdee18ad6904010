//! Tests the judge on clusters of two nodes per cell.

use super::*;

fn cell(name: &str) -> CellId {
    CellId::parse(name).unwrap()
}

/// Returns a tally whose bad operations are spread over the window.
fn tally(total: u64, failed: u64, slow: u64) -> Tally {
    let spread = |count: u64| Incidents { count, seconds: count.min(WINDOW_SECONDS) as u32 };
    Tally { total, failed: spread(failed), slow: spread(slow) }
}

struct Cluster(Vec<Evidence>);

impl Cluster {
    /// Returns a healthy cluster in which each cell serves its own clients. Each letter is a cell.
    fn of(cells: &str) -> Self {
        let names = || cells.chars().map(|name| cell(&name.to_string()));
        let node = |own: CellId| Evidence {
            commands: [(own.clone(), tally(500, 0, 0))].into(),
            store: tally(24, 0, 0),
            late_seconds: names().map(|other| (other, 0)).collect(),
            work: 3000,
            ..Evidence::empty(own)
        };
        Self(names().flat_map(|own| [node(own.clone()), node(own)]).collect())
    }
    fn with(mut self, cells: &str, change: impl Fn(&mut Evidence)) -> Self {
        self.0.iter_mut().filter(|node| cells.contains(node.cell.as_str())).for_each(change);
        self
    }
    fn serving(self, cells: &str, commands: Tally) -> Self {
        self.with(cells, |node| _ = node.commands.insert(node.cell.clone(), commands))
    }
    fn sending(self, from: &str, to: &str, commands: Tally) -> Self {
        self.with(from, |node| _ = node.commands.insert(cell(to), commands))
    }
    /// Makes the links between one cell and others late. Both ends notice.
    fn late(self, one: &str, others: &str, seconds: u32) -> Self {
        let set = |to: String| move |node: &mut Evidence| _ = node.late_seconds.insert(cell(&to), seconds);
        let pair = |cluster: Self, other: String| {
            cluster.with(&other, set(one.to_owned())).with(one, set(other.clone()))
        };
        others.chars().map(String::from).fold(self, pair)
    }
    fn gray(&self) -> String {
        judge(&self.0).iter().map(|gray| gray.cell.as_str()).collect()
    }
    fn evidence(&self) -> Vec<String> {
        judge(&self.0).into_iter().flat_map(|gray| gray.evidence).collect()
    }
}

#[test]
fn errors_above_five_percent_make_a_cell_gray() {
    assert_eq!(Cluster::of("abc").gray(), "");
    assert_eq!(Cluster::of("abc").serving("b", tally(500, 25, 0)).gray(), "");
    let failing = Cluster::of("abc").serving("b", tally(500, 26, 0));
    assert_eq!(failing.gray(), "b");
    assert_eq!(failing.evidence(), ["52 of 1000 commands failed, against 0 of 1000 in a"]);
    assert_eq!(Cluster::of("abc").serving("bc", tally(500, 99, 0)).gray(), "bc");
}

#[test]
fn trouble_that_all_cells_share_makes_none_gray() {
    assert_eq!(Cluster::of("abc").serving("abc", tally(500, 60, 400)).gray(), "");
    assert_eq!(
        Cluster::of("abc").serving("ac", tally(500, 20, 0)).serving("b", tally(500, 40, 0)).gray(),
        ""
    );
    assert_eq!(Cluster::of("abc").with("abc", |node| node.store = tally(24, 12, 12)).gray(), "");
    assert_eq!(Cluster::of("abc").late("a", "abc", 12).late("b", "bc", 12).late("c", "c", 12).gray(), "");
    assert_eq!(
        Cluster::of("abc").late("a", "bc", 12).late("b", "c", 12).gray(),
        "",
        "all links between cells"
    );
    assert_eq!(Cluster::of("a").serving("a", tally(500, 500, 0)).gray(), "", "there is no other cell");
}

#[test]
fn idle_cells_are_no_proof_that_the_store_works() {
    for commands in [tally(0, 0, 0), tally(10, 0, 0)] {
        assert_eq!(Cluster::of("abc").serving("ac", commands).serving("b", tally(500, 40, 0)).gray(), "");
    }
}

#[test]
fn one_crash_or_pause_is_not_gray() {
    let burst = Incidents { count: 200, seconds: 2 };
    assert_eq!(Cluster::of("abc").serving("b", Tally { total: 500, failed: burst, slow: burst }).gray(), "");
    assert_eq!(Cluster::of("abc").late("b", "ac", 4).gray(), "");
}

#[test]
fn slowness_is_gray_unless_load_explains_it() {
    let slow = || Cluster::of("abc").serving("b", tally(500, 0, 300));
    assert_eq!(slow().evidence(), ["600 of 1000 commands took 100 ms or more, against 0 of 1000 in a"]);
    assert_eq!(slow().with("b", |node| node.work = 4000).gray(), "");
    assert_eq!(slow().with("b", |node| node.lag_seconds = 15).gray(), "b", "short of CPU time without load");
    let saturated = slow().late("b", "abc", 15).with("b", |node| {
        node.work = 90_000;
        node.lag_seconds = 15;
        node.store = tally(24, 0, 20);
    });
    assert_eq!(saturated.gray(), "");
    assert_eq!(saturated.serving("b", tally(500, 50, 300)).gray(), "b", "load does not excuse errors");
}

#[test]
fn one_cell_cannot_convict_another_of_errors() {
    let bad = tally(100, 50, 0);
    assert_eq!(Cluster::of("abc").sending("a", "b", bad).gray(), "");
    let sick = Cluster::of("abc").sending("a", "b", bad).sending("a", "c", bad).serving("a", bad);
    assert_eq!(sick.gray(), "a");
    assert_eq!(Cluster::of("abc").serving("ac", bad).sending("ac", "b", bad).gray(), "ac");
    assert_eq!(Cluster::of("abc").sending("ac", "b", bad).gray(), "b", "two healthy cells agree");
}

#[test]
fn late_links_convict_the_cell_that_they_have_in_common() {
    let lossy = Cluster::of("abc").late("b", "ac", 9);
    assert_eq!(lossy.gray(), "b");
    assert!(
        lossy.evidence()[0].starts_with("round trips from a and c were late in 9 of 15 seconds, against 0")
    );
    assert_eq!(Cluster::of("abc").late("b", "abc", 9).gray(), "b", "its own links are late too");
    assert_eq!(Cluster::of("abc").late("b", "a", 15).gray(), "", "either end may be at fault");
    assert_eq!(Cluster::of("ab").late("b", "a", 15).gray(), "", "either end may be at fault");
    assert_eq!(Cluster::of("ab").late("b", "ab", 15).gray(), "b");
    let mut silent = Cluster::of("abc").late("b", "ac", 15);
    silent.0.retain(|node| node.cell != cell("b"));
    assert_eq!(silent.gray(), "b", "its own reports did not arrive");
    assert_eq!(Cluster::of("abcde").late("b", "acd", 15).gray(), "b");
}

#[test]
fn one_sick_node_convicts_neither_its_cell_nor_another() {
    let mut cluster = Cluster::of("abc");
    cluster.0[0].late_seconds.insert(cell("b"), 15);
    cluster.0[0].store = tally(24, 12, 12);
    assert_eq!(cluster.gray(), "");
    let slow_store = Cluster::of("abc").with("c", |node| node.store = tally(20, 0, 20));
    assert_eq!(slow_store.evidence(), ["40 of 40 store reads took 100 ms or more, against 0 of 48 in a"]);
}

#[test]
fn extreme_reports_do_not_overflow() {
    let most = Incidents { count: u64::MAX, seconds: u32::MAX };
    let cluster = Cluster::of("abc").with("abc", |node| {
        node.store = Tally { total: u64::MAX, failed: most, slow: most };
        node.commands.insert(node.cell.clone(), node.store);
        node.late_seconds.values_mut().for_each(|late| *late = u32::MAX);
        node.work = u64::MAX;
        node.lag_seconds = u32::MAX;
    });
    assert_eq!(cluster.gray(), "");
}
