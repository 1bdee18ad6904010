//! `stars.add|remove|list`: messages and conversations that a user saved for later. Stars are private to the user.

use crate::items::ItemErrors;
use crate::{ApiResult, Call, access, args, history, items, page};
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use actors_slack::json::Object;
use actors_slack::json::stored::{JsonList, StoredJson};
use proto::code;
use proto::id::ConversationId;
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{ItemKind, ItemRow, Star};
use serde_json::{Value, json};

const ITEM_ERRORS: ItemErrors = ItemErrors { exists: code::ALREADY_STARRED, missing: code::NOT_STARRED };

crate::api_args! {
    /// The arguments of `stars.add`.
    pub struct Add<'a> {
        item: args::Item<'a>,
        rendering: args::Rendering<'a>,
    }

    /// The arguments of `stars.list`.
    pub struct List<'a> {
        page: page::Numbered<'a>,
        rendering: args::Rendering<'a>,
    }
}

/// `stars.add`.
pub async fn add(call: &Call) -> ApiResult {
    let args = Add::parse(&call.args);
    let (channel, target_us) = target(&args.item)?;
    let conversation = access::channel(call, channel.as_str()).await?;
    if target_us != 0 {
        history::read_message(call, &args.rendering, StoredJson::Verbatim, &conversation, target_us).await?;
    }
    let log = Context::user(call.workspace(), call.user());
    let id = id(&channel, target_us);
    // A star that exists needs no room. The put reports it, or recognises a retry.
    if let Err(failure) = items::check_capacity(call, &log, ItemKind::Star).await
        && call.context.store.item(&log, ItemKind::Star, &id).await?.is_none()
    {
        return Err(failure);
    }
    let star = What::Star(Star { channel: channel.to_string(), target_us });
    ITEM_ERRORS.put(call, log, (id, star), PutCondition::Absent).await?;
    Ok(Object::new())
}

/// `stars.remove`.
pub async fn remove(call: &Call) -> ApiResult {
    let args = args::Item::parse(&call.args);
    let (channel, target_us) = target(&args)?;
    let log = Context::user(call.workspace(), call.user());
    ITEM_ERRORS.remove(call, log, ItemKind::Star, id(&channel, target_us)).await?;
    Ok(Object::new())
}

/// `stars.list`: returns a page of stars, most recent first. Items that the caller can no longer see are omitted.
pub async fn list(call: &Call) -> ApiResult {
    let args = List::parse(&call.args);
    let log = Context::user(call.workspace(), call.user());
    let mut rows = items::all(call, &log, ItemKind::Star).await?;
    rows.sort_by_key(|(_, row)| std::cmp::Reverse(row.created_us));
    let paging = page::NumberedPage::of(&args.page, rows.len())?;
    let mut items = JsonList::default();
    let mut rest = paging.rest(&args.page)?;
    while !page::is_full(&items)
        && let Some(at) = rest.next()
    {
        if let Some(item) = starred(call, &args.rendering, &rows[at].1).await? {
            items.push(item);
        }
    }
    let mut answer = call.listing("items", items, json!({ "paging": paging.to_json() }));
    page::shortened(call, &mut answer, rest.next().map(page::NumberedPage::rest_token));
    Ok(answer)
}

async fn starred(call: &Call, args: &args::Rendering<'_>, row: &ItemRow) -> Result<Option<Value>, Failure> {
    let Some(What::Star(Star { channel, target_us })) = &row.what else { return Ok(None) };
    let Some(conversation) = call.visible(access::id(channel)?).await? else { return Ok(None) };
    let mut item =
        json!({ "type": "channel", "channel": channel, "date_create": row.created_us / 1_000_000 });
    if *target_us != 0 {
        if !access::is_readable(call, &conversation) {
            return Ok(None);
        }
        let Some(mut shape) = items::linked_message(call, args, &conversation, *target_us).await? else {
            return Ok(None);
        };
        shape["is_starred"] = true.into();
        item["type"] = "message".into();
        item["message"] = shape;
    }
    Ok(Some(item))
}

/// Returns the requested conversation and message time. A time of 0 means the conversation itself.
fn target(item: &args::Item<'_>) -> Result<(ConversationId, Micros), Failure> {
    let channel = item.channel.as_deref().ok_or_else(|| Failure::named(code::NO_ITEM_SPECIFIED))?;
    let us = item.timestamp.get(code::BAD_TIMESTAMP)?.unwrap_or(0);
    Ok((access::id(channel)?, us))
}

/// Builds a star's id from its target.
fn id(channel: &ConversationId, target_us: Micros) -> String {
    format!("{channel}:{target_us}")
}
