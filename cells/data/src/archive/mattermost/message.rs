//! Converts a post to a message in Slack's format, with this workspace's ids. Pure.

use super::derive_id;
use super::lines::Post;
use super::posts::Record;
use actors_admin::archive_placement::Fingerprint;
use actors_model::markup;
use proto::ts;
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum length of a message's text in a node with the default settings, in characters.
const TEXT_CHARS_MAX: usize = 40_000;
/// The fields of an integration's attachment that hold Markdown, plain text and links. Its buttons are left out,
/// because they call the integration with secrets.
const MARKDOWN_FIELDS: [&str; 2] = ["pretext", "text"];
const PLAIN_FIELDS: [&str; 5] = ["author_name", "color", "fallback", "footer", "title"];
const LINK_FIELDS: [&str; 6] =
    ["author_icon", "author_link", "footer_icon", "image_url", "thumb_url", "title_link"];
/// The ends of Mattermost's emoji names for Slack's skin tones. Longer ends precede those that they contain.
const SKIN_TONES: [(&str, u8); 5] = [
    ("_medium_light_skin_tone", 3),
    ("_medium_dark_skin_tone", 5),
    ("_light_skin_tone", 2),
    ("_medium_skin_tone", 4),
    ("_dark_skin_tone", 6),
];

/// The local ids for the names in an export.
#[derive(Default)]
pub(in crate::archive) struct Names {
    pub(in crate::archive) users: BTreeMap<String, String>,
    /// The public channels, by team and name. A mention of a private one stays text, as it is for most readers there.
    pub(in crate::archive) channels: BTreeMap<String, BTreeMap<String, String>>,
}

/// A message that still lacks its timestamp, its thread and its files.
pub(in crate::archive) struct Converted {
    pub(in crate::archive) message: Value,
    pub(in crate::archive) fingerprint: Fingerprint,
    /// Slack's list of reactions, if there are any.
    pub(in crate::archive) reactions: Option<Value>,
    pub(in crate::archive) is_pinned: bool,
    pub(in crate::archive) files: Vec<AttachedFile>,
}

pub(in crate::archive) struct AttachedFile {
    pub(in crate::archive) id: String,
    pub(in crate::archive) path: String,
}

impl Names {
    pub(in crate::archive) fn user(&self, name: &str) -> &str {
        self.users.get(name).map_or("", String::as_str)
    }

    /// A direct conversation has no team. There a name stands for a channel only if a single team has it.
    fn channel(&self, team: &str, name: &str) -> Option<&String> {
        let teams = self.channels.iter().filter(|(own, _)| team.is_empty() || *own == team);
        let mut found = teams.filter_map(|(_, channels)| channels.get(name));
        found.next().filter(|_| found.next().is_none())
    }

    /// Converts Markdown that was written in a team.
    pub(in crate::archive) fn markup(&self, team: &str, text: &str) -> String {
        let resolve = |sign: char, name: &str| match sign {
            '@' => self.users.get(name).cloned(),
            _ => self.channel(team, name).cloned(),
        };
        let converted = markup::from_mattermost(text, &resolve);
        // A mention's id is longer than its name. The message matters more than its formatting.
        let is_long = converted.len() > TEXT_CHARS_MAX
            && markup::unescaped(&converted).chars().count() > TEXT_CHARS_MAX;
        if is_long { markup::literal(text) } else { converted }
    }

    pub(in crate::archive) fn convert(&self, team: &str, record: &Record) -> Converted {
        let post = &record.post;
        let mut message = self.notice(team, post).unwrap_or_else(|| self.ordinary(team, post));
        if post.edit_at > post.create_at {
            let edited = ts::format(post.edit_at.saturating_mul(1000));
            message["edited"] = json!({ "user": self.user(&post.user), "ts": edited });
        }
        if !record.starts.is_empty() {
            // Only the existence of replies matters: it decides whether an erased author's message leaves a tombstone.
            message["reply_count"] = 1.into();
        }
        let field = |name: &str| message[name].as_str().unwrap_or_default();
        let fingerprint = Fingerprint::new(field("user"), field("text"));
        // The time keeps the files of two exports apart if a converter has given them the same path.
        let file = |path: &String| AttachedFile {
            id: derive_id('F', &[path, &post.create_at.to_string()]),
            path: path.clone(),
        };
        let mut seen = BTreeSet::new();
        let paths = post.attachments.iter().map(|file| &file.path).filter(|path| seen.insert(*path));
        Converted {
            message,
            fingerprint,
            reactions: self.reactions(post),
            is_pinned: post.is_pinned == Some(true),
            files: paths.map(file).collect(),
        }
    }

    /// Converts a system message that Waggle has too. Any other keeps its text.
    fn notice(&self, team: &str, post: &Post) -> Option<Value> {
        let prop = |name: &str| post.props[name].as_str();
        let (subtype, user) = match post.kind.strip_prefix("system_")? {
            "join_channel" | "guest_join_channel" | "join_team" => ("channel_join", post.user.as_str()),
            "leave_channel" | "leave_team" => ("channel_leave", post.user.as_str()),
            "add_to_channel" | "add_guest_to_chan" | "add_to_team" => {
                ("channel_join", prop("addedUsername")?)
            }
            "remove_from_channel" => ("channel_leave", prop("removedUsername")?),
            "header_change" => ("channel_topic", post.user.as_str()),
            "purpose_change" => ("channel_purpose", post.user.as_str()),
            "channel_deleted" => ("channel_archive", post.user.as_str()),
            "channel_restored" => ("channel_unarchive", post.user.as_str()),
            _ => return None,
        };
        let mut notice = json!({ "subtype": subtype, "user": self.users.get(user)? });
        match subtype {
            "channel_topic" => notice["topic"] = self.markup(team, prop("new_header")?).into(),
            "channel_purpose" => notice["purpose"] = markup::literal(prop("new_purpose")?).into(),
            _ => {}
        }
        Some(notice)
    }

    fn ordinary(&self, team: &str, post: &Post) -> Value {
        let action = post.props["message"].as_str().filter(|_| post.kind == "me");
        let mut message = Map::new();
        message.insert("user".into(), self.user(&post.user).into());
        message.insert("text".into(), self.markup(team, action.unwrap_or(&post.message)).into());
        let mut message = Value::Object(message);
        if action.is_some() {
            message["subtype"] = "me_message".into();
        }
        if !self.users.contains_key(&post.user) {
            message["username"] = post.user.as_str().into();
        }
        if post.props["from_webhook"] == "true" || post.props["from_webhook"] == true {
            message["subtype"] = "bot_message".into();
            message["username"] = post.props["override_username"].as_str().unwrap_or(&post.user).into();
            if let Some(emoji) = post.props["override_icon_emoji"].as_str().filter(|emoji| !emoji.is_empty())
            {
                message["icons"] = json!({ "emoji": format!(":{}:", emoji.trim_matches(':')) });
            }
        }
        if let Some(attachments) = post.props["attachments"].as_array() {
            message["attachments"] =
                attachments.iter().map(|attachment| self.attachment(team, attachment)).collect();
        }
        message
    }

    fn attachment(&self, team: &str, source: &Value) -> Value {
        let mut attachment = json!({ "mrkdwn_in": ["pretext", "text", "fields"] });
        let mut copy = |names: &[&str], convert: &dyn Fn(&str) -> Option<String>| {
            for name in names {
                if let Some(text) = source[name].as_str().filter(|text| !text.is_empty()).and_then(convert) {
                    attachment[name] = text.into();
                }
            }
        };
        copy(&MARKDOWN_FIELDS, &|text| Some(self.markup(team, text)));
        copy(&PLAIN_FIELDS, &|text| Some(markup::literal(text)));
        copy(&LINK_FIELDS, &|url| {
            (url.starts_with("https://") || url.starts_with("http://")).then(|| url.to_owned())
        });
        let field = |field: &Value| {
            let value = match &field["value"] {
                Value::Null => String::new(),
                Value::String(text) => self.markup(team, text),
                other => markup::literal(&other.to_string()),
            };
            let title = markup::literal(field["title"].as_str().unwrap_or_default());
            json!({ "title": title, "value": value, "short": field["short"] == true })
        };
        if let Some(fields) = source["fields"].as_array() {
            attachment["fields"] = fields.iter().map(field).collect();
        }
        attachment
    }

    fn reactions(&self, post: &Post) -> Option<Value> {
        let mut seen = BTreeSet::new();
        let distinct =
            post.reactions.iter().filter(|reaction| seen.insert((&reaction.user, &reaction.emoji_name)));
        let all: Vec<Value> = distinct
            .map(|reaction| json!({ "name": emoji_name(&reaction.emoji_name), "users": [self.user(&reaction.user)] }))
            .collect();
        (!all.is_empty()).then(|| all.into())
    }
}

fn emoji_name(name: &str) -> String {
    let toned = SKIN_TONES
        .iter()
        .find_map(|(end, tone)| Some(format!("{}::skin-tone-{tone}", name.strip_suffix(end)?)));
    toned.unwrap_or_else(|| name.to_owned())
}
