//! The event types that apps can receive, and the scope that Slack requires for each. Pure.

use crate::manifest::support;
use actors_api::access;
use actors_api::app_options::AppOptions;
use actors_context::app_registry::is_host;
use actors_model::schedule::uses_http;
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

/// The event that ends an installation.
pub(super) const UNINSTALLED: &str = "app_uninstalled";

/// The events that an app receives only if its manifest lists them, because they repeat others or cost further reads.
const LISTED_ONLY: &[(Requirement, &[&str])] = &[
    (Requirement::Nothing, &["tokens_revoked"]),
    (
        Requirement::Scope("metadata.message:read"),
        &["message_metadata_deleted", "message_metadata_posted", "message_metadata_updated"],
    ),
    (Requirement::Scope("users:read"), &["user_profile_changed", "user_status_changed"]),
];

fn requirement(event_type: &str) -> Option<Requirement> {
    let mut all = EVENT_TYPES.iter().chain(LISTED_ONLY);
    all.find(|(_, types)| types.contains(&event_type)).map(|(requirement, _)| *requirement)
}

/// Returns whether Waggle sends this type of event to apps.
pub(super) fn is_sent(event_type: &str) -> bool {
    event_type == UNINSTALLED || requirement(event_type).is_some()
}

/// Returns the reference's rows for the events that Waggle sends.
pub(super) fn reference_rows() -> Vec<String> {
    let mut rows = vec![format!("| `{UNINSTALLED}` | None | no |")];
    for (table, only_if_listed) in [(EVENT_TYPES, "no"), (LISTED_ONLY, "yes")] {
        for (requirement, types) in table {
            let scope = match requirement {
                Requirement::Nothing => "None".to_owned(),
                Requirement::Scope(scope) => format!("`{scope}`"),
                Requirement::InConversation(right) => format!("`KIND:{right}`"),
            };
            rows.push(format!("| `{}` | {scope} | {only_if_listed} |", types.join("`, `")));
        }
    }
    rows
}

/// Returns the event types that an installed app receives if its manifest lists none.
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

/// Returns [`warnings`], one for each subscription that needs another key of the manifest, and one for each invalid
/// unfurl domain.
pub fn all_warnings(app: &App, options: &AppOptions) -> Vec<String> {
    let incomplete = app.events.iter().filter_map(|name| {
        let key = match name.as_str() {
            _ if uses_http(app) && app.request_url.is_empty() => "settings.event_subscriptions.request_url",
            "link_shared" if app.unfurl_domains.is_empty() => "features.unfurl_domains",
            _ if name.starts_with("message_metadata_") && options.metadata_subscriptions.is_empty() => {
                "settings.event_subscriptions.metadata_subscriptions"
            }
            _ => return None,
        };
        Some(format!("the app will not receive {name} events; add {key} to its manifest"))
    });
    let unmatched = app.unfurl_domains.iter().filter(|domain| !is_host(domain)).map(|domain| {
        format!(
            "no link matches {domain:?} in features.unfurl_domains; give only a host name such as example.com, \
             which includes its subdomains"
        )
    });
    warnings(app).into_iter().chain(incomplete).chain(unmatched).collect()
}

/// Returns a warning for each subscription that Waggle never serves, or that the app's scopes allow nowhere.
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
        if !is_sent(event_type) {
            return Some(format!("the app will not receive {name} events: {}", support::unsent_reason(name)));
        }
        let missing = kinds.iter().map(|kind| missing_scope(app, event_type, *kind));
        let missing = missing.collect::<Option<Vec<_>>>()?.join(" or ");
        Some(format!("the app will not receive {name} events; add the bot scope {missing} to its manifest"))
    };
    app.events.iter().filter_map(warning).collect()
}
