//! `waggle cluster plan`: prints the nodes that a load needs. It asks no node.

use crate::cli::output;
use crate::cli::table::table;
use cells_capacity::{Plan, Request, Tier, UnitCost};
use clap::Args;
use std::process::ExitCode;

#[derive(Debug, Args)]
pub(super) struct PlanCommand {
    #[command(flatten)]
    request: Request,
}

impl PlanCommand {
    pub(super) fn run(self, is_json: bool) -> anyhow::Result<ExitCode> {
        let plan = match cells_capacity::plan(self.request) {
            Ok(plan) => plan,
            Err(impossible) => {
                eprintln!("waggle: cannot plan this load: {impossible}");
                return Ok(ExitCode::FAILURE);
            }
        };
        let text = if is_json { serde_json::to_string(&plan)? } else { text(&plan) };
        output::print(format!("{text}\n").as_bytes())?;
        Ok(ExitCode::SUCCESS)
    }
}

fn gib(amount: Option<u64>) -> String {
    amount.map_or_else(|| "-".to_owned(), |amount| format!("{amount} GiB"))
}

fn used_gib(mib: Option<u64>) -> String {
    mib.map_or_else(|| "-".to_owned(), |mib| format!("{:.1} GiB", mib as f64 / 1024.0))
}

fn disk(gib: u64) -> String {
    match gib {
        0 => "-".to_owned(),
        1..1024 => format!("{gib} GiB"),
        _ => format!("{:.1} TiB", gib as f64 / 1024.0),
    }
}

fn tier_row(role: &str, tier: &Tier) -> Vec<String> {
    vec![
        role.to_owned(),
        tier.nodes.to_string(),
        tier.cores_each.to_string(),
        gib(tier.memory_gib_each),
        (tier.nodes * tier.cores_each).to_string(),
        gib(tier.memory_gib_each.map(|each| each * tier.nodes)),
        format!("{:.2}", tier.used_cores),
        used_gib(tier.used_memory_mib),
        disk(tier.disk_gib_each),
        disk(tier.disk_gib_each.saturating_mul(tier.nodes)),
    ]
}

fn text(plan: &Plan) -> String {
    let total = vec![
        "total".to_owned(),
        plan.nodes.to_string(),
        "-".to_owned(),
        "-".to_owned(),
        plan.cores.to_string(),
        gib(Some(plan.memory_gib)),
        format!("{:.2}", plan.used_cores),
        used_gib(Some(plan.used_memory_mib)),
        "-".to_owned(),
        disk(plan.disk_gib),
    ];
    let mut tiers = vec![
        ("gateways", plan.gateways),
        ("channel nodes", plan.channel_nodes),
        ("store nodes", plan.store_nodes),
    ];
    tiers.extend(plan.search_nodes.map(|tier| ("search nodes", tier)));
    let rows = tiers.iter().map(|(role, tier)| tier_row(role, tier)).chain([total]).collect();
    let reason = |(role, tier): (&str, Tier)| {
        vec![role.to_owned(), tier.decided_by.to_string(), tier.nodes_by_cpu.to_string()]
    };
    let head = [
        "ROLE",
        "NODES",
        "CORES EACH",
        "MEMORY EACH",
        "CORES",
        "MEMORY",
        "USED CORES",
        "USED MEMORY",
        "DISK EACH",
        "DISK",
    ];
    let cost = |cost: &UnitCost| {
        vec![cost.name.to_owned(), format!("{} {}", cost.value, cost.unit), cost.origin.to_owned()]
    };
    format!(
        "A calculation for {} cells, with room to lose one. It is not a measurement.\n\n{}\n\n{}\n\n{}\n\n{}",
        plan.request.cells,
        table(&head, rows),
        table(&["ROLE", "DECIDED BY", "NODES BY CPU TIME"], tiers.into_iter().map(reason).collect()),
        plan.notes.join("\n"),
        table(&["UNIT COST", "VALUE", "BENCHMARK"], plan.unit_costs.iter().map(cost).collect())
    )
}
