//! Commands to a channel, and their results. Commands are named in the imperative, and events in the past tense.

mod fingerprint;

use crate::item_table::PutCondition;
use fingerprint::Fingerprint;
use proto::code;
use proto::id::{ConversationId, UserId};
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::{
    Asked, Content, ConversationKind, Event, ItemKind, ItemRow, MessageRow, Reach, Settled, TokenKind,
};
use std::sync::Arc;

/// An operation with the metadata that makes it safe to retry.
#[derive(Debug, Clone)]
pub struct Command {
    /// The sender, or `None` for the system.
    pub sender: Option<UserId>,
    /// The idempotency key. If it is empty the router assigns one, so that internal retries cannot duplicate it.
    pub key: String,
    /// The key of an earlier command by the same sender, or empty. Unless that command is already sequenced, this one
    /// is refused with [`Command::OUT_OF_ORDER`].
    pub after: String,
    /// 0 for the first attempt. Each resend or reroute adds one.
    pub attempt: u32,
    /// Where the sender may post without being a member.
    pub reach: Reach,
    /// The operation to perform.
    pub verb: Arc<Operation>,
}

impl Command {
    /// The command arrived before its predecessor and had no effect. The session handles this; clients never see it.
    pub const OUT_OF_ORDER: Refusal = Refusal::Named(code::OUT_OF_TURN);
    /// Like [`Command::OUT_OF_ORDER`], but for a retry, so an earlier attempt may still be in flight.
    pub const RESENT_OUT_OF_ORDER: Refusal = Refusal::Named(code::RESENT_OUT_OF_TURN);

    /// Returns whether a result is one of the two out-of-order refusals.
    pub fn is_out_of_order(answer: &Result<CommandResult, Refusal>) -> bool {
        answer
            .as_ref()
            .is_err_and(|refusal| [Self::OUT_OF_ORDER, Self::RESENT_OUT_OF_ORDER].contains(refusal))
    }
    /// Creates a user's first attempt, without a key.
    pub fn by(sender: &UserId, verb: Operation) -> Self {
        Self { sender: Some(sender.clone()), ..Self::system("", verb) }
    }
    /// Creates the system's first attempt, with a key.
    pub fn system(key: impl Into<String>, verb: Operation) -> Self {
        Self {
            sender: None,
            key: key.into(),
            after: String::new(),
            attempt: 0,
            reach: Reach::Unknown,
            verb: Arc::new(verb),
        }
    }
    /// Sets the idempotency key.
    pub fn keyed(mut self, key: impl Into<String>) -> Self {
        self.key = key.into();
        self
    }
    /// Converts a refusal of this attempt into the command's result. If a retry is refused before its key was looked
    /// up, an earlier attempt may have been applied, so the outcome is unknown.
    pub fn refused(&self, refusal: Refusal) -> Refusal {
        let is_inconclusive =
            matches!(refusal, Refusal::Busy { .. } | Refusal::Unavailable(_) | Refusal::OutOfReach(_))
                && !cluster::planted!(RefusalHidesFirstTry);
        if is_inconclusive && self.attempt > 0 { Refusal::Unknown } else { refusal }
    }
    /// Returns the sender as events record it: empty for the system.
    pub fn sender_str(&self) -> &str {
        self.sender.as_ref().map_or("", UserId::as_str)
    }
}

/// A command's payload. Variants are grouped by log: conversation, workspace (`ws:T`), user (`user:U`), then any.
#[derive(Debug, Clone, PartialEq)]
pub enum Operation {
    /// Creates a conversation with its initial members, as its first event. Repeating it is a no-op.
    Create {
        /// The name. Empty for direct conversations.
        name: String,
        /// Public, private or direct.
        kind: ConversationKind,
        /// The initial members.
        members: Vec<UserId>,
    },
    /// Posts a message.
    Post {
        /// The message's content.
        content: Content,
        /// For a reply, the timestamp of the parent or of any reply in the thread. Otherwise 0.
        thread_us: Micros,
        /// Whether to show the reply in the channel as well.
        reply_broadcast: bool,
        /// Slack's `client_msg_id`, returned unchanged.
        client_msg_id: String,
    },
    /// Replaces the content of the sender's own message, or extends it if the content is marked as `streamed`.
    Edit {
        /// The message.
        target_us: Micros,
        /// New content. Its files are added to those of the message.
        content: Content,
    },
    /// Attaches link previews to a message, replacing earlier previews of the same links.
    Unfurl {
        /// The message.
        target_us: Micros,
        /// A JSON list of attachments with `from_url`, or of one link whose preview the author removes, or a call.
        attachments: String,
    },
    /// Deletes the sender's own message or, for a moderator with [`Reach::Anywhere`], any message.
    Delete {
        /// The message.
        target_us: Micros,
    },
    /// Adds a reaction.
    React {
        /// The message.
        target_us: Micros,
        /// Emoji name without colons.
        name: String,
    },
    /// Removes a reaction.
    Unreact {
        /// The message.
        target_us: Micros,
        /// Emoji name without colons.
        name: String,
    },
    /// Joins a public conversation. A no-op for members.
    Join,
    /// Leaves the conversation.
    Leave,
    /// Adds a member.
    Invite {
        /// The user to add.
        user: UserId,
    },
    /// Removes a member.
    Kick {
        /// The user to remove.
        user: UserId,
    },
    /// Sets the topic.
    SetTopic {
        /// New topic.
        topic: String,
    },
    /// Sets the purpose.
    SetPurpose {
        /// New purpose.
        purpose: String,
    },
    /// Renames the conversation. Sent by the workspace log after it has checked that the name is free.
    Rename {
        /// New name.
        name: String,
        /// The user who requested the rename. Empty for the system.
        by: String,
    },
    /// Makes the conversation read-only.
    Archive,
    /// Makes the conversation writable again.
    Unarchive,

    /// Creates a workspace, as its first event.
    CreateWorkspace {
        /// Display name.
        name: String,
        /// Lower-case name used in URLs.
        domain: String,
    },
    /// Adds a person or a bot. The name and e-mail address must be unique.
    AddUser {
        /// The new user's id.
        user: UserId,
        /// Handle.
        name: String,
        /// Display name.
        real_name: String,
        /// E-mail address. May be empty.
        email: String,
        /// The bot id (B…). Empty for people.
        bot_id: String,
        /// Whether the user may manage the workspace.
        admin: bool,
    },
    /// Reserves a name and adds a conversation. A follow-up creates the conversation's log.
    AddConversation {
        /// The new conversation's id.
        channel: ConversationId,
        /// The name, unique in the workspace. Empty for direct conversations.
        name: String,
        /// Public, private or direct.
        kind: ConversationKind,
        /// The initial members, including the creator.
        members: Vec<UserId>,
    },
    /// Reserves a new name for a conversation. A follow-up renames it in its own log.
    RenameConversation {
        /// The conversation to rename.
        channel: ConversationId,
        /// The new name, unique in the workspace.
        name: String,
    },
    /// Updates the profile of the sender or of another user.
    ChangeUser {
        /// The user whose profile changes.
        user: UserId,
        /// Slack's field names and their new values. Other fields are unchanged.
        fields: Vec<(String, String)>,
    },

    /// Follow-up of a `Joined` in a conversation.
    NoteJoined {
        /// The conversation.
        channel: ConversationId,
        /// The seq of `Joined`.
        seq: u64,
        /// Kind of the conversation.
        kind: ConversationKind,
    },
    /// Follow-up of a `Left` in a conversation.
    NoteLeft {
        /// The conversation.
        channel: ConversationId,
        /// The seq of `Left`. 0 forgets a join or leave that a failover has lost.
        seq: u64,
    },
    /// Follow-up of a message that mentions the user.
    NoteMention {
        /// The conversation.
        channel: ConversationId,
        /// The message.
        target_us: Micros,
    },
    /// Moves the read position forwards or backwards.
    Mark {
        /// The conversation.
        channel: ConversationId,
        /// The last message read.
        target_us: Micros,
        /// Its seq.
        seq: u64,
        /// The running count of countable events at that message.
        countable: u64,
        /// The running count of broadcast mentions at that message.
        broadcast: u64,
    },
    /// Stores a token's hash.
    IssueToken {
        /// Hex SHA-256 of the token.
        hash: String,
        /// User, bot or app.
        kind: TokenKind,
        /// The token's scopes.
        scopes: Vec<String>,
    },
    /// Revokes a token and closes the live sessions that use it.
    RevokeToken {
        /// Hex SHA-256 of the token. If empty, the user's sessions check their logins, which ends them if the user is
        /// deactivated.
        hash: String,
    },
    /// Posts an ephemeral message, which only this user sees.
    Whisper {
        /// The conversation in which it is shown.
        channel: ConversationId,
        /// The author.
        sender: UserId,
        /// The message's content.
        content: Content,
        /// The parent's timestamp if it is posted in a thread. Otherwise 0.
        thread_us: Micros,
    },
    /// Sends an interaction (slash command, shortcut or block action) to this bot's app.
    Ask(Asked),
    /// Runs the first scheduled item that is due. Sent by the log's timer.
    Ring,
    /// Records that the follow-up of one of this log's events has completed or was permanently refused.
    Settle {
        /// The event and the outcome of its follow-up.
        what: Settled,
    },

    /// Stores an item, such as a pin or an emoji.
    Keep {
        /// The item's id, unique within its kind.
        id: String,
        /// The item. The log sets its creator and creation time.
        item: ItemRow,
        /// The precondition.
        when: PutCondition,
    },
    /// Removes an item.
    Drop {
        /// The item's kind.
        kind: ItemKind,
        /// The item's id.
        id: String,
    },

    /// Imports an event from an archive: a conversation, message, reaction and so on. Only the system issues this
    /// operation; the command's sender is the event's original author.
    Import {
        /// The event's original time. 0 places it directly after the log's last event.
        at_us: Micros,
        /// The command is refused until the log has reached this time, so that it cannot overtake earlier events.
        after_us: Micros,
        /// The event's body.
        what: Box<Body>,
    },
}

/// Returns the interaction without the parts that differ between retries: its secret and its timestamped payload.
fn stable_interaction(asked: &Asked) -> Asked {
    Asked { secret: String::new(), payload: String::new(), ..asked.clone() }
}

impl Operation {
    /// Hashes the operation and its arguments, to distinguish a retry from a reused key. Stable across versions.
    pub fn fingerprint(&self) -> u64 {
        let mut print = Fingerprint::default();
        match self {
            Self::Create { name, kind, members } => {
                print.text("create").text(name).number(*kind as u64).texts(members);
            }
            Self::Post { content, thread_us, reply_broadcast, .. } => {
                print.text("post").content(content).number(*thread_us).number(u64::from(*reply_broadcast));
            }
            Self::Edit { target_us, content } => _ = print.text("edit").number(*target_us).written(content),
            Self::Unfurl { target_us, attachments } => {
                print.text("unfurl").number(*target_us).text(attachments);
            }
            Self::Delete { target_us } => _ = print.text("delete").number(*target_us),
            Self::React { target_us, name } => _ = print.text("react").number(*target_us).text(name),
            Self::Unreact { target_us, name } => _ = print.text("unreact").number(*target_us).text(name),
            Self::Join => _ = print.text("join"),
            Self::Leave => _ = print.text("leave"),
            Self::Invite { user } => _ = print.text("invite").text(user.as_str()),
            Self::Kick { user } => _ = print.text("kick").text(user.as_str()),
            Self::SetTopic { topic } => _ = print.text("topic").text(topic),
            Self::SetPurpose { purpose } => _ = print.text("purpose").text(purpose),
            Self::Rename { name, .. } => _ = print.text("rename").text(name),
            Self::Archive => _ = print.text("archive"),
            Self::Unarchive => _ = print.text("unarchive"),
            Self::CreateWorkspace { name, domain } => _ = print.text("workspace").text(name).text(domain),
            Self::AddUser { user, name, real_name, email, bot_id, admin } => {
                print.text("user").text(user.as_str()).text(name).text(real_name).text(email).text(bot_id);
                print.number(u64::from(*admin));
            }
            Self::AddConversation { channel, name, kind, members } => {
                print.text("conversation").text(channel.as_str()).text(name);
                print.number(*kind as u64).texts(members);
            }
            Self::RenameConversation { channel, name } => {
                print.text("rename conversation").text(channel.as_str()).text(name);
            }
            Self::ChangeUser { user, fields } => {
                print.text("change user").text(user.as_str()).number(fields.len() as u64);
                fields.iter().for_each(|(name, value)| _ = print.text(name).text(value));
            }
            Self::NoteJoined { channel, seq, .. } => {
                print.text("joined").text(channel.as_str()).number(*seq);
            }
            Self::NoteLeft { channel, seq } => _ = print.text("left").text(channel.as_str()).number(*seq),
            Self::NoteMention { channel, target_us } => {
                print.text("mention").text(channel.as_str()).number(*target_us);
            }
            Self::Mark { channel, target_us, .. } => {
                print.text("mark").text(channel.as_str()).number(*target_us);
            }
            Self::IssueToken { hash, .. } => _ = print.text("issue").text(hash),
            Self::RevokeToken { hash } => _ = print.text("revoke").text(hash),
            Self::Whisper { channel, sender, content, thread_us } => {
                print.text("whisper").text(channel.as_str()).text(sender.as_str());
                print.message(content).number(*thread_us);
            }
            Self::Ask(asked) => _ = print.text("ask").message(&stable_interaction(asked)),
            Self::Ring => _ = print.text("ring"),
            Self::Settle { what } => _ = print.text("settle").message(what),
            Self::Keep { id, item, when } => {
                print.text("keep").text(id).message(item).number(*when as u64);
            }
            Self::Drop { kind, id } => _ = print.text("drop").number(*kind as u64).text(id),
            Self::Import { at_us, what, .. } => _ = print.text("import").number(*at_us).bytes(&encoded(what)),
        }
        print.0.digest()
    }
}

/// Encodes a body as an event.
fn encoded(what: &Body) -> Vec<u8> {
    prost::Message::encode_to_vec(&Event { body: Some(what.clone()), ..Event::default() })
}

/// The result of a command that is durable or was a no-op.
#[derive(Debug, Clone)]
pub struct CommandResult {
    /// The event's position in the log. 0 for a no-op, such as joining twice.
    pub seq: u64,
    /// The event's time, which is also a message's id.
    pub us: Micros,
    /// Whether the key was already known. The position is then that of the first attempt.
    pub retried: bool,
    /// The event, or `None` for retries and no-ops.
    pub event: Option<Arc<Event>>,
    /// The message's current state, for commands that target a message.
    pub message: Option<Arc<MessageRow>>,
}

/// The destination of a command's result. Dropping it without a reply signals that the command was lost, and the
/// receiver then resends the command under the same key.
pub type ReplyTo = Box<dyn Reply>;

/// Receives the result of one command.
pub trait Reply: Send {
    /// Delivers the result.
    fn answer(self: Box<Self>, result: Result<CommandResult, Refusal>);
    /// Returns whether the caller has stopped waiting.
    fn is_abandoned(&self) -> bool;
    /// Reports that the channel delays the result deliberately, so that the wait does not count as overload.
    fn expect_delay(&mut self) {}
}

impl Reply for tokio::sync::oneshot::Sender<Result<CommandResult, Refusal>> {
    fn answer(self: Box<Self>, result: Result<CommandResult, Refusal>) {
        // The caller may have stopped waiting. That does not affect the command.
        let _ = (*self).send(result);
    }
    fn is_abandoned(&self) -> bool {
        self.is_closed()
    }
}

/// The rows that an event changed. They accompany live deliveries, so that Slack's event formats can be built without
/// reading the store. They are not persisted.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct EventContext {
    /// The message after the event.
    pub message: Option<Arc<MessageRow>>,
    /// The message before the event (edits and deletions).
    pub previous: Option<Arc<MessageRow>>,
    /// For replies: the parent with its new summary.
    pub parent: Option<Arc<MessageRow>>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_refused_before_the_key_lookup_has_an_unknown_outcome() {
        let first = Command::system("k", Operation::Join);
        let second = Command { attempt: 1, ..first.clone() };
        for not_now in [Refusal::Busy { retry_after_ms: 200 }, Refusal::Unavailable("full".into())] {
            assert_eq!(first.refused(not_now.clone()), not_now);
            assert_eq!(second.refused(not_now), Refusal::Unknown);
        }
        // These refusals are issued only after the key lookup.
        for looked in [Refusal::Named("is_archived"), Refusal::KeyReused, Refusal::Unknown] {
            assert_eq!(second.refused(looked.clone()), looked);
        }
    }
}
