//! The operator verbs behind the console's slot map and latency plot: `cluster.slots` and `cluster.latency`.

use super::Node;
use super::trace::sampled::RECORDERS;
use actors_channel::router::Router;
use actors_channel::trace_buffer::TraceBuffer;
use actors_channel::trace_buffer::latency::{LATENCY_BOUNDS_US, Latencies};
use bytes::Bytes;
use cluster::node::NodeId;
use cluster::ownership::slots::Slot;
use cluster::transport::link::Priority;
use cluster::transport::rpc::{Rpc, Service};
use futures::FutureExt;
use futures::future::{BoxFuture, join_all, ready};
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The RPC service number. A call has no body, and its response is [`Latencies`] as JSON.
const LATENCY_SERVICE: u32 = 201;
/// A node that does not respond within this time is left out.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

struct LatencyService(TraceBuffer);

impl Service for LatencyService {
    fn call(&self, _: &NodeId, _: Bytes) -> BoxFuture<'static, Bytes> {
        ready(serde_json::to_vec(&self.0.latencies()).unwrap_or_default().into()).boxed()
    }
    fn notice(&self, from: &NodeId, _: Bytes) {
        tracing::debug!(peer = %from, "the latency service ignored a one-way message");
    }
}

/// Serves this node's latencies to the other nodes.
pub(super) fn register(rpc: &Rpc, router: &Router) {
    rpc.register(LATENCY_SERVICE, RECORDERS, Arc::new(LatencyService(router.trace_buffer().clone())));
}

#[derive(Serialize)]
pub(super) struct NodeLatencies {
    bounds_us: &'static [u64],
    nodes: BTreeMap<String, Latencies>,
}

#[derive(Serialize)]
pub(super) struct SlotOwners {
    nodes: Vec<String>,
    owners: Vec<Option<usize>>,
}

impl Node {
    /// Returns the bounds of the latency buckets, and the counts of each node that responds.
    pub(super) async fn latencies(&self) -> NodeLatencies {
        let mut nodes =
            BTreeMap::from([(self.me.id.to_string(), self.context.router.trace_buffer().latencies())]);
        if let Some(rpc) = self.cluster.as_ref().map(|access| &access.rpc) {
            let query = move |node: NodeId| async move {
                let answer =
                    rpc.call(&node, Priority::Urgent, LATENCY_SERVICE, Bytes::new(), RESPONSE_TIMEOUT).await;
                Some((node.to_string(), serde_json::from_slice::<Latencies>(&answer.ok()?).ok()?))
            };
            let peers: Vec<_> =
                rpc.peers().into_keys().filter(|node| rpc.roles(node).has_any(RECORDERS)).collect();
            nodes.extend(join_all(peers.into_iter().map(query)).await.into_iter().flatten());
        }
        NodeLatencies { bounds_us: &LATENCY_BOUNDS_US, nodes }
    }

    /// Returns the owning nodes, and for each slot its owner's position among them, or null.
    pub(super) fn slot_owners(&self) -> SlotOwners {
        let table = self.context.router.table().now().clone();
        let owner = |slot: Slot| table.owner(slot).map(|owner| owner.node.id.as_str());
        let mut nodes: Vec<&str> = Slot::all().filter_map(owner).collect();
        nodes.sort_unstable();
        nodes.dedup();
        let owners: Vec<_> = Slot::all().map(|slot| nodes.binary_search(&owner(slot)?).ok()).collect();
        SlotOwners { nodes: nodes.into_iter().map(str::to_owned).collect(), owners }
    }
}
