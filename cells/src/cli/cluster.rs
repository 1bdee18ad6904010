//! `waggle cluster`: shows membership, slot ownership and health from one node's point of view.

mod cell_tables;
mod drain;
mod hot_spots;
mod jobs;
mod plan;
mod progress;
mod top;
mod trace;

use super::exit;
use super::request::request_or_exit_code;
use super::table::{cell, table, uptime};
use actors::node::commands;
use cell_tables::node_table;
use cells_operator::Request;
use clap::{Args, Subcommand};
use serde_json::Value;
use std::{path::PathBuf, process::ExitCode};

/// Inspect cluster membership, slot ownership and health, drain regions, cells or nodes, move channels, and plan
/// capacity.
#[derive(Debug, Args)]
pub(super) struct Cluster {
    #[command(flatten)]
    options: super::remote::NodeOptions,
    #[command(subcommand)]
    verb: ClusterCommand,
}

#[derive(Debug, Subcommand)]
enum ClusterCommand {
    #[command(flatten)]
    Ask(ClusterQuery),
    /// Show each node's activity, refreshing until interrupted.
    Top(top::Top),
    #[command(flatten)]
    Move(drain::MoveCommand),
    /// Calculate the nodes, cores and memory that a load needs, with room to lose one cell. Needs no running node.
    Plan(plan::PlanCommand),
}

/// A subcommand that sends one request.
#[derive(Debug, Subcommand)]
enum ClusterQuery {
    Status(commands::Status),
    Ring(commands::Ring),
    Placement(commands::Placement),
    /// Explain why a channel is on its current node.
    Why(commands::Placement),
    Trace(commands::Trace),
    Forget(commands::Forget),
    Health(commands::Health),
    Overrides(commands::Overrides),
    AutoMove(commands::AutoMove),
}

impl Cluster {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let (node, json) = match self.options.node() {
            Ok(node) => (node, self.options.json),
            Err(code) => return Ok(code),
        };
        match self.verb {
            ClusterCommand::Top(top) => top.run(node, json),
            ClusterCommand::Move(command) => command.run(node, json),
            ClusterCommand::Plan(plan) => plan.run(json),
            ClusterCommand::Ask(question) => Ok(question.run(node, json)),
        }
    }
}

impl ClusterQuery {
    fn run(self, node: Option<PathBuf>, is_json: bool) -> ExitCode {
        let request = match &self {
            Self::Status(command) => Request::of(command),
            Self::Ring(command) => Request::of(command),
            Self::Placement(command) | Self::Why(command) => Request::of(command),
            Self::Trace(command) => Request::of(command),
            Self::Forget(command) => Request::of(command),
            Self::Health(command) => Request::of(command),
            Self::Overrides(command) => Request::of(command),
            Self::AutoMove(command) => Request::of(command),
        };
        let result = match request_or_exit_code(node, &request, exit::UNKNOWN) {
            Ok(result) => result,
            Err(code) => return code,
        };
        let issues = list(&result["troubles"]);
        let text = match &self {
            _ if is_json => result.to_string(),
            Self::Status(_) => {
                let nodes = list(&result["nodes"]);
                status(&nodes) + &cell_tables::summary(&result) + &jobs::summary(&nodes)
            }
            Self::Ring(_) => ring(&list(&result["nodes"])) + &cell_tables::summary(&result),
            Self::Placement(_) => placement(&result),
            Self::Why(_) => why(&result["placement"]),
            Self::Trace(_) => trace::text(&result["trace"]),
            Self::Forget(_) => lines(&list(&result["members"])),
            Self::Health(_) if issues.is_empty() => "the cluster is healthy".to_owned(),
            Self::Health(_) => lines(&issues),
            Self::Overrides(_) | Self::AutoMove(_) => overrides(&result),
        };
        let text = if is_json { text } else { text + &hot_spots::warnings(&result["hot_spots"]) };
        println!("{}", super::terminal::escape_lines(&text));
        if issues.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
    }
}

fn list(value: &Value) -> Vec<Value> {
    value.as_array().cloned().unwrap_or_default()
}

fn lines(sentences: &[Value]) -> String {
    sentences.iter().map(cell).collect::<Vec<_>>().join("\n")
}

/// Formats the reasons for a slot's current placement, followed by its past moves.
fn why(placement: &Value) -> String {
    let moved = |past: &Value| {
        let at = trace::clock(past["at_us"].as_i64().unwrap_or_default());
        let [from, to, epoch, because] = ["from", "to", "epoch", "because"].map(|key| cell(&past[key]));
        format!("{at} UTC: from {from} to {to}, epoch {epoch}: {because}").into()
    };
    lines(
        &list(&placement["why"])
            .into_iter()
            .chain(list(&placement["moves"]).iter().map(moved))
            .collect::<Vec<_>>(),
    )
}

fn status(nodes: &[Value]) -> String {
    let row = |node: &Value| {
        let owns = if node["is_member"] == true { "yes" } else { "no" };
        let fields = ["node", "slots", "sessions", "version", "address"].map(|key| cell(&node[key]));
        let [name, slots, sessions, version, address] = fields;
        vec![name, state(node), owns.to_owned(), slots, sessions, uptime(node), version, address]
    };
    let head = ["NODE", "STATE", "MEMBER", "SLOTS", "SESSIONS", "UP", "VERSION", "ADDRESS"];
    node_table(&head, nodes, row)
}

/// Returns the word for a node's state.
fn state(node: &Value) -> String {
    match cell(&node["state"]).as_str() {
        "gone" => "dead".to_owned(),
        "gray" => "degraded".to_owned(),
        other => other.replace('_', " "),
    }
}

fn ring(nodes: &[Value]) -> String {
    let row = |node: &Value| ["node", "owns", "ring", "astray"].map(|key| cell(&node[key])).to_vec();
    node_table(&["NODE", "OWNS", "RING", "MISPLACED"], nodes, row)
}

fn overrides(result: &Value) -> String {
    let row = |row: &Value| ["slot", "node", "origin", "state", "owner"].map(|key| cell(&row[key])).to_vec();
    let rows: Vec<_> = list(&result["overrides"]).iter().map(row).collect();
    let listed = match rows.is_empty() {
        true => "there are no overrides".to_owned(),
        false => table(&["SLOT", "NODE", "ORIGIN", "STATE", "OWNER"], rows),
    };
    format!("{listed}\nautomatic moves are {}", if result["auto_move"] == true { "on" } else { "off" })
}

fn placement(result: &Value) -> String {
    let placement = &result["placement"];
    let channel = ["workspace", "channel"].map(|key| cell(&result[key]));
    let rest = ["slot", "block", "owner", "epoch", "ring", "cell", "home"].map(|key| cell(&placement[key]));
    let head = ["WORKSPACE", "CHANNEL", "SLOT", "BLOCK", "OWNER", "EPOCH", "RING", "CELL", "HOME"];
    let columns = if cell_tables::has_several(result) { head.len() } else { head.len() - 2 };
    table(&head[..columns], vec![channel.into_iter().chain(rest).take(columns).collect()])
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn states_and_columns_have_standard_names() {
        let states = ["gone", "gray", "up"].map(|value| state(&json!({ "state": value })));
        assert_eq!(states, ["dead", "degraded", "up"]);
        let nodes = [json!({ "node": "a", "owns": 9, "ring": 7, "astray": 2 })];
        assert_eq!(ring(&nodes), "NODE  OWNS  RING  MISPLACED\na     9     7     2");
    }

    #[test]
    fn missing_fields_are_shown_as_dashes() {
        let nodes = [json!({ "node": "b", "state": "no_link", "is_member": false, "slots": 0 })];
        let text = status(&nodes);
        assert_eq!(
            text.lines().nth(1).unwrap().split_whitespace().collect::<Vec<_>>().join(" "),
            "b no link no 0 - - - -"
        );
    }
}
