//! Streamed messages, which an app writes piece by piece. The channel joins the pieces, so that concurrent and retried
//! calls neither lose nor repeat any.
//!
//! The blocks hold the Markdown as it was sent, because a piece can end in the middle of its syntax. The text is
//! derived from them.

use super::message_cache::MessageLookup;
use super::{Conversation, append_silent, check_content};
use crate::access::OnMessage;
use crate::aggregate::{Decision, MissingRow};
use crate::command::Command;
use crate::markup;
use proto::code;
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::{self, Content, MessageKind};
use serde_json::{Value, json};

/// The start of the ids of the blocks that a stream creates.
const ID_PREFIX: &str = "stream-";
/// The place of the text in the `details` and the `output` of a task.
const TASK_TEXT: &str = "/elements/0/elements/0/text";

impl Conversation {
    /// Adds a piece to the sender's open stream. A piece that is not `streaming` closes the stream.
    pub(super) fn extend_stream(
        &mut self,
        command: &Command,
        target_us: Micros,
        piece: &Content,
    ) -> Decision {
        let row = match self.rows.find(target_us) {
            MessageLookup::Unknown => return Decision::Need(MissingRow::Message(target_us)),
            MessageLookup::Row(row) if row.kind() == MessageKind::Plain => row,
            MessageLookup::Absent | MessageLookup::Row(_) => {
                return Decision::refuse(code::MESSAGE_NOT_FOUND);
            }
        };

        if super::write::may(command, &row, OnMessage::Edit).is_err() {
            return Decision::refuse(code::MESSAGE_NOT_OWNED_BY_APP);
        }
        let Some(before) = row.content.clone().filter(|content| content.streaming) else {
            return Decision::refuse(code::MESSAGE_NOT_IN_STREAMING_STATE);
        };
        // A stream that has used up its edits can still be stopped.
        if piece.streaming && row.body_seqs.len() > self.limits.message_edits_max {
            return Decision::refuse(code::EDIT_WINDOW_CLOSED);
        }

        let mut content = extended(before, piece);
        let attached = super::files::follow_edit(&mut content, &piece.files);
        if let Err(refusal) = attached.and(check_content(&content, &self.limits)) {
            return Decision::Refuse(refusal);
        }
        if row.content.as_ref() == Some(&content) {
            return Decision::Nothing(Some(row));
        }

        append_silent(Body::Edited(v1::Edited {
            target_us,
            content: Some(content),
            unfurled: false,
            edited_us: 0,
        }))
    }
}

/// Returns whether a piece closes its stream, and adds nothing to it.
pub(super) fn only_closes(piece: &Content) -> bool {
    piece.streamed && !piece.streaming && matches!(&*piece.blocks, "" | "[]") && piece.metadata.is_empty()
}

/// Returns a streamed message with one more piece. A block of the piece that has an id is appended. One without an id
/// continues the stream's last Markdown, or updates its plan or one of its tasks.
pub fn extended(before: Content, piece: &Content) -> Content {
    let list = |text: &str| serde_json::from_str::<Vec<Value>>(text).unwrap_or_default();
    let mut blocks = list(&before.blocks);
    for block in list(&piece.blocks).into_iter().filter(Value::is_object) {
        match block.get("block_id") {
            Some(_) => blocks.push(block),
            None => merge(&mut blocks, block),
        }
    }
    if !piece.streaming {
        // Until now, an empty plan recorded that tasks go into a plan.
        blocks.retain(|block| !is_own(block, "plan") || block["tasks"].get(0).is_some());
    }
    let markdown = blocks.iter().filter(|block| block["type"] == "markdown");
    let texts: Vec<String> =
        markdown.filter_map(|block| block["text"].as_str()).map(markup::from_markdown).collect();
    Content {
        text: texts.join("\n\n"),
        blocks: if blocks.is_empty() { String::new() } else { Value::Array(blocks).to_string() },
        metadata: if piece.metadata.is_empty() { before.metadata } else { piece.metadata.clone() },
        streamed: true,
        streaming: piece.streaming,
        ..before
    }
}

/// Returns whether the stream has created this block, and it is of this type.
fn is_own(block: &Value, kind: &str) -> bool {
    block["type"] == kind && block["block_id"].as_str().is_some_and(|id| id.starts_with(ID_PREFIX))
}

fn merge(blocks: &mut Vec<Value>, mut new: Value) {
    let is_same_task = |block: &Value| block["type"] == "task_card" && block["task_id"] == new["task_id"];
    let mut plan = blocks.iter().position(|block| is_own(block, "plan"));
    // A plan appears where its first task does, so it separates the text before that task from the text after it.
    if let Some(at) = plan.filter(|at| new["type"] == "task_card" && blocks[*at]["tasks"].get(0).is_none()) {
        blocks[at..].rotate_left(1);
        plan = Some(blocks.len() - 1);
    }

    match new["type"].as_str() {
        Some("markdown") => {
            if let Some(last) = blocks.last_mut().filter(|last| is_own(last, "markdown"))
                && let Some(Value::String(text)) = last.get_mut("text")
            {
                return text.push_str(new["text"].as_str().unwrap_or_default());
            }
        }
        Some("plan") => {
            if let Some(plan) = plan {
                return update(&mut blocks[plan], &new);
            }
            new["tasks"] = json!([]);
        }
        Some("task_card") => {
            if let Some(task) = blocks.iter_mut().find(|block| is_same_task(block)) {
                return update(task, &new);
            }
            if let Some(tasks) = plan.and_then(|plan| blocks[plan]["tasks"].as_array_mut()) {
                return match tasks.iter().position(is_same_task) {
                    Some(task) => update(&mut tasks[task], &new),
                    None => tasks.push(new),
                };
            }
        }
        _ => {}
    }

    new["block_id"] = format!("{ID_PREFIX}{}", blocks.len()).into();
    blocks.push(new);
}

/// Applies the fields of `new` to a block. A task's texts and sources are appended, and other fields are replaced.
fn update(block: &mut Value, new: &Value) {
    let (Some(block), Some(new)) = (block.as_object_mut(), new.as_object()) else { return };
    for (name, value) in new {
        let field = block.entry(name.as_str()).or_insert(Value::Null);
        if let (Some(Value::String(text)), Some(Value::String(more))) =
            (field.pointer_mut(TASK_TEXT), value.pointer(TASK_TEXT))
        {
            text.push_str(more);
        } else if let (Some(sources), Some(more)) = (field.as_array_mut(), value.as_array()) {
            sources.retain(|source| !more.contains(source));
            sources.extend_from_slice(more);
        } else {
            field.clone_from(value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn joined(pieces: &[Value]) -> (String, Value) {
        let piece = |block: &Value| Content {
            blocks: json!([block]).to_string(),
            streaming: true,
            ..Content::default()
        };
        let content = pieces.iter().fold(Content::default(), |before, block| extended(before, &piece(block)));
        (content.text, serde_json::from_str(&content.blocks).unwrap())
    }
    fn markdown(text: &str) -> Value {
        json!({ "type": "markdown", "text": text })
    }
    fn task(id: &str, status: &str) -> Value {
        json!({ "type": "task_card", "task_id": id, "status": status })
    }

    #[test]
    fn markdown_continues_until_another_block_follows_it() {
        let pieces =
            [markdown("**a"), markdown(" b**"), task("1", "pending"), markdown("c"), task("1", "complete")];
        let (text, blocks) = joined(&pieces);
        assert_eq!((text.as_str(), blocks.as_array().unwrap().len()), ("*a b*\n\nc", 3));
        assert_eq!((&blocks[0]["text"], &blocks[1]["status"]), (&json!("**a b**"), &json!("complete")));
    }

    #[test]
    fn a_plan_collects_the_tasks_that_follow_it() {
        let plan = |title: &str| json!({ "type": "plan", "title": title });
        let pieces =
            [plan("a"), task("1", "pending"), task("2", "pending"), plan("b"), task("1", "complete")];
        let tasks = [task("1", "complete"), task("2", "pending")];
        let expected = json!([{ "type": "plan", "block_id": "stream-0", "title": "b", "tasks": tasks }]);
        assert_eq!(joined(&pieces).1, expected);
    }
}
