//! Argument parsing. The query string and a form, JSON or multipart body are merged into one map, as leniently as
//! Slack's clients require. A handler parses that map into a struct that [`api_args!`](crate::api_args) declares.

mod charset;
mod declaration;
mod field;
mod payload;

pub use charset::part_text;
pub use declaration::{Arguments, Entry, RequiredNames};
pub use field::{Field, Flag, Json, Limit, Number, Required, RequiredText, TextList, Time};
pub(crate) use payload::unwrap_payload;
pub use payload::{is_json, parse_payload};

use actors_model::idempotency::Args;
use actors_model::nesting;
use actors_slack::failure::Failure;
use encoding_rs::{Encoding, UTF_8};
use percent_encoding::percent_decode;
use proto::code;
use proto::ts::{self, Micros};
use serde_json::Value;
use serde_json::value::RawValue;
use std::collections::BTreeMap;

const NOT_A_FLAG: &str = "must be a boolean";
const FORM: &str = "application/x-www-form-urlencoded";
const MULTIPART: &str = "multipart/form-data";
/// A JSON body's arrays and objects are parsed up to this total size, in bytes. The others stay text, as in a form,
/// because a call holds its arguments until it ends, and a tree can take ninety times the memory of its text.
const TREE_BYTES_MAX: usize = 64 * 1024;

// The arguments that several families of methods share.
crate::api_args! {
    /// The arguments of a method that has none.
    pub struct Nothing<'a> {}

    /// The arguments of a method that only names a conversation.
    pub struct Channel<'a> {
        pub(crate) channel: RequiredText<'a>,
    }

    /// The arguments of a list that has no filters.
    pub struct Cursor<'a> {
        pub(crate) cursor: Option<String>,
    }

    /// The arguments of a method that only names a user. The default is the caller.
    pub struct User<'a> {
        pub(crate) user: Option<String>,
    }

    /// The message that a pin, a reaction or a star refers to.
    pub struct Item<'a> {
        pub(crate) channel: Option<String>,
        pub(crate) timestamp: Time,
    }

    /// A message, by its conversation and timestamp.
    pub struct Message<'a> {
        pub(crate) channel: RequiredText<'a>,
        pub(crate) ts: Required<Time>,
    }

    /// How the messages in a response are shown.
    pub struct Rendering<'a> {
        pub(crate) include_all_metadata: Flag<false>,
        pub(crate) flag_removed_reactions: Flag<false>,
    }
}

/// Merges the query string and the body; the body takes precedence. `fields` holds the text fields of a multipart body,
/// already split by the caller, and is empty for other bodies. Errors are Slack's error codes.
pub fn parse(
    content_type: Option<&str>,
    query: Option<&str>,
    body: &[u8],
    fields: &[(String, String)],
) -> Result<Args, &'static str> {
    let mut args = form(query.unwrap_or_default().as_bytes(), UTF_8)?;
    let (kind, label) = media_type(content_type.unwrap_or_default());
    let encoding = charset::for_web_api(label.as_deref()).ok_or(code::INVALID_CHARSET)?;
    match kind.as_str() {
        MULTIPART => args.extend(text_fields(fields)),
        // SDKs often send an empty body, with any content type, for a call without arguments.
        _ if body.trim_ascii().is_empty() => {}
        "application/json" => {
            args.extend(object(&charset::decode_document(body, encoding).ok_or(code::INVALID_JSON)?)?);
        }
        FORM => args.extend(form(body, encoding)?),
        "" => return Err(code::MISSING_POST_TYPE),
        _ => return Err(code::INVALID_POST_TYPE),
    }
    Ok(args)
}

fn text_fields(fields: &[(String, String)]) -> Args {
    fields.iter().map(|(name, value)| (name.clone(), value.clone().into())).collect()
}

fn media_type(content_type: &str) -> (String, Option<String>) {
    let mut parts = content_type.split(';');
    let kind = parts.next().unwrap_or_default().trim().to_ascii_lowercase();
    let charset = parts.find_map(|part| {
        let (name, value) = part.trim().split_once('=')?;
        let charset = value.trim().trim_matches('"').to_ascii_lowercase();
        name.trim().eq_ignore_ascii_case("charset").then_some(charset)
    });
    (kind, charset)
}

/// Parses a URL-encoded form. Bytes that are invalid in its encoding are an error, because replacing them would corrupt
/// the argument.
fn form(bytes: &[u8], encoding: &'static Encoding) -> Result<Args, &'static str> {
    let decode = |field: &[u8]| {
        let spaced: Vec<u8> = field.iter().map(|byte| if *byte == b'+' { b' ' } else { *byte }).collect();
        let bytes: Vec<u8> = percent_decode(&spaced).collect();
        charset::decode(&bytes, encoding).map(String::from).ok_or(code::INVALID_FORM_DATA)
    };
    let mut args = Args::new();
    for pair in bytes.split(|byte| *byte == b'&').filter(|pair| !pair.is_empty()) {
        let mut halves = pair.splitn(2, |byte| *byte == b'=');
        let name = decode(halves.next().unwrap_or_default())?;
        args.insert(name, decode(halves.next().unwrap_or_default())?.into());
    }
    Ok(args)
}

fn object(text: &str) -> Result<Args, &'static str> {
    let Ok(fields) = serde_json::from_str::<BTreeMap<String, &RawValue>>(text) else {
        let is_other = !text.trim_start().starts_with('{') && serde_json::from_str::<&RawValue>(text).is_ok();
        return Err(if is_other { code::JSON_NOT_OBJECT } else { code::INVALID_JSON });
    };
    let mut args = Args::new();
    let mut budget = TREE_BYTES_MAX;
    for (name, raw) in fields {
        let tree_bytes = if raw.get().starts_with(['[', '{']) { raw.get().len() } else { 0 };
        let value = match budget.checked_sub(tree_bytes) {
            Some(left) => {
                budget = left;
                serde_json::from_str(raw.get()).map_err(|_| code::INVALID_JSON)?
            }
            None => Value::from(raw.get()),
        };
        args.insert(name, value);
    }
    Ok(args)
}

/// Returns an argument as text. Empty strings and nulls count as absent.
pub fn text(args: &Args, name: &str) -> Option<String> {
    field::text(args.get(name)).map(String::from)
}

/// Like [`text`], with a default.
pub(crate) fn text_or(args: &Args, name: &str, default: &str) -> String {
    text(args, name).unwrap_or_else(|| default.to_owned())
}

/// Returns a required argument as text.
pub fn required(args: &Args, name: &str) -> Result<String, Failure> {
    text(args, name).ok_or_else(|| Failure::missing(name))
}

fn boolean(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "1" | "true" => Some(true),
        "0" | "false" => Some(false),
        _ => None,
    }
}

/// Parses a timestamp as leniently as [`ts::parse`]; `now` gives the maximum timestamp. Fails with `error` if
/// the value is invalid.
pub(crate) fn time(args: &Args, name: &str, error: &'static str) -> Result<Option<Micros>, Failure> {
    match text(args, name).as_deref() {
        None => Ok(None),
        Some("now") => Ok(Some(Micros::MAX)),
        Some(text) => ts::parse(text).map(Some).ok_or_else(|| Failure::named(error)),
    }
}

/// Fails with `code` if the JSON text of the named argument is nested too deeply to be stored or passed on.
pub fn check_depth(code: &'static str, name: &str, json: &str) -> Result<(), Failure> {
    if !nesting::is_too_deep(json) {
        return Ok(());
    }
    let why =
        format!("must be nested no more than {} levels deep [json-pointer:/{name}]", nesting::DEPTH_MAX);
    Err(Failure::validation(code, &[why]))
}

#[cfg(test)]
mod tests;
