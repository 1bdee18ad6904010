//! The manifest keys and events that Waggle does not serve, each with its reason. The warnings and the reference
//! (`docs/reference/app-manifest.md`) come from these tables. Pure.

use crate::event_scopes;
use actors_model::scopes::{BOT_SCOPES, USER_SCOPES};
use actors_slack::json::Object;
use serde_json::Value;
use std::collections::BTreeSet;

/// Maximum number of warnings about one manifest's keys.
const WARNINGS_MAX: usize = 50;
const NO_WORKFLOWS: &str = "Waggle has no workflows or hosted functions";
const NO_ORGANISATIONS: &str = "Waggle has no Enterprise organisations";
const NO_WORK_OBJECTS: &str = "Waggle has no work objects";
const BOTH_TABS: &str = "every app has a Home tab and a writable Messages tab";

/// The keys that have their effect, by the path of their object or list. The content of a key is not examined further.
const SERVED_KEYS: &[(&str, &str)] = &[
    ("", "$schema _metadata"),
    ("display_information.", "name"),
    ("features.", "unfurl_domains"),
    ("features.agent_view.", "agent_description suggested_prompts"),
    ("features.assistant_view.", "assistant_description suggested_prompts"),
    ("features.bot_user.", "display_name"),
    ("features.shortcuts.", "callback_id description name type"),
    ("features.slash_commands.", "command description should_escape url usage_hint"),
    ("oauth_config.", "redirect_urls"),
    ("oauth_config.scopes.", "bot user"),
    ("settings.", "socket_mode_enabled"),
    ("settings.event_subscriptions.", "bot_events metadata_subscriptions request_url"),
    ("settings.interactivity.", "message_menu_options_url request_url"),
];

/// The switches that Waggle cannot turn off.
const ALWAYS_ON: &[(&str, &str)] = &[
    ("features.app_home.home_tab_enabled features.app_home.messages_tab_enabled", BOTH_TABS),
    ("settings.interactivity.is_enabled", "an app always receives the interactions with its own messages"),
];

/// The keys that have no effect. A false or empty value asks for nothing, and gets no warning.
const IGNORED_KEYS: &[(&str, &str)] = &[
    (
        "app_directory display_information.background_color display_information.description \
         display_information.long_description",
        "Waggle has no app directory, and shows only an app's name",
    ),
    ("features.app_home.messages_tab_read_only_enabled", BOTH_TABS),
    ("features.bot_user.always_online", "a bot's presence follows its connections"),
    ("features.rich_previews", NO_WORK_OBJECTS),
    ("features.search", "a search covers only Waggle's own messages and files"),
    (
        "datastores events external_auth_providers features.workflow_steps functions outgoing_domains \
         settings.function_runtime types workflows",
        NO_WORKFLOWS,
    ),
    ("oauth_config.pkce_enabled", "exchanging a code always needs the client secret"),
    (
        "oauth_config.scopes.bot_optional oauth_config.scopes.user_optional",
        "a user approves all scopes or none",
    ),
    ("settings.allowed_ip_address_ranges", "tokens work from every address; restrict addresses in a proxy"),
    ("settings.event_subscriptions.user_events", "an app receives only what its bot sees; use bot_events"),
    ("settings.incoming_webhooks", "create a webhook with `waggle admin webhook create`"),
    ("settings.is_mcp_enabled", "Waggle has no MCP server"),
    ("settings.org_deploy_enabled", NO_ORGANISATIONS),
    ("settings.token_rotation_enabled", "tokens do not expire; replace them with `waggle admin app rotate`"),
];
const UNKNOWN_KEY: &str = "Waggle does not know this key; check its spelling and its place";

/// Slack's events that Waggle never sends. A final `*` matches any ending.
const UNSENT_EVENTS: &[(&str, &str)] = &[
    ("function_executed workflow_*", NO_WORKFLOWS),
    ("channel_id_changed channel_shared channel_unshared shared_channel_*", "Waggle has no Slack Connect"),
    ("grid_migration_* team_access_*", NO_ORGANISATIONS),
    ("entity_details_requested", NO_WORK_OBJECTS),
    ("app_deleted app_installed app_uninstalled_team", "an app is not told about other apps"),
    ("app_requested invite_requested", "Waggle has no requests for approval"),
    ("app_rate_limited", "events wait for a slow app, and no rate limit drops them"),
    ("call_rejected user_huddle_changed", "apps are not told who joins or declines a call"),
    (
        "channel_history_changed group_history_changed im_history_changed",
        "an import is not announced, and retention sends message_deleted for each message",
    ),
    (
        "email_domain_changed team_domain_change team_rename",
        "a workspace's settings are not announced; use team.info",
    ),
    ("file_comment_*", "a comment on a file is a reply in its thread"),
    ("group_close group_open", "a private channel cannot be hidden"),
    ("group_deleted", "the deletion of a private channel is not announced; calls give channel_not_found"),
    ("message.app_home", "messages to an app are direct messages; use message.im"),
];
const UNKNOWN_EVENT: &str = "Waggle does not know this event; check its spelling";

/// The scopes that Waggle checks, besides the default ones.
const FURTHER_SCOPES: &str = "\
    admin.apps:read admin.apps:write admin.conversations:read admin.conversations:write admin.teams:read \
    admin.teams:write admin.usergroups:read admin.usergroups:write admin.users:read admin.users:write assistant:write \
    calls:read calls:write channels:write.invites channels:write.topic chat:write.public commands connections:write \
    groups:write.invites groups:write.topic identify identity.basic im:write.topic incoming-webhook \
    metadata.message:read mpim:write.topic";
const UNKNOWN_SCOPE: &str = "none of Waggle's methods or events needs it; check its spelling";

fn reason(table: &[(&str, &'static str)], name: &str) -> Option<&'static str> {
    let fits = |known: &str| known.strip_suffix('*').map_or(known == name, |start| name.starts_with(start));
    table.iter().find(|(names, _)| names.split(' ').any(fits)).map(|(_, reason)| *reason)
}

/// Returns the reason for a subscription that is none of Waggle's events.
pub(crate) fn unsent_reason(event: &str) -> &'static str {
    reason(UNSENT_EVENTS, event).unwrap_or(UNKNOWN_EVENT)
}

/// Returns a warning for each key or scope of a manifest that asks for something that Waggle will not do.
pub fn warnings(manifest: &Object) -> Vec<String> {
    let mut found = BTreeSet::new();
    examine("", manifest, &mut found);
    let field = |key: &str| manifest.get(key).unwrap_or(&Value::Null);
    let scopes = &field("oauth_config")["scopes"];
    let features = field("features");
    let named = ["bot", "user"].into_iter().filter_map(|kind| scopes[kind].as_array()).flatten();
    for scope in named.filter_map(Value::as_str).map(str::trim).filter(|scope| !is_served_scope(scope)) {
        found.insert(format!("the manifest's scope {} has no effect: {UNKNOWN_SCOPE}", scope.escape_debug()));
    }
    if features["agent_view"].is_object() && features["assistant_view"].is_object() {
        found.insert(
            "the manifest's features.assistant_view has no effect: agent_view replaces it".to_owned(),
        );
    }
    found.into_iter().take(WARNINGS_MAX).collect()
}

fn is_served_scope(scope: &str) -> bool {
    BOT_SCOPES.iter().chain(USER_SCOPES).copied().chain(FURTHER_SCOPES.split(' ')).any(|known| known == scope)
}

fn examine(parent: &str, fields: &Object, found: &mut BTreeSet<String>) {
    for (key, value) in fields {
        if SERVED_KEYS.iter().any(|(at, keys)| *at == parent && keys.split(' ').any(|known| known == key)) {
            continue;
        }
        let path = format!("{parent}{key}");
        let inner = format!("{parent}{key}.");
        if SERVED_KEYS.iter().chain(ALWAYS_ON).any(|(known, _)| known.starts_with(&inner)) {
            let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
            items.iter().filter_map(Value::as_object).for_each(|item| examine(&inner, item, found));
            continue;
        }
        let why = match reason(ALWAYS_ON, &path) {
            Some(why) if value.as_bool() == Some(false) => why,
            None if !is_empty(value) => reason(IGNORED_KEYS, &path).unwrap_or(UNKNOWN_KEY),
            _ => continue,
        };
        found.insert(format!("the manifest's {} has no effect: {why}", path.escape_debug()));
    }
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.values().all(is_empty),
        Value::Bool(true) | Value::Number(_) => false,
    }
}

/// Returns the tables of the reference, in Markdown.
pub fn reference() -> String {
    let quoted = |names: &str| format!("`{}`", names.replace(' ', "`, `"));
    let rows = |table: &[(&str, &str)], suffix: &str| -> Vec<String> {
        table.iter().map(|(names, why)| format!("| {}{suffix} | {why} |", quoted(names))).collect()
    };
    let mut lines = vec!["## Keys that are read\n\n| Within | Keys |\n|---|---|".to_owned()];
    for (at, keys) in SERVED_KEYS {
        let within = at.strip_suffix('.').map_or_else(|| "The top level".to_owned(), quoted);
        lines.push(format!("| {within} | {} |", quoted(keys)));
    }
    lines.push("\n## Keys without effect\n\n| Keys | Reason |\n|---|---|".to_owned());
    lines.extend(rows(IGNORED_KEYS, "").into_iter().chain(rows(ALWAYS_ON, ", if false")));
    lines.push(format!("| Any other | {UNKNOWN_KEY} |"));
    lines.push(
        "\n## Events that are sent\n\n| Events | Bot scope | Only if listed |\n|---|---|---|".to_owned(),
    );
    lines.extend(event_scopes::reference_rows());
    lines.push("\n## Events that are never sent\n\n| Events | Reason |\n|---|---|".to_owned());
    lines.extend(rows(UNSENT_EVENTS, ""));
    lines.push(format!("| Any other | {UNKNOWN_EVENT} |\n"));
    lines.join("\n")
}
