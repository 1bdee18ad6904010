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
use proto::ts::Micros;

/// The attributes that are read beside those of the [`Schema`]. A server ignores the ones that it does not know.
pub(super) const FURTHER_ATTRIBUTES: [&str; 7] = [
    "cn",
    "userAccountControl",
    "accountExpires",
    "pwdAccountLockedTime",
    "nsAccountLock",
    "shadowExpire",
    "primaryGroupID",
];
/// The flag of a disabled account in Active Directory's `userAccountControl`.
const ACCOUNT_DISABLED: i64 = 2;
/// The time from 1601, at which Active Directory's times start, to 1970.
const WINDOWS_EPOCH_US: u64 = 11_644_473_600_000_000;
/// The unit of `shadowExpire`, which counts from 1970.
const DAY_US: u64 = 86_400_000_000;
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
    /// All of the entry's addresses, folded.
    pub(super) addresses: Vec<String>,
    pub(super) is_disabled: bool,
    /// Active Directory does not list a person among the members of this group.
    pub(super) primary_group: String,
}

impl Person {
    pub(super) fn of(entry: &Entry, schema: &Schema, now_us: Micros) -> Result<Self, String> {
        let id = entry.values(&schema.id).first().filter(|id| !id.is_empty());
        let id = id.ok_or_else(|| {
            format!("an entry has no {}; let the bind account read it, or set the id attribute", schema.id)
        })?;
        let names = [entry.text(&schema.name), entry.text("cn")];
        let name = names.into_iter().find(|name| !name.is_empty() && profile::is_valid_real_name(name));
        let email = entry.texts(&schema.email).find(|address| people::is_address(address));
        Ok(Self {
            dn: entry.dn.clone(),
            id: STANDARD.encode(id),
            login: entry.text(&schema.login).to_owned(),
            name: name.unwrap_or_default().to_owned(),
            email: email.unwrap_or_default().to_owned(),
            addresses: entry.texts(&schema.email).map(fold).collect(),
            is_disabled: is_disabled(entry, now_us),
            primary_group: entry.text("primaryGroupID").to_owned(),
        })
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

/// A lockout after wrong passwords does not count, because anyone can cause one.
fn is_disabled(entry: &Entry, now_us: Micros) -> bool {
    let flags: i64 = entry.text("userAccountControl").parse().unwrap_or_default();
    // The unit is 100 ns. Both 0 and the largest value mean never.
    let expires: u64 = entry.text("accountExpires").parse().unwrap_or_default();
    let expiry_day: u64 = entry.text("shadowExpire").parse().unwrap_or_default();
    flags & ACCOUNT_DISABLED != 0
        || (1..=now_us / DAY_US).contains(&expiry_day)
        || (expires != 0 && expires / 10 <= now_us + WINDOWS_EPOCH_US)
        || entry.text("pwdAccountLockedTime") == LOCKED_FOR_GOOD
        || entry.text("nsAccountLock").eq_ignore_ascii_case("true")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_administrators_mark_or_an_expiry_disables_an_entry() {
        for (attribute, value, expected) in [
            ("useraccountcontrol", "514", true),
            ("useraccountcontrol", "66048", false),
            ("accountexpires", "0", false),
            ("accountexpires", "9223372036854775807", false),
            ("accountexpires", "132000000000000000", true),
            ("pwdaccountlockedtime", "000001010000Z", true),
            ("pwdaccountlockedtime", "20260101000000Z", false),
            ("nsaccountlock", "TRUE", true),
            ("shadowexpire", "1", true),
            ("shadowexpire", "-1", false),
            ("shadowexpire", "99999", false),
        ] {
            let entry =
                Entry { dn: String::new(), attributes: [(attribute.into(), vec![value.into()])].into() };
            assert_eq!(is_disabled(&entry, 1_800_000_000_000_000), expected, "{attribute}: {value}");
        }
    }
}
