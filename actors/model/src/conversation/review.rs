//! The part of a decision that depends on the sender's role or on the workspace's settings.
//!
//! Every post passes through its conversation's owner, whether it comes from a socket, the Web API, a timer or a
//! journal. These rules therefore hold on all surfaces, and a retry of an accepted command is never refused by them.

use super::Conversation;
use crate::access::posting::{self, Requirements, Rights};
use crate::access::{InConversation, Place};
use crate::aggregate::Decision;
use crate::command::{Command, Operation};
use actors_store::row_keys::kind_of;
use proto::code;
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{ConversationRow, ItemKept, ItemKind, Reach};

impl Conversation {
    /// See [`crate::aggregate::Aggregate::review`].
    pub(crate) fn review(
        &mut self,
        command: &Command,
        decision: Decision,
        rights: Option<&Rights>,
        now: Micros,
    ) -> Option<Decision> {
        let (Some(sender), Some(row)) = (&command.sender, &self.row) else { return Some(decision) };
        match (&*command.verb, &decision) {
            (Operation::Import { .. }, _) => {}
            // The stream of a sender who has lost the right to post would otherwise stay open forever.
            (Operation::Edit { content, .. }, _) if super::stream::only_closes(content) => {}
            // A surface gives a moderator's deletion this reach once it has recorded it in the audit log.
            (
                Operation::Delete { target_us },
                Decision::Refuse(Refusal::Named(code::CANT_DELETE_MESSAGE | code::IS_ARCHIVED)),
            ) if command.reach == Reach::Anywhere => {
                let place = Place::new(row, self.members.contains(sender));
                if rights?.actor.may_in(place, InConversation::Moderate).is_ok() {
                    return Some(self.delete(&Command { sender: None, ..command.clone() }, *target_us));
                }
            }
            (_, Decision::Append(draft)) => {
                let needs = self.requirements(row, sender.as_str(), &draft.body, now).unwrap_or_default();
                if !needs.is_empty()
                    && let Err(refusal) = rights?.meet(needs)
                {
                    return Some(Decision::Refuse(refusal));
                }
            }
            _ => {}
        }
        Some(decision)
    }

    fn requirements(
        &self,
        row: &ConversationRow,
        sender: &str,
        body: &Body,
        now: Micros,
    ) -> Option<Requirements> {
        let of_change = || Requirements::of_change(row, sender, false);
        let of_item = |kind: ItemKind| matches!(kind, ItemKind::Pin | ItemKind::Bookmark).then(of_change);

        match body {
            Body::Posted(posted) => {
                let is_in_thread = posted.thread_us != 0 && !posted.reply_broadcast;
                Some(Requirements::of_message(row, sender, is_in_thread, posted.content.as_ref()?))
            }
            Body::Edited(edited) if !edited.unfurled => {
                let before = self.rows.get(edited.target_us)?;
                let after = edited.content.as_ref()?;
                let is_in_thread =
                    before.thread_us != 0 && !before.reply_broadcast && !after.broadcast_by_edit;
                let needs = Requirements::of_message(row, sender, is_in_thread, after);
                Some(needs.replacing(before.content.as_ref()?, now.saturating_sub(before.us)))
            }
            Body::TopicSet(_) | Body::PurposeSet(_) => Some(of_change()),
            Body::ItemKept(kept) => of_item(kind_of(kept.item.as_ref()?)),
            Body::ItemDropped(dropped) => of_item(dropped.kind()),
            _ => None,
        }
    }

    /// Copies the posting rule from its item into the conversation's row, which is in memory for every post.
    pub(super) fn set_posting_rule(&mut self, kept: &ItemKept) {
        let what = kept.item.as_ref().and_then(|item| item.what.as_ref());
        if let (Some(row), Some(What::Preference(stored))) = (&mut self.row, what) {
            row.posting = serde_json::from_str(&stored.value).ok().as_ref().and_then(posting::from_json);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::conversation::ConversationLimits;
    use proto::v1::{Content, Edited, MessageRow, PostingRule};

    #[test]
    fn where_only_replies_are_open_only_a_reply_may_be_edited() {
        let limits =
            ConversationLimits { text_chars_max: 20, json_bytes_max: 20, message_edits_max: 2, rows_max: 9 };
        let channel = proto::id::ConversationId::parse("C1").unwrap();
        let mut conversation = Conversation::new(channel, false, None, [].into(), limits);
        let posting = Some(PostingRule { threads: true, ..PostingRule::default() });
        let row = ConversationRow { posting, ..ConversationRow::default() };
        let content = Content::default();
        for (us, thread_us, reply_broadcast, is_in_thread) in
            [(1, 0, false, false), (2, 1, false, true), (3, 1, true, false)]
        {
            let before = Some(content.clone());
            let message =
                MessageRow { us, thread_us, reply_broadcast, content: before, ..MessageRow::default() };
            conversation.rows.put(message, us);
            let edit = Edited { target_us: us, content: Some(content.clone()), ..Edited::default() };
            let needs = conversation.requirements(&row, "UANN", &Body::Edited(edit), us);
            let expected = Requirements::of_change(&row, "UANN", is_in_thread).replacing(&content, 0);
            assert_eq!(needs, Some(expected), "message {us}");
        }
    }
}
