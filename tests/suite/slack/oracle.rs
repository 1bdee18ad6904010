//! Checks responses and events against the field names and JSON types of Slack's own samples
//! (`golden/slack-shapes.json`).
//!
//! Waggle may not use other names or types. It may omit fields, except those that Slack always includes.

use crate::prelude::*;
use serde_json::Map;
use std::sync::LazyLock;

type Shape = BTreeMap<String, String>;

/// Fields whose contents are not checked.
const OPAQUE: [&str; 14] = [
    "assistant_app_thread",
    "args",
    "attachments",
    "blocks",
    "emoji",
    "files",
    "home_view",
    "icon",
    "icons",
    "metadata",
    "prefs",
    "previous_message",
    "view",
    "shares",
];

/// Fields that Slack documents or its web client reads, but that no sample contains.
const DOCUMENTED: [(&str, &str, &str); 59] = [
    ("api/chat.stopStream", "channel", "string"),
    ("api/chat.stopStream", "ts", "string"),
    ("api/chat.stopStream", "message", "object"),
    ("api/chat.stopStream", "message.streaming_state", "string"),
    ("api/conversations.info", "home_view", "object"),
    ("api/search.all", "posts", "object"),
    ("api/search.all", "posts.total", "number"),
    ("api/search.all", "posts.matches", "array"),
    ("rtm/MessageEvent", "is_ephemeral", "bool"),
    ("rtm/SubteamUpdatedEvent", "subteam.users[]", "string"),
    ("api/stars.list", "paging.count", "number"),
    ("rtm/UserChangeEvent", "event_ts", "string"),
    ("rtm/TeamJoinEvent", "event_ts", "string"),
    ("api/usergroups.create", "usergroup.user_count", "number"),
    ("api/usergroups.disable", "usergroup.user_count", "number"),
    ("api/usergroups.enable", "usergroup.user_count", "number"),
    ("api/usergroups.update", "usergroup.user_count", "number"),
    ("api/usergroups.users.update", "usergroup.user_count", "number"),
    ("api/pins.list", "items[].message", "object"),
    ("api/pins.list", "items[].channel", "string"),
    ("api/auth.revoke", "revoked", "bool"),
    ("api/conversations.leave", "not_in_channel", "bool"),
    ("api/files.list", "response_metadata", "object"),
    ("api/files.list", "response_metadata.next_cursor", "string"),
    ("api/files.info", "file.thumb_480_w", "number"),
    ("api/files.info", "file.thumb_480_h", "number"),
    ("rtm/FileDeletedEvent", "channel_ids[]", "string"),
    ("rtm/ChannelMarkedEvent", "unread_count", "number"),
    ("rtm/ChannelMarkedEvent", "unread_count_display", "number"),
    ("rtm/GroupMarkedEvent", "unread_count", "number"),
    ("rtm/GroupMarkedEvent", "unread_count_display", "number"),
    ("rtm/ImMarkedEvent", "unread_count", "number"),
    ("rtm/ImMarkedEvent", "unread_count_display", "number"),
    ("rtm/ReconnectUrlEvent", "url", "string"),
    ("rtm/MessageEvent", "item_type", "string"),
    ("rtm/MessageEvent", "item", "object"),
    ("rtm/MessageEvent", "item.type", "string"),
    ("rtm/MessageEvent", "item.channel", "string"),
    ("rtm/MessageEvent", "item.message", "object"),
    ("api/conversations.history", "messages[].item_type", "string"),
    ("api/conversations.history", "messages[].item", "object"),
    ("api/conversations.history", "messages[].item.type", "string"),
    ("api/conversations.history", "messages[].item.channel", "string"),
    ("api/conversations.history", "messages[].item.message", "object"),
    ("api/conversations.history", "messages[].item.message.type", "string"),
    ("api/conversations.history", "messages[].item.message.ts", "string"),
    ("api/conversations.history", "messages[].name", "string"),
    ("api/conversations.history", "messages[].old_name", "string"),
    ("api/reminders.add", "reminder.channel", "string"),
    ("api/reminders.add", "reminder.recurrence", "object"),
    ("api/reminders.add", "reminder.recurrence.frequency", "string"),
    ("api/reminders.add", "reminder.recurrence.weekdays", "array"),
    ("api/reminders.add", "reminder.recurrence.weekdays[]", "string"),
    ("api/users.profile.set", "profile.api_app_id", "string"),
    ("api/users.profile.set", "profile.bot_id", "string"),
    ("api/dnd.info", "snooze_enabled", "bool"),
    ("api/dnd.info", "snooze_endtime", "number"),
    ("api/dnd.info", "snooze_remaining", "number"),
    ("api/dnd.info", "snooze_is_indefinite", "bool"),
];

/// Frames without a sample. `pong` is a response to a client frame; only Slack's own clients use the others.
const UNSAMPLED_FRAMES: [&str; 11] = [
    "ai_agent_session",
    "ai_assistant_prompts",
    "ai_assistant_status",
    "ai_assistant_title",
    "pong",
    "thread_marked",
    "thread_subscribed",
    "thread_unsubscribed",
    "view_closed",
    "view_opened",
    "view_updated",
];

/// Methods without a sample, whose own tests check the fields. Slack's own client apps call most of them on behalf of
/// users. Many return only `ok`.
const UNSAMPLED: [&str; 38] = [
    "rtm.start",
    "agents.sessions.rename",
    "agents.sessions.setStatus",
    "apps.actions.v2.execute",
    "apps.home.dispatchOpenEvent",
    "blocks.actions",
    "blocks.suggestions",
    "admin.conversations.convertToPrivate",
    "calls.add",
    "calls.end",
    "calls.info",
    "calls.participants.add",
    "calls.participants.remove",
    "calls.start",
    "calls.update",
    "chat.attachmentAction",
    "chat.attachmentSuggestion",
    "chat.command",
    "client.agentContext",
    "client.agentStop",
    "client.agentThreads",
    "client.appCommands",
    "subscriptions.thread.add",
    "subscriptions.thread.mark",
    "subscriptions.thread.remove",
    "subscriptions.thread.list",
    "subscriptions.thread.markAll",
    "activity.list",
    "activity.mark",
    "inbox.counts",
    "conversations.counts",
    "conversations.markAll",
    "conversations.markUnread",
    "conversations.receipts",
    "users.prefs.get",
    "users.prefs.set",
    "views.close",
    "views.submit",
];

/// The paths at which messages appear in responses and events.
const MESSAGE: &[&str] = &[
    "message",
    "messages[]",
    "items[].message",
    "item.message",
    "root",
    "messages[].root",
    "channel.latest",
];

/// Required fields, by the key under which the object appears. A field is required if Slack's API description says so,
/// or if a strict client fails without it. Avatars are excluded because Waggle has no default ones.
const REQUIRED_FIELDS: [(&[&str], &str); 15] = [
    (
        &["channel", "channels[]"],
        "id name name_normalized created creator is_archived is_channel is_general is_group is_im is_mpim \
         is_org_shared is_private is_shared topic purpose",
    ),
    (&["im"], "id created is_im is_org_shared user priority"),
    (&["topic", "purpose"], "value creator last_set"),
    (&["message", "messages[]", "root"], "type ts text"),
    (&["found"], "iid type team channel user username ts text permalink"),
    (
        &["file", "files[]", "matches[]"],
        "id created timestamp name title mimetype filetype pretty_type user editable size mode is_external \
         external_type is_public public_url_shared display_as_bot username url_private url_private_download \
         permalink channels groups ims comments_count",
    ),
    (&["user", "members[]"], "id team_id name deleted profile is_bot is_app_user updated"),
    (
        &["profile"],
        "real_name real_name_normalized display_name display_name_normalized avatar_hash title phone skype \
         status_text status_emoji fields",
    ),
    (
        &["usergroup", "usergroups[]", "subteam"],
        "id team_id is_usergroup is_subteam is_external name handle description date_create date_update \
         date_delete auto_provision enterprise_subteam_id created_by updated_by prefs",
    ),
    (&["team"], "id name domain email_domain icon"),
    (&["bot"], "id deleted name updated app_id"),
    (&["reminder", "reminders[]"], "id creator user text recurring"),
    (&["reactions[]"], "name users count"),
    (&["paging"], "count total page pages"),
    (&["pagination"], "first last page page_count per_page total_count"),
];

/// Returns the required fields of the object at this path.
fn required_fields(json_path: &str, object: &Map<String, Value>) -> impl Iterator<Item = &'static str> {
    let name = match json_path.rsplit('.').next().unwrap_or_default() {
        "channel" | "channels[]" if object.get("is_im") == Some(&true.into()) => "im",
        "matches[]" if json_path.starts_with("messages") => "found",
        // By default, `conversations.open` returns only the id.
        "channel" if object.keys().eq(["id"]) => "",
        // An event about a pinned or starred message carries only its location.
        "message" if json_path.ends_with("item.message") => "",
        name => name,
    };
    let fields =
        REQUIRED_FIELDS.iter().find(|(names, _)| names.contains(&name)).map_or("", |(_, fields)| fields);
    fields.split_whitespace()
}

/// A kind of object that appears in several responses. Each sample shows only some of its fields.
struct ObjectClass {
    /// The object's paths in a response, such as `channel` and `channels[]`.
    paths: &'static [&'static str],
    /// The union of its fields over all samples.
    fields: Shape,
}

/// The shapes, which are parsed once for all tests.
pub(crate) static SHAPES: LazyLock<ShapeOracle> = LazyLock::new(ShapeOracle::load);

pub(crate) struct ShapeOracle {
    shapes: BTreeMap<String, Shape>,
    classes: Vec<ObjectClass>,
}

impl ShapeOracle {
    pub(super) fn load() -> Self {
        let golden: Value = serde_json::from_str(include_str!("../../golden/slack-shapes.json")).unwrap();
        let mut shapes: BTreeMap<String, Shape> = serde_json::from_value(golden["shapes"].clone()).unwrap();
        // `search.all` combines the two other searches.
        let both = ["api/search.messages", "api/search.files"].map(|name| shapes[name].clone());
        shapes.entry("api/search.all".to_owned()).or_default().extend(both.into_iter().flatten());
        for (name, field, kind) in DOCUMENTED {
            shapes.get_mut(name).unwrap().insert(field.to_owned(), kind.to_owned());
        }
        // A message event has all the fields of a message.
        let events = |name: &str| name == "rtm/MessageEvent" || name.starts_with("events/Message");
        let message = fields(&shapes, MESSAGE);
        for (_, shape) in shapes.iter_mut().filter(|(name, _)| events(name)) {
            shape.extend(message.iter().map(|(name, kind)| (name.clone(), kind.clone())));
        }
        let classes =
            [&["channel", "channels[]"][..], MESSAGE, &["user", "members[]"][..], &["file", "files[]"][..]];
        let classes = classes.map(|paths| ObjectClass { paths, fields: fields(&shapes, paths) }).into();
        Self { shapes, classes }
    }

    /// Returns the problems with a method's response, one per line.
    pub(crate) fn reply(&self, method: &str, reply: &Value) -> Vec<String> {
        if UNSAMPLED.contains(&method) {
            return Vec::new();
        }
        self.check(&format!("api/{method}"), reply)
    }

    /// Returns the problems with an RTM frame, one per line.
    pub(crate) fn frame(&self, frame: &Value) -> Vec<String> {
        let Some(kind) = frame["type"].as_str().filter(|kind| !UNSAMPLED_FRAMES.contains(kind)) else {
            return Vec::new();
        };
        let subtype = frame["subtype"].as_str().filter(|_| kind == "message");
        let name = match subtype {
            Some("message_changed") => "events/MessageChangedPayload".to_owned(),
            Some("message_deleted") => "events/MessageDeletedPayload".to_owned(),
            Some("message_replied") => "events/MessageRepliedPayload".to_owned(),
            Some("bot_message") => "events/MessageBotPayload".to_owned(),
            Some("pinned_item" | "reminder_add") => "rtm/MessageEvent".to_owned(),
            Some("thread_broadcast") => "events/MessageThreadBroadcastPayload".to_owned(),
            Some(other) => format!("events/Message{}Payload", camel(&other.replace("group_", "channel_"))),
            None => format!("rtm/{}Event", camel(kind)),
        };
        self.check(&name, frame)
    }

    fn check(&self, name: &str, value: &Value) -> Vec<String> {
        let Some(shape) = self.shapes.get(name) else { return vec![format!("there is no sample of {name}")] };
        let mut wrong = Vec::new();
        self.walk(shape, "", value, &mut wrong);
        wrong.iter().map(|line| format!("{name}: {line}")).collect()
    }

    fn walk(&self, shape: &Shape, path: &str, value: &Value, wrong: &mut Vec<String>) {
        let json_path = if path.is_empty() { "." } else { path };
        match (self.known(shape, json_path), kind(value)) {
            // A conversation without messages has no latest one.
            (Some(_), "null") if json_path == "channel.latest" => {}
            (None, found) => {
                return wrong.push(format!("{json_path} ({found}) is not one of Slack's fields"));
            }
            (Some(known), found) if known != found => {
                return wrong.push(format!("{json_path} is {found}, Slack's is {known}"));
            }
            _ => {}
        }
        if OPAQUE.contains(&json_path) || OPAQUE.iter().any(|name| json_path.ends_with(&format!(".{name}"))) {
            return;
        }
        let join = |name: &str| {
            // Samples that are keyed by user id use one placeholder id.
            let name = if name.starts_with('U') { "U00000000" } else { name };
            if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") }
        };
        match value {
            Value::Object(map) => {
                let lacks = required_fields(json_path, map).filter(|name| !map.contains_key(*name));
                let lacks = lacks.filter(|name| is_shown(shape, json_path, name));
                wrong.extend(lacks.map(|name| format!("{json_path} has no {name}")));
                map.iter().for_each(|(name, value)| self.walk(shape, &join(name), value, wrong))
            }
            Value::Array(items) => {
                items.iter().for_each(|item| self.walk(shape, &format!("{path}[]"), item, wrong));
            }
            _ => {}
        }
    }

    fn known<'a>(&'a self, shape: &'a Shape, json_path: &str) -> Option<&'a str> {
        let known =
            shape.get(json_path).or_else(|| self.classes.iter().find_map(|class| class.known(json_path)));
        known.map(String::as_str)
    }
}

impl ObjectClass {
    fn known(&self, json_path: &str) -> Option<&String> {
        let prefix = self.paths.iter().find(|prefix| json_path.starts_with(&format!("{prefix}.")))?;
        self.fields.get(&json_path[prefix.len() + 1..])
    }
}

/// Returns whether the sample includes this field of an object. Some samples show only a few fields; a sample that
/// shows none stands for the whole object.
fn is_shown(shape: &Shape, json_path: &str, name: &str) -> bool {
    let inside = format!("{json_path}.");
    shape.contains_key(&format!("{inside}{name}")) || !shape.keys().any(|path| path.starts_with(&inside))
}

fn fields(shapes: &BTreeMap<String, Shape>, paths: &[&str]) -> Shape {
    let all = shapes.values().flatten();
    let inside = |path: &str| {
        let prefix = paths.iter().find(|prefix| path.starts_with(&format!("{prefix}.")))?;
        Some(path[prefix.len() + 1..].to_owned())
    };
    all.filter_map(|(path, kind)| Some((inside(path)?, kind.clone()))).collect()
}

fn kind(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "bool",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}

fn camel(snake: &str) -> String {
    let upper = |word: &str| {
        let mut letters = word.chars();
        let first = letters.next().map(|letter| letter.to_ascii_uppercase());
        first.into_iter().chain(letters).collect::<String>()
    };
    snake.split('_').map(upper).collect()
}

#[test]
fn oracle_detects_wrong_names_wrong_types_and_missing_fields() {
    let oracle = ShapeOracle::load();
    let good = serde_json::json!({ "ok": true, "channel": "C1", "ts": "1.000001" });
    assert_eq!(oracle.reply("chat.delete", &good), Vec::<String>::new());
    let wrong = serde_json::json!({ "ok": 1, "channel": null, "when": "now" });
    let lines = oracle.reply("chat.delete", &wrong);
    assert_eq!(lines.len(), 3, "{lines:?}");
    assert_eq!(oracle.reply("chat.nothing", &good).len(), 1);
    let partial =
        serde_json::json!({ "ok": true, "message": { "type": "message", "text": "", "reactions": [{}] } });
    let lines = oracle.reply("reactions.get", &partial);
    assert_eq!(lines.len(), 4, "expected the missing ts and three reaction fields: {lines:?}");
}
