//! The state machine of a conversation: its members, permissions, messages, threads and reactions.
//!
//! This is the pure core of a channel whose log is a conversation. `decide` turns commands into events, and `apply` (in
//! `apply.rs`) turns events into rows. Both use only in-memory state; a missing row is requested from the caller.

mod apply;
pub mod calls;
mod deletion;
pub mod files;
pub mod import;
mod message_cache;
pub mod omitted;
mod partial;
mod review;
pub mod stream;
mod unfurl;
mod write;

use crate::access::{Actor, InConversation, Place, Verdict};
use crate::aggregate::{Decision, EventDraft, LoadedRow, MissingRow};
use crate::command::{Command, Operation};
use crate::item_table::ItemTable;
use crate::{item_table, markup, names};
use actors_store::row_keys::kind_of;
use actors_store::thread_items::thread_of;
use message_cache::MessageCache;
use proto::code;
use proto::id::UserId;
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::{self, Content, ConversationKind, ConversationRow, ItemKind, MessageRow};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Maximum number of distinct users that a thread summary lists. Replies by further users are still counted.
pub(crate) const REPLY_USERS_MAX: usize = 100;
/// Maximum length of a reaction name in characters, including the skin tone.
const REACTION_NAME_MAX: usize = 100;
/// Maximum number of distinct reactions over a message's lifetime. All of them are returned with the message.
const EMOJI_MAX: usize = 50;
/// Maximum length of a topic or purpose, in characters (Slack's limit).
const TOPIC_CHARS_MAX: usize = 250;

/// The limits that a conversation enforces.
#[derive(Debug, Clone, Copy)]
pub struct ConversationLimits {
    /// Maximum length of a message text, in characters.
    pub text_chars_max: usize,
    /// Maximum size of each of blocks, attachments and metadata, in bytes.
    pub json_bytes_max: usize,
    /// Maximum number of edits per message.
    pub message_edits_max: usize,
    /// Maximum number of cached message rows.
    pub rows_max: usize,
}

/// The state of a conversation. Only recent or recently accessed messages are in memory.
#[derive(Debug)]
pub struct Conversation {
    limits: ConversationLimits,
    created: bool,
    row: Option<ConversationRow>,
    /// Whether the conversation's row was looked up in the store and not found.
    row_is_absent: bool,
    members: BTreeSet<UserId>,
    /// Present while `members` is incomplete.
    partial: Option<partial::PartialMembers>,
    rows: MessageCache,
    items: ItemTable,
    channel: proto::id::ConversationId,
    /// The time of the log's last event.
    last_us: Micros,
    /// Whether the last event is known not to be imported. It is unknown until this state has applied one.
    ends_with_live_event: bool,
}

impl Conversation {
    /// Builds the state from the stored views. `created` is true if the log has its first event. The row can exist
    /// earlier, because the workspace log writes it.
    pub fn new(
        channel: proto::id::ConversationId,
        created: bool,
        row: Option<ConversationRow>,
        members: BTreeSet<UserId>,
        limits: ConversationLimits,
    ) -> Self {
        let rows = MessageCache::new(limits.rows_max);
        let items = ItemTable::new(item_table::CONVERSATION_KINDS);
        Self {
            limits,
            created,
            row,
            row_is_absent: false,
            members,
            partial: None,
            rows,
            items,
            channel,
            last_us: 0,
            ends_with_live_event: false,
        }
    }
    /// Sets the time of the log's last event.
    pub fn with_last_us(self, last_us: Micros) -> Self {
        Self { last_us, ..self }
    }

    /// Returns whether the user is a member.
    pub fn has(&self, user: &UserId) -> bool {
        self.members.contains(user)
    }
    /// Returns the number of members.
    pub(crate) fn size(&self) -> usize {
        self.members.len() + self.partial.as_ref().map_or(0, |partial| partial.others)
    }
    pub(crate) fn memory_bytes(&self) -> usize {
        self.members.len() * 2 * size_of::<UserId>() + self.rows.memory_bytes() + self.items.memory_bytes()
    }
    /// Returns a message if it is cached.
    pub(crate) fn message(&self, us: Micros) -> Option<Arc<MessageRow>> {
        self.rows.get(us)
    }
    /// Caches a row that was read from the store.
    pub(crate) fn loaded(&mut self, loaded: LoadedRow) {
        match loaded {
            // Once this log has started it is the row's only writer, so the row in memory is the newer one.
            LoadedRow::Conversation(_) if self.row.is_some() => {}
            LoadedRow::Conversation(row) => {
                self.row_is_absent = row.is_none();
                self.row = row.map(|row| *row);
            }
            LoadedRow::Item(kind, id, item) => self.items.loaded(kind, id, item.map(|item| *item)),
            loaded => self.rows.loaded(loaded),
        }
    }
    /// Records that all events up to `seq` are durable.
    pub(crate) fn durable(&mut self, seq: u64) {
        self.rows.durable(seq);
        self.items.durable(seq);
    }

    /// Decides the outcome of a command.
    pub(crate) fn decide(&mut self, command: &Command) -> Decision {
        if let Operation::Create { name, kind, members } = &*command.verb {
            return self.create(name, *kind, members);
        }
        if let Operation::Import { at_us, after_us, what } = &*command.verb {
            return self.import(command, (*at_us, *after_us), what);
        }

        let Some(row) = &self.row else { return Decision::refuse(code::CHANNEL_NOT_FOUND) };
        let kind = row.kind();
        if let Err(refusal) = self.check_access(command, row) {
            return Decision::Refuse(refusal);
        }
        if !self.created {
            // The creating event, a follow-up, is still in flight. It must be the log's first event.
            return Decision::Refuse(Refusal::Busy { retry_after_ms: 200 });
        }

        match &*command.verb {
            Operation::Post { content, thread_us, reply_broadcast, client_msg_id } => {
                self.post(content, *thread_us, *reply_broadcast, client_msg_id)
            }
            Operation::Edit { target_us, content } if content.streamed => {
                self.extend_stream(command, *target_us, content)
            }
            Operation::Edit { target_us, content } => self.edit(command, *target_us, content),
            Operation::Unfurl { target_us, attachments }
                if command.sender.is_none() && attachments.starts_with('{') =>
            {
                self.show_call(*target_us, attachments)
            }
            Operation::Unfurl { target_us, attachments } => self.unfurl(command, *target_us, attachments),
            Operation::Delete { target_us } => self.delete(command, *target_us),
            Operation::React { target_us, name } => self.react(command, *target_us, name, true),
            Operation::Unreact { target_us, name } => self.react(command, *target_us, name, false),
            Operation::Join => self.join(command.sender.as_ref(), "", kind),
            Operation::Invite { user } => self.join(Some(user), command.sender_str(), kind),
            Operation::Leave => self.leave(command.sender.as_ref(), "", kind),
            Operation::Kick { user } => self.leave(Some(user), command.sender_str(), kind),
            Operation::SetTopic { topic } => {
                set_description(kind, topic, |topic| Body::TopicSet(v1::TopicSet { topic, set_us: 0 }))
            }
            Operation::SetPurpose { purpose } => set_description(kind, purpose, |purpose| {
                Body::PurposeSet(v1::PurposeSet { purpose, set_us: 0 })
            }),
            Operation::Rename { name, .. } if row.name == *name => Decision::Nothing(None),
            Operation::Rename { name, by } => {
                let name = name.clone();
                let by = by.clone();
                let old_name = row.name.clone();
                append_silent(Body::Renamed(v1::Renamed { name, old_name, by }))
            }
            Operation::Archive if row.archived => Decision::refuse(code::ALREADY_ARCHIVED),
            Operation::Archive => append_silent(Body::Archived(v1::Archived {})),
            Operation::Unarchive if !row.archived => Decision::refuse(code::NOT_ARCHIVED),
            Operation::Unarchive => append_silent(Body::Unarchived(v1::Unarchived {})),
            Operation::Drop { kind: ItemKind::SharedFile, id } => self.drop_file(command, id),
            Operation::Keep { id, item, .. } if files::is_update(command, item) => self.update_file(id, item),
            Operation::Keep { id, item, .. } => self.keep_item(command, thread_of(kind_of(item), id)),
            _ => self.items.decide(command),
        }
    }

    /// Ignores an item of a thread whose parent is deleted, because nothing would remove it any more.
    fn keep_item(&self, command: &Command, thread_us: Option<Micros>) -> Decision {
        let decision = self.items.decide(command);
        let (Decision::Append(_), Some(us)) = (&decision, thread_us) else { return decision };
        match self.rows.find(us) {
            message_cache::MessageLookup::Unknown => Decision::Need(MissingRow::Message(us)),
            message_cache::MessageLookup::Row(row) if row.kind() != v1::MessageKind::Tombstone => decision,
            _ => Decision::Nothing(None),
        }
    }

    /// Asks the policy whether the sender may issue the command. The system may issue any.
    fn check_access(&self, command: &Command, row: &ConversationRow) -> Verdict {
        let Some(sender) = &command.sender else { return Ok(()) };
        let action = match *command.verb {
            Operation::Post { .. }
            | Operation::Edit { .. }
            | Operation::Delete { .. }
            | Operation::Unfurl { .. } => InConversation::Write(command.reach),
            Operation::Join => InConversation::Join,
            Operation::Leave => InConversation::Leave,
            Operation::Kick { .. } => InConversation::Kick,
            Operation::Archive => InConversation::Archive,
            Operation::Unarchive => InConversation::Attend,
            _ => InConversation::Change,
        };
        Actor::MEMBER.may_in(Place::new(row, self.members.contains(sender)), action)
    }

    fn create(&self, name: &str, kind: ConversationKind, members: &[UserId]) -> Decision {
        if self.created {
            return Decision::Nothing(None);
        }
        if self.row.is_none() && !self.row_is_absent {
            // An early request activated this actor before the workspace log wrote the row. Load the row, because it
            // holds the creator and the creation time.
            return Decision::Need(MissingRow::Conversation);
        }
        let members = members.iter().map(|user| user.as_str().to_owned()).collect();
        append_silent(Body::Created(v1::Created { name: name.to_owned(), kind: kind.into(), members }))
    }

    fn react(&mut self, command: &Command, target_us: Micros, name: &str, add: bool) -> Decision {
        let name = names::compose(name);
        if !is_reaction_name(&name) {
            return Decision::refuse(code::INVALID_NAME);
        }
        let Some(user) = &command.sender else { return Decision::refuse(code::NO_PERMISSION) };

        let is_new = match self.rows.find(target_us) {
            message_cache::MessageLookup::Unknown => return Decision::Need(MissingRow::Message(target_us)),
            message_cache::MessageLookup::Absent => return Decision::refuse(code::MESSAGE_NOT_FOUND),
            message_cache::MessageLookup::Row(row) if row.kind() == v1::MessageKind::Tombstone => {
                return Decision::refuse(code::MESSAGE_NOT_FOUND);
            }
            message_cache::MessageLookup::Row(row) => {
                let is_new = !row.emoji.contains(&name);
                if add && is_new && row.emoji.len() >= EMOJI_MAX {
                    return Decision::refuse(code::TOO_MANY_EMOJI);
                }
                is_new
            }
        };

        // The message lists every emoji that it has ever had, so a first reaction needs no read.
        match (self.rows.reacted(target_us, &name, user).or(is_new.then_some(false)), add) {
            (None, _) => Decision::Need(MissingRow::Reaction(target_us, name, user.clone())),
            (Some(true), true) => Decision::refuse(code::ALREADY_REACTED),
            (Some(false), false) => Decision::refuse(code::NO_REACTION),
            (_, true) => append_silent(Body::Reacted(v1::Reacted { target_us, name })),
            (_, false) => append_silent(Body::Unreacted(v1::Unreacted { target_us, name })),
        }
    }

    fn join(&self, user: Option<&UserId>, inviter: &str, kind: ConversationKind) -> Decision {
        let Some(user) = user else { return Decision::refuse(code::USER_NOT_FOUND) };
        if matches!(kind, ConversationKind::Im | ConversationKind::Mpim) {
            return Decision::refuse(code::METHOD_NOT_SUPPORTED_FOR_CHANNEL_TYPE);
        }
        if self.members.contains(user) {
            return Decision::Nothing(None);
        }
        append_silent(Body::Joined(v1::Joined {
            user: user.as_str().to_owned(),
            inviter: inviter.to_owned(),
        }))
    }

    fn leave(&self, user: Option<&UserId>, by: &str, kind: ConversationKind) -> Decision {
        let Some(user) = user else { return Decision::refuse(code::USER_NOT_FOUND) };
        if matches!(kind, ConversationKind::Im | ConversationKind::Mpim) {
            return Decision::refuse(code::METHOD_NOT_SUPPORTED_FOR_CHANNEL_TYPE);
        }
        if !self.members.contains(user) {
            return Decision::Nothing(None);
        }
        append_silent(Body::Left(v1::Left { user: user.as_str().to_owned(), by: by.to_owned() }))
    }
}

fn append_silent(body: Body) -> Decision {
    Decision::Append(Box::new(EventDraft::silent(body)))
}

fn set_description(kind: ConversationKind, text: &str, body: impl FnOnce(String) -> Body) -> Decision {
    match kind {
        ConversationKind::Im => Decision::refuse(code::METHOD_NOT_SUPPORTED_FOR_CHANNEL_TYPE),
        _ if text.chars().count() > TOPIC_CHARS_MAX => Decision::refuse(code::TOO_LONG),
        _ => append_silent(body(text.to_owned())),
    }
}

/// Returns whether a reaction may have this name: an emoji's name in any script, with an optional skin tone.
pub fn is_reaction_name(name: &str) -> bool {
    (1..=REACTION_NAME_MAX).contains(&name.chars().count()) && names::is_plain(name, "_+-:'")
}

/// Checks a message's content against the limits, and refuses with Slack's error codes.
pub fn check_content(content: &Content, limits: &ConversationLimits) -> Result<(), Refusal> {
    let json = [&content.blocks, &content.attachments, &content.metadata];
    let is_silent = content.text.is_empty() && content.blocks.is_empty() && content.attachments.is_empty();
    if is_silent && content.files.is_empty() && !content.streamed {
        return Err(Refusal::Named(code::NO_TEXT));
    }
    let is_long = |text: &str| markup::unescaped(text).chars().count() > limits.text_chars_max;
    if content.text.len() > limits.text_chars_max && is_long(&content.text) {
        return Err(Refusal::Named(code::MSG_TOO_LONG));
    }
    if json.iter().any(|json| json.len() > limits.json_bytes_max) {
        return Err(Refusal::Named(code::MSG_BLOCKS_TOO_LONG));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
