//! The test sign-in, which shows an owner the provider's claims and the decision. It changes nothing.

use crate::claims::Claims;
use crate::decision::{self, Decision};
use crate::provider::Answer;
use crate::scim::Tenant;
use crate::{flow, people, sign_in};
use actors_accounts::{Request, signed_in};
use actors_context::Context;
use actors_slack::failure::Failure;
use proto::code;
use proto::id::WorkspaceId;
use serde::Serialize;
use serde_json::{Value, json};

#[derive(Default, Serialize)]
#[serde(rename_all = "snake_case")]
enum Outcome {
    SignIn,
    Link,
    Create,
    #[default]
    Refuse,
}

#[derive(Default, Serialize)]
struct Report {
    decision: Outcome,
    /// The handle of the account that the decision is about.
    account: Option<String>,
    /// The reason for a refusal.
    cause: Option<String>,
    /// Missing if the provider's answer is refused, like `claims`.
    answer: Option<Answer>,
    /// What Waggle takes from the answer.
    claims: Option<Claims>,
}

/// Returns the caller's workspace, if they own it.
async fn owned_workspace(context: &Context, request: &Request<'_>) -> Result<WorkspaceId, Failure> {
    let call = Box::pin(signed_in(context, request)).await?;
    if people::is_owner(&call.me.user) {
        Ok(call.workspace().clone())
    } else {
        Err(Failure::named(code::NOT_OWNER))
    }
}

pub(crate) async fn start(context: &Context, request: &Request<'_>) -> Result<Value, Failure> {
    sign_in::begin(context, owned_workspace(context, request).await?, flow::TRIAL.to_owned()).await
}

pub(crate) async fn finish(context: &Context, request: &Request<'_>) -> Result<Value, Failure> {
    let workspace = &owned_workspace(context, request).await?;
    let refused = |failure: Failure| match failure.code.as_ref() {
        code::SSO_FAILED | code::INVALID_SSO_STATE => {
            Ok(json!(Report { cause: Some(sign_in::cause(&failure).to_owned()), ..Report::default() }))
        }
        _ => Err(failure),
    };

    let (flow, settings) = match sign_in::resume(context, request).await {
        Ok((flow, _)) if flow.workspace != *workspace || !flow.is_trial() => return Err(flow::invalid()),
        Ok(resumed) => resumed,
        Err(failure) => return refused(failure),
    };
    let answer = match sign_in::redeem(context, request, &settings, &flow).await {
        Ok(answer) => answer,
        Err(failure) => return refused(failure),
    };

    let claims = answer.claims();
    let decision = Box::pin(decision::decide(Tenant { context, workspace }, &settings, &claims)).await?;
    let (decision, user, cause) = match decision {
        Decision::SignIn(user) => (Outcome::SignIn, Some(user), None),
        Decision::Link(user) => (Outcome::Link, Some(user), None),
        Decision::Create(_) => (Outcome::Create, None, None),
        Decision::Refuse(denial) => (Outcome::Refuse, denial.user().cloned(), Some(denial.to_string())),
    };

    let account = match user {
        Some(user) => context.store.user(workspace, &user).await?.map(|row| row.name),
        None => None,
    };
    Ok(json!(Report { decision, account, cause, answer: Some(answer), claims: Some(claims) }))
}
