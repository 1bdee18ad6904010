//! `pins.add|remove|list`: messages pinned for all members of a conversation.

use crate::items::{ItemErrors, ItemPage};
use crate::{ApiResult, Call, access, args, history, items, page, reactions};
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use actors_slack::json::Object;
use actors_slack::json::stored::{JsonList, StoredJson};
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{ItemKind, ItemRow, MessageKind, Pin};
use serde_json::json;

const ITEM_ERRORS: ItemErrors = ItemErrors { exists: "already_pinned", missing: "not_pinned" };
/// The cursor kind passed to [`page::token`].
const CURSOR_KIND: &str = "pin";

crate::method_args! {
    Add { ..args::Channel, ..args::Item, ..args::Rendering }
    Remove { ..args::Channel, ..args::Item }
    List { ..args::Channel, ..args::Cursor, ..args::Rendering }
}

/// `pins.add`.
pub async fn add(call: &Call) -> ApiResult {
    let (channel, target_us) = reactions::item(call)?;
    let conversation = access::visible_channel(call).await?;
    let (row, _) = history::single_message_as(StoredJson::Verbatim, call, &conversation, target_us).await?;
    if row.kind() != MessageKind::Plain {
        return Err(Failure::named("not_pinnable"));
    }
    let log = call.log(&channel);
    items::check_capacity(call, &log, ItemKind::Pin).await?;
    let pin = (target_us.to_string(), What::Pin(Pin { target_us }));
    ITEM_ERRORS.put(call, log, pin, PutCondition::Absent).await?;
    Ok(Object::new())
}

/// `pins.remove`.
pub async fn remove(call: &Call) -> ApiResult {
    let (channel, target_us) = reactions::item(call)?;
    ITEM_ERRORS.remove(call, call.log(&channel), ItemKind::Pin, target_us.to_string()).await?;
    Ok(Object::new())
}

/// `pins.list`: returns the most recently pinned first. Deleted messages are omitted.
pub async fn list(call: &Call) -> ApiResult {
    let conversation = access::visible_channel(call).await?;
    access::require_readable(call, &conversation)?;
    let (log, newest_first) =
        (call.log(&conversation.id), |row: &ItemRow| Some(Micros::MAX - row.created_us));
    let pins = ItemPage::read(call, (&log, ItemKind::Pin), (CURSOR_KIND, usize::MAX), newest_first).await?;
    let (mut items, mut pins, mut next) = (JsonList::default(), pins.rows.into_iter(), None);
    while next.is_none()
        && let Some((position, (_, row))) = pins.next()
    {
        let Some(What::Pin(Pin { target_us })) = row.what else { continue };
        let Some(mut shape) = items::message(call, &conversation, target_us).await? else { continue };
        shape["pinned_to"] = json!([conversation.id.as_str()]);
        items.push(json!({
            "type": "message",
            "channel": conversation.id.as_str(),
            "created": row.created_us / 1_000_000,
            "created_by": row.creator,
            "message": shape,
        }));
        next = (page::is_full(&items) && pins.len() > 0).then(|| page::token(CURSOR_KIND, position));
    }
    let mut answer = call.listing("items", items, json!({}));
    page::shortened(call, &mut answer, next);
    Ok(answer)
}
