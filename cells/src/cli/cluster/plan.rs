//! `waggle cluster plan`: prints the nodes that a load needs. It asks no node.

use crate::cli::output;
use crate::cli::table::table;
use cells_capacity::{Day, Impossible, Layout, People, Plan, Request, Tier, UnitCost};
use clap::builder::ArgPredicate;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches, value_parser};
use serde::Serialize;
use std::process::ExitCode;

const PEOPLE_MAX: u64 = 1_000_000_000;
const HEAD: [&str; 10] = [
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

#[derive(Debug, Args)]
#[command(mut_args(adapt_to_people))]
struct Flags {
    /// Number of people, instead of a load. The plan then has identical nodes, and its default store is the embedded
    /// one for up to 1,000 people and PostgreSQL for more.
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    #[arg(value_parser = value_parser!(u64).range(1..=PEOPLE_MAX))]
    people: Option<u64>,
    /// How much those people write [default: ordinary].
    #[arg(long, value_enum, conflicts_with = "connections")]
    day: Option<Day>,
    #[command(flatten)]
    request: Request,
}

/// With `--people`, the planner derives the load, and only the number of members can be chosen.
fn adapt_to_people(arg: Arg) -> Arg {
    let optional = |arg: Arg, value: &'static str| {
        arg.required(false).required_unless_present("people").default_value_if(
            "people",
            ArgPredicate::IsPresent,
            value,
        )
    };
    match arg.get_id().as_str() {
        "connections" | "messages_per_second" => optional(arg, "1").conflicts_with("people"),
        "members" => optional(arg, "20"),
        "average_percent" => arg.conflicts_with("people"),
        _ => arg,
    }
}

#[derive(Debug)]
pub(super) struct PlanCommand {
    people: Option<People>,
    request: Request,
}

impl FromArgMatches for PlanCommand {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let Flags { people, day, request } = Flags::from_arg_matches(matches)?;
        let mut people = people.map(People::new);
        if let Some(people) = &mut people {
            people.day = day.unwrap_or_default();
            people.store =
                (matches.value_source("store") == Some(ValueSource::CommandLine)).then_some(request.store);
        }
        Ok(Self { people, request })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|parsed| *self = parsed)
    }
}

impl Args for PlanCommand {
    fn augment_args(command: Command) -> Command {
        Flags::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Flags::augment_args_for_update(command)
    }
}

impl PlanCommand {
    pub(super) fn run(self, is_json: bool) -> anyhow::Result<ExitCode> {
        match self.people {
            Some(people) => print(cells_capacity::lay_out(people, self.request), is_json, layout_text),
            None => print(cells_capacity::plan(self.request), is_json, text),
        }
    }
}

fn print<T: Serialize>(
    planned: Result<T, Impossible>,
    is_json: bool,
    text: fn(&T) -> String,
) -> anyhow::Result<ExitCode> {
    let plan = match planned {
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

fn costs_table(costs: &[UnitCost]) -> String {
    let row = |cost: &UnitCost| {
        vec![cost.name.to_owned(), format!("{} {}", cost.value, cost.unit), cost.origin.to_owned()]
    };
    table(&["UNIT COST", "VALUE", "BENCHMARK"], costs.iter().map(row).collect())
}

fn layout_text(layout: &Layout) -> String {
    let subject = match layout.store_nodes {
        None => "one node with the embedded store".to_owned(),
        Some(_) => format!("{} cells, with room to lose one", layout.request.cells),
    };
    let mut rows = vec![tier_row("Waggle", &layout.waggle_nodes)];
    rows.extend(layout.store_nodes.map(|tier| tier_row("database", &tier)));
    rows.extend(layout.search_nodes.map(|tier| tier_row("OpenSearch", &tier)));
    format!(
        "A calculation for {subject}. It is not a measurement.\n\n{}\n\n{}\n\n{}",
        table(&HEAD, rows),
        layout.notes.join("\n"),
        costs_table(layout.unit_costs)
    )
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

    format!(
        "A calculation for {} cells, with room to lose one. It is not a measurement.\n\n{}\n\n{}\n\n{}\n\n{}",
        plan.request.cells,
        table(&HEAD, rows),
        table(&["ROLE", "DECIDED BY", "NODES BY CPU TIME"], tiers.into_iter().map(reason).collect()),
        plan.notes.join("\n"),
        costs_table(plan.unit_costs)
    )
}
