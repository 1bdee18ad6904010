//! Decides who may do what, from the fold of the logs and the table.

use super::Client;
use super::facts::State;
use super::scene::Scene;
use super::table::Row;
use super::transport::Outcome;
use crate::invariants::{access_rules, availability, refusal_not_applied};
use crate::world::report::Checked;
use actors_store::LogId;
use proto::id::ChannelId;
use proto::v1::event::Body;
use proto::v1::{ConversationKind, Event, ItemDropped, ItemKept, WorkspaceRole};
use std::time::Duration;

/// The refusals that deny a right. Others, such as `already_reacted`, are about the state of an object.
const DENIALS: [&str; 12] = [
    "account_inactive",
    "cant_delete_file",
    "cant_delete_message",
    "cant_update_message",
    "channel_not_found",
    "file_not_found",
    "not_admin",
    "not_allowed",
    "not_in_channel",
    "not_owner",
    "restricted_action",
    "user_is_restricted",
];

pub(super) fn is_public(state: &State, channel: &str) -> bool {
    state
        .channels
        .get(channel)
        .is_some_and(|found| found.kind == ConversationKind::Public && !found.is_deleted)
}

/// Returns the table's name for a user's relation to a workspace and one of its channels.
pub(super) fn kind(state: &State, workspace: &str, channel: &str, id: &str) -> &'static str {
    let Some(user) = state.users.get(id) else { return "stranger" };
    let channel = state.channels.get(channel).filter(|channel| !channel.is_deleted);
    let (inside, outside) = match user.role {
        _ if user.is_deactivated || state.deleted_workspaces.contains(&user.workspace) => {
            return "deactivated";
        }
        _ if user.workspace != workspace => return "foreigner",
        _ if user.is_bot => ("bot", "outside_bot"),
        WorkspaceRole::Guest => ("guest", "outside_guest"),
        WorkspaceRole::Admin | WorkspaceRole::Owner => ("admin", "outside_admin"),
        _ if channel.is_some_and(|channel| channel.former_members.contains(id)) => ("member", "removed"),
        _ => ("member", "nonmember"),
    };
    if channel.is_some_and(|channel| channel.members.contains(id)) { inside } else { outside }
}

/// Returns the name that a row has for a kind of caller. In the `admin.*` rows, `owner` owns the workspace.
pub(super) fn name_in(row: &Row, kind: &'static str) -> &'static str {
    match (kind, row.surface.starts_with("admin.")) {
        ("workspace_owner", true) => "owner",
        ("owner", true) => "member",
        _ => kind,
    }
}

/// Returns all of the table's names that fit a case's caller.
fn kinds(state: &State, scene: &Scene, row: &Row) -> Vec<&'static str> {
    let id = scene.get("actor");
    let first = kind(state, scene.get("workspace"), scene.get("channel"), id);
    let Some(user) = state.users.get(id).filter(|_| first != "deactivated") else { return vec![first] };
    if user.deactivations > scene.deactivations {
        return vec!["reactivated"];
    }
    let knows_witness = || {
        let shared = state.channels.values().filter(|channel| channel.members.contains(id));
        shared.into_iter().any(|channel| channel.members.contains(scene.get("witness")))
    };
    let further = match first {
        "admin" if user.role == WorkspaceRole::Owner => Some("workspace_owner"),
        "outside_guest" if !row.depends_on_the_channel() && knows_witness() => Some("guest"),
        _ => None,
    };
    [first].into_iter().chain(further).chain((id == scene.get("owner")).then_some("owner")).collect()
}

/// Returns whether an event changes something that people see, or that gives access. The system also writes to users'
/// logs in the background.
fn is_change((log, event): &&(LogId, Event)) -> bool {
    match &event.body {
        Some(Body::TokenIssued(_) | Body::TokenRevoked(_)) => true,
        // An earlier case has scheduled it.
        Some(Body::Posted(posted)) if posted.content.as_ref().is_some_and(|content| content.deferred) => {
            false
        }
        Some(Body::ItemKept(ItemKept { id, .. }) | Body::ItemDropped(ItemDropped { id, .. }))
            if id == "scim-lock" || id.starts_with("scim-user-lock:") =>
        {
            false
        }
        _ => !matches!(log.channel, ChannelId::User(_)) || !event.sender.is_empty(),
    }
}

impl Client {
    /// Judges the outcome of an attempt that began at this time.
    pub(super) fn judge(&self, scene: &Scene, row: &Row, began: Duration, outcome: &Outcome) -> Checked {
        let before = self.facts.since(began).last().expect("the logs were read before the attempt");
        let describe = |what: &str| {
            let kinds = kinds(before, scene, row);
            let is_public = is_public(before, scene.get("channel"));
            format!(
                "{} {what}: {outcome:?} as {kinds:?}, public: {is_public}, wrong id: {:?}, {}",
                row.surface, scene.wrong_id, row.arguments
            )
        };
        availability::INVARIANT.check(!self.is_calm || *outcome != Outcome::Unknown, || describe("fails"))?;
        if scene.get("actor").ends_with("operator") || !row.has_outcome() {
            return Ok(());
        }
        let allows = |state: &State| {
            let is_public = is_public(state, scene.get("channel"));
            let mut kinds = kinds(state, scene, row).into_iter();
            kinds.any(|kind| self.table.includes(&row.allowed, name_in(row, kind), is_public))
        };
        // If another workspace's user succeeds, the call does not depend on its ids.
        let needs_ids =
            !self.table.includes(&row.allowed, "foreigner", true) && !row.has_channel_as_context();
        // During faults, a deletion may return before access has ended.
        let lacks_object = needs_ids
            && matches!(scene.wrong_id, Some(("channel" | "file", way)) if self.is_calm || way != "deleted");
        let may = !lacks_object && self.facts.since(began.saturating_sub(self.stale())).any(allows);
        access_rules::INVARIANT.check(may || *outcome != Outcome::Done, || describe("is not allowed"))?;
        let (Outcome::Refused(code), true) = (outcome, self.is_calm && scene.is_quiet) else { return Ok(()) };
        let is_denied = may && scene.wrong_id.is_none() && DENIALS.contains(&code.as_str());
        access_rules::INVARIANT.check(!is_denied, || describe("is allowed"))?;
        let change = self.facts.recent.iter().find(is_change).filter(|_| row.races.is_empty());
        refusal_not_applied::INVARIANT.check(change.is_none(), || describe(&format!("appends {change:?}")))
    }
}
