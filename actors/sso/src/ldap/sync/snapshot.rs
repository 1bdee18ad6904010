//! Reads everything that a sync decides by, and changes nothing.

use super::directory::Directory;
use super::plan::Account;
use super::unlinked::Unlinked;
use super::{Options, Size, Synced, filled_groups, synced};
use crate::decision::Decision;
use crate::ldap::groups::{Filled, Group};
use crate::ldap::holders::{ByAddress, Hold};
use crate::ldap::person::{self, Person};
use crate::ldap::reader::{Reader, SYNC_BYTES_MAX};
use crate::ldap::settings::Settings;
use crate::ldap::{Error, imported, linking};
use crate::scim::Tenant;
use crate::{identities, people};
use actors_model::names::fold;
use proto::id::UserId;
use proto::v1::UserRow;
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct Snapshot {
    /// The accounts that are linked, or that this sync links.
    pub(super) accounts: Vec<Account>,
    pub(super) unlinked: Vec<Unlinked>,
    /// The groups that become user groups. [`Account::groups`] has positions in this list.
    pub(super) groups: Vec<Group>,
    pub(super) filled_groups: Filled,
    pub(super) size: Size,
    /// What could not be read, in sentences that name no person.
    pub(super) gaps: Vec<String>,
}

fn unreadable(why: String) -> Error {
    Error::Directory(format!("The sync changed nothing, because it cannot read the directory: {why}."))
}

/// Finds the entries that may belong to an account which is not linked.
struct Matcher<'a> {
    people: &'a [Person],
    by_address: ByAddress<'a>,
    by_handle: BTreeMap<String, usize>,
    by_imported_user: BTreeMap<String, usize>,
}

impl<'a> Matcher<'a> {
    /// `imported` has the ids of imported users by their keys.
    fn new(people: &'a [Person], imported: &BTreeMap<String, String>) -> Self {
        let mut by_imported_user = BTreeMap::new();
        if !imported.is_empty() {
            for (at, person) in people.iter().enumerate() {
                let users = imported::keys(person).into_iter().filter_map(|(key, _)| imported.get(&key));
                by_imported_user.extend(users.map(|user| (user.clone(), at)));
            }
        }

        let by_handle = people.iter().enumerate().map(|(at, person)| (person.handle(), at)).collect();
        Self { people, by_address: ByAddress::new(people), by_handle, by_imported_user }
    }

    /// Returns their positions, with the enabled ones first. The name counts only if nothing else matches.
    fn entries(&self, id: &UserId, row: &UserRow) -> Vec<usize> {
        let mut entries = self.by_address.positions(&fold(&row.email)).to_vec();
        entries.extend(self.by_imported_user.get(id.as_str()));
        if entries.is_empty() {
            entries.extend(self.by_handle.get(&fold(&row.name)));
        }

        entries.sort_by_key(|at| self.people[*at].is_disabled());
        entries
    }

    /// Returns the position of the entry to which an account may be linked.
    async fn entry_for_link(
        &mut self,
        (tenant, settings): (Tenant<'_>, &Settings),
        id: &UserId,
        entries: &[usize],
    ) -> Result<Option<usize>, Error> {
        for at in entries {
            let decision = linking::decide(tenant, settings, &self.people[*at], &mut self.by_address).await?;
            if matches!(decision, Decision::Link(user) if user == *id) {
                return Ok(Some(*at));
            }
        }
        Ok(None)
    }

    /// Returns whether an address belongs to one entry alone, and that is not the one at this position.
    fn is_anothers(&self, address: &str, at: Option<usize>) -> bool {
        let holders = self.by_address.positions(address);
        let enabled: Vec<_> = holders.iter().filter(|holder| !self.people[**holder].is_disabled()).collect();
        match (holders, enabled.as_slice()) {
            ([only], _) | (_, &[only]) => Some(*only) != at,
            _ => false,
        }
    }
}

pub(super) async fn read(
    tenant: Tenant<'_>,
    settings: &Settings,
    options: Options,
) -> Result<Snapshot, Error> {
    // The accounts come first. Otherwise a newcomer who signs in meanwhile would be missing from the directory.
    let mut rows = tenant.context.all_users(tenant.workspace).await?;
    let links = identities::hashes(tenant, &settings.issuer).await?;
    let mut records = synced(tenant).all().await?;
    let imported = imported::records(tenant).all().await?;
    let with_uuid = imported::uuids(tenant).all().await?;
    let filled = if options.accepts_drop { None } else { filled_groups(tenant).get("").await? };
    let taken: BTreeSet<String> = rows.iter().map(|(_, row)| fold(&row.email)).collect();
    rows.retain(|(_, row)| people::is_person(row));

    let active = rows.iter().filter(|(_, row)| !row.deactivated);
    let expected: Vec<&String> = active.filter_map(|(id, _)| links.get(id.as_str())).collect();
    let mut reader = Reader::open(tenant.context, settings, SYNC_BYTES_MAX).await.map_err(unreadable)?;
    let reading = Directory::read(&mut reader, settings, &expected, filled.unwrap_or_default());
    let directory = Box::pin(reading).await.map_err(unreadable)?;
    let people = &directory.listing.people;

    let mut matcher = Matcher::new(people, &imported);
    let has_uuids = people.iter().any(imported::has_uuid);
    let mut accounts = Vec::new();
    let mut unlinked = Vec::new();
    for (id, row) in rows {
        let synced = records.remove(id.as_str()).unwrap_or_default();
        if let Some(hash) = links.get(id.as_str()) {
            let at = directory.positions.get(hash).copied();
            accounts.push(describe((id, row, Some(synced)), at, &directory, &matcher, &taken));
        } else if !row.deactivated {
            let entries = matcher.entries(&id, &row);
            match Box::pin(matcher.entry_for_link((tenant, settings), &id, &entries)).await? {
                Some(at) => accounts.push(describe((id, row, None), Some(at), &directory, &matcher, &taken)),
                None => {
                    let is_uuid_missing = has_uuids
                        && with_uuid.contains_key(id.as_str())
                        && !matcher.by_imported_user.contains_key(id.as_str());
                    let person =
                        if is_uuid_missing { None } else { entries.first().map(|at| people[*at].clone()) };
                    unlinked.push(Unlinked { id, name: row.name, synced, person, is_uuid_missing });
                }
            }
        }
    }

    for account in &mut accounts {
        check_former_mark(&mut reader, account).await.map_err(unreadable)?;
    }

    // Protected accounts of Active Directory often stay hidden. That matters only if Waggle depends on them.
    let watched = accounts.iter().filter_map(|account| account.person.as_ref());
    let watched = watched.chain(unlinked.iter().filter_map(|account| account.person.as_ref()));
    let mut gaps = if people.iter().all(|person| person.unread.is_some()) {
        person::unread_attributes(people.iter())
    } else {
        person::unread_attributes(watched)
    };

    let size = Size { people: people.len(), referrals: directory.listing.referrals };
    gaps.extend(directory.gaps);
    Ok(Snapshot { accounts, unlinked, groups: directory.groups, filled_groups: directory.filled, size, gaps })
}

/// Describes an account whose entry has this position. Only one that is linked already has a record.
fn describe(
    (id, row, synced): (UserId, UserRow, Option<Synced>),
    at: Option<usize>,
    directory: &Directory,
    matcher: &Matcher<'_>,
    taken: &BTreeSet<String>,
) -> Account {
    let is_linked = synced.is_some();
    let synced = synced.unwrap_or_default();
    let person = at.map(|at| directory.listing.people[at].with_address_of(&row));

    let mut lost_addresses = vec![fold(&synced.first_email), fold(&row.email)];
    lost_addresses.retain(|address| matcher.is_anothers(address, at));
    let may_have_address = person.as_ref().is_some_and(|person| {
        let address = fold(&person.email);
        let is_available = address == fold(&row.email) || !taken.contains(&address);
        !address.is_empty() && is_available && matcher.by_address.hold_of(person, &address) != Hold::Shared
    });

    let has = |group: &Group| at.is_some_and(|at| group.people.contains(&at));
    let groups = (0..directory.groups.len()).filter(|group| has(&directory.groups[*group])).collect();
    let admin_group = directory.admin_membership(at);
    Account { id, row, is_linked, synced, person, may_have_address, lost_addresses, admin_group, groups }
}

/// An entry that lacks the attribute which had disabled it is enabled only if the server confirms that it is absent.
#[cluster::boxed]
async fn check_former_mark(reader: &mut Reader<'_>, account: &mut Account) -> Result<(), String> {
    if !account.row.deactivated {
        return Ok(());
    }
    let Some(person) = account.person.as_mut() else { return Ok(()) };
    let Some(attribute) = person.missing_mark(&account.synced.disabled_by) else { return Ok(()) };

    if !reader.confirms_absence(&person.dn, attribute).await? {
        person.unread = Some(attribute);
    }
    Ok(())
}
