//! Formats hot spots for `waggle cluster top` and `waggle cluster health`.

use super::list;
use crate::cli::table::{cell, table};
use serde_json::Value;

/// The key of each list in the report, and the heading and key of each of its columns.
const TABLES: [(&str, &[(&str, &str)]); 3] = [
    (
        "channels",
        &[
            ("CHANNEL", "name"),
            ("ID", "id"),
            ("WORKSPACE", "workspace"),
            ("NODE", "node"),
            ("EVENTS/S", "per_s"),
        ],
    ),
    ("workspaces", &[("WORKSPACE", "name"), ("ID", "id"), ("EVENTS/S", "per_s")]),
    ("store_calls", &[("STORE CALL", "operation"), ("CALLS/S", "per_s")]),
];

/// Returns the tables of the busiest channels, workspaces and store calls, each after an empty line.
pub(super) fn tables(hot_spots: &Value) -> String {
    let mut text = String::new();
    for (key, columns) in TABLES {
        let row = |row: &Value| columns.iter().map(|(_, key)| cell(&row[key])).collect();
        let rows: Vec<_> = list(&hot_spots[key]).iter().map(row).collect();
        if !rows.is_empty() {
            let head: Vec<_> = columns.iter().map(|(heading, _)| *heading).collect();
            text += &format!("\n\n{}", table(&head, rows));
        }
    }
    text
}

/// Returns one line per hot spot. A hot spot is not a fault, so it does not change the exit code.
pub(super) fn warnings(hot_spots: &Value) -> String {
    list(&hot_spots["warnings"]).iter().map(|warning| format!("\nhot spot: {}", cell(warning))).collect()
}
