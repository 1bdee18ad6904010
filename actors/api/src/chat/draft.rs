//! Parses and validates the content of a message: text, blocks, attachments, metadata, and a bot's custom name and
//! icon.

use super::link_names::{self, Linking};
use crate::args::{Flag, Json};
use crate::{Call, args};
use actors_model::conversation::omitted;
use actors_model::{login, markup};
use actors_slack::blocks;
use actors_slack::failure::Failure;
use proto::code;
use proto::v1::Content;
use serde_json::Value;
use std::borrow::Cow;

/// Maximum number of attachments in a message (Slack's limit).
const ATTACHMENTS_MAX: usize = 100;
/// Maximum size of each of a bot's custom name, emoji and icon URL, in bytes.
const IDENTITY_BYTES_MAX: usize = 8 * 1024;
/// Maximum length of `markdown_text`, in characters (Slack's limit).
pub(crate) const MARKDOWN_CHARS_MAX: usize = actors_model::markup::mattermost::BLOCK_CHARS_MAX;

crate::api_args! {
    /// The content of a message.
    pub(crate) struct Parts<'a> {
        pub(crate) text: Option<Cow<'a, str>>,
        pub(crate) markdown_text: Option<Cow<'a, str>>,
        blocks: Json<'a>,
        attachments: Json<'a>,
        metadata: Json<'a>,
        linking: Linking<'a>,
        mrkdwn: Flag<true>,
        appearance: Appearance<'a>,
    }

    /// A message's custom author, and whether its links get previews.
    pub(crate) struct Appearance<'a> {
        username: String,
        icon_emoji: String,
        icon_url: String,
        unfurl_links: Flag<true>,
        unfurl_media: Flag<true>,
    }
}

/// An argument that holds a list of objects, with its validator and Slack's error codes.
pub(super) struct ListArgument {
    name: &'static str,
    malformed: &'static str,
    invalid: &'static str,
    too_long: &'static str,
    validate: fn(&Value) -> Vec<String>,
    /// Returns the lists of blocks in the argument, each with its JSON pointer.
    block_lists: fn(&mut Value) -> Vec<(String, &mut Value)>,
}

pub(super) const BLOCKS: ListArgument = ListArgument {
    name: "blocks",
    malformed: code::INVALID_BLOCKS_FORMAT,
    invalid: code::INVALID_BLOCKS,
    too_long: code::MSG_BLOCKS_TOO_LONG,
    validate: |blocks| blocks::validate("/blocks", blocks),
    block_lists: |blocks| vec![("/blocks".to_owned(), blocks)],
};
pub(super) const ATTACHMENTS: ListArgument = ListArgument {
    name: "attachments",
    malformed: code::INVALID_ATTACHMENTS,
    invalid: code::INVALID_ATTACHMENTS,
    too_long: code::ATTACHMENT_PAYLOAD_LIMIT_EXCEEDED,
    validate: validate_attachments,
    block_lists: attached_blocks,
};

fn attached_blocks(attachments: &mut Value) -> Vec<(String, &mut Value)> {
    let all = attachments.as_array_mut().into_iter().flatten().enumerate();
    all.filter_map(|(number, one)| Some((format!("/attachments/{number}/blocks"), one.get_mut("blocks")?)))
        .collect()
}

/// Validates attachments. Their fields are free-form, but blocks inside them must be valid.
fn validate_attachments(attachments: &Value) -> Vec<String> {
    let faults = |(number, attachment): (usize, &Value)| match attachment.get("blocks") {
        _ if !attachment.is_object() => {
            vec![format!("must provide an object [json-pointer:/attachments/{number}]")]
        }
        Some(Value::Array(items)) if items.is_empty() => Vec::new(),
        None | Some(Value::Null) => Vec::new(),
        Some(inside) => blocks::validate(&format!("/attachments/{number}/blocks"), inside),
    };
    let all = attachments.as_array().into_iter().flatten().enumerate().map(faults);
    all.filter(|faults| !faults.is_empty()).take(1).flatten().collect()
}

/// The parts of a message that the caller supplied. `None` means omitted; an empty string means explicitly empty.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Draft {
    text: Option<String>,
    blocks: Option<String>,
    attachments: Option<String>,
    metadata: Option<String>,
    literal: Option<bool>,
    username: String,
    icon_emoji: String,
    icon_url: String,
    no_link_previews: bool,
    no_media_previews: bool,
}

impl Draft {
    /// Parses and validates the arguments.
    #[cluster::boxed]
    pub(super) async fn read(call: &Call, args: &Parts<'_>) -> Result<Self, Failure> {
        warn_of_unknown_types(call, args.blocks, &BLOCKS);
        warn_of_unknown_types(call, args.attachments, &ATTACHMENTS);
        let limits = &call.context.config;
        let text = match text(args)? {
            Some(text) if text.chars().count() > limits.text_chars_max => {
                return Err(Failure::named(code::MSG_TOO_LONG));
            }
            Some(text) => Some(stored_text(call, args, text).await?),
            None => None,
        };
        let mut draft = Self {
            text,
            blocks: list_argument(args.blocks, &BLOCKS, limits.json_bytes_max)?,
            attachments: list_argument(args.attachments, &ATTACHMENTS, limits.json_bytes_max)?,
            metadata: metadata(call, args.metadata)?,
            literal: literal(args),
            ..Self::empty(&args.appearance)
        };
        link_names::linkify_list(call, &args.linking, &mut draft.blocks).await?;
        link_names::linkify_list(call, &args.linking, &mut draft.attachments).await?;
        Ok(draft)
    }

    fn empty(appearance: &Appearance<'_>) -> Self {
        Self {
            username: appearance.username.clone(),
            icon_emoji: appearance.icon_emoji.clone(),
            icon_url: appearance.icon_url.clone(),
            no_link_previews: appearance.unfurl_links.get() == Ok(false),
            no_media_previews: appearance.unfurl_media.get() == Ok(false),
            ..Self::default()
        }
    }

    /// Returns whether the caller supplied no part.
    pub(super) fn is_empty(&self) -> bool {
        [&self.text, &self.blocks, &self.attachments, &self.metadata].iter().all(|part| part.is_none())
    }

    /// Returns the [`omitted`] parts of an edit of this content.
    pub(super) fn omitted_parts(&self, call: &Call, before: &Content) -> u32 {
        let fallback = self.fallback_text(before, call.context.config.text_chars_max);
        let identity = [&self.username, &self.icon_emoji, &self.icon_url];
        let parts = [
            (omitted::TEXT, self.text.is_none() && fallback.is_none()),
            (omitted::BLOCKS, self.blocks.is_none()),
            (omitted::ATTACHMENTS, self.attachments.is_none()),
            (omitted::METADATA, self.metadata.is_none()),
            (omitted::LITERAL, self.literal.is_none()),
            (omitted::IDENTITY, identity.iter().all(|word| word.is_empty())),
        ];
        parts.into_iter().filter_map(|(part, is_omitted)| is_omitted.then_some(part)).sum()
    }

    /// Returns the content of a streamed message before its first piece: only the author's identity.
    pub(super) fn author(call: &Call, args: &Appearance<'_>) -> Result<Content, Failure> {
        Self::empty(args).merge_over(call, None)
    }

    /// Returns the content of a new message.
    pub(super) fn content(self, call: &Call) -> Result<Content, Failure> {
        let content = self.merge_over(call, None)?;
        if content.text.is_empty() && content.blocks.is_empty() && content.attachments.is_empty() {
            return Err(Failure::named(code::NO_TEXT));
        }
        Ok(content)
    }

    /// Returns the content, taking omitted parts from the previous version.
    pub(super) fn merge_over(self, call: &Call, before: Option<Content>) -> Result<Content, Failure> {
        let before = before.unwrap_or_default();
        let fallback = self.fallback_text(&before, call.context.config.text_chars_max);
        let bot = &call.me.user;
        let mut content = Content {
            text: self.text.or(fallback).unwrap_or(before.text),
            blocks: self.blocks.unwrap_or(before.blocks),
            attachments: self.attachments.unwrap_or(before.attachments),
            metadata: self.metadata.unwrap_or(before.metadata),
            literal: self.literal.unwrap_or(before.literal),
            bot_id: bot.bot_id.clone(),
            app_id: login::app_id(bot),
            redacted: false,
            // An update replaces the content, which ends a stream.
            streamed: false,
            streaming: false,
            no_link_previews: self.no_link_previews,
            no_media_previews: self.no_media_previews,
            ..before
        };

        let identity =
            [("username", &self.username), ("icon_emoji", &self.icon_emoji), ("icon_url", &self.icon_url)];
        let has_custom_identity = identity.iter().any(|(_, word)| !word.is_empty());
        // As in Slack, a custom name or icon is ignored without the scope.
        if has_custom_identity && !bot.bot_id.is_empty() && call.has("chat:write.customize") {
            if let Some((name, _)) = identity.iter().find(|(_, word)| word.len() > IDENTITY_BYTES_MAX) {
                return Err(Failure::argument(name, &format!("must be at most {IDENTITY_BYTES_MAX} bytes")));
            }
            content.username = self.username;
            content.icon_emoji = self.icon_emoji;
            content.icon_url = self.icon_url;
        } else if has_custom_identity {
            let why = "username, icon_emoji and icon_url need a bot token with chat:write.customize";
            call.advise("argument_ignored", why.to_owned());
        }
        Ok(content)
    }

    /// Derives a text from new blocks, unless the message has a text that its author wrote.
    fn fallback_text(&self, before: &Content, chars_max: usize) -> Option<String> {
        if self.text.is_some() {
            return None;
        }
        let derive = |list: &str| Some(blocks::fallback_text(&serde_json::from_str(list).ok()?, chars_max));
        let new = self.blocks.as_deref()?;
        let is_derived = before.text.is_empty() || derive(&before.blocks).as_ref() == Some(&before.text);
        if is_derived { derive(new) } else { None }
    }
}

/// Returns whether the text has no formatting, if the arguments say so.
fn literal(args: &Parts<'_>) -> Option<bool> {
    if args.markdown_text.is_some() {
        return Some(false);
    }
    args.mrkdwn.is_given().then(|| args.mrkdwn.get() == Ok(false))
}

/// Returns the text and the blocks of the message that shares an upload. As in Slack, a comment takes the place of
/// the blocks. Rich text stays, because it is the formatted form of the comment.
#[cluster::boxed]
pub(crate) async fn file_comment(
    call: &Call,
    args: &Linking<'_>,
    comment: String,
    blocks: Json<'_>,
) -> Result<(String, String), Failure> {
    let keeps_blocks = comment.is_empty()
        || match blocks.read() {
            Ok(Some(Value::Array(list))) => list.iter().all(|block| block["type"] == "rich_text"),
            other => matches!(other, Ok(None)),
        };
    if !keeps_blocks {
        call.advise("argument_ignored", "blocks is ignored when initial_comment is given".to_owned());
        return Ok((comment, String::new()));
    }

    warn_of_unknown_types(call, blocks, &BLOCKS);
    let limits = &call.context.config;
    let mut draft = Draft {
        text: Some(comment).filter(|text| !text.is_empty()),
        blocks: list_argument(blocks, &BLOCKS, limits.json_bytes_max)?,
        ..Draft::default()
    };
    link_names::linkify_list(call, args, &mut draft.blocks).await?;
    let fallback = draft.fallback_text(&Content::default(), limits.text_chars_max);
    Ok((draft.text.or(fallback).unwrap_or_default(), draft.blocks.unwrap_or_default()))
}

/// Converts the `text` or `markdown_text` argument into stored markup.
async fn stored_text(call: &Call, args: &Parts<'_>, text: String) -> Result<String, Failure> {
    if args.markdown_text.is_some() {
        return Ok(markup::from_markdown(&text));
    }
    let mut text = link_names::linkify(call, &args.linking, text).await?;
    if args.linking.parse.as_deref().is_none_or(|parse| parse != "none") {
        text = markup::linked(&text, call.context.config.text_chars_max);
    }
    Ok(markup::escaped(&text))
}

/// Adds a warning to the call for each block or element of an unknown type in a list argument.
pub(super) fn warn_of_unknown_types(call: &Call, given: Json<'_>, part: &ListArgument) {
    let Ok(Some(mut value)) = given.read() else { return };
    for (at, list) in (part.block_lists)(&mut value) {
        for warning in blocks::unknown_types(&at, list) {
            call.warn("unknown_block_type", warning);
        }
    }
}

/// Validates a list argument, completes its blocks and returns its JSON text. An empty list gives an empty string.
pub(super) fn list_argument(
    given: Json<'_>,
    part: &ListArgument,
    bytes_max: usize,
) -> Result<Option<String>, Failure> {
    let malformed = |_| Failure::named(part.malformed);
    let Some(mut value) = given.read().map_err(malformed)? else { return Ok(None) };
    let Value::Array(items) = &value else { return Err(Failure::named(part.malformed)) };
    if items.is_empty() {
        return Ok(Some(String::new()));
    }
    if part.name == ATTACHMENTS.name && items.len() > ATTACHMENTS_MAX {
        return Err(Failure::named(code::TOO_MANY_ATTACHMENTS));
    }
    args::check_depth(part.invalid, part.name, &bounded(&value, bytes_max, part.too_long)?)?;
    let faults = (part.validate)(&value);
    if !faults.is_empty() {
        return Err(Failure::validation(part.invalid, &faults));
    }
    for (at, list) in (part.block_lists)(&mut value) {
        blocks::link_urls(list);
        blocks::add_ids(&at, list);
    }
    bounded(&value, bytes_max, part.too_long).map(Some)
}

/// Returns the message text from either `text` or `markdown_text`.
fn text(args: &Parts<'_>) -> Result<Option<String>, Failure> {
    let text = args.text.as_deref();
    let markdown = args.markdown_text.as_deref();
    match markdown {
        Some(_) if text.is_some() || args.blocks.text().is_some() => {
            Err(Failure::named(code::MARKDOWN_TEXT_CONFLICT))
        }
        Some(long) if long.chars().count() > MARKDOWN_CHARS_MAX => Err(Failure::named(code::MSG_TOO_LONG)),
        _ => Ok(text.or(markdown).map(str::to_owned)),
    }
}

pub(super) fn metadata(call: &Call, given: Json<'_>) -> Result<Option<String>, Failure> {
    if let Ok(Some(value)) = given.read()
        && value["entities"].is_array()
    {
        call.advise(
            "argument_ignored",
            "Waggle ignores metadata.entities: there are no work objects".to_owned(),
        );
        if value.get("event_type").is_none() && value.get("event_payload").is_none() {
            return Ok(None);
        }
    }
    event_metadata(given, call.context.config.json_bytes_max)
}

fn event_metadata(given: Json<'_>, bytes_max: usize) -> Result<Option<String>, Failure> {
    let malformed = |_| Failure::named(code::INVALID_METADATA_FORMAT);
    let Some(value) = given.read().map_err(malformed)? else { return Ok(None) };
    if value.as_object().is_some_and(serde_json::Map::is_empty) {
        return Ok(Some(String::new()));
    }
    if !value["event_type"].is_string() || !value["event_payload"].is_object() {
        return Err(Failure::named(code::INVALID_METADATA_SCHEMA));
    }
    let text = bounded(&value, bytes_max, code::METADATA_TOO_LARGE)?;
    args::check_depth(code::INVALID_METADATA_FORMAT, "metadata", &text)?;
    Ok(Some(text))
}

fn bounded(value: &Value, bytes_max: usize, too_long: &'static str) -> Result<String, Failure> {
    let text = value.to_string();
    if text.len() > bytes_max { Err(Failure::named(too_long)) } else { Ok(text) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn read(spec: &ListArgument, value: Value) -> Result<Option<String>, String> {
        list_argument(Json(Some(&value)), spec, 200).map_err(|failure| failure.code.into_owned())
    }

    #[test]
    fn lists_are_stored_as_json_text() {
        let accepted = Ok(Some(r#"[{"block_id":"b","type":"divider"}]"#.to_owned()));
        assert_eq!(read(&BLOCKS, json!([{ "block_id": "b", "type": "divider" }])), accepted);
        assert_eq!(read(&BLOCKS, json!(r#"[ {"block_id": "b", "type": "divider"} ]"#)), accepted);
        assert_eq!(read(&BLOCKS, json!("")), Ok(None), "omitted");
        assert_eq!(read(&BLOCKS, json!("[]")), Ok(Some(String::new())), "none");
    }

    #[test]
    fn rejects_malformed_lists_with_slack_error_codes() {
        let many = |n| Value::Array(vec![json!({}); n]);
        let cases = [
            (&BLOCKS, json!("[{"), "invalid_blocks_format"),
            (&BLOCKS, json!({ "type": "divider" }), "invalid_blocks_format"),
            (&BLOCKS, json!([1]), "invalid_blocks"),
            (&BLOCKS, json!([{ "kind": "divider" }]), "invalid_blocks"),
            (&BLOCKS, many(51), "invalid_blocks"),
            (&BLOCKS, json!([{ "type": "section" }]), "invalid_blocks"),
            (&BLOCKS, json!([{ "type": "x".repeat(200) }]), "msg_blocks_too_long"),
            (&ATTACHMENTS, json!("{}"), "invalid_attachments"),
            (&ATTACHMENTS, json!(["x"]), "invalid_attachments"),
            (&ATTACHMENTS, many(101), "too_many_attachments"),
            (&ATTACHMENTS, json!([{}, { "blocks": [{ "type": "section" }] }]), "invalid_attachments"),
            (&ATTACHMENTS, json!([{ "text": "x".repeat(200) }]), "attachment_payload_limit_exceeded"),
        ];
        for (spec, value, code) in cases {
            assert_eq!(read(spec, value.clone()), Err(code.to_owned()), "{value}");
        }
        let deep = format!("{}{}", "[".repeat(10_000), "]".repeat(10_000));
        assert_eq!(read(&BLOCKS, json!(deep)), Err("invalid_blocks_format".to_owned()));
    }

    #[test]
    fn metadata_has_a_type_and_a_payload() {
        let read = |value: Value| {
            event_metadata(Json(Some(&value)), 200).map_err(|failure| failure.code.into_owned())
        };
        let good = json!({ "event_type": "made", "event_payload": { "id": 1 } });
        assert_eq!(read(good.clone()).map(|accepted| accepted.is_some()), Ok(true));
        assert_eq!(read(json!({ "event_type": "made" })), Err("invalid_metadata_schema".to_owned()));
        assert_eq!(read(json!("{")), Err("invalid_metadata_format".to_owned()));
    }
}
