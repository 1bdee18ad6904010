//! Reads everything that a sync decides by, and changes nothing.

use super::plan::Account;
use super::{Size, synced};
use crate::decision::Decision;
use crate::ldap::groups::{Group, Groups};
use crate::ldap::person::Person;
use crate::ldap::reader::{Listing, Reader, SYNC_BYTES_MAX};
use crate::ldap::settings::Settings;
use crate::ldap::{Error, linking};
use crate::scim::Tenant;
use crate::{identities, people};
use actors_model::names::fold;
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct Snapshot {
    /// The accounts that are linked, or that this sync links.
    pub(super) accounts: Vec<Account>,
    /// The names of the user groups. [`Account::groups`] has positions in this list.
    pub(super) groups: Vec<String>,
    pub(super) size: Size,
    /// The handles of the active accounts that are not linked, and have the address of a disabled entry.
    pub(super) unlinked_leavers: Vec<String>,
}

struct Directory {
    listing: Listing,
    /// The position of each person in the listing, by the hash of their identity.
    positions: BTreeMap<String, usize>,
    groups: Vec<Group>,
    admins: Option<Group>,
}

fn positions(people: &[Person], issuer: &str) -> BTreeMap<String, usize> {
    people.iter().enumerate().map(|(at, person)| (person.identity(issuer).hash, at)).collect()
}

/// `expected` has the hashes of the active linked accounts.
async fn read_directory(
    tenant: Tenant<'_>,
    settings: &Settings,
    expected: &[&String],
) -> Result<Directory, String> {
    let mut reader = Reader::open(tenant.context, settings, SYNC_BYTES_MAX).await?;
    let mut listing = reader.list().await?;
    let found = positions(&listing.people, &settings.issuer);
    // Pages can skip an entry that moves between them, so a leaver must be missing twice.
    if expected.iter().any(|hash| !found.contains_key(*hash)) {
        let again = reader.list().await?.people.into_iter();
        listing
            .people
            .extend(again.filter(|person| !found.contains_key(&person.identity(&settings.issuer).hash)));
    }
    let mut known = Groups::new(&listing.people);
    let mut groups: Vec<Group> = Vec::new();
    for dn in &settings.source.groups {
        let group = known.read(&mut reader, dn).await?;
        match groups.iter_mut().find(|other| fold(&other.name) == fold(&group.name)) {
            _ if group.name.is_empty() => return Err(format!("the group {dn:?} has no cn")),
            Some(namesake) => namesake.people.extend(group.people),
            None => groups.push(group),
        }
    }
    let admins = match settings.source.admin_group.as_str() {
        "" => None,
        dn => Some(known.read(&mut reader, dn).await?),
    };
    Ok(Directory { positions: positions(&listing.people, &settings.issuer), listing, groups, admins })
}

/// Returns the position of the only person who has each address.
fn by_unique_address(people: &[Person]) -> BTreeMap<String, usize> {
    let mut only = BTreeMap::new();
    let mut shared = BTreeSet::from([String::new()]);
    for (at, person) in people.iter().enumerate() {
        for address in person.addresses.iter().collect::<BTreeSet<_>>() {
            if only.insert(address.clone(), at).is_some() {
                shared.insert(address.clone());
            }
        }
    }
    only.retain(|address, _| !shared.contains(address));
    only
}

pub(super) async fn read(tenant: Tenant<'_>, settings: &Settings) -> Result<Snapshot, Error> {
    // The accounts come first. Otherwise a newcomer who signs in meanwhile would be missing from the directory.
    let mut rows = tenant.context.all_users(tenant.workspace).await?;
    let links = identities::hashes(tenant, &settings.issuer).await?;
    let mut records = synced(tenant).all().await?;
    let taken: BTreeSet<String> = rows.iter().map(|(_, row)| fold(&row.email)).collect();
    rows.retain(|(_, row)| people::is_person(row));
    let active = rows.iter().filter(|(_, row)| !row.deactivated);
    let expected: Vec<&String> = active.filter_map(|(id, _)| links.get(id.as_str())).collect();
    let directory = Box::pin(read_directory(tenant, settings, &expected)).await.map_err(|why| {
        Error::Directory(format!("The sync changed nothing, because it cannot read the directory: {why}."))
    })?;
    let people = &directory.listing.people;
    let addresses = by_unique_address(people);
    let mut accounts = Vec::new();
    let mut unlinked_leavers = Vec::new();
    for (id, row) in rows {
        let link = links.get(id.as_str());
        let at = match link {
            Some(hash) => directory.positions.get(hash).copied(),
            None => {
                let Some(&at) = addresses.get(&fold(&row.email)).filter(|_| !row.deactivated) else {
                    continue;
                };
                let decision = Box::pin(linking::decide(tenant, settings, &people[at], true)).await?;
                if !matches!(decision, Decision::Link(user) if user == id) {
                    unlinked_leavers.extend(people[at].is_disabled.then_some(row.name));
                    continue;
                }
                Some(at)
            }
        };
        let has = |group: &Group| at.is_some_and(|at| group.people.contains(&at));
        let person = at.map(|at| people[at].clone());
        let address = person.as_ref().map(|person| fold(&person.email)).unwrap_or_default();
        let synced = records.remove(id.as_str()).filter(|_| link.is_some()).unwrap_or_default();
        let is_lost = |address: &String| addresses.get(address).is_some_and(|holder| Some(*holder) != at);
        accounts.push(Account {
            is_linked: link.is_some(),
            lost_addresses: [fold(&synced.first_email), fold(&row.email)]
                .into_iter()
                .filter(is_lost)
                .collect(),
            synced,
            may_have_address: addresses.contains_key(&address)
                && (address == fold(&row.email) || !taken.contains(&address)),
            is_in_admin_group: directory.admins.as_ref().map(has),
            groups: (0..directory.groups.len()).filter(|group| has(&directory.groups[*group])).collect(),
            person,
            id,
            row,
        });
    }
    let size = Size { people: people.len(), referrals: directory.listing.referrals };
    let groups = directory.groups.into_iter().map(|group| group.name).collect();
    Ok(Snapshot { accounts, groups, size, unlinked_leavers })
}
