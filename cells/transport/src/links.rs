//! Links to other nodes: runs the cluster's link state, codec and inbox over byte streams. The transport is TCP with
//! mutual TLS in production ([`tls`]) and the simulated network in `simulations`.
//!
//! Owns: the connections of one node incarnation, at most one per peer. The node with the lower name dials.
//! Promises: the guarantees of [`cluster::transport::link`], and that each connected peer is the node that the
//! transport authenticated.
//! May lose: in-flight data when a connection ends; both sides are notified.
//! Never does: grow beyond the limits of [`LinkConfig`], or wait in `send`.

mod connection;
mod duplicate_name;
mod handshake_error;
mod on_demand;
pub mod operators;
mod peers;
mod regions;
mod releases;
mod store_identity;
pub mod tls;
pub mod udp;

use bytes::Bytes;
use cluster::host::Host;
use cluster::node::{BootId, CellId, Node, NodeId};
use cluster::region::Location;
use cluster::release::Release;
use cluster::transport::link::hello::Incarnation;
use cluster::transport::link::inbox::LinkInbox;
use cluster::transport::link::on_demand::OnDemand;
use cluster::transport::link::roles::Roles;
use cluster::transport::link::state::LinkState;
use cluster::transport::link::{DownReason, LinkConfig, LinkError, LinkEvent, Links, Priority, hello};
use connection::{Connection, LinkEnd, exchange_hellos, run_connection};
use futures::future::BoxFuture;
pub use handshake_error::{HandshakeError, PeerAuthError};
use on_demand::Phase;
use parking_lot::{Mutex, MutexGuard};
use peers::Peer;
use proto::{ts::Micros, v1::LinkHello};
pub use releases::OtherRelease;
use releases::Releases;
use std::mem::DropGuard;
use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, Weak},
    time::Duration,
};
use store_identity::Stores;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    sync::{Notify, OwnedSemaphorePermit, Semaphore},
};
use tokio_util::sync::CancellationToken;

/// Maximum number of concurrent inbound handshakes. Further connections are closed.
pub(crate) const PENDING_ACCEPTS_MAX: usize = 128;

/// A stream to a peer, before hellos are exchanged.
pub struct PeerStream<S> {
    /// The stream.
    pub stream: S,
    /// The peer's authenticated identity. `None` if the transport does not authenticate (the simulated network).
    pub proved: Option<PeerIdentity>,
}

/// The identity in a peer's certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerIdentity {
    /// The peer's node name.
    pub node: NodeId,
    /// The roles that the certificate grants.
    pub roles: Roles,
}

/// The transport handshake of an accepted connection. It runs in a separate task, so it does not block the listener.
pub type PendingAccept<S> = BoxFuture<'static, Result<PeerStream<S>, HandshakeError>>;

/// Makes and accepts connections to peers.
pub trait Transport: Send + Sync + 'static {
    /// A peer's address.
    type Address: Clone + PartialEq + fmt::Debug + Send + Sync;
    /// A byte stream to a peer.
    type Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static;
    /// Connects to an address, and authenticates the peer if the transport can.
    fn connect(
        &self,
        address: &Self::Address,
    ) -> impl Future<Output = Result<PeerStream<Self::Stream>, HandshakeError>> + Send;
    /// Returns the next inbound connection, or `None` once the transport is closed.
    fn accept(&self) -> impl Future<Output = Option<PendingAccept<Self::Stream>>> + Send;
    /// Checks that the peer on this stream may be in the cell that its hello names. A transport without certificates
    /// accepts any cell.
    fn check_cell(&self, _stream: &Self::Stream, _me: &Node, _peer: &Node) -> Result<(), HandshakeError> {
        Ok(())
    }
}

/// A node's links over a transport. They close on drop, and when their tasks end at shutdown.
pub struct StreamLinks<T: Transport>(Arc<Shared<T>>);

/// The state shared by a node's link tasks.
struct Shared<T: Transport> {
    this: Weak<Self>,
    transport: T,
    host: Host,
    node: Node,
    /// Absent if the node was started without a region.
    location: Option<Location>,
    started_us: Micros,
    config: LinkConfig,
    state: Mutex<State<T::Address>>,
    releases: Releases,
    events_ready: Notify,
    closing: CancellationToken,
}

struct State<A> {
    inbox: LinkInbox,
    connections: BTreeMap<NodeId, Connection>,
    /// The peers to which a link is maintained.
    peers: BTreeMap<NodeId, Peer<A>>,
    connections_made: u64,
    stores: Stores,
    full_mesh_nodes_max: usize,
    /// Set for good once the node has known more nodes than that.
    is_on_demand: bool,
    /// The peers whose links have gone down and not come up again, each with the incarnation.
    lost: BTreeMap<NodeId, BootId>,
}

impl<T: Transport> StreamLinks<T> {
    /// Starts accepting peers as this incarnation of the node. It reports the location, if any, to them.
    pub fn start(
        host: &Host,
        node: Node,
        location: Option<Location>,
        config: LinkConfig,
        transport: T,
    ) -> Self {
        let state = State {
            inbox: LinkInbox::default(),
            connections: BTreeMap::new(),
            peers: BTreeMap::new(),
            connections_made: 0,
            stores: Stores::default(),
            full_mesh_nodes_max: usize::MAX,
            is_on_demand: false,
            lost: BTreeMap::new(),
        };
        let shared = Arc::new_cyclic(|this| Shared {
            this: this.clone(),
            transport,
            host: host.clone(),
            node,
            location,
            started_us: host.now_us(),
            config,
            state: Mutex::new(state),
            releases: Releases::default(),
            events_ready: Notify::new(),
            closing: CancellationToken::new(),
        });

        host.spawn_critical("links accept", accept(DropGuard::new(shared.clone(), |shared| shared.close())));
        Self(shared)
    }

    /// Returns whether a link to this peer is up.
    pub fn is_linked(&self, peer: &NodeId) -> bool {
        self.0.state().connections.contains_key(peer)
    }

    /// Closes all links and stops making new ones.
    pub fn close(&self) {
        self.0.close();
    }
}

impl<T: Transport> Drop for StreamLinks<T> {
    fn drop(&mut self) {
        self.0.close();
    }
}

/// Accepts connections. The guard closes the links when the task ends.
async fn accept<T: Transport>(links: DropGuard<Arc<Shared<T>>, impl FnOnce(Arc<Shared<T>>)>) {
    let shared = &*links;
    let permits = Arc::new(Semaphore::new(PENDING_ACCEPTS_MAX));
    while let Some(Some(pending)) = shared.closing.run_until_cancelled(shared.transport.accept()).await {
        let Ok(permit) = permits.clone().try_acquire_owned() else {
            record_handshake_failure(None, &HandshakeError::Crowded);
            continue;
        };
        let inside = shared.clone();
        let ends = shared.closing.child_token();
        shared.host.spawn("link", async move {
            ends.run_until_cancelled(serve_inbound(&inside, pending, permit)).await;
        });
    }
}

/// Completes the handshake of an inbound connection, then runs the link.
async fn serve_inbound<T: Transport>(
    shared: &Shared<T>,
    pending: PendingAccept<T::Stream>,
    permit: OwnedSemaphorePermit,
) {
    let greeting = async { exchange_hellos(shared, pending.await?, None).await };
    let greeted = shared.host.timeout(shared.config.reconnect_max, greeting).await;
    drop(permit);
    match greeted.unwrap_or(Err(HandshakeError::Silent)) {
        Ok(Some(greeted)) => run_connection(shared, greeted).await,
        Ok(None) => {} // the peer only sent a query, which was answered
        Err(error) if operators::is_diverted(&error) => {}
        Err(error) => record_handshake_failure(None, &error),
    }
}

/// Counts and logs a connection that did not become a link.
fn record_handshake_failure(peer: Option<&NodeId>, error: &HandshakeError) {
    let reason = error.metric_label();
    metrics::counter!("waggle_links_refused_total", "reason" => reason).increment(1);
    let peer = peer.map(NodeId::as_str);
    match error {
        // Log at debug level only, because failure detection reports unreachable nodes.
        HandshakeError::Io(_) | HandshakeError::Silent => {
            tracing::debug!(peer, %error, "cannot reach node")
        }
        HandshakeError::OtherRelease(refusal) if refusal.is_repeated => {}
        _ => tracing::warn!(peer, reason, %error, "link handshake rejected"),
    }
}

impl<T: Transport> Shared<T> {
    fn state(&self) -> MutexGuard<'_, State<T::Address>> {
        self.state.lock()
    }

    fn now(&self) -> Duration {
        self.host.monotonic()
    }

    fn hello(&self) -> LinkHello {
        let hello = hello::with_location(hello::hello(&self.node, self.started_us), self.location.as_ref());
        let state = self.state();
        let release = self.config.release.map_or(0, |release| release.0);
        LinkHello { store: state.stores.own, on_demand: state.is_on_demand, release, ..hello }
    }

    fn close(&self) {
        self.closing.cancel();
        let ended = std::mem::take(&mut self.state().connections);
        ended.into_values().for_each(|connection| connection.wake.notify_one());
        self.events_ready.notify_one();
    }

    /// Brings up a new link to this incarnation of a peer. Returns the connection's number and its writer's wake-up
    /// signal.
    fn up(
        &self,
        state: &mut State<T::Address>,
        peer: &NodeId,
        end: LinkEnd,
        phase: Phase,
    ) -> (u64, Arc<Notify>) {
        state.connections_made += 1;
        let number = state.connections_made;
        let wake = Arc::new(Notify::new());
        let boot = end.incarnation.boot;
        let roles = end.roles;
        let mut lane = LinkState::new(self.config_for(end.location.as_ref()), self.now());
        if let Some(known) = state.peers.get_mut(peer) {
            known.forget_refusal();
            if state.is_on_demand {
                lane.allow_closing();
            }
        }

        let connection = Connection { number, end, phase, lane, wake: wake.clone() };
        if let Some(replaced) = state.connections.insert(peer.clone(), connection) {
            replaced.wake.notify_one();
        }
        state.lost.remove(peer);
        state.inbox.up(peer, boot, roles);
        tracing::info!(%peer, %boot, %roles, "link up");
        self.events_ready.notify_one();
        (number, wake)
    }

    /// Returns another live incarnation with this node's name: either the local process, or a connected peer whose link
    /// is not silent.
    fn other_incarnation(&self, node: &Node) -> Option<Incarnation> {
        let state = self.state();
        let now = self.now();
        let heard = || {
            state
                .connections
                .get(&node.id)
                .filter(|link| link.phase != Phase::Connected || !link.lane.silent(now))
        };
        let other = if node.id == self.node.id {
            Some(Incarnation { started_us: self.started_us, boot: self.node.boot })
        } else {
            heard().map(|connection| connection.end.incarnation)
        };
        other.filter(|incarnation| incarnation.boot != node.boot)
    }

    /// Removes a connection that has ended, unless it was already replaced.
    fn down(&self, peer: &NodeId, number: u64, reason: DownReason) {
        let mut state = self.state();
        if state.connections.get(peer).is_none_or(|connection| connection.number != number) {
            return;
        }
        if let Some(ended) = state.connections.remove(peer) {
            ended.wake.notify_one();
            if state.peers.contains_key(peer) {
                state.lost.insert(peer.clone(), ended.end.incarnation.boot);
            }
        }
        metrics::counter!("waggle_links_down_total", "reason" => reason.metric_label()).increment(1);
        match reason {
            DownReason::Broken(_) => tracing::warn!(%peer, %reason, "link down"),
            _ => tracing::info!(%peer, %reason, "link down"),
        }
        if (reason == DownReason::Closed || state.is_on_demand) && !self.dials(peer) {
            state.redial_now(peer);
        }
        state.inbox.down(peer, reason);
        self.events_ready.notify_one();
    }

    /// Runs `work` on a connection, if it is still the peer's current one.
    fn with<R>(
        &self,
        peer: &NodeId,
        number: u64,
        work: impl FnOnce(&mut Connection, &mut LinkInbox) -> R,
    ) -> Option<R> {
        let mut state = self.state();
        let State { inbox, connections, .. } = &mut *state;
        let connection = connections.get_mut(peer).filter(|connection| connection.number == number)?;
        Some(work(connection, inbox))
    }
}

impl<T: Transport> Links for StreamLinks<T> {
    fn send(&self, peer: &NodeId, class: Priority, payload: Bytes) -> Result<(), LinkError> {
        let mut state = self.0.state();
        let Some(connection) = state.connections.get_mut(peer) else {
            self.0.demand(&mut state, peer);
            return Err(LinkError::Down);
        };
        connection.lane.push(class, payload)?;
        match connection.phase {
            Phase::Connected => connection.wake.notify_one(),
            _ => _ = self.0.demand(&mut state, peer),
        }
        Ok(())
    }

    fn next(&self) -> BoxFuture<'_, Option<LinkEvent>> {
        Box::pin(async move {
            loop {
                let heard = self.0.events_ready.notified();
                if self.0.closing.is_cancelled() {
                    return None;
                }
                if let Some(event) = self.0.state().next() {
                    return Some(event);
                }
                heard.await;
            }
        })
    }

    fn refuses(&self, peer: &NodeId) -> bool {
        let state = self.0.state();
        let now = self.0.now();
        // A node on another store still gossips, but the slots that it had in this store need a new owner.
        state.peers.get(peer).is_some_and(|peer| peer.refuses(now))
            || state.stores.others(now).any(|other| other == peer)
    }

    fn on_other_stores(&self) -> Vec<NodeId> {
        self.0.state().stores.others(self.0.now()).cloned().collect()
    }

    fn on_other_releases(&self) -> BTreeMap<NodeId, Release> {
        self.0.releases.others(self.0.now())
    }

    fn cells(&self, peer: &NodeId) -> Option<(CellId, CellId)> {
        Some((self.0.node.cell.clone(), self.0.state().connections.get(peer)?.end.cell.clone()))
    }

    fn location(&self, peer: &NodeId) -> Option<(Location, CellId)> {
        self.0
            .state()
            .connections
            .get(peer)
            .and_then(|to| Some((to.end.location.clone()?, to.end.cell.clone())))
    }

    fn on_demand(&self) -> Option<&dyn OnDemand> {
        if self.0.state().is_on_demand { Some(self) } else { None }
    }
}

impl<A> State<A> {
    fn next(&mut self) -> Option<LinkEvent> {
        let event = self.inbox.pop()?;
        if let LinkEvent::Frame { from, class, payload } = &event
            && let Some(connection) = self.connections.get_mut(from)
        {
            connection.lane.consumed(*class, payload);
            connection.wake_writer();
        }
        Some(event)
    }
}

#[cfg(test)]
mod tests;
