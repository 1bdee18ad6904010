//! Snapshots that each take one read: the state that a new connection needs, and the state that a log's owner needs.

use crate::{KeyRecord, ListPage, LogPage};
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::v1::{
    BucketRow, ConversationRow, Head, JoinedRow, MarkRow, MemberRow, TokenRow, UserRow, WorkspaceRow,
};

/// A consistent snapshot of a token, its user, and the positions of the user's log and conversations.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct LoginSnapshot {
    /// The token's row.
    pub token: TokenRow,
    /// The token's user.
    pub user: Option<UserRow>,
    /// The tail of the user log.
    pub own: u64,
    /// The conversations that the user is in according to both the user log and the conversation's log.
    pub stays: ListPage<ConversationId, MembershipSnapshot>,
}

/// A consistent snapshot of everything that a log's owner needs before its first command.
#[derive(Debug, Clone, PartialEq)]
pub struct ActivationSnapshot {
    /// The newest bucket and its head, or `None` for an empty log.
    pub head: Option<(u32, Head)>,
    /// Idempotency keys of the bucket before the newest one.
    pub older_keys: Vec<KeyRecord>,
    /// Idempotency keys of the newest bucket.
    pub keys: Vec<KeyRecord>,
    /// The newest [`READ_ROWS_MAX`](super::READ_ROWS_MAX) buckets.
    pub directory: Vec<(u32, BucketRow)>,
    /// The first page of the events whose follow-ups in other logs may be incomplete.
    pub unfollowed: LogPage,
    /// The rows from which the log's aggregate is built.
    pub about: AggregateRows,
}

impl ActivationSnapshot {
    /// Creates the result of [`Store::activation_state`](crate::Store::activation_state).
    pub fn without_keys(head: Option<(u32, Head)>, unfollowed: LogPage, about: AggregateRows) -> Self {
        Self { head, older_keys: Vec::new(), keys: Vec::new(), directory: Vec::new(), unfollowed, about }
    }
}

/// The view rows from which a log's aggregate is built. If a list has `more` set, the caller must read its other pages.
#[derive(Debug, Clone, PartialEq)]
pub enum AggregateRows {
    /// A conversation.
    Conversation {
        /// The conversation's row, if it exists yet.
        row: Option<ConversationRow>,
        /// Its members.
        members: ListPage<UserId, MemberRow>,
    },
    /// A workspace.
    Workspace {
        /// The workspace's row, if it exists yet.
        row: Option<(WorkspaceId, WorkspaceRow)>,
        /// Its users.
        users: ListPage<UserId, UserRow>,
        /// Its conversations.
        conversations: ListPage<ConversationId, ConversationRow>,
    },
    /// A user log.
    User {
        /// The conversations that the user is or was in.
        joined: ListPage<ConversationId, JoinedRow>,
        /// Read positions.
        marks: Vec<(ConversationId, MarkRow)>,
    },
}

/// A conversation's position for one of its members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MembershipSnapshot {
    /// The seq at which the member joined.
    pub since: u64,
    /// The last seq of the conversation's log.
    pub tail: u64,
}
