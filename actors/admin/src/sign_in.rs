//! Creates one-time sign-in links, for an operator's command and for the first start.

use crate::bootstrap::{ADMIN, NAME};
use crate::{AdminError, AdminRequest, find};
use actors_accounts::{links, passwords, sessions};
use actors_context::Context;
use actors_slack::failure::Failure;
use proto::refusal::Refusal;
use serde_json::{Value, json};

/// `user.link`.
pub(super) async fn link(admin: &AdminRequest<'_>) -> Result<Value, AdminError> {
    let (context, workspace, name) = (admin.context, admin.workspace().await?, admin.required("user")?);
    let user = find::user(context, &workspace, &name).await?;
    let row = context.store.user(&workspace, &user).await?.unwrap_or_default();
    if row.bot {
        return Err(AdminError::Usage(format!("{name:?} is a bot and cannot sign in; use `token create`")));
    }
    if row.deactivated {
        return Err(AdminError::Usage(format!("{name:?} is deactivated; run `user reactivate` first")));
    }
    let url = links::create(context, &workspace, &user).await?;
    let expires_in = links::LINK_TTL.as_secs();
    Ok(
        json!({ "url": url, "user": user.as_str(), "workspace": workspace.as_str(), "expires_in": expires_in }),
    )
}

/// Returns a link for the administrator of the initial workspace, or `None` if that user has a password or a session,
/// or is deactivated.
pub async fn first_link(context: &Context) -> Result<Option<String>, AdminError> {
    let workspace = find::workspace(context, NAME).await?;
    let user = find::user(context, &workspace, ADMIN).await?;
    let unavailable = |failure: Failure| Refusal::Unavailable(failure.to_string());
    let needs_no_link = context.store.user(&workspace, &user).await?.is_none_or(|row| row.deactivated)
        || passwords::exists(context, &workspace, &user).await.map_err(unavailable)?
        || sessions::exists(context, &workspace, &user).await.map_err(unavailable)?;
    if needs_no_link { Ok(None) } else { Ok(Some(links::create(context, &workspace, &user).await?)) }
}
