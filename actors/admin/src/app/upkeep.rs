//! The commands that show an app's manifest, replace its credentials, and remove it.

use super::{AppIds, BOT_TOKEN, Changed, SECRET_BYTES, find_app, guard};
use crate::command::Secret;
use crate::manager::{Manager, one_of};
use crate::{AdminError, arguments, define_commands, usage};
use actors_access::auth;
use actors_api::app_options::AppOptions;
use actors_api::assistant::view;
use actors_api::provision::issue_token;
use actors_apps::{event_scopes, manifest, oauth, uninstall, upkeep};
use actors_context::Context;
use actors_context::app_registry::is_uninstalled;
use actors_model::scopes::Scopes;
use proto::v1::item_row::What;
use proto::v1::{App, ItemKind, TokenKind};
use serde::Serialize;
use serde_json::Value;
use std::collections::BTreeMap;

define_commands! {
    pub(crate) const COMMANDS for Context;

    Show {
        verb: "app.show",
        words: "app show",
        right: ManageWorkspace,
        effect: Read,
        administrators: Administer,
        apply_takes: (Manager),
        output: Shown,
    }
    Rotate {
        verb: "app.rotate",
        words: "app rotate",
        right: ManageWorkspace,
        effect: Change,
        administrators: Administer,
        apply_takes: (Manager),
        output: Changed,
    }
    Remove {
        verb: "app.remove",
        words: "app remove",
        right: ManageWorkspace,
        effect: Change,
        administrators: Administer,
        apply_takes: (Manager),
        output: Changed,
    }
}

const CREDENTIALS: [&str; 3] = ["tokens", "signing-secret", "client-secret"];

arguments! {
    /// Show an app's settings as a manifest.
    struct Show {
        /// Name or id of the app's bot, or the app's id.
        user: String,
        ..workspace,
    }

    /// Replace an app's tokens or one of its secrets, and print the new values. The old ones stop working.
    struct Rotate {
        /// Name or id of the app's bot, or the app's id.
        user: String,
        /// What to replace. `tokens` revokes all of the bot's tokens and webhooks.
        #[arg(value_parser = CREDENTIALS)]
        kind: String,
        ..workspace,
        /// One of the bot's valid tokens. An administrator needs it if the bot sees more than they do.
        #[arg(skip)]
        current_token: Option<Secret>,
    }

    /// Remove an app from a workspace, and revoke its tokens and webhooks. Its bot's messages are kept.
    struct Remove {
        /// Name or id of the app's bot, or the app's id.
        user: String,
        ..workspace,
    }
}

#[derive(Serialize)]
struct Shown {
    manifest: Value,
    /// Whether a change needs the argument `current_token`.
    needs_token: bool,
    /// The subscriptions that the app will not receive.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

impl Show {
    async fn apply(self, manager: &Manager<'_>) -> Result<Shown, AdminError> {
        let (bot, app) = find_app(manager, &self.user).await?;
        let row = manager.context.store.user(&manager.workspace, &bot).await?.unwrap_or_default();
        let needs_token = guard::sees_more(manager, &bot).await?;
        let commands =
            manager.items(ItemKind::Command).await?.into_iter().filter_map(|(id, what)| match what {
                What::Command(command) if command.bot == bot.as_str() => Some((id, command)),
                _ => None,
            });
        let mut manifest = manifest::text::describe(&row.real_name, &app, commands);
        let options = AppOptions::read(manager.context, &Context::user(&manager.workspace, &bot)).await?;
        manifest::options::describe(&options, &mut manifest);
        if let Some(agent) = view::read(manager.context, &manager.workspace, &bot).await? {
            agent.describe(&mut manifest);
        }
        Ok(Shown { manifest, needs_token, warnings: event_scopes::all_warnings(&app, &options) })
    }
}

impl Rotate {
    async fn apply(self, manager: &Manager<'_>) -> Result<Changed, AdminError> {
        one_of("kind", Some(&self.kind), &CREDENTIALS)?;
        let context = manager.context;
        let workspace = &manager.workspace;
        let (bot, app) = find_app(manager, &self.user).await?;
        guard::check(manager, &bot, &[], self.current_token.as_ref()).await?;

        let secret = auth::secret::<SECRET_BYTES>(context);
        let environment = match self.kind.as_str() {
            "signing-secret" => {
                let change = |app: App| App { signing_secret: secret.clone(), ..app };
                upkeep::change_everywhere(context, workspace, &bot, change).await?;
                BTreeMap::from([("SLACK_SIGNING_SECRET", secret)])
            }
            "client-secret" => {
                let change = |app: App| App { client_secret: secret.clone(), ..app };
                upkeep::change_everywhere(context, workspace, &bot, change).await?;
                [("SLACK_CLIENT_ID", oauth::client_id(workspace, &bot)), ("SLACK_CLIENT_SECRET", secret)]
                    .into()
            }
            _ => {
                if is_uninstalled(context, &Context::user(workspace, &bot)).await? {
                    return usage("the app has been removed; create it again");
                }
                upkeep::revoke_tokens(context, workspace, &bot).await?;
                let bot_token = issue_token(context, workspace, &bot, TokenKind::Bot, app.scopes).await?;
                let of_app = Scopes::default_for(TokenKind::App).to_vec();
                let app_token = issue_token(context, workspace, &bot, TokenKind::App, of_app).await?;
                [(BOT_TOKEN, bot_token), ("SLACK_APP_TOKEN", app_token)].into()
            }
        };
        Ok(Changed { app: AppIds::Changed { id: bot.to_string() }, environment, warnings: Vec::new() })
    }
}

impl Remove {
    async fn apply(self, manager: &Manager<'_>) -> Result<Changed, AdminError> {
        let (bot, app) = find_app(manager, &self.user).await?;
        let warning = Box::pin(uninstall::remove(manager.context, &manager.workspace, &bot, app)).await?;
        let warnings = warning.into_iter().map(str::to_owned).collect();
        Ok(Changed { app: AppIds::Changed { id: bot.to_string() }, environment: BTreeMap::new(), warnings })
    }
}
