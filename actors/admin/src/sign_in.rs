//! Creates one-time sign-in links, for an operator's command and for the first start.

use crate::bootstrap::{ADMIN, NAME};
use crate::{AdminError, arguments, define_commands, find, usage};
use actors_accounts::{links, passwords, sessions};
use actors_context::Context;
use actors_slack::failure::Failure;
use proto::id::WorkspaceId;
use proto::refusal::Refusal;
use serde::Serialize;

define_commands! {
    pub(crate) const COMMANDS for Context;
    Create(Workspace) -> Link = "user.link" as "user link", ManageWorkspace, Change;
}

arguments! {
    /// Print a link that signs a user in to the web client. It works once, within 24 hours.
    struct Create { ..user, ..workspace }
}

impl Create {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Link, AdminError> {
        let user = find::user(context, &workspace, &self.user).await?;
        let (row, name) = (context.store.user(&workspace, &user).await?.unwrap_or_default(), self.user);
        if row.bot {
            return usage(format!("{name:?} is a bot and cannot sign in; use `token create`"));
        }
        if row.deactivated {
            return usage(format!("{name:?} is deactivated; run `user reactivate` first"));
        }
        let (url, expires_in) = (links::create(context, &workspace, &user).await?, links::LINK_TTL.as_secs());
        Ok(Link { url, user: user.to_string(), workspace: workspace.to_string(), expires_in })
    }
}

#[derive(Serialize)]
struct Link {
    url: String,
    user: String,
    workspace: String,
    expires_in: u64,
}

/// Returns a link for the administrator of the initial workspace, or `None` if that user has a password or a session,
/// or is deactivated.
#[cluster::boxed]
pub async fn first_link(context: &Context) -> Result<Option<String>, AdminError> {
    let workspace = find::workspace(context, NAME).await?;
    let user = find::user(context, &workspace, ADMIN).await?;
    let unavailable = |failure: Failure| Refusal::Unavailable(failure.to_string());
    let needs_no_link = context.store.user(&workspace, &user).await?.is_none_or(|row| row.deactivated)
        || passwords::exists(context, &workspace, &user).await.map_err(unavailable)?
        || sessions::exists(context, &workspace, &user).await.map_err(unavailable)?;
    if needs_no_link { Ok(None) } else { Ok(Some(links::create(context, &workspace, &user).await?)) }
}
