//! Finds out whether other entries have a person's address. People can often edit their own, so only an address that
//! nobody else has proves anything.

use super::person::Person;
use futures::future::{BoxFuture, ready};
use std::collections::BTreeMap;

/// Who else has an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Hold {
    Sole,
    /// Only disabled entries, such as the person's own earlier one.
    BesideDisabled,
    Shared,
}

impl Hold {
    pub(super) fn among<'a>(person: &Person, holders: impl Iterator<Item = &'a Person>) -> Self {
        let others: Vec<&Person> = holders.filter(|holder| holder.id != person.id).collect();
        if others.is_empty() {
            Self::Sole
        } else if others.iter().all(|other| other.is_disabled()) {
            Self::BesideDisabled
        } else {
            Self::Shared
        }
    }
}

/// A directory, or its listing.
pub(super) trait Holders: Send {
    /// Returns who else has an address, which is folded.
    fn hold<'a>(&'a mut self, person: &'a Person, address: &'a str) -> BoxFuture<'a, Result<Hold, String>>;
}

/// The people of a listing, by address.
pub(super) struct ByAddress<'a> {
    people: &'a [Person],
    positions: BTreeMap<&'a str, Vec<usize>>,
}

impl<'a> ByAddress<'a> {
    pub(super) fn new(people: &'a [Person]) -> Self {
        let mut positions = BTreeMap::<_, Vec<_>>::new();
        for (at, person) in people.iter().enumerate() {
            for address in &person.addresses {
                positions.entry(address.as_str()).or_default().push(at);
            }
        }
        Self { people, positions }
    }

    /// Returns the positions of the people who have an address.
    pub(super) fn positions(&self, address: &str) -> &[usize] {
        self.positions.get(address).map_or(&[], Vec::as_slice)
    }

    pub(super) fn hold_of(&self, person: &Person, address: &str) -> Hold {
        Hold::among(person, self.positions(address).iter().map(|at| &self.people[*at]))
    }
}

impl Holders for ByAddress<'_> {
    fn hold<'a>(&'a mut self, person: &'a Person, address: &'a str) -> BoxFuture<'a, Result<Hold, String>> {
        Box::pin(ready(Ok(self.hold_of(person, address))))
    }
}
