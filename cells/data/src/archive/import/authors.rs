//! Decides which account has written the messages of each user of a Mattermost export. Pure.
//!
//! A message is found by its millisecond and one word, so several people's messages can fit. If the user's own message
//! has been deleted here, only other people's do. An account is therefore given to a user only if no one else can
//! have it.

use std::collections::{BTreeMap, BTreeSet};

/// An account's id for some of the export's users, by name.
pub(super) type Matches = BTreeMap<String, String>;
type AccountIds = BTreeSet<String>;

/// For each user's name, the accounts that fit each of their messages or signs.
#[derive(Default)]
pub(super) struct Evidence(BTreeMap<String, Vec<AccountIds>>);

/// Why the import must stop.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Doubt {
    TwoAccounts {
        user: String,
        accounts: [String; 2],
    },
    TwoUsers {
        users: [String; 2],
        account: String,
    },
    /// No message shows whether the user has been renamed, or has taken over the account's name or address.
    NoEvidence {
        user: String,
        account: String,
    },
    /// Only other people's accounts fit the user's messages, and an imported account has no user.
    NoAccount {
        user: String,
        unclaimed: String,
    },
}

impl Evidence {
    pub(super) fn add(&mut self, user: &str, accounts: AccountIds) {
        if !accounts.is_empty() {
            self.0.entry(user.to_owned()).or_default().push(accounts);
        }
    }

    /// Forgets what has not identified a user, if there is other evidence.
    pub(super) fn replace(&mut self, user: &str, accounts: AccountIds) {
        if !accounts.is_empty() {
            self.0.insert(user.to_owned(), vec![accounts]);
        }
    }

    pub(super) fn has(&self, user: &str) -> bool {
        self.0.contains_key(user)
    }

    /// Returns the account that has written each user's messages. `matches` has the accounts by address and name.
    /// An address or a name can pass to someone else, so it chooses among several accounts only for the `unchanged`
    /// users, whose account has both.
    pub(super) fn decide(&self, matches: &Matches, unchanged: &BTreeSet<String>) -> Result<Matches, Doubt> {
        let mut authors = Matches::new();

        // Each round settles some users, which takes their accounts from all others.
        loop {
            let open = self.open(&authors);
            let mut settled = matches.clone();
            settled.retain(|user, account| {
                let Some(accounts) = open.get(user) else { return false };
                accounts.contains(account) && (accounts.len() == 1 || unchanged.contains(user))
            });
            if settled.is_empty() {
                settled = sole_claims(&open)?;
            }

            if settled.is_empty() {
                return first_doubt(open).map_or(Ok(authors), Err);
            }
            authors.extend(settled);
        }
    }

    /// Returns the likely accounts of the users who are not among the `authors`, without the accounts of those.
    fn open(&self, authors: &Matches) -> BTreeMap<&String, AccountIds> {
        let taken: AccountIds = authors.values().cloned().collect();
        let mut open = BTreeMap::new();
        for (user, found) in self.0.iter().filter(|(user, _)| !authors.contains_key(*user)) {
            let free: Vec<AccountIds> =
                found.iter().map(|accounts| accounts - &taken).filter(|free| !free.is_empty()).collect();
            open.insert(user, likely(&free));
        }
        open
    }

    /// Fails if a user with old messages would get a new account, although one of the `imported` ones may be theirs.
    pub(super) fn require_accounts<'a>(
        &self,
        matches: &Matches,
        authors: &Matches,
        mut imported: impl Iterator<Item = &'a String>,
    ) -> Result<(), Doubt> {
        let written: BTreeSet<&String> = authors.values().collect();
        let mut placed: BTreeMap<&String, &String> =
            matches.iter().filter(|(_, account)| !written.contains(account)).collect();
        placed.extend(authors);

        let claimed: BTreeSet<&String> = placed.values().copied().collect();
        let user = self.0.keys().find(|user| !placed.contains_key(user));
        match (user, imported.find(|account| !claimed.contains(account))) {
            (Some(user), Some(account)) => {
                Err(Doubt::NoAccount { user: user.clone(), unclaimed: account.clone() })
            }
            _ => Ok(()),
        }
    }
}

/// Returns the accounts that fit a message alone. Without any, those that fit all messages, or else any of them.
fn likely(found: &[AccountIds]) -> AccountIds {
    let alone: AccountIds = found.iter().filter(|accounts| accounts.len() == 1).flatten().cloned().collect();
    if !alone.is_empty() {
        return alone;
    }

    let any: AccountIds = found.iter().flatten().cloned().collect();
    let fits_all = |account: &&String| found.iter().all(|accounts| accounts.contains(*account));
    let all: AccountIds = any.iter().filter(fits_all).cloned().collect();
    if all.is_empty() { any } else { all }
}

/// Returns the users who have exactly one account left. Fails if two have the same one.
fn sole_claims(open: &BTreeMap<&String, AccountIds>) -> Result<Matches, Doubt> {
    let mut owners = BTreeMap::<&String, &String>::new();
    for (user, accounts) in open.iter().filter(|(_, accounts)| accounts.len() == 1) {
        for account in accounts {
            if let Some(other) = owners.insert(account, user) {
                return Err(Doubt::TwoUsers {
                    users: [other.clone(), (*user).clone()],
                    account: account.clone(),
                });
            }
        }
    }
    Ok(owners.into_iter().map(|(account, user)| (user.clone(), account.clone())).collect())
}

fn first_doubt(open: BTreeMap<&String, AccountIds>) -> Option<Doubt> {
    open.into_iter().find_map(|(user, mut accounts)| {
        Some(Doubt::TwoAccounts {
            user: user.clone(),
            accounts: [accounts.pop_first()?, accounts.pop_first()?],
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEOPLE: usize = 3;
    const MILLISECONDS: usize = 2;

    /// Three people, who post alike in two milliseconds or not at all. Person `n` has the account `n`.
    #[derive(Debug)]
    struct History {
        /// A bit for each person and millisecond.
        posted: usize,
        deleted_here: usize,
        /// For each person, the account that has their present address.
        addresses: [Option<usize>; PEOPLE],
    }

    fn bit(person: usize, ms: usize) -> usize {
        1 << (person * MILLISECONDS + ms)
    }

    impl History {
        fn times(&self, person: usize) -> Vec<usize> {
            (0..MILLISECONDS).filter(|ms| self.posted & bit(person, *ms) != 0).collect()
        }

        fn stored_at(&self, ms: usize) -> AccountIds {
            let is_stored = |person: &usize| self.posted & !self.deleted_here & bit(*person, ms) != 0;
            (0..PEOPLE).filter(is_stored).map(|person| person.to_string()).collect()
        }

        /// Returns the account that each person would get, and whether they have any evidence.
        fn import(&self) -> Result<Vec<(Option<String>, bool)>, Doubt> {
            let names: Vec<String> = (0..PEOPLE).map(|person| person.to_string()).collect();
            let mut evidence = Evidence::default();
            let mut matches = Matches::new();
            for (person, name) in names.iter().enumerate() {
                self.times(person).into_iter().for_each(|ms| evidence.add(name, self.stored_at(ms)));
                matches.extend(self.addresses[person].map(|account| (name.clone(), account.to_string())));
            }

            let unchanged = names.iter().filter(|name| matches.get(*name) == Some(name)).cloned().collect();
            let authors = evidence.decide(&matches, &unchanged)?;
            evidence.require_accounts(&matches, &authors, names.iter())?;
            let account = |name: &String| authors.get(name).or(matches.get(name)).cloned();
            Ok(names.iter().map(|name| (account(name), evidence.has(name))).collect())
        }
    }

    #[test]
    fn renamed_authors_get_their_own_accounts_or_stop_the_import() {
        let mut stops = 0;
        let mut recognised = 0;
        let all_posts = 1 << (PEOPLE * MILLISECONDS);
        for posted in 0..all_posts {
            for deleted_here in (0..all_posts).filter(|deleted| deleted & !posted == 0) {
                for renamed in 0..1 << PEOPLE {
                    let addresses =
                        std::array::from_fn(|person| (renamed >> person & 1 == 0).then_some(person));
                    let history = History { posted, deleted_here, addresses };
                    let Ok(accounts) = history.import() else {
                        assert_ne!(renamed, 0, "{history:?}");
                        stops += 1;
                        continue;
                    };

                    for (person, (account, has_evidence)) in accounts.into_iter().enumerate() {
                        if has_evidence {
                            assert_eq!(account, Some(person.to_string()), "{history:?}");
                            recognised += usize::from(addresses[person].is_none());
                        }
                    }
                }
            }
        }
        assert!(stops > 0 && recognised > 0, "{stops} stops, {recognised} recognised");
    }

    #[test]
    fn a_shared_millisecond_does_not_confirm_an_address_that_has_passed() {
        let posted = bit(0, 0) | bit(1, 0) | bit(1, 1);
        let history = History { posted, deleted_here: 0, addresses: [None, Some(0), Some(2)] };

        let accounts: Vec<_> =
            history.import().unwrap().into_iter().filter_map(|(account, _)| account).collect();
        assert_eq!(accounts, ["0", "1", "2"]);
    }

    #[test]
    fn an_address_that_has_passed_between_people_with_like_messages_stops_the_import() {
        for first in [None, Some(1)] {
            let addresses = [first, Some(0), Some(2)];
            let history = History { posted: bit(0, 0) | bit(1, 0), deleted_here: 0, addresses };
            assert!(matches!(history.import(), Err(Doubt::TwoAccounts { .. })), "{history:?}");
        }
    }
}
