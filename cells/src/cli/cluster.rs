//! `waggle cluster`: shows membership, slot ownership and health from one node's point of view.

mod cell_tables;
mod drain;
mod hot_spots;
mod jobs;
mod memory;
mod plan;
mod progress;
mod top;
mod trace;

use super::request::{parse, request_or_exit_code};
use super::table::{cell, row, span, table};
use actors::node::commands;
use actors::node::results::{
    Envelope, Members, NodeStatus, Nodes, OverrideList, Placed, Shares, Statistics, Traced, Troubles,
};
use cell_tables::node_table;
use cells_operator::Request;
use clap::{Args, Subcommand};
use cluster::charm::moves::SlotMove;
use cluster::overview::cells::InCell;
use cluster::overview::{NodeState, RingShare, SlotSummary};
use serde::Serialize;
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
    ConfirmClock(commands::ConfirmClock),
    ConfirmRestore(commands::ConfirmRestore),
    AdoptFiles(commands::AdoptFiles),
    RetryJobs(commands::RetryJobs),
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
            ClusterCommand::Ask(question) => question.run(node, json),
        }
    }
}

impl ClusterQuery {
    fn run(self, node: Option<PathBuf>, is_json: bool) -> anyhow::Result<ExitCode> {
        let request = match &self {
            Self::Status(command) => Request::of(command),
            Self::Ring(command) => Request::of(command),
            Self::Placement(command) | Self::Why(command) => Request::of(command),
            Self::Trace(command) => Request::of(command),
            Self::Forget(command) => Request::of(command),
            Self::Health(command) => Request::of(command),
            Self::ConfirmClock(command) => Request::of(command),
            Self::ConfirmRestore(command) => Request::of(command),
            Self::AdoptFiles(command) => Request::of(command),
            Self::RetryJobs(command) => Request::of(command),
            Self::Overrides(command) => Request::of(command),
            Self::AutoMove(command) => Request::of(command),
        };
        let result = match request_or_exit_code(node, &request) {
            Ok(result) => result,
            Err(code) => return Ok(code),
        };
        let issues = parse::<Troubles>(&result)?.troubles;
        let text = if is_json { result.to_string() } else { self.text(&result, &issues)? };
        super::output::print_line(&super::terminal::escape_lines(&text))?;
        Ok(if issues.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    }

    fn text(&self, result: &Value, issues: &[String]) -> anyhow::Result<String> {
        let envelope: Envelope = parse(result)?;
        let text = match self {
            Self::Status(_) => {
                let nodes = parse::<Nodes>(result)?.nodes;
                status(&nodes)
                    + &cell_tables::summary(&envelope)
                    + &memory::summary(&nodes)
                    + &jobs::summary(&nodes)
            }
            Self::Ring(_) => ring(&parse::<Shares>(result)?.nodes) + &cell_tables::summary(&envelope),
            Self::Placement(_) => placement(&parse(result)?, envelope.cells.len() > 1),
            Self::Why(_) => why(&parse::<Placed>(result)?.placement.slot),
            Self::Trace(_) => trace::text(&parse::<Traced>(result)?.trace),
            Self::Forget(_) => lines(&parse::<Members>(result)?.members),
            Self::Health(_) => health(issues, &parse::<Troubles>(result)?.warnings),
            Self::ConfirmClock(_) => {
                let commands::ConfirmedClock { node, confirmed_us, .. } = parse(result)?;
                let time = jiff::Timestamp::from_microsecond(confirmed_us.cast_signed())?;
                format!("confirmed the clock of {node}, which shows {time:.0}")
            }
            Self::ConfirmRestore(_) => "ended the warning that the store went back in time".to_owned(),
            Self::AdoptFiles(_) => {
                let commands::AdoptedFiles { location, sampled, missing, .. } = parse(result)?;
                format!("adopted {location}, which lacks {missing} of {sampled} sampled files")
            }
            Self::RetryJobs(_) => {
                format!("jobs started again: {}", parse::<commands::RetriedJobs>(result)?.retried)
            }
            Self::Overrides(_) | Self::AutoMove(_) => overrides(&parse(result)?),
        };
        Ok(text + &hot_spots::warnings(&envelope.hot_spots.unwrap_or_default()))
    }
}

fn health(issues: &[String], warnings: &[String]) -> String {
    let mut text = if issues.is_empty() { "the cluster is healthy".to_owned() } else { lines(issues) };
    text.extend(warnings.iter().map(|warning| format!("\nwarning: {}", cell(warning))));
    text
}

fn lines(sentences: &[impl Serialize]) -> String {
    sentences.iter().map(cell).collect::<Vec<_>>().join("\n")
}

/// Formats the reasons for a slot's current placement, followed by its past moves.
fn why(slot: &SlotSummary) -> String {
    let moved = |SlotMove { at_us, from, to, epoch, because }: &SlotMove| {
        format!("{} UTC: from {from} to {to}, epoch {epoch}: {because}", trace::clock(at_us.cast_signed()))
    };
    lines(&slot.why.iter().cloned().chain(slot.moves.iter().map(moved)).collect::<Vec<_>>())
}

fn status(nodes: &[NodeStatus]) -> String {
    let rows = nodes.iter().map(|status| {
        let node = &status.summary.row;
        let stats = status.stats.as_ref();
        let (sessions, version) = stats.map(|stats| (stats.sessions, &stats.version)).unzip();
        let owns = if node.is_member { "yes" } else { "no" };
        let up = stats.map(uptime);
        let row = row![node.node, state(node.state), owns, node.slots, sessions, up, version, node.address];
        (&status.summary, row)
    });
    node_table(&["NODE", "STATE", "MEMBER", "SLOTS", "SESSIONS", "UP", "VERSION", "ADDRESS"], rows)
}

fn uptime(stats: &Statistics) -> String {
    span(stats.uptime_ms / 1000)
}

/// Returns the word for a node's state.
fn state(state: NodeState) -> String {
    match state {
        NodeState::Gone => "dead".to_owned(),
        NodeState::Gray => "degraded".to_owned(),
        other => cell(&other).replace('_', " "),
    }
}

fn ring(nodes: &[InCell<RingShare>]) -> String {
    let row = |share: &RingShare| row![share.node, share.owns, share.ring, share.astray];
    node_table(&["NODE", "OWNS", "RING", "MISPLACED"], nodes.iter().map(|node| (node, row(&node.row))))
}

fn overrides(result: &OverrideList) -> String {
    let rows = result.overrides.iter().map(|one| row![one.slot, one.node, one.origin, one.state, one.owner]);
    let listed = if result.overrides.is_empty() {
        "there are no overrides".to_owned()
    } else {
        table(&["SLOT", "NODE", "ORIGIN", "STATE", "OWNER"], rows.collect())
    };
    format!("{listed}\nautomatic moves are {}", if result.auto_move { "on" } else { "off" })
}

fn placement(Placed { workspace, channel, placement, .. }: &Placed, has_cells: bool) -> String {
    let SlotSummary { slot, block, owner, epoch, ring, .. } = &placement.slot;
    let mut row = row![workspace, channel, slot, block, owner, epoch, ring];
    if has_cells {
        row.extend(row![placement.cell, placement.home]);
    }
    let head = ["WORKSPACE", "CHANNEL", "SLOT", "BLOCK", "OWNER", "EPOCH", "RING", "CELL", "HOME"];
    table(&head[..row.len()], vec![row])
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// Returns the status of a node, with these fields changed or added.
    pub(super) fn node(changes: Value) -> NodeStatus {
        let mut row = json!({
            "node": "a", "state": "up", "is_member": true, "address": null, "slots": 0, "clock_ahead_us": 0,
            "version": "0.1.0", "uptime_ms": 0, "sessions": 0, "slowness": 0, "ordered": 0, "handed": 0,
        });
        row.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        parse(&row).unwrap()
    }

    #[test]
    fn states_and_columns_have_standard_names() {
        let states = ["gone", "gray", "up"].map(|value| state(parse(&json!(value)).unwrap()));
        assert_eq!(states, ["dead", "degraded", "up"]);
        let nodes = [parse(&json!({ "node": "a", "owns": 9, "ring": 7, "astray": 2 })).unwrap()];
        assert_eq!(ring(&nodes), "NODE  OWNS  RING  MISPLACED\na     9     7     2");
    }

    #[test]
    fn missing_fields_are_shown_as_dashes() {
        let nodes =
            [parse(&json!({ "node": "b", "state": "no_link", "is_member": false, "slots": 0 })).unwrap()];
        let text = status(&nodes);
        assert_eq!(
            text.lines().nth(1).unwrap().split_whitespace().collect::<Vec<_>>().join(" "),
            "b no link no 0 - - - -"
        );
    }
}
