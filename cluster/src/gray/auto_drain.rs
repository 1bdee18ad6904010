//! Decides when to drain a gray cell automatically, and when to undrain it. It is pure.
//!
//! Several nodes run this at once. The stored layout refuses an automatic order that conflicts with an operator's or
//! with another automatic one, so safety does not depend on their agreement.

use crate::node::CellId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Verdicts that are further apart than this do not form a trend, because the cell may have changed in between.
const VERDICT_GAP_MAX: Duration = Duration::from_secs(5);
/// The time until a cell is undrained doubles with each relapse, at most this many times.
const DOUBLINGS_MAX: u32 = 4;
/// A drain is a relapse if the cell's previous automatic drain ended within this time.
const RELAPSE_WITHIN: Duration = Duration::from_secs(3600);

/// The verdict on one cell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// At least half of its members reported, and nothing is wrong.
    Healthy,
    /// It serves badly.
    Gray,
    /// It is not gray, but too few of its members reported.
    Unknown,
}

/// The stored orders that concern cells.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoredOrders {
    /// The cell that is drained automatically.
    pub automatic: Option<CellId>,
    /// Whether an operator has drained a cell.
    pub has_operator_drain: bool,
    /// The cells that an operator has undrained. They are not drained automatically until they have recovered.
    pub exempt: BTreeSet<CellId>,
}

/// An automatic order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Drain the cell completely.
    Drain(CellId),
    /// The cell has recovered: lift its automatic drain, or its exemption.
    Undrain(CellId),
}

/// A cell's latest automatic drain.
#[derive(Debug)]
struct PastDrain {
    last_seen: Duration,
    relapses: u32,
}

/// One node's state of the automatic drain.
#[derive(Debug)]
pub struct AutoDrain {
    own_cell: CellId,
    drain_after: Duration,
    undrain_after: Duration,
    last_round: Duration,
    /// Each cell's verdict, and the time since which it has held.
    trends: BTreeMap<CellId, (Verdict, Duration)>,
    orders: StoredOrders,
    drains: BTreeMap<CellId, PastDrain>,
}

impl AutoDrain {
    /// Creates the state of a node in `own_cell`. A cell is drained when it has been gray for `drain_after`, and
    /// undrained when it has been healthy for `undrain_after`.
    pub fn new(own_cell: CellId, drain_after: Duration, undrain_after: Duration) -> Self {
        Self {
            own_cell,
            drain_after,
            undrain_after,
            last_round: Default::default(),
            trends: Default::default(),
            orders: Default::default(),
            drains: Default::default(),
        }
    }

    /// Takes the verdicts on all cells, and returns the order that is due. A node gives no order about its own cell,
    /// and none while its own cell is not healthy.
    pub fn round(
        &mut self,
        now: Duration,
        verdicts: &BTreeMap<CellId, Verdict>,
        orders: &StoredOrders,
    ) -> Option<Action> {
        self.note_orders(now, orders);
        self.note_verdicts(now, verdicts);
        if verdicts.get(&self.own_cell) != Some(&Verdict::Healthy) {
            return None;
        }

        let has_recovered = |cell: &&CellId| {
            let relapses = self.drains.get(*cell).map_or(0, |drain| drain.relapses);
            let hold = self.undrain_after.saturating_mul(1 << relapses.min(DOUBLINGS_MAX));
            **cell != self.own_cell && self.has_been(cell, Verdict::Healthy, hold)
        };
        if let Some(cell) = orders.automatic.iter().chain(&orders.exempt).find(has_recovered) {
            return Some(Action::Undrain(cell.clone()));
        }

        // The other cells take over the work, so all of them must be healthy.
        let unwell: Vec<&CellId> = verdicts
            .iter()
            .filter(|(_, verdict)| **verdict != Verdict::Healthy)
            .map(|(cell, _)| cell)
            .collect();
        let [cell] = unwell[..] else { return None };
        let is_free =
            orders.automatic.is_none() && !orders.has_operator_drain && !orders.exempt.contains(cell);
        (is_free && self.has_been(cell, Verdict::Gray, self.drain_after)).then(|| Action::Drain(cell.clone()))
    }

    fn has_been(&self, cell: &CellId, verdict: Verdict, time: Duration) -> bool {
        let has_lasted = |since: &Duration| self.last_round.saturating_sub(*since) >= time;
        self.trends.get(cell).is_some_and(|(trend, since)| *trend == verdict && has_lasted(since))
    }

    fn note_orders(&mut self, now: Duration, orders: &StoredOrders) {
        self.drains.retain(|_, drain| now.saturating_sub(drain.last_seen) < RELAPSE_WITHIN);
        if self.orders != *orders {
            // An operator or another node may have given the order. Earlier verdicts must not reverse it at once.
            self.trends.clear();
        }
        if let Some(cell) = &orders.automatic {
            let is_new = self.orders.automatic != orders.automatic;
            let relapses = self.drains.get(cell).map_or(0, |drain| drain.relapses + u32::from(is_new));
            self.drains.insert(cell.clone(), PastDrain { last_seen: now, relapses });
        }
        self.orders = orders.clone();
    }

    fn note_verdicts(&mut self, now: Duration, verdicts: &BTreeMap<CellId, Verdict>) {
        let is_continuous = now.saturating_sub(self.last_round) <= VERDICT_GAP_MAX;
        let trend = |(cell, verdict): (&CellId, &Verdict)| {
            let same = self.trends.get(cell).filter(|(trend, _)| is_continuous && trend == verdict);
            (cell.clone(), same.copied().unwrap_or((*verdict, now)))
        };
        self.trends = verdicts.iter().map(trend).collect();
        self.last_round = now;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cell(name: &str) -> CellId {
        CellId::parse(name).unwrap()
    }

    /// A node in cell `a` that drains after 10 s and undrains after 60 s.
    struct Run {
        auto: AutoDrain,
        second: u64,
        orders: StoredOrders,
    }

    impl Run {
        fn new(orders: StoredOrders) -> Self {
            let auto = AutoDrain::new(cell("a"), Duration::from_secs(10), Duration::from_secs(60));
            Self { auto, second: 0, orders }
        }

        /// Runs one round per second with these verdicts on `a`, `b` and `c`, and applies the first order. Returns the
        /// number of seconds before it.
        fn until_order(&mut self, verdicts: &str, seconds: u64) -> Option<(u64, Action)> {
            let verdict = |letter| match letter {
                'G' => Verdict::Gray,
                '?' => Verdict::Unknown,
                _ => Verdict::Healthy,
            };
            let verdicts = ["a", "b", "c"].map(cell).into_iter().zip(verdicts.chars().map(verdict)).collect();
            (0..seconds).find_map(|passed| {
                self.second += 1;
                let action = self.auto.round(Duration::from_secs(self.second), &verdicts, &self.orders)?;
                match &action {
                    Action::Drain(cell) => self.orders.automatic = Some(cell.clone()),
                    Action::Undrain(_) => self.orders = StoredOrders::default(),
                }
                Some((passed, action))
            })
        }
    }

    #[test]
    fn lasting_verdicts_drain_and_undrain_and_relapses_double_the_wait() {
        let mut run = Run::new(StoredOrders::default());
        for hold in [60, 120, 240, 480, 960, 960] {
            assert_eq!(run.until_order(".G.", 99), Some((10, Action::Drain(cell("b")))));
            assert_eq!(run.until_order(".G.", 99).or(run.until_order(".?.", 999)), None);
            assert_eq!(run.until_order("...", 999), Some((hold, Action::Undrain(cell("b")))));
        }
        assert_eq!(run.until_order("...", 3600), None);
        run.until_order(".G.", 99).unwrap();
        assert_eq!(run.until_order("...", 999), Some((60, Action::Undrain(cell("b")))));
    }

    #[test]
    fn interrupted_verdicts_drain_nothing() {
        let mut run = Run::new(StoredOrders::default());
        for _ in 0..5 {
            assert_eq!(run.until_order(".G.", 10).or(run.until_order("...", 1)), None);
        }
        assert_eq!(run.until_order(".G.", 10), None);
        run.second += 30;
        assert_eq!(run.until_order(".G.", 10), None, "the node was paused");
    }

    #[test]
    fn only_one_cell_is_drained_and_only_by_a_healthy_one() {
        for verdicts in [".GG", ".G?", "G..", "GG.", ".?."] {
            assert_eq!(Run::new(StoredOrders::default()).until_order(verdicts, 99), None, "{verdicts}");
        }
        let mut run = Run::new(StoredOrders { automatic: Some(cell("b")), ..StoredOrders::default() });
        assert_eq!(run.until_order("..G", 50), None);
    }

    #[test]
    fn orders_of_operators_stand() {
        let mut run = Run::new(StoredOrders { has_operator_drain: true, ..StoredOrders::default() });
        assert_eq!(run.until_order(".G.", 999).or(run.until_order("...", 999)), None);
        let mut run = Run::new(StoredOrders { exempt: [cell("b")].into(), ..StoredOrders::default() });
        assert_eq!(run.until_order(".G.", 9999), None);
        assert_eq!(run.until_order("...", 99), Some((60, Action::Undrain(cell("b")))), "the exemption ends");
        assert_eq!(run.until_order(".G.", 99), Some((10, Action::Drain(cell("b")))));
    }

    #[test]
    fn drain_by_another_node_is_not_reversed_at_once() {
        let mut run = Run::new(StoredOrders::default());
        assert_eq!(run.until_order("...", 999), None);
        run.orders.automatic = Some(cell("b"));
        assert_eq!(run.until_order("...", 99), Some((60, Action::Undrain(cell("b")))));
    }
}
