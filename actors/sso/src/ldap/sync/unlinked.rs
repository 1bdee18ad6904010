//! Watches the accounts that are not linked. The sync cannot deactivate them, so it must say when their entry leaves.

use super::{Synced, synced};
use crate::ldap::person::Person;
use crate::ldap::{Error, imported, owners};
use crate::scim::Tenant;
use proto::id::UserId;
use proto::refusal::Refusal;
use serde::{Deserialize, Serialize};

/// What earlier syncs have seen of an account's entry.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Sighting {
    #[default]
    Never,
    Seen,
    /// An owner has said that the account stays without an entry.
    Dismissed,
}

/// An active account that is not linked, and that this sync does not link.
pub(super) struct Unlinked {
    pub(super) id: UserId,
    pub(super) name: String,
    pub(super) synced: Synced,
    /// The entry that seems to be its person's. An enabled one is preferred.
    pub(super) person: Option<Person>,
    /// Whether it was imported with a UUID that no entry has.
    pub(super) is_uuid_missing: bool,
}

impl Unlinked {
    /// Returns the warning about an account whose person seems to have left.
    pub(super) fn leaver_warning(&self) -> Option<String> {
        let state = match (&self.person, self.synced.sighting) {
            (_, Sighting::Dismissed) => return None,
            (Some(person), _) if person.is_disabled() => "is disabled in",
            (None, Sighting::Seen) => "is gone from",
            (None, _) if self.is_uuid_missing => "is gone from",
            _ => return None,
        };
        let name = &self.name;
        Some(format!(
            "{name} {state} the directory, but is not linked; deactivate the account, or keep it with: waggle admin \
             ldap unlink {name}"
        ))
    }

    /// Returns the warning about an account that has kept a person from signing in.
    pub(super) fn doubt_warning(&self) -> Option<String> {
        let person =
            self.person.as_ref().filter(|person| self.synced.has_refused && !person.is_disabled())?;
        Some(format!("{} cannot sign in until the account {} is linked", person.login, self.name))
    }

    /// Stores that the entry was seen. Only an enabled one ends a dismissal.
    pub(super) async fn remember(&self, tenant: Tenant<'_>) -> Result<(), Refusal> {
        let is_news = self.person.as_ref().is_some_and(|person| match self.synced.sighting {
            Sighting::Never => true,
            Sighting::Seen => false,
            Sighting::Dismissed => !person.is_disabled(),
        });
        if !is_news {
            return Ok(());
        }

        // The account may have been linked since it was read.
        let records = synced(tenant).about(&self.id);
        let record = records.get(self.id.as_str()).await?.unwrap_or_default();
        records.put(self.id.as_str(), &Synced { sighting: Sighting::Seen, ..record }).await
    }
}

/// Forgets what the syncs know of an account, and ends the warning that its entry has left.
pub(in crate::ldap) async fn dismiss(tenant: Tenant<'_>, user: &UserId) -> Result<(), Refusal> {
    let records = synced(tenant).about(user);
    let has_uuid = imported::uuids(tenant).get(user.as_str()).await?.is_some();
    if !has_uuid && records.get(user.as_str()).await?.is_none() {
        return Ok(());
    }
    records.put(user.as_str(), &Synced { sighting: Sighting::Dismissed, ..Synced::default() }).await
}

/// Tells the owners that a person cannot sign in, because this account may be theirs. It does so once for an account.
#[cluster::boxed]
pub(in crate::ldap) async fn report_refusal<'a>(
    tenant: Tenant<'a>,
    user: &'a UserId,
    person: &'a Person,
) -> Result<(), Error> {
    const MAIL: (&str, &str) = (
        "A person from the directory cannot sign in",
        "{login} has the right password, but no linked account. The account {account} may be theirs.\n\nIf it is, they \
         can link it in Settings, or you can run: waggle admin ldap link {account} --name {login}\n\nOtherwise, create \
         an account for them, and link that one.\n",
    );
    let records = synced(tenant).about(user);
    let record = records.get(user.as_str()).await?.unwrap_or_default();
    let row = tenant.context.store.user(tenant.workspace, user).await?;
    if record.has_refused {
        return Ok(());
    }
    let Some(row) = row else { return Ok(()) };

    records.put(user.as_str(), &Synced { has_refused: true, ..record }).await?;
    let login = person.login.replace(char::is_control, " ");
    Ok(owners::mail(tenant, MAIL, &[("login", &login), ("account", &row.name)]).await?)
}
