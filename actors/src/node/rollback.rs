//! Tells the operator that the store has gone back in time, because access that was revoked since then works again.

use super::Node;
use actors_channel::extensions::Service;
use actors_model::calendar::format_day;
use actors_store::LogId;
use actors_store::rollback::{Cause, Rollback};
use proto::ts::Micros;

const MINUTE_US: Micros = 60_000_000;
/// The time for which `health` and the log of each start report a rollback.
const REPORTED_FOR_US: Micros = 7 * 24 * 60 * MINUTE_US;

/// The last event of an append that the store has applied.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct AppliedWrite {
    /// The log.
    pub log: LogId,
    /// The event's position.
    pub seq: u64,
    /// The event's time.
    pub us: Micros,
}

impl Node {
    /// Sets the store's last rollback. Call it before the node takes clients.
    #[doc(hidden)]
    pub fn set_rollback(&self, rollback: Rollback) {
        self.context.router.extensions().register(Service::Rollback, rollback);
        metrics::gauge!("waggle_store_rollback_timestamp_seconds").set((rollback.at_us / 1_000_000) as f64);
        if let Some(warning) = self.rollback_warning() {
            tracing::warn!("{warning}");
        }
    }

    /// Returns this node's latest writes to a few logs. A store that lacks one of them has gone back.
    #[doc(hidden)]
    pub fn last_writes(&self) -> Vec<AppliedWrite> {
        self.meter.last_writes()
    }

    pub(super) fn rollback_warning(&self) -> Option<String> {
        let rollback: Rollback = self.context.router.extensions().get()?;
        let is_recent =
            self.context.router.clock().estimate_us().saturating_sub(rollback.at_us) < REPORTED_FOR_US;
        is_recent.then(|| describe(rollback))
    }
}

fn describe(rollback: Rollback) -> String {
    let cause = match rollback.cause {
        Cause::Restore => "a backup was restored",
        Cause::Database => "the database was restored, or failed over to a server that may lack commits",
        Cause::MissingWrites => "it lacked writes that a node had made",
        _ => "it was marked as restored",
    };
    let day = format_day(rollback.at_us);
    let minute = rollback.at_us / MINUTE_US % (24 * 60);
    format!(
        "the store went back in time, as recorded on {day} at {:02}:{:02} UTC: {cause}. Tokens, passwords and \
         accounts that were revoked in the lost period work again, and deleted data is back. Repeat those \
         revocations, removals and erasures",
        minute / 60,
        minute % 60
    )
}
