//! The gate in front of the store, which shares it between workspaces.
//!
//! A store serves appends in arrival order. While several workspaces write, the gate therefore keeps the store's own
//! queue short, and lets the other appends wait here, where they can take turns. A channel has one append at a time, so
//! the number of hot channels bounds the queue.

use super::fair_queue::FairQueue;
use super::neighbours::Neighbours;
use crate::mailbox_limiter::HighWaterMark;
use actors_store::Append;
use actors_store::fence::event_bytes;
use cluster::host::Host;
use parking_lot::{Mutex, MutexGuard};
use proto::id::WorkspaceId;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// The cost of an event besides its size, in bytes. It stands for its view rows and index updates.
const EVENT_OVERHEAD_BYTES: u64 = 2048;
/// A workspace may always have this many bytes in the store, so that light traffic never waits here.
const RESERVED_BYTES: u64 = 16 * 1024;
/// The window applies for this long after another workspace's append.
const SHARED_FOR: Duration = Duration::from_secs(60);
/// After this time an append proceeds without a turn, because the appends that fill the window may hang.
const WAIT_MAX: Duration = Duration::from_secs(5);

struct Waiter {
    workspace: WorkspaceId,
    cost: u64,
    grant: oneshot::Sender<CommitTurn>,
}

#[derive(Default)]
struct State {
    /// The cost of the appends in the store, in total and by workspace.
    total: u64,
    by_workspace: BTreeMap<WorkspaceId, u64>,
    queue: FairQueue<Waiter>,
    queued: usize,
    writers: Neighbours,
}

struct Shared {
    host: Host,
    window: u64,
    peak: HighWaterMark,
    state: Mutex<State>,
}

/// One node's gate. Cheap to clone.
#[derive(Clone)]
pub struct CommitGate(Arc<Shared>);

/// An append's share of the window. Dropping it lets the next appends through.
pub(crate) struct CommitTurn {
    gate: CommitGate,
    workspace: WorkspaceId,
    cost: u64,
}

impl CommitGate {
    pub(super) fn new(host: Host, window: u64) -> Self {
        Self(Arc::new(Shared { host, window, peak: HighWaterMark::of("commit"), state: Mutex::default() }))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock()
    }

    /// Waits for an append's turn. Returns `None` if the gate is off or the wait has timed out.
    pub(crate) async fn enter(&self, append: &Append) -> Option<CommitTurn> {
        if self.0.window == 0 {
            return None;
        }
        let cost = append.events.iter().map(|event| event_bytes(event) as u64 + EVENT_OVERHEAD_BYTES).sum();
        match self.enter_or_queue(&append.log.workspace, cost) {
            Ok(turn) => Some(turn),
            Err(granted) => self.0.host.timeout(WAIT_MAX, granted).await.ok()?.ok(),
        }
    }

    fn enter_or_queue(
        &self,
        workspace: &WorkspaceId,
        cost: u64,
    ) -> Result<CommitTurn, oneshot::Receiver<CommitTurn>> {
        let mut state = self.state();
        let now = self.0.host.monotonic();
        state.writers.record(workspace, now);
        let own = state.by_workspace.get(workspace).copied().unwrap_or(0);
        let has_room = state.total < self.0.window || own + cost <= RESERVED_BYTES;
        if has_room || !state.writers.any_within(workspace, now, SHARED_FOR) {
            return Ok(self.take_turn(&mut state, workspace.clone(), cost));
        }
        let (grant, granted) = oneshot::channel();
        state.queue.push(workspace, Waiter { workspace: workspace.clone(), cost, grant });
        state.queued += 1;
        self.0.peak.record(state.queued);
        metrics::counter!("waggle_commits_delayed_total").increment(1);
        Err(granted)
    }

    fn take_turn(&self, state: &mut State, workspace: WorkspaceId, cost: u64) -> CommitTurn {
        state.total += cost;
        *state.by_workspace.entry(workspace.clone()).or_default() += cost;
        CommitTurn { gate: self.clone(), workspace, cost }
    }
}

impl Drop for CommitTurn {
    fn drop(&mut self) {
        let mut state = self.gate.state();
        state.total -= self.cost;
        if let Some(own) = state.by_workspace.get_mut(&self.workspace) {
            *own -= self.cost;
            if *own == 0 {
                state.by_workspace.remove(&self.workspace);
            }
        }
        let mut grants = Vec::new();
        while state.total < self.gate.0.window
            && let Some(Waiter { workspace, cost, grant }) = state.queue.pop(|waiter| waiter.cost)
        {
            state.queued -= 1;
            if !grant.is_closed() {
                grants.push((grant, self.gate.take_turn(&mut state, workspace, cost)));
            }
        }
        // A turn that cannot be sent is dropped, which takes the lock.
        drop(state);
        grants.into_iter().for_each(|(grant, turn)| drop(grant.send(turn)));
    }
}
