//! Small records about the whole store. Each is the newest entry of a log that every node may append to.

use crate::appender::{Appender, Write};
use actors_store::{LogId, MessageRange, Store, StoreError};
use cluster::host::Host;
use proto::ts::Micros;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::sync::Arc;

/// Returns a log's record, if it has one.
pub async fn read<T: DeserializeOwned>(store: &dyn Store, log: &LogId) -> Result<Option<T>, StoreError> {
    let newest = MessageRange { from_us: 0, to_us: Micros::MAX, newest_first: true, limit: 1 };
    let Some(row) = store.messages(log, newest).await?.pop() else { return Ok(None) };

    let record = serde_json::from_str(&row.content.unwrap_or_default().text);
    record.map(Some).map_err(|error| StoreError::Damaged(format!("the record in {}: {error}", log.channel)))
}

/// Replaces a log's record.
pub async fn write(
    host: &Host,
    store: &Arc<dyn Store>,
    log: LogId,
    record: &(impl Serialize + Sync),
) -> Result<(), StoreError> {
    let text = serde_json::to_string(record).expect("a record has only texts and numbers");
    Appender::new(host.clone(), store.clone(), log).write(Write::new(text)).await.map(drop)
}
