//! Stores a workspace's setting in its log.

use actors_context::Context;
use actors_model::command::{Command, CommandResult, Operation};
use actors_model::item_table::PutCondition;
use proto::id::WorkspaceId;
use proto::refusal::Refusal;
use proto::v1::item_row::What;
use proto::v1::{ItemRow, Preference};
use serde_json::Value;

/// Replaces the setting with this id.
pub(crate) async fn put(
    context: &Context,
    workspace: &WorkspaceId,
    id: &str,
    value: Value,
) -> Result<CommandResult, Refusal> {
    let what = Some(What::Preference(Preference { value: value.to_string() }));
    let item = ItemRow { what, ..ItemRow::default() };
    let keep = Operation::Keep { id: id.to_owned(), item, when: PutCondition::Either };
    context.execute(Context::workspace(workspace), Command::system("", keep)).await
}
