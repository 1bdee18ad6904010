//! Admission of connecting clients, so that a reconnect storm does not disturb the connected ones.
//!
//! Owns: the subscription budget, the storm breaker, and the turns of the shards' handshakes.
//! Promises: a refused client learns when to retry; the breaker closes by itself.
//! May lose: nothing. A refused client keeps its cursors.
//! Never does: affect an established session, or run a timer.

pub mod breaker;
pub mod budget;
pub mod cpu;
pub mod turns;

use actors_channel::config::Config;
use actors_channel::router::Router;
use actors_context::Context;
use breaker::Breaker;
use budget::Budget;
use cluster::host::Host;
use cpu::CpuLoad;
use parking_lot::{Mutex, MutexGuard};
use proto::id::WorkspaceId;
use proto::refusal::Refusal;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::Semaphore;
use turns::HandshakeTurns;

/// Maximum number of handshake steps that are queued ahead of a shard's other work.
const TURNS_PER_SHARD: usize = 4;
/// Maximum number of clients that subscribe at once while the CPU is busy. Their work on the channels' runtime is
/// queued ahead of the posts of connected clients.
const SUBSCRIBING_MAX: usize = 16;
/// Interval at which a client that has such a turn checks whether an owner has died meanwhile.
const OWNER_CHECK_INTERVAL: Duration = Duration::from_millis(50);

struct State {
    budget: Budget,
    breaker: Breaker,
    cpu: CpuLoad,
}

/// One gateway's admission state.
pub struct Admission {
    host: Host,
    config: Arc<Config>,
    router: Router,
    turns: Vec<HandshakeTurns>,
    before_request: OnceLock<Box<dyn Fn() -> usize + Send + Sync>>,
    subscribing: Semaphore,
    state: Mutex<State>,
}

impl Admission {
    pub(crate) fn new(context: &Context, shards: usize) -> Self {
        for reason in ["budget", "breaker"] {
            metrics::counter!("waggle_admission_refused_total", "reason" => reason).increment(0);
        }
        let breaker = Breaker::new(context.config.storm_connections_per_s);
        Self {
            host: context.host.clone(),
            config: context.config.clone(),
            router: context.router.clone(),
            turns: (0..shards).map(|_| HandshakeTurns::new(TURNS_PER_SHARD)).collect(),
            before_request: OnceLock::new(),
            subscribing: Semaphore::new(SUBSCRIBING_MAX),
            state: Mutex::new(State { budget: Budget::default(), breaker, cpu: CpuLoad::default() }),
        }
    }

    /// Returns the state, the time and the budget's current rate. A node that sheds work counts as fully loaded.
    fn current(&self) -> (MutexGuard<'_, State>, Duration, u64) {
        let mut state = self.state.lock();
        let now = self.host.monotonic();
        let load = state.cpu.measure(now, || self.host.busy_time());
        let load = if self.router.overload().level() > 0 { 1.0 } else { load };
        (state, now, budget::rate_at(self.config.subscriptions_per_s, load))
    }

    /// Counts a connection attempt, and refuses it while the breaker is open. Call it before authenticating.
    pub fn check_breaker(&self) -> Result<(), Refusal> {
        let (mut state, now, per_s) = self.current();
        if state.breaker.record_attempt(now) {
            report_trip();
        }
        if state.breaker.is_open(now) {
            return Err(refusal("breaker", state.budget.retry_time(now, per_s)));
        }
        Ok(())
    }

    /// Waits until the budget has room for a connection, or refuses it if that would take too long.
    pub(crate) async fn wait_for_budget(&self, workspace: &WorkspaceId) -> Result<(), Refusal> {
        let wait = self.reserve(workspace)?;
        if !wait.is_zero() {
            metrics::counter!("waggle_admission_delayed_total").increment(1);
            self.host.sleep(wait).await;
        }
        Ok(())
    }

    /// Runs a client's subscriptions, in a turn if the CPU is busy. Waiting for a dead owner takes no CPU time, so the
    /// turn ends as soon as one of the workspace's owners is disconnected.
    pub(crate) async fn subscribe_in_turn<F: Future + Unpin>(
        &self,
        workspace: &WorkspaceId,
        mut subscribing: F,
    ) -> F::Output {
        if self.current().2 != self.config.subscriptions_per_s
            && let Ok(_turn) = self.host.timeout(budget::WAIT_MAX, self.subscribing.acquire()).await
        {
            while !self.router.has_disconnected_owner(workspace) {
                if let Ok(output) = self.host.timeout(OWNER_CHECK_INTERVAL, &mut subscribing).await {
                    return output;
                }
            }
        }
        subscribing.await
    }

    fn reserve(&self, workspace: &WorkspaceId) -> Result<Duration, Refusal> {
        let (mut state, now, per_s) = self.current();
        let reserved = state.budget.reserve(workspace, now, per_s);
        if reserved.is_err() && state.breaker.record_refusal(now) {
            report_trip();
        }
        reserved.map_err(|retry| refusal("budget", retry))
    }

    /// Charges the subscriptions that an admitted client has made.
    pub(crate) fn settle(&self, subscriptions: usize) {
        let (mut state, now, per_s) = self.current();
        state.budget.settle(subscriptions as u64, now, per_s);
    }

    /// Returns the turns of a shard's handshakes.
    pub(crate) fn turns(&self, shard: usize) -> &HandshakeTurns {
        &self.turns[shard]
    }

    /// Sets the listener's function that counts the connections without a request. A second one is ignored.
    pub fn set_listener(&self, before_request: impl Fn() -> usize + Send + Sync + 'static) {
        self.before_request.get_or_init(|| Box::new(before_request));
    }

    /// Sets the gauges. `sessions` includes those in their handshake.
    pub fn record_gauges(&self, sessions: usize) {
        let before_request = self.before_request.get().map_or(0, |count| count());
        let before_welcome: usize = self.turns.iter().map(HandshakeTurns::pending).sum();
        let established = sessions.saturating_sub(before_welcome).max(1);
        let ratio = (before_request + before_welcome) as f64 / established as f64;
        let (mut state, now, per_s) = self.current();
        metrics::gauge!("waggle_handshakes_pending_ratio").set(ratio);
        metrics::gauge!("waggle_cpu_load").set(state.cpu.measure(now, || self.host.busy_time()));
        metrics::gauge!("waggle_subscription_budget").set(per_s as f64);
        metrics::gauge!("waggle_admission_breaker_open").set(f64::from(u8::from(state.breaker.is_open(now))));
    }
}

fn refusal(reason: &'static str, retry: Duration) -> Refusal {
    metrics::counter!("waggle_admission_refused_total", "reason" => reason).increment(1);
    Refusal::Busy { retry_after_ms: retry.as_millis() as u32 }
}

fn report_trip() {
    metrics::counter!("waggle_admission_breaker_trips_total").increment(1);
    tracing::warn!("connection storm: refusing new WebSocket connections for a second");
}
