//! The links between accounts and identities. An identity is the hash of an issuer and a subject.
//!
//! A link is two records, one for each direction, and counts only while they agree. They are in the workspace's log
//! and outlast a deactivation, so a deactivated person does not get a new account by signing in.

use crate::failure;
use crate::people::{self, Person};
use crate::records::Records;
use crate::scim::{Tenant, users};
use actors_access::auth;
use actors_context::Context;
use actors_model::login::refusal;
use actors_slack::failure::Failure;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::UserRow;
use serde::{Deserialize, Serialize};
use serde_json::json;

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

fn by_hash<'a>(context: &'a Context, workspace: &WorkspaceId) -> Records<'a, String> {
    Records::of_workspace(context, workspace, "sso-id:")
}

pub(crate) fn by_user<'a>(context: &'a Context, workspace: &WorkspaceId) -> Records<'a, Identity> {
    Records::of_workspace(context, workspace, "sso-user:")
}

/// Returns the user who is linked to an identity. If the account's creation was interrupted, it does not exist yet.
pub(crate) async fn user(
    context: &Context,
    workspace: &WorkspaceId,
    identity: &Identity,
) -> Result<Option<UserId>, Refusal> {
    let Some(user) = by_hash(context, workspace).user(&identity.hash).await? else { return Ok(None) };
    let linked = by_user(context, workspace).get(user.as_str()).await?;
    Ok((linked.as_ref() == Some(identity)).then_some(user))
}

pub(crate) async fn is_linked(context: &Context, person: Person<'_>, issuer: &str) -> Result<bool, Refusal> {
    let identity = by_user(context, person.0).get(person.1.as_str()).await?;
    let Some(identity) = identity.filter(|identity| identity.issuer == issuer) else { return Ok(false) };
    Ok(by_hash(context, person.0).user(&identity.hash).await?.as_ref() == Some(person.1))
}

/// Links an account to an identity, in place of its previous one, and audits that under `verb`.
pub(crate) async fn link(
    context: &Context,
    person: Person<'_>,
    identity: &Identity,
    verb: &str,
) -> Result<(), Failure> {
    let (workspace, id) = person;
    let taken = || {
        failure("sso_identity_taken", "This identity is linked to another account. Unlink it there first.")
    };
    let hashes = by_hash(context, workspace).about(id);
    let has_entry = hashes.get(&identity.hash).await?.is_some();
    match user(context, workspace, identity).await? {
        Some(holder) if holder == *id => return Ok(()),
        // An account that the directory has deleted does not keep the identity from the person's next account.
        Some(holder) if users::is_deleted(Tenant { context, workspace }, &holder).await? => {
            unlink(context, workspace, &holder).await?;
        }
        Some(holder) if context.store.user(workspace, &holder).await?.is_some() => return Err(taken()),
        _ => {}
    }
    actors_audit::record(context, workspace, id, verb, json!({ "user": id.as_str() })).await?;
    unlink(context, workspace, id).await?;
    by_user(context, workspace).about(id).put(id.as_str(), identity).await?;
    if has_entry {
        hashes.put(&identity.hash, &id.to_string()).await?;
    } else if !hashes.add(&identity.hash, &id.to_string()).await? {
        by_user(context, workspace).remove(id.as_str()).await?;
        return Err(taken());
    }
    Ok(())
}

/// Removes an account's link, if it has one. Its sessions stay.
pub async fn unlink(context: &Context, workspace: &WorkspaceId, user: &UserId) -> Result<(), Refusal> {
    let (users, hashes) = (by_user(context, workspace), by_hash(context, workspace));
    let Some(identity) = users.get(user.as_str()).await? else { return Ok(()) };
    if hashes.user(&identity.hash).await?.as_ref() == Some(user) {
        hashes.remove(&identity.hash).await?;
    }
    users.remove(user.as_str()).await.map(drop)
}

/// Lists the active people, and whether each is linked to this issuer.
#[cluster::boxed]
pub async fn list(
    context: &Context,
    workspace: &WorkspaceId,
    issuer: &str,
) -> Result<Vec<(UserId, UserRow, bool)>, Refusal> {
    let links = by_user(context, workspace).all().await?;
    let people = people::active(context, workspace).await.map_err(refusal)?;
    let is_linked = |id: &UserId| links.get(id.as_str()).is_some_and(|identity| identity.issuer == issuer);
    Ok(people.into_iter().map(|(id, row)| (id.clone(), row, is_linked(&id))).collect())
}
