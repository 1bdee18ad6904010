//! Arguments shared by several subcommands, which select the simulation to run.

use anyhow::{Context, bail};
use clap::Args;
use simulations::plan::Plan;
use simulations::scenarios;
use simulations::scenarios::{SCENARIOS, Scenario, Settings, reconnect_storm};
use std::{ops::RangeInclusive, path::PathBuf};

/// Maximum number of seeds in one invocation.
const SEEDS_MAX: u64 = 1_000_000;

/// A scenario and its options. The fields hold names, even if the user gave labels.
#[derive(Args, Clone, Default)]
pub(super) struct RunArgs {
    /// Scenario to run; see `list` for the names.
    #[arg(long, default_value = scenarios::DEFAULT)]
    pub scenario: String,
    /// Duration in virtual hours; each scenario has its own default.
    #[arg(long)]
    pub hours: Option<f64>,
    /// Workload for the chaos scenario; see `list` for the names.
    #[arg(long)]
    pub workload: Option<String>,
    /// Number of nodes. Chaos scenario: the size of the first deployment, where 2 or more make every seed clustered.
    /// Failover scenario: the nodes that own slots, at least 4. Mesh scenario: all nodes, at least 12.
    #[arg(long)]
    pub nodes: Option<usize>,
    /// The setting `cluster.full_mesh_nodes_max` of all nodes. With 0, clusters of any size connect on demand.
    #[arg(long)]
    pub full_mesh_nodes_max: Option<usize>,
    /// Kind of fault to inject into the first deployment in every chaos run; see `list` for the names.
    #[arg(long)]
    pub fault: Option<String>,
    /// Number of clients in the reconnect storm scenario.
    #[arg(long)]
    pub clients: Option<usize>,
    /// Follow the plan in this file instead of generating one from the seed.
    #[arg(long)]
    pub plan: Option<PathBuf>,
    /// Enable this injected bug (needs a build with `--cfg planted`).
    #[cfg(planted)]
    #[arg(long)]
    pub bug: Option<String>,
}

/// Parses a range A..B, or a single seed.
pub(super) fn seeds(text: &str) -> Result<RangeInclusive<u64>, String> {
    let number = |text: &str| text.parse::<u64>().map_err(|_| format!("{text:?} is not a valid seed"));
    let (first, last) = text.split_once("..").unwrap_or((text, text));
    let first = number(first)?;
    let last = number(last)?;
    if first > last || last - first >= SEEDS_MAX {
        return Err(format!(
            "invalid seed range {text}: it must be ascending and hold at most {SEEDS_MAX} seeds"
        ));
    }
    Ok(first..=last)
}

impl RunArgs {
    /// Looks up the scenario by name.
    pub(super) fn scenario(&self) -> anyhow::Result<&'static Scenario> {
        let Some(scenario) = SCENARIOS.iter().find(|scenario| scenario.name == self.scenario) else {
            bail!("unknown scenario {:?}; see `waggle-sim list`", self.scenario);
        };
        Ok(scenario)
    }

    /// Validates the options and returns them as scenario settings.
    pub(super) fn settings(&self) -> anyhow::Result<Settings> {
        if self.hours.is_some_and(|hours| !(hours > 0.0 && hours <= scenarios::HOURS_MAX)) {
            bail!("--hours must be greater than 0 and at most {}", scenarios::HOURS_MAX);
        }
        let workload = self.workload.clone();
        if let Some(workload) = &workload
            && simulations::plan::workload::find(workload).is_none()
        {
            bail!("unknown workload {workload:?}; see `waggle-sim list`");
        }
        let fault = self.fault.clone();
        if let Some(fault) = &fault
            && !simulations::faults::KINDS.iter().any(|kind| kind.name == fault)
        {
            bail!("unknown fault {fault:?}; see `waggle-sim list`");
        }
        #[cfg(planted)]
        self.bug.as_deref().map(find_bug).transpose()?;
        let plan = match &self.plan {
            None => None,
            Some(file) => {
                let text = std::fs::read_to_string(file);
                let text = text.with_context(|| format!("cannot read the plan {}", file.display()))?;
                let plan = Plan::from_json(&text);
                Some(plan.with_context(|| format!("{} is not a valid plan for this build", file.display()))?)
            }
        };
        let nodes_max =
            if self.scenario == "mesh" { scenarios::MESH_NODES_MAX } else { scenarios::NODES_MAX };
        if self.nodes.is_some_and(|nodes| !(1..=nodes_max).contains(&nodes)) {
            bail!("--nodes must be between 1 and {nodes_max}");
        }
        if self.clients.is_some_and(|clients| !(1..=reconnect_storm::CLIENTS_MAX).contains(&clients)) {
            bail!("--clients must be between 1 and {}", reconnect_storm::CLIENTS_MAX);
        }
        Ok(Settings { hours: self.hours, workload, nodes: self.nodes, fault, clients: self.clients, plan })
    }

    /// Returns whether the scenario is chaos, the only one that follows a plan.
    pub(super) fn is_chaos(&self) -> bool {
        self.scenario == scenarios::DEFAULT
    }

    /// Returns whether the reachability assertions apply. They do only in the default chaos scenario: with a fixed
    /// workload or node count, many cases are never reached.
    pub(super) fn checks_reachability(&self) -> bool {
        self.is_chaos() && self.workload.is_none() && self.nodes.is_none()
    }

    /// Returns these options as command-line arguments for a child process.
    pub(super) fn arguments(&self) -> Vec<String> {
        let mut arguments = vec!["--scenario".to_owned(), self.scenario.clone()];
        let mut add = |name: &str, value: Option<String>| {
            arguments.extend(value.into_iter().flat_map(|value| [name.to_owned(), value]));
        };
        add("--hours", self.hours.map(|hours| hours.to_string()));
        add("--workload", self.workload.clone());
        add("--nodes", self.nodes.map(|nodes| nodes.to_string()));
        add("--full-mesh-nodes-max", self.full_mesh_nodes_max.map(|nodes| nodes.to_string()));
        add("--fault", self.fault.clone());
        add("--clients", self.clients.map(|clients| clients.to_string()));
        add("--plan", self.plan.as_ref().map(|plan| plan.display().to_string()));
        #[cfg(planted)]
        add("--bug", self.bug.clone());
        arguments
    }

    /// Returns the arguments that select this run in another subcommand: the seed and all non-default options.
    pub(super) fn replay_arguments(&self, seed: u64) -> String {
        let all = self.arguments();
        let mut text = seed.to_string();
        let plain = Self { scenario: scenarios::DEFAULT.to_owned(), ..Self::default() }.arguments();
        for argument in all.trim_prefix(plain.as_slice()) {
            text.push(' ');
            text.push_str(argument);
        }
        text
    }

    /// Enables the injected bug selected by `--bug`, if any.
    pub(super) fn inject_bug(&self) -> anyhow::Result<()> {
        #[cfg(planted)]
        if let Some(name) = &self.bug {
            find_bug(name)?.enable();
        }
        Ok(())
    }
}

/// Looks up an injected bug by name.
#[cfg(planted)]
pub(super) fn find_bug(name: &str) -> anyhow::Result<cluster::planted::InjectedBug> {
    cluster::planted::InjectedBug::find(name).with_context(|| format!("unknown injected bug {name:?}"))
}
