//! Finds the cluster's busiest channels, workspaces and store operations.
//!
//! Each node counts its own calls to the store, so the counts do not depend on the engine. A channel is counted once
//! per append, not per post. The node that an operator asks merges the counts of all nodes.

mod counter;
mod meter;
mod metered_store;
mod report;

pub(super) use meter::Meter;

use super::Node;
use bytes::Bytes;
use cluster::node::NodeId;
use cluster::ownership::balancing::NodeRates;
use cluster::ownership::slots::Slot;
use cluster::transport::link::Priority;
use cluster::transport::link::roles::{Role, Roles};
use cluster::transport::rpc::{Rpc, Service};
use futures::FutureExt;
use futures::future::{BoxFuture, join_all, join3, ready};
use meter::NodeLoad;
use proto::id::{ConversationId, WorkspaceId};
use report::{Names, Report};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The RPC service number. A call has no body, and its response is a [`NodeLoad`] as JSON.
const LOAD_SERVICE: u32 = 90;
/// Maximum time to wait for a node's counts, and for the names from the store. The report omits what is late.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
/// The nodes that call the store on behalf of clients.
const CALLERS: Roles = Roles::of(&[Role::Gateway, Role::Channels]);

impl Meter {
    /// Serves this node's counts to the other nodes.
    pub(super) fn register(self: &Arc<Self>, rpc: &Rpc) {
        rpc.register(LOAD_SERVICE, CALLERS, self.clone());
    }
}

impl Service for Meter {
    fn call(&self, _: &NodeId, _: Bytes) -> BoxFuture<'static, Bytes> {
        ready(serde_json::to_vec(&self.load()).unwrap_or_default().into()).boxed()
    }
    fn notice(&self, from: &NodeId, _: Bytes) {
        tracing::debug!(peer = %from, "the load service ignored a one-way message");
    }
}

impl Node {
    /// Returns the busiest channels and workspaces, the store calls by operation, and a warning for each hot spot.
    #[cluster::boxed]
    pub async fn hot_spots(&self) -> Value {
        let report = Report::merge(self.collect_loads().await);
        let names = self.context.host.timeout(RESPONSE_TIMEOUT, self.names(&report)).await;
        json!(report.named(&names.unwrap_or_default()))
    }

    /// Returns the load of each node that responds.
    async fn collect_loads(&self) -> Vec<(String, NodeLoad)> {
        let mut nodes = vec![self.me.id.clone()];
        if let Some(rpc) = self.cluster.as_ref().map(|access| &access.rpc) {
            nodes.extend(rpc.peers().into_keys().filter(|node| rpc.roles(node).has_any(CALLERS)));
        }
        self.loads_of(nodes).await.into_iter().map(|(node, load)| (node.to_string(), load)).collect()
    }

    async fn loads_of(&self, nodes: Vec<NodeId>) -> Vec<(NodeId, NodeLoad)> {
        let query = async |node: NodeId| {
            if node == self.me.id {
                return Some((node, self.meter.load()));
            }
            let rpc = &self.cluster.as_ref()?.rpc;
            let call = rpc.call(&node, Priority::Urgent, LOAD_SERVICE, Bytes::new(), RESPONSE_TIMEOUT);
            let load = serde_json::from_slice(&call.await.ok()?).ok()?;
            Some((node, load))
        };
        join_all(nodes.into_iter().map(query)).await.into_iter().flatten().collect()
    }

    /// Returns the events per second of those nodes that report them, and of each one's busiest slots, highest first.
    pub(super) async fn slot_rates(
        &self,
        nodes: Vec<NodeId>,
    ) -> (NodeRates, BTreeMap<NodeId, Vec<(Slot, f64)>>) {
        let mut totals = NodeRates::new();
        let mut slots = BTreeMap::new();
        for (node, load) in self.loads_of(nodes).await {
            let Some(rates) = load.slots else { continue };
            let parse = |(key, per_s): (String, f64)| Some((Slot::new(key.parse().ok()?)?, per_s));
            totals.insert(node.clone(), rates.total);
            slots.insert(node, rates.busiest.into_iter().filter_map(parse).collect());
        }
        (totals, slots)
    }

    /// Reads the names of the listed workspaces and channels.
    async fn names(&self, report: &Report) -> Names {
        if report.is_idle() {
            return Names::default();
        }

        let store = &self.context.store;
        let channel = async |key: String| {
            let (workspace, channel) = key.split_once('/')?;
            let workspace = WorkspaceId::parse(workspace).ok()?;
            let channel = ConversationId::parse(channel).ok()?;
            let name = store.conversation(&workspace, &channel).await.ok()??.name;
            (!name.is_empty()).then_some((key, name))
        };
        let channels = join_all(report.listed_channels().into_iter().map(channel));

        let workspace = async |key: String| {
            let name = store.workspace(&WorkspaceId::parse(&key).ok()?).await.ok()??.name;
            Some((key, name))
        };
        let workspaces = join_all(report.listed_workspaces().into_iter().map(workspace));

        let (workspaces, channels, only) =
            join3(workspaces, channels, actors_context::workspaces::only(&self.context)).await;
        Names {
            workspaces: workspaces.into_iter().flatten().collect(),
            channels: channels.into_iter().flatten().collect(),
            has_several_workspaces: matches!(only, Ok(None)),
        }
    }
}
