//! Decides changes to a user. The workspace's log orders them and holds every role, so of two owners who remove each
//! other at the same time, only the first succeeds.

use super::{WorkspaceLog, profile};
use crate::access::{Actor, InWorkspace, Role, Verdict};
use crate::command::Command;
use proto::code;
use proto::id::UserId;
use proto::refusal::Refusal;
use proto::v1::{UserChanged, UserRow, WorkspaceRole};

impl WorkspaceLog {
    /// Returns the event that applies the fields, or `None` if nothing changes.
    pub(super) fn change_user(
        &self,
        command: &Command,
        user: &UserId,
        fields: &[(String, String)],
    ) -> Result<Option<UserChanged>, Refusal> {
        let row = self.users.get(user).ok_or(Refusal::Named(code::USER_NOT_FOUND))?;
        let next = profile::with_fields(row, fields).map_err(Refusal::Named)?;
        if let Some(sender) = &command.sender {
            self.check_sender(sender, user, row, &next)?;
        }

        let assigns_role = next.role != row.role;
        if assigns_role && row.bot {
            return Err(Refusal::Named(code::USER_IS_BOT));
        }
        if fields.iter().any(|(name, _)| name == profile::ROLE) && Role::of(&next) == Role::Owner {
            Actor::of(&next).may(InWorkspace::BeAdded)?;
        }
        let is_exempt = command.sender.is_none() && lifts_owner_guard(fields, row);
        if is_active_owner(row) && !is_active_owner(&next) && !is_exempt && !self.has_owner_besides(user) {
            return Err(Refusal::Named(code::LAST_OWNER));
        }

        if next.name.to_lowercase() != row.name.to_lowercase() {
            self.check_user_name(&next.name, "").map_err(Refusal::Named)?;
        }
        if !next.email.is_empty()
            && self.emails.get(&next.email.to_lowercase()).is_some_and(|owner| owner != user)
        {
            return Err(Refusal::Named(code::EMAIL_TAKEN));
        }

        let role = if assigns_role { next.role } else { WorkspaceRole::Unknown.into() };
        let name = if next.name == row.name { String::new() } else { next.name.clone() };
        Ok((next != *row).then(|| UserChanged { role, name, ..profile::event(user.to_string(), next) }))
    }

    /// Users change their own profiles. Any other change needs the right to manage the user.
    fn check_sender(&self, sender: &UserId, user: &UserId, row: &UserRow, next: &UserRow) -> Verdict {
        let access =
            |row: &UserRow| (row.deactivated, row.guest, row.admin, row.role, row.credentials_since_us);
        if sender == user && access(next) == access(row) && next.email == row.email && next.name == row.name {
            return Ok(());
        }
        let actor = self.users.get(sender).map_or(Actor::GUEST, Actor::of);
        actor.may_manage(Actor::of(row)).and(actor.may_assign(Role::of(next)))
    }

    fn has_owner_besides(&self, user: &UserId) -> bool {
        self.users.iter().any(|(other, row)| other != user && is_active_owner(row))
    }
}

fn is_active_owner(row: &UserRow) -> bool {
    Actor::of(row).may(InWorkspace::Own).is_ok()
}

fn lifts_owner_guard(fields: &[(String, String)], row: &UserRow) -> bool {
    let applies =
        |value: &str| value == "any" || (value == "unassigned" && row.role() == WorkspaceRole::Unknown);
    fields.iter().any(|(name, value)| name == profile::LAST_OWNER && applies(value))
}

/// Returns the event for an imported profile. A repeated import must not undo a deactivation, which would revive the
/// user's tokens. No import changes the standing of an administrator, or of a user with an assigned role.
pub(super) fn imported(row: &UserRow, changed: &UserChanged) -> UserChanged {
    let mut changed = UserChanged { name: String::new(), ..changed.clone() };
    changed.deactivated |= row.deactivated;
    if row.admin || row.role() != WorkspaceRole::Unknown {
        changed.deactivated = row.deactivated;
        changed.guest = row.guest;
        changed.set_role(WorkspaceRole::Unknown);
    }
    changed
}
