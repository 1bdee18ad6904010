//! The channels that a new user joins: the workspace's default channels, and those of an invitation.

use actors_access::{auth, settings};
use actors_api::provision;
use actors_context::Context;
use actors_model::access::settings::DEFAULT_CHANNELS_ITEM_ID;
use actors_model::access::{GENERAL, InConversation, Place};
use actors_slack::failure::Failure;
use actors_store::StoreError;
use proto::code;
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::v1::{ConversationKind, ConversationRow};
use std::collections::BTreeSet;

/// Maximum number of default channels, and of an invitation's channels.
pub const CHANNELS_MAX: usize = 50;

/// Finds a channel that is not archived, and that the inviter may see. An operator sees all.
#[cluster::boxed]
pub async fn find(
    context: &Context,
    workspace: &WorkspaceId,
    inviter: Option<&UserId>,
    name: &str,
) -> Result<Option<(ConversationId, ConversationRow)>, StoreError> {
    let Some(id) = provision::find_channel(context, workspace, name).await? else { return Ok(None) };
    let row = context.store.conversation(workspace, &id).await?.unwrap_or_default();
    if let Some(user) = inviter {
        let is_member = context.store.member(&Context::conversation(workspace, &id), user).await?.is_some();
        let actor = auth::actor(context, workspace, user).await?;
        if actor.is_none_or(|actor| actor.may_in(Place::new(&row, is_member), InConversation::See).is_err()) {
            return Ok(None);
        }
    }
    let is_channel = matches!(row.kind(), ConversationKind::Public | ConversationKind::Private);
    Ok((is_channel && !row.archived).then_some((id, row)))
}

async fn find_public(
    context: &Context,
    workspace: &WorkspaceId,
    name: &str,
) -> Result<Option<(ConversationId, String)>, StoreError> {
    let found = find(context, workspace, None, name).await?;
    Ok(found.filter(|(_, row)| row.kind() == ConversationKind::Public).map(|(id, row)| (id, row.name)))
}

pub(crate) fn invalid(why: String) -> Failure {
    Failure::named(code::INVALID_CHANNELS).with("message", why)
}

pub(crate) fn check_count(count: usize) -> Result<(), Failure> {
    if count > CHANNELS_MAX {
        Err(invalid(format!("Choose at most {CHANNELS_MAX} channels.")))
    } else {
        Ok(())
    }
}

/// Turns names or ids, separated by commas, into the stored value of the default channels.
pub async fn checked_defaults(
    context: &Context,
    workspace: &WorkspaceId,
    names: &str,
) -> Result<String, Failure> {
    check_count(names.split(',').count())?;
    let mut ids = BTreeSet::new();
    for name in names.split(',') {
        let missing = || invalid(format!("{name:?} is not an open public channel. Choose another."));
        ids.insert(find_public(context, workspace, name.trim()).await?.ok_or_else(missing)?.0.to_string());
    }
    Ok(Vec::from_iter(ids).join(","))
}

/// Returns the ids and names of the default channels that are still open and public.
#[cluster::boxed]
pub async fn defaults(
    context: &Context,
    workspace: &WorkspaceId,
) -> Result<Vec<(ConversationId, String)>, StoreError> {
    let mut channels = Vec::new();
    for id in settings::text(context, workspace, DEFAULT_CHANNELS_ITEM_ID).await?.split_terminator(',') {
        channels.extend(find_public(context, workspace, id).await?);
    }
    Ok(channels)
}

/// Adds a new member to `#general` and the default channels, as far as they are open and public.
#[cluster::boxed]
pub async fn join_default_channel(
    context: &Context,
    workspace: &WorkspaceId,
    user: &UserId,
) -> Result<(), Failure> {
    let general = find_public(context, workspace, GENERAL).await?;
    for (channel, _) in general.into_iter().chain(defaults(context, workspace).await?) {
        provision::invite(context, workspace, &channel, user).await?;
    }
    Ok(())
}
