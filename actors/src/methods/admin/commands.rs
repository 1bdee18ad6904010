//! The `admin.*` methods that pass their arguments to one command, and return nothing.

use super::{Alias, App, Channel, Emoji, GroupChannels, Name, NewName, Rename, User, bounded, change};
use actors_api::{ApiResult, Call};
use serde_json::json;

/// Runs a command that takes only a channel.
pub(crate) async fn on_channel(call: &Call, verb: &str) -> ApiResult {
    let args = Channel::parse(&call.args);
    change(call, verb, json!({ "channel": args.channel_id.get()? })).await
}

/// Runs a command that takes only a name.
pub(crate) async fn on_name(call: &Call, verb: &str) -> ApiResult {
    let args = Name::parse(&call.args);
    change(call, verb, json!({ "name": args.name.get()? })).await
}

/// Runs a command that changes a user group's channels.
pub(crate) async fn on_group(call: &Call, verb: &str) -> ApiResult {
    let args = GroupChannels::parse(&call.args);
    let channels = bounded("channel_ids", args.channel_ids.read()?)?;
    change(call, verb, json!({ "channel": channels, "usergroup": args.usergroup_id.get()? })).await
}

/// `admin.apps.uninstall`.
pub(crate) async fn uninstall(call: &Call) -> ApiResult {
    let args = App::parse(&call.args);
    change(call, "app.remove", json!({ "user": args.app_id.get()? })).await
}

/// `admin.conversations.rename`.
pub(crate) async fn rename_channel(call: &Call) -> ApiResult {
    let args = Rename::parse(&call.args);
    change(call, "channel.rename", json!({ "channel": args.channel_id.get()?, "name": args.name.get()? }))
        .await
}

/// `admin.emoji.add`.
pub(crate) async fn add_emoji(call: &Call) -> ApiResult {
    let args = Emoji::parse(&call.args);
    change(call, "emoji.add", json!({ "name": args.name.get()?, "url": args.url.get()? })).await
}

/// `admin.emoji.addAlias`.
pub(crate) async fn add_alias(call: &Call) -> ApiResult {
    let args = Alias::parse(&call.args);
    change(call, "emoji.add", json!({ "alias_for": args.alias_for.get()?, "name": args.name.get()? })).await
}

/// `admin.emoji.rename`.
pub(crate) async fn rename_emoji(call: &Call) -> ApiResult {
    let args = NewName::parse(&call.args);
    change(call, "emoji.rename", json!({ "name": args.name.get()?, "new_name": args.new_name.get()? })).await
}

/// `admin.users.remove`.
pub(crate) async fn deactivate(call: &Call) -> ApiResult {
    let args = User::parse(&call.args);
    change(call, "user.deactivate", json!({ "user": args.user_id.get()? })).await
}

/// `admin.users.setAdmin|setOwner|setRegular`.
pub(crate) async fn set_role(call: &Call, role: &str) -> ApiResult {
    let args = User::parse(&call.args);
    change(call, "user.role", json!({ "role": role, "user": args.user_id.get()? })).await
}
