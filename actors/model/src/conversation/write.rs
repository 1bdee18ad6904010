//! Decides posts, edits and deletions.

use super::message_cache::MessageLookup;
use super::{Conversation, append_silent, check_content, files};
use crate::access::{Actor, OnMessage, Verdict};
use crate::aggregate::{Decision, EventDraft, MissingRow};
use crate::command::Command;
use crate::message_text::Mentions;
use actors_store::INLINE_BODY_MAX;
use proto::code;
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::{self, Content, MessageKind};

impl Conversation {
    pub(super) fn post(
        &mut self,
        content: &Content,
        thread_us: Micros,
        reply_broadcast: bool,
        client_msg_id: &str,
    ) -> Decision {
        if let Err(refusal) = check_content(content, &self.limits) {
            return Decision::Refuse(refusal);
        }
        let thread_us = match self.parent_of(thread_us) {
            Ok(parent_us) => parent_us,
            Err(decision) => return *decision,
        };

        // A recovered reply has the content of its last edit. It is posted anew, so it counts like any broadcast.
        let reply_broadcast = reply_broadcast || content.broadcast_by_edit;
        let shown = thread_us == 0 || (reply_broadcast && !cluster::planted!(BroadcastNotCounted));
        Decision::Append(Box::new(EventDraft {
            countable: shown,
            broadcast: shown && Mentions::of(content).is_broadcast(),
            at_us: 0,
            body: Body::Posted(v1::Posted {
                content: Some(Content { broadcast_by_edit: false, ..stored_content(content) }),
                thread_us,
                reply_broadcast: reply_broadcast && thread_us != 0,
                client_msg_id: client_msg_id.to_owned(),
                ..v1::Posted::default()
            }),
        }))
    }

    /// Returns the parent for a reply to `us`: `us` itself, or its parent if `us` is a reply. A thread whose parent
    /// is deleted or has expired stays open while it has replies.
    fn parent_of(&self, us: Micros) -> Result<Micros, Box<Decision>> {
        if us == 0 {
            return Ok(0);
        }
        match self.rows.find(us) {
            MessageLookup::Unknown => Err(Box::new(Decision::Need(MissingRow::Message(us)))),
            MessageLookup::Row(row) if row.kind() != MessageKind::Tombstone || row.reply_count > 0 => {
                if row.thread_us == 0 { Ok(us) } else { self.parent_of(row.thread_us) }
            }
            MessageLookup::Absent | MessageLookup::Row(_) => {
                Err(Box::new(Decision::refuse(code::THREAD_NOT_FOUND)))
            }
        }
    }

    pub(super) fn edit(&mut self, command: &Command, target_us: Micros, content: &Content) -> Decision {
        match self.rows.find(target_us) {
            MessageLookup::Unknown => Decision::Need(MissingRow::Message(target_us)),
            MessageLookup::Absent => Decision::refuse(code::MESSAGE_NOT_FOUND),
            MessageLookup::Row(row)
                if row.kind() != MessageKind::Plain || may(command, &row, OnMessage::Edit).is_err() =>
            {
                Decision::refuse(code::CANT_UPDATE_MESSAGE)
            }
            MessageLookup::Row(row) if row.body_seqs.len() > self.limits.message_edits_max => {
                Decision::refuse(code::EDIT_WINDOW_CLOSED)
            }
            MessageLookup::Row(row) => match self.edited_content(&row, content) {
                Err(refusal) => Decision::Refuse(refusal),
                Ok(new) if row.content.as_ref() != Some(&new) => append_silent(Body::Edited(v1::Edited {
                    target_us,
                    content: Some(new),
                    unfurled: false,
                    edited_us: 0,
                })),
                Ok(_) if content.broadcast_by_edit && row.thread_us == 0 => {
                    Decision::refuse(code::CANT_BROADCAST_MESSAGE)
                }
                Ok(_) => Decision::Nothing(Some(row)),
            },
        }
    }

    /// Combines the content of an edit with the parts of the message that an edit cannot replace.
    fn edited_content(&self, row: &v1::MessageRow, sent: &Content) -> Result<Content, Refusal> {
        let mut content = Content { omitted_parts: 0, ..sent.clone() };
        content.broadcast_by_edit &= row.thread_us != 0 && !row.reply_broadcast;
        if let Some(before) = &row.content {
            super::omitted::copy(sent.omitted_parts, before, &mut content);
            content.files.clone_from(&before.files);
            content.written_us = before.written_us;
            content.deferred = before.deferred;
            content.broadcast_by_edit |= before.broadcast_by_edit;
            super::unfurl::follow_edit(before, &mut content);
        }
        files::follow_edit(&mut content, &sent.files)?;
        check_content(&content, &self.limits)?;
        Ok(content)
    }

    pub(super) fn delete(&mut self, command: &Command, target_us: Micros) -> Decision {
        let row = match self.rows.find(target_us) {
            MessageLookup::Unknown => return Decision::Need(MissingRow::Message(target_us)),
            MessageLookup::Absent => return Decision::refuse(code::MESSAGE_NOT_FOUND),
            MessageLookup::Row(row) => row,
        };
        if row.kind() == MessageKind::Tombstone {
            return Decision::refuse(code::MESSAGE_NOT_FOUND);
        }
        if let (Some(_), Err(refusal)) = (&command.sender, may(command, &row, OnMessage::Delete)) {
            return Decision::Refuse(refusal);
        }
        if row.thread_us != 0
            && let Some(need) = self.need_for_reply_deletion(row.thread_us, target_us)
        {
            return Decision::Need(need);
        }
        let files = files::files(&row).map(|file| file.id.clone()).collect();
        append_silent(Body::Deleted(v1::Deleted { target_us, files }))
    }

    /// Returns the rows to load before a reply can be deleted. If it is the thread's latest reply, the parent's summary
    /// needs the previous one.
    fn need_for_reply_deletion(&self, parent_us: Micros, target_us: Micros) -> Option<MissingRow> {
        let parent = match self.rows.find(parent_us) {
            MessageLookup::Unknown => return Some(MissingRow::Message(parent_us)),
            MessageLookup::Absent => return None,
            MessageLookup::Row(parent) => parent,
        };
        let last = parent.latest_reply_us == target_us;
        let unknown = last && self.rows.reply_before(parent_us, target_us).is_none();
        unknown.then(|| MissingRow::LastReplies { parent_us, durable: self.rows.touched(parent_us) })
    }
}

/// Asks the policy whether a command's sender may do this to a message.
pub(super) fn may(command: &Command, row: &v1::MessageRow, action: OnMessage) -> Verdict {
    Actor::MEMBER.may_with_message(row.sender == command.sender_str(), action)
}

/// Returns the content to store in the event.
fn stored_content(content: &Content) -> Content {
    let mut content = content.clone();
    if cluster::planted!(LongTextCut) {
        content.text.truncate(content.text.floor_char_boundary(INLINE_BODY_MAX));
    }
    content
}
