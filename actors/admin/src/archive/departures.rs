//! Removes the members of a channel whom a later archive no longer lists, before its new messages arrive.
//!
//! Only a membership that came from an import ends in this way. If someone would stay, and read the new messages only
//! because of such a membership, the result says so and the channel takes no messages.

use super::commands::{Check, Step};
use super::local_changes::LocalChanges;
use super::{Mode, execute_with_retry, import_command, target};
use crate::command::{Definition, define};
use crate::{AdminError, arguments, define_commands, define_results, usage};
use actors_context::Context;
use actors_model::access::Role;
use actors_store::{LogId, READ_ROWS_MAX};
use proto::code;
use proto::id::UserId;
use proto::refusal::Refusal;
use proto::v1::event::Body;
use proto::v1::{ConversationKind, Left, MemberRow};

define_commands! {
    pub(crate) const COMMANDS for Context;

    Departures {
        verb: "archive.departures",
        right: Operate,
        effect: Batch,
        apply_takes: (Context),
        output: Departed,
    }
}

pub(crate) const CHECKS: &[Definition<Context>] = &[define::<Check<Departures>>()];

arguments! {
    /// One page of a channel's members whom the archive does not list for it.
    pub struct Departures {
        /// Workspace name or id.
        workspace: String,
        /// The channel's id in this installation.
        channel: String,
        /// Those who are users of the archive.
        #[arg(skip)]
        users: Vec<String>,
        /// The others. They can come from another source, so they stay in a public channel unless they are guests.
        #[arg(skip)]
        others: Vec<String>,
        /// Whether the archive's list is proof of their departure. Otherwise nobody is removed.
        #[arg(skip)]
        is_proof: bool,
    }
}

define_results! {
    /// The result of [`Departures`].
    struct Departed {
        /// The names of the removed members.
        names: Vec<String>,
        /// Whether a member stays who must not read the archive's new messages.
        has_unlisted_reader: bool,
    }
}

/// How someone became a member.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    Imported,
    /// They have joined, or were added, here.
    Local,
    /// They created the channel here, or the log no longer tells.
    Other,
}

impl Step for Departures {
    const CHECK_VERB: &'static str = "archive.check_departures";

    async fn check(self, context: &Context) -> Result<Departed, AdminError> {
        self.run_in(context, Mode::Check).await
    }
}

impl Departures {
    async fn apply(self, context: &Context) -> Result<Departed, AdminError> {
        self.run_in(context, Mode::Write).await
    }

    #[cluster::boxed]
    async fn run_in(self, context: &Context, mode: Mode) -> Result<Departed, AdminError> {
        if self.users.len() + self.others.len() > READ_ROWS_MAX {
            return usage(format!("users and others must have at most {READ_ROWS_MAX} ids"));
        }
        let (workspace, channel, log) = target(context, &self.workspace, &self.channel).await?;
        let row = context.store.conversation(&workspace, &channel).await?;
        let is_private =
            row.ok_or(Refusal::Named(code::CHANNEL_NOT_FOUND))?.kind() != ConversationKind::Public;
        let local = LocalChanges::read(context, &log).await?;

        let mut leavers = Vec::new();
        let mut has_unlisted_reader = false;
        for (at, id) in self.users.iter().chain(&self.others).enumerate() {
            let id = UserId::parse(id).map_err(|error| AdminError::Usage(error.to_string()))?;
            let Some(member) = context.store.member(&log, &id).await? else { continue };
            let user = context.store.user(&workspace, &id).await?.unwrap_or_default();

            let is_guest = Role::of(&user) == Role::Guest;
            let needs_membership = is_private || is_guest;
            let is_in_archive = at < self.users.len();
            match origin(context, &log, &local, &member, is_guest).await? {
                Origin::Imported if self.is_proof && (needs_membership || is_in_archive) => {
                    leavers.push((id, user.name));
                }
                Origin::Imported if needs_membership => has_unlisted_reader = true,
                Origin::Other if is_private => has_unlisted_reader = true,
                _ => {}
            }
        }

        if mode == Mode::Write && !leavers.is_empty() {
            // The log is about to end with an imported event again.
            local.record(context, &log).await?;
            for (user, _) in &leavers {
                let left = Body::Left(Left { user: user.to_string(), by: String::new() });
                execute_with_retry(context, &log, import_command(None, 0, 0, left)).await?;
            }
        }
        Ok(Departed { names: leavers.into_iter().map(|(_, name)| name).collect(), has_unlisted_reader })
    }
}

/// Returns whether a member was added here, after the creation. That proves that no archive has listed them.
pub(super) fn was_invited(member: &MemberRow) -> bool {
    !member.inviter.is_empty() && member.seq > 1
}

async fn origin(
    context: &Context,
    log: &LogId,
    local: &LocalChanges,
    member: &MemberRow,
    is_guest: bool,
) -> Result<Origin, AdminError> {
    if was_invited(member) {
        return Ok(Origin::Local);
    }
    if !local.exist() {
        return Ok(Origin::Imported);
    }

    // Retention drops old events. A guest cannot join, so one without an inviter was imported.
    let page = context.store.log(log, member.seq.saturating_sub(1), 1).await?;
    let joined = page.events.iter().find(|event| event.seq == member.seq);
    Ok(match joined {
        Some(event) if event.past => Origin::Imported,
        Some(event) if event.seq > 1 => Origin::Local,
        None if is_guest => Origin::Imported,
        _ => Origin::Other,
    })
}
