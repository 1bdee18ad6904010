//! Decides which account an entry gets. The rules are those of single sign-on, with the directory in the place of SCIM:
//! it may open accounts that nobody has used, such as imported ones.

use super::holders::{Hold, Holders};
use super::person::Person;
use super::settings::Settings;
use super::{Error, imported};
use crate::decision::{self, Decision, Denial};
use crate::scim::Tenant;
use crate::{identities, people};
use actors_model::access::Role;
use actors_model::names::fold;
use actors_notifications::account;
use proto::id::UserId;
use proto::v1::UserRow;

/// An account that may be the entry's.
struct Candidate {
    user: UserId,
    row: UserRow,
    /// Whether the sign is one that no other entry has, and that a person cannot have given themselves.
    is_proven: bool,
    /// Whether it is active, and no other entry's.
    is_free: bool,
}

/// Makes the decision, and writes nothing.
#[cluster::boxed]
pub(super) async fn decide<'a>(
    tenant: Tenant<'a>,
    settings: &'a Settings,
    person: &'a Person,
    holders: &'a mut dyn Holders,
) -> Result<Decision, Error> {
    let rules = crate::settings::Settings {
        issuer: settings.issuer.clone(),
        create_accounts: settings.create_accounts,
        ..Default::default()
    };
    let general = Box::pin(decision::decide(tenant, &rules, &person.claims(false))).await?;
    if let Decision::SignIn(_) | Decision::Create(Some(_)) | Decision::Refuse(Denial::Inactive(_)) = general {
        return Ok(general);
    }

    let mut candidates = candidates(tenant, settings, person, holders).await?;
    // The strongest comes first.
    candidates.sort_by_key(|candidate| (!candidate.is_free, !candidate.is_proven));
    let Some((first, others)) = candidates.split_first() else {
        return Ok(match general {
            Decision::Link(user) => Decision::Refuse(Denial::NeedsTicket(user)),
            other => other,
        });
    };

    let user = first.user.clone();
    let has_rival = others.iter().any(|other| other.is_free && other.is_proven && other.user != user);
    Ok(if !people::may_sign_in(&first.row) {
        Decision::Refuse(Denial::InactiveMatch(user))
    } else if !first.is_proven || has_rival {
        Decision::Refuse(Denial::Doubtful(user))
    } else if first.is_free && is_open(tenant, &user, &first.row).await? {
        Decision::Link(user)
    } else {
        Decision::Refuse(Denial::NeedsTicket(user))
    })
}

/// Returns whether an account may be linked without the consent of its person.
pub(super) async fn is_open(tenant: Tenant<'_>, user: &UserId, row: &UserRow) -> Result<bool, Error> {
    Ok(Role::of(row) < Role::Admin
        && actors_accounts::is_unused(tenant.context, (tenant.workspace, user)).await?)
}

/// Finds the accounts that have one of the entry's addresses, that were imported with its id, or that have its name.
#[cluster::boxed]
async fn candidates(
    tenant: Tenant<'_>,
    settings: &Settings,
    person: &Person,
    holders: &mut dyn Holders,
) -> Result<Vec<Candidate>, Error> {
    let Tenant { context, workspace } = tenant;
    let mut found = Vec::new();

    for address in &person.addresses {
        let user = people::by_address(context, workspace, address).await?;
        let Some(mut candidate) = read(tenant, settings, user).await? else { continue };
        let is_namesake = fold(&candidate.row.name) == person.handle()
            || address.split('@').next() == Some(&fold(&person.login));
        let is_own = match holders.hold(person, address).await.map_err(Error::Directory)? {
            Hold::Sole => true,
            // Without the name, a person could take the address and the account of a disabled colleague.
            Hold::BesideDisabled => is_namesake,
            Hold::Shared => false,
        };

        // An administrator can put any address into a profile. This one is verified, or is the account's first.
        let intact =
            account::address_if_intact(context, (workspace, &candidate.user), &candidate.row).await?;
        // A newcomer can get the address of someone who has left since the export.
        candidate.is_proven = is_own
            && intact.is_some_and(|intact| fold(&intact.text) == *address)
            && !imported::is_anothers(tenant, &candidate.user, person).await?;
        found.push(candidate);
    }

    for (key, is_immutable) in imported::keys(person) {
        let user = imported::records(tenant).user(&key).await?;
        let Some(mut candidate) = read(tenant, settings, user).await? else { continue };
        // A name for signing in can have passed to another person since the export.
        candidate.is_proven = is_immutable
            || (fold(&candidate.row.name) == person.handle()
                && holders.hold(person, &fold(&candidate.row.email)).await.map_err(Error::Directory)?
                    == Hold::Sole);
        found.push(candidate);
    }

    if found.is_empty() {
        let user = people::by_handle(context, workspace, &person.handle()).await?;
        found.extend(read(tenant, settings, user).await?.filter(|namesake| namesake.is_free));
    }
    Ok(found)
}

async fn read(
    tenant: Tenant<'_>,
    settings: &Settings,
    user: Option<UserId>,
) -> Result<Option<Candidate>, Error> {
    let Tenant { context, workspace } = tenant;
    let Some(user) = user else { return Ok(None) };
    let Some(row) = context.store.user(workspace, &user).await? else { return Ok(None) };

    let is_linked = identities::is_linked(context, (workspace, &user), &settings.issuer).await?;
    let is_free = people::may_sign_in(&row) && !is_linked;
    Ok(Some(Candidate { user, row, is_proven: false, is_free }))
}
