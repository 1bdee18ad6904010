//! Removes an app from a workspace: `apps.uninstall` for the app itself, and [`remove`] for an administrator.
//!
//! A marker in the bot's log stops events and interactions. The app's settings and its app-level tokens remain, because
//! its other installations and a later reinstallation need them.

use crate::install::{self, put_item};
use crate::oauth::{OAUTH_TOKEN_SCOPE, OauthClient};
use crate::upkeep;
use actors_access::deactivation::cancel_timers;
use actors_api::app_notices::APP_SCOPE_PREFIX;
use actors_api::args::RequiredText;
use actors_api::{ApiResult, Call};
use actors_context::app_registry::{UNINSTALLED, app_settings};
use actors_context::{Context, Pages};
use actors_model::command::{Command, Operation};
use actors_model::item_table::PutCondition;
use actors_model::login::refusal;
use actors_slack::failure::Failure;
use actors_slack::json::Object;
use actors_store::{LogId, READ_ROWS_MAX};
use proto::code;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{App, Event, ItemKind, TokenKind, TokenRow};
use subtle::ConstantTimeEq;

actors_api::api_args! {
    /// The arguments of `apps.uninstall`.
    pub struct Client<'a> {
        client_id: RequiredText<'a>,
        client_secret: RequiredText<'a>,
    }
}

/// Returns the extra scope of the user tokens that are issued to this bot's app.
pub(super) fn app_scope(bot: &UserId) -> String {
    format!("{APP_SCOPE_PREFIX}{bot}")
}

/// `apps.uninstall`. The caller's token is revoked last, so that it can repeat an interrupted call.
pub async fn uninstall(call: &Call) -> ApiResult {
    let args = Client::parse(&call.args);
    let context = &call.context;
    let workspace = call.workspace();
    let client = OauthClient::find(context, args.client_id.get()?).await?;
    let secret = args.client_secret.get()?;
    if !bool::from(client.app.client_secret.as_bytes().ct_eq(secret.as_bytes())) {
        return Err(Failure::named(code::BAD_CLIENT_SECRET));
    }

    let log = Context::user(workspace, &client.bot);
    let is_own_token = *call.user() == client.bot || call.has(&app_scope(&client.bot));
    let app = match app_settings(context, &log).await? {
        Some(app) if is_own_token => app,
        _ => return Err(Failure::named(code::CLIENT_ID_TOKEN_MISMATCH)),
    };

    put_item(context, &log, UNINSTALLED, What::App(App::default()), PutCondition::Absent).await?;
    call.mark_applied();
    // The commands in the original workspace are part of the app's definition. Elsewhere their names become free.
    if *workspace != client.workspace {
        install::change(context, workspace, &client.bot, app, Vec::new()).await?;
    }
    leave_channels(context, workspace, &client.bot).await?;

    let own = &call.me.login.token_hash;
    if let Some(warning) = revoke_other_tokens(context, workspace, &client.bot, own).await? {
        call.warn("user_tokens_not_revoked", warning.to_owned());
    }
    cancel_timers(context, &log).await?;
    revoke(context, Context::user(workspace, call.user()), own.clone()).await?;
    Ok(Object::new())
}

/// Uninstalls an app. Unless other workspaces need them, it also frees the app's commands and revokes its app-level
/// tokens. It can be repeated after a failure, and returns a warning if user tokens may remain.
pub async fn remove(
    context: &Context,
    workspace: &WorkspaceId,
    bot: &UserId,
    app: App,
) -> Result<Option<&'static str>, Refusal> {
    let log = Context::user(workspace, bot);
    put_item(context, &log, UNINSTALLED, What::App(App::default()), PutCondition::Absent).await?;
    if upkeep::other_installations(context, workspace, bot).await?.is_empty() {
        upkeep::revoke_tokens(context, workspace, bot).await?;
        install::change(context, workspace, bot, app, Vec::new()).await?;
        actors_api::assistant::view::write(context, workspace, bot, None).await?;
    }
    end_access(context, workspace, bot).await
}

/// Removes an uninstalled app's bot from its channels, revokes its bot and user tokens, and cancels what the bot has
/// scheduled. It can be repeated, and returns a warning if user tokens may remain.
#[cluster::boxed]
pub async fn end_access(
    context: &Context,
    workspace: &WorkspaceId,
    bot: &UserId,
) -> Result<Option<&'static str>, Refusal> {
    leave_channels(context, workspace, bot).await?;
    let warning = revoke_other_tokens(context, workspace, bot, "").await?;
    cancel_timers(context, &Context::user(workspace, bot)).await?;
    Ok(warning)
}

async fn leave_channels(context: &Context, workspace: &WorkspaceId, bot: &UserId) -> Result<(), Refusal> {
    let joined = context.all_joined(workspace, bot).await.map_err(refusal)?;
    for (channel, _) in joined.into_iter().filter(|(_, row)| !row.left) {
        let remove = Command::system("", Operation::Kick { user: bot.clone() });
        match context.execute(Context::conversation(workspace, &channel), remove).await {
            Ok(_) => {}
            // A direct conversation keeps its members.
            Err(refusal) if refusal.code() == code::METHOD_NOT_SUPPORTED_FOR_CHANNEL_TYPE => {}
            Err(refusal) => return Err(refusal),
        }
    }
    Ok(())
}

/// Revokes the bot's tokens and webhooks, and the tokens that users have granted to the app, except the one with
/// the hash `spared`. Returns a warning if some may remain.
async fn revoke_other_tokens(
    context: &Context,
    workspace: &WorkspaceId,
    bot: &UserId,
    spared: &str,
) -> Result<Option<&'static str>, Refusal> {
    let scope = app_scope(bot);
    let mut unattributed = 0_usize;
    let mut pages = Pages::new(|after| context.store.workspace_tokens(workspace, after, READ_ROWS_MAX));
    while let Some(rows) = pages.next_rows().await.map_err(refusal)? {
        for (hash, row) in rows {
            if row.revoked || hash == spared {
                continue;
            }
            let is_bots = row.user == bot.as_str() && row.kind() != TokenKind::App;
            if let Ok(user) = UserId::parse(&row.user)
                && (is_bots || row.scopes.contains(&scope))
            {
                revoke(context, Context::user(workspace, &user), hash).await?;
            }
            unattributed += usize::from(is_unattributed(&row));
        }
    }

    let warning = "user tokens that do not record their app were not revoked; see `waggle admin token list`";
    Ok((unattributed > 0).then_some(warning))
}

/// Returns whether a user token was issued through OAuth by a version that did not record the app.
fn is_unattributed(token: &TokenRow) -> bool {
    token.scopes.iter().any(|scope| scope == OAUTH_TOKEN_SCOPE)
        && !token.scopes.iter().any(|scope| scope.starts_with(APP_SCOPE_PREFIX))
}

async fn revoke(context: &Context, log: LogId, hash: String) -> Result<(), Refusal> {
    let command = Command::system("", Operation::RevokeToken { hash });
    context.execute(log, command).await.map(drop)
}

/// Returns whether an event sets or removes the marker.
pub(super) fn changes_marker(event: &Event) -> bool {
    match &event.body {
        Some(Body::ItemKept(kept)) => {
            kept.id == UNINSTALLED
                && kept.item.as_ref().is_some_and(|item| matches!(item.what, Some(What::App(_))))
        }
        Some(Body::ItemDropped(dropped)) => dropped.id == UNINSTALLED && dropped.kind() == ItemKind::App,
        _ => false,
    }
}
