//! `admin.users.*`, and the lists of a workspace's administrators and owners.

use super::{Page, bounded, change, for_each_user, list_page, run};
use actors_accounts::first_channels;
use actors_api::args::{Flag, Number, Required, RequiredText, TextList};
use actors_api::{ApiResult, Call};
use actors_context::Context;
use actors_conversations::create_conversation;
use actors_model::command::{Command, Operation};
use actors_slack::failure::Failure;
use actors_slack::json::{Object, object};
use proto::code;
use proto::id::{ConversationId, UserId};
use proto::v1::ConversationKind;
use serde_json::{Value, json};

actors_api::api_args! {
    /// The arguments of `admin.users.list`.
    pub(crate) struct List<'a> {
        is_active: Flag<true>,
        only_guests: Flag<false>,
        include_admins: Flag<false>,
        include_owners: Flag<false>,
        page: Page<'a>,
    }

    /// A user's first channels, and whether the user is a guest.
    pub(crate) struct Access<'a> {
        channel_ids: TextList<'a>,
        is_restricted: Flag<false>,
        is_ultra_restricted: Flag<false>,
    }

    /// The arguments of `admin.users.invite`.
    pub(crate) struct Invite<'a> {
        email: RequiredText<'a>,
        access: Access<'a>,
        guest_expiration_ts: Option<String>,
    }

    /// The arguments of `admin.users.assign`.
    pub(crate) struct Assign<'a> {
        user_id: RequiredText<'a>,
        access: Access<'a>,
    }

    /// The arguments of `admin.users.session.reset`.
    pub(crate) struct Reset<'a> {
        user_id: RequiredText<'a>,
    }

    /// The arguments of `admin.users.session.resetBulk`.
    pub(crate) struct ResetBulk<'a> {
        user_ids: Required<TextList<'a>>,
    }

    /// The arguments of `admin.users.session.list`.
    pub(crate) struct Sessions<'a> {
        user_id: Option<String>,
        page: Page<'a>,
    }

    /// The arguments of `admin.users.session.invalidate`.
    pub(crate) struct Session<'a> {
        session_id: Required<Number<u64>>,
        user_id: Option<String>,
    }
}

/// `admin.users.list`.
pub(crate) async fn list(call: &Call) -> ApiResult {
    let args = List::parse(&call.args);
    let is_active = args.is_active.get()?;
    let state = if is_active { "active" } else { "deactivated" };
    // Despite their names, the last two leave out everyone else.
    let role = match (args.only_guests.get()?, args.include_admins.get()?, args.include_owners.get()?) {
        (false, false, false) => None,
        (false, true, false) => Some("admin"),
        (false, false, true) => Some("owner"),
        (false, true, true) => Some("admin-or-owner"),
        (true, false, false) => Some("guest"),
        (true, ..) => {
            return Err(Failure::argument(
                "only_guests",
                "cannot be combined with include_admins or include_owners",
            ));
        }
    };

    let given = json!({ "state": state, "role": role });
    let (rows, next) = list_page(call, &args.page, "user.list", "users", given).await?;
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
    let args = Page::parse(&call.args);
    with_role(call, &args, "admin", "admin_ids").await
}

/// `admin.teams.owners.list`.
pub(crate) async fn owners(call: &Call) -> ApiResult {
    let args = Page::parse(&call.args);
    with_role(call, &args, "owner", "owner_ids").await
}

async fn with_role(call: &Call, args: &Page<'_>, role: &str, field: &str) -> ApiResult {
    let (rows, next) =
        list_page(call, args, "user.list", "users", json!({ "role": role, "state": "active" })).await?;
    let ids: Value = rows.iter().map(|user| user["id"].clone()).collect();
    Ok(object(json!({ field: ids, "response_metadata": next })))
}

fn is_guest(access: &Access<'_>) -> Result<bool, Failure> {
    Ok(access.is_restricted.get()? || access.is_ultra_restricted.get()?)
}

/// `admin.users.invite`.
pub(crate) async fn invite(call: &Call) -> ApiResult {
    let args = Invite::parse(&call.args);
    if args.guest_expiration_ts.is_some() {
        return Err(Failure::argument("guest_expiration_ts", "Waggle's guest accounts do not expire"));
    }
    if !actors_notifications::account::has_mail(&call.context) {
        return Err(Failure::named(code::MAIL_DISABLED));
    }
    let mut channels = Vec::new();
    for id in bounded("channel_ids", args.access.channel_ids.read()?)? {
        if channels.len() < first_channels::CHANNELS_MAX
            && first_channels::find(&call.context, call.workspace(), Some(call.user()), &id).await?.is_some()
        {
            channels.push(id);
        } else {
            call.advise("argument_ignored", format!("the channel {id} is unknown, archived or one too many"));
        }
    }
    let given = json!({ "email": args.email.get()?, "guest": is_guest(&args.access)?, "channel": channels });
    change(call, "invitation.create", given).await
}

/// `admin.users.assign`: reactivates a user, and adds them to channels. Whatever can be refused precedes the
/// reactivation, so that a failed call gives no access.
pub(crate) async fn assign(call: &Call) -> ApiResult {
    let args = Assign::parse(&call.args);
    let user = args.user_id.get()?;
    let is_guest = is_guest(&args.access)?;

    let mut channels = Vec::new();
    for id in bounded("channel_ids", args.access.channel_ids.read()?)? {
        let found = first_channels::find(&call.context, call.workspace(), Some(call.user()), &id).await?;
        channels.push(found.ok_or_else(Failure::channel_not_found)?.0);
    }

    if is_guest {
        let assigned = run(call, "user.role", json!({ "user": user, "role": "guest" })).await?;
        let guest = UserId::parse(assigned["id"].as_str().unwrap_or_default());
        let guest = guest.map_err(|_| Failure::named(code::USER_NOT_FOUND))?;
        let row = call.context.store.user(call.workspace(), &guest).await?.unwrap_or_default();
        // In Slack, a deactivated user is in no channel.
        if row.deactivated || args.access.is_ultra_restricted.get()? {
            leave_other_channels(call, &guest, &channels).await?;
        }
    }

    run(call, "user.reactivate", json!({ "user": user })).await?;
    for channel in channels {
        run(call, "channel.join", json!({ "user": user, "channel": channel.as_str() })).await?;
    }
    Ok(Object::new())
}

/// Removes a guest from all channels but these, including those that the caller cannot see.
#[cluster::boxed]
async fn leave_other_channels(call: &Call, guest: &UserId, kept: &[ConversationId]) -> Result<(), Failure> {
    let context = &call.context;
    for (channel, joined) in context.all_joined(call.workspace(), guest).await? {
        let is_channel = matches!(joined.kind(), ConversationKind::Public | ConversationKind::Private);
        if is_channel && !joined.left && !kept.contains(&channel) {
            let log = Context::conversation(call.workspace(), &channel);
            let kick = Command::system("", Operation::Kick { user: guest.clone() });
            let done = context.execute(log.clone(), kick).await?;
            create_conversation::run_follow_ups(context, log, done).await?;
        }
    }
    Ok(())
}

/// `admin.users.session.list`.
pub(crate) async fn sessions(call: &Call) -> ApiResult {
    let args = Sessions::parse(&call.args);
    let (rows, next) =
        list_page(call, &args.page, "session.list", "sessions", json!({ "user": args.user_id })).await?;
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
    let args = Session::parse(&call.args);
    let session = args.session_id.get("must be a number")?;
    change(call, "session.end", json!({ "session": session, "user": args.user_id })).await
}

/// `admin.users.session.reset`. A phone's session is a browser's too, so every session ends.
pub(crate) async fn reset(call: &Call) -> ApiResult {
    let args = Reset::parse(&call.args);
    change(call, "user.end_sessions", json!({ "user": args.user_id.get()? })).await
}

/// `admin.users.session.resetBulk`.
pub(crate) async fn reset_bulk(call: &Call) -> ApiResult {
    let args = ResetBulk::parse(&call.args);
    for_each_user(call, *args.user_ids, "user.end_sessions", json!({})).await
}
