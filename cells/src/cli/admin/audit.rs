//! `waggle admin audit`: lists the audit log, newest entry first.

use crate::cli::output;
use crate::cli::request::{parse, request_or_exit_code};
use crate::cli::table::{cell, row, table};
use crate::cli::terminal::escape;
use actors_admin::audit::List;
use actors_admin::audit::workspace::Entries;
use actors_admin::command::Command;
use cells_operator::Request;
use clap::Args;
use jiff::Timestamp;
use serde::Deserialize;
use serde_json::{Map, Value};
use std::{path::PathBuf, process::ExitCode};

#[derive(Debug, Args)]
pub(super) struct Audit {
    #[command(flatten)]
    list: List,
    /// List this workspace's own log instead: its sign-ins and administrative actions.
    #[arg(long)]
    workspace: Option<String>,
    /// Print all pages. With --json, each page is one line.
    #[arg(long)]
    all: bool,
}

/// Each entry is parsed by itself, so that a damaged one hides no other.
#[derive(Deserialize)]
struct Page {
    entries: Vec<Value>,
    next: Option<String>,
}

#[derive(Default, Deserialize)]
struct Entry {
    at_us: Option<i64>,
    who: Option<String>,
    via: Option<String>,
    node: Option<String>,
    verb: Option<String>,
    outcome: Option<String>,
    args: Option<Map<String, Value>>,
    id: Option<String>,
    error: Option<String>,
}

impl Audit {
    pub(super) fn run(self, node: Option<PathBuf>, is_json: bool) -> Result<ExitCode, ExitCode> {
        let mut request = Request::of(&self.list);
        if let Some(workspace) = self.workspace {
            request.verb = Entries::VERB.to_owned();
            request.args["workspace"] = workspace.into();
        }

        let failed = |error: anyhow::Error| {
            eprintln!("waggle: cannot print the audit log: {error}");
            ExitCode::FAILURE
        };
        loop {
            let page = request_or_exit_code(node.clone(), &request)?;
            let Page { entries, next } = parse(&page).map_err(failed)?;
            let printed = if is_json { escape(&page.to_string()) } else { text(&entries) };
            let has_reader = output::print(format!("{printed}\n").as_bytes()).map_err(failed)?;

            if !has_reader {
                return Ok(ExitCode::SUCCESS);
            }
            let Some(next) = next else { return Ok(ExitCode::SUCCESS) };
            if !self.all {
                if !is_json {
                    eprintln!("waggle: for older entries, add: --before {}", cell(&next));
                }
                return Ok(ExitCode::SUCCESS);
            }
            request.args["before"] = next.into();
        }
    }
}

fn text(entries: &[Value]) -> String {
    if entries.is_empty() {
        return "none".to_owned();
    }
    let row = |entry: &Value| {
        let damaged = |_| Entry { error: Some(entry.to_string()), ..Entry::default() };
        let Entry { at_us, who, via, node, verb, outcome, args, id, error } =
            parse(entry).unwrap_or_else(damaged);
        let args = args.iter().flatten().filter(|(_, value)| **value != false);
        let mut details: Vec<_> =
            args.map(|(name, value)| format!("{}={}", escape(name), cell(value))).collect();
        details.extend(id.iter().chain(&error).map(|result| format!("-> {}", cell(result))));
        [row![at_us.and_then(utc), who, via, node, verb, outcome], vec![details.join(" ")]].concat()
    };
    table(
        &["TIME (UTC)", "WHO", "VIA", "NODE", "ACTION", "OUTCOME", "DETAILS"],
        entries.iter().map(row).collect(),
    )
}

fn utc(at_us: i64) -> Option<String> {
    Some(Timestamp::from_second(at_us / 1_000_000).ok()?.strftime("%Y-%m-%d %H:%M:%S").to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_entry_is_one_line_whatever_its_arguments_contain() {
        let entries = [json!({
            "at_us": 1_767_225_661_000_100_u64, "who": "ada", "via": "tls", "node": "n", "verb": "user.create",
            "args": { "bot": false, "name": "a\n\u{1b}" }, "outcome": "done", "id": "U1",
        })];
        let line = "2026-01-01 00:01:01  ada  tls  n     user.create  done     name=a\\u000a\\u001b -> U1";
        assert_eq!(text(&entries).lines().skip(1).collect::<Vec<_>>(), [line]);
    }
}
