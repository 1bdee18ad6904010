//! The admin commands that read and change a workspace's write-behind setting.

use crate::{AdminError, AdminRequest};
use actors_context::Context;
use actors_model::command::{Command, Operation};
use actors_model::item_table::PutCondition;
use actors_session::write_behind::setting::{ITEM_ID, is_on};
use proto::v1::item_row::What;
use proto::v1::{ItemKind, ItemRow, Preference};
use serde_json::{Value, json};

/// Returns the setting.
pub(super) async fn show(admin: &AdminRequest<'_>) -> Result<Value, AdminError> {
    let workspace = admin.workspace().await?;
    let item =
        admin.context.store.item(&Context::workspace(&workspace), ItemKind::Preference, ITEM_ID).await?;
    Ok(json!({ "workspace": workspace.as_str(), "write_behind": item.as_ref().is_some_and(is_on) }))
}

/// Turns write-behind on or off. Posts that are already in a journal are appended in either case.
pub(super) async fn set(admin: &AdminRequest<'_>) -> Result<Value, AdminError> {
    let (workspace, on) = (admin.workspace().await?, admin.flag("on")?);
    let what = Some(What::Preference(Preference { value: on.to_string() }));
    let item = ItemRow { what, ..ItemRow::default() };
    let keep = Operation::Keep { id: ITEM_ID.to_owned(), item, when: PutCondition::Either };
    admin.context.execute(Context::workspace(&workspace), Command::system("", keep)).await?;
    Ok(json!({ "workspace": workspace.as_str(), "write_behind": on }))
}
