//! The event types that apps can receive, and the scope that Slack requires for each. Pure.

use actors_api::access;
use proto::v1::{App, ConversationKind};

/// The scope that an app needs to receive one type of event.
#[derive(Debug, Clone, Copy)]
enum Requirement {
    /// No scope is needed.
    Nothing,
    /// This scope is needed.
    Scope(&'static str),
    /// This right (`read`, `history`) is needed for the kind of conversation in which the event occurred.
    InConversation(&'static str),
}

/// Slack's names of the events that apps can receive, by requirement. Other events are RTM-only.
const EVENT_TYPES: &[(Requirement, &[&str])] = &[
    (Requirement::Nothing, &["app_home_opened"]),
    (
        Requirement::Nothing,
        &["app_context_changed", "assistant_thread_context_changed", "assistant_thread_started"],
    ),
    (Requirement::Scope("chat:write"), &["agent_session_stopped", "agent_session_title_changed"]),
    (Requirement::InConversation("history"), &["message"]),
    // An imported private channel may have the id, and therefore the event names, of a public one.
    (Requirement::InConversation("read"), &["channel_archive", "channel_unarchive"]),
    (Requirement::InConversation("read"), &["member_joined_channel", "member_left_channel"]),
    (Requirement::Scope("app_mentions:read"), &["app_mention"]),
    (
        Requirement::Scope("channels:read"),
        &["channel_created", "channel_deleted", "channel_left", "channel_rename"],
    ),
    (Requirement::Scope("dnd:read"), &["dnd_updated", "dnd_updated_user"]),
    (Requirement::Scope("emoji:read"), &["emoji_changed"]),
    (Requirement::Scope("files:read"), &["file_change", "file_created", "file_deleted"]),
    (Requirement::Scope("files:read"), &["file_public", "file_shared", "file_unshared"]),
    (Requirement::Scope("groups:read"), &["group_archive", "group_left", "group_rename", "group_unarchive"]),
    (Requirement::Scope("im:read"), &["im_close", "im_created", "im_open"]),
    (Requirement::Scope("links:read"), &["link_shared"]),
    (Requirement::Scope("pins:read"), &["pin_added", "pin_removed"]),
    (Requirement::Scope("reactions:read"), &["reaction_added", "reaction_removed"]),
    (Requirement::Scope("stars:read"), &["star_added", "star_removed"]),
    (
        Requirement::Scope("usergroups:read"),
        &["subteam_created", "subteam_members_changed", "subteam_updated"],
    ),
    (Requirement::Scope("usergroups:read"), &["subteam_self_added", "subteam_self_removed"]),
    (Requirement::Scope("users:read"), &["team_join", "user_change"]),
];

fn requirement(event_type: &str) -> Option<Requirement> {
    EVENT_TYPES.iter().find(|(_, types)| types.contains(&event_type)).map(|(requirement, _)| *requirement)
}

/// Returns all event types that apps can receive.
pub fn event_types() -> impl Iterator<Item = &'static str> {
    EVENT_TYPES.iter().flat_map(|(_, types)| types.iter().copied())
}

/// Returns the scope that the app lacks for an event of this type, if any. `kind` is the kind of the event's
/// conversation, if it has one.
pub(super) fn missing_scope(app: &App, event_type: &str, kind: ConversationKind) -> Option<String> {
    let scope = match requirement(event_type)? {
        Requirement::Nothing => return None,
        Requirement::Scope(scope) => scope.to_owned(),
        Requirement::InConversation(right) => access::scope(kind, right),
    };
    (!app.scopes.contains(&scope)).then_some(scope)
}

/// Returns a warning for each of the app's subscriptions that its scopes do not allow in any conversation.
pub fn warnings(app: &App) -> Vec<String> {
    use ConversationKind::{Im, Mpim, Private, Public};
    let warning = |name: &String| {
        let (event_type, kinds): (&str, &[ConversationKind]) = match name.as_str() {
            "message" => ("message", &[Public, Private, Im, Mpim]),
            "message.channels" => ("message", &[Public]),
            "message.groups" => ("message", &[Private]),
            "message.im" => ("message", &[Im]),
            "message.mpim" => ("message", &[Mpim]),
            "member_joined_channel" | "member_left_channel" => (name.as_str(), &[Public, Private, Mpim]),
            other => (other, &[Public]),
        };
        let missing = kinds.iter().map(|kind| missing_scope(app, event_type, *kind));
        let missing = missing.collect::<Option<Vec<_>>>()?.join(" or ");
        Some(format!("the app will not receive {name} events; add the bot scope {missing} to its manifest"))
    };
    app.events.iter().filter_map(warning).collect()
}
