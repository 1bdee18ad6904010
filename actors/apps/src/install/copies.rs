//! Keeps an app's copies in other workspaces equal to its definition in the workspace that created it.
//!
//! Bot scopes and unfurl domains decide what the app learns about a workspace. A copy loses them with the definition,
//! but gains them only when its own workspace installs the app again.

use super::is_taken;
use crate::upkeep::other_installations;
use actors_api::app_options::AppOptions;
use actors_api::assistant::view::{self, AgentView};
use actors_context::Context;
use actors_context::app_registry::{app_settings, is_uninstalled};
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::item_row::What;
use proto::v1::{App, ItemKind, SlashCommand};

/// An app as the workspace that created it stores it.
pub(crate) struct Definition {
    pub(crate) bot: UserId,
    pub(crate) app: App,
    pub(crate) commands: Vec<(String, SlashCommand)>,
    pub(crate) agent: Option<AgentView>,
    pub(crate) options: AppOptions,
}

impl Definition {
    /// Reads the parts that are stored beside the app's settings.
    #[cluster::boxed]
    pub(crate) async fn read(
        context: &Context,
        origin: &WorkspaceId,
        bot: &UserId,
        app: App,
    ) -> Result<Self, Refusal> {
        let all = context.all_items(&Context::workspace(origin), ItemKind::Command).await?;
        let commands = all.into_iter().filter_map(|(word, row)| match row.what {
            Some(What::Command(command)) if command.bot == bot.as_str() => Some((word, command)),
            _ => None,
        });
        let commands = commands.collect();
        let agent = view::read(context, origin, bot).await?;
        let options = AppOptions::read(context, &Context::user(origin, bot)).await?;
        Ok(Self { bot: bot.clone(), app, commands, agent, options })
    }

    /// Replaces a workspace's copy. It keeps the secrets of `approved`, and those of its scopes and unfurl domains that
    /// the definition has too. Returns a warning for each command that another app has there.
    #[cluster::boxed]
    pub(crate) async fn write(
        &self,
        context: &Context,
        workspace: &WorkspaceId,
        approved: App,
    ) -> Result<Vec<String>, Refusal> {
        let App { mut scopes, mut unfurl_domains, signing_secret, client_secret, .. } = approved;
        scopes.retain(|scope| self.app.scopes.contains(scope));
        unfurl_domains.retain(|domain| self.app.unfurl_domains.contains(domain));
        let app = App { scopes, unfurl_domains, signing_secret, client_secret, ..self.app.clone() };

        let mut commands = Vec::new();
        let mut warnings = Vec::new();
        for (word, command) in &self.commands {
            if is_taken(context, workspace, &self.bot, word).await? {
                warnings.push(format!(
                    "the app lacks the command {word} in workspace {workspace}, where another app has that name"
                ));
            } else {
                commands.push((word.clone(), command.clone()));
            }
        }

        super::change(context, workspace, &self.bot, app, commands).await?;
        view::write(context, workspace, &self.bot, self.agent.clone()).await?;
        self.options.write(context, &Context::user(workspace, &self.bot)).await?;
        Ok(warnings)
    }

    /// Updates a workspace's copy, if the app is installed there. Returns a warning for each part that it lacks.
    async fn refresh(&self, context: &Context, workspace: &WorkspaceId) -> Result<Vec<String>, Refusal> {
        let log = Context::user(workspace, &self.bot);
        let Some(installed) = app_settings(context, &log).await? else { return Ok(Vec::new()) };
        if is_uninstalled(context, &log).await? {
            return Ok(Vec::new());
        }
        let scopes = self.app.scopes.iter().filter(|scope| !installed.scopes.contains(scope));
        let domains = self.app.unfurl_domains.iter().filter(|one| !installed.unfurl_domains.contains(one));
        let unapproved: Vec<&str> = scopes.chain(domains).map(String::as_str).collect();
        let mut warnings = self.write(context, workspace, installed).await?;
        if !unapproved.is_empty() {
            warnings.push(format!(
                "workspace {workspace} has not approved {}; install the app there again",
                unapproved.join(", ")
            ));
        }
        Ok(warnings)
    }
}

/// Passes an app's changed definition on to the workspaces that installed it from `origin`. The change stands whatever
/// happens here, so each failure is a warning.
#[cluster::boxed]
pub async fn refresh_all(context: &Context, origin: &WorkspaceId, bot: &UserId, app: App) -> Vec<String> {
    let read = async {
        let others = other_installations(context, origin, bot).await?;
        if others.is_empty() {
            return Ok::<_, Refusal>(None);
        }
        Ok(Some((others, Definition::read(context, origin, bot, app).await?)))
    };

    let failed = |place: &str, refusal: Refusal| {
        format!(
            "the app has changed here, but updating it in {place} failed: {refusal}; apply the manifest again"
        )
    };
    let (others, definition) = match read.await {
        Ok(Some(found)) => found,
        Ok(None) => return Vec::new(),
        Err(refusal) => return vec![failed("other workspaces", refusal)],
    };

    let mut warnings = Vec::new();
    for workspace in others {
        match definition.refresh(context, &workspace).await {
            Ok(more) => warnings.extend(more),
            Err(refusal) => warnings.push(failed(&format!("workspace {workspace}"), refusal)),
        }
    }
    warnings
}
