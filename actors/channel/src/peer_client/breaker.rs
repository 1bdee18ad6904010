//! The bridge's circuit breaker for a cell in another region.
//!
//! A full queue shows that the cell takes events more slowly than they occur. The owner then sends it no events, only
//! the tails in its beacons, and the gateways read what they need at their own pace. A probe waits behind the backlog,
//! so its response shows that the backlog is gone.

use crate::bridge_service::BRIDGE;
use bytes::Bytes;
use cluster::breaker::{Breaker, Recovery};
use cluster::node::{CellId, NodeId};
use cluster::transport::link::Priority;
use cluster::transport::rpc::Rpc;
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use std::time::Duration;

/// A probe without a response is repeated after this time.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);

/// The breaker that all gateways of one cell share. They also share the path between the regions.
pub(super) struct BridgeBreaker {
    cell: CellId,
    state: Mutex<State>,
}

/// This breaker has no period, so it needs no clock.
struct State {
    breaker: Breaker,
    /// The gateway whose queue was full.
    gateway: Option<NodeId>,
    /// The probe in flight. It yields whether the gateway responded.
    probe: Option<BoxFuture<'static, bool>>,
}

impl BridgeBreaker {
    pub(super) fn new(cell: CellId) -> Self {
        let state = State { breaker: Breaker::new(1, Recovery::OwnProbes), gateway: None, probe: None };
        let breaker = Self { cell, state: Mutex::new(state) };
        breaker.set_gauge(false);
        breaker
    }

    fn set_gauge(&self, is_open: bool) {
        metrics::gauge!("waggle_bridge_breaker_open", "to" => self.cell.to_string()).set(u8::from(is_open));
    }

    /// Returns whether events are withheld from the cell.
    pub(super) fn is_open(&self) -> bool {
        self.state.lock().breaker.is_open(Duration::ZERO)
    }

    /// Opens the breaker, because the queue to this gateway is full.
    pub(super) fn open(&self, gateway: &NodeId) {
        let mut state = self.state.lock();
        if state.breaker.record_failures(Duration::ZERO, 1) {
            state.gateway = Some(gateway.clone());
            self.set_gauge(true);
            metrics::counter!("waggle_bridge_breaker_opened_total", "to" => self.cell.to_string())
                .increment(1);
            tracing::warn!(cell = %self.cell, %gateway, "bridge breaker opened: the cell gets only positions");
        }
    }

    /// Sends a probe or examines the last one, if the breaker is open. It is called at each beacon.
    pub(super) fn probe(&self, rpc: &Rpc) {
        let mut state = self.state.lock();
        let State { breaker, gateway: Some(gateway), probe } = &mut *state else { return };
        let sent = probe.get_or_insert_with(|| {
            rpc.call(gateway, Priority::Normal, BRIDGE, Bytes::new(), PROBE_TIMEOUT)
                .map(|end| end.is_ok())
                .boxed()
        });
        let Some(has_responded) = sent.now_or_never() else { return };
        *probe = None;
        // A backlog also ends with its link.
        if (has_responded || rpc.traffic().other_cell(gateway).is_none()) && breaker.record_success() {
            state.gateway = None;
            self.set_gauge(false);
            tracing::info!(cell = %self.cell, "bridge breaker closed: the cell gets events again");
        }
    }
}
