//! Decides for each kind of item whether an export has it, and in which form.

use actors_slack::json;
use proto::ts;
use proto::v1::ItemRow;
use proto::v1::item_row::What;
use serde_json::{Value, json};

/// Returns an item as an archive lists it. The export of a conversation or of a person must also read its kind.
pub(super) fn exported(id: &str, row: ItemRow) -> Option<Value> {
    Some(match row.what? {
        // With its conversation:
        What::Pin(pin) => json!({
            "id": ts::format(pin.target_us),
            "type": "C",
            "created": row.created_us / 1_000_000,
            "user": row.creator,
        }),

        // In a person's own export:
        What::KeptFile(kept) => json::file::file(&kept.file?).into(),
        What::Preference(preference) => json!({ "name": id, "value": preference.value }),
        What::Reminder(reminder) => json!({ "text": reminder.text, "time": reminder.at_us / 1_000_000 }),
        What::Star(star) => {
            json!({ "channel": star.channel, "ts": (star.target_us != 0).then(|| ts::format(star.target_us)) })
        }
        What::Scheduled(message) => {
            let content = message.content?;
            let post_at = message.post_at_us / 1_000_000;
            json!({ "channel": message.channel, "post_at": post_at, "text": content.text, "blocks": content.blocks })
        }

        // Slack's format has no place for these.
        What::Bookmark(_) | What::Emoji(_) | What::Usergroup(_) | What::App(_) | What::Command(_) => {
            return None;
        }
        // These hold secrets.
        What::Credential(_) | What::Grant(_) | What::PushDevice(_) => return None,
        // These are short-lived state, or follow from other data.
        What::SharedFile(_)
        | What::FileRecord(_)
        | What::Snooze(_)
        | What::Away(_)
        | What::Closed(_)
        | What::Thread(_)
        | What::View(_)
        | What::Heard(_)
        | What::Answered(_)
        | What::NotificationQueue(_)
        | What::Listener(_)
        | What::Deletion(_) => return None,
    })
}
