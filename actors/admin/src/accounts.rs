//! Helps people back into their accounts, signs them out, and requires a second factor.

use crate::manager::{Changed, Manager};
use crate::{AdminError, arguments, define_commands, find, usage};
use actors_accounts::overview::Account;
use actors_accounts::two_factor::{self, policy};
use actors_accounts::{recovery, sessions};
use actors_context::Context;
use actors_slack::failure::Failure;
use proto::code;
use proto::id::WorkspaceId;
use proto::refusal::Refusal;
use serde::Serialize;
use serde_json::Value;

define_commands! {
    pub(crate) const COMMANDS for Context;

    Show {
        verb: "user.account",
        words: "user account",
        right: ManageWorkspace,
        effect: Read,
        administrators: Administer,
        apply_takes: (Workspace),
        output: Account,
    }
    SendLink {
        verb: "user.send_link",
        words: "user send-link",
        right: ManageWorkspace,
        effect: Change,
        administrators: Administer,
        apply_takes: (Manager),
        output: Changed,
    }
    EndSessions {
        verb: "user.end_sessions",
        words: "user end-sessions",
        right: ManageWorkspace,
        effect: Change,
        administrators: Administer,
        apply_takes: (Manager),
        output: Ended,
    }
    ResetTwoFactor {
        verb: "user.reset_two_factor",
        words: "user reset-two-factor",
        right: ManageWorkspace,
        effect: Change,
        administrators: Administer,
        apply_takes: (Manager),
        output: Changed,
    }
    ShowPolicy {
        verb: "two_factor.show",
        words: "two-factor show",
        right: ManageWorkspace,
        effect: Read,
        administrators: Administer,
        apply_takes: (Workspace),
        output: Policy,
    }
    SetPolicy {
        verb: "two_factor.set",
        words: "two-factor set",
        right: ManageWorkspace,
        effect: Change,
        administrators: Own,
        apply_takes: (Manager),
        output: Policy,
    }
}

arguments! {
    /// Show how a person can sign in, and where their email goes.
    struct Show { ..user, ..workspace }

    /// Email a sign-in link to a person's own address. It works once, within 24 hours.
    struct SendLink { ..user, ..workspace }

    /// Sign a person out of all browsers. Their password and their programs' tokens stay valid.
    struct EndSessions { ..user, ..workspace }

    /// Remove the second factor of a person who has lost it, and sign them out.
    struct ResetTwoFactor { ..user, ..workspace }

    /// Show whether a workspace requires two-factor sign-in.
    struct ShowPolicy { ..workspace }

    /// Require two-factor sign-in, or make it optional. People who lack it must set it up before they go on.
    struct SetPolicy {
        /// `required` or `optional`.
        mode: String,
        ..workspace,
    }
}

/// Converts the failure of an operation on an account.
pub(crate) fn explained(failure: Failure) -> AdminError {
    match (failure.detail.get("message").and_then(Value::as_str), &*failure.code) {
        (Some(message), _) => AdminError::Usage(message.to_owned()),
        (_, code::INTERNAL_ERROR) => Refusal::Unknown.into(),
        _ if failure.is_retryable() => Refusal::Unavailable(failure.to_string()).into(),
        (_, code) => AdminError::Usage(actors_accounts::message(code).to_owned()),
    }
}

impl Show {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Account, AdminError> {
        let user = find::user(context, &workspace, &self.user).await?;
        Account::read(context, (&workspace, &user)).await.map_err(explained)
    }
}

impl SendLink {
    async fn apply(self, manager: &Manager<'_>) -> Result<Changed, AdminError> {
        let context = manager.context;
        let user = manager.user(&self.user).await?;
        recovery::send_link(context, (&manager.workspace, &user)).await.map_err(explained)?;
        Ok(Changed { id: user.to_string() })
    }
}

#[derive(Serialize)]
struct Ended {
    id: String,
    ended: usize,
}

impl EndSessions {
    async fn apply(self, manager: &Manager<'_>) -> Result<Ended, AdminError> {
        let context = manager.context;
        let user = manager.user(&self.user).await?;
        let ended = sessions::end_all(context, (&manager.workspace, &user)).await.map_err(explained)?;
        Ok(Ended { id: user.to_string(), ended })
    }
}

impl ResetTwoFactor {
    async fn apply(self, manager: &Manager<'_>) -> Result<Changed, AdminError> {
        let context = manager.context;
        let user = manager.user(&self.user).await?;
        // A stolen session must not be enough to remove the factor.
        if manager.sender() == Some(&user) {
            return usage("Change your own second factor in Settings, with a code.");
        }
        two_factor::reset(context, (&manager.workspace, &user)).await.map_err(explained)?;
        Ok(Changed { id: user.to_string() })
    }
}

#[derive(Serialize)]
struct Policy {
    required: bool,
}

impl ShowPolicy {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Policy, AdminError> {
        let required = policy::is_required(context, &workspace).await.map_err(explained)?;
        Ok(Policy { required })
    }
}

impl SetPolicy {
    async fn apply(self, manager: &Manager<'_>) -> Result<Policy, AdminError> {
        let context = manager.context;
        let workspace = &manager.workspace;
        let required = match self.mode.as_str() {
            "required" => true,
            "optional" => false,
            other => return usage(format!("mode must be required or optional, not {other:?}")),
        };
        if required
            && let Some(me) = manager.sender()
            && !two_factor::is_enrolled(context, (workspace, me)).await.map_err(explained)?
        {
            return usage("Set up two-factor sign-in for your own account first.");
        }
        policy::set(context, workspace, required).await.map_err(explained)?;
        Ok(Policy { required })
    }
}
