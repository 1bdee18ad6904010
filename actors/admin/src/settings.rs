//! Stores a workspace's setting in its log.

use actors_context::{Context, items};
use actors_model::command::CommandResult;
use proto::id::WorkspaceId;
use proto::refusal::Refusal;
use serde_json::Value;

/// Replaces the setting with this id.
pub(crate) async fn put(
    context: &Context,
    workspace: &WorkspaceId,
    id: &str,
    value: Value,
) -> Result<CommandResult, Refusal> {
    context.execute(Context::workspace(workspace), items::set_value(id, value.to_string())).await
}
