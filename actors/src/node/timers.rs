//! Fires the timers of the logs that this node owns, and loads them from the store after a takeover.

use actors_access::deactivation;
use actors_apps::AppDispatchers;
use actors_channel::router::{Router, back_off};
use actors_channel::timers::timer_queue::{FireTime, TimerAction};
use actors_channel::timers::{KEEP_ACTIVE_INTERVAL, RETRY_DELAY, fire_times};
use actors_context::Context;
use actors_model::command::{Command, Operation};
use actors_model::schedule;
use actors_notifications::Notifier;
use actors_session::gateway::Gateway;
use actors_store::{ListPage, LogId, READ_ROWS_MAX, StoreError};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Maximum number of timers that fire concurrently.
const CONCURRENCY_MAX: usize = 32;
/// Interval at which the wall clock is checked while any timer is set, in case it jumps forwards.
const CLOCK_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Delays before rereading schedules that a previous owner may still write. A store request ends within seconds.
const LATE_READS: [Duration; 3] = [Duration::from_secs(2), Duration::from_secs(5), Duration::from_secs(10)];

/// Fires timers when they are due, for the lifetime of the node.
pub async fn run(gateway: Gateway) {
    let context = gateway.context().clone();
    let (host, timers) = (context.host.clone(), context.router.timers().clone());
    let permits = Arc::new(Semaphore::new(CONCURRENCY_MAX));
    loop {
        let Ok(permit) = permits.clone().acquire_owned().await else { return };
        let now = host.now_us();
        let next = timers.next(now, host.monotonic());
        match next {
            TimerAction::Fire(log) => host.spawn("ring", fire(gateway.clone(), log, permit)),
            TimerAction::Reload => load_schedules(&context).await,
            TimerAction::WaitUntil(at_us) => {
                let wait = Duration::from_micros(at_us.saturating_sub(now)).min(CLOCK_CHECK_INTERVAL);
                // Check the queue again after either the timeout or a change.
                let _ = host.timeout(wait, timers.changed()).await;
            }
            TimerAction::Idle => timers.changed().await,
        }
    }
}

/// Makes a log run its due work, and then sets its next timer.
async fn fire(gateway: Gateway, log: LogId, _permit: OwnedSemaphorePermit) {
    let context = gateway.context();
    if !context.router.is_local(Router::slot(&log)) {
        // The new owner loads the schedule itself.
        return;
    }
    if Notifier::is_awaited_by(context, &log) {
        return context.router.timers().schedule(&log, [FireTime::After(RETRY_DELAY)], &context.host);
    }
    metrics::counter!("waggle_rings_total").increment(1);
    let fired = match Box::pin(deactivation::cancel_forbidden_timers(context, &log)).await {
        Ok(()) => context.execute(log.clone(), Command::system("", Operation::Ring)).await,
        Err(refusal) => Err(refusal),
    };
    fired.iter().for_each(|done| Notifier::timer_fired(context, &log, done));
    let (row, now) = (context.store.due(&log).await, context.host.now_us());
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

/// Loads the schedules after this node has acquired slots. If another node may have owned them, reloads the schedules
/// several times.
pub async fn take_over(context: Context, exclusive: bool) {
    load_schedules(&context).await;
    let waits = if exclusive { &[] } else { &LATE_READS[..] };
    for wait in waits {
        context.host.sleep(*wait).await;
        load_schedules(&context).await;
    }
}

/// Loads the schedules of all logs that this node owns, retrying with backoff.
async fn load_schedules(context: &Context) {
    let (mut after, mut failures) = (None, 0);
    loop {
        match context.store.all_due(after.clone(), READ_ROWS_MAX).await {
            Ok(ListPage { rows, more }) => {
                failures = 0;
                for (log, at_us) in &rows {
                    if context.router.is_local(Router::slot(log)) {
                        context.router.timers().schedule(log, [FireTime::At(*at_us)], &context.host);
                    }
                }
                after = rows.into_iter().next_back().map(|(log, _)| log);
                if !more || after.is_none() {
                    return;
                }
            }
            Err(error @ StoreError::Damaged(_)) => {
                return tracing::error!(%error, "failed to load the schedules; scheduled work will not run");
            }
            Err(error) => {
                tracing::warn!(%error, "failed to load the schedules; retrying");
                context.host.sleep(back_off(failures)).await;
                failures += 1;
            }
        }
    }
}
