//! The admin commands that read and change how long a workspace keeps messages and files.

use crate::{AdminError, AdminRequest};
use actors_context::Context;
use actors_model::command::{Command, Operation};
use actors_model::item_table::PutCondition;
use actors_retention::{ITEM_ID, Period};
use proto::id::WorkspaceId;
use proto::v1::item_row::What;
use proto::v1::{ItemRow, Preference};
use serde_json::{Value, json};

/// Returns the setting, and the period that results from it.
pub(super) async fn show(admin: &AdminRequest<'_>) -> Result<Value, AdminError> {
    let workspace = admin.workspace().await?;
    Ok(describe(admin.context, &workspace, Period::of(admin.context, &workspace).await?))
}

/// Changes the setting. The nodes apply it in their next pass.
pub(super) async fn set(admin: &AdminRequest<'_>) -> Result<Value, AdminError> {
    let workspace = admin.workspace().await?;
    let period = admin.required("period")?.parse::<Period>();
    let period = period.map_err(|error| AdminError::Usage(error.to_string()))?;
    let what = Some(What::Preference(Preference { value: format!("\"{period}\"") }));
    let item = ItemRow { what, ..ItemRow::default() };
    let keep = Operation::Keep { id: ITEM_ID.to_owned(), item, when: PutCondition::Either };
    admin.context.execute(Context::workspace(&workspace), Command::system("", keep)).await?;
    let mut result = describe(admin.context, &workspace, period);
    if let Some(seconds) = period.seconds(admin.context.config.retention_hours) {
        let age = Period::Seconds(seconds);
        result["warnings"] =
            json!([format!("messages and files older than {age} will be deleted permanently")]);
    }
    Ok(result)
}

fn describe(context: &Context, workspace: &WorkspaceId, period: Period) -> Value {
    let in_force = period.seconds(context.config.retention_hours).map_or(Period::Forever, Period::Seconds);
    json!({ "workspace": workspace.as_str(), "retention": period.to_string(), "in_force": in_force.to_string() })
}
