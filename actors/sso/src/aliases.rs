//! The other ids and names of linked identities, as hashes. With them, a directory that comes after a person's first
//! sign-in finds the account. They count only while their link exists, and no sign-in depends on them.

use crate::claims::Claims;
use crate::identities::{self, Identity};
use crate::records::Records;
use crate::scim::Tenant;
use crate::settings;
use actors_access::auth;
use actors_model::names;
use proto::id::UserId;
use proto::refusal::Refusal;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// What the provider said at an account's last sign-in.
#[derive(PartialEq, Serialize, Deserialize)]
pub(crate) struct Aliases {
    pub(crate) identity: Identity,
    /// The hash of the issuer and the `oid` claim.
    pub(crate) object_id: Option<String>,
    /// The [hashes](name_hash) of the address and the user names. They are unverified, and only point to duplicates.
    pub(crate) names: BTreeSet<String>,
}

pub(crate) fn by_user(tenant: Tenant<'_>) -> Records<'_, Aliases> {
    Records::of_workspace(tenant.context, tenant.workspace, "sso-aliases:")
}

/// An entry counts only while that user's aliases agree with it.
fn by_object_id(tenant: Tenant<'_>) -> Records<'_, String> {
    Records::of_workspace(tenant.context, tenant.workspace, "sso-oid:")
}

pub(crate) fn name_hash(name: &str) -> String {
    auth::hash(&names::fold(name))
}

/// Stores the aliases of an account's identity, unless they are unchanged.
pub(crate) async fn remember(
    tenant: Tenant<'_>,
    user: &UserId,
    issuer: &str,
    claims: &Claims,
) -> Result<(), Refusal> {
    let names = [&claims.email, &claims.user_name, &claims.principal_name];
    let aliases = Aliases {
        identity: Identity::new(issuer, &claims.subject),
        object_id: (!claims.object_id.is_empty()).then(|| Identity::new(issuer, &claims.object_id).hash),
        names: names.into_iter().filter(|name| !name.is_empty()).map(|name| name_hash(name)).collect(),
    };
    let records = by_user(tenant).about(user);
    let index = by_object_id(tenant).about(user);

    // The index is checked each time, because an earlier account of the person may have taken the entry.
    if let Some(hash) = &aliases.object_id
        && index.user(hash).await?.as_ref() != Some(user)
    {
        index.put(hash, &user.to_string()).await?;
    }

    let before = records.get(user.as_str()).await?;
    if before.as_ref() == Some(&aliases) {
        return Ok(());
    }
    if let Some(old) = before.and_then(|before| before.object_id)
        && aliases.object_id.as_ref() != Some(&old)
        && index.user(&old).await?.as_ref() == Some(user)
    {
        index.remove(&old).await?;
    }
    records.put(user.as_str(), &aliases).await
}

/// Returns the user whose identity at the workspace's provider has this id as its `sub` or `oid` claim.
pub(crate) async fn user(tenant: Tenant<'_>, id: &str) -> Result<Option<UserId>, Refusal> {
    let Tenant { context, workspace } = tenant;
    if id.is_empty() {
        return Ok(None);
    }
    let Some(settings) = settings::read(context, workspace).await? else { return Ok(None) };
    let wanted = Identity::new(&settings.issuer, id);
    if let Some(user) = identities::user(context, workspace, &wanted).await? {
        return Ok(Some(user));
    }
    let Some(user) = by_object_id(tenant).user(&wanted.hash).await? else { return Ok(None) };
    let aliases = by_user(tenant).get(user.as_str()).await?;
    let Some(aliases) = aliases.filter(|aliases| aliases.object_id.as_ref() == Some(&wanted.hash)) else {
        return Ok(None);
    };
    Ok(identities::user(context, workspace, &aliases.identity).await?.filter(|linked| *linked == user))
}
