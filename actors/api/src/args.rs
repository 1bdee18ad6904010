//! Argument parsing. The query string and a form, JSON or multipart body are merged into one map, as leniently as
//! Slack's clients require.

mod charset;
mod declaration;
mod payload;

pub use charset::part_text;
pub use declaration::{Entry, RequiredNames};
pub use payload::{is_json, parse_payload, unwrap_payload};

use actors_model::idempotency::Args;
use actors_model::nesting;
use actors_slack::failure::Failure;
use encoding_rs::{Encoding, UTF_8};
use percent_encoding::percent_decode;
use proto::ts::{self, Micros};
use serde_json::Value;
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::str::FromStr;

const FORM: &str = "application/x-www-form-urlencoded";
const MULTIPART: &str = "multipart/form-data";
/// A JSON body's arrays and objects are parsed up to this total size, in bytes. The others stay text, as in a form,
/// because a call holds its arguments until it ends, and a tree can take ninety times the memory of its text.
const TREE_BYTES_MAX: usize = 64 * 1024;

// The arguments that several families of methods share.
crate::method_args! {
    Nothing {}
    Channel { channel: required text }
    Cursor { cursor: text }
    User { user: text }
    Item { channel: text, timestamp: time("bad_timestamp") }
    Thread { thread_ts: time("invalid_thread_ts") }
    Message { ..Channel, ts: required time("message_not_found") }
    Rendering { include_all_metadata: flag(false) }
    // Arguments that their methods declare with another kind, for code that tests their presence or echoes them.
    Unparsed { blocks: text, channels: text, limit: text, oldest: text, latest: text }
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
    let encoding = charset::for_web_api(label.as_deref()).ok_or("invalid_charset")?;
    match kind.as_str() {
        MULTIPART => args.extend(text_fields(fields)),
        // SDKs often send an empty body, with any content type, for a call without arguments.
        _ if body.trim_ascii().is_empty() => {}
        "application/json" => {
            args.extend(object(&charset::decode_document(body, encoding).ok_or("invalid_json")?)?);
        }
        FORM => args.extend(form(body, encoding)?),
        "" => return Err("missing_post_type"),
        _ => return Err("invalid_post_type"),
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
        charset::decode(&bytes, encoding).map(String::from).ok_or("invalid_form_data")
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
        return Err(if is_other { "json_not_object" } else { "invalid_json" });
    };
    let (mut args, mut budget) = (Args::new(), TREE_BYTES_MAX);
    for (name, raw) in fields {
        let tree_bytes = if raw.get().starts_with(['[', '{']) { raw.get().len() } else { 0 };
        let value = match budget.checked_sub(tree_bytes) {
            Some(left) => {
                budget = left;
                serde_json::from_str(raw.get()).map_err(|_| "invalid_json")?
            }
            None => Value::from(raw.get()),
        };
        args.insert(name, value);
    }
    Ok(args)
}

/// Returns an argument as text. Empty strings and nulls count as absent.
pub fn text(args: &Args, name: &str) -> Option<String> {
    match args.get(name)? {
        Value::Null => None,
        Value::String(text) => (!text.is_empty()).then(|| text.clone()),
        // A ts sent as a number is still exact: a double has enough precision for its 6 decimals.
        Value::Number(number) if number.is_f64() => number.as_f64().map(|float| format!("{float:.6}")),
        other => Some(other.to_string()),
    }
}

/// Like [`text`], with a default.
pub fn text_or(args: &Args, name: &str, default: &str) -> String {
    text(args, name).unwrap_or_else(|| default.to_owned())
}

/// Parses a number. `why` explains an invalid one.
pub fn number<T: FromStr>(args: &Args, name: &str, why: &str) -> Result<Option<T>, Failure> {
    text(args, name).map(|text| text.parse().map_err(|_| Failure::argument(name, why))).transpose()
}

/// Returns a required argument as text.
pub fn required(args: &Args, name: &str) -> Result<String, Failure> {
    text(args, name).ok_or_else(|| Failure::missing(name))
}

/// Overwrites each field for which the named argument is present.
pub fn replace<const N: usize>(args: &Args, fields: [(&str, &mut String); N]) {
    for (name, field) in fields {
        if let Some(given) = text(args, name) {
            *field = given;
        }
    }
}

/// Parses a boolean: `1` or `0`, `true` or `false` in any case, or a JSON boolean.
pub fn flag(args: &Args, name: &str, default: bool) -> Result<bool, Failure> {
    match text(args, name).map(|text| text.to_ascii_lowercase()).as_deref() {
        None => Ok(default),
        Some("1" | "true") => Ok(true),
        Some("0" | "false") => Ok(false),
        Some(_) => Err(Failure::argument(name, "must be a boolean")),
    }
}

/// Parses a list: comma-separated text, a JSON array, or a JSON array in a string.
pub fn list(args: &Args, name: &str) -> Result<Vec<String>, Failure> {
    let items = match args.get(name) {
        Some(Value::Array(items)) => items.clone(),
        _ => match text(args, name) {
            Some(text) if text.starts_with('[') => {
                serde_json::from_str(&text).map_err(|_| Failure::named("invalid_array_arg"))?
            }
            Some(text) => return Ok(split(&text)),
            None => return Ok(Vec::new()),
        },
    };
    items
        .into_iter()
        .map(|item| match item {
            Value::String(text) => Ok(text),
            _ => Err(Failure::named("invalid_array_arg")),
        })
        .collect()
}

fn split(text: &str) -> Vec<String> {
    text.split(',').map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned).collect()
}

/// Parses the page size. An absent or zero value gives `default`; larger values are capped at `max`.
pub fn limit(args: &Args, default: usize, max: usize) -> Result<usize, Failure> {
    match text(args, "limit") {
        None => Ok(default),
        Some(text) => match text.parse::<usize>() {
            Ok(0) => Ok(default),
            Ok(limit) => Ok(limit.min(max)),
            Err(_) => Err(Failure::named("invalid_limit")),
        },
    }
}

/// Parses a timestamp as leniently as [`ts::parse`]; `now` gives the maximum timestamp. Fails with `error` if the value
/// is invalid.
pub fn time(args: &Args, name: &str, error: &'static str) -> Result<Option<Micros>, Failure> {
    match text(args, name).as_deref() {
        None => Ok(None),
        Some("now") => Ok(Some(Micros::MAX)),
        Some(text) => ts::parse(text).map(Some).ok_or_else(|| Failure::named(error)),
    }
}

/// Parses a JSON argument, sent either as a value or as a string. Fails if the string is not valid JSON.
pub fn json(args: &Args, name: &str) -> Result<Option<Value>, serde_json::Error> {
    match args.get(name) {
        None | Some(Value::Null) => Ok(None),
        Some(Value::String(text)) if text.trim().is_empty() => Ok(None),
        Some(Value::String(text)) => serde_json::from_str(text).map(Some),
        Some(value) => Ok(Some(value.clone())),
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
