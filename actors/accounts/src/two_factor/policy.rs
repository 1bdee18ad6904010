//! A workspace's requirement of a second factor.
//!
//! The requirement replaces each session of a person who is not enrolled with a challenge. The session's tokens and
//! sockets end, and its cookie can only enrol. A person without a password is therefore not locked out.

use super::{challenges, is_enrolled};
use crate::credentials::Credentials;
use crate::everyone;
use crate::sessions::{self, Person};
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use proto::id::WorkspaceId;
use proto::v1::{Credential, ItemKind};

/// The id of the item that exists while a second factor is required.
const REQUIREMENT_ID: &str = "two-factor";

fn requirement<'a>(context: &'a Context, workspace: &WorkspaceId) -> Credentials<'a> {
    Credentials::new(context, Context::workspace(workspace), REQUIREMENT_ID)
}

/// Returns whether a workspace requires a second factor.
#[cluster::boxed]
pub async fn is_required(context: &Context, workspace: &WorkspaceId) -> Result<bool, Failure> {
    Ok(requirement(context, workspace).get("").await?.is_some())
}

/// Sets whether a workspace requires a second factor, and applies that to its sessions. It can be repeated.
#[cluster::boxed]
pub async fn set(context: &Context, workspace: &WorkspaceId, is_required: bool) -> Result<(), Failure> {
    if !is_required {
        requirement(context, workspace).remove("").await?;
        return Ok(());
    }
    requirement(context, workspace).put("", Credential::default(), PutCondition::Either).await?;
    let enforced = everyone::apply(context, workspace, "require-two-factor", |context, person, _| {
        Box::pin(async move { enforce(context, person).await.map(usize::from) })
    });
    enforced.await.map(drop)
}

/// Like [`enforce`], for each request of a session. It takes the requirement from the cache of views.
#[cluster::boxed]
pub(crate) async fn enforce_in_session(context: &Context, person: Person<'_>) -> Result<bool, Failure> {
    let log = Context::workspace(person.0);
    let requirement = context.views().item(&log, ItemKind::Credential, REQUIREMENT_ID).await?;
    if requirement.is_none() || is_enrolled(context, person).await? {
        return Ok(false);
    }
    Box::pin(enforce(context, person)).await
}

/// Replaces a person's sessions with challenges if a required factor is missing, and returns whether it is.
pub(crate) async fn enforce(context: &Context, person: Person<'_>) -> Result<bool, Failure> {
    if !is_required(context, person.0).await? || is_enrolled(context, person).await? {
        return Ok(false);
    }
    for session in sessions::valid(context, person).await? {
        let mut challenge = session.credential;
        // The next session must not count as a recent sign-in by link, which may replace the password.
        if challenge.method == sessions::BY_LINK {
            "enrolment".clone_into(&mut challenge.method);
        }
        challenges::of(context, person).put(&session.name, challenge, PutCondition::Either).await?;
        sessions::end(context, person, &session.name).await?;
    }
    Ok(true)
}
