//! `users.getPresence`, `users.setPresence`. Presence derives from connections, activity and the manual away setting.

use crate::args::RequiredText;
use crate::items::ItemErrors;
use crate::{ApiResult, Call, args, users};
use actors_channel::presence::AWAY;
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use actors_slack::json::Object;
use actors_slack::{json, rtm};
use proto::code;
use proto::v1::item_row::What;
use proto::v1::{Away, ItemKind, Presence};
use serde_json::json;

const ITEM_ERRORS: ItemErrors = ItemErrors { exists: code::PRESENCE_FAILED, missing: code::NOT_AWAY };

crate::api_args! {
    /// The arguments of `users.setPresence`.
    pub struct Set<'a> {
        presence: RequiredText<'a>,
    }
}

/// `users.getPresence`: defaults to the caller. The caller's own presence includes extra fields.
pub async fn get(call: &Call) -> ApiResult {
    let args = args::User::parse(&call.args);
    let (id, _) = users::requested(call, args.user.as_deref()).await?;
    let log = Context::user(call.workspace(), &id);
    let presence = call.context.router.query_presence(&log).await?;
    let mut answer = json::object(json!({ "presence": rtm::presence_name(presence.presence) }));
    if id == *call.user() {
        let manual = call.context.store.item(&log, ItemKind::Away, AWAY).await?.is_some();
        answer.extend(json::object(json!({
            "online": presence.is_connected,
            "auto_away": presence.is_connected && !manual && presence.presence == Presence::Away,
            "manual_away": manual,
        })));
    }
    Ok(answer)
}

/// `users.setPresence`: sets the user away until further notice, or lets their connections determine presence.
pub async fn set(call: &Call) -> ApiResult {
    let args = Set::parse(&call.args);
    let log = Context::user(call.workspace(), call.user());
    match args.presence.get()? {
        "away" => {
            let away = (AWAY.to_owned(), What::Away(Away {}));
            ITEM_ERRORS.put(call, log, away, PutCondition::Either).await?;
        }
        "auto" | "active" => match ITEM_ERRORS.remove(call, log, ItemKind::Away, AWAY.to_owned()).await {
            Err(failure) if failure.code != ITEM_ERRORS.missing => return Err(failure),
            _ => {}
        },
        _ => return Err(Failure::named(code::INVALID_PRESENCE)),
    }
    Ok(Object::new())
}
