//! Decides which account an identity gets. It writes nothing, so a test sign-in makes the same decision as a real one.

use crate::claims::Claims;
use crate::identities::{self, Identity};
use crate::people;
use crate::scim::{Tenant, users};
use crate::settings::Settings;
use actors_slack::failure::Failure;
use proto::id::UserId;

pub(crate) enum Decision {
    /// The identity is linked to this account.
    SignIn(UserId),
    /// The directory has created this account for the identity, and nobody has used it.
    Link(UserId),
    /// The identity gets a new account. It has an id if an earlier attempt was interrupted.
    Create(Option<UserId>),
    Refuse(Denial),
}

/// The reason for a refusal. It is for the log and for owners, because it shows whether an account exists.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Denial {
    #[error("the account is deactivated")]
    Inactive(UserId),
    #[error("a deactivated account has the identity's id or address")]
    InactiveMatch(UserId),
    #[error("an account has the identity's id or address, but only its own person may link it")]
    NeedsTicket(UserId),
    #[error("an account has the identity's address, but the provider has not verified that address")]
    UnverifiedMatch(UserId),
    #[error("an account has the entry's name or one of its addresses, but that does not prove whose it is")]
    Doubtful(UserId),
    #[error("no account matches the identity, and account creation is off")]
    CreationOff,
    #[error("a new account needs a verified address in an allowed domain, but the provider sent no address")]
    NoAddress,
    #[error(
        "a new account needs a verified address, but the provider sent neither email_verified nor xms_edov as true"
    )]
    Unverified,
    #[error("the address is in the domain {0:?}, which is not allowed for new accounts")]
    OtherDomain(String),
}

impl Denial {
    pub(crate) fn user(&self) -> Option<&UserId> {
        match self {
            Self::Inactive(user)
            | Self::InactiveMatch(user)
            | Self::NeedsTicket(user)
            | Self::Doubtful(user)
            | Self::UnverifiedMatch(user) => Some(user),
            _ => None,
        }
    }
}

pub(crate) async fn decide(
    tenant: Tenant<'_>,
    settings: &Settings,
    claims: &Claims,
) -> Result<Decision, Failure> {
    let Tenant { context, workspace } = tenant;
    let linked =
        identities::user(context, workspace, &Identity::new(&settings.issuer, &claims.subject)).await?;

    if let Some(user) = &linked
        && let Some(row) = context.store.user(workspace, user).await?
    {
        if people::may_sign_in(&row) {
            return Ok(Decision::SignIn(user.clone()));
        }

        // The directory may have deleted this account and created another one for the person's return.
        let successor = if users::is_deleted(tenant, user).await? {
            by_existing_account(tenant, claims).await?
        } else {
            None
        };
        let successor = successor.filter(|next| !matches!(next, Decision::Refuse(Denial::InactiveMatch(_))));
        return Ok(successor.unwrap_or_else(|| Decision::Refuse(Denial::Inactive(user.clone()))));
    }

    Ok(match by_existing_account(tenant, claims).await? {
        Some(decision) => decision,
        None => may_create(settings, claims).map_or_else(Decision::Refuse, |()| Decision::Create(linked)),
    })
}

/// Decides by an account that has the identity's id or address, if there is one. An unverified address links nothing,
/// but it does prevent a second account.
#[cluster::boxed]
async fn by_existing_account(tenant: Tenant<'_>, claims: &Claims) -> Result<Option<Decision>, Failure> {
    let Tenant { context, workspace } = tenant;
    let known = users::find_for_identity(tenant, &claims.stable_ids(), claims.verified_email()).await?;
    let (user, is_verified, is_provisioned) = if let Some((user, is_provisioned)) = known {
        (user, true, is_provisioned)
    } else if let Some(user) = people::by_address(context, workspace, &claims.email).await? {
        (user, claims.is_verified, false)
    } else if let Some(user) = people::by_address(context, workspace, &claims.principal_name).await? {
        (user, false, false)
    } else {
        return Ok(None);
    };
    let is_active = context.store.user(workspace, &user).await?.is_some_and(|row| people::may_sign_in(&row));
    Ok(Some(if !is_active {
        Decision::Refuse(Denial::InactiveMatch(user))
    } else if !is_verified {
        Decision::Refuse(Denial::UnverifiedMatch(user))
    } else if is_provisioned && actors_accounts::is_unused(context, (workspace, &user)).await? {
        Decision::Link(user)
    } else {
        Decision::Refuse(Denial::NeedsTicket(user))
    }))
}

fn may_create(settings: &Settings, claims: &Claims) -> Result<(), Denial> {
    match claims.email.split_once('@') {
        _ if !settings.create_accounts => Err(Denial::CreationOff),
        _ if settings.domains.is_empty() => Ok(()),
        None => Err(Denial::NoAddress),
        Some(_) if !claims.is_verified => Err(Denial::Unverified),
        Some((_, domain)) if settings.domains.iter().any(|one| one.eq_ignore_ascii_case(domain)) => Ok(()),
        Some((_, domain)) => Err(Denial::OtherDomain(domain.to_owned())),
    }
}
