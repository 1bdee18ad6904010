//! Changing a conversation: `conversations.archive|unarchive|rename|setTopic|setPurpose|kick`.

use crate::access::ChangeKind;
use crate::args::RequiredText;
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
use proto::code;
use serde_json::json;

crate::api_args! {
    /// The arguments of `conversations.rename`.
    pub struct Rename<'a> {
        channel: RequiredText<'a>,
        name: Option<String>,
    }

    /// The arguments of `conversations.setTopic`.
    pub struct Topic<'a> {
        channel: RequiredText<'a>,
        topic: String,
    }

    /// The arguments of `conversations.setPurpose`.
    pub struct Purpose<'a> {
        channel: RequiredText<'a>,
        purpose: String,
    }

    /// The arguments of `conversations.kick`.
    pub struct Kick<'a> {
        channel: RequiredText<'a>,
        user: RequiredText<'a>,
    }
}

/// `conversations.archive`.
pub async fn archive(call: &Call) -> ApiResult {
    let args = args::Channel::parse(&call.args);
    let conversation =
        managed_channel(call, args.channel.get()?, InWorkspace::ArchiveChannels, InConversation::Archive)
            .await?;
    call.execute_in(&conversation.id, Operation::Archive).await?;
    Ok(Object::new())
}

/// `conversations.unarchive`.
pub async fn unarchive(call: &Call) -> ApiResult {
    let args = args::Channel::parse(&call.args);
    let conversation =
        managed_channel(call, args.channel.get()?, InWorkspace::ArchiveChannels, InConversation::Attend)
            .await?;
    call.execute_in(&conversation.id, Operation::Unarchive).await?;
    Ok(Object::new())
}

/// `conversations.rename`: the workspace log checks that the name is free, and a follow-up renames the conversation.
pub async fn rename(call: &Call) -> ApiResult {
    let args = Rename::parse(&call.args);
    let name = args.name.ok_or_else(|| Failure::named(code::INVALID_NAME_REQUIRED))?;
    let name = names::compose(&name);
    let conversation =
        managed_channel(call, args.channel.get()?, InWorkspace::RenameChannels, InConversation::Rename)
            .await?;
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
    let args = Topic::parse(&call.args);
    set_description(call, args.channel.get()?, Operation::SetTopic { topic: args.topic }).await
}

/// `conversations.setPurpose`.
pub async fn set_purpose(call: &Call) -> ApiResult {
    let args = Purpose::parse(&call.args);
    set_description(call, args.channel.get()?, Operation::SetPurpose { purpose: args.purpose }).await
}

/// `conversations.kick`.
pub async fn kick(call: &Call) -> ApiResult {
    let args = Kick::parse(&call.args);
    let conversation =
        managed_channel(call, args.channel.get()?, InWorkspace::RemoveMembers, InConversation::Kick).await?;
    let (user, _) = users::require_user(call, args.user.get()?).await?;
    if user == *call.user() {
        return Err(Failure::named(code::CANT_KICK_SELF));
    }
    let done = call.execute_in(&conversation.id, Operation::Kick { user }).await?;
    if done.seq == 0 {
        return Err(Failure::named(code::NOT_IN_CHANNEL));
    }
    // A gateway resumes a session from its cache until the user's log shows the removal.
    create_conversation::run_follow_ups(&call.context, call.log(&conversation.id), done).await?;
    Ok(Object::new())
}

/// Returns the requested channel if the caller may manage it in this way.
async fn managed_channel(
    call: &Call,
    channel: &str,
    right: InWorkspace,
    action: InConversation,
) -> Result<VisibleConversation, Failure> {
    call.require_setting(right).await?;
    let conversation = access::channel_for_change(call, channel, ChangeKind::Whole).await?;
    call.require_in(&conversation, action)?;
    Ok(conversation)
}

async fn set_description(call: &Call, channel: &str, verb: Operation) -> ApiResult {
    let conversation = access::channel_for_change(call, channel, ChangeKind::Topic).await?;
    call.execute_in(&conversation.id, verb).await?;
    let conversation = call.visible(conversation.id).await?.ok_or_else(Failure::channel_not_found)?;
    Ok(json::object(json!({ "channel": conversation_json(call, &conversation).await? })))
}
