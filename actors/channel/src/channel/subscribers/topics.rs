//! The owner's side of the bus: a topic for each wide conversation, and the gateways that it is known to reach.
//!
//! Only gateways of the owner's cell take part. Other cells keep their bridges, so an event crosses to each once.

use super::{EncodedBatch, GatewaySink, SinkTarget};
use crate::bus::{Bus, Request, notify};
use crate::relay_message::RelayMessage;
use actors_slack::delivery::Delivery;
use actors_store::LogId;
use cluster::FastMap;
use cluster::host::Entropy;
use cluster::membership::swim::seal::{Key, Seal};
use cluster::node::{BootId, NodeId};
use parking_lot::Mutex;
use proto::id::ChannelId;
use proto::v1::bus_notice::What;
use std::sync::Arc;
use std::time::Duration;

/// The maximum number of one node's topics. Further conversations use direct links.
const TOPICS_MAX: usize = 16_384;
/// A topic is forgotten after this long without an event.
const IDLE_MAX: Duration = Duration::from_secs(600);
/// A gateway that the bus has failed gets direct copies for at least this long.
const DIRECT_FOR: Duration = Duration::from_secs(5);
/// The interval between offers to a gateway that does not respond, such as one without a bus.
const OFFER_INTERVAL: Duration = Duration::from_secs(60);

/// A gateway to which a topic was offered.
struct Member {
    sink: GatewaySink,
    /// The time of the next offer, or `None` while the gateway relies on the bus.
    offer_at: Option<Duration>,
}

struct Topic {
    /// Random, so that neither two owners nor two installations share a topic.
    number: u64,
    key: Key,
    seal: Seal,
    members: FastMap<NodeId, Member>,
    used_at: Duration,
    /// The last published seq: now, at the last release of tails, and at the one before.
    published: u64,
    held: u64,
    announced: u64,
}

impl GatewaySink {
    /// Returns the gateway's node if it is another one in this node's cell.
    fn neighbour(&self) -> Option<&NodeId> {
        let SinkTarget::Remote(peer) = &self.gateway.target else { return None };
        (self.gateway.bridge.is_none() && !self.is_closed()).then_some(peer.node())
    }

    /// Passes events to this node's relay. If its mailbox is full, a beacon reveals what it missed.
    pub(crate) fn deliver_from_bus(&self, events: Arc<[Arc<Delivery>]>) {
        if let SinkTarget::Local(relay) = &self.gateway.target {
            drop(relay.try_send(RelayMessage::Deliver(events)));
        }
    }
}

impl Topic {
    fn new(entropy: &Entropy, used_at: Duration) -> Self {
        let number = entropy.next_u64();
        let mut key = Key::default();
        entropy.fill(&mut key);
        let seal = Seal::new(&[key], BootId(number));
        Self { number, key, seal, members: FastMap::default(), used_at, published: 0, held: 0, announced: 0 }
    }

    fn joined(&self) -> impl Iterator<Item = &GatewaySink> {
        self.members.values().filter(|member| member.offer_at.is_none()).map(|member| &member.sink)
    }

    /// Returns whether the gateway relies on the bus. Otherwise offers it the topic, if that is due.
    fn reaches(&mut self, bus: &Bus, log: &LogId, sink: &GatewaySink, now: Duration) -> bool {
        let Some(node) = sink.neighbour() else { return false };
        // A gateway that has reconnected has a new sink, and must join again.
        let known = self.members.get(node).filter(|known| Arc::ptr_eq(&known.sink.gateway, &sink.gateway));
        let Some(offer_at) = known.map_or(Some(now), |known| known.offer_at) else { return true };
        if offer_at <= now {
            self.members
                .insert(node.clone(), Member { sink: sink.clone(), offer_at: Some(now + OFFER_INTERVAL) });
            if !bus.rpc.regions().map().is_remote(node) {
                // A lost offer is repeated.
                let _ = notify(&bus.rpc, node, log, self.number, What::Offer(self.key.to_vec()));
            }
        }
        false
    }
}

/// The topics of the conversations that this node owns.
pub(crate) struct Topics {
    gateways_min: usize,
    by_log: Mutex<FastMap<LogId, Topic>>,
    published: metrics::Counter,
    copies: metrics::Counter,
}

impl Topics {
    pub(crate) fn new(gateways_min: usize) -> Self {
        Self {
            gateways_min,
            by_log: Mutex::default(),
            published: metrics::counter!("waggle_bus_published_total"),
            copies: metrics::counter!("waggle_bus_copies_total"),
        }
    }

    /// Handles a gateway's report that the event with this seq has arrived, or else that it has left the topic.
    pub(crate) fn on_report(
        &self,
        gateway: &NodeId,
        log: &LogId,
        number: u64,
        arrived: Option<u64>,
        now: Duration,
    ) {
        let mut topics = self.by_log.lock();
        let Some(topic) = topics.get_mut(log).filter(|topic| topic.number == number) else { return };
        let Some(member) = topic.members.get_mut(gateway) else { return };
        if arrived.is_some_and(|seq| seq > topic.announced) {
            member.offer_at = None;
        } else if member.offer_at.replace(now + DIRECT_FOR).is_none() {
            member.sink.send_tails([(log.clone(), topic.published)].into());
        }
    }

    /// Adds the tails of the events that were published before the previous call to the next beacons. Earlier, a beacon
    /// could overtake its event.
    pub(crate) fn release_tails(&self, now: Duration) {
        self.by_log.lock().retain(|log, topic| {
            if topic.held > topic.announced {
                topic.members.retain(|_, member| !member.sink.is_closed());
                topic.joined().for_each(|sink| sink.record_tail(log.clone(), topic.held));
            }
            topic.announced = topic.held;
            topic.held = topic.published;
            topic.announced < topic.published || now < topic.used_at + IDLE_MAX
        });
    }

    /// Forgets all topics, and announces their tails at once, because the server may have lost events.
    pub(crate) fn close_all(&self) {
        let topics = std::mem::take(&mut *self.by_log.lock());
        for (log, topic) in &topics {
            topic.joined().for_each(|sink| sink.record_tail(log.clone(), topic.published));
        }
        topics.values().flat_map(Topic::joined).for_each(GatewaySink::beacon);
    }
}

/// Publishes the events of a wide conversation, and returns the gateways that still need a copy. Returns `None` if
/// nothing was published.
pub(super) fn publish(
    bus: &Bus,
    sinks: &[GatewaySink],
    log: &LogId,
    batch: &EncodedBatch<'_>,
    tail: u64,
) -> Option<Vec<GatewaySink>> {
    let is_wide = sinks.iter().filter_map(GatewaySink::neighbour).count() >= bus.topics.gateways_min;
    // The other logs carry revocations, which must not wait for a fallback.
    if !is_wide || !matches!(log.channel, ChannelId::Conversation(_)) || !bus.outbox.is_connected() {
        return None;
    }

    let bytes = batch.bytes();
    let now = bus.host.monotonic();
    let mut topics = bus.topics.by_log.lock();
    if topics.len() >= TOPICS_MAX && !topics.contains_key(log) {
        metrics::counter!("waggle_bus_fallbacks_total", "why" => "full").increment(1);
        return None;
    }

    let topic = topics.entry(log.clone()).or_insert_with(|| Topic::new(bus.host.entropy(), now));
    if !bus.outbox.push(Request::Publish(topic.number, topic.seal.seal(&bytes))) {
        return None;
    }
    topic.published = tail.max(topic.published);
    topic.used_at = now;

    let direct: Vec<_> = sinks.iter().filter(|sink| !topic.reaches(bus, log, sink, now)).cloned().collect();
    bus.topics.published.increment(batch.events.len() as u64);
    bus.topics.copies.increment(((sinks.len() - direct.len()) * batch.events.len()) as u64);
    Some(direct)
}
