//! Compares the standing that an archive gives an existing user with the one that they have here.
//!
//! An operator's import of a later archive takes access away from the accounts that an import has created. It grants
//! none, and it does not undo what was decided here. Each difference that remains is reported.

use super::placement::DERIVED_ID_CHARS;
use super::results::ImportedUsers;
use super::{Mode, commands};
use crate::AdminError;
use actors_access::{deactivation, roles};
use actors_context::Context;
use actors_model::access::Role;
use proto::code;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::{UserRow, WorkspaceRole};
use serde_json::{Value, json};

/// The actor and the route in the audit log.
const AUDITED_AS: (&str, &str) = ("import", "import");

/// An existing user, and their entry in an archive.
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
            return Ok(());
        }

        if self.entry["is_stranger"] == true {
            return Ok(());
        }
        let is_unassigned = row.role() == WorkspaceRole::Unknown && Role::of(&row) == Role::Member;
        if withdraws && is_unassigned && !row.bot && !row.deactivated && self.entry["is_restricted"] == true {
            self.make_guest().await?;
            result.made_guests.push(row.name);
        } else if let Some(difference) = self.difference(&row, withdraws) {
            result.counts.skip(difference);
        }
        Ok(())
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
