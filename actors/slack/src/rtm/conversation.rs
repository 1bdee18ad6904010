//! Converts the events of a conversation's log into RTM events: messages and their subtypes, reactions, joins and
//! leaves.
//!
//! A live delivery carries the rows that the event changed. A replay has only the event, so its frames contain less.

use super::items;
use crate::json::message::{message_as, subtype_prefix};
use crate::json::stored::StoredJson;
use crate::json::{Object, object};
use actors_model::command::EventContext;
use actors_model::conversation::files::{only_in, parse_share_id};
use proto::id::WorkspaceId;
use proto::ts;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{self, Content, Event, File, ItemKind, MessageKind, MessageRow};
use serde_json::{Value, json};

/// Builds the frames of one event.
struct FrameBuilder<'a> {
    form: StoredJson,
    workspace: &'a WorkspaceId,
    channel: &'a str,
    event: &'a Event,
    event_context: &'a EventContext,
}

/// Returns the frames of an event, in the order in which clients should see them.
pub(super) fn events(
    form: StoredJson,
    workspace: &WorkspaceId,
    channel: &str,
    event: &Event,
    event_context: &EventContext,
) -> Vec<Object> {
    let told = FrameBuilder { form, workspace, channel, event, event_context };
    match &event.body {
        Some(Body::Posted(posted)) => told.posted(posted),
        Some(Body::Edited(edited)) => {
            told.edited(edited).into_iter().chain(told.edited_files(edited)).collect()
        }
        Some(Body::Deleted(deleted)) => told.deleted(deleted),
        Some(Body::Reacted(r)) => vec![told.reaction("reaction_added", r.target_us, &r.name)],
        Some(Body::Unreacted(r)) => vec![told.reaction("reaction_removed", r.target_us, &r.name)],
        Some(Body::Joined(joined)) => {
            let member = told.member("member_joined_channel", &joined.user, &joined.inviter);
            vec![told.system_message(MessageKind::Join, &joined.user, ""), member]
        }
        Some(Body::Left(left)) => {
            let member = told.member("member_left_channel", &left.user, "");
            vec![told.system_message(MessageKind::Leave, &left.user, ""), member]
        }
        Some(Body::Renamed(renamed)) => {
            let mut line = told.system_message(MessageKind::Rename, &renamed.by, &renamed.name);
            line.insert("old_name".into(), renamed.old_name.as_str().into());
            vec![line]
        }
        Some(Body::TopicSet(set)) => vec![told.system_message(MessageKind::Topic, &event.sender, &set.topic)],
        Some(Body::PurposeSet(set)) => {
            vec![told.system_message(MessageKind::Purpose, &event.sender, &set.purpose)]
        }
        Some(Body::Archived(_)) => told.archive_changed(MessageKind::Archive, "archive"),
        Some(Body::Unarchived(_)) => told.archive_changed(MessageKind::Unarchive, "unarchive"),
        Some(Body::ItemDropped(dropped)) if dropped.kind() == ItemKind::SharedFile => {
            told.file_deleted(&dropped.id)
        }
        _ => {
            let frame = items::frame(workspace, channel, event);
            told.pinned().into_iter().chain(frame).collect()
        }
    }
}

impl FrameBuilder<'_> {
    fn posted(&self, posted: &v1::Posted) -> Vec<Object> {
        if posted.content.as_ref().is_some_and(|content| content.redacted) {
            return Vec::new();
        }

        let row = MessageRow {
            us: self.event.us,
            sender: self.event.sender.clone(),
            kind: MessageKind::Plain.into(),
            content: posted.content.clone(),
            thread_us: posted.thread_us,
            reply_broadcast: posted.reply_broadcast,
            client_msg_id: posted.client_msg_id.clone(),
            ..MessageRow::default()
        };

        let mut shown = self.with_channel(self.message_json(&row));
        let files: Vec<&File> = row.content.iter().flat_map(|content| &content.files).collect();
        if files.iter().any(|file| !file.referenced) {
            shown.entry("subtype").or_insert_with(|| "file_share".into());
        }

        let mut frames = Vec::with_capacity(2);
        if let Some(parent) = &self.event_context.parent {
            let root = self.message_json(parent);
            shown.insert("parent_user_id".into(), parent.sender.as_str().into());
            if row.reply_broadcast {
                shown.insert("root".into(), root.clone().into());
            }
            let mut replied = self.hidden("message_replied");
            replied.insert("message".into(), root.into());
            replied.insert("thread_ts".into(), ts::format(row.thread_us).into());
            frames.push(replied);
        }
        frames.insert(0, shown);
        frames.extend(files.into_iter().map(|file| self.file("file_shared", &file.id)));
        frames
    }

    /// Returns the frame for a file that was shared in a message, or unshared.
    fn file(&self, told: &str, id: &str) -> Object {
        object(json!({
            "type": told,
            "file_id": id,
            "file": { "id": id },
            "user_id": self.event.sender,
            "channel_id": self.channel,
            "event_ts": ts::format(self.event.us),
        }))
    }

    /// Returns the frames for the files that an author's edit has added or removed, if the earlier version is known.
    fn edited_files(&self, edited: &v1::Edited) -> Vec<Object> {
        let before = self.event_context.previous.as_deref().filter(|row| row.content.is_some());
        let after = edited.content.as_ref().filter(|content| !content.redacted && !edited.unfurled);
        let Some((before, after)) = before.zip(after) else { return Vec::new() };
        let content = Some(Content { files: after.files.clone(), ..Content::default() });
        let after = MessageRow { content, ..MessageRow::default() };
        let added = only_in(&after, before).map(|file| self.file("file_shared", &file.id));
        added.chain(only_in(before, &after).map(|file| self.file("file_unshared", &file.id))).collect()
    }

    /// Returns the frames for a file that its owner deleted, including the change to the message that had it attached.
    fn file_deleted(&self, id: &str) -> Vec<Object> {
        let Some((file, _)) = parse_share_id(id) else { return Vec::new() };
        let deleted = object(json!({
            "type": "file_deleted",
            "file_id": file,
            "channel_ids": [self.channel],
            "event_ts": ts::format(self.event.us),
        }));
        let changed = self.event_context.message.as_deref().map(|row| self.changed(row));
        changed.into_iter().chain([deleted]).collect()
    }

    fn edited(&self, edited: &v1::Edited) -> Option<Object> {
        if edited.content.as_ref().is_some_and(|content| content.redacted) {
            return None;
        }
        let row = MessageRow {
            us: edited.target_us,
            sender: self.event.sender.clone(),
            kind: MessageKind::Plain.into(),
            content: edited.content.clone(),
            edited_us: if edited.unfurled { 0 } else { self.event.us },
            edited_by: self.event.sender.clone(),
            ..MessageRow::default()
        };
        Some(self.changed(self.event_context.message.as_deref().unwrap_or(&row)))
    }

    fn changed(&self, row: &MessageRow) -> Object {
        let mut changed = self.hidden("message_changed");
        changed.insert("message".into(), self.message_json(row).into());
        self.with_previous(&mut changed);
        changed
    }

    /// Returns the frames for a deletion. A message with replies leaves a tombstone, which Slack's clients see as a
    /// change.
    fn deleted(&self, deleted: &v1::Deleted) -> Vec<Object> {
        let gone =
            self.event_context.message.as_deref().map(|tombstone| self.changed(tombstone)).unwrap_or_else(
                || {
                    let mut gone = self.hidden("message_deleted");
                    gone.insert("deleted_ts".into(), ts::format(deleted.target_us).into());
                    self.with_previous(&mut gone);
                    gone
                },
            );
        let files = deleted.files.iter().map(|file| self.file("file_unshared", file));
        std::iter::once(gone).chain(files).collect()
    }

    /// Returns the system message for a pinned message.
    fn pinned(&self) -> Option<Object> {
        let Some(Body::ItemKept(kept)) = &self.event.body else { return None };
        let Some(What::Pin(pin)) = &kept.item.as_ref()?.what else { return None };
        Some(self.system_message(MessageKind::Pin, &self.event.sender, &pin.target_us.to_string()))
    }

    fn reaction(&self, kind: &str, target_us: u64, name: &str) -> Object {
        let mut reaction = object(json!({
            "type": kind,
            "user": self.event.sender,
            "reaction": name,
            "item": { "type": "message", "channel": self.channel, "ts": ts::format(target_us) },
            "event_ts": ts::format(self.event.us),
        }));
        if let Some(row) = self.event_context.message.as_ref().filter(|row| !row.sender.is_empty()) {
            reaction.insert("item_user".into(), row.sender.as_str().into());
        }
        reaction
    }

    fn member(&self, kind: &str, user: &str, inviter: &str) -> Object {
        let mut member = object(json!({
            "type": kind,
            "user": user,
            "channel": self.channel,
            "channel_type": &self.channel[..1],
            "team": self.workspace.as_str(),
            "event_ts": ts::format(self.event.us),
        }));
        if !inviter.is_empty() {
            member.insert("inviter".into(), inviter.into());
        }
        member
    }

    /// Returns the system message for an archive or unarchive, and the separate event with which clients update their
    /// lists.
    fn archive_changed(&self, kind: MessageKind, what: &str) -> Vec<Object> {
        let told = format!("{}_{what}", subtype_prefix(self.channel));
        let who = if told == "group_unarchive" { "actor_id" } else { "user" };
        let own = object(json!({
            "type": told,
            "channel": self.channel,
            who: self.event.sender,
            "event_ts": ts::format(self.event.us),
        }));
        vec![self.system_message(kind, &self.event.sender, ""), own]
    }

    fn system_message(&self, kind: MessageKind, who: &str, value: &str) -> Object {
        let row = MessageRow {
            us: self.event.us,
            sender: who.to_owned(),
            kind: kind.into(),
            content: Some(Content { text: value.to_owned(), ..Content::default() }),
            ..MessageRow::default()
        };
        self.with_channel(self.message_json(&row))
    }

    /// Returns a hidden message frame, which describes a message but is not displayed itself.
    fn hidden(&self, subtype: &str) -> Object {
        self.with_channel(object(json!({
            "type": "message",
            "subtype": subtype,
            "hidden": true,
            "ts": ts::format(self.event.us),
        })))
    }

    fn with_channel(&self, mut frame: Object) -> Object {
        frame.insert("channel".into(), self.channel.into());
        frame.insert("event_ts".into(), ts::format(self.event.us).into());
        frame
    }

    fn with_previous(&self, frame: &mut Object) {
        if let Some(row) = &self.event_context.previous {
            frame.insert("previous_message".into(), Value::Object(self.message_json(row)));
        }
    }

    fn message_json(&self, row: &MessageRow) -> Object {
        message_as(self.form, self.workspace, self.channel, row)
    }
}
