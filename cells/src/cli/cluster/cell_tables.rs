//! Adds cells to the tables of `waggle cluster`. A cluster with one cell and no drain shows none of this.

use super::list;
use crate::cli::table::{cell, table};
use serde_json::Value;

/// Formats a table with one row per node. Adds the columns `CELL` and `DRAINED` if they distinguish any nodes.
pub(super) fn node_table(head: &[&str], nodes: &[Value], row: impl Fn(&Value) -> Vec<String>) -> String {
    let (mut head, mut rows) = (head.to_vec(), nodes.iter().map(row).collect::<Vec<_>>());
    let mut cells = nodes.iter().filter_map(|node| node["cell"].as_str());
    if cells.next().is_some_and(|first| cells.any(|other| other != first)) {
        head.insert(1, "CELL");
        rows.iter_mut().zip(nodes).for_each(|(row, node)| row.insert(1, cell(&node["cell"])));
    }
    if nodes.iter().any(|node| node["region"] != nodes[0]["region"]) {
        head.insert(1, "REGION");
        rows.iter_mut().zip(nodes).for_each(|(row, node)| row.insert(1, cell(&node["region"])));
    }
    if nodes.iter().any(|node| drained(node) != "-") {
        head.push("DRAINED");
        rows.iter_mut().zip(nodes).for_each(|(row, node)| row.push(drained(node)));
    }
    table(&head, rows)
}

/// Returns whether a response is about more than one cell.
pub(super) fn has_several(result: &Value) -> bool {
    result["cells"].as_array().is_some_and(|cells| cells.len() > 1)
}

/// Formats the summary of the cells, to follow a table of nodes.
pub(super) fn summary(result: &Value) -> String {
    if !has_several(result) {
        return regions(result);
    }
    let row = |row: &Value| {
        let numbers = ["cell", "nodes", "up", "slots", "blocks"].map(|key| cell(&row[key]));
        numbers.into_iter().chain([drained(row)]).collect()
    };
    let head = ["CELL", "NODES", "UP", "SLOTS", "BLOCKS", "DRAINED"];
    format!("\n\n{}{}", table(&head, list(&result["cells"]).iter().map(row).collect()), regions(result))
}

/// Formats the summary of the regions, if there are several.
fn regions(result: &Value) -> String {
    let regions = list(&result["regions"]);
    let row = |row: &Value| {
        let role = if row["is_home"] == true { "home" } else { "remote" };
        let cells: Vec<String> = list(&row["cells"]).iter().map(cell).collect();
        let [name, nodes, up] = ["region", "nodes", "up"].map(|key| cell(&row[key]));
        vec![name, role.to_owned(), cells.join(","), nodes, up, drained(row)]
    };
    let head = ["REGION", "ROLE", "CELLS", "NODES", "UP", "DRAINED"];
    match regions.len() {
        0 | 1 => String::new(),
        _ => format!("\n\n{}", table(&head, regions.iter().map(row).collect())),
    }
}

fn drained(row: &Value) -> String {
    let percent = row["drain_percent"].as_u64().filter(|percent| *percent > 0);
    percent.map_or_else(|| "-".to_owned(), |percent| format!("{percent}%"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn columns_appear_only_with_several_cells_or_a_drain() {
        let text = |second_cell: &str, percent: u8| {
            let nodes = [
                json!({ "node": "a", "cell": "x", "drain_percent": 0 }),
                json!({ "node": "b", "cell": second_cell, "drain_percent": percent }),
            ];
            node_table(&["NODE"], &nodes, |node| vec![cell(&node["node"])])
        };
        assert_eq!(text("x", 0), "NODE\na\nb");
        assert_eq!(text("y", 25), "NODE  CELL  DRAINED\na     x     -\nb     y     25%");
    }
}
