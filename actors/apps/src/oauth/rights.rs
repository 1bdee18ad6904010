//! Decides what a user's approval may give to an app's bot. It never gives more than the user could give directly.
//!
//! | The approval | Needs |
//! |---|---|
//! | Repeats scopes that a valid token of the bot has | Any person |
//! | Installs the app, adds a scope or link domain, or replaces a revoked token | The right to install apps |
//! | Lets the app read more in its private conversations than it now can | Also membership of all those conversations |
//! | Adds the bot to a webhook's channel | The right to invite to that channel |

use super::OauthClient;
use crate::upkeep::is_in_hidden_conversation;
use actors_access::auth::Identity;
use actors_access::settings;
use actors_api::webhook;
use actors_context::app_registry::{app_settings, is_uninstalled};
use actors_context::{Context, Pages};
use actors_model::access::{Actor, InConversation, InWorkspace, Place, may_use_credential};
use actors_model::scopes::{Scopes, USER_SCOPES};
use actors_slack::failure::Failure;
use actors_store::{READ_ROWS_MAX, StoreError};
use proto::code;
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::v1::{App, ConversationKind, Grant, TokenKind, TokenRow};

/// The scope with which an app receives the links to its unfurl domains.
pub(super) const LINKS_SCOPE: &str = "links:read";
/// Slack's scope for managing apps. A token that was limited to some scopes needs it to install an app.
const INSTALL_SCOPE: &str = "admin.apps:write";
/// The beginnings of the bot scopes that show nothing of a private conversation.
const BLIND_SCOPES: &[&str] = &[
    "assistant:write",
    "channels:",
    "chat:write",
    "commands",
    "dnd:",
    "emoji:",
    "incoming-webhook",
    "reminders:",
    "team:",
    "usergroups:",
    "users",
];

/// What an approval does to the app's installation in the user's workspace.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    /// The installation stays as it is.
    Repeats,
    /// The app is installed, or its installation is brought up to date and gets the scopes.
    Installs,
}

/// Decides the approval of these bot scopes. Errors: `not_admin`, `missing_scope`, `not_authorized`.
#[cluster::boxed]
pub(super) async fn check_scopes(
    context: &Context,
    me: &Identity,
    client: &OauthClient,
    scopes: &[String],
) -> Result<Effect, Failure> {
    let workspace = &me.login.workspace;
    let log = Context::user(workspace, &client.bot);
    let stored = app_settings(context, &log).await?;

    if let Err(refusal) = may_install(context, me).await {
        let is_installed = stored.is_some() && !is_uninstalled(context, &log).await?;
        let is_approved = stored.is_some_and(|app| scopes.iter().all(|scope| app.scopes.contains(scope)));
        if is_installed && is_approved && holds(context, workspace, &client.bot, scopes).await? {
            return Ok(Effect::Repeats);
        }
        return Err(refusal);
    }

    // A token that replaces a revoked one reads as much as one with new scopes.
    let seeing: Vec<String> = scopes.iter().filter(|scope| !is_blind(scope)).cloned().collect();
    let reads_more = match stored {
        Some(approved) => {
            reads_more(&approved, &client.app, &seeing)
                || !holds(context, workspace, &client.bot, &seeing).await?
        }
        None => false,
    };
    if reads_more && is_in_hidden_conversation(context, &me.login, &client.bot).await? {
        return Err(Failure::named(code::NOT_AUTHORIZED));
    }
    Ok(Effect::Installs)
}

/// Checks that both the user and the token with which they approve may install an app.
async fn may_install(context: &Context, me: &Identity) -> Result<(), Failure> {
    settings::require(context, &me.login.workspace, me.actor(), InWorkspace::InstallApps).await?;

    let own = &me.login.scopes;
    let is_unlimited = USER_SCOPES.iter().all(|scope| own.has(scope));
    if is_unlimited || own.has(INSTALL_SCOPE) { Ok(()) } else { Err(Failure::scope(INSTALL_SCOPE, own)) }
}

fn is_blind(scope: &str) -> bool {
    BLIND_SCOPES.iter().any(|start| scope.starts_with(start))
}

/// Returns whether these scopes show an app more than was approved.
fn reads_more(approved: &App, defined: &App, scopes: &[String]) -> bool {
    let has_new_domain = defined.unfurl_domains.iter().any(|one| !approved.unfurl_domains.contains(one));
    scopes.iter().any(|scope| !approved.scopes.contains(scope) || (scope == LINKS_SCOPE && has_new_domain))
}

/// Returns whether the bot's valid tokens have all of these scopes.
async fn holds(
    context: &Context,
    workspace: &WorkspaceId,
    bot: &UserId,
    scopes: &[String],
) -> Result<bool, StoreError> {
    let owner = context.store.user(workspace, bot).await?.unwrap_or_default();
    let is_webhook = |row: &TokenRow| row.scopes.iter().any(|scope| webhook::channel_of(scope).is_some());
    let counts = |row: &TokenRow| {
        let is_valid = !row.revoked && may_use_credential(&owner, row.created_us).is_ok();
        is_valid && row.user == bot.as_str() && row.kind() == TokenKind::Bot && !is_webhook(row)
    };

    let mut lacking: Vec<&String> = scopes.iter().collect();
    let mut pages = Pages::new(|after| context.store.workspace_tokens(workspace, after, READ_ROWS_MAX));
    while !lacking.is_empty()
        && let Some(rows) = pages.next_rows().await?
    {
        for (_, row) in rows.iter().filter(|(_, row)| counts(row)) {
            lacking.retain(|scope| !row.scopes.contains(scope));
        }
    }
    Ok(lacking.is_empty())
}

/// The person who approves, as far as a webhook's channel depends on them.
pub(super) struct Approver<'a> {
    pub(super) workspace: &'a WorkspaceId,
    pub(super) user: &'a UserId,
    pub(super) actor: Actor,
    /// The scopes of the token with which the person approves.
    pub(super) scopes: &'a Scopes,
}

impl Approver<'_> {
    /// Checks that the person may give the bot a webhook for this channel, which makes the bot a member. Errors:
    /// `channel_not_found`, `user_is_restricted`, `missing_scope`.
    pub(super) async fn check_channel(
        &self,
        context: &Context,
        bot: &UserId,
        channel: &ConversationId,
    ) -> Result<(), Failure> {
        let (member, row) = context.store.member_and_conversation(self.workspace, channel, self.user).await?;
        let row = row.ok_or_else(Failure::channel_not_found)?;
        let attends = self.actor.may_in(Place::new(&row, member.is_some()), InConversation::Attend);
        attends.map_err(|_| Failure::channel_not_found())?;

        let (bots_membership, _) =
            context.store.member_and_conversation(self.workspace, channel, bot).await?;
        if bots_membership.is_some() {
            return Ok(());
        }

        self.actor.may(InWorkspace::ManageChannels)?;
        let needed = match row.kind() {
            ConversationKind::Public => "channels:write.invites",
            _ => "groups:write.invites",
        };
        if self.scopes.covers(needed) { Ok(()) } else { Err(Failure::scope(needed, self.scopes)) }
    }
}

/// Returns whether a user could still give what they have approved. A code lasts for minutes, in which the user can
/// lose a right, and the app a scope or its tokens.
#[cluster::boxed]
pub(crate) async fn still_stands(
    context: &Context,
    (workspace, user): (&WorkspaceId, &UserId),
    bot: &UserId,
    grant: &Grant,
) -> Result<bool, Failure> {
    let Some(row) = context.store.user(workspace, user).await? else { return Ok(false) };
    let actor = Actor::of(&row);
    let log = Context::user(workspace, bot);
    let approved = app_settings(context, &log).await?.unwrap_or_default().scopes;
    if actor.may(InWorkspace::Act).is_err()
        || is_uninstalled(context, &log).await?
        || !grant.scopes.iter().all(|scope| approved.contains(scope))
    {
        return Ok(false);
    }

    let may_install = actor.may_under(&settings::read(context, workspace).await?, InWorkspace::InstallApps);
    if may_install.is_err() && !holds(context, workspace, bot, &grant.scopes).await? {
        return Ok(false);
    }

    let Ok(channel) = ConversationId::parse(&grant.channel) else { return Ok(true) };
    // The approval has checked the scopes of the user's token.
    let approver = Approver { workspace, user, actor, scopes: &Scopes::default_for(TokenKind::User) };
    match approver.check_channel(context, bot, &channel).await {
        Err(failure) if failure.is_retryable() => Err(failure),
        verdict => Ok(verdict.is_ok()),
    }
}
