//! App-defined view ids (`external_id`). Each belongs to one view while that view is open. The mapping is stored in the
//! bot's log, as a view item whose `root` field holds the real view id.

use crate::install::remove_expired;
use crate::view::find_open;
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use actors_store::LogId;
use proto::code;
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{ItemKind, View};
use serde_json::Value;

/// Age after which a mapping is removed. No user keeps a modal open for longer.
const EXTERNAL_ID_TTL_US: Micros = 24 * 3600 * 1_000_000;

/// Reserves the external id of a view that is about to be shown. Fails with `duplicate_external_id` if another open
/// view has it. `bot` is the bot's log.
pub(super) async fn reserve(context: &Context, bot: &LogId, id: &str, view: &View) -> Result<(), Failure> {
    let body: Value = serde_json::from_str(&view.body).unwrap_or_default();
    let Some(name) = body["external_id"].as_str().filter(|name| !name.is_empty()) else { return Ok(()) };
    let put = async |when: PutCondition| {
        let meant = View { bot: view.bot.clone(), root: id.to_owned(), ..View::default() };
        context.put_item(bot, &key(name), What::View(meant), when).await
    };
    match put(PutCondition::Absent).await {
        Err(Refusal::Named(code::ITEM_EXISTS)) => {}
        done => {
            done?;
            let until_us = context.router.clock().trusted_us().saturating_sub(EXTERNAL_ID_TTL_US);
            return Ok(remove_expired(context, bot, ItemKind::View, |row| row.updated_us < until_us).await?);
        }
    }
    match resolve(context, bot, name).await {
        Ok(existing) if existing == id => Ok(()),
        Ok(existing) if find_open(context, &bot.workspace, &existing).await.is_ok() => {
            Err(Failure::named(code::DUPLICATE_EXTERNAL_ID))
        }
        _ => Ok(put(PutCondition::Either).await?),
    }
}

/// Returns the id of the view that has, or last had, this external id.
pub(super) async fn resolve(context: &Context, bot: &LogId, name: &str) -> Result<String, Failure> {
    match context.item(bot, ItemKind::View, &key(name)).await? {
        Some(What::View(View { root, .. })) => Ok(root),
        _ => Err(Failure::named(code::NOT_FOUND)),
    }
}

/// Hashes an external id into an item id, because it may have any length and any characters.
fn key(name: &str) -> String {
    format!("{:032x}", xxhash_rust::xxh3::xxh3_128(name.as_bytes()))
}
