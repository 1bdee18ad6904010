//! Checks the node's clock against the stored record, at the start and then as the job `clock`.
//!
//! Owns: the reference of the node's [`ClockGuard`], and its share of the record's updates.
//! Promises: a jump ahead is accepted only as a downtime of at most [`DOWNTIME_MAX_US`], or once it is confirmed.
//! After a downtime of more than a day, retention waits for a day of running.
//! May lose: the last hour of trusted time, which then counts as downtime.
//! Never does: record a rejected reading as trusted, or change the timestamps of events.

use super::record::ClockRecord;
use super::{future_logs, state_issue};
use crate::node::Node;
use actors_channel::clock_guard::{ClockGuard, ClockState, JUMP_MAX_US};
use actors_channel::router::Router;
use actors_model::calendar::DAY_US;
use actors_store::{Store, StoreError};
use cluster::host::Host;
use cluster::jobs::{Job, JobError, Next, Work};
use cluster::ownership::slots::Slot;
use proto::ts::MINUTE_US;
use proto::ts::Micros;
use std::mem::discriminant;
use std::sync::Arc;
use std::time::Duration;

/// The longest time without a running node that needs no confirmation.
const DOWNTIME_MAX_US: Micros = 31 * DAY_US;
/// The running time for which retention waits after such a downtime, in which someone can notice a wrong date.
const HOLD_US: Micros = DAY_US;
/// Interval at which a node looks for a confirmation meanwhile.
const HELD_INTERVAL: Duration = Duration::from_secs(30);
/// Interval at which a node renews the record.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(3600);
/// A record that is closer than this to the trusted time is left alone, because another node has just renewed it.
const FRESH_US: Micros = 30 * MINUTE_US;
/// Interval at which a steady clock is compared with the reference. That needs no store.
const STEADY_INTERVAL: Duration = Duration::from_secs(10);
/// Interval between checks after a jump. The first one also gives a starting node time to meet its peers.
const JUMPED_INTERVAL: Duration = Duration::from_secs(5);
/// Maximum time that a start waits for the check. The job completes it otherwise.
const START_TIMEOUT: Duration = Duration::from_secs(10);
/// The first and the longest pause after a failed check.
const BACKOFF: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(2));

/// Whether a downtime can explain a clock that is ahead.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Downtime {
    /// The node has been running since it last trusted its clock.
    Impossible,
    /// The node's peers have not been asked yet, or their clocks disagree.
    Unconfirmed,
    Possible,
}

struct Check<'a> {
    host: &'a Host,
    store: &'a Arc<dyn Store>,
    guard: &'a ClockGuard,
    downtime: Downtime,
}

impl Check<'_> {
    async fn run(&self) -> Result<(), StoreError> {
        let mut stored = ClockRecord::read(&**self.store).await?;
        let mut record = stored;
        if record.is_none() && self.guard.state() == ClockState::Unchecked {
            let new_store = ClockRecord { trusted_us: self.host.now_us(), ..ClockRecord::default() };
            let derived = ClockRecord::from_activity(&**self.store).await?.unwrap_or(new_store);
            // Another node may have begun to append by a wrong clock meanwhile. It has stored a record before that.
            stored = ClockRecord::read(&**self.store).await?;
            record = stored.or(Some(derived));
        }
        let now_us = self.host.now_us();
        if let Some(record) = record {
            self.follow(record, now_us);
        }
        let record = record.unwrap_or_default();
        let state = self.guard.state();
        let fits_downtime = matches!(state, ClockState::Ahead(by_us) if by_us <= DOWNTIME_MAX_US)
            && self.downtime != Downtime::Impossible
            && !record.rejects(now_us);
        if fits_downtime && self.downtime == Downtime::Possible {
            // The hold comes first, because retention runs as soon as the clock is trusted.
            self.guard.hold_retention_until(now_us + HOLD_US);
            self.guard.set_reference(Some(now_us));
        }
        let state = self.guard.state();
        let rejected_us = match state {
            ClockState::Steady => None,
            ClockState::Ahead(_) if fits_downtime || record.rejects(now_us) => record.rejected_us,
            ClockState::Ahead(_) => Some(now_us),
            _ => return Ok(()),
        };
        let held_until_us = match state {
            ClockState::Steady => self.guard.retention_held_until_us().unwrap_or(0),
            _ => record.held_until_us,
        };
        let next = ClockRecord { trusted_us: self.guard.trusted_us(), rejected_us, held_until_us, ..record };

        // Without a record, the appends that follow a jump would pass for trusted activity at the next start.
        let is_missing = stored.is_none() && state != ClockState::Steady;
        let is_stale = next.trusted_us.abs_diff(record.trusted_us) >= FRESH_US;
        if is_missing || is_stale || rejected_us != record.rejected_us || held_until_us > record.held_until_us
        {
            next.write(self.host, self.store).await?;
        }
        Ok(())
    }

    /// Takes the reference from the record, which another node or an operator may have renewed.
    fn follow(&self, record: ClockRecord, now_us: Micros) {
        if now_us.abs_diff(record.trusted_us) <= JUMP_MAX_US {
            self.guard.hold_retention_until(self.hold_of(record, now_us));
            self.guard.set_reference(Some(now_us));
        } else if self.guard.state() != ClockState::Steady {
            self.guard.set_reference(self.guard.reference_us().max(Some(record.trusted_us)));
        }
    }

    /// Returns the end of the record's hold. At a start, it is later by the time for which no node can have run.
    fn hold_of(&self, record: ClockRecord, now_us: Micros) -> Micros {
        if self.guard.state() != ClockState::Unchecked || record.held_until_us <= record.trusted_us {
            return record.held_until_us;
        }
        record.held_until_us
            + now_us.saturating_sub(record.trusted_us + RENEWAL_INTERVAL.as_micros() as Micros)
    }
}

/// Returns the guard for a starting node. It has no reference if the store does not respond. Call it before the node
/// appends anything, because a store without a record is judged by its last append.
#[cluster::boxed]
pub(in crate::node) async fn at_start(
    host: &Host,
    store: &Arc<dyn Store>,
    is_standalone: bool,
) -> ClockGuard {
    let guard = ClockGuard::new(host.clone());
    guard.set_reference(None);
    let downtime = if is_standalone { Downtime::Possible } else { Downtime::Unconfirmed };
    let check = Check { host, store, guard: &guard, downtime };
    if !matches!(host.timeout(START_TIMEOUT, check.run()).await, Ok(Ok(()))) {
        tracing::debug!("the check of the clock did not complete at the start; it is repeated");
    }
    guard
}

/// Starts the job.
pub(in crate::node) fn spawn(node: &Node) {
    let host = &node.context.host;
    let mut work = Checks {
        node: node.clone(),
        state: ClockState::Steady,
        is_starting: false,
        renew_at: next_renewal(&node.context.router),
        latest_us: 0,
    };
    work.note_state();
    work.log_hold();
    work.is_starting = work.state != ClockState::Steady;
    Job::on_demand("clock").backoff(BACKOFF.0, BACKOFF.1).spawn(host, work);
}

fn next_renewal(router: &Router) -> Duration {
    let is_held = router.clock().retention_held_until_us().is_some();
    router.host().monotonic() + if is_held { HELD_INTERVAL } else { RENEWAL_INTERVAL }
}

struct Checks {
    node: Node,
    /// The state after the last check.
    state: ClockState,
    /// Whether the node has not trusted its clock yet.
    is_starting: bool,
    renew_at: Duration,
    /// The latest time that the job has seen since the clock last went back.
    latest_us: Micros,
}

impl Checks {
    fn router(&self) -> &Router {
        &self.node.context.router
    }

    fn has_gone_back(&mut self) -> bool {
        let now_us = self.router().clock().estimate_us();
        self.latest_us = self.latest_us.max(now_us);
        future_logs::is_future(self.latest_us, now_us)
    }

    /// Logs a change of the state. Returns whether there was one.
    fn note_state(&mut self) -> bool {
        let state = self.router().clock().state();
        let before = std::mem::replace(&mut self.state, state);
        self.is_starting &= state != ClockState::Steady;
        if discriminant(&before) == discriminant(&state) {
            return false;
        }
        if let Some(issue) = state_issue(self.router()) {
            tracing::warn!("{issue}");
        } else if state == ClockState::Steady {
            tracing::info!("the clock is trusted; retention and timers follow it");
            self.log_hold();
        }
        true
    }

    fn log_hold(&self) {
        if let Some(warning) = self.node.held_retention_warning() {
            tracing::warn!("{warning}");
        }
    }

    #[cluster::boxed]
    async fn downtime(&self) -> Downtime {
        if !self.is_starting {
            return Downtime::Impossible;
        }
        // A node without a reference has not waited for its peers.
        let is_early = self.node.cluster.is_some() && self.state == ClockState::Unchecked;
        if is_early || self.node.is_ahead_of_peers().await {
            Downtime::Unconfirmed
        } else {
            Downtime::Possible
        }
    }
}

impl Work for Checks {
    async fn wait_for_work(&mut self) {
        let host = self.node.context.host.clone();
        let guard = self.router().clock().clone();
        match self.state {
            ClockState::Unchecked => {}
            ClockState::Steady => {
                while guard.state() == ClockState::Steady
                    && host.monotonic() < self.renew_at
                    && !self.has_gone_back()
                {
                    // Compare again after either the interval or a jump that other work has met.
                    let _ = host.timeout(STEADY_INTERVAL, guard.jumped()).await;
                }
            }
            _ => host.sleep(JUMPED_INTERVAL).await,
        }
    }

    async fn run(&mut self) -> Result<Next, JobError> {
        let context = self.node.context.clone();
        let guard = context.router.clock();
        let downtime = self.downtime().await;
        let check = Check { host: &context.host, store: &context.store, guard, downtime };
        let checked = Box::pin(check.run()).await;
        // The reference may have changed even if the record could not be written.
        if self.note_state() {
            context.router.timers().request_reload();
        }
        checked?;
        if self.has_gone_back() {
            let slots = Slot::all().filter(|slot| context.router.is_local(*slot)).collect();
            future_logs::reschedule(&context, &slots).await?;
            self.latest_us = 0;
        }
        self.renew_at = next_renewal(&context.router);
        Ok(Next::AsScheduled)
    }
}
