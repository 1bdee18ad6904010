//! The text and mentions of a message, read from its `text`, blocks and attachments. Notifications, mention counts,
//! permissions, app events and search all use this module.
//!
//! The web client has the same rules. `tests/golden/message-text.json` has the cases that both must pass.

mod reader;

use crate::follow_ups::MENTIONS_MAX;
use crate::markup::unescaped;
use crate::nesting::{STORED_DEPTH_MAX, flattened};
use proto::id::{ConversationId, UserId};
use proto::v1::Content;
use reader::Reader;
pub use reader::block_summary;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Slack's subtype of the parent of an assistant's thread. Its text is a placeholder that nobody wrote.
pub const ASSISTANT_PARENT_SUBTYPE: &str = "assistant_app_thread";
/// Maximum number of user groups that one message can mention. Further mentions are ignored.
const GROUPS_MAX: usize = 10;
/// Once this many parts were not found in a message's `text`, further parts are not looked for.
const MISSES_MAX: usize = 16;
/// JSON without any of these mentions nobody. An escape of JSON or Markdown can hide the first four.
const MENTION_SIGNS: [&str; 6] = ["<@", "<!", "\"user", "broadcast", "\\u00", "markdown"];

/// The people whom a message addresses.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Mentions {
    /// The first [`MENTIONS_MAX`] users that it names.
    pub users: BTreeSet<UserId>,
    /// The ids of the first ten user groups that it names.
    pub groups: BTreeSet<String>,
    /// Whether it has `@channel` or `@everyone`.
    pub channel: bool,
    /// Whether it has `@here`.
    pub here: bool,
}

impl Mentions {
    /// Finds a message's mentions. JSON is parsed only if it may contain one.
    pub fn of(content: &Content) -> Self {
        let may_mention =
            |json: &str| !json.is_empty() && MENTION_SIGNS.iter().any(|sign| json.contains(sign));
        if may_mention(&content.blocks) || may_mention(&content.attachments) {
            Self::in_markup(MessageText::of(content).own())
        } else {
            Self::in_markup([content.text.as_str()])
        }
    }

    /// Finds the mentions in texts of markup.
    pub fn in_markup<'a>(parts: impl IntoIterator<Item = &'a str>) -> Self {
        let mut found = Self::default();
        for target in parts.into_iter().flat_map(targets) {
            match target.split_once('^').unwrap_or((target, "")) {
                ("!channel" | "!everyone", _) => found.channel = true,
                ("!here", _) => found.here = true,
                ("!subteam", id) if found.groups.len() < GROUPS_MAX => {
                    found.groups.insert(id.to_owned());
                }
                _ if found.users.len() < MENTIONS_MAX => found.users.extend(user(target)),
                _ => {}
            }
        }
        found
    }

    /// Returns whether the message has `@channel`, `@everyone` or `@here`.
    pub fn is_broadcast(&self) -> bool {
        self.channel || self.here
    }
}

/// The texts of a message, as escaped markup. Literal text is escaped, so it never reads as a mention.
#[derive(Debug)]
pub struct MessageText<'a> {
    text: &'a str,
    shown: Vec<String>,
    incidental: Vec<String>,
}

impl<'a> MessageText<'a> {
    /// Reads a stored message.
    pub fn of(content: &'a Content) -> Self {
        let parse = |json: &str| match json {
            "" => Value::Null,
            _ => serde_json::from_str(&flattened(json, STORED_DEPTH_MAX)).unwrap_or_default(),
        };
        Self::of_json(&content.text, &parse(&content.blocks), &parse(&content.attachments))
    }

    /// Reads a message in Slack's JSON form.
    pub(crate) fn of_json(text: &'a str, blocks: &Value, attachments: &Value) -> Self {
        let Reader { mut shown, incidental, .. } = Reader::of(blocks, attachments);
        let mut is_new = absent_from(text);
        shown.retain(|part| is_new(part));
        Self { text, shown, incidental }
    }

    /// Returns what the author says, in reading order. A part that repeats the `text` is left out.
    pub(crate) fn own(&self) -> impl Iterator<Item = &str> {
        [self.text].into_iter().chain(self.shown.iter().map(String::as_str)).filter(|part| !part.is_empty())
    }

    /// Returns [`Self::own`], and the texts that notify nobody: link previews, menus, dialogs and the URLs of buttons.
    pub fn searchable(&self) -> impl Iterator<Item = &str> {
        self.own().chain(self.incidental.iter().map(String::as_str))
    }

    /// Returns every mention of a user, without a limit.
    pub fn named_users(&self) -> impl Iterator<Item = UserId> {
        self.own().flat_map(targets).filter_map(user)
    }

    /// Returns the plain text in which keywords are looked for. No phrase matches across the NUL between two parts.
    pub fn for_keywords(&self) -> String {
        plain(&self.own().collect::<Vec<_>>().join("\0"), &BTreeMap::new())
    }

    /// Returns the markup that a notification quotes. It also omits parts that repeat the `text` in other formatting.
    pub fn preview(&self) -> String {
        let text = unformatted(self.text);
        let mut is_new = absent_from(&text);
        let others = self.shown.iter().map(String::as_str).filter(|part| is_new(&unformatted(part)));
        [self.text].into_iter().chain(others).filter(|part| !part.is_empty()).collect::<Vec<_>>().join("\n")
    }
}

/// Returns a filter for the parts that a text does not contain, in their order and between white space.
fn absent_from(mut text: &str) -> impl FnMut(&str) -> bool {
    let mut misses = 0;
    move |part| {
        let part = part.trim();
        let is_whole = |at: &usize| {
            let neighbours = [text[..*at].chars().next_back(), text[at + part.len()..].chars().next()];
            neighbours.into_iter().flatten().all(char::is_whitespace)
        };
        if part.is_empty() || misses == MISSES_MAX {
            return !part.is_empty();
        }
        let found = text.match_indices(part).map(|(at, _)| at).find(is_whole);
        match found {
            Some(at) => text = &text[at + part.len()..],
            None => misses += 1,
        }
        found.is_none()
    }
}

/// Reduces markup to its words and the targets of its references.
fn unformatted(markup: &str) -> String {
    let pieces = markup.split_inclusive(['<', '>']).map(|piece| match piece.strip_suffix('>') {
        Some(inside) => inside.split('|').next().unwrap_or(inside),
        None => piece,
    });
    let bare = pieces.collect::<String>().replace("&gt;", " ").replace(['*', '_', '~', '`', '<'], "");
    bare.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the targets of the references in markup, such as `@U1` and `!here`.
fn targets(markup: &str) -> impl Iterator<Item = &str> {
    memchr::memchr_iter(b'<', markup.as_bytes()).filter_map(|at| {
        let rest = &markup[at + 1..];
        let (inside, after) = rest.split_at(memchr::memchr2(b'<', b'>', rest.as_bytes())?);
        if after.starts_with('>') { inside.split('|').next() } else { None }
    })
}

fn user(target: &str) -> Option<UserId> {
    UserId::parse(target.strip_prefix('@')?).ok()
}

/// Returns the conversations that markup links to, in reading order.
pub fn linked_conversations(markup: &str) -> Vec<ConversationId> {
    targets(markup).filter_map(|target| ConversationId::parse(target.strip_prefix('#')?).ok()).collect()
}

/// Returns markup as a person reads it. `names` has the names of users and user groups by id, and those of
/// conversations by `#` and id.
pub fn plain(markup: &str, names: &BTreeMap<String, String>) -> String {
    let mut parts = markup.split('<');
    let mut plain = unescaped(parts.next().unwrap_or_default());
    for part in parts {
        let (inside, rest) = part.split_once('>').unwrap_or(("", part));
        let (target, label) = inside.split_once('|').unwrap_or((inside, ""));
        let shown = match target.strip_prefix('@').or(target.strip_prefix("!subteam^")) {
            Some(id) => format!("@{}", names.get(id).map_or(label.trim_start_matches('@'), String::as_str)),
            None if target.starts_with('#') => {
                format!("#{}", names.get(target).map_or(label, String::as_str))
            }
            None if !label.is_empty() => label.to_owned(),
            None if target.starts_with('!') => {
                format!("@{}", target[1..].split('^').next().unwrap_or_default())
            }
            None => target.to_owned(),
        };
        plain.push_str(&unescaped(&shown));
        plain.push_str(&unescaped(rest));
    }
    plain
}
