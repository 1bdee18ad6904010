//! The caller's identity, workspace and RTM connection: `auth.*`, `team.*`, `rtm.connect`.

use crate::args::Flag;
use crate::{ApiResult, Call};
use actors_context::Context;
use actors_model::command::{Command, Operation};
use actors_model::login;
use actors_model::login::Login;
use actors_slack::failure::Failure;
use actors_slack::json;
use proto::code;
use proto::id::WorkspaceId;
use proto::v1::{TokenKind, WorkspaceRow};
use serde_json::json;

crate::api_args! {
    /// The arguments of `auth.revoke`.
    pub struct Revoke<'a> {
        test: Flag<false>,
    }

    /// The arguments of `team.info`.
    pub struct TeamInfo<'a> {
        team: Option<String>,
        domain: Option<String>,
    }

    /// The arguments of `auth.teams.list`.
    pub struct Teams<'a> {
        include_icon: Flag<false>,
    }

    /// The arguments of `rtm.connect`.
    pub struct Connect<'a> {
        batch_presence_aware: Flag<false>,
    }
}

/// `auth.test`. Only bot tokens get a `bot_id`, because RTM clients drop every event whose `bot_id` equals their own.
pub async fn auth_test(call: &Call) -> ApiResult {
    let team = workspace(call).await?;
    let mut answer = json::object(json!({
        "url": base_url(&call.context),
        "team": team.name,
        "user": call.me.user.name,
        "team_id": call.workspace().as_str(),
        "user_id": call.user().as_str(),
        "is_enterprise_install": false,
    }));
    if call.is_bot() && !call.me.user.bot_id.is_empty() {
        answer.insert("bot_id".into(), call.me.user.bot_id.as_str().into());
    }
    let app = login::app_id(&call.me.user);
    if call.me.kind != TokenKind::User && !app.is_empty() {
        answer.insert("app_id".into(), app.into());
    }
    Ok(answer)
}

/// `auth.revoke`: revokes the caller's token.
pub async fn auth_revoke(call: &Call) -> ApiResult {
    let args = Revoke::parse(&call.args);
    if args.test.get()? {
        return Ok(json::object(json!({ "revoked": false })));
    }
    let hash = call.me.login.token_hash.clone();
    let command = Command::by(call.user(), Operation::RevokeToken { hash });
    call.execute(Context::user(call.workspace(), call.user()), command).await?;
    let scopes = call.me.login.scopes.to_vec();
    crate::app_notices::token_revoked(&call.context, call.workspace(), call.user(), &scopes).await;
    Ok(json::object(json!({ "revoked": true })))
}

/// `team.info`: returns the caller's workspace. Any other workspace is reported as not found.
pub async fn team_info(call: &Call) -> ApiResult {
    let args = TeamInfo::parse(&call.args);
    if args.team.is_some_and(|team| team != call.workspace().as_str()) {
        return Err(Failure::named(code::TEAM_NOT_FOUND));
    }
    let row = workspace(call).await?;
    if args.domain.is_some_and(|domain| domain != row.domain) {
        return Err(Failure::named(code::TEAM_NOT_FOUND));
    }
    let team = json::team(call.workspace(), &row, &base_url(&call.context));
    Ok(json::object(json!({ "team": team })))
}

/// `team.profile.get`: returns empty lists, because workspaces have no custom profile fields.
pub async fn team_profile_get(_: &Call) -> ApiResult {
    Ok(json::object(json!({ "profile": { "fields": [], "sections": [] } })))
}

/// `auth.teams.list`: returns the one workspace that the token belongs to.
pub async fn auth_teams_list(call: &Call) -> ApiResult {
    let args = Teams::parse(&call.args);
    let row = workspace(call).await?;
    let mut team = json!({ "id": call.workspace().as_str(), "name": row.name });
    if args.include_icon.get()? {
        team["icon"] = json::team(call.workspace(), &row, "")["icon"].take();
    }
    Ok(json::object(json!({ "teams": [team], "response_metadata": { "next_cursor": "" } })))
}

/// `rtm.connect`: returns a single-use URL at the user's preferred gateway. The ticket is in the path because some
/// clients replace the whole query string.
pub async fn rtm_connect(call: &Call) -> ApiResult {
    let args = Connect::parse(&call.args);
    connect(call, &args).await
}

pub(crate) async fn connect(call: &Call, args: &Connect<'_>) -> ApiResult {
    let row = workspace(call).await?;
    let batches_presence = args.batch_presence_aware.get()?;
    let ticket = call.context.tickets.issue(Login { batches_presence, ..call.me.login.clone() });
    let ticket = ticket.ok_or(proto::refusal::Refusal::Busy { retry_after_ms: 1000 })?;
    Ok(json::object(json!({
        "url": call.context.placement.socket_url(call.workspace(), call.user(), &format!("rtm/{ticket}")),
        "self": { "id": call.user().as_str(), "name": call.me.user.name },
        "team": { "id": call.workspace().as_str(), "name": row.name, "domain": row.domain },
    })))
}

/// Returns the cluster's public URL with a trailing slash, because SDKs append `api/` to it.
pub fn base_url(context: &Context) -> String {
    format!("{}/", context.config.public_url.trim_end_matches('/'))
}

/// Reads the caller's workspace.
pub async fn workspace(call: &Call) -> Result<WorkspaceRow, Failure> {
    workspace_of(&call.context, call.workspace()).await
}

/// Reads a workspace, or fails with `team_not_found`.
pub async fn workspace_of(context: &Context, workspace: &WorkspaceId) -> Result<WorkspaceRow, Failure> {
    actors_context::workspaces::row(context, workspace)
        .await?
        .ok_or_else(|| Failure::named(code::TEAM_NOT_FOUND))
}
