//! Translates a webhook's message from Mattermost's dialect, in which the text and the attachments are Markdown.

use crate::{Call, access, args};
use actors_model::idempotency::Args;
use actors_model::markup::mattermost;
use actors_slack::failure::Failure;
use serde_json::{Value, json};
use std::cell::RefCell;
use std::collections::BTreeMap;

/// Maximum number of distinct names that are looked up for one message. Further names stay text.
const NAMES_MAX: usize = 50;

/// The id for each sigil and name, once it is found.
type Names = BTreeMap<(char, String), Option<String>>;

/// Rewrites the arguments as Slack's. `call` is the webhook's bot, which links only the channels that it can see.
pub(super) async fn translate(call: &Call, args: &mut Args) -> Result<(), Failure> {
    let names = look_up(call, names_in(args)).await?;
    let resolve = |sigil, name: &str| names.get(&(sigil, name.to_owned())).cloned().flatten();
    let block = args::text(args, "text").and_then(|text| mattermost::translate(&text, &resolve).block);
    for text in markdown_in(args) {
        *text = mattermost::from_mattermost(text, &resolve);
    }
    if let Some(block) = block {
        args.insert("blocks".into(), json!([{ "type": "markdown", "text": block }]));
    }

    for attachment in attachments(args).filter_map(Value::as_object_mut) {
        // Mattermost keeps a button's callback and its secrets from readers.
        attachment.remove("actions");
        attachment.insert("mrkdwn_in".into(), json!(["text", "pretext", "fields"]));
    }
    if let Some(emoji) = args::text(args, "icon_emoji").filter(|emoji| !emoji.is_empty()) {
        args.insert("icon_emoji".into(), format!(":{}:", emoji.trim_matches(':')).into());
    }
    // This finds the mentions of user groups.
    args.insert("link_names".into(), true.into());
    Ok(())
}

fn attachments(args: &mut Args) -> impl Iterator<Item = &mut Value> {
    args.get_mut("attachments").and_then(Value::as_array_mut).into_iter().flatten()
}

/// Returns the texts that are Markdown.
fn markdown_in(args: &mut Args) -> Vec<&mut String> {
    let mut texts = Vec::new();
    let mut values: Vec<(&str, &mut Value)> =
        args.iter_mut().map(|(name, value)| (name.as_str(), value)).collect();
    while let Some(named) = values.pop() {
        match named {
            ("text" | "pretext" | "value", Value::String(text)) => texts.push(text),
            ("attachments" | "fields", Value::Array(items)) => {
                let fields = items.iter_mut().filter_map(Value::as_object_mut).flatten();
                values.extend(fields.map(|(name, value)| (name.as_str(), value)));
            }
            _ => {}
        }
    }
    texts
}

fn names_in(args: &mut Args) -> Names {
    let names = RefCell::new(Names::new());
    let note = |sigil, name: &str| {
        let mut names = names.borrow_mut();
        if names.len() < NAMES_MAX {
            names.insert((sigil, name.to_owned()), None);
        }
        None
    };
    for text in markdown_in(args) {
        mattermost::translate(text, &note);
    }
    names.into_inner()
}

async fn look_up(call: &Call, mut names: Names) -> Result<Names, Failure> {
    for ((sigil, name), id) in &mut names {
        *id = match sigil {
            '@' => access::user_by_handle(call, name).await?.map(|user| user.to_string()),
            _ => access::by_name(call, name).await?.map(|channel| channel.to_string()),
        };
    }
    Ok(names)
}
