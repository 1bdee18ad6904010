//! `apps.*`: Socket Mode connections.

use crate::{ApiResult, Call};
use actors_slack::failure::Failure;
use actors_slack::json;
use proto::code;
use proto::refusal::Refusal;
use proto::v1::TokenKind;
use serde_json::json;

/// `apps.connections.open`: returns a single-use Socket Mode URL at the preferred gateway of the app's bot, so that all
/// the app's connections reach one node. The URL always has a query string, because some clients append to it.
pub async fn connections_open(call: &Call) -> ApiResult {
    let login = &call.me.login;
    if call.me.kind != TokenKind::App || login.bot_id.is_empty() {
        return Err(Failure::named(code::NOT_ALLOWED_TOKEN_TYPE));
    }
    let ticket = call.context.tickets.issue(login.clone());
    let path =
        format!("app/{}?app_id={}", ticket.ok_or(Refusal::Busy { retry_after_ms: 1000 })?, login.app_id);
    let url = call.context.placement.socket_url(call.workspace(), call.user(), &path);
    Ok(json::object(json!({ "url": url })))
}
