//! Metrics that are read from a node's state when it is scraped, so that keeping them current costs nothing.

use super::{Node, clock, gray};
use cluster::node::{CellId, NodeId};
use cluster::ownership::cluster_view::ClusterView;
use cluster::ownership::layout::FULL;

impl Node {
    /// Starts the counters of rare events at 0. Prometheus sees no increase in the first sample of a series.
    pub fn register_counters(&self) {
        metrics::counter!("waggle_api_failures_total").increment(0);
        metrics::counter!("waggle_admission_breaker_trips_total").increment(0);
        metrics::counter!("waggle_events_total").increment(0);
        metrics::counter!("waggle_session_commands_total", "outcome" => "failed").increment(0);
        metrics::counter!("waggle_disconnects_total", "cause" => "unplanned").increment(0);
    }

    /// Passes the node's current state to the metrics recorder. `gray` is the last result of [`Self::judge_cells`].
    pub fn record_gauges(&self, gray: &[CellId]) {
        for (operation, calls) in self.meter.calls_total() {
            let shard = self.me.id.to_string();
            metrics::counter!("waggle_store_calls_total", "shard" => shard, "operation" => operation)
                .absolute(calls);
        }
        let slots = self.context.router.table().now().owned_by(&self.me).count();
        metrics::gauge!("waggle_slots_owned").set(slots as f64);
        metrics::gauge!("waggle_channels_capacity").set(self.context.config.channels_capacity as f64);
        clock::record_gauge(&self.context.router);
        if let Some(access) = &self.cluster {
            record_cells(&access.view.cluster(), &self.me.id, gray);
        }
    }

    /// Returns the gray cells if this node judges for its cell, and none otherwise. One node of each cell does.
    #[cluster::boxed]
    pub async fn judge_cells(&self) -> Vec<CellId> {
        let judge =
            self.cluster.as_ref().filter(|access| gray::is_judge(&access.view.cluster(), &self.me.id));
        gray::gray_cells(&self.context, judge).await.into_iter().map(|gray| gray.cell).collect()
    }
}

fn record_cells(view: &ClusterView, me: &NodeId, gray: &[CellId]) {
    for (cell, nodes) in view.cells() {
        let labels = [("cell", cell.to_string())];
        let unhealthy = nodes.iter().filter(|node| !is_healthy(view, me, node)).count();
        metrics::gauge!("waggle_cell_nodes", &labels).set(nodes.len() as f64);
        metrics::gauge!("waggle_cell_nodes_unhealthy", &labels).set(unhealthy as f64);
        metrics::gauge!("waggle_cell_gray", &labels).set(f64::from(u8::from(gray.contains(cell))));
        let drained = f64::from(view.layout().percent(cell)) / f64::from(FULL);
        metrics::gauge!("waggle_cell_drained_ratio", &labels).set(drained);
    }
}

/// Returns whether `me` reaches the node, and the node is neither degraded nor stuck.
pub(super) fn is_healthy(view: &ClusterView, me: &NodeId, node: &NodeId) -> bool {
    let nodes = view.nodes();
    (node == me || nodes.lives.contains_key(node))
        && !nodes.gray.contains_key(node)
        && !nodes.stuck.contains(node)
}
