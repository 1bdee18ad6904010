//! Signing in by password, and setting a password.

use crate::admission::Admission;
use crate::credentials::Credentials;
use crate::hasher::Hash;
use crate::sessions::{self, Person};
use crate::{Accounts, Reply, Request, after_change, args, audit, directory, email, is_active_person, links};
use actors_api::{ApiResult, Call};
use actors_context::{Context, workspaces};
use actors_edge::edge_cache;
use actors_model::item_table::PutCondition;
use actors_model::names;
use actors_slack::failure::Failure;
use actors_slack::json::Object;
use actors_store::StoreError;
use proto::code;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::Credential;

/// Minimum length of a password, in characters.
const PASSWORD_CHARS_MIN: usize = 8;
/// Maximum length of a password, in characters.
const PASSWORD_CHARS_MAX: usize = 256;

/// A user has one password, whose name is empty.
pub(crate) fn password<'a>(context: &'a Context, (workspace, user): Person<'_>) -> Credentials<'a> {
    Credentials { context, log: Context::user(workspace, user), prefix: "password" }
}

async fn stored_hash(context: &Context, person: Person<'_>) -> Result<Option<Hash>, StoreError> {
    let password = password(context, person);
    let Some(stored) = password.get("").await? else { return Ok(None) };
    Hash::parse(&stored.credential.password_hash).map(Some).ok_or_else(|| password.damaged())
}

/// Returns whether a user has set a password, even one whose hash is damaged.
#[cluster::boxed]
pub async fn exists(context: &Context, workspace: &WorkspaceId, user: &UserId) -> Result<bool, Failure> {
    Ok(password(context, (workspace, user)).get("").await?.is_some())
}

pub(crate) async fn store(
    context: &Context,
    person: Person<'_>,
    hash: Hash,
    when: PutCondition,
) -> Result<(), Refusal> {
    let password_hash = hash.0.to_string();
    password(context, person).put("", Credential { password_hash, ..Credential::default() }, when).await
}

pub(crate) fn check_length(password: &str) -> Result<(), Failure> {
    match password.chars().count() {
        ..PASSWORD_CHARS_MIN => Err(Failure::named(code::PASSWORD_TOO_SHORT)),
        PASSWORD_CHARS_MIN..=PASSWORD_CHARS_MAX => Ok(()),
        _ => Err(Failure::named(code::PASSWORD_TOO_LONG)),
    }
}

/// Starts a session for a name or email address and its password. An unknown name, a deactivated user, a user without
/// a password and a wrong password all take the same steps and get the same failure.
#[cluster::boxed]
pub(crate) async fn sign_in(accounts: &Accounts, context: &Context, request: &Request<'_>) -> Reply {
    let invalid = || Failure::named(code::INVALID_CREDENTIALS);
    let permit = accounts.hasher.admit()?;
    let name = typed_name(request);
    let workspace = find_workspace(context, request.text("workspace").trim()).await?;
    let counted = format!("{}/{name}", workspace.as_ref().map_or("", WorkspaceId::as_str));
    accounts.attempts.count(context, &counted, request.address)?;

    let mut user = None;
    let mut hash = None;
    if let Some(workspace) = &workspace {
        user = find_user(context, workspace, &name).await?;
        // An unknown name costs the same read as a known one.
        let unused = UserId::parse(&context.mint('U')).map_err(|_| invalid())?;
        hash = match stored_hash(context, (workspace, user.as_ref().unwrap_or(&unused))).await {
            // Only the log reports the damage, because another failure would show that the account exists.
            Err(StoreError::Damaged(cause)) => {
                tracing::error!(%workspace, ?user, cause, "refused a sign-in by password");
                None
            }
            read => read?,
        };
    }

    let is_right = permit.verify(&context.host, &request.text("password"), hash.clone()).await?;
    let workspace = workspace.ok_or_else(invalid)?;
    // The account's own password comes first. It is then never sent to a directory, and works while that is down.
    let user = match user {
        Some(user) if is_right && !directory::has_password_of(context, (&workspace, &user)).await? => user,
        named => {
            let user = Box::pin(directory::check(accounts, context, request, &workspace)).await?;
            // A namesake in the directory must not clear the count of guesses at another account's password.
            if named.is_none_or(|named| named == user) {
                accounts.attempts.count_success(context, &counted, request.address);
            }
            return Box::pin(crate::admit(context, request, (&workspace, &user), directory::METHOD)).await;
        }
    };

    accounts.attempts.count_success(context, &counted, request.address);
    let person = (&workspace, &user);
    let admission = Admission::begin(context, request, person, "password").await?;
    // A change of password ends the sessions that exist at that time, which may not have included this one.
    if stored_hash(context, person).await? != hash {
        admission.discard(context, person).await;
        return Err(invalid());
    }
    admission.finish(context, person, "password").await
}

/// Returns the folded user name or address in a request.
pub(crate) fn typed_name(request: &Request<'_>) -> String {
    names::fold(request.text("name").trim().trim_start_matches('@'))
}

/// Finds a workspace by id, name or domain. An empty name selects the only workspace.
#[cluster::boxed]
pub async fn find_workspace(context: &Context, name: &str) -> Result<Option<WorkspaceId>, Failure> {
    if name.is_empty() {
        return Ok(workspaces::only(context).await?.map(|(id, _)| id));
    }
    if let Some(id) = workspaces::with_id(context, name).await? {
        return Ok(Some(id));
    }
    let named = context.store.workspaces_named(name).await?;
    let exact = named.iter().find(|(_, row)| row.name == name);
    let by_domain = named.iter().find(|(_, row)| row.domain.eq_ignore_ascii_case(name));
    let in_another_case = named.first();
    Ok(exact.or(by_domain).or(in_another_case).map(|(id, _)| id.clone()))
}

/// Finds a person by folded name or email address.
pub(crate) async fn find_user(
    context: &Context,
    workspace: &WorkspaceId,
    name: &str,
) -> Result<Option<UserId>, Failure> {
    Ok(edge_cache::current(context, workspace).await?.read(|directory| {
        let mut found = directory.users_by_handle(name).into_iter().chain(directory.users_by_email(name));
        found.find(|(_, row)| is_active_person(row)).map(|(id, _)| id.clone())
    }))
}

/// Checks that one of these texts is the caller's password, unless there is none or the caller may reset it.
pub(crate) async fn confirm(accounts: &Accounts, call: &Call, candidates: &[String]) -> Result<(), Failure> {
    let context = &call.context;
    // A person who has signed in by link can replace a damaged hash.
    let current = stored_hash(context, sessions::caller(call)).await;
    if matches!(current, Ok(None)) || sessions::may_reset_password(call).await? {
        return Ok(());
    }
    let current = current?;
    let counted = format!("{}:{}", call.workspace(), call.user());
    accounts.count_attempt(context, &counted, None)?;
    for given in candidates {
        if accounts.hasher.admit()?.verify(&context.host, given, current.clone()).await? {
            accounts.attempts.count_success(context, &counted, None);
            return Ok(());
        }
    }
    Err(Failure::named(code::WRONG_PASSWORD))
}

/// Sets or changes the caller's password, and ends the caller's links and other sessions.
#[cluster::boxed]
pub(crate) async fn change(accounts: &Accounts, call: &Call) -> ApiResult {
    let args = args::Passwords::parse(&call.args);
    let context = &call.context;
    let person = sessions::caller(call);
    let new = args.password;
    if directory::has_password_of(context, person).await? {
        return Err(Failure::named(code::PASSWORD_IN_DIRECTORY));
    }
    check_length(&new)?;
    // A load balancer may repeat a change that has taken effect. The new password is then the current one.
    confirm(accounts, call, &[args.current, new.clone()]).await?;
    let had_password = exists(context, person.0, person.1).await?;
    let hash = accounts.hasher.admit()?.hash(&context.host, &new).await?;
    audit(context, person, "user.set_password", serde_json::json!({})).await?;
    store(context, person, hash, PutCondition::Either).await?;
    Box::pin(links::end_all(context, person)).await.map_err(after_change)?;
    sessions::end_others(context, person, &call.me.login.token_hash).await.map_err(after_change)?;
    if had_password {
        email::announce(context, person, "The password was changed").await;
    }
    Ok(Object::new())
}
