//! Helps people back into their accounts, signs them out, and requires a second factor.

use crate::command::{Command, Definition, Effect, Right, define};
use crate::{AdminError, arguments, find};
use actors_access::auth::Identity;
use actors_accounts::two_factor::{self, policy};
use actors_accounts::{overview, recovery, sessions};
use actors_context::Context;
use actors_model::access::InWorkspace;
use actors_slack::failure::Failure;
use proto::refusal::Refusal;
use serde_json::{Value, json};

pub(crate) const COMMANDS: &[Definition<Context>] = &[
    define::<Show>(),
    define::<SendLink>(),
    define::<EndSessions>(),
    define::<ResetTwoFactor>(),
    define::<ShowPolicy>(),
    define::<SetPolicy>(),
];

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
        (_, "internal_error") => Refusal::Unknown.into(),
        _ if failure.is_retryable() => Refusal::Unavailable(failure.to_string()).into(),
        (_, code) => AdminError::Usage(actors_accounts::message(code).to_owned()),
    }
}

impl Command for Show {
    const VERB: &'static str = "user.account";
    const WORDS: &'static str = "user account";
    const RIGHT: Right = Right::ManageWorkspace;
    const EFFECT: Effect = Effect::Read;
    const ADMINISTRATORS: Option<InWorkspace> = Some(InWorkspace::Administer);
    type Target = Context;
    type Output = Value;

    async fn run(self, context: &Context) -> Result<Value, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let user = find::user(context, &workspace, &self.user).await?;
        Ok(Box::pin(overview::account(context, (&workspace, &user))).await.map_err(explained)?.into())
    }
}

impl Command for SendLink {
    const VERB: &'static str = "user.send_link";
    const WORDS: &'static str = "user send-link";
    const RIGHT: Right = Right::ManageWorkspace;
    const EFFECT: Effect = Effect::Change;
    const ADMINISTRATORS: Option<InWorkspace> = Some(InWorkspace::Administer);
    type Target = Context;
    type Output = Value;

    async fn run(self, context: &Context) -> Result<Value, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let user = find::user(context, &workspace, &self.user).await?;
        Box::pin(recovery::send_link(context, (&workspace, &user))).await.map_err(explained)?;
        Ok(json!({ "id": user.as_str() }))
    }

    async fn run_as(self, context: &Context, admin: &Identity) -> Result<Value, AdminError> {
        let user = find::user_for(context, admin, &self.user).await?.to_string();
        Self { user, ..self }.run(context).await
    }
}

impl Command for EndSessions {
    const VERB: &'static str = "user.end_sessions";
    const WORDS: &'static str = "user end-sessions";
    const RIGHT: Right = Right::ManageWorkspace;
    const EFFECT: Effect = Effect::Change;
    const ADMINISTRATORS: Option<InWorkspace> = Some(InWorkspace::Administer);
    type Target = Context;
    type Output = Value;

    async fn run(self, context: &Context) -> Result<Value, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let user = find::user(context, &workspace, &self.user).await?;
        let ended = Box::pin(sessions::end_all(context, (&workspace, &user))).await.map_err(explained)?;
        Ok(json!({ "id": user.as_str(), "ended": ended }))
    }

    async fn run_as(self, context: &Context, admin: &Identity) -> Result<Value, AdminError> {
        let user = find::user_for(context, admin, &self.user).await?.to_string();
        Self { user, ..self }.run(context).await
    }
}

impl Command for ResetTwoFactor {
    const VERB: &'static str = "user.reset_two_factor";
    const WORDS: &'static str = "user reset-two-factor";
    const RIGHT: Right = Right::ManageWorkspace;
    const EFFECT: Effect = Effect::Change;
    const ADMINISTRATORS: Option<InWorkspace> = Some(InWorkspace::Administer);
    type Target = Context;
    type Output = Value;

    async fn run(self, context: &Context) -> Result<Value, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let user = find::user(context, &workspace, &self.user).await?;
        Box::pin(two_factor::reset(context, (&workspace, &user))).await.map_err(explained)?;
        Ok(json!({ "id": user.as_str() }))
    }

    async fn run_as(self, context: &Context, admin: &Identity) -> Result<Value, AdminError> {
        let user = find::user_for(context, admin, &self.user).await?.to_string();
        // A stolen session must not be enough to remove the factor.
        if user == admin.login.user.as_str() {
            return Err(AdminError::Usage(
                "Change your own second factor in Settings, with a code.".to_owned(),
            ));
        }
        Self { user, ..self }.run(context).await
    }
}

impl Command for ShowPolicy {
    const VERB: &'static str = "two_factor.show";
    const WORDS: &'static str = "two-factor show";
    const RIGHT: Right = Right::ManageWorkspace;
    const EFFECT: Effect = Effect::Read;
    const ADMINISTRATORS: Option<InWorkspace> = Some(InWorkspace::Administer);
    type Target = Context;
    type Output = Value;

    async fn run(self, context: &Context) -> Result<Value, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let required = policy::is_required(context, &workspace).await.map_err(explained)?;
        Ok(json!({ "required": required }))
    }
}

impl Command for SetPolicy {
    const VERB: &'static str = "two_factor.set";
    const WORDS: &'static str = "two-factor set";
    const RIGHT: Right = Right::ManageWorkspace;
    const EFFECT: Effect = Effect::Change;
    const ADMINISTRATORS: Option<InWorkspace> = Some(InWorkspace::Own);
    type Target = Context;
    type Output = Value;

    async fn run(self, context: &Context) -> Result<Value, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let required = match self.mode.as_str() {
            "required" => true,
            "optional" => false,
            other => {
                return Err(AdminError::Usage(format!("mode must be required or optional, not {other:?}")));
            }
        };
        Box::pin(policy::set(context, &workspace, required)).await.map_err(explained)?;
        Ok(json!({ "required": required }))
    }

    async fn run_as(self, context: &Context, admin: &Identity) -> Result<Value, AdminError> {
        let me = (&admin.login.workspace, &admin.login.user);
        if self.mode == "required" && !two_factor::is_enrolled(context, me).await.map_err(explained)? {
            return Err(AdminError::Usage(
                "Set up two-factor sign-in for your own account first.".to_owned(),
            ));
        }
        self.run(context).await
    }
}
