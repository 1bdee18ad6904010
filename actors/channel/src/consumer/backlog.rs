//! The logs that a consumer still has to read, in order of urgency.

use super::ConsumerError;
use actors_store::LogId;
use cluster::FastMap;
use cluster::host::Host;
use parking_lot::{Mutex, MutexGuard};
use proto::id::WorkspaceId;
use proto::ts::Micros;
use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use tokio::sync::Notify;

/// Maximum number of logs in a backlog. Further ones are left to a sweep.
pub(super) const LOGS_MAX: usize = 50_000;
/// Number of recent requests from which the workspaces' demand is computed.
const DEMAND_WINDOW: usize = 1000;

struct Entry {
    /// The time of the oldest change that may be unread.
    since: Duration,
    /// The time of the log's last event. Logs that were written to recently come first.
    last_us: Micros,
    /// The time of the first change after [`Backlog::begin`] returned the log, if any.
    changed_again: Option<Duration>,
}

#[derive(Default)]
struct State {
    logs: FastMap<LogId, Entry>,
    demand: VecDeque<WorkspaceId>,
    is_sweep_due: bool,
    is_sweep_running: bool,
    /// The reason why a log was skipped since the last sweep began. The next sweep finds that log again.
    damage: Option<ConsumerError>,
}

/// A bounded set of logs that may have unread events. It holds no events.
pub struct Backlog {
    host: Host,
    state: Mutex<State>,
    added: Notify,
    sweep_requested: Notify,
}

impl Backlog {
    pub(super) fn new(host: Host) -> Self {
        let state = Mutex::new(State { is_sweep_due: true, ..State::default() });
        Self { host, state, added: Notify::new(), sweep_requested: Notify::new() }
    }

    /// Adds a log whose last event has the given time.
    pub fn add(&self, log: &LogId, last_us: Micros) {
        let (now, mut state) = (self.host.monotonic(), self.lock());
        if let Some(entry) = state.logs.get_mut(log) {
            entry.last_us = entry.last_us.max(last_us);
            entry.changed_again.get_or_insert(now);
        } else if state.logs.len() < LOGS_MAX {
            state.logs.insert(log.clone(), Entry { since: now, last_us, changed_again: None });
            self.added.notify_one();
        } else {
            drop(state);
            self.request_sweep();
        }
    }

    /// Counts a request for a workspace's results. Workspaces with more requests are read first.
    pub fn note_demand(&self, workspace: &WorkspaceId) {
        let mut state = self.lock();
        if state.demand.len() == DEMAND_WINDOW {
            state.demand.pop_front();
        }
        state.demand.push_back(workspace.clone());
    }

    /// Asks for all logs to be compared with the cursors, because changes may have been missed.
    pub fn request_sweep(&self) {
        self.lock().is_sweep_due = true;
        self.sweep_requested.notify_one();
    }

    pub(super) async fn wait_for_logs(&self) {
        while self.lock().logs.is_empty() {
            self.added.notified().await;
        }
    }

    pub(super) async fn wait_for_sweep_request(&self) {
        while !self.lock().is_sweep_due {
            self.sweep_requested.notified().await;
        }
    }

    /// Marks the start or end of a sweep. Returns whether one had been requested.
    pub(super) fn set_sweep_running(&self, is_running: bool) -> bool {
        let mut state = self.lock();
        let was_due = state.is_sweep_due;
        state.is_sweep_due &= !is_running;
        state.is_sweep_running = is_running;
        state.damage.take_if(|_| is_running);
        was_due
    }

    pub(super) fn is_sweeping(&self) -> bool {
        let state = self.lock();
        state.is_sweep_due || state.is_sweep_running
    }

    /// Returns the most urgent logs, which are about to be read. They stay in the backlog until [`Self::finish`].
    pub(super) fn begin(&self, limit: usize) -> Vec<LogId> {
        let state = &mut *self.lock();
        let mut logs: Vec<_> = state.logs.iter_mut().collect();
        let mut demand = BTreeMap::new();
        state.demand.iter().for_each(|workspace| *demand.entry(workspace).or_insert(0usize) += 1);
        logs.sort_by_cached_key(|(log, entry)| Reverse((demand.get(&log.workspace).copied(), entry.last_us)));
        let take = |(log, entry): (&LogId, &mut Entry)| {
            entry.changed_again = None;
            log.clone()
        };
        logs.into_iter().take(limit).map(take).collect()
    }

    /// Removes a log that was read, unless it has more events or has changed since [`Self::begin`].
    pub(super) fn finish(&self, log: &LogId, is_unfinished: bool) {
        let mut state = self.lock();
        match state.logs.get_mut(log) {
            Some(_) if is_unfinished => {}
            Some(Entry { since, changed_again: Some(at), .. }) => *since = *at,
            _ => _ = state.logs.swap_remove(log),
        }
        if state.logs.is_empty() {
            state.logs.shrink_to_fit();
        }
    }

    /// Removes a log that cannot be read.
    pub(super) fn skip(&self, log: &LogId, damage: ConsumerError) {
        self.lock().damage = Some(damage);
        self.finish(log, false);
    }

    pub(super) fn damage(&self) -> Option<ConsumerError> {
        self.lock().damage.clone()
    }

    pub(super) fn size_and_lag(&self) -> (usize, Duration) {
        let (now, state) = (self.host.monotonic(), self.lock());
        let oldest = state.logs.values().map(|entry| entry.since).min().unwrap_or(now);
        (state.logs.len(), now.saturating_sub(oldest))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}
