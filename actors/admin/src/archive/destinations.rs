//! Remembers which local channel or user stands for each one of an archive.
//!
//! A channel that an import creates keeps the archive's id. One that was matched by name has another id, and its name
//! cannot find it again: after a rename, a deletion or a change to private, the next import would publish the same
//! history in a new channel. The workspace's log therefore records such a match. It does the same for a user, whom
//! the next import would otherwise create again after an erasure or a change of address.

use super::{commands, execute_with_retry};
use crate::{AdminError, find};
use actors_channel::channel::load::all_pages;
use actors_context::{Context, items};
use actors_model::archive::{DESTINATION_PREFIX, DIRECT_DESTINATION_PREFIX};
use actors_model::privacy;
use actors_store::{READ_ROWS_MAX, live::with_deleted};
use proto::code;
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::{ConversationRow, ItemKind};
use serde_json::Value;
use std::fmt::Display;

/// Maximum number of aliases that one request records for a channel or user.
pub(super) const ALIASES_MAX: usize = 4;

fn item_id(source: &impl Display) -> String {
    format!("{DESTINATION_PREFIX}{source}")
}

/// Records a match by name or address. This must precede the first imported message.
pub(super) async fn remember<Id: Display>(
    context: &Context,
    workspace: &WorkspaceId,
    source: &Id,
    local: &Id,
) -> Result<(), Refusal> {
    if cluster::planted!(ImportForgetsDestination) {
        return Ok(());
    }
    let command = items::set_value(item_id(source), local.to_string());
    execute_with_retry(context, &Context::workspace(workspace), command).await.map(drop)
}

/// Records that a request's aliases stand for the channel in its result. An export without ids needs several ways to
/// find a channel again, because each can change. An alias never hides a channel's own id.
pub(super) async fn remember_aliases(
    context: &Context,
    args: &commands::Conversation,
    result: &Value,
) -> Result<(), AdminError> {
    let Ok(local) = ConversationId::parse(result["id"].as_str().unwrap_or_default()) else { return Ok(()) };
    let workspace = find::workspace(context, &args.workspace).await?;

    let aliases = args.alias.iter().chain(&args.aliases).take(ALIASES_MAX);
    let aliases: Vec<_> = aliases.filter_map(|alias| ConversationId::parse(alias).ok()).collect();
    for alias in aliases {
        let recorded = context.value(&Context::workspace(&workspace), &item_id(&alias)).await?;
        if recorded.as_deref() != Some(local.as_str())
            && with_deleted(&*context.store).conversation(&workspace, &alias).await?.is_none()
        {
            remember(context, &workspace, &alias, &local).await?;
        }
    }
    Ok(())
}

/// Records the id that a direct conversation has here, so that links to it can be followed. An earlier record stays.
pub(super) async fn remember_direct(
    context: &Context,
    workspace: &WorkspaceId,
    source: &ConversationId,
    local: &ConversationId,
) -> Result<(), AdminError> {
    let log = Context::workspace(workspace);
    let id = format!("{DIRECT_DESTINATION_PREFIX}{source}");
    if source != local && context.value(&log, &id).await?.is_none() {
        execute_with_retry(context, &log, items::set_value(id, local.to_string())).await?;
    }
    Ok(())
}

/// Returns the user who was matched with a user of an archive.
pub(super) async fn find_user(
    context: &Context,
    workspace: &WorkspaceId,
    source: &UserId,
) -> Result<Option<UserId>, AdminError> {
    let local = context.value(&Context::workspace(workspace), &item_id(source)).await?;
    Ok(local.and_then(|local| UserId::parse(&local).ok()))
}

/// Returns the channel that has the archive's id, or that was matched with it. Refuses if the latter is deleted.
pub(super) async fn find(
    context: &Context,
    workspace: &WorkspaceId,
    source: &ConversationId,
) -> Result<Option<(ConversationId, ConversationRow)>, AdminError> {
    let Some(local) = context.value(&Context::workspace(workspace), &item_id(source)).await? else {
        return Ok(context.store.conversation(workspace, source).await?.map(|row| (source.clone(), row)));
    };
    let local = ConversationId::parse(&local).map_err(|_| Refusal::Named(code::CHANNEL_NOT_FOUND))?;
    let row = context.store.conversation(workspace, &local).await?;
    Ok(Some((local, row.ok_or(Refusal::Named(code::CHANNEL_DELETED))?)))
}

/// Returns whether a channel that was made private has a message with this time. That recognises the destination of an
/// import by a release that recorded no match.
pub(super) async fn is_private_history(
    context: &Context,
    workspace: &WorkspaceId,
    first_us: Micros,
) -> Result<bool, AdminError> {
    // The records of matches sort earlier, and there can be one for each user.
    let log = Context::workspace(workspace);
    let start = Some(privacy::ITEM_ID.to_owned());
    let read = |after: Option<String>| {
        context.store.items(&log, ItemKind::Preference, after.or_else(|| start.clone()), READ_ROWS_MAX)
    };
    for (id, _) in all_pages(read).await? {
        if let Some(channel) = privacy::channel_of_item(&id)
            && context.store.message(&Context::conversation(workspace, &channel), first_us).await?.is_some()
        {
            return Ok(true);
        }
    }
    Ok(false)
}
