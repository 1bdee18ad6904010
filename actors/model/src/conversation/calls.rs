//! The `call` blocks of messages. Each holds a copy of its call, which the system keeps current.

use super::message_cache::MessageLookup;
use super::{Conversation, append_silent, check_content};
use crate::aggregate::{Decision, MissingRow};
use crate::command::{Command, Operation};
use proto::code;
use proto::id::ConversationId;
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{Content, Edited, ItemRow};
use serde_json::Value;

fn call_blocks(content: &Content) -> impl Iterator<Item = Value> + use<> {
    let blocks: Option<Vec<Value>> = content
        .blocks
        .contains("\"call_id\"")
        .then(|| serde_json::from_str(&content.blocks).unwrap_or_default());
    blocks.into_iter().flatten().filter(|block| block["type"] == "call")
}

/// Returns the ids of the calls that a message shows.
pub fn ids(content: &Content) -> Vec<String> {
    call_blocks(content).filter_map(|block| block["call_id"].as_str().map(str::to_owned)).collect()
}

/// Returns whether a message shows a call that has not ended.
pub fn is_running(content: &Content) -> bool {
    call_blocks(content).any(|block| block["call"]["v1"]["has_ended"] != true)
}

/// Returns the command that puts a call, in the form of a block's field `call`, into a message. Like a link preview, it
/// does not mark the message as edited.
pub fn show(target_us: Micros, call: &Value) -> Command {
    Command::system("", Operation::Unfurl { target_us, attachments: call.to_string() })
}

/// Returns a message's copy of a running call as it is after the call's end, for [`show`].
pub fn ended(content: &Content, id: &str, end_us: Micros) -> Option<Value> {
    let mut call = call_blocks(content).find(|block| block["call_id"] == id)?["call"].take();
    call["revision"] = end_us.max(call["revision"].as_u64()?.saturating_add(1)).into();
    let state = call.get_mut("v1").filter(|state| state["has_ended"] == false)?;
    state["has_ended"] = true.into();
    state["date_end"] = (end_us / 1_000_000).into();
    state["active_participants"] = Value::Array(Vec::new());
    Some(call)
}

/// Returns the conversation and the time of each message that follows a stored call.
pub fn messages_of(item: &ItemRow) -> Vec<(ConversationId, Micros)> {
    let Some(What::FileRecord(stored)) = &item.what else { return Vec::new() };
    let record: Value = serde_json::from_str(&stored.text).unwrap_or_default();
    let messages: Vec<(String, Micros)> =
        serde_json::from_value(record["messages"].clone()).unwrap_or_default();
    messages.into_iter().filter_map(|(channel, us)| Some((channel.parse().ok()?, us))).collect()
}

impl Conversation {
    /// Decides the command of [`show`]. Copies can arrive in any order, so the highest `revision` stays.
    pub(super) fn show_call(&self, target_us: Micros, call: &str) -> Decision {
        let row = match self.rows.find(target_us) {
            MessageLookup::Unknown => return Decision::Need(MissingRow::Message(target_us)),
            MessageLookup::Absent => return Decision::refuse(code::MESSAGE_NOT_FOUND),
            MessageLookup::Row(row) => row,
        };

        let call: Value = serde_json::from_str(call).unwrap_or_default();
        let mut content = row.content.clone().unwrap_or_default();
        let mut blocks: Vec<Value> = serde_json::from_str(&content.blocks).unwrap_or_default();
        let is_stale = |block: &Value| {
            block["type"] == "call"
                && block["call_id"] == call["v1"]["id"]
                && block["call"]["revision"].as_u64() < call["revision"].as_u64()
        };
        let has_room =
            row.body_seqs.len() <= self.limits.message_edits_max || call["v1"]["has_ended"] == true;
        if !has_room || !blocks.iter().any(is_stale) {
            return Decision::Nothing(Some(row));
        }

        blocks.iter_mut().filter(|block| is_stale(block)).for_each(|block| block["call"] = call.clone());
        content.blocks = Value::Array(blocks).to_string();
        match check_content(&content, &self.limits) {
            Ok(()) => append_silent(Body::Edited(Edited {
                target_us,
                content: Some(content),
                unfurled: true,
                edited_us: 0,
            })),
            Err(refusal) => Decision::Refuse(refusal),
        }
    }
}
