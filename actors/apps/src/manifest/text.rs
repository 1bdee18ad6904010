//! Reads a manifest that a person has pasted, and writes an installed app's settings as a manifest. Pure.

use super::GLOBAL;
use actors_model::schedule::uses_http;
use proto::v1::{App, SlashCommand};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Maximum size of a manifest's text, in bytes.
const BYTES_MAX: usize = 64 * 1024;
/// Maximum number of opening brackets in YAML. The parser's time grows with their depth.
const BRACKETS_MAX: usize = 500;

/// Parses JSON or YAML. The error says what is wrong with the text.
pub fn parse(text: &str) -> Result<Value, String> {
    if text.len() > BYTES_MAX {
        return Err(format!("the manifest is larger than {} KiB", BYTES_MAX / 1024));
    }
    let text = text.trim_start_matches('\u{feff}');
    if text.trim_start().starts_with(['{', '/']) {
        return serde_json::from_str(text)
            .map_err(|error| format!("the manifest is not valid JSON: {error}"));
    }
    // YAML would read the space as part of the key, which would then be ignored.
    if let Some(at) = text.lines().position(|line| line.trim_start_matches(' ').starts_with('\u{a0}')) {
        return Err(format!("the manifest's line {} starts with a no-break space; use plain spaces", at + 1));
    }
    // Aliases can expand a short text to gigabytes.
    let has_aliases = !names_after(text, '&').is_disjoint(&names_after(text, '*'));
    if has_aliases || text.matches(['[', '{']).count() > BRACKETS_MAX {
        return Err(format!(
            "a YAML manifest cannot have aliases or more than {BRACKETS_MAX} brackets; use JSON"
        ));
    }
    serde_norway::from_str(text)
        .map_err(|error| format!("the manifest is neither valid YAML nor valid JSON: {error}"))
}

/// Returns every text after this mark that could be the name of a YAML anchor.
fn names_after(text: &str, mark: char) -> BTreeSet<&str> {
    let is_end = |c: char| !c.is_ascii_alphanumeric() && c != '-' && c != '_';
    text.split(mark)
        .skip(1)
        .filter_map(|rest| rest.split(is_end).next())
        .filter(|name| !name.is_empty())
        .collect()
}

/// Returns a manifest that gives these settings, slash commands and shortcuts. It holds none of the app's secrets.
pub fn describe(name: &str, app: &App, commands: impl Iterator<Item = (String, SlashCommand)>) -> Value {
    let mut slash_commands = Vec::new();
    let mut shortcuts = Vec::new();
    for (id, SlashCommand { description, usage_hint, url, callback_id, title, of_message, .. }) in commands {
        let kind = if of_message { "message" } else { GLOBAL };
        if callback_id.is_empty() {
            slash_commands.push(json!({
                "command": id, "description": description, "usage_hint": usage_hint, "url": url,
            }));
        } else {
            shortcuts.push(json!({
                "name": title, "description": description, "callback_id": callback_id, "type": kind,
            }));
        }
    }

    json!({
        "display_information": { "name": name },
        "features": { "slash_commands": slash_commands, "shortcuts": shortcuts, "unfurl_domains": app.unfurl_domains },
        "oauth_config": {
            "redirect_urls": app.redirect_urls,
            "scopes": { "bot": app.scopes, "user": app.user_scopes },
        },
        "settings": {
            "event_subscriptions": { "request_url": app.request_url, "bot_events": app.events },
            "interactivity": { "request_url": app.interactivity_url, "message_menu_options_url": app.options_url },
            "socket_mode_enabled": !uses_http(app),
        },
    })
}
