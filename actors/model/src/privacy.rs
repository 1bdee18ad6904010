//! Making a public channel private, which cannot be undone.
//!
//! Like a rename, it starts in the workspace's log, from which directories and searches learn of it. A follow-up takes
//! it to the channel's log, which writes the row that decides access. Both events store a preference as the system.

use crate::command::{Command, Operation};
use crate::item_table::PutCondition;
use proto::id::ConversationId;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{Event, ItemRow, Preference};
use serde_json::json;

/// The id of the preference in the channel's log.
pub const ITEM_ID: &str = "private";

/// Returns the id of the preference in the workspace's log.
pub fn workspace_item_id(channel: &ConversationId) -> String {
    format!("{ITEM_ID}:{channel}")
}

/// Reads the result of [`workspace_item_id`].
pub fn channel_of_item(id: &str) -> Option<ConversationId> {
    ConversationId::parse(id.strip_prefix(ITEM_ID)?.strip_prefix(':')?).ok()
}

/// Returns the channel that an event of the workspace's log makes private.
pub fn channel_of(event: &Event) -> Option<ConversationId> {
    let Some(Body::ItemKept(kept)) = &event.body else { return None };
    if event.sender.is_empty() { channel_of_item(&kept.id) } else { None }
}

/// Returns whether an event of a channel's log makes it private.
pub fn is_change(event: &Event) -> bool {
    matches!(&event.body, Some(Body::ItemKept(kept)) if kept.id == ITEM_ID && event.sender.is_empty())
}

/// Returns the command for the workspace's log.
pub fn in_workspace(channel: &ConversationId) -> Command {
    keep(workspace_item_id(channel), true.to_string())
}

/// Returns the command for the channel's log. RTM clients receive the preference as a frame.
pub fn in_channel(channel: &ConversationId) -> Command {
    let frame = json!({ "type": "channel_convert_to_private", "channel": channel.as_str() });
    keep(ITEM_ID.to_owned(), frame.to_string())
}

fn keep(id: String, value: String) -> Command {
    let item = ItemRow { what: Some(What::Preference(Preference { value })), ..ItemRow::default() };
    Command::system("", Operation::Keep { id, item, when: PutCondition::Either })
}
