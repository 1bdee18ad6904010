//! Compares the standing that an archive gives an existing user with the one that they have here.
//!
//! An operator's import of a later archive takes access away from the accounts that an import has created, and moves
//! them to their new addresses. It grants no role, and it does not undo what was decided here. Each difference that
//! remains is reported.

use super::placement::DERIVED_ID_CHARS;
use super::results::ImportedUsers;
use super::{Mode, commands, execute_with_retry, users};
use crate::AdminError;
use actors_access::{deactivation, roles};
use actors_context::Context;
use actors_edge::edge_cache;
use actors_model::access::Role;
use actors_model::command::{Command, Operation};
use actors_notifications::account;
use proto::code;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::{UserRow, WorkspaceRole};
use serde_json::{Value, json};

/// The actor and the route in the audit log.
const AUDITED_AS: (&str, &str) = ("import", "import");

/// An existing user, and their entry in an archive.
#[derive(Clone, Copy)]
pub(super) struct Standing<'a> {
    pub(super) context: &'a Context,
    pub(super) workspace: &'a WorkspaceId,
    pub(super) id: &'a UserId,
    pub(super) entry: &'a Value,
    pub(super) mode: Mode,
}

impl Standing<'_> {
    pub(super) async fn compare(
        &self,
        args: &commands::Users,
        result: &mut ImportedUsers,
    ) -> Result<(), AdminError> {
        let row = self.context.store.user(self.workspace, self.id).await?;
        let Some(row) = row.filter(|row| !row.erased) else { return Ok(()) };
        let is_imported = self.entry["id"] == self.id.as_str() || self.id.as_str().len() == DERIVED_ID_CHARS;
        let withdraws = args.withdraws && is_imported;

        // This applies to a deactivated user too, who could otherwise be reactivated as a member.
        let is_stranger = self.entry["is_stranger"] == true;
        let is_unassigned = row.role() == WorkspaceRole::Unknown && Role::of(&row) == Role::Member;
        let becomes_guest =
            withdraws && is_unassigned && !is_stranger && !row.bot && self.entry["is_restricted"] == true;
        if becomes_guest {
            self.make_guest().await?;
            result.made_guests.push(row.name.clone());
        }

        // An export of this workspace has the addresses of its profiles, which administrators can set.
        if withdraws && !row.bot && self.entry["team_id"] != self.workspace.as_str() {
            Box::pin(self.follow_address(&row, result)).await?;
        }

        if self.entry["deleted"] == true {
            // Only a reactivation sets this time.
            let may_deactivate = withdraws && row.credentials_since_us == 0;
            if row.deactivated {
                // Nothing is left to do.
            } else if may_deactivate && self.deactivate().await? {
                result.deactivated.push(row.name);
            } else {
                result
                    .counts
                    .skip("deactivations: the user is deactivated in the archive, but stays active here");
                result.still_active.push(row.name);
            }
        } else if !is_stranger
            && !becomes_guest
            && let Some(difference) = self.difference(&row, withdraws)
        {
            result.counts.skip(difference);
            result.differing.push(row.name);
        }
        Ok(())
    }

    /// Moves an account to the archive's address. The next holder of its former one must get no sign-in link.
    async fn follow_address(&self, row: &UserRow, result: &mut ImportedUsers) -> Result<(), AdminError> {
        let Self { context, workspace, id, .. } = *self;
        let new = users::email(self.entry);
        let mail_to = account::address_if_intact(context, (workspace, id), row).await?.unwrap_or_default();
        if new.is_empty() || mail_to.text.is_empty() || mail_to.text.to_lowercase() == new {
            return Ok(());
        }

        let is_in_profile = row.email.to_lowercase() == new;
        let directory = edge_cache::current(context, workspace).await?;
        let is_taken =
            directory.read(|directory| directory.users_by_email(&new).iter().any(|(user, _)| *user != id));
        if is_taken || (mail_to.is_verified && !is_in_profile) {
            result.counts.skip(
                "addresses: the user has verified another one here, or another account has the new one",
            );
            result.differing.push(row.name.clone());
            return Ok(());
        }

        result.moved.push(row.name.clone());
        if self.mode == Mode::Check {
            return Ok(());
        }

        if mail_to.text == row.email {
            let fields = vec![("email".to_owned(), new.clone())];
            let change = Command::system("", Operation::ChangeUser { user: id.clone(), fields });
            execute_with_retry(context, &Context::workspace(workspace), change).await?;
        }
        // Email follows the profile, unless an administrator has ever changed that.
        let moved = UserRow { email: new.clone(), ..row.clone() };
        if account::address(context, (workspace, id), &moved).await?.text != new {
            account::mark_verified(context, (workspace, id), &new).await?;
        }
        self.audit("user.set_email", json!({ "user": id.as_str() })).await
    }

    /// Describes how an account differs from the entry of an active user. An administrator's import has no roles.
    fn difference(&self, row: &UserRow, has_roles: bool) -> Option<&'static str> {
        let role = Role::of(row);
        if row.deactivated {
            (self.entry["deleted"] == false)
                .then_some("reactivations: the user is active in the archive, but stays deactivated here")
        } else if self.entry["is_restricted"] == true && role != Role::Guest {
            Some("roles: the user is a guest in the archive, but keeps their role here")
        } else if self.entry["is_restricted"] == false && role == Role::Guest {
            Some("roles: the user is no guest in the archive, but stays one here")
        } else if has_roles && self.entry["is_admin"] == false && role == Role::Admin {
            Some("roles: the user is no administrator in the archive, but stays one here")
        } else {
            None
        }
    }

    /// Returns false for the last owner, who stays active.
    async fn deactivate(&self) -> Result<bool, AdminError> {
        if self.mode == Mode::Check {
            return Ok(true);
        }

        match deactivation::deactivate(self.context, self.workspace, self.id).await {
            Err(Refusal::Named(code::LAST_OWNER)) => return Ok(false),
            done => done?,
        }
        self.audit("user.deactivate", json!({ "user": self.id.as_str() })).await?;
        Ok(true)
    }

    async fn make_guest(&self) -> Result<(), AdminError> {
        if self.mode == Mode::Check {
            return Ok(());
        }

        roles::assign(self.context, self.workspace, None, self.id, Role::Guest).await?;
        self.audit("user.role", json!({ "user": self.id.as_str(), "role": Role::Guest.name() })).await
    }

    async fn audit(&self, verb: &str, args: Value) -> Result<(), AdminError> {
        Ok(actors_audit::record_as(self.context, self.workspace, AUDITED_AS, verb, args).await?)
    }
}
