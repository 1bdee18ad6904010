//! Builds and reads test archives.

use crate::prelude::*;
use std::fs::File;
use std::io::Read;
use zip::ZipArchive;

/// The files of an archive, by name.
#[derive(Debug, Clone, Default)]
pub(super) struct ArchiveFiles(pub(super) BTreeMap<String, Value>);

impl ArchiveFiles {
    pub(super) fn put(&mut self, name: &str, value: Value) {
        self.0.insert(name.to_owned(), value);
    }
    /// Appends an object to a file's list.
    pub(super) fn list(&mut self, name: &str, value: Value) {
        self.0.entry(name.to_owned()).or_insert_with(|| json!([])).as_array_mut().unwrap().push(value);
    }
    /// Truncates a file to its first `count` objects.
    pub(super) fn truncate(&mut self, name: &str, count: usize) {
        self.0.get_mut(name).and_then(Value::as_array_mut).unwrap().truncate(count);
    }
    pub(super) fn remove(&mut self, name: &str) {
        assert!(self.0.remove(name).is_some(), "{name}");
    }
    pub(super) fn write(&self, file: &Path) -> Result<()> {
        let files = self.0.iter().map(|(name, value)| (name.as_str(), format!("{value:#}").into_bytes()));
        write(file, files)
    }
    /// Packs the files, and imports them into a workspace.
    pub(super) async fn import(&self, node: &Node, workspace: &str) -> Result<Value> {
        let file = node.data.root().join("import.zip");
        self.write(&file)?;
        super::import(node, &file, workspace).await
    }

    pub(super) fn read(file: &Path) -> Result<Self> {
        let mut zip = ZipArchive::new(File::open(file)?)?;
        let mut parts = Self::default();
        for entry in 0..zip.len() {
            let mut entry = zip.by_index(entry)?;
            let name = entry.name()?.into_owned();
            let mut text = String::new();
            entry.read_to_string(&mut text)?;
            parts.put(&name, serde_json::from_str(&text)?);
        }
        Ok(parts)
    }
    /// Returns the files without the values that differ between workspaces: the workspace id, the times at which users
    /// and pins were added, and the ids of direct conversations, which derive from the workspace id.
    pub(super) fn normalized(&self) -> Vec<Value> {
        let mut settled: Vec<Value> = self.0.values().cloned().collect();
        settled.iter_mut().for_each(normalize);
        settled.sort_by_key(Value::to_string);
        settled
    }
}

fn normalize(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(normalize),
        Value::Object(fields) => {
            for own in ["team", "team_id", "context_team_id", "updated"] {
                fields.remove(own);
            }
            if fields.get("is_im") == Some(&json!(true)) || fields.get("is_mpim") == Some(&json!(true)) {
                ["id", "name", "name_normalized"].iter().for_each(|own| _ = fields.remove(*own));
            }
            fields.values_mut().for_each(normalize);
        }
        _ => {}
    }
}

pub(super) fn write<'a>(file: &Path, files: impl Iterator<Item = (&'a str, Vec<u8>)>) -> Result<()> {
    let files = Vec::from_iter(files);
    let entries = Vec::from_iter(files.iter().map(|(name, bytes)| (*name, &bytes[..])));
    Ok(fs::write(file, zip_of(&entries)?)?)
}

pub(super) fn message(ts: &str, user: &str, text: &str) -> Value {
    json!({ "type": "message", "ts": ts, "user": user, "text": text })
}

/// Adds fields to an object.
fn merged(mut object: Value, more: Value) -> Value {
    object.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    object
}

/// Builds a workspace with four users and one conversation of each kind.
pub(super) fn acme() -> ArchiveFiles {
    let [ann, bob, old, bot] = ["U0ANN00001", "U0BOB00001", "U0OLD00001", "U0BOT00001"];
    let mut parts = ArchiveFiles::default();
    let with = |ts: &str, user: &str, text: &str, more: Value| merged(message(ts, user, text), more);
    let user = |id: &str, name: &str, more: Value| {
        merged(json!({ "id": id, "name": name, "profile": { "email": format!("{name}@example.org") } }), more)
    };
    parts.put(
        "users.json",
        json!([
            user(ann, "ann", json!({ "real_name": "Ann Lee" })),
            user(bob, "bob", json!({ "is_admin": true })),
            user(old, "old", json!({ "deleted": true, "profile": {} })),
            user(bot, "robo", json!({ "is_bot": true, "profile": { "bot_id": "B0BOT00001" } })),
        ]),
    );
    let created = 1_500_000_000;
    let topic = json!({ "value": "soup", "creator": bob, "last_set": created + 500 });
    let pins = json!([{ "id": "1500000100.000200", "type": "C", "user": bob }]);
    let channel = |id: &str, name: &str, members: Value| {
        merged(channel(id, name, &[]), json!({ "created": created, "creator": ann, "members": members }))
    };
    let mut general = channel("C0GENERAL1", "general", json!([ann, bob, "U0NOBODY01"]));
    general["topic"] = topic;
    general["pins"] = pins;
    let archived = merged(channel("C0OLD00001", "old.stuff", json!([])), json!({ "is_archived": true }));
    parts.put("channels.json", json!([general, archived]));
    parts.put("groups.json", json!([channel("G0SECRET01", "secret", json!([bob]))]));
    parts.put("dms.json", json!([{ "id": "D0ANNBOB01", "created": created, "members": [ann, bob] }]));
    parts.put("mpims.json", json!([channel("G0MPIM0001", "mpdm-ann--bob--robo-1", json!([ann, bob, bot]))]));
    for folder in ["old.stuff", "secret", "D0ANNBOB01", "mpdm-ann--bob--robo-1"] {
        let only = message("1500000100.000200", bob, &format!("in {folder}"));
        parts.put(&format!("{folder}/2017-07-14.json"), json!([only]));
    }
    let thread = "1500000100.000200";
    let reactions = json!([{ "name": "tada", "users": [bob, ann], "count": 2 }]);
    let edited = json!({ "user": ann, "ts": "1500000150.000000" });
    let file = json!({ "id": "F01", "name": "a.png", "url_private": "https://example.org/a.png" });
    parts.put(
        "general/2017-07-14.json",
        json!([
            with("1500000000.000000", ann, &format!("<@{ann}> has joined"), json!({ "subtype": "channel_join" })),
            with(thread, ann, "hello", json!({ "thread_ts": thread, "reactions": reactions, "edited": edited })),
            with("1500000200.000200", bob, "reply", json!({ "thread_ts": thread })),
            with("1500000300.000200", ann, "both", json!({ "thread_ts": thread, "subtype": "thread_broadcast" })),
            with("1500000500.000200", bob, "set", json!({ "subtype": "channel_topic", "topic": "soup" })),
            { "type": "message", "subtype": "bot_message", "text": "beep", "ts": "1500000600.0", "username": "robo" },
            with("1500000700.000000", "U0STRANGE1", "who?", json!({ "user_profile": { "real_name": "Eve" } })),
            with("1500000800.000000", ann, "look", json!({ "files": [file] })),
        ]),
    );
    parts.put(
        "general/2017-07-20.json",
        json!([
            with("1500508800.000000", bob, "late", json!({ "thread_ts": thread })),
            message("1500508800.000001", bob, "next"),
            { "type": "message", "text": "of no time" },
        ]),
    );
    parts
}

/// The users and the channel of [`small`], and the timestamp of its message.
pub(super) const INES: &str = "U0INES0001";
pub(super) const OMAR: &str = "U0OMAR0001";
pub(super) const CHANNEL: &str = "C0PLAN0001";
pub(super) const TS: &str = "1709280060.000100";

/// Builds an entry of a list of conversations.
pub(super) fn channel(id: &str, name: &str, members: &[&str]) -> Value {
    json!({ "id": id, "name": name, "created": 1_709_193_600, "members": members })
}

/// Builds an archive with two users and one channel, whose folder has one message.
pub(super) fn small(name: &str, folder: &str) -> ArchiveFiles {
    let mut files = ArchiveFiles::default();
    files.put("users.json", json!([{ "id": INES, "name": "ines" }, { "id": OMAR, "name": "omar" }]));
    files.list("channels.json", channel(CHANNEL, name, &[INES, OMAR]));
    files.list(&format!("{folder}/2024-03-01.json"), message(TS, INES, "Who books the room?"));
    files
}
