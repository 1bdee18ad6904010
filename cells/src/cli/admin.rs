//! `waggle admin`: sends administrative requests to a running node, and prints only the new id or token.

mod app;
mod archive;
mod audit;
mod backup;
mod backup_rotation;
mod cluster;
mod defined;
mod list;
mod recovery;
mod regions;
mod search;
mod store;
mod store_copy;
mod store_mysql;
mod store_postgres;

use super::output;
use super::remote::NodeOptions;
use super::request::parse;
use super::table;
use archive::{Export, Import};
use clap::{Args, Subcommand};
use cluster::Cluster;
use defined::AdminCommand;
use serde_json::Value;
use std::process::ExitCode;
use store::DatabaseCommand;

/// Create workspaces, users, tokens and channels on a running node.
#[derive(Debug, Args)]
pub(super) struct Admin {
    #[command(flatten)]
    options: NodeOptions,
    #[command(subcommand)]
    noun: AdminCommand,
}

/// A command that sends several requests to a node, or none. All others derive from their definitions.
#[derive(Debug, Subcommand)]
enum SpecialCommand {
    Audit(audit::Audit),
    /// Inspect the stored data, and maintain the database.
    #[command(subcommand)]
    Store(DatabaseCommand),
    /// Import an export of Slack or Mattermost. A later export also applies departures, deactivations and edits.
    Import(Import),
    /// Export a workspace in Slack's export format.
    Export(Export),
    /// Save a consistent backup of a running node's store and files.
    Backup(backup::Backup),
    /// Restore a backup into an empty data directory or database. Needs no running node.
    Restore(backup::Restore),
    /// Manage the certificates with which nodes authenticate each other.
    #[command(subcommand)]
    Cluster(Cluster),
}

impl SpecialCommand {
    fn run(self, node: Option<std::path::PathBuf>, json: bool) -> Result<ExitCode, ExitCode> {
        match self {
            Self::Audit(audit) => audit.run(node, json),
            Self::Store(command) => Ok(command.run(json)),
            Self::Cluster(cluster) => Ok(run_offline(cluster, json)),
            Self::Import(import) => import.run(node, json),
            Self::Export(export) => export.run(node, json),
            Self::Backup(backup) => backup.run(node, json),
            Self::Restore(restore) => restore.run(node.as_deref(), json),
        }
    }
}

impl Admin {
    /// The error is the exit code of a failure that has been reported.
    pub(super) fn run(self) -> Result<ExitCode, ExitCode> {
        let node = self.options.node()?;
        let json = self.options.json;
        let request = match self.noun {
            AdminCommand::Defined(request) => request,
            AdminCommand::Special(command) => return command.run(node, json),
        };
        let search_order =
            request.verb.strip_prefix("search.").filter(|verb| *verb != "status").map(str::to_owned);
        let result = list::request_all_pages(node.clone(), request.clone())?;
        for warning in result["warnings"].as_array().into_iter().flatten().filter_map(Value::as_str) {
            eprintln!("waggle: warning: {}", super::terminal::escape_lines(warning));
        }
        let result = regions::wait(node, &request, result)?;

        let text =
            recovery::format(&request.verb, &result).or_else(|| regions::format(&request.verb, &result));
        let text = match text {
            Some(text) if !json => text,
            _ => format_result(&result, json),
        };
        let text = super::terminal::escape_lines(&text);
        output::print(format!("{text}\n").as_bytes()).map_err(|error| output::fail(&error))?;

        if regions::is_incomplete(&request.verb, &result) {
            return Err(ExitCode::FAILURE);
        }
        Ok(search_order.map_or(ExitCode::SUCCESS, |order| search::exit_code(&order, &result)))
    }
}

/// Runs a certificate command, which needs no node.
fn run_offline(cluster: Cluster, json: bool) -> ExitCode {
    if cluster.mixes_roles() {
        eprintln!("waggle: the operator role cannot be combined with --cell or with a node's roles");
        return ExitCode::from(super::exit::USAGE);
    }
    match cluster.run().and_then(|result| super::output::print_line(&format_result(&result, json))) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("waggle: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// Formats a result for stdout: environment variables, a table, or just the new URL, token or id. Prints JSON if `json`
/// is set or none of these applies.
fn format_result(result: &Value, json: bool) -> String {
    if json {
        return result.to_string();
    }

    if let Some(lines) = app::environment(result) {
        return lines;
    }
    if let Some(table) = app::listing(result) {
        return table;
    }
    if let Some(rows) = as_list(result) {
        let settings = parse::<Vec<_>>(&result["settings"]);
        return settings.map_or_else(|_| table::listing(rows), |settings| table::settings(&settings));
    }
    let word = ["url", "token", "id"].iter().find_map(|name| result[name].as_str());
    word.map_or_else(|| result.to_string(), str::to_owned)
}

/// Returns the result's array, if that is its only field, or the counts of a deletion's dry run.
fn as_list(result: &Value) -> Option<&Vec<Value>> {
    let fields = result.as_object()?;
    if fields.len() == 1
        && let Some(rows) = fields.values().find_map(Value::as_array)
    {
        return Some(rows);
    }
    result["counts"].as_array()
}
