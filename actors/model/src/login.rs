//! The identity that a token grants, and the refusal that a user gets when a store read fails.

use crate::access::{Actor, InWorkspace};
use crate::scopes::Scopes;
use actors_store::StoreError;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::{TokenKind, UserRow};

/// An authenticated user and the properties of their token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Login {
    /// The tenant.
    pub workspace: WorkspaceId,
    /// The user.
    pub user: UserId,
    /// The hash of the presented token. A revocation refers to this hash.
    pub token_hash: String,
    /// The token's scopes.
    pub scopes: Scopes,
    /// The bot id (B…), which is attached to the bot's posts. Empty for human users.
    pub bot_id: String,
    /// The bot's app id (A…). Empty for human users.
    pub app_id: String,
    /// Whether RTM presence changes of several users are batched into one frame.
    pub batches_presence: bool,
    /// Whether the user is a guest, who sees only the conversations of which they are a member.
    pub is_guest: bool,
}

impl Login {
    /// Returns the user as the access policy sees them.
    pub fn actor(&self) -> Actor {
        Actor::of_login(self)
    }

    /// Returns whether both the user and the token may read other users' email addresses.
    pub fn may_see_email(&self) -> bool {
        self.actor().may(InWorkspace::SeeEmail).is_ok() && self.scopes.has("users:read.email")
    }

    /// Returns a login without a token, for actions that the server takes on a bot's behalf.
    pub fn of_bot(workspace: &WorkspaceId, user: &UserId, row: &UserRow) -> Self {
        Self {
            workspace: workspace.clone(),
            user: user.clone(),
            token_hash: String::new(),
            scopes: Scopes::default_for(TokenKind::Bot),
            bot_id: row.bot_id.clone(),
            app_id: app_id(row),
            batches_presence: false,
            is_guest: row.guest,
        }
    }
}

/// Returns the id of a bot's app: the stored app id, or else the bot id with the prefix letter `A`.
pub fn app_id(user: &UserRow) -> String {
    match user.app_id.as_str() {
        "" if user.bot_id.is_empty() => String::new(),
        "" => format!("A{}", &user.bot_id[1..]),
        app => app.to_owned(),
    }
}

/// Converts the error of a store read into a refusal for the user.
pub fn refusal(error: StoreError) -> Refusal {
    match error {
        StoreError::Busy => Refusal::Busy { retry_after_ms: 1000 },
        other => Refusal::Unavailable(other.to_string()),
    }
}
