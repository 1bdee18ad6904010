//! Runs a command for a user of a workspace. The web client's administration pages and the `admin.*` methods both
//! enter here, so they have the same rights and the same audit entries.

use crate::AdminError;
use crate::audit::policy::Recording;
use crate::audit::workspace::{self, WorkspaceEntry};
use crate::audit::{Caller, Outcome};
use crate::command::Description;
use actors_access::auth::Identity;
use actors_context::rate_limits::{RateLimited, Tier};
use actors_context::{Context, changes};
use actors_model::access::InWorkspace;
use actors_slack::failure::Failure;
use proto::code;
use proto::refusal::Refusal;
use serde_json::Value;

/// Runs a command in the caller's own workspace, if the command and the access policy allow it. A failure's field
/// `message`, if present, explains it.
#[cluster::boxed]
pub async fn run(context: &Context, me: &Identity, verb: &str, args: Value) -> Result<Value, Failure> {
    let command = crate::commands().find(|command| command.description.verb == verb);
    let open = command.and_then(|command| Some((command, command.description.administrators?)));
    let (command, action) = open.ok_or_else(|| Failure::named(code::NOT_FOUND))?;
    actors_access::settings::require(context, &me.login.workspace, me.actor(), action).await?;

    let description = &command.description;
    let workspace = &me.login.workspace;
    let mut args = if args.is_object() { args } else { Value::Null };
    args["workspace"] = workspace.as_str().into();
    if description.recording(&args) == Recording::Never {
        return Ok((command.run_as)(context, me, &args).await?);
    }
    if me.actor().may(InWorkspace::Administer).is_err() {
        context.rates.call(description, &me.login, None)?;
    }

    // The audit entry is stored first, so that the command does not run if it cannot be recorded.
    let caller = Caller { who: me.login.user.to_string(), via: actors_audit::VIA_USER, from: String::new() };
    let action = workspace::action(context, workspace, caller, description, &args).await;
    let entry = Box::pin(WorkspaceEntry::begin(context, workspace, description.verb, action)).await;
    let entry = entry.inspect_err(|error| actors_audit::report_failure(verb, error))?;
    let result = match changes::track((command.run_as)(context, me, &args)).await {
        (Err(error), true) if Failure::from(error.clone()).is_retryable() => Err(Refusal::Unknown.into()),
        (result, _) => result,
    };

    let outcome = match &result {
        Ok(_) => Outcome::Done,
        Err(AdminError::Refused(Refusal::Unknown)) => Outcome::Unknown,
        Err(error) => Outcome::Refused(format!("refused: {}", Failure::from(error.clone()).code)),
    };
    entry.finish(outcome, result.as_ref().unwrap_or(&Value::Null)).await;
    Ok(result?)
}

/// Every change is audited, even a refused one. The limit keeps ordinary users from filling the log.
impl RateLimited for Description {
    fn rate_limit(&self) -> (&'static str, Tier) {
        (self.verb, Tier::T2)
    }
}

impl From<AdminError> for Failure {
    fn from(error: AdminError) -> Self {
        let code = match &error {
            AdminError::Refused(refusal) => return refusal.clone().into(),
            AdminError::NotFound { kind, .. } => format!("{}_not_found", kind.replace(' ', "_")),
            AdminError::Usage(_) => code::INVALID_ARGUMENTS.to_owned(),
            AdminError::UnknownVerb(_) | AdminError::Forgotten(_) => code::NOT_FOUND.to_owned(),
        };
        Self::named(code).with("message", error.to_string())
    }
}
