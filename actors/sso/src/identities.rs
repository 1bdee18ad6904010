//! The links between accounts and identities. An identity is the hash of an issuer and a subject.
//!
//! A link is two records, one for each direction, and counts only while they agree. They are in the workspace's log
//! and outlast a deactivation, so a deactivated person does not get a new account by signing in. An account
//! can have one link to a provider and one to an LDAP directory.

use crate::failure;
use crate::people::{self, Person};
use crate::records::Records;
use crate::scim::{Tenant, users};
use actors_access::auth;
use actors_context::Context;
use actors_model::login::refusal;
use actors_slack::failure::Failure;
use proto::code;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::UserRow;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;

/// The start of an LDAP directory's issuer. That of a provider is an HTTP URL.
pub(crate) const LDAP_ISSUER_PREFIX: &str = "ldap:";

/// A person as a provider knows them.
#[derive(PartialEq, Serialize, Deserialize)]
pub(crate) struct Identity {
    pub(crate) issuer: String,
    pub(crate) hash: String,
}

impl Identity {
    pub(crate) fn new(issuer: &str, subject: &str) -> Self {
        Self { issuer: issuer.to_owned(), hash: auth::hash(&json!([issuer, subject]).to_string()) }
    }
}

/// The two records of each link to one kind of issuer.
struct Links<'a> {
    by_hash: Records<'a, String>,
    by_user: Records<'a, Identity>,
}

impl<'a> Links<'a> {
    fn of(context: &'a Context, workspace: &WorkspaceId, issuer: &str) -> Self {
        let is_ldap = issuer.starts_with(LDAP_ISSUER_PREFIX);
        Self {
            by_hash: Records::of_workspace(context, workspace, if is_ldap { "ldap-id:" } else { "sso-id:" }),
            by_user: Records::of_workspace(
                context,
                workspace,
                if is_ldap { "ldap-user:" } else { "sso-user:" },
            ),
        }
    }

    async fn remove(&self, user: &UserId) -> Result<(), Refusal> {
        let Some(identity) = self.by_user.get(user.as_str()).await? else { return Ok(()) };
        if self.by_hash.user(&identity.hash).await?.as_ref() == Some(user) {
            self.by_hash.remove(&identity.hash).await?;
        }
        self.by_user.remove(user.as_str()).await.map(drop)
    }
}

/// Returns the links to providers.
pub(crate) fn by_user<'a>(context: &'a Context, workspace: &WorkspaceId) -> Records<'a, Identity> {
    Links::of(context, workspace, "").by_user
}

/// Returns the hash of each identity of this issuer that is linked, by user.
pub(crate) async fn hashes(tenant: Tenant<'_>, issuer: &str) -> Result<BTreeMap<String, String>, Refusal> {
    let links = Links::of(tenant.context, tenant.workspace, issuer);
    let users = links.by_hash.all().await?;
    let mut all = links.by_user.all().await?;
    all.retain(|user, identity| identity.issuer == issuer && users.get(&identity.hash) == Some(user));
    Ok(all.into_iter().map(|(user, identity)| (user, identity.hash)).collect())
}

/// Returns the user who is linked to an identity. If the account's creation was interrupted, it does not exist yet.
pub(crate) async fn user(
    context: &Context,
    workspace: &WorkspaceId,
    identity: &Identity,
) -> Result<Option<UserId>, Refusal> {
    let links = Links::of(context, workspace, &identity.issuer);
    let Some(user) = links.by_hash.user(&identity.hash).await? else { return Ok(None) };
    let linked = links.by_user.get(user.as_str()).await?;
    Ok((linked.as_ref() == Some(identity)).then_some(user))
}

/// Returns the issuer of an account's link to an LDAP directory.
pub(crate) async fn ldap_issuer(context: &Context, person: Person<'_>) -> Result<Option<String>, Refusal> {
    let identity = Links::of(context, person.0, LDAP_ISSUER_PREFIX).by_user.get(person.1.as_str()).await?;
    Ok(identity.map(|identity| identity.issuer))
}

pub(crate) async fn is_linked(context: &Context, person: Person<'_>, issuer: &str) -> Result<bool, Refusal> {
    let links = Links::of(context, person.0, issuer);
    let identity = links.by_user.get(person.1.as_str()).await?;
    let Some(identity) = identity.filter(|identity| identity.issuer == issuer) else { return Ok(false) };
    Ok(links.by_hash.user(&identity.hash).await?.as_ref() == Some(person.1))
}

/// Links an account to an identity, in place of its previous one, and audits that under `verb`.
pub(crate) async fn link(
    context: &Context,
    person: Person<'_>,
    identity: &Identity,
    verb: &str,
) -> Result<(), Failure> {
    link_as(context, person, identity, (person.1.as_str(), actors_audit::VIA_USER), verb).await
}

/// Like [`link`], with the audit entry's `who` and `via`.
#[cluster::boxed]
pub(crate) async fn link_as(
    context: &Context,
    person: Person<'_>,
    identity: &Identity,
    caller: (&str, &str),
    verb: &str,
) -> Result<(), Failure> {
    let (workspace, id) = person;
    let taken = || {
        failure(
            code::SSO_IDENTITY_TAKEN,
            "This identity is linked to another account. Unlink it there first.",
        )
    };
    let Links { by_hash, by_user } = Links::of(context, workspace, &identity.issuer);
    let links = Links { by_hash: by_hash.about(id), by_user: by_user.about(id) };

    let has_entry = links.by_hash.get(&identity.hash).await?.is_some();
    match user(context, workspace, identity).await? {
        Some(holder) if holder == *id => return Ok(()),
        // An account that the directory has deleted does not keep the identity from the person's next account.
        Some(holder) if users::is_deleted(Tenant { context, workspace }, &holder).await? => {
            links.remove(&holder).await?;
        }
        Some(holder) if context.store.user(workspace, &holder).await?.is_some() => return Err(taken()),
        _ => {}
    }

    actors_audit::record_as(context, workspace, caller, verb, json!({ "user": id.as_str() })).await?;
    links.remove(id).await?;
    links.by_user.put(id.as_str(), identity).await?;
    if has_entry {
        links.by_hash.put(&identity.hash, &id.to_string()).await?;
    } else if !links.by_hash.add(&identity.hash, &id.to_string()).await? {
        links.by_user.remove(id.as_str()).await?;
        return Err(taken());
    }
    Ok(())
}

/// Removes an account's link to a provider, if it has one. Its sessions stay.
pub async fn unlink(context: &Context, workspace: &WorkspaceId, user: &UserId) -> Result<(), Refusal> {
    unlink_from(context, (workspace, user), "").await
}

/// Like [`unlink`], for the link to this kind of issuer.
pub(crate) async fn unlink_from(context: &Context, person: Person<'_>, issuer: &str) -> Result<(), Refusal> {
    Links::of(context, person.0, issuer).remove(person.1).await
}

/// Lists the active people, and whether each is linked to this issuer.
#[cluster::boxed]
pub async fn list(
    context: &Context,
    workspace: &WorkspaceId,
    issuer: &str,
) -> Result<Vec<(UserId, UserRow, bool)>, Refusal> {
    let links = Links::of(context, workspace, issuer).by_user.all().await?;
    let people = people::active(context, workspace).await.map_err(refusal)?;
    let is_linked = |id: &UserId| links.get(id.as_str()).is_some_and(|identity| identity.issuer == issuer);
    Ok(people.into_iter().map(|(id, row)| (id.clone(), row, is_linked(&id))).collect())
}
