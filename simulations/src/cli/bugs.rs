//! `bugs`: tests the simulator itself. It must detect every injected bug, and reports which invariant caught each.

use clap::Args;

/// Check that the simulator detects every injected bug (needs a build with `--cfg planted`).
#[derive(Args)]
pub struct Bugs {
    /// Check only this bug; may be repeated.
    #[arg(long)]
    only: Vec<String>,
    /// Maximum number of seeds to run for each bug.
    #[arg(long, default_value_t = 500)]
    seeds_max: u64,
    /// Shrink each failing plan and report its final size.
    #[arg(long)]
    shrink: bool,
}

#[cfg(not(planted))]
impl Bugs {
    /// Fails, because this build has no injected bugs.
    pub fn run(&self) -> anyhow::Result<std::process::ExitCode> {
        let Self { only: _, seeds_max: _, shrink: _ } = self;
        anyhow::bail!(
            "this build has no injected bugs; run tests/nightly/build-simulator target/planted --cfg=planted, \
             then target/planted/debug/waggle-sim bugs"
        )
    }
}

#[cfg(planted)]
mod planted {
    use super::Bugs;
    use crate::cli::run_args::{RunArgs, find_bug};
    use crate::cli::{pool, shrink};
    use cluster::planted::{Bug, InjectedBug};
    use simulations::names;
    use simulations::reachability::ReachabilityTracker;
    use std::{ops::ControlFlow, process::ExitCode};

    /// CPU seconds after which a seed counts as stuck in a loop: four times the cost of a passing failover run.
    const CPU_SECONDS: u64 = 120;
    /// Size of the cluster used for bugs that need several nodes.
    const NODES: usize = 3;
    /// Maximum number of plans tried when shrinking one failure.
    const TRIES: usize = 250;

    /// The first seed (counting from 1) that exposed a bug, and the check that caught it.
    struct Detection {
        seed: u64,
        by: String,
    }

    impl Bugs {
        /// Searches for each bug. The exit code is 1 if any bug was not detected.
        pub fn run(&self) -> anyhow::Result<ExitCode> {
            let only = self.only.iter().map(|name| find_bug(name)).collect::<anyhow::Result<Vec<_>>>()?;
            println!("{:<28} {:<12} {:>5}  {:<28} description", "bug", "breaks", "seeds", "found by");
            let mut found_all = 0;
            let mut missed = 0;
            let mut sizes = Vec::new();
            for bug in InjectedBug::ALL.iter().filter(|bug| only.is_empty() || only.contains(bug)) {
                let is = |test: fn(Bug) -> bool| Bug::find(bug.name()).is_some_and(test);
                let nodes = is(Bug::is_of_cells).then_some(NODES);
                let scenario = match bug {
                    InjectedBug::BeaconBeforeAppend
                    | InjectedBug::RefusalHidesFirstTry
                    | InjectedBug::NoEagerRestart => "in-flight",
                    _ if bug.breaks() == "homes" => "storing-regions",
                    _ if matches!(bug.breaks(), "access" | "erasure" | "responses") => "surfaces",
                    _ if is(Bug::needs_cassandra) => "cassandra",
                    _ if is(Bug::needs_several_cells) => "cells",
                    _ if is(Bug::is_of_cut_links) => "failover",
                    _ => "chaos",
                };
                let name = Some(bug.name().into());
                let what = RunArgs { scenario: scenario.into(), bug: name, nodes, ..RunArgs::default() };
                let found = self.find(&what)?;
                let (seeds, by) = match &found {
                    Some(found) => (found.seed.to_string(), names::INVARIANTS.name(&found.by).to_owned()),
                    None => ("-".into(), "NOT FOUND".into()),
                };
                missed += usize::from(found.is_none());
                found_all += usize::from(found.is_some());
                println!("{:<28} {:<12} {seeds:>5}  {by:<28} {}", bug.name(), bug.breaks(), bug.about());
                // Only the chaos scenario follows a plan that can be shrunk.
                if let (true, Some(found)) = (self.shrink && what.is_chaos(), found)
                    && found.by != "not reached"
                {
                    let file =
                        std::env::temp_dir().join(format!("waggle-sim-{}-{}.json", bug.name(), found.seed));
                    let small = shrink::smallest(found.seed, &what, file, TRIES)?;
                    let faults = small.plan.faults.len();
                    let ops = small.plan.deeds.len();
                    println!("{:<28} {faults} faults, {ops} operations after {} tries", "", small.tries);
                    sizes.push((faults, ops));
                }
            }
            if !sizes.is_empty() {
                let median = |mut all: Vec<usize>| {
                    all.sort_unstable();
                    all[all.len() / 2]
                };
                let faults = median(sizes.iter().map(|(faults, _)| *faults).collect());
                let ops = median(sizes.iter().map(|(_, ops)| *ops).collect());
                println!("median of {}: {faults} faults, {ops} operations", sizes.len());
            }
            println!("{found_all} found, {missed} not found");
            Ok(if missed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
        }

        fn find(&self, what: &RunArgs) -> anyhow::Result<Option<Detection>> {
            let mut found = None;
            let mut watch = ReachabilityTracker::default();
            pool::run(
                1..=self.seeds_max,
                &|seed| pool::start(seed, what, Some(CPU_SECONDS)),
                &mut |ended| {
                    let is_watched = what.checks_reachability();
                    let never =
                        watch.next(ended.counts()).filter(|missing| is_watched && !missing.is_empty());
                    let Some(by) = ended.property().or(never.map(|_| "not reached".to_owned())) else {
                        return Ok(ControlFlow::Continue(()));
                    };
                    found = Some(Detection { seed: ended.seed, by });
                    Ok(ControlFlow::Break(()))
                },
            )?;
            Ok(found)
        }
    }
}
