//! The stored record of the last trusted time. It is an entry of a log that every node may append to.

use actors_audit::appender::{Appender, Write};
use actors_channel::router::Router;
use actors_store::{MessageRange, Store, StoreError, audit_log, event_ids, identity};
use cluster::host::Host;
use cluster::ownership::slots::Slot;
use proto::ts::{MINUTE_US, Micros};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A clock that restarts from a wrong value can show this much less than it did before.
const RESTART_MARGIN_US: Micros = 60 * MINUTE_US;
/// Number of entries that are read. A confirmation outlasts this many writes of nodes that had not seen it yet.
const ENTRIES_READ: usize = 32;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct ClockRecord {
    /// A time that has been reached.
    pub(super) trusted_us: Micros,
    /// The reading of a clock that has jumped ahead, so that a restart does not take the jump for a downtime.
    pub(super) rejected_us: Option<Micros>,
    /// An operator knows of the logs that are dated up to this time.
    pub(super) acknowledged_us: Micros,
    /// The number of times that an operator has confirmed a clock. The record is the newest entry with the most.
    pub(super) confirmations: u64,
    /// After a long downtime, the time until which retention waits. It moves with every further downtime.
    pub(super) held_until_us: Micros,
}

impl ClockRecord {
    /// Returns the record, unless there is none or it is damaged. The next write replaces a damaged one.
    pub(super) async fn read(store: &dyn Store) -> Result<Option<Self>, StoreError> {
        let newest = MessageRange { from_us: 0, to_us: Micros::MAX, newest_first: true, limit: ENTRIES_READ };
        let rows = match store.messages(&audit_log::clock(), newest).await {
            Err(StoreError::Damaged(_)) => return Ok(None),
            rows => rows?,
        };
        let texts = rows.into_iter().rev().filter_map(|row| Some(row.content?.text));
        let records = texts.filter_map(|text| serde_json::from_str::<Self>(&text).ok());
        Ok(records.max_by_key(|record| record.confirmations))
    }

    /// Derives a record from the store's last append. A store that is new, or cannot tell, has none.
    pub(super) async fn from_activity(store: &dyn Store) -> Result<Option<Self>, StoreError> {
        // A restore or a start writes these logs before the clock is checked.
        let early = [identity::log_id(), event_ids::log_id(), audit_log::log_id(), audit_log::clock()]
            .map(|log| Router::slot(&log));
        let slots: BTreeSet<Slot> = Slot::all().filter(|slot| !early.contains(slot)).collect();
        let minute = newest_minute(store, &slots).await?;
        Ok(minute.map(|minute| Self { trusted_us: minute * MINUTE_US, ..Self::default() }))
    }

    pub(super) async fn write(self, host: &Host, store: &Arc<dyn Store>) -> Result<(), StoreError> {
        let text = serde_json::to_string(&self).expect("a record has only numbers");
        let appender = Appender::new(host.clone(), store.clone(), audit_log::clock());
        appender.write(Write::new(text)).await.map(drop)
    }

    /// Returns whether this reading may come from the clock that was rejected.
    pub(super) fn rejects(self, now_us: Micros) -> bool {
        self.rejected_us.is_some_and(|rejected_us| now_us + RESTART_MARGIN_US >= rejected_us)
    }
}

/// Returns the latest minute in which an event of these slots is dated.
pub(super) async fn newest_minute(
    store: &dyn Store,
    slots: &BTreeSet<Slot>,
) -> Result<Option<u64>, StoreError> {
    match store.newest_changes(slots).await {
        Err(StoreError::Damaged(_)) => Ok(None),
        minutes => Ok(minutes?.unwrap_or_default().into_values().max()),
    }
}
