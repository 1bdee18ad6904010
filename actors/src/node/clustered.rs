//! Cluster mode: the node serves other nodes' gateways and takes over from dead owners.

use super::inspect::ClusterAccess;
use super::takeover::take_over;
use actors_channel::bridge_service::BridgeService;
use actors_channel::channel::append::Appender;
use actors_channel::peer_client::{CHANNELS, Peers};
use actors_channel::relay_message::RelayMessage;
use actors_context::Context;
use actors_context::tickets::remote::TICKETS;
use actors_session::gateway::Gateway;
use actors_session::peer_service::PeerService;
use actors_session::relay::RelayHandle;
use actors_session::shard::GoAway;
use cluster::charm::peer_report::CELL_SERVICE;
use cluster::charm::{CellViewHandle, Charm, CharmArgs, DrainHandle};
use cluster::host::Host;
use cluster::membership::gossip::Gossip;
use cluster::node::{Node as Me, NodeId};
use cluster::ownership::claimant::CellView;
use cluster::ownership::claims::{Claims, join_cell};
use cluster::ownership::cluster_view::ClusterView;
use cluster::ownership::slots::Slot;
use cluster::placement::AdvertisedEndpoint;
use cluster::transport::link::roles::{Role, Roles};
use cluster::transport::rpc::Rpc;
use proto::v1::LayoutRow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// How long a leaving node keeps trying to hand over its slots. Links may still be connecting.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(5);
const HANDOVER_RETRY_DELAY: Duration = Duration::from_millis(100);
/// Interval between checks for unreachable owners. A revoked token must close its sessions within five seconds.
const OWNER_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Number of consecutive failed checks after which an owner counts as unreachable. A dead owner is replaced, and a
/// restarted one reconnects, within half that time. A burst of clients meanwhile should not read the store directly.
const UNREACHABLE_AFTER_CHECKS: u32 = 4;
/// Interval between checks for a process pause, and the gap between two checks that counts as one. After a shorter
/// pause, the checks for unreachable owners are still in time.
const PAUSE_CHECK_INTERVAL: Duration = Duration::from_millis(500);
const PAUSE_MIN: Duration = Duration::from_secs(2);
/// Interval at which a gateway checks whether it is cut off.
const CUT_OFF_CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Sessions are drained over this time, so that the other gateways absorb them with little disturbance.
const DRAIN_WINDOW: Duration = Duration::from_secs(3);
/// Interval at which a gateway compares its connections with the homes of their workspaces.
const RELOCATION_CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// A cell that reaches neither the store nor another cell for this long counts as cut off, in microseconds.
const ISOLATED_AFTER_US: u64 = 2_000_000;
/// The go-away reason for the sessions of a gateway that is cut off.
const CUT_OFF: &str = "cut_off";

/// The handles that a node needs to run in cluster mode.
#[derive(Clone)]
pub struct ClusterHandles {
    /// The RPC layer for calls to other nodes.
    pub board: Rpc,
    /// The gossip membership.
    pub gossip: Gossip,
    /// The cluster's members: the configured ones until the stored list is read. Includes this node if it may own
    /// slots.
    pub members: BTreeSet<NodeId>,
    /// Whether the public URL also leads to the other nodes, rather than defaulting to this node's own address.
    pub shares_url: bool,
}

/// Returns the node's initial view of its cluster and the stored layout, and joins the cluster if the node may own
/// slots. A standalone node is the whole cluster.
pub(super) async fn initial_cell_view(
    handles: Option<&mut ClusterHandles>,
    claims: &dyn Claims,
    me: &Me,
    host: &Host,
) -> (CellView, LayoutRow) {
    let Some(handles) = handles else { return (CellView::alone(me), LayoutRow::default()) };
    handles.members = join_cell(claims, &me.id, &handles.members, host).await;
    // A drained node must know that before it reports readiness. If this read fails, polling finds the layout.
    (CellView::starting(handles.members.clone()), claims.layout().await.unwrap_or_default())
}

impl ClusterHandles {
    /// Creates the manager of this node's slots.
    pub(super) fn charm(
        &self,
        appender: &Appender,
        endpoint: &AdvertisedEndpoint,
        layout: &LayoutRow,
    ) -> Charm {
        Charm::new(CharmArgs {
            host: appender.host.clone(),
            me: Arc::new(appender.routes.me().clone()),
            members: self.members.clone(),
            claims: appender.claims.clone(),
            routes: appender.routes.clone(),
            gossip: self.gossip.clone(),
            board: self.board.clone(),
            door: endpoint.clone(),
        })
        .with_layout(layout)
    }

    /// Starts serving peers, managing the slots and reacting to ownership changes. Returns the handle for leaving, and
    /// the access to the other nodes.
    pub(super) fn start(
        self,
        charm: Charm,
        context: &Context,
        peers: Peers,
        relay: RelayHandle,
        claims: &Arc<dyn Claims>,
    ) -> (LeaveHandle, ClusterAccess) {
        let Self { board: rpc, gossip, .. } = self;
        let host = &context.host;
        let view = charm.view_handle();
        let claims = claims.clone();
        let others = ClusterAccess { rpc: rpc.clone(), gossip: gossip.clone(), view, claims };
        let leave = LeaveHandle { departure: charm.drain_handle(), gossip };

        let channels = PeerService::new(peers.clone(), context.router.clone(), relay.clone());
        let roles = Roles::of(&[Role::Gateway, Role::Channels]);
        rpc.register(CHANNELS, roles, Arc::new(channels));
        rpc.register(TICKETS, Roles::of(&[Role::Gateway]), Arc::new(context.tickets.clone()));
        rpc.register(CELL_SERVICE, roles, Arc::new(charm.report_service()));
        BridgeService::register(&rpc, peers.clone(), relay.mailbox.clone());

        super::gray::spawn(context, &others);
        host.spawn_critical("charm", charm.run());
        host.spawn_critical("slots changed", handle_slot_changes(context.clone(), relay.mailbox.clone()));
        let me = context.router.me().clone();
        host.spawn_critical(
            "unheard owners",
            track_unreachable_owners(context.clone(), me, rpc.clone(), relay.mailbox),
        );

        let beat = host.clone();
        let every = Duration::from_millis(context.config.beacon_interval_ms);
        host.spawn_critical("tail beacons of peers", async move {
            loop {
                beat.tick(every).await;
                peers.beacon();
            }
        });
        (leave, others)
    }
}

/// The handle with which a node leaves its cluster.
#[derive(Clone)]
pub(super) struct LeaveHandle {
    departure: DrainHandle,
    gossip: Gossip,
}

impl LeaveHandle {
    /// Hands the slots over to other nodes. This node's sessions then use the channels at their new owners.
    pub(super) async fn hand_over(&self, host: &Host) {
        let begun = host.monotonic();
        loop {
            let left = self.departure.drain().await;
            let slots = left.slots;
            let took = host.monotonic() - begun;
            if slots == 0 {
                return tracing::info!(?took, "all slots handed over");
            }
            if !left.has_taker {
                return tracing::info!(
                    slots,
                    "no other node can take over the slots; they stay assigned to this node"
                );
            }
            if took >= HANDOVER_TIMEOUT {
                return tracing::warn!(
                    slots,
                    "slot handover timed out; other nodes will take over the remaining slots"
                );
            }
            host.sleep(HANDOVER_RETRY_DELAY).await;
        }
    }
    /// Announces the node's departure through gossip.
    pub(super) fn leave_gossip(&self) {
        self.gossip.leave();
    }
}

/// Starts the tasks that protect a gateway's sessions in cluster mode.
pub(super) fn spawn_gateway_monitors(gateway: &Gateway, view: CellViewHandle, endpoint: AdvertisedEndpoint) {
    let host = &gateway.context().host;
    host.spawn_critical("relocation", follow_placement(gateway.clone(), endpoint));
    host.spawn_critical("doors", drain_while_cut_off(view, gateway.clone()));
    host.spawn_critical("standstills", revalidate_after_pauses(gateway.clone()));
}

/// Moves clients to other gateways when their workspace's home changes or this node is drained.
async fn follow_placement(gateway: Gateway, endpoint: AdvertisedEndpoint) {
    loop {
        gateway.context().host.tick(RELOCATION_CHECK_INTERVAL).await;
        review_placement(&gateway, &endpoint);
    }
}

pub(super) fn review_placement(gateway: &Gateway, endpoint: &AdvertisedEndpoint) {
    gateway.relocations().review(gateway.context());
    // After an undrain, other nodes must not name this gateway before it accepts clients again.
    endpoint.withhold(gateway.relocations().is_drained());
}

/// Returns whether this node's whole cell has lost the store and all other cells. It then cannot learn of a drain, and
/// its peers, who are affected equally, do not mark it as degraded.
fn is_cell_isolated(cluster: &ClusterView, context: &Context) -> bool {
    let me = context.router.me();
    let nodes = cluster.nodes();
    let lasted = |since: &u64| context.host.now_us().saturating_sub(*since) >= ISOLATED_AFTER_US;
    if !nodes.storeless.get(me).is_some_and(lasted) {
        return false;
    }
    let cells = cluster.cells().into_iter().filter(|(cell, _)| Some(*cell) != cluster.cell_of(me));
    let others: Vec<&NodeId> =
        cells.flat_map(|(_, nodes)| nodes).filter(|node| !cluster.regions().is_remote(node)).collect();
    others.iter().any(|node| !cluster.is_drained(node))
        && !others.iter().any(|node| nodes.lives.contains_key(*node))
}

/// Drains the sessions to other gateways while this one is cut off from nodes that the others reach. Its users cannot
/// use those nodes' channels during that time.
async fn drain_while_cut_off(view: CellViewHandle, gateway: Gateway) {
    loop {
        gateway.context().host.tick(CUT_OFF_CHECK_INTERVAL).await;
        let is_cut_off = view.now().is_cut_off || is_cell_isolated(&view.cluster(), gateway.context());
        match (is_cut_off, gateway.is_suspended()) {
            (true, false) => gateway.suspend(&GoAway { reason: CUT_OFF, window: DRAIN_WINDOW }).await,
            (false, true) => gateway.unsuspend(CUT_OFF).await,
            _ => {}
        }
    }
}

/// Makes the sessions revalidate their logins after a process pause. Links recover in arbitrary order, so a session
/// might otherwise deliver new events before it learns that its token was revoked.
async fn revalidate_after_pauses(gateway: Gateway) {
    let host = &gateway.context().host;
    loop {
        let before = host.monotonic();
        host.tick(PAUSE_CHECK_INTERVAL).await;
        if host.monotonic().saturating_sub(before) >= PAUSE_MIN {
            metrics::counter!("waggle_standstills_total").increment(1);
            gateway.resume_after_pause().await;
        }
    }
}

/// Tracks owners that have had no link to this node for a while and whose slots no node has taken over. They may be cut
/// off from this node only. Their events for local users, above all token revocations, must then be read from the
/// store.
async fn track_unreachable_owners(context: Context, me: NodeId, rpc: Rpc, relay: mpsc::Sender<RelayMessage>) {
    let mut silent = BTreeMap::<NodeId, u32>::new();
    loop {
        context.host.tick(OWNER_CHECK_INTERVAL).await;
        let linked = rpc.peers();
        let mut owners = context.router.table().now().owners();
        owners.retain(|owner| *owner != me && !linked.contains_key(owner));
        silent.retain(|owner, _| owners.contains(owner));
        owners.into_iter().for_each(|owner| *silent.entry(owner).or_default() += 1);
        let missed_at_least =
            |least| silent.iter().filter(move |(_, checks)| **checks >= least).map(|(owner, _)| owner);
        context.router.set_unreachable_owners(missed_at_least(UNREACHABLE_AFTER_CHECKS).cloned().collect());
        let slots: BTreeSet<Slot> =
            missed_at_least(2).flat_map(|owner| context.router.slots_of(owner)).collect();
        if !slots.is_empty() && relay.send(RelayMessage::Unheard(slots)).await.is_err() {
            return;
        }
    }
}

/// Reacts to changes of slot ownership, starting with the claims made at startup. The relay resubscribes at the new
/// owners. For slots that this node has acquired, it recovers the previous owner's unfinished work and unannounced
/// appends.
async fn handle_slot_changes(context: Context, relay: mpsc::Sender<RelayMessage>) {
    loop {
        let slots = context.router.table().changes().next().await;
        let (here, remote): (Vec<Slot>, Vec<Slot>) =
            slots.iter().partition(|slot| context.router.is_local(**slot));
        // The lost slots' actors stop first, so that the renewed subscriptions reach the new owners.
        context.router.step_down(&remote);
        let slots = if cluster::planted!(NotRenewedOnMove) { BTreeSet::new() } else { slots };
        if relay.send(RelayMessage::Renew(slots)).await.is_err() {
            return;
        }
        // Commands already activate channels on demand. This adds the work that no client would ask for.
        if !here.is_empty() && !cluster::planted!(ActiveNotLookedAt) {
            metrics::counter!("waggle_takeovers_total").increment(1);
            metrics::counter!("waggle_slots_taken_total").increment(here.len() as u64);
            take_over(&context, here.into_iter().collect(), false);
        }
    }
}
