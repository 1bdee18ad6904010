//! Tracks the ephemeral messages that an app has replaced or deleted, so that their elements stop working. Such a
//! message is an event in its recipient's log and cannot be edited. A marker in the same log withdraws it.

use crate::install::{put_item, remove_expired};
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_store::{LogId, StoreError};
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{Answered, ItemKind};

/// How long the elements of an ephemeral message work: 30 days. Older markers are therefore not needed.
const INTERACTIVE_MAX_US: Micros = 30 * 24 * 3600 * 1_000_000;

fn marker_id(us: Micros) -> String {
    format!("withdrawn.{us}")
}

/// Withdraws the ephemeral message with this timestamp in a user's log.
pub(super) async fn withdraw(context: &Context, log: &LogId, us: Micros) -> Result<(), Refusal> {
    put_item(context, log, &marker_id(us), What::Answered(Answered::default()), PutCondition::Absent).await?;
    let expired_before_us = context.router.clock().trusted_us().saturating_sub(INTERACTIVE_MAX_US);
    remove_expired(context, log, ItemKind::Answered, |row| row.created_us < expired_before_us).await
}

/// Returns whether the ephemeral message with this timestamp in a user's log is neither withdrawn nor too old.
pub(super) async fn is_interactive(context: &Context, log: &LogId, us: Micros) -> Result<bool, StoreError> {
    if context.host.now_us().saturating_sub(us) > INTERACTIVE_MAX_US {
        return Ok(false);
    }
    Ok(context.store.item(log, ItemKind::Answered, &marker_id(us)).await?.is_none())
}
