//! The owner's side of the bridge. Of several subscribed gateways in another cell, one receives the events and passes
//! them on (`crate::bridge_service`), so that an event crosses to each cell once (invariant I9).
//!
//! Subscriptions, beacons and repairs stay direct. A gateway therefore recovers the events that a bridge loses like any
//! other gap.

use super::{EncodedBatch, GatewaySink, SinkTarget};
use crate::peer_client::Peer;
use crate::router::Router;
use actors_store::LogId;
use cluster::node::CellId;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed};

/// A gateway that its bridge could not reach gets its events directly for this many beacon intervals.
const DIRECT_BEACONS: u32 = 5;

/// The bridging state of a gateway in another cell.
#[derive(Debug)]
pub(super) struct BridgeState {
    cell: CellId,
    /// The tails of events that went through a bridge. They skip one beacon, which could overtake the events and cause
    /// a needless repair.
    held_tails: Mutex<BTreeMap<LogId, u64>>,
    /// The number of beacons until the gateway is served through a bridge again.
    direct_beacons: AtomicU32,
    /// Whether the link to the gateway was late recently. It is then the last choice for a bridge.
    is_late: AtomicBool,
}

impl BridgeState {
    pub(super) fn new(cell: CellId) -> Self {
        Self {
            cell,
            held_tails: Default::default(),
            direct_beacons: Default::default(),
            is_late: Default::default(),
        }
    }

    fn held_tails(&self) -> MutexGuard<'_, BTreeMap<LogId, u64>> {
        self.held_tails.lock()
    }
}

/// A gateway in another cell that may act as a bridge, or be served by one.
struct Listener<'a> {
    sink: &'a GatewaySink,
    peer: &'a Peer,
    state: &'a BridgeState,
}

impl GatewaySink {
    fn listener(&self) -> Option<Listener<'_>> {
        let (SinkTarget::Remote(peer), Some(state)) = (&self.gateway.target, &self.gateway.bridge) else {
            return None;
        };
        Some(Listener { sink: self, peer, state })
    }

    /// Moves the tails of bridged events into the next beacon.
    fn release_held_tails(&self) {
        let Some(state) = &self.gateway.bridge else { return };
        let held = std::mem::take(&mut *state.held_tails());
        held.into_iter().for_each(|(log, tail)| self.record_tail(log, tail));
    }

    /// Advances the bridging state. It is called after each regular beacon.
    pub(crate) fn after_beacon(&self) {
        let Some(Listener { peer, state, .. }) = self.listener() else { return };
        self.release_held_tails();
        state.is_late.store(peer.was_late(), Relaxed);
        state.direct_beacons.store(state.direct_beacons.load(Relaxed).saturating_sub(1), Relaxed);
    }

    /// Announces the tails of bridged events at once, because a bridge may have lost them. That includes the tails
    /// that are no longer held, and wait for the next regular beacon.
    pub(crate) fn announce_bridged_tails(&self) {
        if self.gateway.bridge.is_some() {
            self.release_held_tails();
            self.beacon();
        }
    }

    /// Serves the gateway directly for a while, because a bridge could not reach it.
    pub(crate) fn bypass_bridge(&self) {
        self.gateway.bridge.iter().for_each(|state| state.direct_beacons.store(DIRECT_BEACONS, Relaxed));
        self.announce_bridged_tails();
    }
}

/// Sends the events to all these gateways, with one copy for each other cell.
pub(super) fn fan_out(sinks: &[GatewaySink], log: &LogId, batch: &EncodedBatch<'_>, tail: u64) {
    let mut cells = BTreeMap::<&CellId, Vec<Listener<'_>>>::new();
    for sink in sinks {
        if let Some(listener) = sink.listener()
            && !sink.is_closed()
            && !cluster::planted!(BridgeUnused)
            && listener.state.direct_beacons.load(Relaxed) == 0
        {
            cells.entry(&listener.state.cell).or_default().push(listener);
        } else {
            sink.deliver(log, batch, tail);
        }
    }
    for listeners in cells.into_values() {
        match listeners.as_slice() {
            [only] => only.sink.deliver(log, batch, tail),
            _ => send_to_cell(listeners, log, batch, tail),
        }
    }
}

/// Sends the events to the first gateway that accepts them, which passes them on to the others.
fn send_to_cell(mut listeners: Vec<Listener<'_>>, log: &LogId, batch: &EncodedBatch<'_>, tail: u64) {
    // A log keeps its bridge, so its events stay in order. Different logs use different bridges.
    listeners.sort_by_key(|listener| listener.peer.node());
    let first = usize::from(Router::slot(log).number()) % listeners.len();
    listeners.rotate_left(first);
    listeners.sort_by_cached_key(|listener| listener.state.is_late.load(Relaxed));
    let accepts = |bridge: &&Listener<'_>| {
        let others =
            listeners.iter().map(|other| other.peer.node()).filter(|node| *node != bridge.peer.node());
        bridge.peer.forward(others, batch.bytes())
    };
    match listeners.iter().find(accepts) {
        Some(bridge) => bridge.sink.gateway.copies.increment(batch.events.len() as u64),
        None => metrics::counter!("waggle_relay_overflow_total").increment(listeners.len() as u64),
    }
    for listener in &listeners {
        if cluster::planted!(BridgedTailNotAnnounced) {
            continue;
        }
        let mut held = listener.state.held_tails();
        held.entry(log.clone()).and_modify(|known| *known = tail.max(*known)).or_insert(tail);
    }
}
