//! Adds what the gateways report about their regions to the answers for operators.

use super::Node;
use super::clock::ClockOffset;
use super::results::OrderPlan;
use cluster::node::{NodeId, RegionId};
use cluster::ownership::cluster_view::ClusterView;
use cluster::ownership::layout::DrainTarget;
use cluster::region::RegionMap;
use proto::v1::FactsAnswer;
use std::collections::BTreeMap;
use std::sync::Arc;

impl Node {
    /// Returns the regions. A standalone node has only its own.
    pub(super) fn regions(&self) -> Arc<RegionMap> {
        match &self.cluster {
            Some(access) => access.rpc.regions().map(),
            None => Arc::new(RegionMap::new(self.context.router.extensions().get().unwrap_or_default())),
        }
    }

    /// Adds to the answer about a region's drain how many clients move, and where to. `after` is the view in which the
    /// order is in force.
    pub(super) async fn describe_region_order(
        &self,
        target: &DrainTarget,
        after: &ClusterView,
        answer: &mut OrderPlan,
    ) {
        let DrainTarget::Region(region) = target else { return };
        answer.is_region = true;
        if !after.has_region_drain(region) {
            return;
        }
        let mut stats = self.collect_stats().await;
        stats.retain(|node, _| after.regions().region_of(node) == region);
        let configured = stats.values().map(|(stats, _)| &stats.next_regions).find(|next| !next.is_empty());
        let next: Vec<RegionId> =
            configured.into_iter().flatten().filter_map(|name| RegionId::parse(name).ok()).collect();
        answer.next = Some(after.next_region(region, &next).cloned());
        answer.connections = Some(stats.values().map(|(stats, _)| stats.sessions).sum());
    }

    /// Returns one sentence for each unknown region that a node names as its next.
    pub(super) fn unknown_next_regions(
        &self,
        stats: &BTreeMap<NodeId, (FactsAnswer, ClockOffset)>,
    ) -> Vec<String> {
        let regions = self.regions();
        let known: Vec<&str> = regions.names().into_iter().map(RegionId::as_str).collect();
        let mut issues = Vec::new();
        for (node, (stats, _)) in stats {
            issues.extend(stats.next_regions.iter().filter(|name| !known.contains(&name.as_str())).map(|name| {
                format!(
                    "cluster.next_regions of {node} names the unknown region {name:?}, which a drain skips; the \
                     regions are {}",
                    known.join(", ")
                )
            }));
        }
        issues
    }
}
