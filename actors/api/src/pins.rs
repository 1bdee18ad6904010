//! `pins.add|remove|list`: messages pinned for all members of a conversation.

use crate::args::RequiredText;
use crate::items::{ItemErrors, ItemPage};
use crate::{ApiResult, Call, access, args, history, items, page, reactions};
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use actors_slack::json::Object;
use actors_slack::json::stored::{JsonList, StoredJson};
use proto::code;
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{ItemKind, ItemRow, MessageKind, Pin};
use serde_json::json;

const ITEM_ERRORS: ItemErrors = ItemErrors { exists: code::ALREADY_PINNED, missing: code::NOT_PINNED };
/// The cursor kind passed to [`page::token`].
const CURSOR_KIND: &str = "pin";

crate::api_args! {
    /// The arguments of `pins.add`.
    pub struct Add<'a> {
        channel: RequiredText<'a>,
        item: args::Item<'a>,
        rendering: args::Rendering<'a>,
    }

    /// The arguments of `pins.remove`.
    pub struct Remove<'a> {
        #[allow(dead_code, reason = "only makes an argument of `item` required")]
        channel: RequiredText<'a>,
        item: args::Item<'a>,
    }

    /// The arguments of `pins.list`.
    pub struct List<'a> {
        channel: RequiredText<'a>,
        cursor: Option<String>,
        rendering: args::Rendering<'a>,
    }
}

/// `pins.add`.
pub async fn add(call: &Call) -> ApiResult {
    let args = Add::parse(&call.args);
    let (channel, target_us) = reactions::target(&args.item)?;
    let conversation = access::channel(call, args.channel.get()?).await?;
    let (row, _) =
        history::read_message(call, &args.rendering, StoredJson::Verbatim, &conversation, target_us).await?;
    if row.kind() != MessageKind::Plain {
        return Err(Failure::named(code::NOT_PINNABLE));
    }
    let log = call.log(&channel);
    items::check_capacity(call, &log, ItemKind::Pin).await?;
    let pin = (target_us.to_string(), What::Pin(Pin { target_us }));
    ITEM_ERRORS.put(call, log, pin, PutCondition::Absent).await?;
    Ok(Object::new())
}

/// `pins.remove`.
pub async fn remove(call: &Call) -> ApiResult {
    let args = Remove::parse(&call.args);
    let (channel, target_us) = reactions::target(&args.item)?;
    ITEM_ERRORS.remove(call, call.log(&channel), ItemKind::Pin, target_us.to_string()).await?;
    Ok(Object::new())
}

/// `pins.list`: returns the most recently pinned first. Deleted messages are omitted.
pub async fn list(call: &Call) -> ApiResult {
    let args = List::parse(&call.args);
    let conversation = access::channel(call, args.channel.get()?).await?;
    access::require_readable(call, &conversation)?;
    let log = call.log(&conversation.id);
    let newest_first = |row: &ItemRow| Some(Micros::MAX - row.created_us);
    let cursor = args.cursor.as_deref();
    let pins =
        ItemPage::read(call, cursor, (&log, ItemKind::Pin), (CURSOR_KIND, usize::MAX), newest_first).await?;

    let mut items = JsonList::default();
    let mut pins = pins.rows.into_iter();
    let mut next = None;
    while next.is_none()
        && let Some((position, (_, row))) = pins.next()
    {
        let Some(What::Pin(Pin { target_us })) = row.what else { continue };
        let Some(mut shape) = items::linked_message(call, &args.rendering, &conversation, target_us).await?
        else {
            continue;
        };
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
