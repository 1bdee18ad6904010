//! Creates one-time sign-in links, for an operator's command, for an owner and for the first start.

use crate::accounts::explained;
use crate::bootstrap::{ADMIN, NAME};
use crate::manager::Manager;
use crate::page::{self, PAGE_ROWS, Page};
use crate::users::Listed;
use crate::{AdminError, arguments, define_commands, find, usage};
use actors_accounts::{is_unused, links, passwords, sessions};
use actors_context::Context;
use actors_slack::failure::Failure;
use futures::future::try_join_all;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::UserRow;
use serde::Serialize;

/// Number of accounts that are examined, concurrently, for one page of the unused ones.
const EXAMINED_MAX: u64 = 50;

define_commands! {
    pub(crate) const COMMANDS for Context;

    Create {
        verb: "user.link",
        words: "user link",
        right: ManageWorkspace,
        effect: Change,
        apply_takes: (Workspace),
        output: Link,
    }
    CreateFirst {
        verb: "user.first_link",
        right: ManageWorkspace,
        effect: Change,
        administrators: Own,
        apply_takes: (Manager),
        output: Link,
    }
    ListUnused {
        verb: "user.list_unused",
        right: ManageWorkspace,
        effect: Read,
        administrators: Own,
        apply_takes: (Manager),
        output: Page<Listed>,
    }
}

arguments! {
    /// Print a link that signs a user in to the web client. It works once, within 24 hours.
    struct Create { ..user, ..workspace }

    /// Create a link for a person who has never signed in. It works once, within 7 days, and replaces the earlier one.
    struct CreateFirst { ..user, ..workspace }

    /// List the people who have never signed in, except owners and deactivated people.
    struct ListUnused { ..workspace, ..after }
}

impl Create {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Link, AdminError> {
        let user = find::user(context, &workspace, &self.user).await?;
        let row = context.store.user(&workspace, &user).await?.unwrap_or_default();
        let name = self.user;
        if row.bot {
            return usage(format!("{name:?} is a bot and cannot sign in; use `token create`"));
        }
        if row.deactivated {
            return usage(format!("{name:?} is deactivated; run `user reactivate` first"));
        }
        let url = links::create(context, &workspace, &user).await?;
        let expires_in = links::LINK_TTL.as_secs();
        Ok(Link { url, user: user.to_string(), workspace: workspace.to_string(), expires_in })
    }
}

impl CreateFirst {
    async fn apply(self, manager: &Manager<'_>) -> Result<Link, AdminError> {
        let workspace = &manager.workspace;
        let user = manager.user(&self.user).await?;
        let url = links::first::create(manager.context, (workspace, &user), manager.sender())
            .await
            .map_err(explained)?;
        let expires_in = links::first::TTL.as_secs();
        Ok(Link { url, user: user.to_string(), workspace: workspace.to_string(), expires_in })
    }
}

impl ListUnused {
    async fn apply(self, manager: &Manager<'_>) -> Result<Page<Listed>, AdminError> {
        let context = manager.context;
        let workspace = &manager.workspace;
        let read = |after| context.store.users(workspace, after, PAGE_ROWS);
        let is_wanted = |_: &UserId, row: &UserRow| links::first::is_candidate(row);
        let (found, next) = page::scan(read, page::after(self.after)?, Some(EXAMINED_MAX), is_wanted).await?;
        let proofs: Vec<_> = found.iter().map(|(id, _)| is_unused(context, (workspace, id))).collect();
        let proofs = try_join_all(proofs).await?;
        let unused = found.into_iter().zip(proofs).filter(|(_, is_proven)| *is_proven);
        Ok(Page::until(
            "users",
            unused.map(|((id, row), _)| Listed::for_manager(manager, &id, row)).collect(),
            next,
        ))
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
/// is deactivated, or has another name.
#[cluster::boxed]
pub async fn first_link(context: &Context) -> Result<Option<String>, AdminError> {
    let found = async {
        let workspace = find::workspace(context, NAME).await?;
        Ok((find::user(context, &workspace, ADMIN).await?, workspace))
    };
    let (user, workspace) = match found.await {
        Err(AdminError::NotFound { .. }) => return Ok(None),
        found => found?,
    };

    let unavailable = |failure: Failure| Refusal::Unavailable(failure.to_string());
    let needs_no_link =
        context.store.user(&workspace, &user).await?.is_none_or(|row| row.deactivated || !row.admin)
            || passwords::exists(context, &workspace, &user).await.map_err(unavailable)?
            || sessions::exists(context, &workspace, &user).await.map_err(unavailable)?;
    if needs_no_link { Ok(None) } else { Ok(Some(links::create(context, &workspace, &user).await?)) }
}
