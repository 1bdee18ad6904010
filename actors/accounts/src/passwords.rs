//! Signing in by password, and setting a password.

use crate::credentials::Credentials;
use crate::sessions::{self, Person};
use crate::{Accounts, Request, after_change, is_active_person, links};
use actors_access::session_key::SessionKey;
use actors_api::{ApiResult, Call, args};
use actors_context::Context;
use actors_edge::edge_cache;
use actors_model::item_table::PutCondition;
use actors_model::names;
use actors_slack::failure::Failure;
use actors_slack::json::Object;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::Credential;

/// Minimum length of a password, in characters.
const PASSWORD_CHARS_MIN: usize = 8;
/// Maximum length of a password, in characters.
const PASSWORD_CHARS_MAX: usize = 256;

/// A user has one password, whose name is empty.
fn password<'a>(context: &'a Context, (workspace, user): Person<'_>) -> Credentials<'a> {
    Credentials { context, log: Context::user(workspace, user), prefix: "password" }
}

async fn stored_hash(context: &Context, person: Person<'_>) -> Result<Option<String>, Failure> {
    Ok(password(context, person).get("").await?.map(|stored| stored.credential.password_hash))
}

/// Returns whether a user has set a password.
pub async fn exists(context: &Context, workspace: &WorkspaceId, user: &UserId) -> Result<bool, Failure> {
    Ok(stored_hash(context, (workspace, user)).await?.is_some())
}

pub(crate) async fn store(
    context: &Context,
    person: Person<'_>,
    password_hash: String,
    when: PutCondition,
) -> Result<(), Refusal> {
    password(context, person).put("", Credential { password_hash, ..Credential::default() }, when).await
}

pub(crate) fn check_length(password: &str) -> Result<(), Failure> {
    match password.chars().count() {
        ..PASSWORD_CHARS_MIN => Err(Failure::named("password_too_short")),
        PASSWORD_CHARS_MIN..=PASSWORD_CHARS_MAX => Ok(()),
        _ => Err(Failure::named("password_too_long")),
    }
}

/// Starts a session for a name or email address and its password. An unknown name, a deactivated user, a user without
/// a password and a wrong password all take the same steps and get the same failure.
pub(crate) async fn sign_in(
    accounts: &Accounts,
    context: &Context,
    request: &Request<'_>,
) -> Result<SessionKey, Failure> {
    let invalid = || Failure::named("invalid_credentials");
    let permit = accounts.hasher.admit()?;
    let name = names::fold(request.text("name").trim().trim_start_matches('@'));
    let workspace = find_workspace(context, request.text("workspace").trim()).await?;
    let counted = format!("{}/{name}", workspace.as_ref().map_or("", WorkspaceId::as_str));
    accounts.attempts.take(&counted, request.address, context.host.monotonic())?;
    let (mut user, mut hash) = (None, None);
    if let Some(workspace) = &workspace {
        user = find_user(context, workspace, &name).await?;
        // An unknown name costs the same read as a known one.
        let unused = UserId::parse(&context.mint('U')).map_err(|_| invalid())?;
        hash = stored_hash(context, (workspace, user.as_ref().unwrap_or(&unused))).await?;
    }
    let is_right = permit.verify(&context.host, &request.text("password"), hash.clone()).await?;
    let (workspace, user) = workspace.zip(user).filter(|_| is_right).ok_or_else(invalid)?;
    accounts.attempts.succeeded(&counted, request.address);
    let person = (&workspace, &user);
    let key = sessions::start(context, person, "password", request.user_agent).await?;
    // A change of password ends the sessions that exist at that time, which may not have included this one.
    if stored_hash(context, person).await? != hash {
        sessions::discard(context, person, &key).await;
        return Err(invalid());
    }
    Ok(key)
}

/// Finds a workspace by id, name or domain. An empty name selects the only workspace.
async fn find_workspace(context: &Context, name: &str) -> Result<Option<WorkspaceId>, Failure> {
    let all = context.store.workspaces().await?;
    if name.is_empty() {
        return Ok(all.first().filter(|_| all.len() == 1).map(|(id, _)| id.clone()));
    }
    let exact = all.iter().find(|(id, row)| id.as_str() == name || row.name == name);
    let found = exact.or_else(|| all.iter().find(|(_, row)| row.domain.eq_ignore_ascii_case(name)));
    Ok(found.map(|(id, _)| id.clone()))
}

/// Finds a person by folded name or email address.
async fn find_user(
    context: &Context,
    workspace: &WorkspaceId,
    name: &str,
) -> Result<Option<UserId>, Failure> {
    Ok(edge_cache::current(context, workspace).await?.read(|directory| {
        let mut found = directory.users_by_handle(name).into_iter().chain(directory.users_by_email(name));
        found.find(|(_, row)| is_active_person(row)).map(|(id, _)| id.clone())
    }))
}

/// Sets or changes the caller's password, and ends the caller's sign-in links and other sessions.
pub(crate) async fn change(accounts: &Accounts, call: &Call) -> ApiResult {
    let (context, person) = (&call.context, sessions::caller(call));
    let text = |name| args::text(&call.args, name).unwrap_or_default();
    check_length(&text("password"))?;
    let counted = format!("{}:{}", call.workspace(), call.user());
    let current = stored_hash(context, person).await?;
    if current.is_some() && !sessions::may_reset_password(call).await? {
        let permit = accounts.hasher.admit()?;
        accounts.attempts.take(&counted, None, context.host.monotonic())?;
        // A load balancer may repeat a change that has taken effect. The new password is then the current one.
        let is_known = permit.verify(&context.host, &text("current"), current.clone()).await?
            || accounts.hasher.admit()?.verify(&context.host, &text("password"), current).await?;
        if !is_known {
            return Err(Failure::named("wrong_password"));
        }
        accounts.attempts.succeeded(&counted, None);
    }
    let hash = accounts.hasher.admit()?.hash(&context.host, &text("password")).await?;
    store(context, person, hash, PutCondition::Either).await?;
    Box::pin(links::end_all(context, person)).await.map_err(after_change)?;
    sessions::end_others(call).await.map_err(after_change)?;
    Ok(Object::new())
}
