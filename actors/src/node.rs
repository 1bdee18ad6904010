//! Starts a node's actors: claims its slots, then starts the relay, shards and gateway. Stops them in reverse order.
//!
//! Owns: the root supervisor of the slot actors, for one incarnation of the node.
//! Promises: nothing starts before the slots are claimed; a failed slot actor is restarted and its subscriptions
//! renewed.
//! May lose: sessions that remain when a shutdown times out; they resume from their cursors.
//! Never does: open a socket, or claim a slot that another node of its cluster may hold.

mod activity;
mod bus;
mod clock;
pub mod clustered;
pub mod commands;
pub mod doctor;
mod drain;
mod files;
mod gateway_drain;
mod gauges;
mod gray;
mod health;
mod hot_spots;
mod inspect;
mod memory;
mod overrides;
pub mod readiness;
mod regions;
pub mod results;
pub mod rollback;
mod search;
mod services;
mod takeover;
pub(crate) mod timers;
pub mod trace;

use actors_apps::AppDispatchers;
use actors_channel::channel::append::Appender;
use actors_channel::config::Config;
use actors_channel::ownership::OwnershipCheck;
use actors_channel::peer_client::Peers;
use actors_channel::router::Router;
use actors_context::Context;
use actors_replication::{Part, Peering, Replication};
use actors_session::gateway::Gateway;
use actors_session::shard::GoAway;
use actors_store::Store;
use cluster::host::{FaultPoint, Host};
use cluster::node::Node as Me;
use cluster::ownership::claimant::ClaimantError;
use cluster::ownership::claims::Claims;
use cluster::ownership::slots::Slot;
use cluster::ownership::slots::changed::ChangedSlots;
use cluster::ownership::table::Table;
use cluster::placement::AdvertisedEndpoint;
use clustered::{ClusterHandles, LeaveHandle};
use futures::future::join;
use inspect::{ClusterAccess, NodeStats};
pub use inspect::{register_node_stats, release_of};
use ractor::{Actor, ActorCell, ActorProcessingErr, ActorRef, SupervisionEvent};
use std::sync::Arc;
use std::time::Duration;
use takeover::{recover_lost_slots, take_over};
use tokio::sync::watch;

/// Interval at which a stopping node checks whether its sessions have ended.
const DRAIN_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Maximum time that a stopping node waits for its journaled posts to be appended.
const JOURNAL_FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// Maximum time that a stopping node takes to record which logs have finished their follow-ups.
const FOLLOW_UP_RECORDS_TIMEOUT: Duration = Duration::from_secs(2);

/// The reason why a node failed to start. No part of it is running.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// Claiming the slots failed. Claims that succeeded remain in place, and it is safe to start again.
    #[error("the node failed to claim its slots: {0}")]
    Claims(#[from] ClaimantError),
    /// The root actor failed to start.
    #[error("failed to start the root actor: {0}")]
    Root(String),
}

/// Supervises the slot actors. A failed slot stops its channels too, and each is restarted on demand.
struct Root;

impl Actor for Root {
    type Msg = RootMessage;
    type State = ();
    type Arguments = ();

    async fn pre_start(&self, _: ActorRef<RootMessage>, _: ()) -> Result<(), ActorProcessingErr> {
        Ok(())
    }

    async fn handle_supervisor_evt(
        &self,
        _: ActorRef<RootMessage>,
        event: SupervisionEvent,
        _: &mut (),
    ) -> Result<(), ActorProcessingErr> {
        if let SupervisionEvent::ActorFailed(_, error) = event {
            metrics::counter!("waggle_slot_panics_total").increment(1);
            tracing::error!(%error, "slot actor failed; it will be restarted on demand");
        }
        Ok(())
    }
}

/// The root only supervises and accepts no messages.
#[derive(ractor_cluster::RactorMessage)]
enum RootMessage {}

/// One node's actors, running on a host, a store and a slot table. It opens no sockets.
#[derive(Clone)]
pub struct Node {
    /// The state shared by API calls and sessions.
    pub context: Context,
    /// Admits and tracks sessions.
    pub gateway: Gateway,
    /// This incarnation of the node.
    pub me: Arc<Me>,
    /// Number of slots claimed at startup.
    pub claimed: usize,
    root: ActorCell,
    endpoint: AdvertisedEndpoint,
    /// The handle for leaving the cluster, in cluster mode.
    leave: Option<LeaveHandle>,
    /// Access to the other nodes, in cluster mode.
    cluster: Option<ClusterAccess>,
    stats: NodeStats,
    meter: Arc<hot_spots::Meter>,
    ownership: OwnershipCheck,
    /// Whether another incarnation has replaced this node.
    replaced: watch::Receiver<bool>,
}

impl Node {
    /// Claims all slots and starts a standalone node.
    #[cluster::boxed]
    pub async fn start(
        host: Host,
        store: Arc<dyn Store>,
        claims: Arc<dyn Claims>,
        config: Config,
        me: Me,
    ) -> Result<Self, StartError> {
        Self::start_peered(host, store, claims, config, me, None, None).await
    }

    /// Starts a node. With cluster handles it claims only its share of the slots, and with a peering it replicates to
    /// other storing regions.
    #[cluster::boxed]
    pub async fn start_peered(
        host: Host,
        store: Arc<dyn Store>,
        claims: Arc<dyn Claims>,
        config: Config,
        me: Me,
        mut handles: Option<ClusterHandles>,
        peering: Option<Peering>,
    ) -> Result<Self, StartError> {
        // The clock is checked before the node can append, because the check may go by the store's last append.
        host.fault(FaultPoint::BeforeClaims);
        let (cell, layout) = clustered::initial_cell_view(handles.as_mut(), &*claims, &me, &host).await;
        let checked_clock = clock::check::at_start(&host, &store, handles.is_none()).await;
        let claimed = takeover::claim_at_start(&*claims, &me, cell, handles.is_none(), &host).await?;
        let me = Arc::new(me);
        let table = Arc::new(Table::new());
        table.apply(&claimed.rows);
        host.fault(FaultPoint::SlotsClaimed);

        // The write path, from the store up to the router. No request can reach it yet.
        let root = Actor::spawn(None, Root, ()).await.map_err(|error| StartError::Root(error.to_string()))?;
        let root = root.0.get_cell();
        let config = Arc::new(config);
        let routes = cluster::ownership::router::Router::new(me.clone(), table);
        let ownership = OwnershipCheck::new(host.clone(), claims.clone(), routes.clone());
        let (meter, store) = hot_spots::Meter::wrap(&host, store);
        handles.iter().for_each(|handles| meter.register(&handles.board));
        let mut appender =
            Appender { host: host.clone(), store, claims, routes, ownership: ownership.clone() };
        let replication = peering.map(|peering| replicate(&mut appender, peering, handles.as_ref()));
        let lost = ChangedSlots::default();
        let peers = handles.as_ref().map(|handles| Peers::new(handles.board.clone(), me.boot));
        let router = Router::new(appender.clone(), config.clone(), root.clone(), lost.clone(), peers.clone());
        router.clock().hold_retention_until(checked_clock.retention_held_until_us().unwrap_or(0));
        router.clock().set_reference(checked_clock.reference_us());
        let endpoint = AdvertisedEndpoint::new(&config.gateway_url);
        let charm = handles.as_ref().map(|handles| handles.charm(&appender, &endpoint, &layout));
        charm.iter().for_each(|charm| ownership.set_cell_view(charm.view_handle()));

        let in_cluster = handles.as_ref().zip(charm.as_ref());
        let (gateway, relay, stats) = services::start(&appender, router, config, in_cluster, replication);
        let context = gateway.context().clone();

        // Other nodes' commands and the takeovers activate channels, which need the services.
        let handles = handles.zip(charm).zip(peers.clone());
        let started = handles.map(|((handles, charm), peers)| {
            handles.start(charm, &context, peers, relay.clone(), &appender.claims)
        });
        let (leave, others) = started.unzip();
        start_background_work(&gateway, others.as_ref(), &endpoint, appender.claims.is_exclusive());
        let recovery = recover_lost_slots(context.clone(), root.clone(), lost, (relay.mailbox, peers));
        host.spawn_critical("lost slots", recovery);
        context.router.finished_logs().start();

        let (replaced_sender, replaced) = watch::channel(false);
        let claimed = claimed.claimed;
        let node = Self {
            context,
            gateway,
            me,
            claimed,
            root,
            endpoint,
            leave,
            cluster: others,
            stats,
            meter,
            ownership,
            replaced,
        };
        host.spawn_critical("replaced", node.clone().stop_when_replaced(replaced_sender));
        clock::check::spawn(&node);
        overrides::automatic::spawn(&node);
        actors_regions::start(&node.context);
        Ok(node)
    }

    /// Advertises this node's endpoint, so that other nodes may direct clients to it.
    pub fn advertise_endpoint(&self) {
        self.endpoint.open();
    }

    /// Returns the node's view of its cluster, or `None` on a standalone node.
    pub fn cell_view(&self) -> Option<cluster::charm::CellViewHandle> {
        self.cluster.as_ref().map(|cluster| cluster.view.clone())
    }

    /// Returns whether this node knows an owner for every slot. In cluster mode it learns of them as links come up.
    pub fn knows_all_owners(&self) -> bool {
        let table = self.context.router.table().now();
        Slot::all().all(|slot| table.owner(slot).is_some())
    }

    /// Returns whether only members own slots. A restored store names the nodes of its source, until the members have
    /// replaced them.
    pub fn only_members_own_slots(&self) -> bool {
        let owners = self.context.router.table().now().owners();
        self.cell_view().is_none_or(|view| owners.iter().all(|owner| view.now().members.contains(owner)))
    }

    /// Runs [`Node::drain`] and then [`Node::shut_down`]. Returns whether all sessions drained in time.
    pub async fn stop(&self, window: Duration, limit: Duration) -> bool {
        let drained = self.drain(window, limit).await;
        self.shut_down().await;
        drained
    }

    /// Drains the sessions over `window`, hands the slots over to other nodes, and waits for the sessions to end. Calls
    /// are still served.
    ///
    /// Returns false if `limit` expires first. The remaining sessions are then cut off and resume from their cursors.
    #[cluster::boxed]
    pub async fn drain(&self, window: Duration, limit: Duration) -> bool {
        let host = &self.context.host;
        self.gateway.drain(&GoAway { reason: "restarting", window }).await;
        host.timeout(limit, async {
            // The handover announces the departure, so other nodes stop directing clients here. A replaced node has
            // already done that and has no slots to hand over.
            let is_replaced = *self.replaced.borrow();
            if !is_replaced && let Some(leave) = &self.leave {
                leave.hand_over(host).await;
            }
            while self.gateway.sessions() > 0 {
                host.sleep(DRAIN_POLL_INTERVAL).await;
            }
        })
        .await
        .is_ok()
    }

    /// Saves the apps' cursors and stops the actors. No request is served afterwards.
    #[cluster::boxed]
    pub(crate) async fn shut_down(&self) {
        self.save_progress().await;
        self.stop_actors();
    }

    /// The first half of [`Self::shut_down`]: appends the journaled posts, and saves the apps' cursors and the
    /// progress of follow-ups.
    #[cluster::boxed]
    pub async fn save_progress(&self) {
        if let Some(queues) = self.gateway.write_behind() {
            queues.wait_until_empty(JOURNAL_FLUSH_TIMEOUT).await;
        }
        let Context { host, router, .. } = &self.context;
        let records = host.timeout(FOLLOW_UP_RECORDS_TIMEOUT, router.finished_logs().record_all());
        let _ = join(AppDispatchers::of(&self.context).save(host), records).await;
    }

    /// The second half of [`Self::shut_down`].
    pub fn stop_actors(&self) {
        self.root.stop(Some("the node is shutting down".into()));
        self.leave.iter().for_each(LeaveHandle::leave_gossip);
    }

    /// Waits until another incarnation replaces this node, as can happen during a process pause. Then drains all
    /// sessions at once and stops serving.
    async fn stop_when_replaced(self, replaced_sender: watch::Sender<bool>) {
        self.ownership.replaced().await;
        metrics::counter!("waggle_node_replaced_total").increment(1);
        tracing::error!(node = %self.me.id, "another incarnation has replaced this node; it stops serving");
        self.context.host.fault(FaultPoint::Replaced);
        self.endpoint.close();
        self.gateway.drain(&GoAway { reason: "replaced", window: Duration::ZERO }).await;
        self.root.stop(Some("replaced".into()));
        replaced_sender.send_replace(true);
    }

    /// Makes this node stop serving, because another incarnation has replaced it.
    pub fn step_down(&self) {
        self.ownership.step_down();
    }

    /// Completes when another incarnation has replaced this node and it has stopped serving.
    pub async fn replaced(&self) {
        let mut replaced = self.replaced.clone();
        if replaced.wait_for(|replaced| *replaced).await.is_err() {
            // The node is ending for another reason.
            std::future::pending::<()>().await;
        }
    }

    /// Stops all actors at once, without draining, as a crash does.
    pub fn kill(&self) {
        self.root.kill();
    }
}

/// Puts replication above the appender's metered store, so that a standby's outage does not count as the store's.
fn replicate(appender: &mut Appender, peering: Peering, handles: Option<&ClusterHandles>) -> Replication {
    let Appender { host, store, routes, .. } = appender.clone();
    let part = match handles {
        None => Part::Standalone,
        Some(handles) if handles.members.contains(&routes.me().id) => Part::Member,
        Some(_) => Part::Gateway,
    };
    let replication = Replication::new(host, store, routes, peering, part);
    appender.store = replication.replicated_store();
    replication
}

/// Starts the timers, and either a standalone node's takeover of all slots or a cluster's gateway monitors.
fn start_background_work(
    gateway: &Gateway,
    others: Option<&ClusterAccess>,
    endpoint: &AdvertisedEndpoint,
    is_exclusive: bool,
) {
    gateway.context().host.spawn("timers", timers::run(gateway.clone()));
    memory::spawn_watch(&gateway.context().router);
    let Some(others) = others else {
        return take_over(gateway.context(), Slot::all().collect(), is_exclusive);
    };
    clustered::spawn_gateway_monitors(gateway, others.view.clone(), endpoint.clone());
    gateway_drain::spawn(gateway, others, endpoint);
}
