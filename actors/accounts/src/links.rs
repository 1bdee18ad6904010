//! One-time sign-in links. Opening a link changes nothing, so a link preview or a mail scanner cannot use it up.

use crate::credentials::{Credentials, SECRET_BYTES, expiry};
use crate::{Request, active_person, person_json, sessions, team_json};
use actors_access::auth;
use actors_access::session_key::SessionKey;
use actors_api::{ApiResult, account};
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_model::login::refusal;
use actors_slack::failure::Failure;
use actors_slack::json;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::{Credential, UserRow};
use serde_json::json;
use std::time::Duration;

/// Lifetime of a link.
pub const LINK_TTL: Duration = Duration::from_secs(24 * 3600);
/// Maximum number of unused links per user. A further one replaces the oldest.
const LINKS_MAX: usize = 10;

/// A link that has not been used and has not expired.
struct ValidLink {
    workspace: WorkspaceId,
    user: UserId,
    row: UserRow,
    hash: String,
}

fn links<'a>(context: &'a Context, workspace: &WorkspaceId, user: &UserId) -> Credentials<'a> {
    Credentials { context, log: Context::user(workspace, user), prefix: "link:" }
}

/// Creates a link and returns its URL. Only a hash of its secret is stored.
pub async fn create(context: &Context, workspace: &WorkspaceId, user: &UserId) -> Result<String, Refusal> {
    let links = links(context, workspace, user);
    for name in links.surplus(LINKS_MAX).await.map_err(refusal)? {
        links.remove(&name).await?;
    }
    let secret = auth::secret::<SECRET_BYTES>(context);
    let link = Credential { until_us: expiry(context, LINK_TTL), ..Credential::default() };
    links.put(&auth::hash(&secret), link, PutCondition::Absent).await?;
    Ok(format!("{}signin/{workspace}-{user}-{secret}", account::base_url(context)))
}

fn invalid() -> Failure {
    Failure::named("invalid_link")
}

async fn find(context: &Context, code: &str) -> Result<ValidLink, Failure> {
    let (workspace, rest) = code.split_once('-').ok_or_else(invalid)?;
    let (user, secret) = rest.split_once('-').ok_or_else(invalid)?;
    let (Ok(workspace), Ok(user)) = (WorkspaceId::parse(workspace), UserId::parse(user)) else {
        return Err(invalid());
    };
    let hash = auth::hash(secret);
    links(context, &workspace, &user).get(&hash).await?.ok_or_else(invalid)?;
    let row = active_person(context, &workspace, &user).await?.ok_or_else(invalid)?;
    Ok(ValidLink { workspace, user, row, hash })
}

/// Returns the user and the workspace that a link is for.
pub(crate) async fn check(context: &Context, code: &str) -> ApiResult {
    let link = find(context, code).await?;
    let team = team_json(context, &link.workspace).await?;
    Ok(json::object(json!({ "team": team, "user": person_json(&link.user, &link.row) })))
}

/// Starts a session and uses up the link. The browser gets the session's key only if this call removed the link, so a
/// link signs in at most once. The session comes first, so a change of password either finds it or has ended the link.
pub(crate) async fn confirm(context: &Context, request: &Request<'_>) -> Result<SessionKey, Failure> {
    let ValidLink { workspace, user, hash, .. } = find(context, &request.text("code")).await?;
    let key = sessions::start(context, (&workspace, &user), sessions::BY_LINK, request.user_agent).await?;
    let failure = match links(context, &workspace, &user).remove(&hash).await {
        Ok(true) => return Ok(key),
        Ok(false) => invalid(),
        Err(refusal) => refusal.into(),
    };
    sessions::discard(context, (&workspace, &user), &key).await;
    Err(failure)
}

/// Ends all of a user's links.
pub(crate) async fn end_all(
    context: &Context,
    (workspace, user): sessions::Person<'_>,
) -> Result<(), Failure> {
    let links = links(context, workspace, user);
    for link in links.all().await? {
        links.remove(&link.name).await?;
    }
    Ok(())
}
