//! `waggle cluster top`: repeatedly shows each node's activity per second.

use super::cell_tables::node_table;
use super::{hot_spots, list, state};
use crate::cli::request::request_or_exit_code;
use crate::cli::table::{cell, uptime};
use crate::cli::{exit, output};
use actors::node::commands::Status;
use cells_operator::Request;
use clap::Args;
use serde_json::{Value, json};
use std::{
    collections::BTreeMap,
    io::{IsTerminal, stdout},
    path::PathBuf,
    process::ExitCode,
    thread,
    time::Duration,
};

/// Show each node's activity, refreshing until interrupted.
#[derive(Debug, Args)]
pub(super) struct Top {
    /// Seconds between refreshes.
    #[arg(long, value_name = "SECONDS", default_value_t = 2, value_parser = clap::value_parser!(u64).range(1..=3600))]
    every: u64,
    /// Number of refreshes. 0 refreshes until interrupted.
    #[arg(long, value_name = "N", default_value_t = 0)]
    times: u64,
}

/// Clears the terminal and moves the cursor to the first line (ECMA-48).
const CLEAR: &str = "\x1b[2J\x1b[H";

impl Top {
    pub(super) fn run(&self, node: Option<PathBuf>, is_json: bool) -> anyhow::Result<ExitCode> {
        let mut status = Status::default();
        status.hot_spots = Some(true);
        let request = Request::of(&status);
        let poll = || request_or_exit_code(node.clone(), &request, exit::UNKNOWN);
        let mut before = match poll() {
            Ok(answer) => list(&answer["nodes"]),
            Err(code) => return Ok(code),
        };
        for number in 1.. {
            wait(Duration::from_secs(self.every));
            let (nodes, hot) = match poll() {
                Ok(answer) => (list(&answer["nodes"]), answer["hot_spots"].clone()),
                Err(code) => return Ok(code),
            };
            let lines = rates(&before, &nodes);
            let screen = match is_json {
                true => format!("{}\n", json!({ "v": 1, "nodes": lines, "hot_spots": hot })),
                false if stdout().is_terminal() => {
                    format!("{CLEAR}{}{}\n", text(&lines), hot_spots::tables(&hot))
                }
                false => format!("{}{}\n", text(&lines), hot_spots::tables(&hot)),
            };
            let has_reader = output::print(screen.as_bytes())?;
            before = nodes;
            if number == self.times || !has_reader {
                break;
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

#[allow(clippy::disallowed_methods)] // a CLI process has no `Host` to provide a clock
fn wait(span: Duration) {
    thread::sleep(span);
}

/// Adds each node's per-second rates since the previous poll. A rate is null if the node did not report in either poll,
/// or has restarted in between.
fn rates(before: &[Value], now: &[Value]) -> Vec<Value> {
    let before: BTreeMap<&str, &Value> =
        before.iter().filter_map(|node| Some((node["node"].as_str()?, node))).collect();
    let with = |node: &Value| {
        let mut line = node.clone();
        let earlier = before.get(node["node"].as_str().unwrap_or_default());
        for (count, rate) in [("ordered", "ordered_per_s"), ("handed", "handed_per_s")] {
            line[rate] = earlier.and_then(|earlier| per_second(earlier, node, count)).into();
        }
        line
    };
    now.iter().map(with).collect()
}

fn per_second(earlier: &Value, now: &Value, count: &str) -> Option<u64> {
    let since = |key: &str| now[key].as_u64()?.checked_sub(earlier[key].as_u64()?);
    (since(count)? * 1000).checked_div(since("uptime_ms")?)
}

fn text(nodes: &[Value]) -> String {
    let row = |node: &Value| {
        let keys = ["slots", "sessions", "ordered_per_s", "handed_per_s", "slowness"];
        let numbers = keys.map(|key| cell(&node[key]));
        [cell(&node["node"]), state(node)].into_iter().chain(numbers).chain([uptime(node)]).collect()
    };
    let head = ["NODE", "STATE", "SLOTS", "SESSIONS", "SEQUENCED/S", "ENQUEUED/S", "HEALTH SCORE", "UP"];
    node_table(&head, nodes, row)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_and_states_have_standard_names() {
        let node =
            json!({ "node": "n_1", "state": "gray", "ordered_per_s": 3, "handed_per_s": 9, "slowness": 2 });
        let expected = [
            "NODE  STATE     SLOTS  SESSIONS  SEQUENCED/S  ENQUEUED/S  HEALTH SCORE  UP",
            "n_1   degraded  -      -         3            9           2             -",
        ];
        assert_eq!(text(&[node]), expected.join("\n"));
    }

    #[test]
    fn computes_rates_between_polls_except_for_restarted_nodes() {
        let node = |name: &str, uptime_ms: u64, ordered: u64| {
            let handed = 10 * ordered;
            json!({ "node": name, "uptime_ms": uptime_ms, "ordered": ordered, "handed": handed })
        };
        let before = [node("a", 1_000, 100), node("b", 90_000, 500)];
        let now = [node("a", 3_000, 700), node("b", 1_000, 3), node("c", 1_000, 9)];
        let rates = rates(&before, &now);
        let shown: Vec<_> =
            rates.iter().map(|node| (&node["ordered_per_s"], &node["handed_per_s"])).collect();
        assert_eq!(shown[0], (&json!(300), &json!(3_000)));
        assert_eq!((shown[1].0, shown[2].0), (&Value::Null, &Value::Null));
    }
}
