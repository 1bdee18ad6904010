//! Keeps a message's content out of the interactions in a bot's log, where an edit or a deletion would not reach it.
//! The content is read from the conversation when the interaction is delivered.

use actors_context::Context;
use actors_slack::json::message::content_fields_as;
use actors_slack::json::stored::StoredJson;
use actors_store::StoreError;
use proto::id::{ConversationId, WorkspaceId};
use proto::ts;
use serde_json::Value;

/// The fields of a message that hold what its author wrote.
const CONTENT_FIELDS: [&str; 5] = ["text", "blocks", "attachments", "metadata", "files"];

/// Returns a message whose content fields are null.
pub(super) fn removed(mut message: Value) -> Value {
    for name in CONTENT_FIELDS {
        message.get_mut(name).map(Value::take);
    }
    message
}

/// Returns the message of an interaction's payload.
pub(super) fn of(payload: &mut Value) -> Option<&mut Value> {
    let name = if payload.get("message").is_some() { "message" } else { "original_message" };
    payload.get_mut(name)
}

/// Adds the current content to the message of an interaction's payload, if it has one. A deleted message has no text.
pub(super) async fn restore(
    form: StoredJson,
    context: &Context,
    workspace: &WorkspaceId,
    channel: &str,
    payload: &mut Value,
) -> Result<(), StoreError> {
    let Some(Value::Object(message)) = of(payload) else { return Ok(()) };
    let us = message.get("ts").and_then(Value::as_str).and_then(ts::parse);
    let (Some(us), Ok(channel)) = (us, ConversationId::parse(channel)) else { return Ok(()) };
    let row = context.store.message(&Context::conversation(workspace, &channel), us).await?;
    let row = row.as_ref().map(|row| context.public_url(workspace).message(row));
    let mut current = content_fields_as(form, row.as_ref().and_then(|row| row.content.as_ref()));
    for name in CONTENT_FIELDS {
        if message.remove(name).is_some() {
            message.extend(current.remove_entry(name));
        }
    }
    Ok(())
}
