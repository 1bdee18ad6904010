//! Checks a name and a password with the directory: for the sign-in form, and for a person who links their account.

use super::holders::{Hold, Holders};
use super::person::Person;
use super::reader::{Password, Reader, SIGN_IN_BYTES_MAX};
use super::settings::{self, Settings};
use super::{Error, linking, links, sync};
use crate::decision::{Decision, Denial};
use crate::scim::Tenant;
use crate::sign_in::{create_account, inactive};
use crate::{failure, identities, people, tickets};
use actors_accounts::directory::{self, Directories};
use actors_accounts::{Accounts, Request, signed_in};
use actors_context::Context;
use actors_model::names::fold;
use actors_slack::failure::Failure;
use futures::future::BoxFuture;
use proto::code;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use serde::Serialize;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// Maximum number of sign-ins on a node that wait for directories.
const WAITING_MAX: usize = 64;
/// Maximum duration of a check, including the attempts at servers that are down.
const CHECK_TIMEOUT: Duration = Duration::from_secs(25);
/// Maximum size of a name or a password, in bytes.
const TEXT_BYTES_MAX: usize = 1024;
const LINKED: &str = "ldap.linked";
const LATE: &str = "it did not answer in time";

#[derive(Clone)]
struct Waiting(Arc<Semaphore>);

impl Default for Waiting {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(WAITING_MAX)))
    }
}

/// Returns the person, unless the password is wrong.
#[cluster::boxed]
async fn ask(
    context: &Context,
    settings: &Settings,
    name: &str,
    password: &str,
) -> Result<Option<(Person, Password)>, String> {
    let mut reader = Reader::open(context, settings, SIGN_IN_BYTES_MAX).await?;
    let found = reader.find(name).await?.filter(|person| !person.is_disabled());
    let Some(person) = found else { return Ok(None) };

    let checked = reader.check_password(&person, password).await?;
    Ok((checked != Password::Wrong).then_some((person, checked)))
}

fn unavailable(workspace: &WorkspaceId, cause: &str) -> Failure {
    tracing::warn!(%workspace, cause, "cannot check a password with the LDAP directory");
    failure(
        code::DIRECTORY_UNAVAILABLE,
        "The directory cannot check your password now. Try again, or tell an owner.",
    )
}

/// Checks the request's `name` and `password`, within the limits on guesses.
#[cluster::boxed]
async fn confirm(
    accounts: &Accounts,
    tenant: Tenant<'_>,
    settings: &Settings,
    request: &Request<'_>,
) -> Result<Option<Person>, Failure> {
    let Tenant { context, workspace } = tenant;
    let name = request.text("name");
    let name = name.trim().trim_start_matches('@');
    let password = request.text("password");
    // A server may end a text at its first NUL, and take an empty password for an anonymous bind.
    let is_usable = |text: &str| (1..=TEXT_BYTES_MAX).contains(&text.len()) && !text.contains('\0');
    if !is_usable(name) || !is_usable(&password) {
        return Ok(None);
    }
    directory::count_attempt(accounts, context, workspace, name)?;
    let waiting: Waiting = context.router.extensions().get_or_default();
    let _place = waiting.0.try_acquire().map_err(|_| Refusal::Busy { retry_after_ms: 1000 })?;
    let answer = context.host.timeout(CHECK_TIMEOUT, ask(context, settings, name, &password)).await;
    let answer = answer.unwrap_or_else(|_| Err(LATE.to_owned()));
    let Some((person, checked)) = answer.map_err(|cause| unavailable(workspace, &cause))? else {
        return Ok(None);
    };

    directory::count_success(accounts, context, workspace, name);
    if checked == Password::Expired {
        let advice =
            "Your password in the directory has expired. Change it there, and then sign in with the new one.";
        return Err(failure(code::PASSWORD_EXPIRED, advice));
    }
    Ok(Some(person))
}

/// Decides about an entry that has no account yet. Also returns whether no other entry has its address.
async fn decide(tenant: Tenant<'_>, settings: &Settings, person: &Person) -> Result<(Decision, bool), Error> {
    let mut reader =
        Reader::open(tenant.context, settings, SIGN_IN_BYTES_MAX).await.map_err(Error::Directory)?;
    let decision = linking::decide(tenant, settings, person, &mut reader).await?;

    let is_address_unique = matches!(decision, Decision::Create(_))
        && !person.email.is_empty()
        && reader.hold(person, &fold(&person.email)).await.map_err(Error::Directory)? == Hold::Sole;
    Ok((decision, is_address_unique))
}

/// Returns the linked account, or links an unused one, or creates one.
#[cluster::boxed]
async fn account_for(tenant: Tenant<'_>, settings: &Settings, person: &Person) -> Result<UserId, Failure> {
    let Tenant { context, workspace } = tenant;
    let identity = person.identity(&settings.issuer);
    if let Some(user) = identities::user(context, workspace, &identity).await?
        && context.store.user(workspace, &user).await?.is_some_and(|row| people::may_sign_in(&row))
    {
        return Ok(user);
    }

    let explained = |error| match error {
        Error::Directory(cause) => unavailable(workspace, &cause),
        Error::Refused(refusal) => refusal.into(),
    };
    let decided = context.host.timeout(CHECK_TIMEOUT, Box::pin(decide(tenant, settings, person))).await;
    let (decision, is_address_unique) =
        decided.map_err(|_| unavailable(workspace, LATE))?.map_err(explained)?;
    let needs_sso = crate::settings::read(context, workspace).await?.is_some_and(|sso| sso.required);

    match decision {
        Decision::SignIn(user) => Ok(user),
        _ if needs_sso => Err(Failure::named(code::SSO_REQUIRED)),
        Decision::Link(user) => {
            Box::pin(identities::link(context, (workspace, &user), &identity, LINKED)).await?;
            Ok(user)
        }
        Decision::Create(user) => {
            let user = user.unwrap_or_else(|| people::new_id(context));
            let claims = person.claims(is_address_unique);
            create_account(context, (workspace, &user), &identity, &claims, "ldap.account.created").await?;
            sync::remember_profile(tenant, &user, &claims.name, claims.verified_email()).await?;
            Ok(user)
        }
        Decision::Refuse(denial) => {
            let user = denial.user().map(UserId::as_str);
            tracing::warn!(%workspace, user, cause = %denial, "refused a sign-in by LDAP");
            if let Denial::Doubtful(user) | Denial::NeedsTicket(user) = &denial {
                sync::unlinked::report_refusal(tenant, user, person).await.map_err(explained)?;
            }

            // The sentence is the same whether or not an account has the entry's address.
            let advice = "No account is linked to your entry in the directory. If you have one, sign in with its \
                          password or a sign-in link, and link it in Settings. Otherwise, ask an owner.";
            Err(if matches!(denial, Denial::Inactive(_)) {
                inactive()
            } else {
                failure(code::DIRECTORY_NOT_LINKED, advice)
            })
        }
    }
}

/// Connects the sign-in form to the directories.
pub(super) struct SignIn;

impl Directories for SignIn {
    fn check<'a>(
        &'a self,
        accounts: &'a Accounts,
        context: &'a Context,
        request: &'a Request<'a>,
        workspace: &'a WorkspaceId,
    ) -> BoxFuture<'a, Result<Option<UserId>, Failure>> {
        Box::pin(async move {
            let tenant = Tenant { context, workspace };
            let Some(settings) = settings::read(context, workspace).await? else { return Ok(None) };
            let confirmed = confirm(accounts, tenant, &settings, request).await?;
            let Some(person) = confirmed else { return Ok(None) };
            account_for(tenant, &settings, &person).await.map(Some)
        })
    }

    fn is_linked<'a>(
        &'a self,
        context: &'a Context,
        person: people::Person<'a>,
    ) -> BoxFuture<'a, Result<bool, Failure>> {
        Box::pin(async move {
            // The link is read first, so that damaged settings keep out nobody who does not depend on them.
            let Some(issuer) = identities::ldap_issuer(context, person).await? else { return Ok(false) };
            let is_current = settings::read(context, person.0).await?.is_some_and(|now| now.issuer == issuer);
            Ok(is_current && identities::is_linked(context, person, &issuer).await?)
        })
    }
}

#[derive(Serialize)]
struct Status {
    has_directory: bool,
    linked: bool,
    /// Whether the account cannot have a password of its own.
    password_in_directory: bool,
}

/// Handles `sso/ldap/status`.
pub(crate) async fn status(context: &Context, request: &Request<'_>) -> Result<Value, Failure> {
    let call = Box::pin(signed_in(context, request)).await?;
    let me = (call.workspace(), call.user());
    let has_directory = settings::read(context, me.0).await?.is_some();
    let linked = has_directory && SignIn.is_linked(context, me).await?;
    let password_in_directory = linked && directory::has_password_of(context, me).await?;
    Ok(json!(Status { has_directory, linked, password_in_directory }))
}

/// Handles `sso/ldap/link`. A link outlasts the session, so it needs the account's password too.
pub(crate) async fn link(
    accounts: &Accounts,
    context: &Context,
    request: &Request<'_>,
) -> Result<Value, Failure> {
    let call = Box::pin(signed_in(context, request)).await?;
    let workspace = call.workspace();
    let me = (workspace, call.user());
    let missing = || failure(code::DIRECTORY_NOT_CONFIGURED, "This workspace does not use a directory.");
    let settings = settings::read(context, workspace).await?.ok_or_else(missing)?;
    // Otherwise a leaver could move the link to an entry that stays.
    if identities::is_linked(context, me, &settings.issuer).await? {
        return Err(failure(
            code::DIRECTORY_LINKED,
            "Your account is already linked. Only an owner can unlink it.",
        ));
    }

    Box::pin(accounts.confirm_password(&call)).await?;
    accounts.count_attempt(context, &format!("ldap-link/{workspace}/{}", me.1), request.address)?;
    let confirmed = confirm(accounts, Tenant { context, workspace }, &settings, request).await?;
    let person = confirmed.ok_or_else(|| Failure::named(code::INVALID_CREDENTIALS))?;

    let to = tickets::address(context, me).await?;
    Box::pin(identities::link(context, me, &person.identity(&settings.issuer), LINKED)).await?;
    Box::pin(links::finish(context, me, &to)).await?;
    Ok(json!({}))
}
