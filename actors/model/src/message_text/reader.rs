//! Collects the texts of blocks and attachments as escaped markup.

use crate::markup::{escaped, from_markdown, literal};
use serde_json::Value;

/// The fields that hold a block's main content, in reading order.
const MAIN: [&str; 19] = [
    "title",
    "subtitle",
    "caption",
    "label",
    "text",
    "body",
    "fields",
    "alt_text",
    "details",
    "output",
    "elements",
    "element",
    "accessory",
    "actions",
    "child_blocks",
    "tasks",
    "rows",
    "items",
    "block",
];
/// The fields that mark an attachment as the preview of a page or of another message.
const QUOTED: [&str; 3] = ["from_url", "is_msg_unfurl", "is_share"];

/// Returns the main content of a block. The result is stored as the `text` of messages that have none, and an edit
/// recognises such a text by deriving it again.
pub fn block_summary(block: &Value) -> String {
    let mut reader = Reader { is_summary: true, ..Reader::default() };
    reader.block(block, true);
    reader.shown.join(" ")
}

#[derive(Default)]
pub(super) struct Reader {
    /// The texts that the author shows to readers.
    pub(super) shown: Vec<String>,
    /// The texts that are only searchable.
    pub(super) incidental: Vec<String>,
    is_summary: bool,
}

impl Reader {
    pub(super) fn of(blocks: &Value, attachments: &Value) -> Self {
        let mut reader = Self::default();
        reader.block(blocks, true);
        items(attachments).for_each(|attachment| reader.attachment(attachment));
        reader
    }

    fn add(&mut self, markup: String, is_shown: bool) {
        if !markup.is_empty() {
            if is_shown { self.shown.push(markup) } else { self.incidental.push(markup) }
        }
    }

    fn block(&mut self, value: &Value, is_shown: bool) {
        if let Some(markup) = leaf(value) {
            return self.add(markup, is_shown);
        }
        items(value).for_each(|item| self.block(item, is_shown));
        let Value::Object(fields) = value else { return };
        MAIN.iter().filter_map(|name| fields.get(*name)).for_each(|inner| self.block(inner, is_shown));
        if self.is_summary {
            return;
        }
        let shows_options = matches!(string(value, "type"), "checkboxes" | "radio_buttons");
        for (name, inner) in fields.iter().filter(|(name, _)| !MAIN.contains(&name.as_str())) {
            match name.as_str() {
                "description" | "hint" | "subtext" | "author_name" => self.block(inner, is_shown),
                "options" => self.block(inner, is_shown && shows_options),
                "url" => self.block(inner, false),
                // Other strings are ids and values.
                _ if inner.is_object() || inner[0].is_object() => self.block(inner, false),
                _ => {}
            }
        }
    }

    fn attachment(&mut self, attachment: &Value) {
        let is_set = |value: &Value| *value == true || value.as_str().is_some_and(|text| !text.is_empty());
        let is_shown = !QUOTED.iter().any(|name| is_set(&attachment[name]));
        let before = self.shown.len();
        self.markup(attachment, &["pretext", "author_name", "title", "text"], is_shown);
        items(&attachment["fields"]).for_each(|field| self.markup(field, &["title", "value"], is_shown));
        self.block(&attachment["blocks"], is_shown);
        self.block(&attachment["actions"], is_shown);
        self.markup(attachment, &["footer"], is_shown);
        if is_shown && self.shown.len() == before {
            self.markup(attachment, &["fallback"], true);
        }
        self.markup(attachment, &["title_link"], false);
        self.block(&attachment["message_blocks"], false);
    }

    fn markup(&mut self, object: &Value, names: &[&str], is_shown: bool) {
        for name in names {
            match &object[name] {
                Value::String(text) => self.add(escaped(text), is_shown),
                Value::Number(number) => self.add(number.to_string(), is_shown),
                _ => {}
            }
        }
    }
}

/// Returns the markup of a value that is one run of text.
fn leaf(value: &Value) -> Option<String> {
    let field = |name: &str| string(value, name);
    let reference = |start: &str, name: &str| escaped(&format!("<{start}{}>", literal(field(name))));
    Some(match field("type") {
        "text" | "plain_text" => literal(field("text")),
        "mrkdwn" => escaped(field("text")),
        "markdown" => from_markdown(field("text")),
        "rich_text_section" | "rich_text_quote" | "rich_text_preformatted" => {
            items(&value["elements"]).map(|span| leaf(span).unwrap_or_else(|| block_summary(span))).collect()
        }
        // In markup, this address would be a mention.
        "link" if field("url").starts_with(['@', '!']) => literal(field("text")),
        "link" if field("text").is_empty() => reference("", "url"),
        "link" => escaped(&format!("<{}|{}>", literal(field("url")), literal(field("text")))),
        "user" => reference("@", "user_id"),
        "channel" => reference("#", "channel_id"),
        "usergroup" => reference("!subteam^", "usergroup_id"),
        "broadcast" => reference("!", "range"),
        "emoji" => format!(":{}:", literal(field("name"))),
        "date" => literal(field("fallback")),
        _ => literal(value.as_str()?),
    })
}

fn string<'a>(object: &'a Value, name: &str) -> &'a str {
    object[name].as_str().unwrap_or_default()
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
