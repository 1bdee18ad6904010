//! `waggle admin search`, whose commands apply to every node.

use crate::cli::table::cell;
use serde_json::Value;
use std::process::ExitCode;

/// Reports the nodes on which a command has failed, and fails if there is one.
pub(super) fn exit_code(command: &str, result: &Value) -> ExitCode {
    let mut code = ExitCode::SUCCESS;
    for status in
        result["nodes"].as_array().into_iter().flatten().filter(|status| status["state"] == "failed")
    {
        let (node, error) = (cell(&status["node"]), cell(&status["error"]));
        eprintln!(
            "waggle: search {command} failed on {node}: {error}. It may have taken effect in part; remove the cause \
             and run it again"
        );
        code = ExitCode::FAILURE;
    }
    code
}
