//! `waggle admin store check` and `migrate` for PostgreSQL.

use super::store::print;
use anyhow::{Result, ensure};
use cells_store_postgres::{Config, Database, Report, SCHEMA_VERSION};
use cluster::host::Host;
use serde::Serialize;
use serde_json::json;

const SUMMARY: &str = "create the tables and functions";
const NO_STANDBY: &str = "the server has no standby. Unless its provider replicates the disk, losing \
                          it loses all writes since its last backup";

/// The JSON output of `check`.
#[derive(Serialize)]
struct Checked<'a> {
    ok: bool,
    schema_version: i32,
    needed_version: i32,
    warnings: &'a [String],
    #[serde(flatten)]
    report: &'a Report,
}

pub(super) async fn migrate(host: &Host, config: &Config, dry_run: bool, json: bool) -> Result<()> {
    let database = Database::connect(host, config).await?;
    let script = database.pending_script().await?;
    if !dry_run {
        database.migrate().await?;
    }
    let step = |script| json!({ "version": SCHEMA_VERSION, "summary": SUMMARY, "statements": [script] });
    let steps = Vec::from_iter(script.as_ref().map(step));
    print(&match script {
        _ if json => json!({ "version": SCHEMA_VERSION, "dry_run": dry_run, "steps": steps }).to_string(),
        None => format!("the schema is up to date (version {SCHEMA_VERSION})"),
        Some(script) if dry_run => script,
        Some(_) => format!("migrated to version {SCHEMA_VERSION}: {SUMMARY}"),
    })
}

pub(super) async fn check(host: &Host, config: &Config, json: bool) -> Result<()> {
    let database = Database::connect(host, config).await?;
    database.check_writable().await?;
    let (report, schema_version) = (database.report().await?, database.schema_version().await?);
    let mut warnings = report.unsafe_settings.clone();
    let is_blocked = report.standbys == 0 && !report.synchronous_standby_names.is_empty();
    warnings.extend((report.standbys == 0).then(|| match is_blocked {
        true => {
            "no standby of synchronous_standby_names is connected, so writes may wait until one is".to_owned()
        }
        false => NO_STANDBY.to_owned(),
    }));
    let ok = report.unsafe_settings.is_empty() || config.accept_unsafe_settings;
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
        let Report { primary, server_version, synchronous_standby_names, standbys, .. } = &report;
        let schema = if schema_version == 0 {
            "none; the first node creates it".into()
        } else {
            schema_version.to_string()
        };
        print(&format!(
            "primary: {primary} (PostgreSQL {server_version})\nstandbys: {standbys}\n\
             synchronous_standby_names: '{synchronous_standby_names}'\nschema version: {schema}"
        ))?;
        warnings.iter().for_each(|warning| eprintln!("waggle: warning: {warning}"));
    }
    ensure!(ok, "the server's settings can lose acknowledged messages; see the warnings");
    Ok(())
}
