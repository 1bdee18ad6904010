//! Finds the account of the person whom a directory or a provider describes, so that one person has one account.

use super::{EXTERNAL_ID, USER_NAME, User, email, find_by, read, records};
use crate::scim::{Tenant, text};
use crate::{aliases, people};
use actors_model::names;
use actors_notifications::account;
use actors_slack::failure::Failure;
use proto::id::UserId;
use proto::refusal::Refusal;
use serde_json::Value;
use std::collections::BTreeMap;

/// Returns whether the directory has deleted a user, whom nobody has reactivated since.
pub(crate) async fn is_deleted(tenant: Tenant<'_>, id: &UserId) -> Result<bool, Failure> {
    Ok(read(tenant, id.clone()).await?.is_some_and(|user| !user.is_listed()))
}

/// Finds the account to which the directory has given one of these external ids, or else this verified address. A
/// deleted account comes last. Also returns whether the directory created the account.
pub(crate) async fn find_for_identity(
    tenant: Tenant<'_>,
    external_ids: &[&str],
    address: &str,
) -> Result<Option<(UserId, bool)>, Failure> {
    let mut deleted = None;
    for external_id in external_ids {
        match Box::pin(find_by(tenant, EXTERNAL_ID, external_id)).await? {
            Some(user) if user.is_listed() => return Ok(Some((user.id, user.record.is_provisioned))),
            Some(user) => deleted = Some((user.id, false)),
            None => {}
        }
    }
    let Some(id) = people::by_address(tenant.context, tenant.workspace, address).await? else {
        return Ok(deleted);
    };
    // An administrator can change the address in a profile, but not the one that the directory has sent.
    let record = records(tenant).get(id.as_str()).await?.unwrap_or_default();
    let is_same = email(&record.attributes).eq_ignore_ascii_case(address);
    Ok(is_same.then_some((id, record.is_provisioned)).or(deleted))
}

/// Finds the existing account that a request to create a user is about.
///
/// A deleted account has its owner's private conversations, and companies reuse addresses. An address is therefore not
/// enough to restore one.
#[cluster::boxed]
pub(super) async fn find_for_creation(tenant: Tenant<'_>, wanted: &Value) -> Result<Option<User>, Failure> {
    let external_id = &wanted[EXTERNAL_ID];
    if let Some(id) = Box::pin(aliases::user(tenant, text(external_id))).await?
        && let Some(linked) = read(tenant, id).await?
        && (!linked.is_listed() || linked.record.attributes.is_null())
    {
        return Ok(Some(linked));
    }
    let key = if external_id.is_null() { USER_NAME } else { EXTERNAL_ID };
    if let Some(previous) = Box::pin(find_by(tenant, key, text(&wanted[key]))).await?
        && !previous.is_listed()
        && previous.record.attributes[EXTERNAL_ID] == *external_id
    {
        return Ok(Some(previous));
    }
    unmanaged_by_address(tenant, wanted).await
}

/// Finds an active account that the directory has never written to, and that its search by user name does not find.
#[cluster::boxed]
async fn unmanaged_by_address(tenant: Tenant<'_>, wanted: &Value) -> Result<Option<User>, Failure> {
    let Tenant { context, workspace } = tenant;
    let address = email(wanted);
    let Some(id) = people::by_address(context, workspace, address).await? else { return Ok(None) };
    let Some(user) = read(tenant, id).await? else { return Ok(None) };
    // An administrator can put any address into a profile. This one is verified, or is that of the account's creation.
    let own = names::fold(&account::address(context, (workspace, &user.id), &user.row).await?.text);
    let is_match = own == names::fold(address) && own != names::fold(text(&wanted[USER_NAME]));
    Ok((is_match && user.record.attributes.is_null() && !user.row.deactivated).then_some(user))
}

/// The names under which the directory knows a person. Missing ones are empty.
pub(crate) struct Known {
    pub(crate) external_id: String,
    pub(crate) user_name: String,
}

/// Returns the users to whom the directory has written, by id.
pub(crate) async fn known(tenant: Tenant<'_>) -> Result<BTreeMap<String, Known>, Refusal> {
    let written = records(tenant).all().await?.into_iter().filter(|(_, record)| !record.attributes.is_null());
    let names = written.map(|(id, record)| {
        let [external_id, user_name] =
            [EXTERNAL_ID, USER_NAME].map(|key| text(&record.attributes[key]).to_owned());
        (id, Known { external_id, user_name })
    });
    Ok(names.collect())
}
