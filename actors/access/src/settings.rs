//! Asks the access policy about actions that depend on a workspace's settings.

use actors_channel::channel::rights;
use actors_context::Context;
use actors_model::access::settings::Settings;
use actors_model::access::{Actor, InWorkspace, Verdict};
use actors_model::login::refusal;
use actors_store::StoreError;
use proto::id::WorkspaceId;
use proto::v1::ItemKind;
use proto::v1::item_row::What;

/// Reads a workspace's current settings.
#[cluster::boxed]
pub async fn read(context: &Context, workspace: &WorkspaceId) -> Result<Settings, StoreError> {
    rights::settings(&*context.store, workspace).await
}

/// Reads the setting with this item id, whose value is a text. It is empty if it was never set.
#[cluster::boxed]
pub async fn text(context: &Context, workspace: &WorkspaceId, id: &str) -> Result<String, StoreError> {
    let item = context.item(&Context::workspace(workspace), ItemKind::Preference, id).await?;
    let Some(What::Preference(stored)) = item else {
        return Ok(String::new());
    };
    Ok(actors_slack::json::preference(&stored).as_str().unwrap_or_default().to_owned())
}

/// Decides any action on a workspace. It reads the store only if a setting governs the action.
#[cluster::boxed]
pub async fn require(
    context: &Context,
    workspace: &WorkspaceId,
    actor: Actor,
    action: InWorkspace,
) -> Verdict {
    if Settings::default().audience(action).is_none() {
        return actor.may(action);
    }
    actor.may_under(&read(context, workspace).await.map_err(refusal)?, action)
}
