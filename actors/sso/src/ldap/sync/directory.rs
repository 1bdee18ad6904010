//! Reads a directory's people and groups for one sync.

use super::plan::Membership;
use crate::ldap::groups::{self, Filled, Group, Groups};
use crate::ldap::person::Person;
use crate::ldap::reader::{Listing, Reader};
use crate::ldap::settings::Settings;
use actors_model::names::fold;
use std::collections::BTreeMap;

pub(super) struct Directory {
    pub(super) listing: Listing,
    /// The position of each person in the listing, by the hash of their identity.
    pub(super) positions: BTreeMap<String, usize>,
    /// The groups that become user groups, without those that are missing.
    pub(super) groups: Vec<Group>,
    /// `None` if no such group is set.
    admins: Option<Group>,
    pub(super) filled: Filled,
    /// What could not be read of the groups.
    pub(super) gaps: Vec<String>,
}

fn positions(people: &[Person], issuer: &str) -> BTreeMap<String, usize> {
    people.iter().enumerate().map(|(at, person)| (person.identity(issuer).hash, at)).collect()
}

impl Directory {
    /// `expected` has the hashes of the active linked accounts.
    pub(super) async fn read(
        reader: &mut Reader<'_>,
        settings: &Settings,
        expected: &[&String],
        filled_before: Filled,
    ) -> Result<Self, String> {
        let mut listing = reader.list().await?;
        let found = positions(&listing.people, &settings.issuer);
        // Pages can skip an entry that moves between them, so a leaver must be missing twice.
        if expected.iter().any(|hash| !found.contains_key(*hash)) {
            let mut again = reader.list().await?.people;
            again.retain(|person| !found.contains_key(&person.identity(&settings.issuer).hash));
            listing.people.extend(again);
        }
        Box::pin(reader.find_hidden_marks(&mut listing.people)).await?;

        let mut known = Groups::new(&listing.people, filled_before);
        let mut groups: Vec<Group> = Vec::new();
        let mut gaps = Vec::new();
        for (at, dn) in settings.source.groups.iter().enumerate() {
            let mut group = known.read(reader, dn).await?;
            gaps.extend(group.gap.clone());
            if group.name.is_empty() {
                continue;
            }

            group.name = groups::distinct_name(&group.name, dn, &settings.source.groups[..at]);
            if groups.iter().any(|other| fold(&other.name) == fold(&group.name)) {
                gaps.push(format!("the group {dn:?} is left out, because another has its name; rename it"));
            } else {
                groups.push(group);
            }
        }

        let admins = match settings.source.admin_group.as_str() {
            "" => None,
            dn => Some(known.read(reader, dn).await?),
        };
        gaps.extend(admins.as_ref().and_then(|group| group.gap.clone()).filter(|gap| !gaps.contains(gap)));

        let filled = known.into_filled(!gaps.is_empty());
        let positions = positions(&listing.people, &settings.issuer);
        Ok(Self { listing, positions, groups, admins, filled, gaps })
    }

    /// Returns whether the person at this position is in the group of administrators.
    pub(super) fn admin_membership(&self, at: Option<usize>) -> Membership {
        match &self.admins {
            None => Membership::NoGroup,
            Some(group) if at.is_some_and(|at| group.people.contains(&at)) => Membership::Inside,
            Some(group) if group.gap.is_some() => Membership::Unknown,
            Some(_) => Membership::Outside,
        }
    }
}
