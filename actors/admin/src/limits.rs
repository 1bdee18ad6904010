//! The admin commands that read and change a workspace's rate limits.

use crate::{AdminError, AdminRequest};
use actors_channel::fairness::limits::{ITEM_ID, Overrides, default_rates};
use actors_context::Context;
use actors_model::command::{Command, Operation};
use actors_model::item_table::PutCondition;
use proto::id::WorkspaceId;
use proto::v1::item_row::What;
use proto::v1::{ItemKind, ItemRow, Preference};
use serde_json::{Value, json};

/// The highest rate. It is exact as a JSON number.
const RATE_MAX: u64 = 1_000_000_000_000;

/// Returns the limits.
pub(super) async fn show(admin: &AdminRequest<'_>) -> Result<Value, AdminError> {
    let workspace = admin.workspace().await?;
    Ok(describe(admin.context, &workspace, read(admin.context, &workspace).await?))
}

/// Changes the limits that the request names, and keeps the others.
pub(super) async fn set(admin: &AdminRequest<'_>) -> Result<Value, AdminError> {
    let (context, workspace) = (admin.context, admin.workspace().await?);
    let before = read(context, &workspace).await?;
    let overrides = Overrides {
        messages_per_s: rate(admin, "messages", before.messages_per_s)?,
        bytes_per_s: rate(admin, "bytes", before.bytes_per_s)?,
        fan_out_per_s: rate(admin, "fan_out", before.fan_out_per_s)?,
    };
    let what = Some(What::Preference(Preference { value: json!(overrides).to_string() }));
    let item = ItemRow { what, ..ItemRow::default() };
    let keep = Operation::Keep { id: ITEM_ID.to_owned(), item, when: PutCondition::Either };
    let stored = context.execute(Context::workspace(&workspace), Command::system("", keep)).await?;
    // The other nodes read the item while the workspace writes.
    context.router.fairness().limiter.set_overrides(&workspace, overrides, stored.us);
    Ok(describe(context, &workspace, overrides))
}

async fn read(context: &Context, workspace: &WorkspaceId) -> Result<Overrides, AdminError> {
    let item = context.store.item(&Context::workspace(workspace), ItemKind::Preference, ITEM_ID).await?;
    Ok(item.as_ref().map(Overrides::of).unwrap_or_default())
}

/// Parses one rate. If the request does not name it, it stays as `before`.
fn rate(admin: &AdminRequest<'_>, name: &str, before: Option<u64>) -> Result<Option<u64>, AdminError> {
    let number = match &admin.args[name] {
        Value::Null => return Ok(before),
        Value::String(word) if word == "default" => return Ok(None),
        Value::String(word) if word == "unlimited" => return Ok(Some(0)),
        Value::String(digits) => digits.parse().ok(),
        other => other.as_u64(),
    };
    number.filter(|number| (1..=RATE_MAX).contains(number)).map(Some).ok_or_else(|| {
        AdminError::Usage(format!(
            "{} must be a rate per second from 1 to {RATE_MAX}, `unlimited` or `default`; no limit was changed",
            name.replace('_', "-")
        ))
    })
}

fn describe(context: &Context, workspace: &WorkspaceId, overrides: Overrides) -> Value {
    let mut result = json!({ "workspace": workspace.as_str() });
    let names = ["messages_per_s", "bytes_per_s", "fan_out_per_s"];
    for ((name, rate), default) in
        names.into_iter().zip(overrides.rates()).zip(default_rates(&context.config))
    {
        let shown = |rate: u64| if rate == 0 { json!("unlimited") } else { json!(rate) };
        result[name] = rate.map_or(json!("default"), shown);
        result[format!("default_{name}")] = shown(default);
    }
    result
}
