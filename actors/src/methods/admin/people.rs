//! `admin.users.*`, and the lists of a workspace's administrators and owners.

use super::{Page, User, Users, bounded, change, for_each_user, list_page, run, warn_of_ignored};
use actors_accounts::first_channels;
use actors_api::{ApiResult, Call};
use actors_slack::failure::Failure;
use actors_slack::json::{Object, object};
use serde_json::{Value, json};

actors_api::method_args! {
    List { is_active: flag(true), ..Page }
    Access { channel_ids: list, is_restricted: flag(false), is_ultra_restricted: flag(false) }
    Invite { email: required text, ..Access, custom_message: ignored, real_name: ignored, guest_expiration_ts: refused }
    Assign { ..User, ..Access }
    Reset { ..User, mobile_only: ignored }
    ResetBulk { ..Users, mobile_only: ignored }
    Sessions { user_id: text, ..Page }
    Session { session_id: required u64("must be a number") }
}

/// `admin.users.list`.
pub(crate) async fn list(call: &Call) -> ApiResult {
    let is_active = List(&call.args).is_active()?;
    let state = if is_active { "active" } else { "deactivated" };
    let (rows, next) = list_page(call, "user.list", "users", json!({ "state": state })).await?;
    let users = rows.iter().map(|user| {
        let is = |role: &str| user["role"] == role;
        json!({
            "id": user["id"], "email": user["email"], "username": user["name"], "full_name": user["real_name"],
            "is_admin": is("admin") || is("owner"), "is_owner": is("owner"), "is_primary_owner": false,
            "is_restricted": is("guest"), "is_ultra_restricted": false, "is_bot": is("bot"),
            "is_active": is_active, "workspaces": [call.workspace().as_str()],
        })
    });
    Ok(object(json!({ "users": Value::from_iter(users), "response_metadata": next })))
}

/// `admin.teams.admins.list`.
pub(crate) async fn admins(call: &Call) -> ApiResult {
    with_role(call, "admin", "admin_ids").await
}

/// `admin.teams.owners.list`.
pub(crate) async fn owners(call: &Call) -> ApiResult {
    with_role(call, "owner", "owner_ids").await
}

async fn with_role(call: &Call, role: &str, field: &str) -> ApiResult {
    let (rows, next) =
        list_page(call, "user.list", "users", json!({ "role": role, "state": "active" })).await?;
    let ids: Value = rows.iter().map(|user| user["id"].clone()).collect();
    Ok(object(json!({ field: ids, "response_metadata": next })))
}

fn is_guest(call: &Call) -> Result<bool, Failure> {
    Ok(Access(&call.args).is_restricted()? || Access(&call.args).is_ultra_restricted()?)
}

/// `admin.users.invite`.
pub(crate) async fn invite(call: &Call) -> ApiResult {
    if Invite(&call.args).guest_expiration_ts().is_some() {
        return Err(Failure::argument("guest_expiration_ts", "Waggle's guest accounts do not expire"));
    }
    if !actors_notifications::account::has_mail(&call.context) {
        return Err(Failure::named("mail_disabled"));
    }
    warn_of_ignored(call, Invite::ENTRIES);
    let mut channels = Vec::new();
    for id in bounded("channel_ids", Access(&call.args).channel_ids()?)? {
        if channels.len() < first_channels::CHANNELS_MAX
            && first_channels::find(&call.context, call.workspace(), Some(call.user()), &id).await?.is_some()
        {
            channels.push(id);
        } else {
            call.advise("argument_ignored", format!("the channel {id} is unknown, archived or one too many"));
        }
    }
    let given =
        json!({ "email": Invite(&call.args).email()?, "guest": is_guest(call)?, "channel": channels });
    change(call, "invitation.create", given).await
}

/// `admin.users.assign`: reactivates a user, and adds them to channels.
pub(crate) async fn assign(call: &Call) -> ApiResult {
    let (user, is_guest) = (User(&call.args).user_id()?, is_guest(call)?);
    let channels = bounded("channel_ids", Access(&call.args).channel_ids()?)?;
    run(call, "user.reactivate", json!({ "user": user })).await?;
    if is_guest {
        run(call, "user.role", json!({ "user": user, "role": "guest" })).await?;
    }
    for channel in channels {
        run(call, "channel.join", json!({ "user": user, "channel": channel })).await?;
    }
    Ok(Object::new())
}

/// `admin.users.session.list`.
pub(crate) async fn sessions(call: &Call) -> ApiResult {
    let (rows, next) =
        list_page(call, "session.list", "sessions", json!({ "user": Sessions(&call.args).user_id() }))
            .await?;
    let sessions = rows.iter().map(|session| {
        json!({
            "session_id": session["id"], "user_id": session["user"], "team_id": call.workspace().as_str(),
            "created": { "slack_client_version": session["user_agent"] },
        })
    });
    Ok(object(json!({ "active_sessions": Value::from_iter(sessions), "response_metadata": next })))
}

/// `admin.users.session.invalidate`.
pub(crate) async fn end_session(call: &Call) -> ApiResult {
    change(call, "session.end", json!({ "session": Session(&call.args).session_id()? })).await
}

/// `admin.users.session.reset`. A phone's session is a browser's too, so every session ends.
pub(crate) async fn reset(call: &Call) -> ApiResult {
    warn_of_ignored(call, Reset::ENTRIES);
    change(call, "user.end_sessions", json!({ "user": User(&call.args).user_id()? })).await
}

/// `admin.users.session.resetBulk`.
pub(crate) async fn reset_bulk(call: &Call) -> ApiResult {
    warn_of_ignored(call, ResetBulk::ENTRIES);
    for_each_user(call, "user.end_sessions", json!({})).await
}
