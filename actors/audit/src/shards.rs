//! The shards of the operators' log.
//!
//! An entry that names a workspace is stored with the others about that workspace, so that a deletion finds them
//! without reading the rest. Its position is then added to the index of the node that wrote it. A listing merges the
//! indexes with the main log by time. An entry counts as recorded once both writes are durable.

use crate::appender::Write;
use crate::entry;
use actors_store::{LogId, MessageRange, Store, StoreError, audit_log};
use futures::future::try_join_all;
use proto::id::{ConversationId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::MessageRow;
use serde_json::{Value, json};
use std::cmp::Reverse;

/// Returns whether an entry's argument `name` is a workspace's.
fn creates_workspace(entry: &Value) -> bool {
    entry["verb"] == "workspace.create" || entry["verb"] == "workspace.create_in"
}

/// Returns the shard for a new entry, or `None` if it belongs in the main log.
pub fn shard_of(entry: &Value) -> Option<LogId> {
    let name = &entry["args"][if creates_workspace(entry) { "name" } else { "workspace" }];
    about(&entry["workspace"]).or_else(|| name.as_str().map(audit_log::about_name))
}

/// Returns the shard of the workspace that a finished entry has created. It needs a copy of the entry, which is not
/// listed, so that a deletion learns the workspace's first name.
pub fn created_shard(entry: &Value) -> Option<LogId> {
    if creates_workspace(entry) { about(&entry["id"]) } else { None }
}

fn about(id: &Value) -> Option<LogId> {
    Some(audit_log::about_workspace(&WorkspaceId::parse(id.as_str()?).ok()?))
}

/// Returns the write that adds a stored entry to an index.
pub fn position(shard: &LogId, row: &MessageRow) -> Write {
    Write::new(json!([shard.channel.to_string(), row.us]).to_string())
}

/// Returns up to `limit` entries of these logs and indexes, newest first, and the `before` of the next page. Entries
/// with the same time stay on one page, which exceeds the limit if it has no others.
pub async fn page(
    store: &dyn Store,
    logs: &[LogId],
    before: Option<Micros>,
    limit: usize,
) -> Result<(Vec<Value>, Option<Micros>), StoreError> {
    let to_us = before.map_or(Micros::MAX, |before| before.saturating_sub(1));
    let range = MessageRange { from_us: 0, to_us, newest_first: true, limit: limit + 1 };
    let reads: Vec<_> = logs.iter().map(|log| store.messages(log, range)).collect();
    let mut rows = try_join_all(reads).await?.concat();
    rows.sort_by_key(|row| Reverse(row.us));
    let end = match rows.get(limit) {
        None => rows.len(),
        Some(next) if limit > 0 && next.us == rows[0].us => rows.partition_point(|row| row.us == next.us),
        Some(next) => rows.partition_point(|row| row.us > next.us),
    };
    let next = if end < rows.len() { rows[..end].last().map(|last| last.us) } else { None };
    let reads: Vec<_> = rows[..end].iter().map(|row| resolve(store, row)).collect();
    Ok((try_join_all(reads).await?, next))
}

/// Returns the entry that a row holds or points to.
async fn resolve(store: &dyn Store, row: &MessageRow) -> Result<Value, StoreError> {
    let value = entry(row)?;
    let shard = value[0].as_str().and_then(|shard| ConversationId::parse(shard).ok());
    let Some((shard, us)) = shard.zip(value[1].as_u64()) else { return Ok(value) };
    let found = store.message(&LogId::new(audit_log::log_id().workspace, shard), us).await?;
    entry(&found.ok_or_else(|| StoreError::Damaged(format!("the audit entry at {value} is missing")))?)
}
