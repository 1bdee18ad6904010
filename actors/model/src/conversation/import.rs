//! Imports history from an archive. Events carry their original times and must arrive in time order. They cause no
//! notifications and add no system messages, because the archive contains its own.
//!
//! Nothing can be inserted before an event with the current time. While a log ends with imported events, retention and
//! erasure therefore date their removals directly after the last one, so that a later archive can still continue it.

use super::message_cache::MessageLookup;
use super::{Conversation, append_silent, set_description};
use crate::aggregate::{Decision, EventDraft, MissingRow};
use crate::command::{Command, Operation};
use crate::item_table::PutCondition;
use proto::code;
use proto::id::UserId;
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::{self, Content, Edited, Event, ItemKept, ItemKind, MessageKind, Posted};
use std::sync::Arc;

/// Retry delay for an import command that arrives before its predecessor, in ms.
const EARLY_RETRY_MS: u32 = 20;

/// The `at_us` of a removal that follows imported history.
pub(super) const AFTER_HISTORY: Micros = 1;

/// Returns the form of a system's removal that leaves a log open to a later import, if it has one.
pub fn after_history(verb: &Operation) -> Option<Operation> {
    let what = match verb.clone() {
        Operation::Delete { target_us } => Body::Deleted(v1::Deleted { target_us, files: Vec::new() }),
        Operation::Kick { user } => Body::Left(v1::Left { user: user.to_string(), by: String::new() }),
        Operation::SetTopic { topic } => Body::TopicSet(v1::TopicSet { topic, set_us: 0 }),
        Operation::SetPurpose { purpose } => Body::PurposeSet(v1::PurposeSet { purpose, set_us: 0 }),
        Operation::Drop { kind: kind @ ItemKind::SharedFile, id } => {
            Body::ItemDropped(v1::ItemDropped { kind: kind.into(), id })
        }
        Operation::Import { what, .. } if matches!(&*what, Body::Erased(erased) if !erased.closed) => *what,
        _ => return None,
    };
    Some(Operation::Import { at_us: AFTER_HISTORY, after_us: 0, what: Box::new(what) })
}

impl Conversation {
    pub(super) fn note_last(&mut self, event: &Event) {
        self.last_us = event.us;
        self.ends_with_live_event = !event.past;
    }

    /// Dates a removal directly after the history, unless an event was appended after its sender read the log.
    pub(super) fn date_removal(&self, decision: Decision) -> Decision {
        if self.ends_with_live_event { decision } else { with_import_time(AFTER_HISTORY, decision) }
    }

    /// Decides an import command. `at_us` is the original time, or 0 for directly after the log's last event.
    /// `after_us` is the time that the log must already have reached.
    pub(super) fn import(
        &mut self,
        command: &Command,
        (at_us, after_us): (Micros, Micros),
        what: &Body,
    ) -> Decision {
        if let Body::Created(created) = what {
            let members = created.members.iter().filter_map(|user| UserId::parse(user).ok());
            let members: Vec<UserId> = members.collect();
            return with_import_time(at_us, self.create(&created.name, created.kind(), &members));
        }

        let Some(row) = &self.row else { return Decision::refuse(code::CHANNEL_NOT_FOUND) };
        if !self.created || after_us > self.last_us {
            return Decision::Refuse(Refusal::Busy { retry_after_ms: EARLY_RETRY_MS });
        }

        let kind = row.kind();
        let is_removal =
            at_us == AFTER_HISTORY && command.sender.is_none() && !matches!(what, Body::Posted(_));
        let decision = match what {
            Body::Posted(posted) => self.import_message(at_us, posted),
            Body::Reacted(reacted) => self.react(command, reacted.target_us, &reacted.name, true),
            Body::Joined(joined) => {
                self.join(UserId::parse(&joined.user).ok().as_ref(), &joined.inviter, kind)
            }
            Body::Edited(edited) => self.import_edit(command, edited),
            Body::Deleted(deleted) if is_removal => self.delete(command, deleted.target_us),
            Body::Left(left) => self.leave(UserId::parse(&left.user).ok().as_ref(), "", kind),
            Body::ItemDropped(dropped) if is_removal && dropped.kind() == ItemKind::SharedFile => {
                let drop = Operation::Drop { kind: ItemKind::SharedFile, id: dropped.id.clone() };
                self.drop_file(&Command { verb: Arc::new(drop), ..command.clone() }, &dropped.id)
            }
            Body::TopicSet(set) if set.topic == row.topic => Decision::Nothing(None),
            Body::TopicSet(set) => set_description(kind, &set.topic, |_| what.clone()),
            Body::PurposeSet(set) if set.purpose == row.purpose => Decision::Nothing(None),
            Body::PurposeSet(set) => set_description(kind, &set.purpose, |_| what.clone()),
            Body::Archived(_) if row.archived => Decision::Nothing(None),
            Body::Archived(_) => append_silent(what.clone()),
            Body::Unarchived(_) if !row.archived => Decision::Nothing(None),
            Body::Unarchived(_) => append_silent(what.clone()),
            Body::ItemKept(ItemKept { id, item: Some(item), .. })
                if super::files::is_update(command, item) =>
            {
                self.update_file(id, item)
            }
            Body::ItemKept(ItemKept { id, item: Some(item), .. }) => {
                let keep = Operation::Keep { id: id.clone(), item: item.clone(), when: PutCondition::Absent };
                self.items.decide(&Command { verb: Arc::new(keep), ..command.clone() })
            }
            _ => Decision::refuse(code::METHOD_NOT_SUPPORTED_FOR_CHANNEL_TYPE),
        };

        if is_removal { self.date_removal(decision) } else { with_import_time(at_us, decision) }
    }

    fn import_message(&self, at_us: Micros, posted: &Posted) -> Decision {
        if at_us <= self.last_us {
            return match self.rows.find(at_us) {
                MessageLookup::Unknown => Decision::Need(MissingRow::Past(at_us)),
                MessageLookup::Row(row) => Decision::Nothing(Some(row)),
                MessageLookup::Absent => Decision::refuse(code::HISTORY_IS_NEWER),
            };
        }
        match self.root_of(posted.thread_us) {
            Err(unknown) => Decision::Need(MissingRow::Past(unknown)),
            Ok(thread_us) => {
                let reply_broadcast = posted.reply_broadcast && thread_us != 0;
                append_silent(Body::Posted(Posted { thread_us, reply_broadcast, ..posted.clone() }))
            }
        }
    }

    /// Replaces a message with a later version. It keeps its files, which may have been stored or deleted here.
    fn import_edit(&self, command: &Command, edited: &Edited) -> Decision {
        let row = match self.rows.find(edited.target_us) {
            MessageLookup::Unknown => return Decision::Need(MissingRow::Message(edited.target_us)),
            MessageLookup::Absent => return Decision::refuse(code::MESSAGE_NOT_FOUND),
            MessageLookup::Row(row) => row,
        };
        if row.kind() != MessageKind::Plain || !row.imported || row.sender != command.sender_str() {
            return Decision::refuse(code::CANT_UPDATE_MESSAGE);
        }
        if edited.edited_us <= row.edited_us {
            return Decision::Nothing(Some(row));
        }
        if row.body_seqs.len() > self.limits.message_edits_max {
            return Decision::refuse(code::EDIT_WINDOW_CLOSED);
        }

        let files = super::files::files(&row).cloned().collect();
        let content = Content { files, ..edited.content.clone().unwrap_or_default() };
        append_silent(Body::Edited(Edited { content: Some(content), unfurled: false, ..*edited }))
    }

    /// Returns the root of the thread that contains `us`, even if the root is a tombstone. Returns 0 if the root does
    /// not exist; the reply then becomes a top-level message. `Err` holds the time of a message that must be loaded
    /// first.
    fn root_of(&self, mut us: Micros) -> Result<Micros, Micros> {
        while us != 0 {
            match self.rows.find(us) {
                MessageLookup::Unknown => return Err(us),
                MessageLookup::Absent => return Ok(0),
                MessageLookup::Row(row) if row.thread_us == 0 => return Ok(us),
                MessageLookup::Row(row) => us = row.thread_us,
            }
        }
        Ok(0)
    }
}

/// Adapts a decision for an import: a duplicate is a no-op instead of a refusal, and a new event gets the time `at_us`.
fn with_import_time(at_us: Micros, decision: Decision) -> Decision {
    match decision {
        Decision::Refuse(Refusal::Named(code::ALREADY_REACTED | code::ITEM_EXISTS)) => {
            Decision::Nothing(None)
        }
        Decision::Append(draft) => Decision::Append(Box::new(EventDraft { at_us: at_us.max(1), ..*draft })),
        other => other,
    }
}
