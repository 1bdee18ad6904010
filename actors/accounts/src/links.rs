//! One-time sign-in links. Opening a link changes nothing, so a link preview or a mail scanner cannot use it up.

pub mod first;

use crate::admission::Admission;
use crate::credentials::{Credentials, SECRET_BYTES, expiry, with_data};
use crate::{Reply, Request, active_person, person_json, sessions, team_json};
use actors_access::auth;
use actors_api::{ApiResult, account};
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_model::login::refusal;
use actors_notifications::account as mail;
use actors_slack::failure::Failure;
use actors_slack::json;
use proto::code;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::UserRow;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::time::Duration;

/// Lifetime of a link.
pub const LINK_TTL: Duration = Duration::from_secs(24 * 3600);
/// Maximum number of unused links per user. A further one replaces the oldest.
const LINKS_MAX: usize = 10;

/// A stored link, with the address to which it was mailed.
#[derive(Serialize, Deserialize)]
struct Link {
    email: Option<String>,
}

/// A link that has not been used and has not expired.
struct ValidLink {
    workspace: WorkspaceId,
    user: UserId,
    row: UserRow,
    hash: String,
    is_first: bool,
    /// The address that using the link verifies.
    unverified: Option<String>,
}

fn links<'a>(context: &'a Context, workspace: &WorkspaceId, user: &UserId) -> Credentials<'a> {
    Credentials { context, log: Context::user(workspace, user), prefix: "link:" }
}

/// Creates a link and returns its URL. Only a hash of its secret is stored.
#[cluster::boxed]
pub async fn create(context: &Context, workspace: &WorkspaceId, user: &UserId) -> Result<String, Refusal> {
    issue(context, (workspace, user), LINK_TTL, None).await
}

/// Like [`create`]. A link that is mailed is valid only while the person's email goes to the same address.
pub(crate) async fn issue(
    context: &Context,
    (workspace, user): sessions::Person<'_>,
    ttl: Duration,
    mailed_to: Option<&str>,
) -> Result<String, Refusal> {
    let links = links(context, workspace, user);
    for name in links.surplus(LINKS_MAX).await.map_err(refusal)? {
        links.remove(&name).await?;
    }
    let secret = auth::secret::<SECRET_BYTES>(context);
    let link = with_data(&Link { email: mailed_to.map(str::to_owned) }, expiry(context, ttl));
    links.put(&auth::hash(&secret), link, PutCondition::Absent).await?;
    Ok(url(context, (workspace, user), &secret))
}

fn url(context: &Context, (workspace, user): sessions::Person<'_>, secret: &str) -> String {
    format!("{}signin/{workspace}-{user}-{secret}", account::base_url(context))
}

fn invalid() -> Failure {
    Failure::named(code::INVALID_LINK)
}

/// Splits a code into its workspace, its user and the hash of its secret.
pub(crate) fn parse(code: &str) -> Option<(WorkspaceId, UserId, String)> {
    let (workspace, rest) = code.split_once('-')?;
    let (user, secret) = rest.split_once('-')?;
    // A session's hash is that of a public text with a colon, which must not pass for a secret.
    let hash = secret.bytes().all(|byte| byte.is_ascii_hexdigit()).then(|| auth::hash(secret))?;
    Some((WorkspaceId::parse(workspace).ok()?, UserId::parse(user).ok()?, hash))
}

async fn find(context: &Context, code: &str) -> Result<ValidLink, Failure> {
    let (workspace, user, hash) = parse(code).ok_or_else(invalid)?;
    let link: Option<Link> = links(context, &workspace, &user).read(&hash).await?;
    let is_first = link.is_none();
    if is_first && !first::exists(context, (&workspace, &user), &hash).await? {
        return Err(invalid());
    }
    let row = active_person(context, &workspace, &user).await?.ok_or_else(invalid)?;
    if is_first {
        first::require_eligible(context, (&workspace, &user), &row).await?;
    }
    let mut unverified = None;
    if let Some(mailed_to) = link.and_then(|link| link.email) {
        let address = mail::address(context, (&workspace, &user), &row).await?;
        if address.text != mailed_to {
            return Err(invalid());
        }
        unverified = (!address.is_verified).then_some(address.text);
    }
    Ok(ValidLink { workspace, user, row, hash, is_first, unverified })
}

/// Returns the user and the workspace that a link is for.
pub(crate) async fn check(context: &Context, code: &str) -> ApiResult {
    let link = find(context, code).await?;
    let team = team_json(context, &link.workspace).await?;
    Ok(json::object(json!({ "team": team, "user": person_json(&link.user, &link.row) })))
}

/// Starts a session and uses up the link. The browser gets the session's key only if this call removed the link, so a
/// link signs in at most once. The session comes first, so a change of password either finds it or has ended the link.
pub(crate) async fn confirm(context: &Context, request: &Request<'_>) -> Reply {
    let ValidLink { workspace, user, hash, is_first, unverified, .. } =
        find(context, &request.text("code")).await?;
    let person = (&workspace, &user);
    if let Some(address) = unverified {
        mail::mark_verified(context, person, &address).await?;
    }
    let (links, method) = if is_first {
        (first::links(context, person), first::BY_FIRST_LINK)
    } else {
        (links(context, &workspace, &user), sessions::BY_LINK)
    };
    let admission = Admission::begin(context, request, person, method).await?;
    let failure = match links.remove(&hash).await {
        Ok(true) => return admission.finish(context, person, method).await,
        Ok(false) => invalid(),
        Err(refusal) => refusal.into(),
    };
    admission.discard(context, person).await;
    Err(failure)
}

/// Ends all of a user's links.
pub(crate) async fn end_all(
    context: &Context,
    (workspace, user): sessions::Person<'_>,
) -> Result<(), Failure> {
    Ok(links(context, workspace, user).clear().await?)
}
