//! The part of a sign-in that a workspace's LDAP directory decides. `actors-sso` implements it.

use crate::sessions::Person;
use crate::{Accounts, Request, passwords};
use actors_channel::extensions::Service;
use actors_context::Context;
use actors_model::access::{Actor, InWorkspace};
use actors_model::names;
use actors_slack::failure::Failure;
use futures::future::BoxFuture;
use proto::code;
use proto::id::{UserId, WorkspaceId};
use proto::v1::UserRow;
use std::sync::Arc;

/// The method of a session that began with the directory's password.
pub(crate) const METHOD: &str = "ldap";

/// The directories of a node's workspaces.
pub trait Directories: Send + Sync {
    /// Returns the account of the person whose name and password the request has, or `None` if they are wrong or the
    /// workspace has no directory. It may link or create that account.
    fn check<'a>(
        &'a self,
        accounts: &'a Accounts,
        context: &'a Context,
        request: &'a Request<'a>,
        workspace: &'a WorkspaceId,
    ) -> BoxFuture<'a, Result<Option<UserId>, Failure>>;

    /// Returns whether an account is linked to its workspace's directory.
    fn is_linked<'a>(
        &'a self,
        context: &'a Context,
        person: Person<'a>,
    ) -> BoxFuture<'a, Result<bool, Failure>>;
}

/// Lets a node's sign-in form use directories.
pub fn attach(context: &Context, directories: Arc<dyn Directories>) {
    context.router.extensions().register(Service::DirectorySignIn, directories);
}

fn attached(context: &Context) -> Option<Arc<dyn Directories>> {
    context.router.extensions().get()
}

/// Owners keep a password of their own, so that they can sign in while the directory is down.
fn keeps_own_password(row: &UserRow) -> bool {
    Actor::of(row).may(InWorkspace::Own).is_ok()
}

/// Returns whether a person who has signed in by this method has no use for a password of their own.
pub(crate) fn replaces_password(method: &str, row: &UserRow) -> bool {
    method == METHOD && !keeps_own_password(row)
}

pub(crate) async fn check(
    accounts: &Accounts,
    context: &Context,
    request: &Request<'_>,
    workspace: &WorkspaceId,
) -> Result<UserId, Failure> {
    let invalid = || Failure::named(code::INVALID_CREDENTIALS);
    let directories = attached(context).ok_or_else(invalid)?;
    directories.check(accounts, context, request, workspace).await?.ok_or_else(invalid)
}

/// Returns whether only the directory's password opens an account.
#[cluster::boxed]
pub async fn has_password_of<'a>(context: &'a Context, person: Person<'a>) -> Result<bool, Failure> {
    let Some(directories) = attached(context) else { return Ok(false) };
    if !directories.is_linked(context, person).await? {
        return Ok(false);
    }
    Ok(context.store.user(person.0, person.1).await?.is_some_and(|row| !keeps_own_password(&row)))
}

/// Removes the password of an account that has been linked, unless it keeps one.
#[cluster::boxed]
pub async fn remove_own_password<'a>(context: &'a Context, person: Person<'a>) -> Result<(), Failure> {
    if has_password_of(context, person).await? {
        passwords::password(context, person).remove("").await?;
    }
    Ok(())
}

/// Guesses at a directory's password have their own count, which a sign-in to an account of that name does not clear.
fn counted_name(workspace: &WorkspaceId, name: &str) -> String {
    format!("{METHOD}/{workspace}/{}", names::fold(name))
}

/// Counts an attempt with a name in the directory, or fails with `ratelimited`.
pub fn count_attempt(
    accounts: &Accounts,
    context: &Context,
    workspace: &WorkspaceId,
    name: &str,
) -> Result<(), Failure> {
    accounts.count_attempt(context, &counted_name(workspace, name), None)
}

/// Records that a counted attempt had the right password.
pub fn count_success(accounts: &Accounts, context: &Context, workspace: &WorkspaceId, name: &str) {
    accounts.attempts.count_success(context, &counted_name(workspace, name), None);
}
