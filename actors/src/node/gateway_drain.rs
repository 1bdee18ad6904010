//! Drains a gateway that has lost many clients within a minute, if `gateway_auto_drain` is set.
//!
//! The gateway asks a member to store the order, because only members write the layout. A gateway can ask only for its
//! own drain. The layout accepts one automatic drain of a node at a time, so gateways that all lose their clients at
//! once cannot drain each other. The drain lasts until an operator ends it.

use super::gauges::is_healthy;
use super::gray::store_order;
use super::inspect::ClusterAccess;
use actors_context::Context;
use actors_session::gateway::Gateway;
use bytes::Bytes;
use cluster::node::NodeId;
use cluster::ownership::layout::{DrainOrigin, DrainTarget, FULL, Order};
use cluster::placement::AdvertisedEndpoint;
use cluster::transport::link::Priority;
use cluster::transport::link::roles::{Role, Roles};
use cluster::transport::rpc::Service;
use futures::FutureExt;
use futures::future::BoxFuture;
use std::sync::Arc;
use std::time::Duration;

/// The RPC service number. A call has no body. Its response is empty if the caller is drained, or else the reason.
const GATEWAY_DRAIN_SERVICE: u32 = 210;
/// The number of healthy gateways that must remain in the region. An operator may be draining one at the same moment.
const REMAINING_MIN: usize = 2;
/// Maximum number of members that a gateway asks, and the time that each has to respond.
const MEMBERS_ASKED_MAX: usize = 3;
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone)]
struct GatewayDrain {
    context: Context,
    access: ClusterAccess,
    endpoint: AdvertisedEndpoint,
}

/// Starts a clustered node's part in the automatic drain of gateways, if that is enabled.
pub(super) fn spawn(gateway: &Gateway, access: &ClusterAccess, endpoint: &AdvertisedEndpoint) {
    let context = gateway.context();
    if context.config.gateway_auto_drain {
        let drain =
            GatewayDrain { context: context.clone(), access: access.clone(), endpoint: endpoint.clone() };
        access.rpc.register(GATEWAY_DRAIN_SERVICE, Roles::of(&[Role::Gateway]), Arc::new(drain.clone()));
        context.host.spawn_critical("gateway drain", drain.watch(gateway.clone()));
    }
}

impl GatewayDrain {
    /// Requests this gateway's drain after each mass disconnect. Never returns.
    async fn watch(self, gateway: Gateway) {
        loop {
            gateway.disconnects().wait_for_mass_disconnect().await;
            match self.request().await {
                Ok(()) => {
                    metrics::counter!("waggle_mass_disconnects_total", "drained" => "true").increment(1);
                    tracing::warn!(
                        "many clients disconnected, so this gateway is drained until an operator undrains it"
                    );
                }
                Err(reason) => {
                    metrics::counter!("waggle_mass_disconnects_total", "drained" => "false").increment(1);
                    tracing::warn!(
                        reason,
                        "many clients disconnected, but no drain of this gateway was confirmed"
                    );
                }
            }
        }
    }

    /// Asks members in turn, starting with this node if it is one, until one confirms the drain.
    #[cluster::boxed]
    async fn request(&self) -> Result<(), String> {
        let view = self.access.view.cluster();
        let me = self.context.router.me();
        let mut members: Vec<NodeId> = view.nodes().members.iter().cloned().collect();
        members.retain(|member| is_healthy(&view, me, member));
        members.sort_by_key(|member| member != me);
        members.truncate(MEMBERS_ASKED_MAX);
        let mut outcome = Err("no healthy node with the role channels is reachable".to_owned());
        for member in members {
            outcome =
                if member == *me { Box::pin(self.drain(member)).await } else { self.ask(&member).await };
            if outcome.is_ok() {
                break;
            }
        }
        outcome
    }

    async fn ask(&self, member: &NodeId) -> Result<(), String> {
        let rpc = &self.access.rpc;
        match rpc.call(member, Priority::Urgent, GATEWAY_DRAIN_SERVICE, Bytes::new(), RESPONSE_TIMEOUT).await
        {
            Ok(reason) if reason.is_empty() => Ok(()),
            Ok(reason) => Err(String::from_utf8_lossy(&reason).into_owned()),
            Err(error) => Err(format!("{member} did not respond: {error}")),
        }
    }

    /// Stores the drain of a gateway, unless too few others would remain.
    async fn drain(&self, gateway: NodeId) -> Result<(), String> {
        let view = self.access.view.cluster();
        let me = self.context.router.me();
        let rpc = &self.access.rpc;
        if view.is_drained(&gateway) {
            return Ok(());
        }

        let mut others: Vec<NodeId> = rpc.peers().into_keys().collect();
        others.retain(|peer| rpc.roles(peer).has(Role::Gateway));
        if self.endpoint.is_open() {
            others.push(me.clone());
        }
        others.retain(|other| {
            let takes_clients = !view.refuses_clients(other) && !view.nodes().leaving.contains(other);
            let is_near = view.regions().region_of(other) == view.regions().region_of(&gateway);
            *other != gateway && is_near && takes_clients && is_healthy(&view, me, other)
        });
        if others.len() < REMAINING_MIN {
            return Err(format!(
                "fewer than {REMAINING_MIN} other healthy gateways would remain in its region"
            ));
        }

        let limit = self.context.config.gateway_auto_drain_disconnects;
        let order = Order::Drain {
            target: DrainTarget::Node(gateway),
            percent: FULL.into(),
            origin: DrainOrigin::Automatic,
            by: format!("more than {limit} clients disconnected within a minute"),
        };
        store_order(&self.context, &self.access, "drain", order).await.map_err(|error| error.to_string())
    }
}

impl Service for GatewayDrain {
    fn call(&self, from: &NodeId, _: Bytes) -> BoxFuture<'static, Bytes> {
        let this = self.clone();
        let gateway = from.clone();
        async move { Bytes::from(this.drain(gateway).await.err().unwrap_or_default()) }.boxed()
    }
    fn notice(&self, from: &NodeId, _: Bytes) {
        tracing::debug!(peer = %from, "the gateway drain service ignored a one-way message");
    }
}
