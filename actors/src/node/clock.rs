//! What a node does about a wrong clock: it pauses the work that cannot be undone, reports the clock, and lets an
//! operator confirm it. `docs/operating/clocks.md` lists that work.

pub(super) mod check;
pub(super) mod future_logs;
mod offset;
mod record;

pub(super) use offset::{ClockOffset, ClockProbe};

use super::Node;
use super::health::READ_TIMEOUT;
use actors_admin::{AdminError, arguments, define_commands, define_results, usage};
use actors_channel::clock_guard::{ClockState, JUMP_MAX_US};
use actors_channel::router::Router;
use actors_model::calendar::{DAY_US, format_day};
use cluster::ownership::slots::Slot;
use proto::ts::MINUTE_US;
use record::ClockRecord;

define_commands! {
    pub(crate) const COMMANDS for Node;

    ConfirmClock {
        verb: "cluster.confirm_clock",
        right: Operate,
        effect: Change,
        apply_takes: (Node),
        output: ConfirmedClock,
    }
}

arguments! {
    /// Confirm that the node's clock is right after a jump or a long downtime. Retention then deletes what has expired
    /// by that clock, and overdue scheduled messages are posted.
    pub struct ConfirmClock {}
}

define_results! {
    /// The result of `cluster.confirm_clock`.
    struct ConfirmedClock {
        /// The node whose clock was confirmed.
        node: String,
        /// Its time, in microseconds since 1970.
        confirmed_us: u64,
    }
}

impl ConfirmClock {
    async fn apply(self, node: &Node) -> Result<ConfirmedClock, AdminError> {
        let context = &node.context;
        if node.is_ahead_of_peers().await {
            return usage(format!(
                "cannot confirm the clock of {}: it is more than a day ahead of at least half of the other nodes. \
                 Nothing was changed; synchronize the clocks first",
                node.me.id
            ));
        }
        let newest_minute = record::newest_minute(&*context.store, &Slot::all().collect()).await?;
        let acknowledged_us = newest_minute.map_or(0, |minute| minute * MINUTE_US);
        let confirmations = ClockRecord::read(&*context.store).await?.map_or(0, |it| it.confirmations) + 1;
        let trusted_us = context.host.now_us();
        // The record comes first, so that nothing is deleted by a clock that a restart would reject.
        let record =
            ClockRecord { trusted_us, rejected_us: None, acknowledged_us, confirmations, held_until_us: 0 };
        record.write(&context.host, &context.store).await?;
        context.router.clock().set_reference(Some(trusted_us));
        context.router.clock().hold_retention_until(0);
        context.router.timers().request_reload();
        Ok(ConfirmedClock { node: node.me.id.to_string(), confirmed_us: trusted_us })
    }
}

/// Describes a jump of this node's clock as a health issue.
pub(super) fn state_issue(router: &Router) -> Option<String> {
    let (by_us, direction, effect) = match router.clock().state() {
        ClockState::Ahead(by_us) => (
            by_us,
            "ahead of",
            "retention and other expiry are paused, and scheduled messages and reminders wait",
        ),
        ClockState::Behind(by_us) => (by_us, "behind", "scheduled messages and reminders are late"),
        _ => return None,
    };
    Some(format!(
        "the clock of {} shows {}, which is {:.1} days {direction} the last trusted time: {effect}. Correct the \
         clock or, if it is right, run: waggle cluster confirm-clock",
        router.me(),
        format_day(router.host().now_us()),
        by_us as f64 / DAY_US as f64,
    ))
}

/// Sets the gauge of the jump that this node has not accepted.
pub(super) fn record_gauge(router: &Router) {
    let jump_us = match router.clock().state() {
        ClockState::Ahead(by_us) => by_us as f64,
        ClockState::Behind(by_us) => -(by_us as f64),
        _ => 0.0,
    };
    metrics::gauge!("waggle_clock_jump_seconds").set((jump_us / 1e6).round());
}

impl Node {
    /// Returns whether this node's clock has jumped ahead of those of at least half of the peers that respond.
    async fn is_ahead_of_peers(&self) -> bool {
        let mut peers = Box::pin(self.collect_stats()).await;
        peers.remove(&self.me.id);
        let behind = peers.values().filter(|(_, clock)| clock.ahead_us < -JUMP_MAX_US.cast_signed()).count();
        behind > 0 && 2 * behind >= peers.len()
    }

    /// Returns the warning that retention waits after a long downtime.
    pub(super) fn held_retention_warning(&self) -> Option<String> {
        let clock = self.context.router.clock();
        let left_us = clock.retention_held_until_us()?.saturating_sub(clock.trusted_us());
        Some(format!(
            "the clock shows {}, after more than a day without a running node. In case that is wrong, retention waits \
             {:.1} more hours. If the clock is right, you can end that with: waggle cluster confirm-clock",
            format_day(self.context.host.now_us()),
            left_us as f64 / (60 * MINUTE_US) as f64,
        ))
    }

    /// Names the logs that lie in the future. A store that does not respond is reported elsewhere.
    pub(super) async fn future_logs_warning(&self) -> Option<String> {
        self.context.host.timeout(READ_TIMEOUT, future_logs::warning(&self.context)).await.ok()?.ok()?
    }
}
