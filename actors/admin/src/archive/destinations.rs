//! Remembers which local channel has received each channel of an archive.
//!
//! A channel that an import creates keeps the archive's id. One that was matched by name has another id, and its name
//! cannot find it again: after a rename, a deletion or a change to private, the next import would publish the same
//! history in a new channel. The workspace's log therefore records such a match.

use super::execute_with_retry;
use crate::AdminError;
use actors_context::{Context, items};
use actors_model::{archive::DESTINATION_PREFIX, privacy};
use proto::id::{ConversationId, WorkspaceId};
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::{ConversationRow, ItemKind};

fn item_id(source: &ConversationId) -> String {
    format!("{DESTINATION_PREFIX}{source}")
}

/// Records a match by name. This must precede the first imported message.
pub(super) async fn remember(
    context: &Context,
    workspace: &WorkspaceId,
    source: &ConversationId,
    local: &ConversationId,
) -> Result<(), Refusal> {
    let command = items::set_value(item_id(source), local.to_string());
    execute_with_retry(context, &Context::workspace(workspace), command).await.map(drop)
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
    let local = ConversationId::parse(&local).map_err(|_| Refusal::Named("channel_not_found"))?;
    let row = context.store.conversation(workspace, &local).await?;
    Ok(Some((local, row.ok_or(Refusal::Named("channel_deleted"))?)))
}

/// Returns whether a channel that was made private has a message with this time. That recognises the destination of an
/// import by a release that recorded no match.
pub(super) async fn is_private_history(
    context: &Context,
    workspace: &WorkspaceId,
    first_us: Micros,
) -> Result<bool, AdminError> {
    for (id, _) in context.all_items(&Context::workspace(workspace), ItemKind::Preference).await? {
        if let Some(channel) = privacy::channel_of_item(&id)
            && context.store.message(&Context::conversation(workspace, &channel), first_us).await?.is_some()
        {
            return Ok(true);
        }
    }
    Ok(false)
}
