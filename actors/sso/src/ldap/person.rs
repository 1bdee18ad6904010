//! What an entry says about a person. Pure.

use super::client::Entry;
use super::settings::Schema;
use crate::claims::Claims;
use crate::identities::Identity;
use crate::people;
use actors_model::names::fold;
use actors_model::workspace_log::profile;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use proto::ts::{DAY_US, Micros};
use proto::v1::UserRow;
use std::collections::BTreeSet;

/// The attributes that are read beside those of the [`Schema`] and the [`MARKS`]. A server ignores the ones that it
/// does not know.
pub(super) const FURTHER_ATTRIBUTES: [&str; 7] =
    ["cn", "givenName", "sn", "primaryGroupID", "gidNumber", PRINCIPAL_NAME, PROXY_ADDRESSES];
/// The attributes that can disable an entry.
pub(super) const MARKS: [&str; 5] = [FLAGS, EXPIRY, LOCKS[0].0, LOCKS[1].0, SHADOW_EXPIRY];
/// The locks of OpenLDAP and of 389 Directory Server, each with its OID.
pub(super) const LOCKS: [(&str, &str); 2] =
    [("pwdAccountLockedTime", "1.3.6.1.4.1.42.2.27.8.1.17"), ("nsAccountLock", "2.16.840.1.113730.3.1.610")];
pub(super) const SHADOW_EXPIRY: &str = "shadowExpire";
/// Every user of Active Directory has these two, so one that is missing is hidden from the bind account.
pub(super) const FLAGS: &str = "userAccountControl";
pub(super) const EXPIRY: &str = "accountExpires";
/// Active Directory's further name for signing in. Without Exchange, it is often a person's only address.
pub(super) const PRINCIPAL_NAME: &str = "userPrincipalName";
/// Exchange's further addresses, each after [`SMTP_PREFIX`].
pub(super) const PROXY_ADDRESSES: &str = "proxyAddresses";
pub(super) const SMTP_PREFIX: &str = "smtp:";
/// Maximum number of an entry's addresses that are used.
const ADDRESSES_MAX: usize = 100;
/// The flag of a disabled account in Active Directory's `userAccountControl`.
const ACCOUNT_DISABLED: i64 = 2;
/// The time from 1601, at which Active Directory's times start, to 1970.
const WINDOWS_EPOCH_US: u64 = 11_644_473_600_000_000;
/// The value of `pwdAccountLockedTime` with which an administrator locks an account. Wrong passwords set other values.
const LOCKED_FOR_GOOD: &str = "000001010000Z";

#[derive(Clone, Default)]
pub(super) struct Person {
    pub(super) dn: String,
    /// The immutable id, in base 64 because `objectGUID` is binary.
    pub(super) id: String,
    pub(super) login: String,
    /// Empty unless it is a valid full name.
    pub(super) name: String,
    /// Empty unless it is a valid address.
    pub(super) email: String,
    /// All of the entry's addresses, folded. The values of the email attribute come first.
    pub(super) addresses: Vec<String>,
    /// The number of those values.
    pub(super) email_count: usize,
    /// The [`MARKS`] that the entry shows, whatever their values are.
    pub(super) marks: Vec<&'static str>,
    /// The first of them that disables it.
    pub(super) disabled_by: Option<&'static str>,
    /// One that cannot be read, so that the entry is not known to be enabled.
    pub(super) unread: Option<&'static str>,
    /// A group does not list the people whose primary group it is. This is its `primaryGroupToken` in Active Directory.
    pub(super) primary_group: String,
    /// The same for its `gidNumber` (RFC 2307).
    pub(super) posix_group: String,
}

/// Returns a sentence for each attribute that cannot be read of some of these people, with the remedy.
pub(super) fn unread_attributes<'a>(people: impl Iterator<Item = &'a Person>) -> Vec<String> {
    let unread: BTreeSet<&str> = people.filter_map(|person| person.unread).collect();
    let describe = |attribute: &str| {
        let remedy = match attribute {
            FLAGS => "Grant it \"Read account restrictions\" on the users",
            EXPIRY => {
                "Use port 636 instead of the global catalog's 3268 or 3269, and grant it \"Read account restrictions\" \
                 on the users"
            }
            _ => "Let it read and search that attribute",
        };
        format!(
            "the bind account cannot read {attribute} of some people, so leavers among them stay active, and none of \
             them is reactivated or promoted. {remedy}"
        )
    };
    unread.into_iter().map(describe).collect()
}

/// Returns the full name. Many directories have the name for signing in as `cn`.
fn full_name(entry: &Entry, schema: &Schema) -> String {
    let login = fold(entry.text(&schema.login));
    let given_name = entry.text("givenName");
    let joined =
        if given_name.is_empty() { String::new() } else { format!("{given_name} {}", entry.text("sn")) };

    let is_name = |name: &&str| !name.is_empty() && fold(name) != login && profile::is_valid_real_name(name);
    [entry.text(&schema.name), entry.text("cn"), joined.trim()]
        .into_iter()
        .find(is_name)
        .unwrap_or_default()
        .to_owned()
}

impl Person {
    /// `required` has the marks that every entry of the directory has.
    pub(super) fn of(
        entry: &Entry,
        schema: &Schema,
        required: &[&'static str],
        now_us: Micros,
    ) -> Result<Self, String> {
        let id = entry.values(&schema.id).first().filter(|id| !id.is_empty());
        let id = id.ok_or_else(|| {
            format!("an entry has no {}; let the bind account read it, or set the id attribute", schema.id)
        })?;

        let mut addresses = Vec::new();
        add_addresses(&mut addresses, entry.texts(&schema.email).map(fold));
        let email_count = addresses.len();
        add_addresses(&mut addresses, entry.texts(PRINCIPAL_NAME).map(fold));
        let proxies = entry.texts(PROXY_ADDRESSES).map(fold);
        add_addresses(
            &mut addresses,
            proxies.filter_map(|proxy| Some(proxy.strip_prefix(SMTP_PREFIX)?.to_owned())),
        );

        let email = entry.texts(&schema.email).find(|address| people::is_address(address));
        let marks: Vec<_> = MARKS.into_iter().filter(|mark| !entry.values(mark).is_empty()).collect();
        Ok(Self {
            dn: entry.dn.clone(),
            id: STANDARD.encode(id),
            login: entry.text(&schema.login).to_owned(),
            name: full_name(entry, schema),
            email: email.unwrap_or_default().to_owned(),
            addresses,
            email_count,
            disabled_by: marks.iter().copied().find(|mark| disables(mark, entry.text(mark), now_us)),
            unread: required.iter().copied().find(|mark| !marks.contains(mark)),
            marks,
            primary_group: entry.text("primaryGroupID").to_owned(),
            posix_group: entry.text("gidNumber").to_owned(),
        })
    }

    pub(super) fn is_disabled(&self) -> bool {
        self.disabled_by.is_some()
    }

    /// Returns the mark of this name, if the entry is not disabled and does not show it.
    pub(super) fn missing_mark(&self, name: &str) -> Option<&'static str> {
        MARKS.into_iter().find(|mark| *mark == name && !self.marks.contains(mark) && !self.is_disabled())
    }

    /// Returns the handle that a new account would get if it is free, folded.
    pub(super) fn handle(&self) -> String {
        people::handle(&self.login, |_| true)
    }

    pub(super) fn raw_id(&self) -> Vec<u8> {
        STANDARD.decode(&self.id).unwrap_or_default()
    }

    /// Returns the person with an account's address as their own, if the entry has it. Its values have no order.
    pub(super) fn with_address_of(&self, row: &UserRow) -> Self {
        let is_own = self.addresses[..self.email_count].contains(&fold(&row.email));
        Self { email: if is_own { row.email.clone() } else { self.email.clone() }, ..self.clone() }
    }

    pub(super) fn identity(&self, issuer: &str) -> Identity {
        Identity::new(issuer, &self.id)
    }

    /// People can often edit their own address, so it counts as verified only if no other entry has it.
    pub(super) fn claims(&self, is_address_unique: bool) -> Claims {
        Claims {
            subject: self.id.clone(),
            object_id: String::new(),
            email: self.email.clone(),
            is_verified: is_address_unique,
            user_name: self.login.clone(),
            principal_name: String::new(),
            name: self.name.clone(),
        }
    }
}

fn add_addresses(addresses: &mut Vec<String>, more: impl Iterator<Item = String>) {
    for address in more {
        if addresses.len() < ADDRESSES_MAX && people::is_address(&address) && !addresses.contains(&address) {
            addresses.push(address);
        }
    }
}

/// A lockout after wrong passwords does not count, because anyone can cause one.
fn disables(mark: &str, value: &str, now_us: Micros) -> bool {
    match mark {
        FLAGS => value.parse::<i64>().is_ok_and(|flags| flags & ACCOUNT_DISABLED != 0),
        // The unit is 100 ns. Both 0 and the largest value mean never.
        EXPIRY => value.parse::<u64>().is_ok_and(|time| time != 0 && time / 10 <= now_us + WINDOWS_EPOCH_US),
        SHADOW_EXPIRY => value.parse().is_ok_and(|day: u64| (1..=now_us / DAY_US).contains(&day)),
        "pwdAccountLockedTime" => value == LOCKED_FOR_GOOD,
        _ => value.eq_ignore_ascii_case("true"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_administrators_mark_or_an_expiry_disables_an_entry() {
        for (attribute, value, expected) in [
            (FLAGS, "514", true),
            (FLAGS, "66048", false),
            (EXPIRY, "0", false),
            (EXPIRY, "9223372036854775807", false),
            (EXPIRY, "132000000000000000", true),
            ("pwdAccountLockedTime", "000001010000Z", true),
            ("pwdAccountLockedTime", "20260101000000Z", false),
            ("nsAccountLock", "TRUE", true),
            ("shadowExpire", "1", true),
            ("shadowExpire", "-1", false),
            ("shadowExpire", "99999", false),
        ] {
            assert_eq!(disables(attribute, value, 1_800_000_000_000_000), expected, "{attribute}: {value}");
        }
    }
}
