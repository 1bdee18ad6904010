//! Lets administrators delete other users' messages through the ordinary surfaces.
//!
//! A deletion first runs with the rights of any member. Only if that is refused does a surface come here, so deleting
//! one's own message costs no read and leaves no audit entry.

use crate::auth;
use actors_context::Context;
use actors_model::access::InWorkspace;
use actors_model::command::{Command, CommandResult, Operation};
use actors_model::login::refusal;
use actors_store::LogId;
use proto::code;
use proto::refusal::Refusal;
use proto::ts;
use proto::v1::{MessageKind, Reach};
use serde_json::json;

/// Returns whether a moderator may override this refusal of a deletion. A hidden conversation never gives one of these.
pub fn can_override(refused: &Refusal) -> bool {
    matches!(refused, Refusal::Named(code::CANT_DELETE_MESSAGE | code::NOT_IN_CHANNEL | code::IS_ARCHIVED))
}

/// Records a refused deletion in the audit log and repeats it, if its sender is a moderator. Otherwise returns the
/// refusal. The conversation's owner checks the sender's right again.
#[cluster::boxed]
pub async fn override_refusal(
    context: &Context,
    log: LogId,
    command: Command,
    refused: Refusal,
) -> Result<CommandResult, Refusal> {
    let (Some(sender), &Operation::Delete { target_us }) = (&command.sender, &*command.verb) else {
        return Err(refused);
    };
    let actor = auth::actor(context, &log.workspace, sender).await.map_err(refusal)?;
    if !can_override(&refused) || actor.is_none_or(|actor| actor.may(InWorkspace::Moderate).is_err()) {
        return Err(refused);
    }
    let message = context.store.message(&log, target_us).await.map_err(refusal)?;
    let author = message.filter(|row| row.kind() != MessageKind::Tombstone).map(|row| row.sender);
    let author = author.ok_or(Refusal::Named(code::MESSAGE_NOT_FOUND))?;
    let args = json!({ "channel": log.channel.to_string(), "ts": ts::format(target_us), "user": author });
    actors_audit::record(context, &log.workspace, sender, "message.delete", args).await.map_err(refusal)?;
    context.execute(log, Command { reach: Reach::Anywhere, after: String::new(), ..command }).await
}
