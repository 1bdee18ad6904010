//! Sends calls and one-way messages about channels to other nodes. `actors_session::peer_service` handles them there.
//!
//! Owns: a sink for each remote gateway that subscribes here.
//! Promises: each gateway has one sink for all its subscriptions.
//! May lose: one-way messages; a gateway resubscribes after its link was down.
//! Never does: resend a call; the router decides that.

mod breaker;

use crate::bridge_service::{BRIDGE, forward_bytes};
use crate::channel::subscribers::GatewaySink;
use crate::peer_protocol::{PeerAnswer, PeerCall, PeerNotice};
use crate::router::catch_up::CatchUpLimits;
use actors_store::peer_codec::PeerError;
use breaker::BridgeBreaker;
use bytes::Bytes;
use cluster::gray::evidence::EvidenceRecorder;
use cluster::node::{BootId, CellId, NodeId};
use cluster::ownership::slots::Slot;
use cluster::transport::link::roles::Roles;
use cluster::transport::link::{LinkError, Priority};
use cluster::transport::rpc::{CallError, Rpc};
use futures::TryFutureExt;
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// The RPC service number.
pub const CHANNELS: u32 = 1;
/// A response that takes longer than this counts as lost. Calls to a hanging store time out sooner.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// The size limit of a replay for another node. A larger one would not fit into an RPC message.
const REPLAY_BYTES_MAX: usize = 4 * 1024 * 1024;
/// The same for a gateway in another region. All the repairs that it may request at once fit into a link's queue.
const REMOTE_REPLAY_BYTES_MAX: usize = 192 * 1024;
/// A link counts as late if it was late in this many recent seconds.
const LATE_SECONDS_MIN: u32 = 3;

/// A handle to another node. Cheap to clone.
#[derive(Clone)]
pub struct Peer {
    node: NodeId,
    rpc: Rpc,
    /// Present in the sink of a gateway in another region.
    breaker: Option<Arc<BridgeBreaker>>,
}

impl fmt::Debug for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Peer({})", self.node)
    }
}

impl Peer {
    /// Returns the node's id.
    pub(crate) fn node(&self) -> &NodeId {
        &self.node
    }
    /// Sends a one-way message. Returns false if the queue is full or there is no link.
    pub(crate) fn notify(&self, notice: &PeerNotice) -> bool {
        if matches!(notice, PeerNotice::Typed(..)) && self.is_breaker_open() {
            return false;
        }
        // Use the priority of calls, so that an unsubscribe cannot arrive after a later subscribe.
        let is_end = matches!(notice, PeerNotice::Unsubscribe(..) | PeerNotice::Unwatch(..));
        let class = if is_end { Priority::Urgent } else { Priority::Normal };
        self.rpc.notify(&self.node, class, CHANNELS, notice.encode()).is_ok()
    }
    /// Sends events that are already encoded. Returns false if they could not be queued.
    pub(crate) fn deliver(&self, events: Bytes) -> bool {
        self.send_events(CHANNELS, || events)
    }
    /// Like [`Self::deliver`], and asks the node to pass the events on to these gateways of its cell.
    pub(crate) fn forward<'a>(&self, gateways: impl Iterator<Item = &'a NodeId>, events: Bytes) -> bool {
        self.send_events(BRIDGE, || forward_bytes(gateways, events))
    }
    fn send_events(&self, service: u32, body: impl FnOnce() -> Bytes) -> bool {
        if self.is_breaker_open() {
            return false;
        }
        let sent = self.rpc.notify(&self.node, Priority::Normal, service, body());
        if let (Err(LinkError::Full), Some(breaker)) = (sent, &self.breaker) {
            breaker.open(&self.node);
        }
        sent.is_ok()
    }
    fn is_breaker_open(&self) -> bool {
        self.breaker.as_ref().is_some_and(|breaker| breaker.is_open())
    }
    /// Returns the node's cell if it is connected and in another cell than this node.
    pub(crate) fn other_cell(&self) -> Option<CellId> {
        self.rpc.traffic().other_cell(&self.node)
    }
    /// Returns the counter of the event copies that are sent to the node.
    pub(crate) fn event_copies(&self) -> metrics::Counter {
        self.rpc.traffic().event_copies(&self.node)
    }
    /// Returns whether round trips to the node were repeatedly late in the last seconds.
    pub(crate) fn was_late(&self) -> bool {
        self.rpc.evidence().late_seconds(&self.node) >= LATE_SECONDS_MIN
    }
}

/// The reason why a call has no response. Its outcome is unknown unless [`PeerCallError::had_no_effect`] returns true.
#[derive(Debug, thiserror::Error)]
pub enum PeerCallError {
    /// The RPC failed.
    #[error(transparent)]
    Call(#[from] CallError),
    /// The response could not be decoded, for example because it is from a newer version.
    #[error("invalid response from the channel's owner: {0}")]
    Answer(#[from] PeerError),
}

impl PeerCallError {
    /// Returns whether the peer certainly did not execute the call.
    pub(crate) fn had_no_effect(&self) -> bool {
        matches!(self, Self::Call(error) if error.had_no_effect())
    }
}

/// The client for all other nodes. Cheap to clone.
#[derive(Clone)]
pub struct Peers(Arc<Shared>);

struct Shared {
    rpc: Rpc,
    /// This node's incarnation.
    boot: BootId,
    /// The remote gateways that subscribe here.
    gateways: Mutex<BTreeMap<NodeId, SubscribedGateway>>,
    /// The circuit breakers of the cells in other regions.
    breakers: Mutex<BTreeMap<CellId, Arc<BridgeBreaker>>>,
    /// Present if this node is outside the home region.
    catch_up: Option<CatchUpLimits>,
}

/// One incarnation of a subscribed gateway.
pub struct SubscribedGateway {
    boot: BootId,
    sink: GatewaySink,
    /// Slots for which the gateway must resubscribe and has not been notified yet.
    resubscribe: BTreeSet<Slot>,
}

impl Drop for SubscribedGateway {
    /// Closes the sink, because the gateway no longer subscribes over this connection.
    fn drop(&mut self) {
        self.sink.close();
    }
}

impl Peers {
    /// Creates a client for the peers that this RPC layer reaches.
    pub fn new(rpc: Rpc, boot: BootId) -> Self {
        let catch_up = rpc.regions().map().settings().location().is_remote.then(CatchUpLimits::default);
        Self(Arc::new(Shared {
            rpc,
            boot,
            gateways: Default::default(),
            breakers: Mutex::default(),
            catch_up,
        }))
    }
    /// Returns the limits on catching up, if this node is outside the home region.
    pub(crate) fn catch_up_limits(&self) -> Option<&CatchUpLimits> {
        self.0.catch_up.as_ref()
    }
    /// Returns the size limit of a replay for this node.
    pub fn replay_bytes_max(&self, node: &NodeId) -> usize {
        if self.0.rpc.regions().map().is_remote(node) { REMOTE_REPLAY_BYTES_MAX } else { REPLAY_BYTES_MAX }
    }
    fn breakers(&self) -> MutexGuard<'_, BTreeMap<CellId, Arc<BridgeBreaker>>> {
        self.0.breakers.lock()
    }
    /// Returns the breaker of a gateway's cell, if the gateway is outside the home region.
    fn breaker_of(&self, gateway: &NodeId) -> Option<Arc<BridgeBreaker>> {
        let (_, cell) = self.0.rpc.regions().map().remote_nodes().get(gateway).cloned()?;
        Some(
            self.breakers().entry(cell.clone()).or_insert_with(|| Arc::new(BridgeBreaker::new(cell))).clone(),
        )
    }
    /// Returns this node's incarnation.
    pub(crate) fn boot(&self) -> BootId {
        self.0.boot
    }
    pub(crate) fn is_connected(&self, node: &NodeId) -> bool {
        self.0.rpc.roles(node) != Roles::NONE
    }
    /// Returns a handle to a node.
    pub(crate) fn peer(&self, node: &NodeId) -> Peer {
        Peer { node: node.clone(), rpc: self.0.rpc.clone(), breaker: None }
    }
    /// Calls an owner. The call is queued before this returns, after earlier calls to that node.
    pub(crate) fn call(
        &self,
        node: &NodeId,
        call: &PeerCall,
    ) -> impl Future<Output = Result<PeerAnswer, PeerCallError>> + Send + use<> {
        self.call_throttled(node, call).map_ok(|(answer, _)| answer)
    }
    /// Like [`Self::call`], but also returns whether a rate limit is delaying the workspace's commands.
    pub(crate) fn call_throttled(
        &self,
        node: &NodeId,
        call: &PeerCall,
    ) -> impl Future<Output = Result<(PeerAnswer, bool), PeerCallError>> + Send + use<> {
        let answer = self.0.rpc.call(node, Priority::Urgent, CHANNELS, call.encode(), RESPONSE_TIMEOUT);
        async move { Ok(PeerAnswer::decode_throttled(answer.await?)?) }
    }
    /// Sends each subscribed gateway the tails that have advanced, and any pending request to resubscribe.
    pub fn beacon(&self) {
        for sink in self.sinks() {
            sink.beacon();
            sink.after_beacon();
        }
        let breakers: Vec<_> = self.breakers().values().cloned().collect();
        breakers.iter().for_each(|breaker| breaker.probe(&self.0.rpc));
        self.send_resubscribe_requests();
    }
    /// Returns the sinks of all subscribed gateways.
    pub(crate) fn sinks(&self) -> Vec<GatewaySink> {
        self.gateways().values().map(|known| known.sink.clone()).collect()
    }
    /// Returns the recorder of this node's evidence about gray cells.
    pub(crate) fn evidence(&self) -> &EvidenceRecorder {
        self.0.rpc.evidence()
    }
    /// Asks all gateways to resubscribe to these slots, whose actors have ended and lost their subscriptions. A request
    /// that cannot be sent now goes with a later beacon.
    pub fn request_resubscribe(&self, slots: &BTreeSet<Slot>) {
        self.gateways().values_mut().for_each(|known| known.resubscribe.extend(slots));
        self.send_resubscribe_requests();
    }
    fn send_resubscribe_requests(&self) {
        for (node, known) in self.gateways().iter_mut().filter(|(_, known)| !known.resubscribe.is_empty()) {
            let is_sent = self.peer(node).notify(&PeerNotice::SlotsRestarted(known.resubscribe.clone()));
            if is_sent {
                known.resubscribe.clear();
            }
        }
    }

    /// Locks the table of gateways that subscribe to channels on this node.
    pub fn gateways(&self) -> MutexGuard<'_, BTreeMap<NodeId, SubscribedGateway>> {
        self.0.gateways.lock()
    }
    /// Returns the sink for this incarnation of a gateway, creating it if necessary.
    pub fn gateway(&self, node: &NodeId, boot: BootId) -> GatewaySink {
        let mut gateways = self.gateways();
        match gateways.get(node) {
            Some(known) if known.boot == boot => known.sink.clone(),
            _ => {
                let sink = GatewaySink::remote(Peer { breaker: self.breaker_of(node), ..self.peer(node) });
                let subscribed = SubscribedGateway { boot, sink: sink.clone(), resubscribe: BTreeSet::new() };
                gateways.insert(node.clone(), subscribed);
                sink
            }
        }
    }
    /// Returns whether this incarnation of a gateway is the one that subscribes here.
    pub fn is_current_incarnation(&self, node: &NodeId, boot: BootId) -> bool {
        self.gateways().get(node).is_some_and(|known| known.boot == boot)
    }
}
