//! Stores the cursors of a workspace's conversations in one item for each slot.
//!
//! A cursor that the slot's item lacks is in an item of its own, named after its conversation. Writes are
//! unconditional: a late one only causes repeats.

use crate::{logs, run_all};
use actors_channel::home::Position;
use actors_channel::router::Router;
use actors_context::{Context, items};
use actors_store::{LogId, StoreError};
use cluster::ownership::slots::Slot;
use futures::FutureExt;
use proto::id::WorkspaceId;
use proto::refusal::Refusal;
use proto::v1::ItemKind;
use std::collections::BTreeMap;

/// Maximum number of cursors in a slot's item.
const CURSORS_MAX: usize = 32;

/// Encoded positions by conversation.
type Positions = BTreeMap<String, u64>;

fn item_id(slot: Slot) -> String {
    format!("slot:{}", slot.number())
}

async fn value(context: &Context, holder: &LogId, id: &str) -> Result<String, StoreError> {
    let item = context.views().item(holder, ItemKind::Preference, id).await?;
    Ok(item.and_then(items::value_of).unwrap_or_default())
}

async fn of_slot(context: &Context, holder: &LogId, slot: Slot) -> Result<Positions, StoreError> {
    Ok(serde_json::from_str(&value(context, holder, &item_id(slot)).await?).unwrap_or_default())
}

/// Returns a conversation's encoded position, or 0.
pub(super) async fn read(context: &Context, log: &LogId) -> Result<u64, StoreError> {
    let holder = logs::cursors(&log.workspace);
    let channel = log.channel.to_string();
    match of_slot(context, &holder, Router::slot(log)).await?.remove(&channel) {
        Some(position) => Ok(position),
        None => Ok(value(context, &holder, &channel).await?.parse().unwrap_or(0)),
    }
}

/// Stores the cursors that have moved. Those that no longer fit are stored in their own items first.
pub(super) async fn write(
    context: &Context,
    workspace: &WorkspaceId,
    slot: Slot,
    moved: &[(LogId, Position)],
) -> Result<(), Refusal> {
    let holder = logs::cursors(workspace);
    let moved: Positions =
        moved.iter().map(|(log, position)| (log.channel.to_string(), position.encode())).collect();
    let (kept, displaced) = merge(of_slot(context, &holder, slot).await?, moved);
    let mut writes = Vec::new();
    for (channel, position) in &displaced {
        writes.push(logs::set(context, &holder, channel, position.to_string()).boxed());
    }
    run_all(writes).await?;
    let kept = serde_json::to_string(&kept).expect("a map of numbers is valid JSON");
    logs::set(context, &holder, &item_id(slot), kept).await
}

/// Returns the cursors for the slot's item, and the others. Cursors that have moved take precedence.
fn merge(mut stored: Positions, moved: Positions) -> (Positions, Positions) {
    stored.retain(|channel, _| !moved.contains_key(channel));
    let mut all = moved.into_iter().chain(stored);
    (all.by_ref().take(CURSORS_MAX).collect(), all.collect())
}
