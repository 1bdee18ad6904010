//! Collects the nodes' evidence about gray cells for `waggle cluster health`, and runs the automatic drain.
//!
//! The evidence travels with the node statistics, which builds that do not know it can serve too.

use super::inspect::{ClusterAccess, NODE_STATS_SERVICE};
use actors_services::context::Context;
use cluster::gray::evidence::Evidence;
use cluster::gray::judge::{GrayCell, judge};
use cluster::node::NodeId;
use futures::future::join_all;
use proto::v1::{FactsAnswer, FactsCall};
use std::collections::BTreeMap;
use std::time::Duration;

/// Interval at which a node records its work, and at which the automatic drain judges the cells.
const INTERVAL: Duration = Duration::from_secs(1);

/// Returns the evidence of this node and of each peer that responds. With one cell, there is none.
async fn collect(context: &Context, access: &ClusterAccess) -> BTreeMap<NodeId, Evidence> {
    let Some(own) = context.router.evidence() else { return BTreeMap::new() };
    let query = async |(node, cell)| {
        let stats: FactsAnswer = access.call(&node, NODE_STATS_SERVICE, FactsCall {}).await?;
        Some((node, Evidence::decode(cell, &stats.evidence?)))
    };
    let responses = join_all(access.rpc.traffic().cells().into_iter().map(query)).await;
    responses.into_iter().flatten().chain([(context.router.me().clone(), own)]).collect()
}

/// Returns the cells that are gray now.
pub(super) async fn gray_cells(context: &Context, access: Option<&ClusterAccess>) -> Vec<GrayCell> {
    let Some(access) = access else { return Vec::new() };
    judge(&collect(context, access).await.into_values().collect::<Vec<_>>())
}

/// Records the node's work, by which a loaded cell is told from a gray one. Never returns.
async fn record_work(context: Context, access: ClusterAccess) {
    let (trace_buffer, mut before) = (context.router.trace_buffer(), 0);
    loop {
        context.host.sleep(INTERVAL).await;
        let work = trace_buffer.sequenced_total()
            + trace_buffer.enqueued_total()
            + access.rpc.traffic().sent_total();
        access.rpc.evidence().record_work(work.saturating_sub(before));
        before = work;
    }
}

/// Starts a clustered node's tasks for gray cells.
pub(super) fn spawn(context: &Context, access: &ClusterAccess) {
    context.host.spawn_critical("work counter", record_work(context.clone(), access.clone()));
}
