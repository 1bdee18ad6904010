//! A workspace's one SCIM token. It names its workspace, which stores only its hash.

use super::error::Error;
use crate::records::Records;
use actors_access::auth;
use actors_context::Context;
use proto::id::WorkspaceId;
use proto::refusal::Refusal;
use proto::ts::Micros;
use serde::{Deserialize, Serialize};

const PREFIX: &str = "scim-";
/// Number of random bytes in a token.
const SECRET_BYTES: usize = 32;

#[derive(Serialize, Deserialize)]
struct Token {
    hash: String,
    created_us: Micros,
}

fn stored<'a>(context: &'a Context, workspace: &WorkspaceId) -> Records<'a, Token> {
    Records::of_workspace(context, workspace, "scim-token")
}

/// Creates the token, which ends the previous one.
pub async fn create(context: &Context, workspace: &WorkspaceId) -> Result<String, Refusal> {
    let token = format!("{PREFIX}{workspace}-{}", auth::secret::<SECRET_BYTES>(context));
    let record = Token { hash: auth::hash(&token), created_us: context.host.now_us() };
    stored(context, workspace).put("", &record).await?;
    Ok(token)
}

/// Ends the token, if there is one.
pub async fn revoke(context: &Context, workspace: &WorkspaceId) -> Result<(), Refusal> {
    stored(context, workspace).remove("").await.map(drop)
}

/// Returns the time at which the token was created, if there is one.
pub async fn created_us(context: &Context, workspace: &WorkspaceId) -> Result<Option<Micros>, Refusal> {
    Ok(stored(context, workspace).get("").await?.map(|token| token.created_us))
}

pub(super) async fn authenticate(context: &Context, token: &str) -> Result<WorkspaceId, Error> {
    let invalid =
        || Error::new(401, "The bearer token is missing or invalid. An owner can create a new one.");
    let (workspace, _) =
        token.strip_prefix(PREFIX).and_then(|rest| rest.split_once('-')).ok_or_else(invalid)?;
    let workspace = WorkspaceId::parse(workspace).map_err(|_| invalid())?;
    let known = stored(context, &workspace).get("").await?;
    known.filter(|known| known.hash == auth::hash(token)).map(|_| workspace).ok_or_else(invalid)
}
