//! The commands for single sign-on and SCIM. They decide who gets into a workspace, so only its owners have them.

use crate::accounts::explained;
use crate::command::Secret;
use crate::manager::Changed;
use crate::page::Page;
use crate::{AdminError, arguments, define_commands, find, usage};
use actors_accounts::sessions;
use actors_context::Context;
use actors_model::access::{Actor, InWorkspace};
use actors_sso::duplicates::{self, Duplicate};
use actors_sso::settings::{self, SaveError, Settings};
use actors_sso::{identities, scim, tickets};
use proto::id::WorkspaceId;
use serde::Serialize;

define_commands! {
    pub(crate) const COMMANDS for Context;

    Show {
        verb: "sso.show",
        words: "sso show",
        right: ManageWorkspace,
        effect: Read,
        administrators: Own,
        apply_takes: (Workspace),
        output: Shown,
    }
    Set {
        verb: "sso.set",
        words: "sso set",
        right: ManageWorkspace,
        effect: Change,
        administrators: Own,
        apply_takes: (Workspace),
        output: Shown,
    }
    Remove {
        verb: "sso.remove",
        words: "sso remove",
        right: ManageWorkspace,
        effect: Change,
        administrators: Own,
        apply_takes: (Workspace),
        output: Shown,
    }
    People {
        verb: "sso.people",
        words: "sso people",
        right: ManageWorkspace,
        effect: Read,
        administrators: Own,
        apply_takes: (Workspace),
        output: Page<Person>,
    }
    Duplicates {
        verb: "sso.duplicates",
        words: "sso duplicates",
        right: ManageWorkspace,
        effect: Read,
        administrators: Own,
        apply_takes: (Workspace),
        output: Page<Duplicate>,
    }
    EndSessions {
        verb: "sso.end_sessions",
        words: "sso end-sessions",
        right: ManageWorkspace,
        effect: Change,
        administrators: Own,
        apply_takes: (Workspace),
        output: Ended,
    }
    // The URL gives access to the account, so owners do not get it.
    Link {
        verb: "sso.link",
        words: "sso link",
        right: ManageWorkspace,
        effect: Change,
        apply_takes: (Workspace),
        output: Ticket,
    }
    Unlink {
        verb: "sso.unlink",
        words: "sso unlink",
        right: ManageWorkspace,
        effect: Change,
        administrators: Own,
        apply_takes: (Workspace),
        output: Changed,
    }
    CreateToken {
        verb: "scim.token.create",
        words: "scim create-token",
        right: ManageWorkspace,
        effect: Change,
        administrators: Own,
        apply_takes: (Workspace),
        output: Token,
    }
    RevokeToken {
        verb: "scim.token.revoke",
        words: "scim revoke-token",
        right: ManageWorkspace,
        effect: Change,
        administrators: Own,
        apply_takes: (Workspace),
        output: Changed,
    }
}

arguments! {
    /// Show the settings of single sign-on and SCIM, and the URLs that the provider needs.
    struct Show { ..workspace }

    /// Set up single sign-on by OpenID Connect, or change it. Omitted settings keep their values.
    struct Set {
        /// The provider's issuer URL.
        #[arg(long)]
        issuer: Option<Secret>,
        /// The client ID that the provider has given.
        #[arg(long)]
        client_id: Option<Secret>,
        /// The client's secret, if it has one. A new issuer or client ID discards the stored secret.
        #[arg(long, env = "SSO_CLIENT_SECRET", hide_env_values = true)]
        client_secret: Option<Secret>,
        /// The provider's name on the sign-in button.
        #[arg(long)]
        label: Option<Secret>,
        /// Whether a person without an account gets one by signing in. It also replaces the list of domains.
        #[arg(long)]
        create_accounts: Option<bool>,
        /// Create accounts only for verified addresses in this domain. May be repeated.
        #[arg(long)]
        domain: Vec<String>,
        /// Whether everyone but owners must use single sign-on.
        #[arg(long)]
        required: Option<bool>,
        ..workspace,
    }

    /// Turn single sign-on off. People then need a password or a sign-in link.
    struct Remove { ..workspace }

    /// List the active people, and whether their accounts are linked to the provider.
    struct People { ..after, ..workspace }

    /// List the accounts that SCIM does not manage and whose people probably have another one.
    struct Duplicates { ..after, ..workspace }

    /// End the browser sessions that did not begin with single sign-on, except those of owners.
    struct EndSessions { ..workspace }

    /// Print a URL with which a person links their account to the provider. It works once, within an hour.
    struct Link { ..user, ..workspace }

    /// Remove the link between a person's account and the provider. Their sessions stay.
    struct Unlink { ..user, ..workspace }

    /// Create the workspace's SCIM token and print it. The previous one stops working.
    struct CreateToken { ..workspace }

    /// Revoke the workspace's SCIM token. Accounts and groups stay as they are.
    struct RevokeToken { ..workspace }
}

#[derive(Serialize)]
struct Shown {
    provider: Option<Provider>,
    redirect_url: String,
    scim_url: String,
    scim_token_created_us: Option<u64>,
}

#[derive(Serialize)]
struct Provider {
    issuer: String,
    client_id: String,
    label: String,
    has_secret: bool,
    required: bool,
    create_accounts: bool,
    domains: Vec<String>,
}

async fn describe(context: &Context, workspace: &WorkspaceId) -> Result<Shown, AdminError> {
    let provider = settings::read(context, workspace).await?.map(|stored| {
        let has_secret = !stored.client_secret.is_empty();
        let Settings { issuer, client_id, label, required, create_accounts, domains, .. } = stored;
        Provider { issuer, client_id, label, has_secret, required, create_accounts, domains }
    });
    let scim_token_created_us = scim::token::created_us(context, workspace).await?;
    let redirect_url = settings::redirect_url(context, workspace);
    Ok(Shown { provider, redirect_url, scim_url: scim::base_url(context), scim_token_created_us })
}

impl Show {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Shown, AdminError> {
        describe(context, &workspace).await
    }
}

impl Set {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Shown, AdminError> {
        let before = settings::read(context, &workspace).await?.unwrap_or_default();
        let text =
            |given: Option<Secret>, old: &str| given.as_ref().map_or(old, Secret::expose).trim().to_owned();
        let mut next = before.clone();
        next.issuer = text(self.issuer, &before.issuer);
        next.client_id = text(self.client_id, &before.client_id);
        next.label = text(self.label, &before.label);
        // Otherwise a change of issuer would send the stored secret to any server.
        let is_same = next.issuer == before.issuer && next.client_id == before.client_id;
        next.client_secret = text(self.client_secret, if is_same { &before.client_secret } else { "" });
        next.required = self.required.unwrap_or(before.required);
        next.create_accounts = self.create_accounts.unwrap_or(before.create_accounts);
        if self.create_accounts.is_some() || !self.domain.is_empty() {
            next.domains = self.domain;
        }
        Box::pin(settings::save(context, &workspace, next)).await.map_err(|error| match error {
            SaveError::Refused(refusal) => AdminError::Refused(refusal),
            invalid => AdminError::Usage(invalid.to_string()),
        })?;
        describe(context, &workspace).await
    }
}

impl Remove {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Shown, AdminError> {
        settings::remove(context, &workspace).await?;
        describe(context, &workspace).await
    }
}

#[derive(Serialize)]
pub(crate) struct Person {
    id: String,
    name: String,
    real_name: String,
    linked: bool,
}

impl People {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Page<Person>, AdminError> {
        let issuer = settings::read(context, &workspace).await?.unwrap_or_default().issuer;
        list_people(context, &workspace, &issuer, self.after.as_deref()).await
    }
}

/// Returns a page of the active people, and whether each is linked to this issuer.
pub(crate) async fn list_people(
    context: &Context,
    workspace: &WorkspaceId,
    issuer: &str,
    after: Option<&str>,
) -> Result<Page<Person>, AdminError> {
    let mut all = identities::list(context, workspace, issuer).await?;
    all.retain(|(id, ..)| Some(id.as_str()) > after);
    let people = all.into_iter().map(|(id, row, linked)| Person {
        id: id.to_string(),
        name: row.name,
        real_name: row.real_name,
        linked,
    });
    Ok(Page::first_of("people", people.collect(), |person| person.id.clone()))
}

impl Duplicates {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Page<Duplicate>, AdminError> {
        let mut all = duplicates::list(context, &workspace).await?;
        all.retain(|duplicate| Some(&duplicate.id) > self.after.as_ref());
        Ok(Page::first_of("duplicates", all, |duplicate| duplicate.id.clone()))
    }
}

#[derive(Serialize)]
struct Ended {
    ended: usize,
}

impl EndSessions {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Ended, AdminError> {
        if !settings::read(context, &workspace).await?.is_some_and(|settings| settings.required) {
            return usage("Require single sign-on first. No session was ended.");
        }
        let ended = sessions::end_without_sso(context, &workspace).await.map_err(explained)?;
        Ok(Ended { ended })
    }
}

#[derive(Serialize)]
struct Ticket {
    id: String,
    url: String,
}

impl Link {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Ticket, AdminError> {
        let user = find::user(context, &workspace, &self.user).await?;
        let row = context.store.user(&workspace, &user).await?.unwrap_or_default();
        Actor::of(&row).may(InWorkspace::SignIn)?;
        let url = tickets::create(context, &workspace, &user).await?;
        Ok(Ticket { id: user.to_string(), url })
    }
}

impl Unlink {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Changed, AdminError> {
        let user = find::user(context, &workspace, &self.user).await?;
        identities::unlink(context, &workspace, &user).await?;
        Ok(Changed { id: user.to_string() })
    }
}

#[derive(Serialize)]
struct Token {
    token: String,
    scim_url: String,
}

impl CreateToken {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Token, AdminError> {
        let token = scim::token::create(context, &workspace).await?;
        Ok(Token { token, scim_url: scim::base_url(context) })
    }
}

impl RevokeToken {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Changed, AdminError> {
        scim::token::revoke(context, &workspace).await?;
        Ok(Changed { id: workspace.to_string() })
    }
}
