//! The writes that an append makes to the views of its log.

use proto::id::{ConversationId, UserId};
use proto::ts::Micros;
use proto::v1::{
    ConversationRow, DueRow, ItemKind, ItemRow, JoinedRow, MarkRow, MemberRow, MessageRow, TokenRow, UserRow,
    WorkspaceRow,
};

/// One write to a view. All writes are blind puts or deletes, so they are idempotent.
#[derive(Debug, Clone, PartialEq)]
pub enum ViewWrite {
    /// Stores a message shown in the channel, keyed by its `bucket` and `us`.
    Message(MessageRow),
    /// Removes a message from the channel.
    MessageGone {
        /// Bucket of the message.
        bucket: u32,
        /// The message's id.
        us: Micros,
    },
    /// Stores a reply, keyed by `row.thread_us` and `row.us`, and indexes it in `reply_of`.
    Reply(MessageRow),
    /// Removes a reply.
    ReplyGone {
        /// The parent message.
        parent_us: Micros,
        /// The reply's id.
        us: Micros,
    },
    /// Stores a user's reaction to a message or reply.
    Reaction {
        /// Bucket of the message.
        bucket: u32,
        /// The message.
        us: Micros,
        /// Emoji name without colons.
        name: String,
        /// The user who reacted.
        user: UserId,
        /// The seq of the event that added the reaction. Users are listed in this order.
        seq: u64,
    },
    /// Removes a reaction.
    ReactionGone {
        /// Bucket of the message.
        bucket: u32,
        /// The message.
        us: Micros,
        /// Emoji name without colons.
        name: String,
        /// The user who had reacted.
        user: UserId,
    },
    /// Removes all reactions to a deleted message.
    ReactionsGone {
        /// Bucket of the message.
        bucket: u32,
        /// The message.
        us: Micros,
    },
    /// Stores a member of this conversation.
    Member {
        /// The member.
        user: UserId,
        /// The membership, with the seq at which it began.
        row: MemberRow,
    },
    /// Removes a member.
    MemberGone {
        /// The former member.
        user: UserId,
    },
    /// From a user log: a conversation that the user is or was in.
    Joined {
        /// The conversation.
        channel: ConversationId,
        /// The seq at which the membership began, and whether it has ended.
        row: JoinedRow,
    },
    /// From a user log: a read position.
    Mark {
        /// The conversation.
        channel: ConversationId,
        /// The position.
        row: MarkRow,
    },
    /// From a user log: a token, keyed by the hex SHA-256 of its text.
    Token {
        /// Hash of the token.
        hash: String,
        /// The token's row, which names its owner.
        row: TokenRow,
    },
    /// From a workspace log: a user.
    User {
        /// The user's id.
        user: UserId,
        /// Current state.
        row: UserRow,
    },
    /// From a workspace log: a conversation.
    Conversation {
        /// The conversation's id.
        channel: ConversationId,
        /// Current state.
        row: ConversationRow,
    },
    /// From a workspace log: the workspace itself.
    Workspace(WorkspaceRow),
    /// Stores an item of this log.
    Item {
        /// The item's id, unique within its kind.
        id: String,
        /// The item.
        row: ItemRow,
    },
    /// Removes an item.
    ItemGone {
        /// The item's kind.
        kind: ItemKind,
        /// The item's id.
        id: String,
    },
    /// Stores the log's schedule: when and why its actor must be active. An empty schedule removes the row.
    Due(DueRow),
    /// Erases the contents of log rows but keeps their seq, us, sender and key. Skips rows that retention has dropped.
    /// A row that is in the `body_seqs` of a message which the same append leaves in the views takes that message's
    /// content instead (see [`crate::erasure`]).
    Redact {
        /// The rows to redact, as (bucket, seq).
        rows: Vec<(u32, u64)>,
    },
}
