//! Changing a conversation: `conversations.archive|unarchive|rename|setTopic|setPurpose|kick`.

use crate::access::ChangeKind;
use crate::conversations::conversation_json;
use crate::{ApiResult, Call, access, args, users};
use actors_context::Context;
use actors_conversations::create_conversation;
use actors_model::access::{InConversation, InWorkspace};
use actors_model::command::{Command, Operation};
use actors_model::names;
use actors_slack::failure::Failure;
use actors_slack::json;
use actors_slack::json::Object;
use actors_slack::json::conversation::VisibleConversation;
use serde_json::json;

crate::method_args! {
    Rename { ..args::Channel, name: text }
    Topic { ..args::Channel, topic: text("") }
    Purpose { ..args::Channel, purpose: text("") }
    Kick { ..args::Channel, user: required text }
}

/// `conversations.archive`.
pub async fn archive(call: &Call) -> ApiResult {
    let conversation = managed_channel(call, InWorkspace::ArchiveChannels, InConversation::Archive).await?;
    call.execute_in(&conversation.id, Operation::Archive).await?;
    Ok(Object::new())
}

/// `conversations.unarchive`.
pub async fn unarchive(call: &Call) -> ApiResult {
    let conversation = managed_channel(call, InWorkspace::ArchiveChannels, InConversation::Attend).await?;
    call.execute_in(&conversation.id, Operation::Unarchive).await?;
    Ok(Object::new())
}

/// `conversations.rename`: the workspace log checks that the name is free, and a follow-up renames the conversation.
pub async fn rename(call: &Call) -> ApiResult {
    let name = Rename(&call.args).name().ok_or_else(|| Failure::named("invalid_name_required"))?;
    let name = names::compose(&name);
    let conversation = managed_channel(call, InWorkspace::RenameChannels, InConversation::Rename).await?;
    let verb = Operation::RenameConversation { channel: conversation.id.clone(), name: name.clone() };
    let log = Context::workspace(call.workspace());
    let done = call.execute(log.clone(), Command::by(call.user(), verb)).await?;
    create_conversation::run_follow_ups(&call.context, log, done).await?;
    let mut conversation = call.visible(conversation.id).await?.ok_or_else(Failure::channel_not_found)?;
    // A retried call has no event to follow up, and the first attempt's follow-up may still be in flight.
    conversation.row.name = name;
    Ok(json::object(json!({ "channel": conversation_json(call, &conversation).await? })))
}

/// `conversations.setTopic`.
pub async fn set_topic(call: &Call) -> ApiResult {
    set_description(call, Operation::SetTopic { topic: Topic(&call.args).topic() }).await
}

/// `conversations.setPurpose`.
pub async fn set_purpose(call: &Call) -> ApiResult {
    set_description(call, Operation::SetPurpose { purpose: Purpose(&call.args).purpose() }).await
}

/// `conversations.kick`.
pub async fn kick(call: &Call) -> ApiResult {
    let conversation = managed_channel(call, InWorkspace::RemoveMembers, InConversation::Kick).await?;
    let (user, _) = users::require_user(call, &Kick(&call.args).user()?).await?;
    if user == *call.user() {
        return Err(Failure::named("cant_kick_self"));
    }
    let done = call.execute_in(&conversation.id, Operation::Kick { user }).await?;
    if done.seq == 0 {
        return Err(Failure::named("not_in_channel"));
    }
    // A gateway resumes a session from its cache until the user's log shows the removal.
    create_conversation::run_follow_ups(&call.context, call.log(&conversation.id), done).await?;
    Ok(Object::new())
}

/// Returns the requested channel if the caller may manage it in this way.
async fn managed_channel(
    call: &Call,
    right: InWorkspace,
    action: InConversation,
) -> Result<VisibleConversation, Failure> {
    call.require_setting(right).await?;
    let conversation = access::visible_for_change(call, ChangeKind::Whole).await?;
    call.require_in(&conversation, action)?;
    Ok(conversation)
}

async fn set_description(call: &Call, verb: Operation) -> ApiResult {
    let conversation = access::visible_for_change(call, ChangeKind::Topic).await?;
    call.execute_in(&conversation.id, verb).await?;
    let conversation = call.visible(conversation.id).await?.ok_or_else(Failure::channel_not_found)?;
    Ok(json::object(json!({ "channel": conversation_json(call, &conversation).await? })))
}
