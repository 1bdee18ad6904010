//! Keeps an administrator from reading private conversations through a bot.
//!
//! A bot's new token, secret or URL gives its holder what the bot sees. If the bot sees more than the administrator,
//! the administrator must therefore prove that they have this access already, with one of the bot's valid tokens.

use crate::command::Secret;
use crate::manager::Manager;
use crate::{AdminError, usage};
use actors_access::auth;
use actors_apps::upkeep::{is_in_hidden_conversation, other_installations};
use actors_context::Context;
use actors_context::app_registry::app_settings;
use actors_model::scopes::Scopes;
use proto::id::UserId;
use proto::refusal::Refusal;
use proto::v1::TokenKind;

const NEEDS_TOKEN: &str = "this bot is or was in a private conversation or a workspace that you are not in; \
    enter its current bot token, or ask an operator";

/// Returns whether a bot is or was in a conversation or a workspace that is hidden from the caller.
pub(crate) async fn sees_more(manager: &Manager<'_>, bot: &UserId) -> Result<bool, AdminError> {
    let context = manager.context;
    let Some(admin) = manager.admin else { return Ok(false) };
    Ok(is_in_hidden_conversation(context, &admin.login, bot).await?
        || !other_installations(context, &manager.workspace, bot).await?.is_empty())
}

/// Checks that the caller may control a bot, with its app's scopes and these further ones.
pub(crate) async fn check(
    manager: &Manager<'_>,
    bot: &UserId,
    scopes: &[String],
    current_token: Option<&Secret>,
) -> Result<(), AdminError> {
    if !Box::pin(sees_more(manager, bot)).await? {
        return Ok(());
    }

    let held = match auth::identify(manager.context, current_token.map_or("", Secret::expose).trim()).await {
        Ok(me)
            if me.login.workspace == manager.workspace
                && me.login.user == *bot
                && me.kind == TokenKind::Bot =>
        {
            me.login.scopes
        }
        Ok(_) | Err(Refusal::Named(_)) => return usage(NEEDS_TOKEN),
        Err(refusal) => return Err(refusal.into()),
    };

    // An app-level token and a URL receive the events that the app's scopes allow.
    let app = app_settings(manager.context, &Context::user(&manager.workspace, bot)).await?;
    let of_app = app.map_or_else(|| Scopes::default_for(TokenKind::Bot).to_vec(), |app| app.scopes);
    let app_level = Scopes::default_for(TokenKind::App);
    match of_app.iter().chain(scopes).find(|scope| !held.covers(scope) && !app_level.has(scope)) {
        None => Ok(()),
        Some(scope) => usage(format!(
            "this bot sees conversations that you do not, and the token lacks the scope {scope}; ask an operator"
        )),
    }
}
