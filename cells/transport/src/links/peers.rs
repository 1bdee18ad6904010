//! Maintains a link to each peer, and tracks refused connections while there is none.
//!
//! The node with the lower name dials until a link is up. The other node probes, when the peer is added and when their
//! connection closes. A probe reveals whether the peer's port refuses connections, and makes the dialler skip the rest
//! of its backoff. When connections are made on demand, both act only while the link needs one.

use super::connection::{exchange_hellos, run_connection};
use super::on_demand::Phase;
use super::{HandshakeError, Shared, State, StreamLinks, Transport, record_handshake_failure};
use cluster::backoff::Backoff;
use cluster::node::NodeId;
use cluster::transport::link::DownReason;
use cluster::transport::link::on_demand::INTRODUCED_WITHIN;
use std::{io::ErrorKind, sync::Arc, time::Duration};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

/// Maximum number of consecutive probes until one is conclusive. A dying process may accept a connection and then reset
/// it.
const PROBES_MAX: usize = 3;
/// How long a refused connection counts as a failure signal. It expires because the peer may have restarted where this
/// node cannot reach it. By then, gossip has detected a dead peer (see `docs/internals/design/failure-detection.md`).
const REFUSAL_TTL: Duration = Duration::from_secs(3);

/// A node to which a link is maintained.
pub(super) struct Peer<A> {
    address: A,
    /// Cancels the task that dials or probes the peer.
    cancel: CancellationToken,
    /// Wakes that task immediately.
    wake: Arc<Notify>,
    /// The time of the last refused connection. Cleared when a link comes up.
    refused_at: Option<Duration>,
    /// The time until which a node that connects on demand waits for the peer to be introduced.
    pub(super) awaited_until: Duration,
}

impl<A> Peer<A> {
    pub(super) fn forget_refusal(&mut self) {
        self.refused_at = None;
    }
    pub(super) fn refuses(&self, now: Duration) -> bool {
        self.refused_at.is_some_and(|at| now.saturating_sub(at) < REFUSAL_TTL)
    }
}

impl<A> State<A> {
    /// Makes the peer's task dial or probe immediately.
    pub(super) fn redial_now(&self, peer: &NodeId) {
        if let Some(known) = self.peers.get(peer) {
            known.wake.notify_one();
        }
    }
}

impl<T: Transport> StreamLinks<T> {
    /// Maintains a link to a peer at this address, until the peer is removed or added with another address.
    pub fn meet(&self, peer: &NodeId, address: T::Address) {
        self.maintain(peer, address, self.0.dials(peer));
    }

    /// Like [`Self::meet`], for a peer that does not know this node's address. This node dials, whatever the names.
    pub fn dial(&self, peer: &NodeId, address: T::Address) {
        self.maintain(peer, address, true);
    }

    fn maintain(&self, peer: &NodeId, address: T::Address, is_dialler: bool) {
        let mut state = self.0.state();
        let known = state.peers.get(peer).is_some_and(|known| known.address == address);
        if *peer == self.0.node.id || known || self.0.closing.is_cancelled() {
            return;
        }

        let cancel = self.0.closing.child_token();
        let wake = Arc::new(Notify::new());
        let awaited_until = self.0.now() + INTRODUCED_WITHIN;
        let met = Peer {
            address: address.clone(),
            cancel: cancel.clone(),
            wake: wake.clone(),
            refused_at: None,
            awaited_until,
        };
        if let Some(earlier) = state.peers.insert(peer.clone(), met) {
            earlier.cancel.cancel();
        }
        state.apply_full_mesh_limit();
        drop(state);

        let connector = PeerConnector { shared: self.0.clone(), peer: peer.clone(), address, wake };
        self.0.host.spawn_critical("links peer", async move {
            if is_dialler {
                cancel.run_until_cancelled(connector.dial()).await;
            } else {
                cancel.run_until_cancelled(connector.probe()).await;
            }
        });
    }

    /// Closes the link to a peer and stops reconnecting.
    pub fn forget(&self, peer: &NodeId) {
        let mut state = self.0.state();
        if let Some(forgotten) = state.peers.remove(peer) {
            forgotten.cancel.cancel();
        }
        state.lost.remove(peer);
        let number = state.connections.get(peer).map(|connection| connection.number);
        drop(state);
        if let Some(number) = number {
            self.0.down(peer, number, DownReason::Closed);
        }
    }
}

impl<T: Transport> Shared<T> {
    /// Returns whether this node is responsible for dialling the peer.
    pub(super) fn dials(&self, peer: &NodeId) -> bool {
        self.node.id < *peer
    }

    /// Handles a query from a peer. The query shows that the peer is up, so this node dials it without further backoff.
    pub(super) fn on_query_from(&self, peer: &NodeId) {
        let mut state = self.state();
        self.demand(&mut state, peer);
        if self.dials(peer) {
            state.redial_now(peer);
        }
    }
}

/// The task that dials or probes one peer.
struct PeerConnector<T: Transport> {
    shared: Arc<Shared<T>>,
    peer: NodeId,
    address: T::Address,
    wake: Arc<Notify>,
}

impl<T: Transport> PeerConnector<T> {
    /// Waits until the link needs a connection. Returns whether it had to wait. In a full mesh, it never does.
    async fn wait_for_demand(&self) -> bool {
        let mut has_waited = false;
        loop {
            match self.time_until_demand() {
                Some(Duration::ZERO) => return has_waited,
                Some(wait) => _ = self.shared.host.timeout(wait, self.wake.notified()).await,
                None => self.wake.notified().await,
            }
            has_waited = true;
        }
    }

    fn time_until_demand(&self) -> Option<Duration> {
        let state = self.shared.state();
        match state.connections.get(&self.peer) {
            _ if !state.is_on_demand || state.lost.contains_key(&self.peer) => Some(Duration::ZERO),
            Some(link) => matches!(link.phase, Phase::Connecting { .. }).then_some(Duration::ZERO),
            None => Some(state.peers.get(&self.peer)?.awaited_until.saturating_sub(self.shared.now())),
        }
    }

    fn new_backoff(&self) -> Backoff {
        Backoff::new(self.shared.config.reconnect_min, self.shared.config.reconnect_max)
    }

    /// Keeps one connection up, reconnecting with exponential backoff.
    async fn dial(&self) {
        let Self { shared, peer, address, wake } = self;
        let mut backoff = self.new_backoff();
        loop {
            if self.wait_for_demand().await {
                backoff = self.new_backoff();
            }
            let greeting =
                async { exchange_hellos(shared, shared.transport.connect(address).await?, Some(peer)).await };
            let greeted = shared.host.timeout(shared.config.reconnect_max, greeting).await;
            match greeted.unwrap_or(Err(HandshakeError::Silent)) {
                Ok(Some(greeted)) => {
                    run_connection(shared, greeted).await;
                    backoff = self.new_backoff();
                }
                Ok(None) => {} // only a dialler sends queries, so this is unexpected here
                Err(error) => {
                    self.record_refusal(&error);
                    record_handshake_failure(Some(peer), &error);
                }
            }
            let _ = shared.host.timeout(backoff.next_delay(), wake.notified()).await; // a wake-up ends it early
        }
    }

    /// Probes a peer that should dial this node but has not.
    async fn probe(&self) {
        let Self { shared, peer, address, wake } = self;
        while !shared.state().is_on_demand {
            for _ in 0..PROBES_MAX {
                shared.host.sleep(shared.config.reconnect_min).await;
                if shared.state().connections.contains_key(peer) {
                    break;
                }
                // Ignore other errors: the peer's own dial attempts report them.
                let is_settled = shared
                    .query_name_holder(address)
                    .await
                    .err()
                    .is_none_or(|error| self.record_refusal(&error));
                if is_settled {
                    break;
                }
            }
            wake.notified().await;
        }

        // The peer dials only when it knows of the demand, so each probe is repeated until it has.
        let mut backoff = self.new_backoff();
        loop {
            if self.wait_for_demand().await {
                backoff = self.new_backoff();
            }
            if let Err(error) = shared.query_name_holder(address).await {
                self.record_refusal(&error);
            }
            let _ = shared.host.timeout(backoff.next_delay(), wake.notified()).await;
        }
    }

    /// Records the error if it is a refused connection, and returns whether it is.
    fn record_refusal(&self, error: &HandshakeError) -> bool {
        let is_refusal =
            matches!(error, HandshakeError::Io(why) if why.kind() == ErrorKind::ConnectionRefused);
        if is_refusal && let Some(peer) = self.shared.state().peers.get_mut(&self.peer) {
            peer.refused_at = Some(self.shared.now());
        }
        if is_refusal {
            self.shared.stop_connecting(&self.peer, DownReason::Closed);
        }
        is_refusal
    }
}
