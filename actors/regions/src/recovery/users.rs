//! Recovers changes of a user. An event holds the user's whole state, so each field is compared with the new home's.
//!
//! What takes access away is repeated. Every other difference is reported.

use super::commands::{Plan, send};
use super::decision::{Action, Decision, Restriction};
use super::tail::Tail;
use super::{Outcome, Recovery, Result, execute};
use actors_model::access::Role;
use actors_model::command::{Command, Operation};
use actors_model::workspace_log::profile::{CREDENTIALS_SINCE, DEACTIVATED, GUEST, LAST_OWNER, ROLE};
use actors_store::LogId;
use proto::code;
use proto::id::UserId;
use proto::v1::{Event, UserChanged, UserProfile, UserRow};

pub(super) fn decide(changed: &UserChanged) -> Decision<'_> {
    let (what, restriction) = match Role::from_wire(changed.role()) {
        _ if changed.erased => ("an erasure".into(), Restriction::Delete(Some(&changed.user))),
        Some(role) => (format!("the role {}", role.name()).into(), Restriction::ChangeUser(changed)),
        None => ("a deactivation, or the end of all tokens".into(), Restriction::ChangeUser(changed)),
    };
    Decision { action: Action::Restrict(restriction), what, is_minor: false }
}

/// Returns a profile without its status, which matters only at its time.
fn lasting(profile: Option<&UserProfile>) -> UserProfile {
    UserProfile {
        status_text: Default::default(),
        status_emoji: Default::default(),
        status_until_us: Default::default(),
        ..profile.cloned().unwrap_or_default()
    }
}

impl Tail<'_> {
    pub(super) async fn change_user(&self, event: &Event, changed: &UserChanged) -> Result<Plan> {
        // `remainder` compares the fields that grant nothing.
        let UserChanged {
            user,
            erased: _,
            real_name: _,
            display_name: _,
            deactivated,
            profile: _,
            email: _,
            guest,
            credentials_since_us,
            role: _,
            name: _,
        } = changed;
        let Some(row) = self.user(user).await? else {
            // The missing account has an entry of its own.
            let what = "a change of an account".to_owned();
            return Ok(Outcome::Lacking { reason: code::USER_NOT_FOUND, what, is_minor: true }.into());
        };

        let mut fields = Vec::new();
        let since = credentials_since_us.to_string();
        // A later time means that the new home has deactivated and reactivated the user.
        if *deactivated && !row.deactivated && row.credentials_since_us <= *credentials_since_us {
            fields.extend([(DEACTIVATED, "true"), (LAST_OWNER, "unassigned")]);
        }
        if *credentials_since_us > row.credentials_since_us {
            fields.push((CREDENTIALS_SINCE, since.as_str()));
        }

        if !self.is_role_superseded(event, user) && !self.is_role_contested(user) {
            match Role::from_wire(changed.role()) {
                Some(role) if role < Role::of(&row) => fields.push((ROLE, role.name())),
                None if *guest && !row.guest && !self.is_contested(event) => fields.push((GUEST, "true")),
                Some(_) | None => {}
            }
        }

        if fields.is_empty() {
            return Ok(self.remainder(event, changed, &row).unwrap_or(Outcome::Reported("no_effect")).into());
        }
        let fields = fields.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        Ok(send(event, Operation::ChangeUser { user: UserId::parse(user)?, fields }))
    }

    /// Ends what the user had before a recovered change, and reports the rest of that change.
    pub(super) async fn complete_user(&self, event: &Event, changed: &UserChanged) -> Result<Outcome> {
        let Recovery { context, workspace, .. } = *self.recovery;
        let Some(row) = self.user(&changed.user).await?.filter(|row| !row.erased) else {
            return Ok(Outcome::Recovered);
        };
        let user = UserId::parse(&changed.user)?;
        if row.deactivated {
            actors_access::deactivation::deactivate(context, workspace, &user).await?;
        } else if changed.credentials_since_us != 0 {
            // Open connections check their tokens on this event.
            let check = Command::system("", Operation::RevokeToken { hash: String::new() });
            execute(context, &LogId::of_user(workspace, &user), check).await?;
        }
        Ok(self.remainder(event, changed, &row).unwrap_or(Outcome::Recovered))
    }

    /// Returns the report of what the new home lacks of an event, unless a later orphaned event replaces that.
    fn remainder(&self, event: &Event, changed: &UserChanged, row: &UserRow) -> Option<Outcome> {
        let UserChanged {
            user,
            erased: _,
            real_name,
            display_name,
            deactivated,
            profile,
            email,
            guest,
            credentials_since_us,
            role: _,
            name,
        } = changed;

        let is_last = !self.is_superseded(event);
        let is_contested = self.is_contested(event);
        let reason = |otherwise| if is_contested { "conflict" } else { otherwise };

        let mut lacking: Vec<(&'static str, String)> = Vec::new();
        match Role::from_wire(changed.role()) {
            _ if self.is_role_superseded(event, user) => {}
            Some(role) if role != Role::of(row) => {
                let reason = if self.is_role_contested(user) { "conflict" } else { "grants_access" };
                lacking.push((reason, format!("the role {}", role.name())));
            }
            None if is_last && *guest != row.guest && !self.has_role_change(user) => {
                lacking.push((reason("grants_access"), "a change between guest and member".to_owned()));
            }
            Some(_) | None => {}
        }

        // Every reactivation sets this time. Without it, the event only predates a deactivation in the new home.
        let is_reactivation =
            row.deactivated && !deactivated && (!is_contested || *credentials_since_us != 0);
        for (differs, why, what) in [
            (is_last && is_reactivation, "grants_access", "a reactivation"),
            (is_last && *deactivated && !row.deactivated, "conflict", "a deactivation"),
            (is_last && profile.is_some() && *email != row.email, "not_repeatable", "an email address"),
            (!name.is_empty() && *name != row.name, "not_repeatable", "a new handle"),
        ] {
            if differs {
                lacking.push((reason(why), what.to_owned()));
            }
        }

        let is_minor = lacking.is_empty();
        let has_other_profile = (real_name, display_name) != (&row.real_name, &row.display_name)
            || (profile.is_some() && lasting(profile.as_ref()) != lasting(row.profile.as_ref()));
        if is_last && has_other_profile {
            lacking.push((reason("not_repeatable"), "a profile".to_owned()));
        }

        let (reasons, parts): (Vec<_>, Vec<_>) = lacking.into_iter().unzip();
        Some(Outcome::Lacking { reason: reasons.first().copied()?, what: parts.join(", "), is_minor })
    }
}
