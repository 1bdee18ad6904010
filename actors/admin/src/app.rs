//! Admin commands for apps. An app consists of a bot, event subscriptions, commands and tokens.

use crate::{AdminError, AdminRequest, find};
use actors_access::auth;
use actors_api::provision::issue_token;
use actors_apps::install::{Installation, command, shortcut};
use actors_apps::manifest::{AppPlan, Manifest};
use actors_apps::{event_scopes, install, oauth};
use actors_context::Context;
use actors_context::app_registry::{app_settings, is_uninstalled};
use actors_edge::edge_cache;
use actors_model::login;
use actors_model::schedule::uses_http;
use actors_model::scopes::Scopes;
use proto::id::UserId;
use proto::v1::{App, SlashCommand, TokenKind};
use serde_json::{Value, json};

/// Number of random bytes in a secret.
const SECRET_BYTES: usize = 16;

/// Creates an app from its manifest. The tokens are shown only once.
pub(super) async fn create(admin: &AdminRequest<'_>) -> Result<Value, AdminError> {
    let (context, workspace, plan) = (admin.context, admin.workspace().await?, plan(admin)?);
    let bot = UserId::parse(&context.mint('U')).map_err(|error| AdminError::Usage(error.to_string()))?;
    let [signing_secret, client_secret] = [(); 2].map(|()| auth::secret::<SECRET_BYTES>(context));
    let (name, scopes, uses_oauth) = (plan.name.clone(), plan.scopes.clone(), !plan.redirect_urls.is_empty());
    let (bot_id, real_name) = (context.mint('B'), plan.real_name.clone());
    let (app, commands) = settings_and_commands(plan, &bot, signing_secret.clone(), client_secret.clone());
    let warnings = event_scopes::warnings(&app);
    let installation =
        Installation { bot: bot.clone(), bot_id, name: name.clone(), real_name, app, commands };
    installation.put(context, &workspace).await?;
    let bot_token = issue_token(context, &workspace, &bot, TokenKind::Bot, scopes).await?;
    let of_app = Scopes::default_for(TokenKind::App).to_vec();
    let app_token = issue_token(context, &workspace, &bot, TokenKind::App, of_app).await?;
    let row = context.store.user(&workspace, &bot).await?.unwrap_or_default();
    let mut environment = json!({
        "SLACK_BOT_TOKEN": bot_token,
        "SLACK_APP_TOKEN": app_token,
        "SLACK_SIGNING_SECRET": signing_secret,
        "SLACK_API_URL": format!("{}api/", actors_api::account::base_url(context)),
    });
    if uses_oauth {
        // Include these only for OAuth apps, because Bolt ignores the bot token when they are set.
        environment["SLACK_CLIENT_ID"] = oauth::client_id(&workspace, &bot).into();
        environment["SLACK_CLIENT_SECRET"] = client_secret.into();
    }
    let result = json!({
        "environment": environment,
        "app_id": login::app_id(&row),
        "user": bot.as_str(),
        "name": name,
    });
    Ok(with_warnings(result, warnings))
}

/// Installs an app from another workspace. Returns the bot token that the app needs in this workspace.
pub(super) async fn install(admin: &AdminRequest<'_>) -> Result<Value, AdminError> {
    let (context, workspace, name) = (admin.context, admin.workspace().await?, admin.required("client_id")?);
    let found = oauth::OauthClient::find(context, &name).await;
    let client = found.map_err(|_| AdminError::NotFound { kind: "app", name })?;
    client.install(context, &workspace).await?;
    let scopes = client.app.scopes.clone();
    let bot_token = issue_token(context, &workspace, &client.bot, TokenKind::Bot, scopes).await?;
    let result = json!({ "environment": { "SLACK_BOT_TOKEN": bot_token }, "user": client.bot.as_str() });
    Ok(with_warnings(result, event_scopes::warnings(&client.app)))
}

/// Updates an app from a new manifest. The bot keeps its name, and existing tokens and secrets stay valid. If the bot's
/// scopes change, returns a new token that has them. Installations in other workspaces keep their settings.
pub(super) async fn change(admin: &AdminRequest<'_>) -> Result<Value, AdminError> {
    let (context, workspace, plan) = (admin.context, admin.workspace().await?, plan(admin)?);
    let name = admin.required("user")?;
    let bot = find::user(context, &workspace, &name).await?;
    let existing = app_settings(context, &Context::user(&workspace, &bot)).await?;
    let existing = existing.ok_or(AdminError::NotFound { kind: "app", name })?;
    let scopes = plan.scopes.clone();
    let (app, commands) = settings_and_commands(plan, &bot, existing.signing_secret, existing.client_secret);
    let warnings = event_scopes::warnings(&app);
    install::change(context, &workspace, &bot, app, commands).await?;
    let mut result = json!({ "id": bot.as_str() });
    if scopes != existing.scopes {
        let bot_token = issue_token(context, &workspace, &bot, TokenKind::Bot, scopes).await?;
        result["environment"] = json!({ "SLACK_BOT_TOKEN": bot_token });
    }
    Ok(with_warnings(result, warnings))
}

/// Adds the field `warnings` to a result, if there are any.
fn with_warnings(mut result: Value, warnings: Vec<String>) -> Value {
    if !warnings.is_empty() {
        result["warnings"] = warnings.into();
    }
    result
}

fn plan(admin: &AdminRequest<'_>) -> Result<AppPlan, AdminError> {
    let Value::Object(manifest) = &admin.args["manifest"] else {
        return Err(AdminError::Usage(
            "the manifest is empty, or is not an object in Slack's app manifest format".to_owned(),
        ));
    };
    Manifest::parse(manifest.clone()).and_then(Manifest::plan).map_err(AdminError::Usage)
}

/// Converts a plan into the app's stored settings, slash commands and shortcuts.
fn settings_and_commands(
    plan: AppPlan,
    bot: &UserId,
    signing_secret: String,
    client_secret: String,
) -> (App, Vec<(String, SlashCommand)>) {
    let app = App {
        events: plan.events,
        signing_secret,
        request_url: plan.request_url,
        interactivity_url: plan.interactivity_url,
        options_url: plan.options_url,
        client_secret,
        redirect_urls: plan.redirect_urls,
        scopes: plan.scopes,
        user_scopes: plan.user_scopes,
        unfurl_domains: plan.unfurl_domains,
        posted: plan.posted,
    };
    let commands = plan.commands.into_iter().map(|known| command(bot, known));
    (app, commands.chain(plan.shortcuts.into_iter().map(|known| shortcut(bot, known))).collect())
}

/// Lists a workspace's apps, without their secrets.
pub(super) async fn list(admin: &AdminRequest<'_>) -> Result<Value, AdminError> {
    let workspace = admin.workspace().await?;
    let mut bots: Vec<_> = edge_cache::current(admin.context, &workspace)
        .await?
        .read(|directory| directory.bots().map(|(id, row)| (id.clone(), row.clone())).collect());
    bots.sort_by(|(one, _), (other, _)| one.cmp(other));
    let mut apps = Vec::new();
    for (bot, row) in bots {
        let Some(app) = app_settings(admin.context, &Context::user(&workspace, &bot)).await? else {
            continue;
        };
        // Scripts may compare these values. `waggle admin app list` rewords them for its table.
        let delivery = match &app.request_url {
            url if !url.is_empty() => url,
            _ if uses_http(&app) => "what is wanted of it alone",
            _ => "by its connections",
        };
        apps.push(json!({
            "name": row.name, "id": login::app_id(&row), "user": bot.as_str(), "told": delivery,
            "client_id": oauth::client_id(&workspace, &bot),
            "installed": !is_uninstalled(admin.context, &Context::user(&workspace, &bot)).await?,
        }));
    }
    Ok(json!({ "apps": apps }))
}
