//! Converts item changes into RTM events. Pins go to a conversation's members, saved items and settings to their user,
//! and emoji and user groups to the workspace. Bookmarks have no events.

use super::thread;
use crate::json;
use crate::json::{Object, object};
use actors_model::item_table;
use proto::id::{UserId, WorkspaceId};
use proto::ts::{self, Micros};
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{Event, FellDue, ItemKind, ItemRow, Pin, Snooze, Star};
use serde_json::{Value, json};

/// Returns the frame for an event that stores or removes an item, if it has one. `channel` is the conversation, or
/// empty for other logs.
pub fn frame(workspace: &WorkspaceId, channel: &str, event: &Event) -> Option<Object> {
    let mut frame = match &event.body {
        Some(Body::ItemKept(kept)) => {
            let row = item_table::stored_item(event, kept);
            kept_frame(workspace, channel, &kept.id, &row)?
        }
        Some(Body::ItemDropped(dropped)) => dropped_frame(channel, dropped.kind(), &dropped.id, event)?,
        // Of the items that fall due, only a snooze has a frame. Scheduled messages and reminders are posted instead.
        Some(Body::FellDue(FellDue {
            id,
            item: Some(ItemRow { what: Some(What::Snooze(_)), creator, .. }),
            ..
        })) => dnd(id, creator, event.us, 0),
        _ => return None,
    };
    let event_type = frame["type"].as_str().unwrap_or_default();
    if !["manual_presence_change", "file_change", "pref_change"].contains(&event_type) {
        frame["event_ts"] = ts::format(event.us).into();
    }
    Some(object(frame))
}

fn kept_frame(workspace: &WorkspaceId, channel: &str, id: &str, row: &ItemRow) -> Option<Value> {
    Some(match row.what.as_ref()? {
        What::Pin(Pin { target_us }) => pin("pin_added", channel, *target_us, &row.updater),
        What::Star(Star { channel, target_us }) => {
            let mut starred = star("star_added", channel, *target_us, &row.updater);
            starred["item"]["date_create"] = (row.created_us / 1_000_000).into();
            starred
        }
        What::Snooze(Snooze { until_us }) => dnd(id, &row.updater, row.updated_us, *until_us),
        What::Away(_) => json!({ "type": "manual_presence_change", "presence": "away" }),
        // In a conversation, the setting is about an assistant thread, and its value is the frame.
        What::Preference(set) if !channel.is_empty() => {
            Some(json::preference(set)).filter(Value::is_object)?
        }
        // The system changes only a workspace's settings, which concern no client.
        What::Preference(_) if row.updater.is_empty() => return None,
        What::Preference(set) => {
            json!({ "type": "pref_change", "name": id, "value": json::preference(set) })
        }
        What::Thread(about) => thread::thread_frame(row.updated_us, about)?,
        What::Closed(_) => {
            json!({ "type": format!("{}_close", direct_kind_name(id)), "user": row.updater, "channel": id })
        }
        What::Emoji(_) => {
            let value = json::emoji_value(row)?;
            json!({ "type": "emoji_changed", "subtype": "add", "name": id, "value": value })
        }
        What::Usergroup(group) => {
            let is_new = row.created_us == row.updated_us;
            let subteam = json::usergroup(workspace, id, row, group);
            json!({ "type": if is_new { "subteam_created" } else { "subteam_updated" }, "subteam": subteam })
        }
        What::KeptFile(_) if row.created_us == row.updated_us => {
            json!({ "type": "file_created", "file_id": id, "file": { "id": id }, "user_id": row.updater })
        }
        What::KeptFile(kept) if !kept.public.is_empty() && !row.updater.is_empty() => {
            json!({ "type": "file_public", "file_id": id, "file": { "id": id }, "user_id": row.updater })
        }
        What::KeptFile(_) => json!({ "type": "file_change", "file_id": id, "file": { "id": id } }),
        What::Bookmark(_) | What::SharedFile(_) | What::FileRecord(_) => return None,
        What::Scheduled(_) | What::Reminder(_) | What::Credential(_) => return None,
        What::App(_) | What::Heard(_) | What::Answered(_) | What::Command(_) => return None,
        What::NotificationQueue(_) | What::PushDevice(_) | What::Listener(_) | What::Deletion(_) => {
            return None;
        }
        What::View(view) if id.starts_with('V') => {
            let event_type = if row.created_us == row.updated_us { "view_opened" } else { "view_updated" };
            let rendered = json::view_without_app(workspace, id, view);
            let mut shown = json!({ "type": event_type, "view_id": id, "view": rendered });
            // The app's validation errors for the submitted input, by block.
            if let Ok(errors @ Value::Object(_)) = serde_json::from_str(&view.errors) {
                shown["errors"] = errors;
            }
            shown
        }
        // A view under a name that the app chose, or a grant.
        What::View(_) | What::Grant(_) => return None,
    })
}

/// Returns the frame for a removed item. The id of a pin or star identifies its target.
fn dropped_frame(channel: &str, kind: ItemKind, id: &str, event: &Event) -> Option<Value> {
    Some(match kind {
        ItemKind::Pin => pin("pin_removed", channel, id.parse().ok()?, &event.sender),
        ItemKind::Star => {
            let (channel, us) = id.split_once(':')?;
            star("star_removed", channel, us.parse().ok()?, &event.sender)
        }
        ItemKind::Snooze => dnd(id, &event.sender, event.us, 0),
        ItemKind::Closed => {
            json!({ "type": format!("{}_open", direct_kind_name(id)), "user": event.sender, "channel": id })
        }
        ItemKind::View if id.starts_with('V') => json!({ "type": "view_closed", "view_id": id }),
        ItemKind::Away => json!({ "type": "manual_presence_change", "presence": "active" }),
        ItemKind::Emoji => json!({ "type": "emoji_changed", "subtype": "remove", "names": [id] }),
        ItemKind::Bookmark
        | ItemKind::View
        | ItemKind::Usergroup
        | ItemKind::App
        | ItemKind::Heard
        | ItemKind::Answered
        | ItemKind::Grant
        | ItemKind::Credential
        | ItemKind::Preference
        | ItemKind::Thread
        | ItemKind::Command
        | ItemKind::Scheduled
        | ItemKind::Reminder
        | ItemKind::Unknown => return None,
        ItemKind::NotificationQueue | ItemKind::PushDevice | ItemKind::Listener | ItemKind::Deletion => {
            return None;
        }
        // Users who can see a deleted file are notified through the conversation.
        ItemKind::SharedFile | ItemKind::File | ItemKind::FileRecord => return None,
    })
}

/// Returns Slack's name for a direct conversation: one-to-one or multi-party.
fn direct_kind_name(id: &str) -> &'static str {
    if id.starts_with('D') { "im" } else { "mpim" }
}

fn pin(event_type: &str, channel: &str, target_us: Micros, user: &str) -> Value {
    let message = json!({ "type": "message", "ts": ts::format(target_us) });
    let item = json!({ "type": "message", "channel": channel, "created_by": user, "message": message });
    json!({ "type": event_type, "user": user, "channel_id": channel, "item": item })
}

fn star(event_type: &str, channel: &str, target_us: Micros, user: &str) -> Value {
    let mut item = json!({ "type": "channel", "channel": channel });
    if target_us != 0 {
        item["type"] = "message".into();
        item["message"] = json!({ "type": "message", "ts": ts::format(target_us) });
    }
    json!({ "type": event_type, "user": user, "item": item })
}

/// Returns the frame for a snooze change. A user's log holds that user's own snooze; the workspace log holds each
/// user's snooze under the user's id.
fn dnd(id: &str, own: &str, now_us: Micros, until_us: Micros) -> Value {
    let is_own = UserId::parse(id).is_err();
    let (event_type, user) = if is_own { ("dnd_updated", own) } else { ("dnd_updated_user", id) };
    json!({ "type": event_type, "user": user, "dnd_status": json::dnd(now_us, until_us) })
}
