//! A deleted conversation. Its log accepts only the system's removal of members, items and content.

use super::Conversation;
use super::message_cache::MessageCache;
use crate::aggregate::Decision;
use crate::command::{Command, Operation};
use crate::deletion::{append, carried, decide_erasure};
use actors_store::ViewWrite;
use proto::code;
use proto::v1::event::Body;
use proto::v1::{ConversationRow, Event, ItemDropped};

impl Conversation {
    fn is_deleted(&self) -> bool {
        self.row.as_ref().is_some_and(|row| row.deleted)
    }

    pub(crate) fn decide_deletion(&self, command: &Command) -> Option<Decision> {
        match (carried(command), &*command.verb, &command.sender) {
            (
                Some(Body::Erased(erased)),
                Operation::Import { at_us: super::import::AFTER_HISTORY, .. },
                _,
            ) if self.created => Some(self.date_removal(decide_erasure(erased, self.is_deleted()))),
            (Some(Body::Erased(erased)), ..) if self.created => {
                Some(decide_erasure(erased, self.is_deleted()))
            }
            _ if !self.is_deleted() => None,
            (_, Operation::Kick { .. } | Operation::Create { .. }, None) => None,
            (_, Operation::Drop { kind, id }, None) => {
                Some(append(Body::ItemDropped(ItemDropped { kind: (*kind).into(), id: id.clone() })))
            }
            _ => Some(Decision::refuse(code::CHANNEL_NOT_FOUND)),
        }
    }

    pub(crate) fn apply_deletion(&mut self, event: &Event) -> Option<Vec<ViewWrite>> {
        self.note_last(event);
        let views = match event.body.as_ref()? {
            Body::Erased(erased) if erased.closed => {
                let ConversationRow { kind, creator, created_us, members, .. } =
                    self.row.take().unwrap_or_default();
                let row = ConversationRow {
                    kind,
                    creator,
                    created_us,
                    members,
                    deleted: true,
                    ..Default::default()
                };
                self.row = Some(row.clone());
                self.rows = MessageCache::new(self.limits.rows_max);
                vec![ViewWrite::Conversation { channel: self.channel.clone(), row }]
            }
            Body::Erased(_) => Vec::new(),
            // The ordinary rules would store the message of a shared file again.
            Body::ItemDropped(_) if self.is_deleted() => self.items.apply(event).views,
            _ => return None,
        };

        self.last_us = event.us;
        Some(views)
    }
}
