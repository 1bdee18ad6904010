//! `waggle admin app`: manages Slack apps and their bots.

use crate::cli::table;
use cells_machine::text_file;
use cells_machine::text_file::NO_BREAK_SPACE;
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use std::path::Path;

#[derive(Debug, Subcommand)]
pub(super) enum App {
    /// Create an app and print its credentials as environment variables.
    Create(Create),
    /// Update an app from a manifest. Its tokens and secrets stay valid. Prints a new bot token if the bot's scopes
    /// change.
    Change {
        /// Name or id of the app's bot.
        user: String,
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
        /// Slack app manifest, in YAML or JSON.
        #[arg(long, value_name = "FILE", value_parser = read_manifest)]
        manifest: Value,
    },
    /// Install an app from another workspace and print its bot token for this one.
    Install {
        /// The app's client id, as shown by `list` in the workspace that created it.
        client_id: String,
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
    },
    /// List the apps of a workspace.
    List {
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
    },
}

#[derive(Debug, Args)]
pub(super) struct Create {
    /// The app's name, if no manifest is given.
    #[arg(required_unless_present = "manifest", conflicts_with = "manifest")]
    name: Option<String>,
    /// Workspace name or id.
    #[arg(long)]
    workspace: String,
    /// Slack app manifest, in YAML or JSON, with the app's name, scopes, events and slash commands.
    #[arg(long, value_name = "FILE", value_parser = read_manifest)]
    manifest: Option<Value>,
}

impl App {
    pub(super) fn request(self) -> (&'static str, Value) {
        let Create { name, workspace, manifest } = match self {
            Self::List { workspace } => return ("app.list", json!({ "workspace": workspace })),
            Self::Install { client_id, workspace } => {
                return ("app.install", json!({ "client_id": client_id, "workspace": workspace }));
            }
            Self::Change { user, workspace, manifest } => {
                let args = json!({ "user": user, "workspace": workspace, "manifest": manifest });
                return ("app.change", args);
            }
            Self::Create(create) => create,
        };
        let manifest = manifest.unwrap_or_else(|| json!({ "display_information": { "name": name } }));
        ("app.create", json!({ "workspace": workspace, "manifest": manifest }))
    }
}

/// Reads a manifest in JSON or YAML. JSON is tried first, because the YAML parser rejects some of its escapes.
fn read_manifest(path: &str) -> Result<Value, String> {
    let text = text_file::read(Path::new(path)).map_err(|error| error.to_string())?;
    let hint = text_file::syntax_hint(&text);
    let json_error = match serde_json::from_str(&text) {
        Ok(manifest) => return Ok(manifest),
        Err(error) => error,
    };
    let is_json = text.trim_start().starts_with(['{', '/']);
    let why = match serde_norway::from_str::<Value>(&text) {
        Ok(manifest) => match misread_key(&manifest) {
            None => return Ok(manifest),
            Some(key) => format!("{key:?} is not a valid key"),
        },
        Err(error) => error.to_string(),
    };
    Err(match is_json {
        true => format!("the manifest is not valid JSON: {json_error}{hint}"),
        false => format!("the manifest is neither valid YAML nor valid JSON: {why}{hint}"),
    })
}

/// Finds a key into which the YAML parser has merged a `//` comment or a no-break space. The server would ignore it as
/// an unknown field.
fn misread_key(value: &Value) -> Option<&str> {
    match value {
        Value::Array(items) => items.iter().find_map(misread_key),
        Value::Object(fields) => fields.iter().find_map(|(key, value)| {
            let is_misread = key.starts_with("//") && key.contains('"') || key.contains(NO_BREAK_SPACE);
            if is_misread { Some(key.as_str()) } else { misread_key(value) }
        }),
        _ => None,
    }
}

/// Formats the result's environment variables as `NAME=value` lines, for a shell or a `.env` file.
pub(super) fn environment(result: &Value) -> Option<String> {
    let named = result["environment"].as_object()?;
    let line = |(name, value): (&String, &Value)| format!("{name}={}", value.as_str().unwrap_or_default());
    Some(named.iter().map(line).collect::<Vec<_>>().join("\n"))
}

/// Formats the result of `app list` as a table. The JSON field `told` becomes the column `DELIVERY`.
pub(super) fn listing(result: &Value) -> Option<String> {
    let mut apps = result["apps"].as_array()?.clone();
    for app in apps.iter_mut().filter_map(Value::as_object_mut) {
        let Some(value) = app.remove("told") else { continue };
        let delivery = match value.as_str() {
            Some("by its connections") => "Socket Mode".into(),
            Some("what is wanted of it alone") => "HTTP, interactions only".into(),
            _ => value, // the app's request URL
        };
        app.insert("delivery".to_owned(), delivery);
    }
    Some(table::listing(&apps))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_listing_says_how_each_app_receives_events() {
        let apps = ["by its connections", "what is wanted of it alone", "https://app.example/events"]
            .map(|delivery| json!({ "name": "bot", "told": delivery }));
        assert_eq!(
            listing(&json!({ "apps": apps })).unwrap(),
            "NAME  DELIVERY\nbot   Socket Mode\nbot   HTTP, interactions only\nbot   https://app.example/events"
        );
    }
}
