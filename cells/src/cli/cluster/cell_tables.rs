//! Adds cells to the tables of `waggle cluster`. A cluster with one cell and no drain shows none of this.

use crate::cli::table::{cell, row, table};
use actors::node::results::Envelope;
use cluster::overview::cells::InCell;

/// Formats a table with one row per node. Adds the columns `CELL` and `DRAINED` if they distinguish any nodes.
pub(super) fn node_table<'a, T: 'a>(
    head: &[&str],
    rows: impl Iterator<Item = (&'a InCell<T>, Vec<String>)>,
) -> String {
    let (nodes, mut rows): (Vec<_>, Vec<_>) = rows.unzip();
    let mut head = head.to_vec();
    let mut cells = nodes.iter().filter_map(|node| node.cell.as_ref());
    if cells.next().is_some_and(|first| cells.any(|other| other != first)) {
        head.insert(1, "CELL");
        rows.iter_mut().zip(&nodes).for_each(|(row, node)| row.insert(1, cell(&node.cell)));
    }
    if nodes.iter().any(|node| node.region != nodes[0].region) {
        head.insert(1, "REGION");
        rows.iter_mut().zip(&nodes).for_each(|(row, node)| row.insert(1, cell(&node.region)));
    }
    if nodes.iter().any(|node| node.drain_percent > 0) {
        head.push("DRAINED");
        rows.iter_mut().zip(&nodes).for_each(|(row, node)| row.push(drained(node.drain_percent)));
    }
    table(&head, rows)
}

/// Formats the summaries of the cells and of the regions, each if there are several, to follow a table of nodes.
pub(super) fn summary(Envelope { cells, regions, .. }: &Envelope) -> String {
    let section = |head: &[&str], rows: Vec<_>| match rows.len() {
        0 | 1 => String::new(),
        _ => format!("\n\n{}", table(head, rows)),
    };
    let cells = cells
        .iter()
        .map(|one| row![one.cell, one.nodes, one.up, one.slots, one.blocks, drained(one.drain_percent)]);
    let regions = regions.iter().map(|one| {
        let role = if one.is_home { "home" } else { "remote" };
        let cells: Vec<String> = one.cells.iter().map(cell).collect();
        row![one.region, role, cells.join(","), one.nodes, one.up, drained(one.drain_percent)]
    });
    section(&["CELL", "NODES", "UP", "SLOTS", "BLOCKS", "DRAINED"], cells.collect())
        + &section(&["REGION", "ROLE", "CELLS", "NODES", "UP", "DRAINED"], regions.collect())
}

fn drained(percent: u8) -> String {
    if percent == 0 { "-".to_owned() } else { format!("{percent}%") }
}

#[cfg(test)]
mod tests {
    use super::super::tests::node;
    use super::*;
    use serde_json::json;

    #[test]
    fn columns_appear_only_with_several_cells_or_a_drain() {
        let text = |second_cell: &str, percent: u8| {
            let nodes = [
                node(json!({ "node": "a", "cell": "x", "drain_percent": 0 })).summary,
                node(json!({ "node": "b", "cell": second_cell, "drain_percent": percent })).summary,
            ];
            node_table(&["NODE"], nodes.iter().map(|node| (node, row![node.row.node])))
        };
        assert_eq!(text("x", 0), "NODE\na\nb");
        assert_eq!(text("y", 25), "NODE  CELL  DRAINED\na     x     -\nb     y     25%");
    }
}
