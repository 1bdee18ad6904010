//! `waggle admin search`, whose commands apply to every node.

use crate::cli::table::cell;
use actors::node::results::SearchNodes;
use serde_json::Value;
use std::process::ExitCode;

/// Reports the nodes on which a command has failed, and fails if there is one.
pub(super) fn exit_code(command: &str, result: &Value) -> ExitCode {
    let mut code = ExitCode::SUCCESS;
    for status in SearchNodes::failures(result) {
        let node = cell(&status.node);
        let error = cell(&status.error);
        eprintln!(
            "waggle: search {command} failed on {node}: {error}. It may have taken effect in part; remove the cause \
             and run it again"
        );
        code = ExitCode::FAILURE;
    }
    code
}
