//! The gateway nodes that subscribe to a channel. Each gets one copy of an event, however many sessions it has.
//!
//! A beacon is a periodic announcement of the tails that have advanced. It lets a gateway detect missed events.

mod activity;
mod bridge;
pub(crate) mod topics;

use crate::bus::Bus;
use crate::peer_client::Peer;
use crate::peer_protocol::{PeerNotice, deliver_bytes};
use crate::relay_message::RelayMessage;
use crate::relay_message::Typing;
use actors_slack::delivery::Delivery;
use actors_store::LogId;
use bridge::BridgeState;
use bytes::Bytes;
use cluster::FastMap;
use parking_lot::Mutex;
use proto::v1::{Presence, UserActivity};
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering::Relaxed},
};
use tokio::sync::mpsc;

/// The tails that have advanced since the last beacon, by log.
type PendingTails = Mutex<FastMap<LogId, u64>>;

/// Maximum number of logs in one beacon. The rest wait for the next one.
const BEACON_LOGS_MAX: usize = 4096;

/// A bounded sender to one gateway node's relay. If events are dropped, the next beacon reveals the gap.
#[derive(Clone, Debug)]
pub struct GatewaySink {
    gateway: Arc<Gateway>,
    /// In a subscription to a user's log: the state of the user's connections to the gateway.
    activity: UserActivity,
}

/// The part of a sink that all of a gateway's subscriptions share, which keeps an idle channel small.
#[derive(Debug)]
struct Gateway {
    name: Arc<str>,
    target: SinkTarget,
    pending_tails: PendingTails,
    /// Set when the gateway has disconnected or reconnected. Pending subscriptions that use this sink are then
    /// rejected.
    is_closed: AtomicBool,
    /// Present if the gateway is in another cell.
    bridge: Option<BridgeState>,
    /// Counts the event copies that are put on the link to the gateway.
    copies: metrics::Counter,
}

#[derive(Debug)]
enum SinkTarget {
    /// The relay is on this node.
    Local(mpsc::Sender<RelayMessage>),
    /// The relay is on another node.
    Remote(Peer),
}

/// Events for several gateways. They are encoded when the first remote gateway needs them.
struct EncodedBatch<'a> {
    events: &'a Arc<[Arc<Delivery>]>,
    bytes: OnceCell<Bytes>,
}

impl EncodedBatch<'_> {
    /// Returns the encoding for remote gateways. It is computed once and shared.
    fn bytes(&self) -> Bytes {
        self.bytes.get_or_init(|| deliver_bytes(self.events)).clone()
    }
}

impl GatewaySink {
    /// Creates a sink into the local relay's mailbox.
    pub fn new(name: &str, relay: mpsc::Sender<RelayMessage>) -> Self {
        Self::with_target(name.into(), SinkTarget::Local(relay), None, metrics::Counter::noop())
    }
    /// Creates a sink to another node's relay.
    pub(crate) fn remote(peer: Peer) -> Self {
        let bridge = peer.other_cell().map(BridgeState::new);
        let copies = peer.event_copies();
        Self::with_target(peer.node().as_str().into(), SinkTarget::Remote(peer), bridge, copies)
    }
    fn with_target(
        name: Arc<str>,
        target: SinkTarget,
        bridge: Option<BridgeState>,
        copies: metrics::Counter,
    ) -> Self {
        Self {
            gateway: Arc::new(Gateway {
                name,
                target,
                pending_tails: Default::default(),
                is_closed: Default::default(),
                bridge,
                copies,
            }),
            activity: Default::default(),
        }
    }
    /// Returns the gateway's name.
    pub fn name(&self) -> &Arc<str> {
        &self.gateway.name
    }
    /// Closes the sink to new subscriptions. The caller must then remove the existing ones.
    pub fn close(&self) {
        self.gateway.is_closed.store(true, Relaxed);
    }
    /// Returns whether the sink is closed. A subscription that waits for a claim to be confirmed can outlive its
    /// gateway.
    pub(crate) fn is_closed(&self) -> bool {
        self.gateway.is_closed.load(Relaxed)
    }
    fn lock_pending_tails(&self) -> parking_lot::MutexGuard<'_, FastMap<LogId, u64>> {
        self.gateway.pending_tails.lock()
    }
    /// Records a tail for the next beacon. Keeps the maximum, because a previous owner's report may arrive late.
    fn record_tail(&self, log: LogId, tail: u64) {
        self.lock_pending_tails().entry(log).and_modify(|known| *known = tail.max(*known)).or_insert(tail);
    }
    fn deliver(&self, log: &LogId, batch: &EncodedBatch<'_>, tail: u64) {
        if !cluster::planted!(BeaconBeforeAppend) {
            self.record_tail(log.clone(), tail);
        }
        let fits = match &self.gateway.target {
            SinkTarget::Local(relay) => relay.try_send(RelayMessage::Deliver(batch.events.clone())).is_ok(),
            SinkTarget::Remote(peer) => peer.deliver(batch.bytes()),
        };
        if fits {
            self.gateway.copies.increment(batch.events.len() as u64);
        } else {
            metrics::counter!("waggle_relay_overflow_total").increment(1);
        }
    }
    /// Sends the relay the tails that have advanced since the last beacon.
    pub fn beacon(&self) {
        let mut moved = self.lock_pending_tails();
        let mut tails = std::mem::take(&mut *moved);
        if tails.len() > BEACON_LOGS_MAX {
            *moved = tails.split_off(BEACON_LOGS_MAX);
        }
        drop(moved);
        if !tails.is_empty() && !cluster::planted!(NoTailBeacon) {
            self.send_tails(tails.into_iter().collect());
        }
    }
    /// Sends these tails to the relay. If its queue is full, they go with the next beacon.
    pub fn send_tails(&self, tails: BTreeMap<LogId, u64>) {
        let unsent = match &self.gateway.target {
            SinkTarget::Local(relay) => match relay.try_send(RelayMessage::Beacon(tails)) {
                Err(mpsc::error::TrySendError::Full(RelayMessage::Beacon(tails))) => tails,
                _ => return,
            },
            SinkTarget::Remote(peer) => {
                let notice = PeerNotice::Beacon(tails);
                match (peer.notify(&notice), notice) {
                    (false, PeerNotice::Beacon(tails)) => tails,
                    _ => return,
                }
            }
        };
        unsent.into_iter().for_each(|(log, tail)| self.record_tail(log, tail));
    }
    /// Sends the presence of this log's user. Returns false if it could not be queued.
    pub(crate) fn presence(&self, log: &LogId, presence: Presence) -> bool {
        let log = log.clone();
        match &self.gateway.target {
            SinkTarget::Local(relay) => relay.try_send(RelayMessage::Presence(log, presence)).is_ok(),
            SinkTarget::Remote(peer) => peer.notify(&PeerNotice::Presence(log, presence)),
        }
    }
    /// Sends a typing indicator. It is transient, so it is dropped if the queue is full.
    fn typing(&self, typing: Arc<Typing>) {
        match &self.gateway.target {
            SinkTarget::Local(relay) => drop(relay.try_send(RelayMessage::Typing(typing))),
            SinkTarget::Remote(peer) => drop(peer.notify(&PeerNotice::Typed(typing))),
        }
    }
}

/// A channel's subscribed gateways. The slot shares this with the channel's actor, so it survives a panic of the actor.
#[derive(Debug, Default)]
pub struct Subscribers(Mutex<Vec<GatewaySink>>);

impl Subscribers {
    fn sinks(&self) -> parking_lot::MutexGuard<'_, Vec<GatewaySink>> {
        self.0.lock()
    }
    /// Adds a gateway that has its first subscriber. Idempotent.
    pub(crate) fn add(&self, sink: GatewaySink) {
        let mut sinks = self.sinks();
        let sink = sink.inheriting_activity(&sinks);
        if !cluster::planted!(TwoCopies) {
            sinks.retain(|known| known.gateway.name != sink.gateway.name);
        }
        // Most channels have one gateway, and spare capacity would double the size of an idle channel.
        sinks.reserve_exact(1);
        sinks.push(sink);
    }
    /// Removes a gateway whose last subscriber has left.
    pub(crate) fn remove(&self, name: &str) {
        self.sinks().retain(|known| &*known.gateway.name != name);
    }
    /// Returns whether no gateway is subscribed.
    pub(crate) fn is_empty(&self) -> bool {
        self.sinks().is_empty()
    }
    /// Sends one copy of the events to each gateway, and returns the number of gateways (invariant I9). The copies of a
    /// wide conversation are left to the bus, if there is one.
    pub(crate) fn fan_out(
        &self,
        bus: Option<&Arc<Bus>>,
        log: &LogId,
        events: &Arc<[Arc<Delivery>]>,
        tail: u64,
    ) -> usize {
        let sinks = self.sinks();
        let batch = EncodedBatch { events, bytes: OnceCell::new() };
        let direct = bus.and_then(|bus| topics::publish(bus, &sinks, log, &batch, tail));
        bridge::fan_out(direct.as_deref().unwrap_or(sinks.as_slice()), log, &batch, tail);
        metrics::counter!("waggle_fanout_copies_total").increment((sinks.len() * events.len()) as u64);
        sinks.len()
    }
    /// Adds the tail to each gateway's next beacon. A gateway that has missed events then requests them.
    pub(crate) fn announce_tail(&self, log: &LogId, tail: u64) {
        for sink in self.sinks().iter() {
            sink.record_tail(log.clone(), tail);
        }
    }
    /// Sends a typing indicator to each gateway.
    pub(crate) fn typing(&self, typing: &Arc<Typing>) {
        self.sinks().iter().for_each(|sink| sink.typing(typing.clone()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::relay_message::RelayMessage;
    use actors_model::command::EventContext;
    use actors_slack::delivery::Delivery;
    use actors_store::LogId;
    use proto::frame::WireForm;
    use proto::id::{ConversationId, WorkspaceId};
    use proto::v1::{Content, Event, Posted, event::Body};
    use std::collections::BTreeSet;

    /// Number of gateways that receive one message. Each has a socket of every wire form.
    const GATEWAYS: usize = 100;

    #[test]
    fn tails_that_overflow_the_relay_are_sent_with_the_next_beacon() {
        let log = LogId::new(WorkspaceId::parse("T1").unwrap(), ConversationId::parse("C1").expect("an id"));
        let (relay, mut mailbox) = mpsc::channel(1);
        let sink = GatewaySink::new("here", relay);
        let mut next_beacon = || match mailbox.try_recv() {
            Ok(RelayMessage::Beacon(tails)) => Some(tails[&log]),
            _ => None,
        };
        [1, 3, 2].into_iter().for_each(|tail| sink.send_tails([(log.clone(), tail)].into()));
        assert_eq!([next_beacon(), next_beacon()], [Some(1), None]);
        sink.beacon();
        assert_eq!(next_beacon(), Some(3));
    }

    #[test]
    fn message_is_encoded_once_for_all_gateways_and_once_per_wire_form() {
        let log = LogId::new(WorkspaceId::parse("T1").unwrap(), ConversationId::parse("C1").expect("an id"));
        let content = Some(Content { text: "tea?".into(), ..Content::default() });
        let body = Some(Body::Posted(Posted { content, ..Posted::default() }));
        let event = Event { seq: 1, us: 1, sender: "U1".into(), body, ..Event::default() };
        let events: Arc<[_]> = [Arc::new(Delivery::new(log, event, EventContext::default()))].into();
        let batch = EncodedBatch { events: &events, bytes: OnceCell::new() };
        // All copies are alive at once, so separate encodings have different addresses.
        let to_gateways: Vec<Bytes> = (0..GATEWAYS).map(|_| batch.bytes()).collect();
        let forms = [WireForm::Proto, WireForm::Json, WireForm::Rtm];
        let to_sockets: Vec<Bytes> =
            (0..GATEWAYS).flat_map(|_| forms.map(|form| events[0].frames("", form)[0].clone())).collect();
        let encodings =
            |sent: &[Bytes]| sent.iter().map(|bytes| bytes.as_ptr()).collect::<BTreeSet<_>>().len();
        assert_eq!((to_gateways.len(), encodings(&to_gateways)), (GATEWAYS, 1));
        assert_eq!((to_sockets.len(), encodings(&to_sockets)), (3 * GATEWAYS, 3));
    }

    #[test]
    fn subscribing_twice_adds_the_gateway_once() {
        let (relay, _heard) = mpsc::channel(1);
        let subscribers = Subscribers::default();
        let sink = GatewaySink::new("g", relay);
        subscribers.add(sink.clone());
        subscribers.add(sink);
        assert_eq!(subscribers.sinks().len(), 1);
        subscribers.remove("g");
        assert!(subscribers.is_empty());
    }
}
