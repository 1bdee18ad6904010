//! The steps that follow every first factor: the workspace's rules, the second factor, the session and the audit entry.

use crate::credentials::Credentials;
use crate::links::first;
use crate::sessions::{self, Person};
use crate::two_factor::{self, challenges, policy};
use crate::{CookieChange, Reply, Request, active_person, after_change, audit};
use actors_access::session_key::SessionKey;
use actors_api::Call;
use actors_context::Context;
use actors_model::access::{Actor, InWorkspace};
use actors_model::idempotency::Args;
use actors_slack::failure::Failure;
use actors_slack::json::{self, Object};
use proto::code;
use proto::id::WorkspaceId;
use proto::v1::UserRow;
use serde::Deserialize;
use serde_json::json;

/// The method of single sign-on, and the id of the workspace's item that configures it.
pub(crate) const SSO: &str = "sso";

/// The part of that item which applies to the other methods.
#[derive(Deserialize)]
struct SsoSettings {
    #[serde(default)]
    required: bool,
}

/// A sign-in whose secret the browser has not got yet. The caller checks that the first factor is still valid, and then
/// finishes or discards it. A concurrent change of password therefore either finds it or fails that check.
pub(crate) enum Admission {
    Session(Box<SessionKey>),
    Challenge { secret: String, is_enrolled: bool },
}

/// Returns whether a person, or a newcomer without a row, must use single sign-on. Owners never must, so that they can
/// repair it.
pub(crate) async fn needs_sso(
    context: &Context,
    workspace: &WorkspaceId,
    row: Option<&UserRow>,
) -> Result<bool, Failure> {
    if row.is_some_and(|row| Actor::of(row).may(InWorkspace::Own).is_ok()) {
        return Ok(false);
    }
    let settings = Credentials::new(context, Context::workspace(workspace), SSO).read("").await?;
    Ok(settings.is_some_and(|SsoSettings { required }| required))
}

/// Fails with `sso_required` if [`needs_sso`].
pub(crate) async fn refuse_if_sso(
    context: &Context,
    workspace: &WorkspaceId,
    row: Option<&UserRow>,
) -> Result<(), Failure> {
    if needs_sso(context, workspace, row).await? { Err(Failure::named(code::SSO_REQUIRED)) } else { Ok(()) }
}

/// Returns the row of a person who may sign in by this method.
pub(crate) async fn check_method(
    context: &Context,
    person: Person<'_>,
    method: &str,
) -> Result<UserRow, Failure> {
    let row = active_person(context, person.0, person.1)
        .await?
        .ok_or_else(|| Failure::named(code::ACCOUNT_INACTIVE))?;
    if method != SSO {
        refuse_if_sso(context, person.0, Some(&row)).await?;
    }
    if method == first::BY_FIRST_LINK {
        first::require_eligible(context, person, &row).await?;
    }
    Ok(row)
}

impl Admission {
    pub(crate) async fn begin(
        context: &Context,
        request: &Request<'_>,
        person: Person<'_>,
        method: &str,
    ) -> Result<Self, Failure> {
        check_method(context, person, method).await?;
        let mut is_enrolled = two_factor::is_enrolled(context, person).await?;
        if !is_enrolled && !policy::is_required(context, person.0).await? {
            let key = Box::new(Box::pin(sessions::start(context, person, method, request)).await?);
            // An enrolment ends the sessions that exist at that time, which may not have included this one.
            is_enrolled = two_factor::is_enrolled(context, person).await?;
            if !is_enrolled {
                return Ok(Self::Session(key));
            }
            sessions::discard(context, person, &key).await;
        }
        Ok(Self::Challenge { secret: challenges::create(context, person, method).await?, is_enrolled })
    }

    /// Ends the session. A challenge whose secret nobody has is harmless, and expires.
    pub(crate) async fn discard(self, context: &Context, person: Person<'_>) {
        if let Self::Session(key) = self {
            sessions::discard(context, person, &key).await;
        }
    }

    /// Records the sign-in and hands its secret to the browser.
    pub(crate) async fn finish(self, context: &Context, person: Person<'_>, method: &str) -> Reply {
        let key = match self {
            Self::Session(key) => key,
            Self::Challenge { secret, is_enrolled } => {
                let step = if is_enrolled { "code" } else { "setup" };
                let challenge = format!("{}-{}-{secret}", person.0, person.1);
                return Ok((
                    json::object(json!({ "two_factor": step, "challenge": challenge })),
                    CookieChange::Keep,
                ));
            }
        };
        let described = async {
            audit(context, person, "user.sign_in", json!({ "kind": method })).await?;
            let call = Call::new(context, sessions::identify(context, Some(&*key)).await?, Args::new());
            sessions::describe(&call, &key).await
        };
        match Box::pin(described).await {
            Ok(answer) => Ok((answer, CookieChange::Set(key.cookie()))),
            Err(failure) => {
                sessions::discard(context, person, &key).await;
                Err(after_change(failure))
            }
        }
    }
}

/// Signs in a person whose first factor the caller has checked. The answer is a session with its cookie, or a challenge
/// for the second factor.
pub async fn admit(
    context: &Context,
    request: &Request<'_>,
    person: Person<'_>,
    method: &str,
) -> Result<(Object, CookieChange), Failure> {
    Box::pin(Admission::begin(context, request, person, method)).await?.finish(context, person, method).await
}
