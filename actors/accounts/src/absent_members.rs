//! Tells an author which of the people whom they mentioned are not in the conversation.

use crate::args;
use actors_api::{ApiResult, Call, access};
use actors_model::follow_ups::MENTIONS_MAX;
use actors_slack::failure::Failure;
use actors_slack::json;
use futures::future::try_join_all;
use proto::id::UserId;
use serde_json::json;

/// Returns those of `users` who are not members of `channel`. The cost does not depend on the channel's size.
pub(crate) async fn list(call: &Call) -> ApiResult {
    let args = args::AbsentMembers::parse(&call.args);
    let conversation = access::channel(call, args.channel.get()?).await?;
    access::require_readable(call, &conversation)?;
    let named = args.users.read()?;
    if named.len() > MENTIONS_MAX {
        return Err(Failure::argument("users", &format!("must have at most {MENTIONS_MAX} entries")));
    }
    let users: Vec<UserId> = named.iter().filter_map(|id| UserId::parse(id).ok()).collect();
    let log = call.log(&conversation.id);
    let reads: Vec<_> = users.iter().map(|user| call.context.store.member(&log, user)).collect();
    let rows = try_join_all(reads).await?;
    let absent: Vec<&str> =
        users.iter().zip(rows).filter(|(_, row)| row.is_none()).map(|(user, _)| user.as_str()).collect();
    Ok(json::object(json!({ "users": absent })))
}
