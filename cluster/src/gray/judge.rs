//! Decides which cells are gray, from the evidence of all nodes. It is pure.
//!
//! A cell is judged only against another cell, so a fault that all cells share makes none of them gray. An observer
//! cannot tell its own faults from those of its peer, so no other cell's report alone is enough while a third
//! disagrees.

use super::evidence::{Evidence, Incidents, SLOW, Tally, WINDOW_SECONDS, most_reach};
use crate::node::CellId;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// A cell may be gray if more than this percentage of its operations fail.
const FAILED_PERCENT_MAX: u64 = 5;
/// A cell may be gray if more than this percentage of its operations are slow.
const SLOW_PERCENT_MAX: u64 = 25;
/// Bad outcomes must occur in this many seconds of the window. A crash or a pause affects fewer.
const SECONDS_MIN: u32 = 5;
/// A gray cell's share of bad operations is at least this many times that of a healthy cell.
const SHARE_FACTOR: u128 = 4;
/// The healthy cell needs so many operations that this many would have gone badly at the gray cell's rate.
const EXPECTED_MIN: u128 = 5;
/// A gray cell's links are late in at least this many times as many seconds as the observer's best links.
const LATE_FACTOR: u32 = 2;
/// Load explains slow commands if a cell's nodes do at least this much work in the window, and more than this
/// percentage of the work that the healthy cell's nodes do.
const LOADED_WORK_MIN: u64 = 100 * WINDOW_SECONDS;
const LOADED_PERCENT: u64 = 125;
/// Lack of CPU time explains late round trips and slow store reads if a cell's nodes lag in this many more seconds than
/// those of another cell.
const EXCESS_LAG_SECONDS: u32 = 3;

/// A cell that serves badly.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct GrayCell {
    /// The cell's name.
    pub cell: CellId,
    /// One clause for each finding.
    pub evidence: Vec<String>,
}

impl fmt::Display for GrayCell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is gray: in the last {WINDOW_SECONDS} s, {}", self.cell, self.evidence.join("; "))
    }
}

/// Returns the gray cells. `reports` has the evidence of each node that responded.
pub fn judge(reports: &[Evidence]) -> Vec<GrayCell> {
    let mut cells = Cells(BTreeMap::new());
    reports.iter().for_each(|report| cells.0.entry(&report.cell).or_default().push(report));
    // A cell with very bad links may be known only from the reports of other cells.
    let linked = reports.iter().flat_map(|report| report.late_seconds.keys());
    let names: BTreeSet<&CellId> = cells.0.keys().copied().chain(linked).collect();
    let verdict = |cell: &CellId| {
        let links = cells.late_links(cell).into_iter();
        let found = Symptom::ALL.into_iter().flat_map(|symptom| {
            [cells.bad_commands(cell, symptom), cells.bad_store_reads(cell, symptom)].into_iter().flatten()
        });
        let evidence: Vec<String> = found.chain(links).collect();
        (!evidence.is_empty()).then(|| GrayCell { cell: cell.clone(), evidence })
    };
    names.into_iter().filter_map(verdict).collect()
}

/// A way in which an operation goes badly.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Symptom {
    Failed,
    Slow,
}

impl Symptom {
    const ALL: [Self; 2] = [Self::Failed, Self::Slow];

    fn of(self, tally: &Tally) -> Incidents {
        match self {
            Self::Failed => tally.failed,
            Self::Slow => tally.slow,
        }
    }

    /// Returns whether `here` is bad in itself, and clearly worse than `baseline`.
    fn is_worse(self, here: &Tally, baseline: &Tally) -> bool {
        let percent_max = if self == Self::Failed { FAILED_PERCENT_MAX } else { SLOW_PERCENT_MAX };
        let bad = u128::from(self.of(here).count);
        let total = u128::from(here.total);
        // The number of bad operations that the baseline would have at this rate, times `total`.
        let expected = bad * u128::from(baseline.total);
        let found = u128::from(self.of(baseline).count) * total;
        self.of(here).seconds >= SECONDS_MIN
            && bad * 100 > u128::from(percent_max) * total
            && expected >= EXPECTED_MIN * total
            && expected / SHARE_FACTOR >= found
    }

    fn describe(self, what: &str, here: &Tally, (other, baseline): (&CellId, &Tally)) -> String {
        let went = match self {
            Self::Failed => "failed".to_owned(),
            Self::Slow => format!("took {} ms or more", SLOW.as_millis()),
        };
        let bad = self.of(here).count;
        let elsewhere = self.of(baseline).count;
        format!("{bad} of {} {what} {went}, against {elsewhere} of {} in {other}", here.total, baseline.total)
    }
}

/// The reports, by the observer's cell.
struct Cells<'a>(BTreeMap<&'a CellId, Vec<&'a Evidence>>);

impl Cells<'_> {
    fn others(&self, cell: &CellId) -> impl Iterator<Item = &CellId> {
        self.0.keys().copied().filter(move |other| *other != cell)
    }

    fn nodes(&self, cell: &CellId) -> impl Iterator<Item = &Evidence> {
        self.0.get(cell).into_iter().flatten().copied()
    }

    /// Returns the commands that the nodes of `from` sent to owners in `to`.
    fn commands(&self, from: &CellId, to: &CellId) -> Tally {
        self.nodes(from)
            .filter_map(|node| node.commands.get(to).copied())
            .fold(Tally::default(), Tally::pooled)
    }

    fn store_reads(&self, cell: &CellId) -> Tally {
        self.nodes(cell).map(|node| node.store).fold(Tally::default(), Tally::pooled)
    }

    /// Returns whether `cell` is busy, and busier than `other`. Draining it would only move the load.
    fn is_busier(&self, cell: &CellId, other: &CellId) -> bool {
        let work = |cell| self.nodes(cell).map(|node| node.work).max().unwrap_or_default();
        work(cell) >= LOADED_WORK_MIN && work(cell) > work(other).saturating_mul(LOADED_PERCENT) / 100
    }

    /// Returns whether the nodes of `cell` are shorter of CPU time than those of another cell.
    fn lags(&self, cell: &CellId) -> bool {
        let lag = |cell| most_reach(self.nodes(cell).map(|node| node.lag_seconds));
        self.others(cell).any(|other| lag(cell) >= lag(other).saturating_add(EXCESS_LAG_SECONDS))
    }

    /// Checks the commands that a cell serves. Its own clients are enough, because the cell is at fault whether their
    /// gateway or the owner is. Otherwise two other cells must agree, and each must be served well somewhere else.
    fn bad_commands(&self, cell: &CellId, symptom: Symptom) -> Option<String> {
        let seen_from = |from: &CellId| {
            let here = self.commands(from, cell);
            let is_comparable = |other: &&CellId| symptom == Symptom::Failed || !self.is_busier(cell, other);
            let baseline = |other| (other, self.commands(if from == cell { other } else { from }, other));
            let mut baselines = self.others(cell).filter(is_comparable).map(baseline);
            let (other, baseline) = baselines.find(|(_, baseline)| symptom.is_worse(&here, baseline))?;
            let what = if from == cell { "commands".to_owned() } else { format!("commands from {from}") };
            Some(symptom.describe(&what, &here, (other, &baseline)))
        };
        seen_from(cell).or_else(|| {
            let accusations: Vec<String> = self.others(cell).filter_map(seen_from).collect();
            (accusations.len() >= 2).then(|| accusations.join(", and "))
        })
    }

    /// Checks a cell's path to the store. Most of its nodes must be affected; a single node steps back by itself.
    fn bad_store_reads(&self, cell: &CellId, symptom: Symptom) -> Option<String> {
        if symptom == Symptom::Slow && self.lags(cell) {
            return None;
        }
        let is_better = |(_, baseline): &(&CellId, Tally)| {
            most_reach(self.nodes(cell).map(|node| symptom.is_worse(&node.store, baseline)))
        };
        let (other, baseline) =
            self.others(cell).map(|other| (other, self.store_reads(other))).find(is_better)?;
        Some(symptom.describe("store reads", &self.store_reads(cell), (other, &baseline)))
    }

    /// Checks the links to a cell. Most other cells must find them late. A late round trip shows at both ends, so an
    /// accusation does not count if the accused cell returns it.
    fn late_links(&self, cell: &CellId) -> Option<String> {
        let accuses = |from: &CellId, to: &CellId| most_reach(self.nodes(from).map(|node| blames(node, to)));
        let counts = |from: &CellId| accuses(from, cell) && !accuses(cell, from);
        if !most_reach(self.others(cell).map(counts)) || self.lags(cell) {
            return None;
        }
        let accusers: Vec<&CellId> = self.others(cell).filter(|from| counts(from)).collect();
        let nodes = || accusers.iter().flat_map(|from| self.nodes(from));
        let late = most_reach(nodes().filter_map(|node| node.late_seconds.get(cell).copied()));
        let best = most_reach(nodes().map(best_links));
        let names: Vec<&str> = accusers.iter().map(|from| from.as_str()).collect();
        Some(format!(
            "round trips from {} were late in {late} of {WINDOW_SECONDS} seconds, against {best} on other links, \
             which indicates packet loss or delay",
            names.join(" and ")
        ))
    }
}

/// Returns the number of late seconds of the observer's links to the cell that it reaches best.
fn best_links(observer: &Evidence) -> u32 {
    observer.late_seconds.values().copied().min().unwrap_or_default()
}

/// Returns whether an observer's links to `cell` stand out as late. An observer that finds most cells late is the
/// likely cause, and blames none. That includes one that finds several cells late and only its own on time.
fn blames(observer: &Evidence, cell: &CellId) -> bool {
    let best = best_links(observer);
    let is_late =
        |late: &u32| *late >= best.saturating_add(SECONDS_MIN).max(best.saturating_mul(LATE_FACTOR));
    let late_cells = observer.late_seconds.values().filter(|late| is_late(late)).count();
    observer.late_seconds.get(cell).is_some_and(is_late) && 2 * late_cells <= observer.late_seconds.len()
}

#[cfg(test)]
mod tests;
