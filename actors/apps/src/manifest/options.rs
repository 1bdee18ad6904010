//! Reads an app's [`AppOptions`] from its manifest, and writes them back. Pure.

use super::{LISTED_MAX, deserialize};
use actors_api::app_options::{AppOptions, MetadataSubscription};
use actors_model::names;
use actors_slack::json::Object;
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Default, Deserialize)]
#[serde(default)]
struct Manifest {
    features: Features,
    settings: Settings,
}
#[derive(Default, Deserialize)]
#[serde(default)]
struct Features {
    slash_commands: Vec<Command>,
}
#[derive(Default, Deserialize)]
#[serde(default)]
struct Command {
    command: String,
    should_escape: bool,
}
#[derive(Default, Deserialize)]
#[serde(default)]
struct Settings {
    event_subscriptions: Subscriptions,
}
#[derive(Default, Deserialize)]
#[serde(default)]
struct Subscriptions {
    metadata_subscriptions: Vec<MetadataSubscription>,
}

/// Returns a manifest's options. The error names the field and the problem.
pub fn parse(manifest: Object) -> Result<AppOptions, String> {
    let Manifest { features, settings } = deserialize(manifest)?;
    let escaped = features.slash_commands.iter().filter(|command| command.should_escape);
    let mut options = AppOptions::default();
    options.escaped_commands.extend(escaped.map(|command| names::compose(&command.command)));
    options.metadata_subscriptions = settings.event_subscriptions.metadata_subscriptions;
    if options.metadata_subscriptions.len() > LISTED_MAX {
        return Err(format!("a manifest may list at most {LISTED_MAX} metadata subscriptions"));
    }
    Ok(options)
}

/// Adds the options to the result of [`describe`](super::text::describe).
pub fn describe(options: &AppOptions, manifest: &mut Value) {
    for command in manifest["features"]["slash_commands"].as_array_mut().into_iter().flatten() {
        if options.escaped_commands.iter().any(|name| command["command"] == *name) {
            command["should_escape"] = true.into();
        }
    }
    if !options.metadata_subscriptions.is_empty() {
        manifest["settings"]["event_subscriptions"]["metadata_subscriptions"] =
            json!(options.metadata_subscriptions);
    }
}
