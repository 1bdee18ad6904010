//! `waggle cluster plan`: prints the nodes that a load needs. It asks no node.

use crate::capacity::{self, Plan, Request, StoreKind, Tier, UnitCost};
use crate::cli::output;
use crate::cli::table::table;
use clap::builder::RangedU64ValueParser;
use clap::{Args, value_parser};
use std::process::ExitCode;

/// The upper limit of each count, far beyond any real load. It keeps all sums within 64 bits.
const COUNT_MAX: u64 = 1_000_000_000;

fn from(least: u64) -> RangedU64ValueParser {
    value_parser!(u64).range(least..=COUNT_MAX)
}

#[derive(Debug, Args)]
pub(super) struct PlanCommand {
    /// Number of open client connections.
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = from(1))]
    connections: u64,
    /// Number of messages that are posted per second.
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = from(0))]
    messages_per_second: u64,
    /// Average number of connections that receive each message.
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = from(1))]
    members: u64,
    /// Number of busy channels, each with a full cache [default: memory for the last minute's messages].
    #[arg(long, value_name = "N", value_parser = from(1))]
    active_channels: Option<u64>,
    /// Number of cells.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = value_parser!(u64).range(1..=256))]
    cells: u64,
    /// Cores of the largest machine.
    #[arg(long, value_name = "N", default_value_t = 8, value_parser = from(1))]
    node_cores: u64,
    /// Memory of the largest machine.
    #[arg(long, value_name = "GIB", default_value_t = 32, value_parser = from(1))]
    node_memory_gib: u64,
    /// The store. Only Cassandra survives the loss of any cell.
    #[arg(long, value_enum, default_value_t = StoreKind::Cassandra)]
    store: StoreKind,
    /// The embedded store's storage.cache_bytes.
    #[arg(long, value_name = "MIB", default_value_t = 256, value_parser = from(0))]
    store_cache_mib: u64,
}

impl PlanCommand {
    pub(super) fn run(self, is_json: bool) -> anyhow::Result<ExitCode> {
        let request = Request {
            connections: self.connections,
            messages_per_second: self.messages_per_second,
            members: self.members,
            active_channels: self.active_channels,
            cells: self.cells,
            node_cores: self.node_cores,
            node_memory_gib: self.node_memory_gib,
            store: self.store,
            store_cache_mib: self.store_cache_mib,
        };
        let plan = match capacity::plan(request) {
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
    ];
    let rows = vec![
        tier_row("gateways", &plan.gateways),
        tier_row("channel nodes", &plan.channel_nodes),
        tier_row("store nodes", &plan.store_nodes),
        total,
    ];
    let head = ["ROLE", "NODES", "CORES EACH", "MEMORY EACH", "CORES", "MEMORY", "USED CORES", "USED MEMORY"];
    let cost = |cost: &UnitCost| {
        vec![cost.name.to_owned(), format!("{} {}", cost.value, cost.unit), cost.origin.to_owned()]
    };
    format!(
        "A calculation for {} cells, with room to lose one. It is not a measurement.\n\n{}\n\n{}\n\n{}",
        plan.request.cells,
        table(&head, rows),
        plan.notes.join("\n"),
        table(&["UNIT COST", "VALUE", "BENCHMARK"], plan.unit_costs.iter().map(cost).collect())
    )
}
