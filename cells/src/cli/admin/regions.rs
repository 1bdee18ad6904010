//! The output of the commands on storing regions, and the wait for a move.

use crate::cli::exit;
use crate::cli::request::{parse, request_or_exit_code};
use crate::cli::table::{self, cell, row};
use actors_regions::results::{FailoverReport, HomeRow, Peer, RegionStatus};
use cells_operator::Request;
use serde::Deserialize;
use serde_json::{Value, json};
use std::{path::PathBuf, process::ExitCode, time::Duration};

/// The delay between two requests for a move's progress.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The arguments of `workspace.move` that decide the wait.
#[derive(Default, Deserialize)]
#[serde(default)]
struct MoveOrder {
    to: String,
    dry_run: bool,
    no_wait: bool,
}

/// After a move's order, waits for its end and returns the last state. Returns any other command's result unchanged.
#[allow(clippy::disallowed_methods, reason = "a CLI process has no `Host` to provide a clock")]
pub(super) fn wait(node: Option<PathBuf>, order: &Request, mut result: Value) -> Result<Value, ExitCode> {
    let ("workspace.move", Ok(MoveOrder { to, dry_run: false, no_wait: false })) =
        (order.verb.as_str(), parse(&order.args))
    else {
        return Ok(result);
    };

    let read = |result: &Value| parse::<HomeRow>(result).map_err(|_| cannot_follow());
    let mut row = read(&result)?;
    let mut shown = String::new();
    let request = Request { verb: "workspace.home".to_owned(), args: json!({ "workspace": row.workspace }) };
    while row.moving_to.as_ref().is_some_and(|region| to == region.as_str()) {
        let line = match row.logs_done {
            Some(logs @ 1..) => format!("{}: {logs} logs done", cell(&row.step)),
            _ => cell(&row.step),
        };
        if line != shown {
            eprintln!("{line}");
            shown = line;
        }

        std::thread::sleep(POLL_INTERVAL);
        result = request_or_exit_code(node.clone(), &request).map_err(|_| cannot_follow())?;
        row = read(&result)?;
    }

    if to != row.home {
        eprintln!("waggle: another order has ended the move; the home is {}", cell(&row.home));
        return Err(ExitCode::FAILURE);
    }
    Ok(result)
}

fn cannot_follow() -> ExitCode {
    eprintln!("waggle: the move is stored and continues; repeat the command to follow it");
    ExitCode::from(exit::UNKNOWN)
}

/// Formats the result, if the command is one on storing regions.
pub(super) fn format(verb: &str, result: &Value) -> Option<String> {
    if verb == "workspace.move"
        && let Some(steps) = parse::<HomeRow>(result).ok()?.steps
    {
        return Some(steps.iter().map(cell).collect::<Vec<_>>().join("\n"));
    }
    Some(match verb {
        "workspace.move" | "workspace.home" | "workspace.standby" | "region.standby" | "region.override" => {
            let mut row = result.as_object()?.clone();
            row.retain(|name, value| name != "warnings" && !value.is_null());
            table::listing(&[row.into()])
        }
        "region.status" => status(&parse(result).ok()?),
        "region.failover" => {
            let FailoverReport { dry_run, promoted, not_ready, workspaces, .. } = parse(result).ok()?;
            let note = if dry_run { " (dry run: nothing was changed)" } else { "" };
            let rows = table::listing(json!(workspaces).as_array()?);
            format!("{rows}\n\n{promoted} promoted, {not_ready} not ready{note}")
        }
        _ => return None,
    })
}

fn status(status: &RegionStatus) -> String {
    let default = match &status.default_standby {
        None => "no standby".to_owned(),
        Some(standby) => format!("the standby {standby} in {}", cell(&status.default_mode)),
    };
    let head = ["PEER", "REACHABLE", "LAG MS", "STANDBY FOR", "SYNC", "UNFINISHED", "COPIES HERE"];
    let row = |Peer { region, reachable, lag_ms, standby_for, sync, unfinished, copies_here, .. }: &Peer| {
        row![region, reachable, lag_ms, standby_for, sync, unfinished, copies_here]
    };
    let peers = table::table(&head, status.peers.iter().map(row).collect());
    let witnesses: String = status.peers.iter().filter_map(witness_line).collect();
    format!("This is {}. New workspaces get {default}.{witnesses}\n\n{peers}", cell(&status.region))
}

fn witness_line(peer: &Peer) -> Option<String> {
    let witness = peer.witness.as_ref()?;
    let state = if witness.reachable {
        format!("protects {} of {} workspaces", witness.protected, peer.standby_for)
    } else {
        "is unreachable".to_owned()
    };
    Some(format!("\nThe witness for {} ({}) {state}.", cell(&peer.region), cell(&witness.name)))
}

/// Returns whether a failover has left workspaces unavailable.
pub(super) fn is_incomplete(verb: &str, result: &Value) -> bool {
    verb == "region.failover" && !matches!(parse(result), Ok(FailoverReport { not_ready: 0, .. }))
}
