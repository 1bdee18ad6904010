//! `emoji.list`: the workspace's custom emoji. Operators add them with `waggle admin emoji add`.

use crate::{ApiResult, Call, items};
use actors_context::Context;
use actors_slack::json;
use actors_slack::json::emoji_value;
use proto::v1::ItemKind;
use serde_json::{Value, json};

/// `emoji.list`: maps each name to an image URL, or to `alias:` followed by another name.
pub async fn list(call: &Call) -> ApiResult {
    let rows = items::all(call, &Context::workspace(call.workspace()), ItemKind::Emoji).await?;
    let newest = rows.iter().map(|(_, row)| row.updated_us).max().unwrap_or(0);
    let emoji: json::Object = rows
        .iter()
        .filter_map(|(name, row)| {
            Some((name.clone(), Value::String(emoji_value(&call.public_url().item(row))?)))
        })
        .collect();
    Ok(json::object(json!({ "emoji": emoji, "cache_ts": proto::ts::format(newest) })))
}
