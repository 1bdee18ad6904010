//! Finds the imported messages to which Slack's links point.
//!
//! An import stores texts unchanged. Rewriting them would miss the targets that a later archive brings, and would tie
//! the stored text to the server's address. The web client therefore asks when it shows a link.

use crate::args;
use actors_api::{ApiResult, Call, access};
use actors_context::Context;
use actors_model::archive::{DESTINATION_PREFIX, DIRECT_DESTINATION_PREFIX, RESERVED_ID_SUFFIX};
use actors_slack::failure::Failure;
use actors_slack::json;
use futures::future::try_join_all;
use proto::id::ConversationId;
use proto::ts::Micros;
use serde::Serialize;
use serde_json::json;

/// Maximum number of links in one request.
const LINKS_MAX: usize = 50;

/// A message, or a conversation if `us` is 0.
#[derive(Serialize)]
struct Target {
    channel: String,
    us: Micros,
    thread_us: Micros,
}

/// Returns a target for each `CHANNEL/MICROSECONDS` of `links`. One that is missing or hidden is null.
#[cluster::boxed]
pub(crate) async fn locate(call: &Call) -> ApiResult {
    let args = args::ImportedLinks::parse(&call.args);
    let links = args.links.read()?;
    if links.len() > LINKS_MAX {
        return Err(Failure::argument("links", &format!("must have at most {LINKS_MAX} entries")));
    }
    let reads: Vec<_> = links.iter().map(|link| target(call, link)).collect();
    let targets = try_join_all(reads).await?;
    Ok(json::object(json!({ "targets": targets })))
}

#[cluster::boxed]
async fn target(call: &Call, link: &str) -> Result<Option<Target>, Failure> {
    let (source, us) = link.split_once('/').unwrap_or_default();
    let Ok(us) = us.parse::<Micros>() else { return Ok(None) };
    for source in [source.to_owned(), format!("{source}{RESERVED_ID_SUFFIX}")] {
        let Some(id) = local_id(call, &source).await? else { continue };
        let Some(conversation) = call.visible(id).await? else { continue };
        if !access::is_readable(call, &conversation) {
            continue;
        }
        let thread_us = match us {
            0 => Some(0),
            _ => call.context.store.message(&call.log(&conversation.id), us).await?.map(|row| row.thread_us),
        };
        return Ok(thread_us.map(|thread_us| Target { channel: conversation.id.to_string(), us, thread_us }));
    }
    Ok(None)
}

/// Returns the id that an archive's conversation has here, if it was imported.
async fn local_id(call: &Call, source: &str) -> Result<Option<ConversationId>, Failure> {
    let Ok(source) = ConversationId::parse(source) else { return Ok(None) };
    if call.context.store.conversation(call.workspace(), &source).await?.is_some() {
        return Ok(Some(source));
    }
    let log = Context::workspace(call.workspace());
    for item in [format!("{DESTINATION_PREFIX}{source}"), format!("{DIRECT_DESTINATION_PREFIX}{source}")] {
        if let Some(local) = call.context.value(&log, &item).await? {
            return Ok(ConversationId::parse(&local).ok());
        }
    }
    Ok(None)
}
