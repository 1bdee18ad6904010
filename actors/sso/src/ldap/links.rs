//! Makes and removes links on request.

use super::person::Person;
use super::reader::{Reader, SIGN_IN_BYTES_MAX};
use super::{AUDITED_AS, Error, linking, settings, sync};
use crate::identities::{self, LDAP_ISSUER_PREFIX};
use crate::scim::Tenant;
use crate::{people, tickets};
use actors_accounts::directory;
use actors_context::Context;
use actors_notifications::account;
use actors_slack::failure::Failure;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;

fn refused(why: &str) -> Error {
    Error::Directory(format!("{why}. Nothing was changed."))
}

/// Links an account to the entry with this name or address. An owner may do so only for an account that a sign-in could
/// open too.
#[cluster::boxed]
pub async fn link<'a>(
    context: &'a Context,
    (workspace, user): (&'a WorkspaceId, &'a UserId),
    name: &'a str,
    is_operator: bool,
) -> Result<(), Error> {
    let tenant = Tenant { context, workspace };
    let settings = settings::require(tenant).await?;
    let row = context.store.user(workspace, user).await?.filter(people::may_sign_in);
    let row = row.ok_or_else(|| refused("Only an active person's account can be linked"))?;
    if identities::is_linked(context, (workspace, user), &settings.issuer).await? {
        return Err(refused("The account is linked already. Unlink it first"));
    }
    if !is_operator && !linking::is_open(tenant, user, &row).await? {
        return Err(refused(
            "The account has been used, or is an administrator's, so only its own person or an operator may link it",
        ));
    }

    let finding = async { Reader::open(context, &settings, SIGN_IN_BYTES_MAX).await?.find(name).await };
    let found =
        Box::pin(finding).await.map_err(|why| refused(&format!("Cannot use the directory: {why}")))?;
    let person = found.filter(|person| !person.is_disabled());
    let person: Person =
        person.ok_or_else(|| refused("No enabled entry has this name, or several have it"))?;

    let identity = person.identity(&settings.issuer);
    if identities::user(context, workspace, &identity).await?.is_some() {
        return Err(refused("The entry is linked to another account. Unlink that one first"));
    }

    let to = tickets::address(context, (workspace, user)).await?;
    identities::link_as(context, (workspace, user), &identity, AUDITED_AS, "ldap.user.link").await?;
    Ok(Box::pin(finish(context, (workspace, user), &to)).await?)
}

/// Tells a person that their account has been linked, and removes its own password.
pub(super) async fn finish(context: &Context, person: people::Person<'_>, to: &str) -> Result<(), Failure> {
    let text = "Your account is now linked to your organisation's directory. If you did not do this, ask an owner of \
                the workspace to unlink it and to end your sessions.\n";
    let language = context.language(person).await;
    let subject = language.text("Your account is linked to the directory");
    account::notify(context, person.0, to, subject, language.text(text));

    Ok(directory::remove_own_password(context, person).await.map_err(|_| Refusal::Unknown)?)
}

/// Removes an account's link to the directory, if it has one. Its sessions and its role stay.
#[cluster::boxed]
pub async fn unlink(context: &Context, workspace: &WorkspaceId, user: &UserId) -> Result<(), Refusal> {
    let tenant = Tenant { context, workspace };
    identities::unlink_from(context, (workspace, user), LDAP_ISSUER_PREFIX).await?;
    sync::unlinked::dismiss(tenant, user).await
}
