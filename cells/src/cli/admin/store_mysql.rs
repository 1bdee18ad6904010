//! `waggle admin store check` and `migrate` for MySQL, MariaDB and Vitess.

use super::store::print;
use crate::cli::{table, terminal};
use anyhow::{Result, ensure};
use cells_store_mysql::{Config, Database, Report, SCHEMA_VERSION, ShardReport};
use cluster::host::Host;
use serde::Serialize;

const SUMMARY: &str = "create the table of a new, empty store";
const NO_REPLICA: &str = "has no replica. Unless its provider replicates the disk, losing it loses all writes since \
                          its last backup";

/// The JSON output of `migrate`.
#[derive(Serialize)]
struct Migrated<'a> {
    version: u8,
    dry_run: bool,
    steps: &'a [Step<'a>],
}

#[derive(Serialize)]
struct Step<'a> {
    version: u8,
    summary: &'a str,
    statements: &'a [String],
}

/// The JSON output of `check`.
#[derive(Serialize)]
struct Checked<'a> {
    ok: bool,
    schema_version: u8,
    needed_version: u8,
    warnings: &'a [String],
    #[serde(flatten)]
    report: &'a Report,
}

pub(super) async fn migrate(host: &Host, config: &Config, dry_run: bool, json: bool) -> Result<()> {
    let database = Database::connect(host, config).await?;
    let statements = database.pending_statements().await?;
    if !dry_run {
        database.migrate().await?;
    }

    if json {
        let step = [Step { version: SCHEMA_VERSION, summary: SUMMARY, statements: &statements }];
        let steps = if statements.is_empty() { &[][..] } else { &step };
        print(&serde_json::to_string(&Migrated { version: SCHEMA_VERSION, dry_run, steps })?)
    } else if statements.is_empty() {
        print(&format!("the schema is up to date (version {SCHEMA_VERSION})"))
    } else if dry_run {
        print(&format!("{};", statements.join(";\n")))
    } else {
        print(&format!("migrated to version {SCHEMA_VERSION}: {SUMMARY}"))
    }
}

pub(super) async fn check(host: &Host, config: &Config, all_rows: bool, json: bool) -> Result<()> {
    let database = Database::connect(host, config).await?;
    let report = database.report().await?;
    ensure!(report.silent_shards.is_empty(), "{}", report.issues.join("; "));
    database.check_writable().await?;
    database.check_complete(all_rows).await?;
    let schema_version = database.schema_version().await?;

    let mut warnings = [report.issues.clone(), report.warnings()].concat();
    for shard in report.shards.iter().filter(|shard| shard.replicas == Some(0)) {
        let server = if report.is_vitess { format!("shard {}", shard.name) } else { "the server".to_owned() };
        warnings.push(format!("{server} {NO_REPLICA}"));
    }

    let ok = report.issues.is_empty();
    if json {
        let checked = Checked {
            ok,
            schema_version,
            needed_version: SCHEMA_VERSION,
            warnings: &warnings,
            report: &report,
        };
        print(&serde_json::to_string(&checked)?)?;
    } else {
        print(&describe(&report, schema_version))?;
        warnings.iter().for_each(|warning| eprintln!("waggle: warning: {}", terminal::escape(warning)));
    }
    ensure!(ok, "the database's set-up can lose acknowledged messages; see the warnings");
    Ok(())
}

fn describe(report: &Report, schema_version: u8) -> String {
    let line = |shard: &ShardReport| {
        vec![
            if report.is_vitess { shard.name.clone() } else { "none".to_owned() },
            shard.server_version.clone(),
            shard.replicas.map_or("unknown".to_owned(), |count| count.to_string()),
            if shard.is_synchronous { "yes" } else { "no" }.to_owned(),
        ]
    };
    let lines = report.shards.iter().map(line).collect();
    let shards = table::table(&["SHARD", "VERSION", "REPLICAS", "WAITS FOR A REPLICA"], lines);

    let role = if report.is_vitess { "Vitess" } else { "primary" };
    let schema = match schema_version {
        0 => "none; the first node creates it".to_owned(),
        version => version.to_string(),
    };
    format!("{role}: {}\nschema version: {schema}\n\n{}", report.address, shards.trim_end())
}
