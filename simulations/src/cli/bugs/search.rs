//! Searches for each injected bug: first with its kept seed, and then with the seeds from 1 on.

use super::Bugs;
use crate::cli::run_args::{RunArgs, find_bug};
use crate::cli::{pool, shrink};
use anyhow::Context;
use cluster::planted::InjectedBug;
use simulations::reachability::ReachabilityTracker;
use std::{collections::BTreeMap, ops::ControlFlow, process::ExitCode};

/// CPU seconds after which a seed counts as stuck in a loop: four times the cost of a passing failover run.
const CPU_SECONDS: u64 = 120;
/// Size of the cluster used for bugs that need several nodes.
const NODES: usize = 3;
/// Maximum number of plans tried when shrinking one failure.
const TRIES: usize = 250;
/// The label of a bug that keeps a series of seeds from reaching some situation.
const NOT_REACHED: &str = "not reached";
/// The seed to try first, for each bug that seed 1 does not expose.
const KEPT_SEEDS: &str = include_str!("../../../bug-seeds.txt");

/// The bugs that must also trip an assertion of the product.
const ASSERTED: [InjectedBug; 7] = [
    InjectedBug::DeliverBeforeCommit,
    InjectedBug::RefusalTakenForSuccess,
    InjectedBug::UnknownIsRefused,
    InjectedBug::UnknownIsApplied,
    InjectedBug::EpochFalls,
    InjectedBug::TimeGoesBack,
    InjectedBug::LiveOvertakesReplay,
];

/// The bugs that show only if several nodes share the slots.
const OF_SEVERAL_NODES: [InjectedBug; 16] = [
    InjectedBug::ActiveNotLookedAt,
    InjectedBug::BeaconBeforeAppend,
    InjectedBug::ForwardLoop,
    InjectedBug::RelayTrustsAnyOwner,
    InjectedBug::ClaimUnconditional,
    InjectedBug::ForwardedAnew,
    InjectedBug::LostIsRefused,
    InjectedBug::LostWriteIsRefused,
    InjectedBug::NewsOfSlotsKept,
    InjectedBug::NotRenewedOnLink,
    InjectedBug::NotRenewedOnMove,
    InjectedBug::OlderNewsWins,
    InjectedBug::PeerReplaySkipsFirst,
    InjectedBug::SlotsNeverRest,
    InjectedBug::TurnNotKept,
    InjectedBug::UnsentIsApplied,
];

/// A seed that exposed a bug, and the check that caught it.
struct Detection {
    seed: u64,
    by: String,
    /// Whether an assertion of the product failed too.
    is_asserted: bool,
}

impl Detection {
    fn new(ended: &pool::SeedResult, by: String) -> Self {
        Self {
            seed: ended.seed,
            by,
            is_asserted: ended.counts().any(|(name, _)| name == "assertions.failed"),
        }
    }
}

/// How to look for one bug.
struct Trial {
    bug: InjectedBug,
    arguments: RunArgs,
    kept_seed: u64,
}

impl Bugs {
    /// Searches for each bug. The exit code is 1 if any bug was not detected.
    pub(crate) fn run(&self) -> anyhow::Result<ExitCode> {
        let trials = self.trials()?;
        println!("{:<28} {:<12} {:>5}  {:<28} description", "bug", "breaks", "seed", "found by");

        // The pool numbers the trials, and returns the results of their kept seeds in that order.
        let start = |number: u64| {
            let trial = &trials[number as usize];
            pool::start(trial.kept_seed, &trial.arguments, Some(CPU_SECONDS))
        };
        let mut detections = Vec::new();
        pool::run(0..trials.len() as u64, &start, &mut |ended| {
            let trial = &trials[detections.len()];
            let found = match ended.invariant() {
                Some(by) => Some(Detection { seed: trial.kept_seed, ..Detection::new(&ended, by) }),
                None => self.search(&trial.arguments)?,
            };
            trial.print(found.as_ref());
            detections.push(found);
            Ok(ControlFlow::Continue(()))
        })?;

        let found: Vec<(&Trial, Detection)> =
            trials.iter().zip(detections).filter_map(|(trial, found)| Some((trial, found?))).collect();
        if self.shrink {
            shrink_plans(&found)?;
        }
        for (trial, Detection { seed, by, .. }) in &found {
            if *seed != trial.kept_seed && by != NOT_REACHED {
                println!(
                    "to skip the search, put this line in simulations/bug-seeds.txt: {} {seed}",
                    trial.bug.name()
                );
            }
        }

        let asserted =
            Vec::from_iter(found.iter().filter(|(_, found)| found.is_asserted).map(|(trial, _)| trial.bug));
        let names = Vec::from_iter(asserted.iter().map(|bug| bug.name()));
        println!("these also trip an assertion: {}", names.join(", "));
        let is_unasserted = |trial: &Trial| ASSERTED.contains(&trial.bug) && !asserted.contains(&trial.bug);
        for trial in trials.iter().filter(|trial| is_unasserted(trial)) {
            println!("{} must trip an assertion, and does not", trial.bug.name());
        }

        let missed = trials.len() - found.len();
        println!("{} found, {missed} not found", found.len());
        Ok(if missed == 0 && !trials.iter().any(is_unasserted) {
            ExitCode::SUCCESS
        } else {
            ExitCode::FAILURE
        })
    }

    fn trials(&self) -> anyhow::Result<Vec<Trial>> {
        let only = self.only.iter().map(|name| find_bug(name)).collect::<anyhow::Result<Vec<_>>>()?;
        let kept = kept_seeds()?;
        let selected = InjectedBug::ALL.iter().copied().filter(|bug| only.is_empty() || only.contains(bug));
        let trial =
            |bug| Trial { bug, arguments: arguments(bug), kept_seed: kept.get(&bug).copied().unwrap_or(1) };
        Ok(selected.map(trial).collect())
    }

    /// Returns the first seed that exposes a bug.
    fn search(&self, arguments: &RunArgs) -> anyhow::Result<Option<Detection>> {
        let mut found = None;
        let mut watch = ReachabilityTracker::default();
        let start = |seed| pool::start(seed, arguments, Some(CPU_SECONDS));
        pool::run(1..=self.seeds_max, &start, &mut |ended| {
            let is_watched = arguments.checks_reachability();
            let never = watch.next(ended.counts()).filter(|missing| is_watched && !missing.is_empty());
            let Some(by) = ended.invariant().or(never.map(|_| NOT_REACHED.to_owned())) else {
                return Ok(ControlFlow::Continue(()));
            };
            found = Some(Detection::new(&ended, by));
            Ok(ControlFlow::Break(()))
        })?;
        Ok(found)
    }
}

impl Trial {
    fn print(&self, found: Option<&Detection>) {
        let (seed, by) = match found {
            Some(found) => (found.seed.to_string(), found.by.clone()),
            None => ("-".into(), "NOT FOUND".into()),
        };
        let bug = self.bug;
        println!("{:<28} {:<12} {seed:>5}  {by:<28} {}", bug.name(), bug.breaks(), bug.about());
    }
}

fn kept_seeds() -> anyhow::Result<BTreeMap<InjectedBug, u64>> {
    let mut seeds = BTreeMap::new();
    for line in KEPT_SEEDS.lines().filter(|line| !line.starts_with('#')) {
        let malformed =
            || format!("simulations/bug-seeds.txt: expected a bug and a seed, but found {line:?}");
        let (name, seed) = line.split_once(' ').with_context(malformed)?;
        seeds.insert(find_bug(name).with_context(malformed)?, seed.parse().with_context(malformed)?);
    }
    Ok(seeds)
}

/// Enables the bug in the scenario that can expose it.
fn arguments(bug: InjectedBug) -> RunArgs {
    let scenario = match bug {
        InjectedBug::BeaconBeforeAppend | InjectedBug::RefusalHidesFirstTry | InjectedBug::NoEagerRestart => {
            "in-flight"
        }
        InjectedBug::LaterFollowUpsRecorded => "follow-ups",
        _ if bug.breaks() == "rows" => "rows",
        _ if bug.breaks() == "homes" => "storing-regions",
        _ if matches!(bug.breaks(), "access" | "erasure" | "responses") => "surfaces",
        _ if bug.breaks() == "cassandra" => "cassandra",
        _ if bug.breaks().split(", ").any(|rule| matches!(rule, "cells" | "drain")) => "cells",
        // These show only if links are cut for a while, and the slot rows are checked meanwhile.
        InjectedBug::OneObserver | InjectedBug::MinorityTakes => "failover",
        _ => "chaos",
    };
    let nodes = OF_SEVERAL_NODES.contains(&bug).then_some(NODES);
    RunArgs { scenario: scenario.into(), bug: Some(bug.name().into()), nodes, ..RunArgs::default() }
}

/// Shrinks the failing plans, and prints their sizes. Only the chaos scenario follows a plan.
fn shrink_plans(found: &[(&Trial, Detection)]) -> anyhow::Result<()> {
    let mut fault_counts = Vec::new();
    let mut operation_counts = Vec::new();
    for (trial, Detection { seed, by, .. }) in found {
        if !trial.arguments.is_chaos() || by == NOT_REACHED {
            continue;
        }
        let name = trial.bug.name();
        let file = std::env::temp_dir().join(format!("waggle-sim-{name}-{seed}.json"));
        let small = shrink::smallest(*seed, &trial.arguments, file, TRIES)?;
        let faults = small.plan.faults.len();
        let operations = small.plan.ops.len();
        println!("{name:<28} {faults} faults, {operations} operations after {} tries", small.tries);
        fault_counts.push(faults);
        operation_counts.push(operations);
    }

    let plans = fault_counts.len();
    if plans > 0 {
        println!(
            "median of {plans}: {} faults, {} operations",
            median(fault_counts),
            median(operation_counts)
        );
    }
    Ok(())
}

fn median(mut counts: Vec<usize>) -> usize {
    counts.sort_unstable();
    counts[counts.len() / 2]
}
