//! Counts the RPC messages that a node sends, by the sender's cell, the receiver's cell and the kind of service.

use crate::node::{CellId, NodeId};
use metrics::Counter;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;

/// The kind of a service that was not classified.
const DEFAULT_KIND: &str = "control";

/// A node's traffic counters.
#[derive(Default)]
pub struct CellTraffic(Mutex<State>);

#[derive(Default)]
struct State {
    kinds: BTreeMap<u32, &'static str>,
    peers: BTreeMap<NodeId, PeerTraffic>,
    sent_total: u64,
}

/// The counters of one link.
struct PeerTraffic {
    from: CellId,
    to: CellId,
    /// The counters of messages and of bytes, by kind.
    counters: BTreeMap<&'static str, [Counter; 2]>,
}

impl CellTraffic {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }

    /// Sets the `kind` label of these services' traffic.
    pub fn classify(&self, services: &[u32], kind: &'static str) {
        self.state().kinds.extend(services.iter().map(|service| (*service, kind)));
    }

    /// Returns the cell of a connected peer, unless it is this node's own.
    pub fn other_cell(&self, peer: &NodeId) -> Option<CellId> {
        self.state().peers.get(peer).filter(|link| link.to != link.from).map(|link| link.to.clone())
    }

    /// Returns the cells of the connected peers.
    pub fn cells(&self) -> BTreeMap<NodeId, CellId> {
        self.state().peers.iter().map(|(peer, link)| (peer.clone(), link.to.clone())).collect()
    }

    /// Returns the number of messages that this node has sent.
    pub fn sent_total(&self) -> u64 {
        self.state().sent_total
    }

    /// Returns the counter of the event copies that are sent to a connected peer.
    pub fn event_copies(&self, peer: &NodeId) -> Counter {
        let counter = |link: &PeerTraffic| {
            let labels = [("from", link.from.to_string()), ("to", link.to.to_string())];
            metrics::counter!("waggle_cell_event_copies_total", &labels)
        };
        self.state().peers.get(peer).map_or_else(Counter::noop, counter)
    }

    /// Records the cells of this node and of a peer whose link is up, or that the link is down.
    pub(super) fn set_link(&self, peer: &NodeId, cells: Option<(CellId, CellId)>) {
        let peers = &mut self.state().peers;
        match cells {
            Some((from, to)) => {
                peers.insert(peer.clone(), PeerTraffic { from, to, counters: BTreeMap::new() })
            }
            None => peers.remove(peer),
        };
    }

    /// Counts one message that was queued for a peer.
    pub(super) fn count(&self, peer: &NodeId, service: u32, bytes: usize) {
        let State { kinds, peers, sent_total } = &mut *self.state();
        *sent_total += 1;
        let Some(PeerTraffic { from, to, counters }) = peers.get_mut(peer) else { return };
        let kind = kinds.get(&service).copied().unwrap_or(DEFAULT_KIND);
        let [messages, bytes_sent] = counters.entry(kind).or_insert_with(|| {
            let labels = [("from", from.to_string()), ("to", to.to_string()), ("kind", kind.to_owned())];
            [
                metrics::counter!("waggle_cell_messages_total", &labels),
                metrics::counter!("waggle_cell_bytes_total", &labels),
            ]
        });
        messages.increment(1);
        bytes_sent.increment(bytes as u64);
    }
}
