//! Unsubscribe links. A link names a user and is signed with the cluster's secret. It can only turn email off.

use super::{Notifier, prefs};
use actors_context::{Context, items};
use actors_model::command::Command;
use actors_model::item_table::PutCondition;
use proto::code;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::Preference;
use proto::v1::item_row::What;
use subtle::ConstantTimeEq;

/// The refusal for a link that this cluster did not make.
pub const INVALID_LINK: Refusal = Refusal::Named(code::INVALID_LINK);
/// Number of bytes of a link's signature.
const SIGNATURE_BYTES: usize = 16;

/// Returns the part of a user's link that follows `/unsubscribe/`.
pub(super) async fn link(
    notifier: &Notifier,
    workspace: &WorkspaceId,
    user: &UserId,
) -> Result<String, Refusal> {
    let signature = notifier.key(Some(workspace), &format!("unsubscribe/{workspace}/{user}")).await?;
    Ok(format!("{workspace}/{user}/{}", hex::encode(&signature[..SIGNATURE_BYTES])))
}

/// Returns the user whom a link names, if its signature is valid.
#[cluster::boxed]
pub async fn verify(context: &Context, given: &str) -> Result<(WorkspaceId, UserId), Refusal> {
    let mut parts = given.split('/');
    let workspace = parts.next().and_then(|id| WorkspaceId::parse(id).ok()).ok_or(INVALID_LINK)?;
    let user = parts.next().and_then(|id| UserId::parse(id).ok()).ok_or(INVALID_LINK)?;
    let notifier = Notifier::of(context).ok_or(INVALID_LINK)?;
    let expected = link(&notifier, &workspace, &user).await?;
    if bool::from(expected.as_bytes().ct_eq(given.as_bytes())) {
        Ok((workspace, user))
    } else {
        Err(INVALID_LINK)
    }
}

/// Turns off the email of the user whom a link names. The user's clients see the setting change.
pub async fn apply(context: &Context, given: &str) -> Result<(), Refusal> {
    let (workspace, user) = verify(context, given).await?;
    let off = What::Preference(Preference { value: "\"none\"".to_owned() });
    let command = Command::by(&user, items::keep(prefs::EMAIL, off, PutCondition::Either));
    context.execute(Context::user(&workspace, &user), command).await.map(drop)
}
