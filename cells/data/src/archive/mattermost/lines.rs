//! Parses the lines of a bulk export. Any field may be missing or null, and converters write some names as numbers and
//! some times as strings. Pure.

use crate::archive::encoding;
use serde::de::{self, Deserializer, Visitor};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::fmt;

/// The types of lines that are imported.
pub(in crate::archive) const TYPES: [&str; 9] =
    ["version", "team", "channel", "user", "bot", "post", "direct_channel", "direct_post", "emoji"];

/// One line. The field that `kind` names holds its object.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Line {
    #[serde(rename = "type", deserialize_with = "name")]
    pub(super) kind: String,
    #[serde(deserialize_with = "number")]
    pub(super) version: u64,
    pub(super) team: Option<Named>,
    pub(super) channel: Option<Channel>,
    pub(super) user: Option<User>,
    pub(super) bot: Option<User>,
    pub(super) post: Option<Post>,
    pub(super) direct_channel: Option<DirectChannel>,
    pub(super) direct_post: Option<Post>,
    pub(super) emoji: Option<Emoji>,
}

/// A team, a user's membership of a channel, or a participant of a direct conversation.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(in crate::archive) struct Named {
    #[serde(alias = "username", deserialize_with = "name")]
    pub(super) name: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(in crate::archive) struct Channel {
    #[serde(deserialize_with = "name")]
    pub(super) team: String,
    #[serde(deserialize_with = "name")]
    pub(super) name: String,
    #[serde(deserialize_with = "text")]
    pub(super) display_name: String,
    /// `O` for a public channel, and `P` for a private one.
    #[serde(rename = "type", deserialize_with = "text")]
    pub(super) kind: String,
    #[serde(deserialize_with = "text")]
    pub(super) header: String,
    #[serde(deserialize_with = "text")]
    pub(super) purpose: String,
    /// The time at which it was archived.
    #[serde(alias = "delete_at", deserialize_with = "number")]
    pub(super) deleted_at: u64,
}

/// A user or a bot.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(in crate::archive) struct User {
    #[serde(deserialize_with = "name")]
    pub(super) username: String,
    #[serde(deserialize_with = "name")]
    pub(super) email: String,
    #[serde(deserialize_with = "text")]
    pub(super) nickname: String,
    #[serde(deserialize_with = "text")]
    pub(super) first_name: String,
    #[serde(deserialize_with = "text")]
    pub(super) last_name: String,
    /// A bot's name.
    #[serde(deserialize_with = "text")]
    pub(super) display_name: String,
    #[serde(deserialize_with = "text")]
    pub(super) position: String,
    /// How the user signs in, and their id there.
    #[serde(deserialize_with = "name")]
    pub(super) auth_service: String,
    #[serde(deserialize_with = "text")]
    pub(super) auth_data: String,
    /// Names of roles, separated by spaces.
    #[serde(deserialize_with = "name")]
    pub(super) roles: String,
    #[serde(deserialize_with = "number")]
    pub(super) delete_at: u64,
    #[serde(deserialize_with = "text")]
    pub(super) profile_image: String,
    #[serde(deserialize_with = "list")]
    pub(super) teams: Vec<Membership>,
    #[serde(skip)]
    pub(super) is_bot: bool,
}

/// A user's membership of a team.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(in crate::archive) struct Membership {
    #[serde(deserialize_with = "name")]
    pub(super) name: String,
    #[serde(deserialize_with = "name")]
    pub(super) roles: String,
    #[serde(deserialize_with = "list")]
    pub(super) channels: Vec<Named>,
}

/// Older exports have `members`, and newer ones `participants`.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct DirectChannel {
    #[serde(deserialize_with = "names")]
    pub(super) members: Vec<String>,
    #[serde(deserialize_with = "list")]
    pub(super) participants: Vec<Named>,
    #[serde(deserialize_with = "text")]
    pub(super) header: String,
}

/// A post, a direct post or a reply. The fields that the sort does not store say where it belongs.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(in crate::archive) struct Post {
    #[serde(skip_serializing, deserialize_with = "name")]
    pub(super) team: String,
    #[serde(skip_serializing, deserialize_with = "name")]
    pub(super) channel: String,
    #[serde(skip_serializing, deserialize_with = "names")]
    pub(super) channel_members: Vec<String>,
    #[serde(skip_serializing, deserialize_with = "list")]
    pub(super) replies: Vec<Post>,
    #[serde(deserialize_with = "name")]
    pub(super) user: String,
    #[serde(rename = "type", skip_serializing_if = "String::is_empty", deserialize_with = "name")]
    pub(super) kind: String,
    #[serde(deserialize_with = "text")]
    pub(super) message: String,
    /// Whatever an integration or a plugin has stored.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub(super) props: Value,
    #[serde(deserialize_with = "number")]
    pub(super) create_at: u64,
    #[serde(deserialize_with = "number")]
    pub(super) edit_at: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) is_pinned: Option<bool>,
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "list")]
    pub(super) reactions: Vec<Reaction>,
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "list")]
    pub(super) attachments: Vec<Attachment>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(in crate::archive) struct Reaction {
    #[serde(deserialize_with = "name")]
    pub(super) user: String,
    #[serde(deserialize_with = "name")]
    pub(super) emoji_name: String,
    #[serde(deserialize_with = "number")]
    pub(super) create_at: u64,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(in crate::archive) struct Attachment {
    #[serde(deserialize_with = "text")]
    pub(super) path: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(in crate::archive) struct Emoji {
    #[serde(deserialize_with = "name")]
    pub(in crate::archive) name: String,
    #[serde(deserialize_with = "text")]
    pub(in crate::archive) image: String,
}

/// A line that cannot be read.
pub(super) struct InvalidLine {
    /// Its type, or an empty string if even that is unreadable.
    pub(super) kind: String,
    pub(super) problem: String,
}

pub(super) fn parse(json: &str) -> Result<Line, InvalidLine> {
    serde_json::from_str(json).or_else(|_| {
        let invalid = |kind: &str, error: serde_json::Error| InvalidLine {
            kind: kind.to_owned(),
            problem: error.to_string().replace(" at line 1 column ", " at column "),
        };
        let value = encoding::parse_item(&json.replace('\0', ""));
        let value = value.map_err(|error| invalid(stated_type(json).unwrap_or_default(), error))?;
        Line::deserialize(&value).map_err(|error| invalid(value["type"].as_str().unwrap_or_default(), error))
    })
}

/// Returns the known type of a line that may be cut off. Such a line also has a field with the type's name.
fn stated_type(json: &str) -> Option<&'static str> {
    let compact: String = json.split_whitespace().collect();
    if !compact.starts_with('{') {
        return None;
    }
    let is_stated = |kind: &&str| {
        compact.contains(&format!(r#""type":"{kind}""#)) && compact.contains(&format!(r#""{kind}":"#))
    };
    TYPES.into_iter().find(is_stated)
}

/// Returns whether a text starts like a bulk export.
pub(super) fn is_export(start: &[u8]) -> bool {
    let start = String::from_utf8_lossy(start);
    !start.trim_start().starts_with('[') && start.split(['\n', '\r']).any(|line| stated_type(line).is_some())
}

/// Reads a string or a number as text, and null as an empty one.
struct TextVisitor;

impl Visitor<'_> for TextVisitor {
    type Value = String;
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string or a number")
    }
    fn visit_str<E>(self, text: &str) -> Result<String, E> {
        Ok(if text.contains('\0') { text.replace('\0', "") } else { text.to_owned() })
    }
    fn visit_u64<E>(self, number: u64) -> Result<String, E> {
        Ok(number.to_string())
    }
    fn visit_i64<E>(self, number: i64) -> Result<String, E> {
        Ok(number.to_string())
    }
    fn visit_f64<E>(self, number: f64) -> Result<String, E> {
        Ok(number.to_string())
    }
    fn visit_unit<E>(self) -> Result<String, E> {
        Ok(String::new())
    }
}

fn text<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    from.deserialize_any(TextVisitor)
}

/// Reads a name, whose letter case Mattermost ignores.
fn name<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    let name = text(from)?;
    Ok(if name.is_ascii() {
        name.trim().to_ascii_lowercase()
    } else {
        actors_model::names::fold(name.trim())
    })
}

fn names<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<String>, D::Error> {
    #[derive(Deserialize)]
    struct Name(#[serde(deserialize_with = "name")] String);
    Ok(list(from)?.into_iter().map(|Name(name)| name).collect())
}

fn number<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
    let invalid = || de::Error::custom("expected a number, such as a time in milliseconds");
    match Value::deserialize(from)? {
        Value::Null => Ok(0),
        Value::Number(number) => Ok(number.as_f64().unwrap_or_default() as u64),
        Value::String(text) if text.trim().is_empty() => Ok(0),
        Value::String(text) => text.trim().parse().map_err(|_| invalid()),
        _ => Err(invalid()),
    }
}

fn list<'de, D: Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<Vec<T>, D::Error> {
    Ok(Option::deserialize(from)?.unwrap_or_default())
}
