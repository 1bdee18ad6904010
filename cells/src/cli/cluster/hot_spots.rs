//! Formats hot spots for `waggle cluster top` and `waggle cluster health`.

use crate::cli::table::{cell, row, table};
use actors::node::results::HotSpots;

/// Returns the tables of the busiest channels, workspaces and store calls, each after an empty line.
pub(super) fn tables(hot: &HotSpots) -> String {
    let section = |head: &[&str], rows: Vec<_>| {
        if rows.is_empty() { String::new() } else { format!("\n\n{}", table(head, rows)) }
    };
    let channels = hot.channels.iter().map(|one| row![one.name, one.id, one.workspace, one.node, one.per_s]);
    let workspaces = hot.workspaces.iter().map(|one| row![one.name, one.id, one.per_s]);
    let calls = hot.store_calls.iter().map(|one| row![one.operation, one.per_s]);
    section(&["CHANNEL", "ID", "WORKSPACE", "NODE", "EVENTS/S"], channels.collect())
        + &section(&["WORKSPACE", "ID", "EVENTS/S"], workspaces.collect())
        + &section(&["STORE CALL", "CALLS/S"], calls.collect())
}

/// Returns one line per hot spot. A hot spot is not a fault, so it does not change the exit code.
pub(super) fn warnings(hot: &HotSpots) -> String {
    hot.warnings.iter().map(|warning| format!("\nhot spot: {}", cell(warning))).collect()
}
