//! Records the outcome and duration of each attempt of a command, as evidence about the owner's cell.
//!
//! Attempts are counted instead of commands, because retries hide most failures from clients. An attempt that meets a
//! moving slot, a missing link, a full queue or a rate limit says nothing about how the cell serves, and is left out.
//! So are read marks, which an owner may hold on purpose.

use super::Router;
use crate::peer_client::{PeerCallError, Peers};
use crate::peer_protocol::PeerAnswer;
use actors_model::command::{Command, CommandResult, Operation};
use actors_store::LogId;
use cluster::gray::evidence::Evidence;
use cluster::node::CellId;
use cluster::ownership::slots::Slot;
use cluster::transport::rpc::CallError;
use proto::refusal::Refusal;
use std::time::Duration;

impl Router {
    /// Returns this node's evidence about gray cells, or `None` if it has met no other cell.
    pub fn evidence(&self) -> Option<Evidence> {
        let recorder = self.0.peers.as_ref()?.evidence();
        recorder.is_active().then(|| recorder.evidence(&self.0.appender.routes.me().cell))
    }
}

/// The owner's cell and the start of an attempt. It is empty while the cluster has one cell.
pub(super) struct AttemptTimer(Option<(CellId, Duration)>);

impl AttemptTimer {
    pub(super) fn start(router: &Router, slot: Slot, command: &Command) -> Self {
        if matches!(*command.verb, Operation::Mark { .. }) {
            return Self(None);
        }
        let peers = router.0.peers.as_ref().filter(|peers| peers.evidence().is_active());
        let cell = peers.and_then(|_| Some(router.table().now().owner(slot)?.node.cell.clone()));
        Self(cell.map(|cell| (cell, router.host().monotonic())))
    }

    /// Records the result from a channel on this node.
    pub(super) fn finish_local(&self, router: &Router, log: &LogId, result: &Result<CommandResult, Refusal>) {
        if self.0.is_some() && router.is_local(Router::slot(log)) && !router.is_throttled(&log.workspace) {
            self.finish(router, result.as_ref().map_or_else(is_served, |_| Some(true)));
        }
    }

    /// Records the result of a call to another node.
    pub(super) fn finish_remote(&self, router: &Router, answer: &Result<PeerAnswer, PeerCallError>) {
        let is_served = match answer {
            Ok(PeerAnswer::Done(_)) => Some(true),
            Ok(PeerAnswer::Refused(refusal)) => is_served(refusal),
            Err(PeerCallError::Call(CallError::Lost | CallError::TimedOut | CallError::Hangs)) => Some(false),
            Ok(_) | Err(_) => None,
        };
        self.finish(router, is_served);
    }

    fn finish(&self, router: &Router, is_served: Option<bool>) {
        let recorder = router.0.peers.as_ref().map(Peers::evidence);
        if let (Some((cell, began)), Some(recorder), Some(is_served)) = (&self.0, recorder, is_served) {
            recorder.record_command(cell, is_served, router.host().monotonic().saturating_sub(*began));
        }
    }
}

/// Returns whether a refusal is the command's own fault, or `None` if it is backpressure.
fn is_served(refusal: &Refusal) -> Option<bool> {
    match refusal {
        Refusal::Busy { .. } => None,
        Refusal::Unavailable(_) | Refusal::OutOfReach(_) | Refusal::Unknown => Some(false),
        _ => Some(true),
    }
}
