//! Reads the members of groups, including those of nested groups. It needs no `memberOf`, which OpenLDAP lacks by
//! default.

use super::client::Entry;
use super::names::dn_key;
use super::person::Person;
use super::reader::Reader;
use actors_model::names::fold;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of searches for groups in one sync. A member who is not among the people costs one.
const SEARCHES_MAX: usize = 50_000;
/// Maximum length of a group's name, in characters.
const NAME_CHARS_MAX: usize = 80;
const GROUP_FILTER: &str = "(|(objectClass=groupOfNames)(objectClass=groupOfUniqueNames)\
                            (objectClass=posixGroup)(objectClass=group))";
const ATTRIBUTES: [&str; 5] = ["cn", "member", "uniqueMember", "memberUid", "primaryGroupToken"];
/// Active Directory returns the members of a large group in parts, under names such as `member;range=0-1499`.
const RANGE_PREFIX: &str = "member;range=";

/// A group without its nested groups' members. People are given by their positions in the listing.
#[derive(Default)]
struct Direct {
    name: String,
    people: BTreeSet<usize>,
    /// The DNs of the other members, which may be groups.
    others: Vec<String>,
}

/// A group with all its members.
pub(super) struct Group {
    pub(super) name: String,
    /// The positions of its people in the listing.
    pub(super) people: BTreeSet<usize>,
}

pub(super) struct Groups<'a> {
    people: &'a [Person],
    by_dn: BTreeMap<Vec<String>, usize>,
    by_login: BTreeMap<String, usize>,
    /// The entries that have been read. `None` is one that is no group.
    known: BTreeMap<Vec<String>, Option<Direct>>,
    searches: usize,
}

/// Checks that a group exists.
pub(super) async fn probe(reader: &mut Reader<'_>, dn: &str) -> Result<(), String> {
    reader.entry(dn, GROUP_FILTER, &["cn"]).await?.map(drop).ok_or_else(|| missing(dn))
}

fn missing(dn: &str) -> String {
    format!("there is no group {dn:?}; correct it in the settings")
}

/// Returns the attribute that has a part of the members, and the position at which the next part starts.
fn range(entry: &Entry) -> Result<Option<(&str, Option<u32>)>, String> {
    let Some(name) = entry.attributes.keys().find(|name| name.starts_with(RANGE_PREFIX)) else {
        return Ok(None);
    };
    let next = match name.rsplit('-').next().unwrap_or_default() {
        "*" => None,
        last => Some(
            last.parse::<u32>().map_err(|_| "a group's range of members is malformed")?.saturating_add(1),
        ),
    };
    Ok(Some((name, next)))
}

impl<'a> Groups<'a> {
    pub(super) fn new(people: &'a [Person]) -> Self {
        Self {
            people,
            by_dn: people.iter().enumerate().map(|(at, person)| (dn_key(&person.dn), at)).collect(),
            by_login: people.iter().enumerate().map(|(at, person)| (fold(&person.login), at)).collect(),
            known: BTreeMap::new(),
            searches: 0,
        }
    }

    /// Reads a group. Groups may contain each other.
    pub(super) async fn read(&mut self, reader: &mut Reader<'_>, dn: &str) -> Result<Group, String> {
        let mut people = BTreeSet::new();
        let mut seen = BTreeSet::new();
        let mut waiting = vec![dn.to_owned()];
        while let Some(next) = waiting.pop() {
            let key = dn_key(&next);
            if !seen.insert(key.clone()) {
                continue;
            }
            if !self.known.contains_key(&key) {
                let direct = Box::pin(self.read_direct(reader, &next)).await?;
                self.known.insert(key.clone(), direct);
            }
            if let Some(direct) = &self.known[&key] {
                people.extend(&direct.people);
                waiting.extend(direct.others.iter().cloned());
            }
        }
        let top = self.known[&dn_key(dn)].as_ref().ok_or_else(|| missing(dn))?;
        Ok(Group { name: top.name.clone(), people })
    }

    async fn search(
        &mut self,
        reader: &mut Reader<'_>,
        dn: &str,
        attributes: &[&str],
    ) -> Result<Option<Entry>, String> {
        self.searches += 1;
        if self.searches > SEARCHES_MAX {
            return Err(format!("the groups need more than {SEARCHES_MAX} searches; choose smaller ones"));
        }
        reader.entry(dn, GROUP_FILTER, attributes).await
    }

    async fn read_direct(&mut self, reader: &mut Reader<'_>, dn: &str) -> Result<Option<Direct>, String> {
        let Some(mut entry) = self.search(reader, dn, &ATTRIBUTES).await? else { return Ok(None) };
        let name = entry.text("cn").chars().filter(|c| !c.is_control()).take(NAME_CHARS_MAX).collect();
        let mut direct = Direct { name, ..Direct::default() };
        self.add_members(&mut direct, &entry, "member");
        self.add_members(&mut direct, &entry, "uniqueMember");
        direct.people.extend(entry.texts("memberUid").filter_map(|login| self.by_login.get(&fold(login))));
        let token = entry.text("primaryGroupToken");
        if !token.is_empty() {
            direct.people.extend((0..self.people.len()).filter(|at| self.people[*at].primary_group == token));
        }
        while let Some((attribute, next)) = range(&entry)? {
            self.add_members(&mut direct, &entry, attribute);
            let Some(next) = next else { break };
            let rest = self.search(reader, dn, &[&format!("{RANGE_PREFIX}{next}-*")]).await?;
            let has_range = |rest: &Entry| matches!(range(rest), Ok(Some(_)));
            entry = rest.filter(has_range).ok_or("the server returned only a part of a group's members")?;
        }
        Ok(Some(direct))
    }

    fn add_members(&self, direct: &mut Direct, entry: &Entry, attribute: &str) {
        for dn in entry.texts(attribute).filter(|dn| !dn.is_empty()) {
            match self.by_dn.get(&dn_key(dn)) {
                Some(at) => direct.people.extend([*at]),
                None => direct.others.push(dn.to_owned()),
            }
        }
    }
}
