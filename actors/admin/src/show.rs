//! Describes one workspace, channel or user for an operator. No description holds the content of a message.

use crate::{AdminError, AdminRequest, find, list, retention, write_behind};
use actors_context::Context;
use actors_store::{MessageRange, READ_ROWS_MAX, StoreError, message_pages};
use futures::future::try_join_all;
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::ts::{self, Micros};
use proto::v1::{ConversationKind, ConversationRow, MessageRow};
use serde_json::{Value, json};

/// Maximum number of a channel's members, or of a user's conversations, in a description.
const LISTED_MAX: usize = 50;
/// Number of a channel's newest messages in its description.
const MESSAGES_MAX: usize = 10;

/// Handles `workspace.show`.
pub(super) async fn workspace(admin: &AdminRequest<'_>) -> Result<Value, AdminError> {
    let id = admin.workspace().await?;
    let row = admin.context.store.workspaces().await?.into_iter().find(|(known, _)| *known == id);
    let row = row.map(|(_, row)| row).unwrap_or_default();
    let (retention, write_behind) = (retention::show(admin).await?, write_behind::show(admin).await?);
    Ok(json!({
        "id": id.as_str(), "name": row.name, "domain": row.domain, "created_us": row.created_us,
        "retention": retention["in_force"], "write_behind": write_behind["write_behind"],
    }))
}

/// Handles `channel.show`.
pub(super) async fn channel(admin: &AdminRequest<'_>) -> Result<Value, AdminError> {
    let (context, workspace) = (admin.context, admin.workspace().await?);
    let id = find::channel(context, &workspace, &admin.required("channel")?).await?;
    let (store, log) = (&context.store, Context::conversation(&workspace, &id));
    let row = store.conversation(&workspace, &id).await?.unwrap_or_default();
    let head = store.head(&log).await?.map(|(_, head)| head).unwrap_or_default();
    let members = store.members(&log, None, LISTED_MAX).await?;
    let reads: Vec<_> = members.rows.iter().map(|(user, _)| store.user(&workspace, user)).collect();
    let names = try_join_all(reads).await?;
    let mut listed = Vec::new();
    for ((user, _), row) in members.rows.iter().zip(names) {
        listed.push(json!({ "id": user.as_str(), "name": row.unwrap_or_default().name }));
    }
    let range = MessageRange { from_us: 0, to_us: Micros::MAX, newest_first: true, limit: MESSAGES_MAX };
    let message = |row: MessageRow| json!({ "ts": ts::format(row.us), "seq": row.seq, "user": row.sender });
    let messages: Vec<Value> = message_pages::map(&**store, &log, 0, range, message).await?;
    Ok(json!({
        "id": id.as_str(), "name": row.name, "kind": kind(&row), "archived": row.archived,
        "created_us": row.created_us, "events": head.tail, "last_us": head.last_us,
        "members": listed, "more_members": members.more, "member_count": row.members, "messages": messages,
    }))
}

/// Handles `user.show`.
pub(super) async fn user(admin: &AdminRequest<'_>) -> Result<Value, AdminError> {
    let (context, workspace) = (admin.context, admin.workspace().await?);
    let id = find::user(context, &workspace, &admin.required("user")?).await?;
    let row = context.store.user(&workspace, &id).await?.unwrap_or_default();
    let head =
        context.store.head(&Context::user(&workspace, &id)).await?.map(|(_, head)| head).unwrap_or_default();
    let (conversations, more) = conversations(context, &workspace, &id).await?;
    Ok(json!({
        "id": id.as_str(), "name": row.name, "real_name": row.real_name, "email": row.email, "role": list::role(&row),
        "deactivated": row.deactivated, "events": head.tail, "last_us": head.last_us,
        "conversations": conversations, "more_conversations": more,
    }))
}

/// Returns a user's first conversations, and whether there may be more.
async fn conversations(
    context: &Context,
    workspace: &WorkspaceId,
    user: &UserId,
) -> Result<(Vec<Value>, bool), StoreError> {
    let page = context.store.joined(workspace, user, None, READ_ROWS_MAX).await?;
    let mut ids: Vec<ConversationId> =
        page.rows.into_iter().filter(|(_, row)| !row.left).map(|(id, _)| id).collect();
    let more = page.more || ids.len() > LISTED_MAX;
    ids.truncate(LISTED_MAX);
    let reads: Vec<_> = ids.iter().map(|id| context.store.conversation(workspace, id)).collect();
    let rows = try_join_all(reads).await?;
    let mut listed = Vec::new();
    for (id, row) in ids.iter().zip(rows) {
        let row = row.unwrap_or_default();
        listed.push(json!({ "id": id.as_str(), "name": row.name, "kind": kind(&row) }));
    }
    Ok((listed, more))
}

fn kind(row: &ConversationRow) -> &'static str {
    match row.kind() {
        ConversationKind::Public => "public",
        ConversationKind::Private => "private",
        _ => "direct",
    }
}
