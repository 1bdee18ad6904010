//! Decides which account an entry gets. The rules are those of single sign-on, with the directory in the place of SCIM:
//! it may open accounts that nobody has used, such as imported ones.

use super::person::Person;
use super::settings::Settings;
use super::sync;
use crate::decision::{self, Decision, Denial};
use crate::identities::{self, LDAP_ISSUER_PREFIX};
use crate::people;
use crate::scim::Tenant;
use actors_context::Context;
use actors_model::access::Role;
use actors_model::names::fold;
use actors_notifications::account;
use actors_slack::failure::Failure;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;

/// Makes the decision, and writes nothing.
pub(super) async fn decide(
    tenant: Tenant<'_>,
    settings: &Settings,
    person: &Person,
    is_address_unique: bool,
) -> Result<Decision, Failure> {
    let rules = crate::settings::Settings {
        issuer: settings.issuer.clone(),
        create_accounts: settings.create_accounts,
        ..Default::default()
    };
    Ok(match Box::pin(decision::decide(tenant, &rules, &person.claims(is_address_unique))).await? {
        Decision::Link(user) | Decision::Refuse(Denial::NeedsTicket(user)) => {
            match Box::pin(may_open(tenant, settings, &user, person)).await? {
                true => Decision::Link(user),
                false => Decision::Refuse(Denial::NeedsTicket(user)),
            }
        }
        Decision::Create(None) => match Box::pin(holder_of_any_address(tenant, person)).await? {
            Some(user) => Decision::Refuse(Denial::NeedsTicket(user)),
            None => Decision::Create(None),
        },
        decision => decision,
    })
}

/// An entry's further addresses link nothing, but they do prevent a second account.
async fn holder_of_any_address(tenant: Tenant<'_>, person: &Person) -> Result<Option<UserId>, Failure> {
    for address in &person.addresses {
        if let Some(user) = people::by_address(tenant.context, tenant.workspace, address).await? {
            return Ok(Some(user));
        }
    }
    Ok(None)
}

/// Returns whether an entry gets an account that has its address, without the consent of the account's person.
async fn may_open(
    tenant: Tenant<'_>,
    settings: &Settings,
    user: &UserId,
    person: &Person,
) -> Result<bool, Failure> {
    let context = tenant.context;
    let holder = (tenant.workspace, user);
    let Some(row) = context.store.user(tenant.workspace, user).await? else { return Ok(false) };
    if Role::of(&row) >= Role::Admin || identities::is_linked(context, holder, &settings.issuer).await? {
        return Ok(false);
    }
    // An administrator can put any address into a profile. This one is verified, or is that of the account's creation.
    let own = account::address_if_intact(context, holder, &row).await?.unwrap_or_default().text;
    Ok(!own.is_empty()
        && fold(&own) == fold(&person.email)
        && actors_accounts::is_unused(context, holder).await?)
}

/// Removes an account's link to the directory, if it has one. Its sessions and its role stay.
#[cluster::boxed]
pub async fn unlink(context: &Context, workspace: &WorkspaceId, user: &UserId) -> Result<(), Refusal> {
    sync::synced(Tenant { context, workspace }).remove(user.as_str()).await?;
    identities::unlink_from(context, (workspace, user), LDAP_ISSUER_PREFIX).await
}
