//! Adds the nodes' memory to `waggle cluster status`: the budget, and the share of each cache.

use crate::cli::table::{row, table};
use actors::node::results::{MemoryRow, NodeStatus};

const HEAD: [&str; 9] =
    ["MEMORY, MiB", "USED/BUDGET", "STORE", "INDEX", "LOGS", "VIEWS", "HISTORY", "EDGE", "TRACES"];

/// Formats the memory of these nodes, to follow their table. Nodes without a budget report none.
pub(super) fn summary(nodes: &[NodeStatus]) -> String {
    let row_of = |node: &NodeStatus| {
        let memory = node.stats.as_ref()?.memory.as_ref()?;
        Some(memory_row(node.summary.row.node.as_str(), memory))
    };
    let rows: Vec<Vec<String>> = nodes.iter().filter_map(row_of).collect();
    if rows.is_empty() { String::new() } else { format!("\n\n{}", table(&HEAD, rows)) }
}

fn memory_row(node: &str, memory: &MemoryRow) -> Vec<String> {
    let total = amounts(memory.resident_bytes, memory.budget_bytes);
    let mut cells = row![node, if memory.is_full { format!("{total} full") } else { total }];
    for name in &HEAD[cells.len()..] {
        let share = memory.shares.iter().find(|share| share.name.eq_ignore_ascii_case(name));
        cells.extend(row![share.map(|share| amounts(share.used_bytes, share.limit_bytes))]);
    }
    cells
}

/// Formats a limit in MiB, after the use if that is known.
fn amounts(used_bytes: Option<u64>, limit_bytes: u64) -> String {
    let mib = |bytes: u64| bytes.saturating_add(1 << 19) >> 20;
    match used_bytes {
        Some(used) => format!("{}/{}", mib(used), mib(limit_bytes)),
        None => mib(limit_bytes).to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::node;
    use super::*;
    use serde_json::json;

    #[test]
    fn a_node_has_one_line_with_the_shares_that_it_has() {
        let shares = json!([
            { "name": "store", "limit_bytes": 64 << 20 },
            { "name": "logs", "limit_bytes": 8 << 20, "used_bytes": 7 << 20 },
        ]);
        let memory = json!({
            "budget_bytes": 256 << 20, "resident_bytes": 240 << 20, "is_full": true, "shares": shares,
        });
        let text = summary(&[node(json!({ "memory": memory })), node(json!({ "node": "old" }))]);
        let lines =
            Vec::from_iter(text.trim().lines().map(|line| Vec::from_iter(line.split_whitespace()).join(" ")));
        assert_eq!(lines[1..], ["a 240/256 full 64 - 7/8 - - - -"]);
        assert_eq!(summary(&[node(json!({}))]), "");
    }
}
