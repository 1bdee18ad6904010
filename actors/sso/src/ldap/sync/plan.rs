//! Decides whether a directory's answer can be believed, and what it means for each account. Pure.

use super::{Action, Size, Synced};
use crate::ldap::person::Person;
use actors_model::access::Role;
use proto::id::UserId;
use proto::v1::UserRow;
use std::collections::BTreeSet;

/// A loss is a sharp drop if it exceeds this percentage, and has at least [`DROP_PEOPLE_MIN`] people.
const DROP_PERCENT: usize = 25;
const DROP_PEOPLE_MIN: usize = 3;

/// Whether a person is in the group of administrators.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Membership {
    /// No such group is set.
    NoGroup,
    Inside,
    Outside,
    /// The group is missing or incomplete, and does not list them.
    Unknown,
}

/// An account, and what the directory says about it.
pub(super) struct Account {
    pub(super) id: UserId,
    pub(super) row: UserRow,
    /// False if this sync links it.
    pub(super) is_linked: bool,
    pub(super) synced: Synced,
    /// `None` if the entry is gone, or no longer matches the filter.
    pub(super) person: Option<Person>,
    /// Whether no other account or entry has the entry's address.
    pub(super) may_have_address: bool,
    /// The addresses that the account has or had, and that now belong to another entry alone. They are folded.
    pub(super) lost_addresses: Vec<String>,
    pub(super) admin_group: Membership,
    pub(super) groups: BTreeSet<usize>,
}

/// The changes to one account.
#[derive(Default)]
pub(super) struct Plan {
    pub(super) actions: Vec<Action>,
    /// The profile's new fields.
    pub(super) name: Option<String>,
    pub(super) email: Option<String>,
    /// The record after the actions.
    pub(super) synced: Synced,
    /// Whether the account is in the user groups of its entry.
    pub(super) joins_groups: bool,
}

fn is_sharp_drop(before: usize, lost: usize) -> bool {
    (lost >= DROP_PEOPLE_MIN && lost * 100 > before * DROP_PERCENT) || (lost > 1 && lost == before)
}

/// Returns the reason why an answer may be incomplete although the server has reported success.
pub(super) fn doubt(accounts: &[Account], before: Size, now: Size) -> Option<String> {
    let active = || accounts.iter().filter(|account| !account.row.deactivated);
    let linked = active().count();
    let leavers = active().filter(|account| account.present().is_none()).count();
    if now.people == 0 && leavers > 0 {
        Some("the directory returned nobody".to_owned())
    } else if is_sharp_drop(before.people, before.people.saturating_sub(now.people)) {
        Some(format!("the directory returned {} people, after {} the last time", now.people, before.people))
    } else if is_sharp_drop(linked, leavers) {
        Some(format!("{leavers} of {linked} linked accounts would be deactivated"))
    } else if now.referrals > before.referrals && active().any(|account| account.person.is_none()) {
        Some("people are missing, and the directory has a new referral to another server".to_owned())
    } else {
        None
    }
}

impl Account {
    fn present(&self) -> Option<&Person> {
        self.person.as_ref().filter(|person| !person.is_disabled())
    }

    pub(super) fn plan(&self) -> Plan {
        let row = &self.row;
        let role = Role::of(row);
        let mut plan = Plan { synced: self.synced.clone(), ..Plan::default() };
        if !self.is_linked {
            plan.actions.push(Action::Link);
        }

        let Some(person) = self.present() else {
            if !row.deactivated {
                plan.actions.push(Action::Deactivate);
                plan.synced.deactivated_since_us = Some(row.credentials_since_us);
            }
            if let Some(mark) = self.person.as_ref().and_then(|person| person.disabled_by) {
                mark.clone_into(&mut plan.synced.disabled_by);
            }
            return plan;
        };

        let is_enabled = person.unread.is_none();
        if row.deactivated {
            // A deactivation removes the second factor, so the directory alone must not bring an owner back.
            let is_by_sync = self.synced.deactivated_since_us == Some(row.credentials_since_us);
            if !is_enabled || !is_by_sync || role == Role::Owner {
                return plan;
            }
            plan.actions.push(Action::Reactivate);
        }
        plan.synced.deactivated_since_us = None;
        plan.synced.disabled_by.clear();
        plan.joins_groups = role != Role::Guest;

        self.plan_profile(person, &mut plan);
        self.plan_role(is_enabled, &mut plan);
        plan
    }

    fn plan_profile(&self, person: &Person, plan: &mut Plan) {
        let row = &self.row;
        if !person.name.is_empty() && person.name != self.synced.name {
            plan.synced.name.clone_from(&person.name);
            plan.name = Some(person.name.clone()).filter(|name| *name != row.real_name);
        }
        if self.may_have_address && person.email != self.synced.email {
            plan.synced.email.clone_from(&person.email);
            plan.email = Some(person.email.clone()).filter(|email| !email.eq_ignore_ascii_case(&row.email));
        }
        if plan.email.is_some() && plan.synced.first_email.is_empty() {
            plan.synced.first_email.clone_from(&row.email);
        }
        if plan.name.is_some() || plan.email.is_some() {
            plan.actions.push(Action::Update);
        }
    }

    fn plan_role(&self, is_enabled: bool, plan: &mut Plan) {
        let (is_admin, action) = match (Role::of(&self.row), self.admin_group) {
            (Role::Member, Membership::Inside) if is_enabled => (true, Some(Action::Promote)),
            (Role::Admin, Membership::Inside) => (true, None),
            (Role::Admin, Membership::Outside) if self.synced.is_admin => (false, Some(Action::Demote)),
            // A later sync must still know where the role came from.
            (Role::Admin, Membership::Unknown) => (self.synced.is_admin, None),
            _ => (false, None),
        };
        plan.synced.is_admin = is_admin;
        plan.actions.extend(action);
    }
}

#[cfg(test)]
mod tests {
    use super::is_sharp_drop;

    #[test]
    fn a_drop_is_sharp_if_it_takes_everyone_or_over_a_quarter() {
        for (before, lost, expected) in [
            (0, 0, false),
            (1, 1, false),
            (2, 2, true),
            (4, 2, false),
            (4, 3, true),
            (100, 25, false),
            (100, 26, true),
        ] {
            assert_eq!(is_sharp_drop(before, lost), expected, "{lost} of {before}");
        }
    }
}
