//! The division of a local cluster into cells.

/// The cell name of the store's process in a cluster of several cells. No node that owns slots has it.
pub(super) const STORE_CELL: &str = "store";

/// The options of `waggle up` that shape the cluster. The default is one cell that includes the store.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Topology {
    /// The number of cells. If it is set, the node count applies to each cell, and the store is in none of them.
    pub cells: Option<usize>,
    /// The database that all nodes connect to. If it is set, the cluster has no store node.
    pub database: Option<cells_store_cassandra::Config>,
}

impl Topology {
    /// Returns the number of nodes in all cells, not counting the store node.
    pub fn node_count(&self, nodes_per_cell: usize) -> usize {
        self.cells.unwrap_or(1) * nodes_per_cell
    }

    /// Returns each node's name, and its cell if cells were requested. Nodes are numbered across all cells.
    pub(super) fn nodes(&self, nodes_per_cell: usize) -> impl Iterator<Item = (String, Option<String>)> {
        (0..self.node_count(nodes_per_cell)).map(move |index| {
            let cell = self.cells.map(|_| format!("cell-{}", index / nodes_per_cell + 1));
            (format!("node-{}", index + 1), cell)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_fill_one_cell_after_another() {
        let names = |topology: Topology| -> Vec<String> {
            topology.nodes(2).map(|(node, cell)| format!("{node} {}", cell.unwrap_or_default())).collect()
        };
        assert_eq!(names(Topology::default()), ["node-1 ", "node-2 "]);
        let expected = ["node-1 cell-1", "node-2 cell-1", "node-3 cell-2", "node-4 cell-2"];
        assert_eq!(names(Topology { cells: Some(2), database: None }), expected);
    }
}
