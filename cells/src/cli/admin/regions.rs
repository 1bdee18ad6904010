//! The output of the commands on storing regions, and the wait for a move.

use crate::cli::request::request_or_exit_code;
use crate::cli::{exit, table};
use cells_operator::Request;
use serde_json::{Value, json};
use std::{path::PathBuf, process::ExitCode, time::Duration};

/// The delay between two requests for a move's progress.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// After a move's order, waits for its end and returns the last state. Returns any other command's result unchanged.
#[allow(clippy::disallowed_methods, reason = "a CLI process has no `Host` to provide a clock")]
pub(super) fn wait(node: Option<PathBuf>, order: &Request, mut row: Value) -> Result<Value, ExitCode> {
    if order.verb != "workspace.move" || order.args["dry_run"] == true || order.args["no_wait"] == true {
        return Ok(row);
    }
    let request =
        Request { verb: "workspace.home".to_owned(), args: json!({ "workspace": row["workspace"] }) };
    let mut shown = String::new();
    while row["moving_to"] == order.args["to"] {
        let line = match row["logs_done"].as_u64() {
            Some(logs @ 1..) => format!("{}: {logs} logs done", table::cell(&row["step"])),
            _ => table::cell(&row["step"]),
        };
        if line != shown {
            eprintln!("{line}");
            shown = line;
        }
        std::thread::sleep(POLL_INTERVAL);
        row = request_or_exit_code(node.clone(), &request, exit::UNKNOWN).map_err(|_| {
            eprintln!("waggle: the move is stored and continues; repeat the command to follow it");
            ExitCode::from(exit::UNKNOWN)
        })?;
    }
    if row["home"] != order.args["to"] {
        eprintln!("waggle: another order has ended the move; the home is {}", table::cell(&row["home"]));
        return Err(ExitCode::FAILURE);
    }
    Ok(row)
}

/// Formats the result, if the command is one on storing regions.
pub(super) fn format(verb: &str, result: &Value) -> Option<String> {
    let field = |name: &str| table::cell(&result[name]);
    Some(match verb {
        "workspace.move" if result["steps"].is_array() => {
            result["steps"].as_array()?.iter().map(table::cell).collect::<Vec<_>>().join("\n")
        }
        "workspace.move" | "workspace.home" | "workspace.standby" | "region.standby" | "region.override" => {
            let mut row = result.as_object()?.clone();
            row.retain(|name, value| name != "warnings" && !value.is_null());
            table::listing(&[row.into()])
        }
        "region.status" => {
            let default = match result["default_standby"] {
                Value::Null => "no standby".to_owned(),
                _ => format!("the standby {} in {}", field("default_standby"), field("default_mode")),
            };
            let columns =
                ["region", "reachable", "lag_ms", "standby_for", "sync", "unfinished", "copies_here"];
            let head = ["PEER", "REACHABLE", "LAG MS", "STANDBY FOR", "SYNC", "UNFINISHED", "COPIES HERE"];
            let rows = result["peers"]
                .as_array()?
                .iter()
                .map(|peer| columns.map(|name| table::cell(&peer[name])).to_vec());
            let witnesses: String = result["peers"].as_array()?.iter().filter_map(witness_line).collect();
            format!(
                "This is {}. New workspaces get {default}.{witnesses}\n\n{}",
                field("region"),
                table::table(&head, rows.collect())
            )
        }
        "region.failover" => {
            let note = if result["dry_run"] == true { " (dry run: nothing was changed)" } else { "" };
            let rows = table::listing(result["workspaces"].as_array()?);
            format!("{rows}\n\n{} promoted, {} not ready{note}", field("promoted"), field("not_ready"))
        }
        _ => return None,
    })
}

fn witness_line(peer: &Value) -> Option<String> {
    let witness = peer.get("witness")?;
    let state = match witness["reachable"] == true {
        true => format!("protects {} of {} workspaces", witness["protected"], peer["standby_for"]),
        false => "is unreachable".to_owned(),
    };
    Some(format!(
        "\nThe witness for {} ({}) {state}.",
        table::cell(&peer["region"]),
        table::cell(&witness["name"])
    ))
}

/// Returns whether a failover has left workspaces unavailable.
pub(super) fn is_incomplete(verb: &str, result: &Value) -> bool {
    verb == "region.failover" && result["not_ready"] != 0
}
