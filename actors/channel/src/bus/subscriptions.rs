//! The gateway's side of the bus: at most one subscription for each log that the relay follows.

use super::{Bus, Request, notify};
use crate::peer_protocol::PeerNotice;
use actors_store::LogId;
use cluster::FastMap;
use cluster::membership::swim::seal::{Key, Seal};
use cluster::node::{BootId, NodeId};
use cluster::transport::link::LinkError;
use proto::v1::bus_notice::What;
use std::time::Duration;

/// Delay before a notice is sent again to an owner whose link was full.
const RETRY_DELAY: Duration = Duration::from_millis(100);

struct Subscription {
    log: LogId,
    owner: NodeId,
    seal: Seal,
    /// Whether the owner has been told that a message has arrived.
    is_reported: bool,
}

pub(super) struct Subscriptions {
    by_topic: FastMap<u64, Subscription>,
    topics: FastMap<LogId, u64>,
    received: metrics::Counter,
}

impl Subscriptions {
    pub(super) fn new() -> Self {
        Self {
            by_topic: Default::default(),
            topics: Default::default(),
            received: metrics::counter!("waggle_bus_received_total"),
        }
    }
}

impl Bus {
    pub(super) fn on_offer(&self, owner: &NodeId, log: LogId, topic: u64, key: &[u8]) {
        let mut all = self.subscriptions.lock();
        if let Some(known) = all.by_topic.get_mut(&topic) {
            known.is_reported = false;
            return;
        }
        self.end_subscription(&mut all, &log);

        let key = match Key::try_from(key) {
            Ok(key) if self.outbox.push(Request::Subscribe(topic)) => key,
            _ => {
                // If this is lost, the owner only repeats its offer later.
                let _ = notify(&self.rpc, owner, &log, topic, What::Left(true));
                return;
            }
        };

        let seal = Seal::new(&[key], BootId(topic));
        all.by_topic
            .insert(topic, Subscription { log: log.clone(), owner: owner.clone(), seal, is_reported: false });
        all.topics.insert(log.clone(), topic);
        metrics::gauge!("waggle_bus_subscriptions").increment(1);
        // The last session may have left while the offer was on its way.
        let relay = self.relay.clone();
        self.host.spawn("bus offer", async move { relay.release_if_unused(log).await });
    }

    pub(super) fn on_message(&self, topic: u64, message: &[u8]) {
        let mut all = self.subscriptions.lock();
        let Some(Subscription { log, owner, seal, is_reported }) = all.by_topic.get_mut(&topic) else {
            return;
        };
        let events = match seal.open(message).map(|opened| PeerNotice::decode(opened.into())) {
            Ok(Ok(PeerNotice::Deliver(events))) if events.first().is_some_and(|first| first.log == *log) => {
                events
            }
            _ => return metrics::counter!("waggle_bus_rejected_total").increment(1),
        };
        if !*is_reported {
            *is_reported = notify(&self.rpc, owner, log, topic, What::Joined(events[0].event.seq)).is_ok();
        }
        all.received.increment(events.len() as u64);
        self.relay.deliver_from_bus(events);
    }

    /// Ends the subscription to a log that has no listener any more.
    pub fn leave(&self, log: &LogId) {
        self.end_subscription(&mut self.subscriptions.lock(), log);
    }

    /// Returns a log to the direct link, because a tail was announced before its event had arrived.
    pub fn leave_lagging(&self, log: &LogId) {
        if self.end_subscription(&mut self.subscriptions.lock(), log) {
            metrics::counter!("waggle_bus_fallbacks_total", "why" => "lag").increment(1);
        }
    }

    pub(super) fn leave_all(&self) {
        let mut all = self.subscriptions.lock();
        while let Some(log) = all.topics.last().map(|(log, _)| log.clone()) {
            self.end_subscription(&mut all, &log);
        }
    }

    /// Unsubscribes and notifies the owner. Returns whether there was a subscription.
    fn end_subscription(&self, all: &mut Subscriptions, log: &LogId) -> bool {
        let Some(topic) = all.topics.swap_remove(log) else { return false };
        let Some(Subscription { log, owner, .. }) = all.by_topic.swap_remove(&topic) else { return false };
        self.outbox.push(Request::Unsubscribe(topic));
        metrics::gauge!("waggle_bus_subscriptions").decrement(1);
        // Only this notice, or the loss of the link, makes the owner send direct copies again.
        let rpc = self.rpc.clone();
        let host = self.host.clone();
        let send = move || notify(&rpc, &owner, &log, topic, What::Left(true));
        if send() == Err(LinkError::Full) {
            self.host.spawn("bus leave", async move {
                while send() == Err(LinkError::Full) {
                    host.sleep(RETRY_DELAY).await;
                }
            });
        }
        true
    }
}
