//! `waggle admin audit`: lists the audit log, newest entry first.

use crate::cli::output;
use crate::cli::request::request_or_exit_code;
use crate::cli::table::{cell, table};
use crate::cli::terminal::escape;
use actors_admin::audit::List;
use actors_admin::audit::workspace::Entries;
use actors_admin::command::Command;
use cells_operator::Request;
use clap::Args;
use jiff::Timestamp;
use serde_json::Value;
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

impl Audit {
    pub(super) fn run(self, node: Option<PathBuf>, is_json: bool) -> ExitCode {
        let mut request = Request::of(&self.list);
        if let Some(workspace) = self.workspace {
            request.verb = Entries::VERB.to_owned();
            request.args["workspace"] = workspace.into();
        }
        loop {
            let page = match request_or_exit_code(node.clone(), &request) {
                Ok(page) => page,
                Err(code) => return code,
            };
            let printed = if is_json { escape(&page.to_string()) } else { text(&page["entries"]) };
            let has_reader = match output::print(format!("{printed}\n").as_bytes()) {
                Ok(has_reader) => has_reader,
                Err(error) => {
                    eprintln!("waggle: cannot print the audit log: {error}");
                    return ExitCode::FAILURE;
                }
            };
            if page["next"].is_null() || !has_reader {
                return ExitCode::SUCCESS;
            }
            if !self.all {
                if !is_json {
                    eprintln!("waggle: for older entries, add: --before {}", cell(&page["next"]));
                }
                return ExitCode::SUCCESS;
            }
            request.args["before"] = page["next"].clone();
        }
    }
}

fn text(entries: &Value) -> String {
    let Some(entries) = entries.as_array().filter(|entries| !entries.is_empty()) else {
        return "none".to_owned();
    };
    let row = |entry: &Value| {
        let [who, via, node, verb, outcome] =
            ["who", "via", "node", "verb", "outcome"].map(|key| cell(&entry[key]));
        let args = entry["args"].as_object().into_iter().flatten().filter(|(_, value)| **value != false);
        let mut details: Vec<_> =
            args.map(|(name, value)| format!("{}={}", escape(name), cell(value))).collect();
        let results = [&entry["id"], &entry["error"]].into_iter().filter(|value| !value.is_null());
        details.extend(results.map(|value| format!("-> {}", cell(value))));
        vec![utc(&entry["at_us"]), who, via, node, verb, outcome, details.join(" ")]
    };
    table(
        &["TIME (UTC)", "WHO", "VIA", "NODE", "ACTION", "OUTCOME", "DETAILS"],
        entries.iter().map(row).collect(),
    )
}

fn utc(at_us: &Value) -> String {
    match at_us.as_i64().and_then(|us| Timestamp::from_second(us / 1_000_000).ok()) {
        Some(at) => at.strftime("%Y-%m-%d %H:%M:%S").to_string(),
        None => "-".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_entry_is_one_line_whatever_its_arguments_contain() {
        let entries = json!([{
            "at_us": 1_767_225_661_000_100_u64, "who": "ada", "via": "tls", "node": "n", "verb": "user.create",
            "args": { "bot": false, "name": "a\n\u{1b}" }, "outcome": "done", "id": "U1",
        }]);
        let line = "2026-01-01 00:01:01  ada  tls  n     user.create  done     name=a\\u000a\\u001b -> U1";
        assert_eq!(text(&entries).lines().skip(1).collect::<Vec<_>>(), [line]);
    }
}
