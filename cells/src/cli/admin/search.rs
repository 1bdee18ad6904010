//! `waggle admin search`, whose commands apply to every node.

use crate::cli::table::cell;
use clap::Subcommand;
use serde_json::Value;
use std::process::ExitCode;

#[derive(Debug, Subcommand)]
pub(super) enum Search {
    /// Show how far each node's indexing has got.
    Status,
    /// Stop indexing until `resume`, or until a node restarts. Searches read newer messages from the store.
    Pause,
    /// Continue indexing.
    Resume,
    /// Empty the index and rebuild it in the background. Searches may be partial until then.
    Reindex,
}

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
