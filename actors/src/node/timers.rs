//! Fires the timers of the logs that this node owns, and loads them from the store after a takeover.
//!
//! Timers follow the trusted time, so none fires early when the clock jumps ahead.

use actors_access::deactivation;
use actors_apps::AppDispatchers;
use actors_channel::router::Router;
use cluster::jobs::{Job, JobError, Next, Work};

use actors_channel::timers::timer_queue::{FireTime, TimerAction};
use actors_channel::timers::{KEEP_ACTIVE_INTERVAL, RETRY_DELAY, fire_times};
use actors_context::Context;
use actors_model::command::{Command, Operation};
use actors_model::schedule;
use actors_notifications::Notifier;
use actors_session::gateway::Gateway;
use actors_store::{ListPage, LogId, READ_ROWS_MAX, StoreError};
use cluster::ownership::slots::Slot;
use proto::ts::Micros;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Maximum number of timers that fire concurrently.
const CONCURRENCY_MAX: usize = 32;
/// Interval at which the wall clock is checked, in case it jumps forwards.
const CLOCK_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Delays before rereading schedules that a previous owner may still write. A store request ends within seconds.
const LATE_READS: [Duration; 3] = [Duration::from_secs(2), Duration::from_secs(5), Duration::from_secs(10)];
/// Schedules are loaded this far ahead, and again when half of that time has passed.
const HORIZON_US: Micros = 3600 * 1_000_000;
/// The first and the longest pause after the schedules could not be read.
const LOAD_BACKOFF: (Duration, Duration) = (Duration::from_millis(10), Duration::from_secs(5));

/// Fires timers when they are due, for the lifetime of the node.
pub(crate) async fn run(gateway: Gateway) {
    let context = gateway.context().clone();
    let permits = Arc::new(Semaphore::new(CONCURRENCY_MAX));
    let loader = Job::on_demand("timer loader").backoff(LOAD_BACKOFF.0, LOAD_BACKOFF.1);
    let until_us = context.router.clock().trusted_us() + HORIZON_US;
    loader.spawn(
        &context.host,
        Loader { context: context.clone(), until_us, slots: BTreeSet::new(), after: None },
    );
    Job::on_demand("timers").run(context.host, Firing { gateway, permits, due: None }).await;
}

/// The job that fires timers. Each run starts one firing.
struct Firing {
    gateway: Gateway,
    permits: Arc<Semaphore>,
    due: Option<(LogId, OwnedSemaphorePermit)>,
}

impl Work for Firing {
    async fn wait_for_work(&mut self) {
        let host = &self.gateway.context().host;
        let timers = self.gateway.context().router.timers();
        let clock = self.gateway.context().router.clock();
        // The semaphore is never closed.
        let permit = self.permits.clone().acquire_owned().await.ok();
        let log = loop {
            let now = clock.trusted_us();
            match timers.next(now, host.monotonic()) {
                TimerAction::Fire(log) => break log,
                TimerAction::Reload => timers.request_reload(),
                TimerAction::WaitUntil(at_us) => {
                    let wait = Duration::from_micros(at_us.saturating_sub(now)).min(CLOCK_CHECK_INTERVAL);
                    // Check the queue again after either the timeout or a change.
                    let _ = host.timeout(wait, timers.changed()).await;
                }
                TimerAction::Idle => timers.changed().await,
            }
        };
        self.due = Some(log).zip(permit);
    }

    async fn run(&mut self) -> Result<Next, JobError> {
        if let Some((log, permit)) = self.due.take() {
            self.gateway.context().host.spawn("ring", fire(self.gateway.clone(), log, permit));
        }
        Ok(Next::AsScheduled)
    }
}

/// Makes a log run its due work, and then sets its next timer.
async fn fire(gateway: Gateway, log: LogId, _permit: OwnedSemaphorePermit) {
    let context = gateway.context();
    if !context.router.is_local(Router::slot(&log)) {
        // The new owner loads the schedule itself.
        return;
    }
    let is_served = context.router.serves(&log.workspace).await;
    if is_served == Ok(false) {
        // The schedule is loaded again when this region serves the workspace.
        return;
    }
    if is_served.is_err() || Notifier::is_awaited_by(context, &log) {
        return context.router.timers().schedule(&log, [FireTime::After(RETRY_DELAY)], &context.host);
    }

    metrics::counter!("waggle_rings_total").increment(1);
    let fired = match deactivation::cancel_forbidden_timers(context, &log).await {
        Ok(()) => context.execute(log.clone(), Command::system("", Operation::Ring)).await,
        Err(refusal) => Err(refusal),
    };
    actors_deletion::timer_fired(context, &log);
    fired.iter().for_each(|done| Notifier::timer_fired(context, &log, done));

    let row = context.store.due(&log).await;
    let now = context.router.clock().trusted_us();
    let is_app_started = !row.as_ref().is_ok_and(schedule::has_http_app)
        || AppDispatchers::of(context).start_http_delivery(&gateway, &log).await;

    let next = match (fired, row) {
        (_, Err(error @ StoreError::Damaged(_))) => {
            tracing::error!(?log, %error, "failed to read the log's schedule");
            vec![FireTime::After(KEEP_ACTIVE_INTERVAL)]
        }
        (Ok(done), Ok(row)) if is_app_started => {
            // Work that is due but was not done would otherwise make the timer fire in a busy loop.
            let is_stuck = |when| done.seq == 0 && matches!(when, FireTime::At(at_us) if at_us <= now);
            fire_times(&row)
                .map(|when| if is_stuck(when) { FireTime::After(RETRY_DELAY) } else { when })
                .collect()
        }
        (Ok(_), _) => vec![FireTime::After(RETRY_DELAY)],
        (Err(refusal), _) => {
            tracing::debug!(?log, %refusal, "the log failed to run its scheduled work");
            vec![FireTime::After(if refusal.retry_after_ms() > 0 {
                RETRY_DELAY
            } else {
                KEEP_ACTIVE_INTERVAL
            })]
        }
    };
    context.router.timers().schedule(&log, next, &context.host);
}

/// Loads the schedules of acquired slots. In a cluster, it reads them again for a previous owner's late appends.
pub(super) async fn load_schedules(context: Context, slots: BTreeSet<Slot>, exclusive: bool) {
    context.router.timers().request_load(slots.clone());
    let waits = if exclusive { &[] } else { &LATE_READS[..] };
    for wait in waits {
        context.host.sleep(*wait).await;
        context.router.timers().request_load(slots.clone());
    }
}

/// The job that loads the schedules of the near future.
struct Loader {
    context: Context,
    /// The time up to which the schedules of this node's slots are loaded.
    until_us: Micros,
    /// The slots of the current load.
    slots: BTreeSet<Slot>,
    /// The last log that was loaded, so that a retry continues there.
    after: Option<LogId>,
}

impl Work for Loader {
    async fn wait_for_work(&mut self) {
        let Context { router, host, .. } = &self.context;
        loop {
            let now_us = router.clock().trusted_us();
            if now_us + HORIZON_US / 2 >= self.until_us {
                self.until_us = now_us + HORIZON_US;
                router.timers().request_reload();
            }
            self.slots = router.timers().take_requested();
            self.slots.retain(|slot| router.is_local(*slot));
            if !self.slots.is_empty() {
                return;
            }
            // Check again after either the timeout or a request.
            let _ = host.timeout(CLOCK_CHECK_INTERVAL, router.timers().reload_requested()).await;
        }
    }

    async fn run(&mut self) -> Result<Next, JobError> {
        let Context { store, router, host, .. } = &self.context;
        loop {
            let page = store.due_in(&self.slots, self.until_us, self.after.clone(), READ_ROWS_MAX).await;
            if let Err(error @ StoreError::Damaged(_)) = &page {
                tracing::error!(%error, "failed to load the schedules; scheduled work will not run");
                self.after = None;
                return Ok(Next::AsScheduled);
            }
            let ListPage { rows, more } = page?;
            for (log, at_us) in rows.iter().filter(|(log, _)| router.is_local(Router::slot(log))) {
                router.timers().schedule(log, [FireTime::At(*at_us)], host);
            }
            self.after = if more { rows.into_iter().next_back().map(|(log, _)| log) } else { None };
            if self.after.is_none() {
                return Ok(Next::AsScheduled);
            }
        }
    }
}
