//! Previews of the web pages and images that a message links to.
//!
//! A node fetches a link when a reader's client asks for the message's previews, and keeps the result only in memory.
//! A page's text is never part of the message, so it mentions nobody and needs no erasure. Posting costs nothing more.

mod body;
mod cache;
mod fetch;
mod oembed;
mod page;

use crate::args::RequiredText;
use crate::{ApiResult, Call, access, account, args};
use actors_access::settings;
use actors_channel::extensions::Service;
use actors_context::Context;
use actors_context::http_client::OutboundHttpClient;
use actors_model::access::InWorkspace;
use actors_model::command::Operation;
use actors_model::message_links::text_urls;
use actors_slack::failure::Failure;
use actors_slack::json::{self, Object};
use cache::{Cache, Lookup, Outcome};
use fetch::Fetcher;
use parking_lot::Mutex;
use proto::code;
use proto::id::ConversationId;
use proto::v1::{Content, MessageKind, MessageRow};
use serde::Serialize;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use url::Url;

/// Only this many links of a message get a preview.
const LINKS_MAX: usize = 5;
/// A longer URL gets no preview.
const URL_BYTES_MAX: usize = 2048;
/// How long a call waits for its fetches. They continue afterwards, and the client asks again.
const WAIT_MAX: Duration = Duration::from_secs(1);
/// With `unfurl_links=false`, only links with these endings are fetched.
const IMAGE_ENDINGS: [&str; 5] = [".png", ".jpg", ".jpeg", ".gif", ".webp"];

crate::api_args! {
    /// The arguments of [`remove`].
    pub struct Remove<'a> {
        message: args::Message<'a>,
        url: RequiredText<'a>,
    }
}

/// What a link shows, as plain text. A link to an image has no title.
#[derive(Debug, Default, Serialize)]
struct Preview {
    title: String,
    text: String,
    image: Option<Image>,
}

#[derive(Debug, Serialize)]
struct Image {
    /// A `data:` URL, so that the image has no address that would need its own access check.
    url: String,
    width: u32,
    height: u32,
}

/// A node's state.
struct Previews {
    fetcher: Fetcher,
    cache: Mutex<Cache>,
}

/// Lets the node fetch previews with this client. Until then, no message has any.
pub fn attach(context: &Context, client: Arc<dyn OutboundHttpClient>) {
    let fetcher = Fetcher::new(context.host.clone(), client);
    context
        .router
        .extensions()
        .register(Service::LinkPreviews, Arc::new(Previews { fetcher, cache: Mutex::default() }));
}

/// `/web/previews/list`: the previews of one message. `pending` means that a later call may return more.
#[cluster::boxed]
pub async fn list(call: &Call) -> ApiResult {
    let args = args::Message::parse(&call.args);
    let content = readable_message(call, &args).await?.1.content.unwrap_or_default();
    let settings = settings::read(&call.context, call.workspace()).await?;
    let is_allowed = call.me.actor().may_under(&settings, InWorkspace::SeeLinkPreviews).is_ok();

    let mut outcomes = Vec::new();
    if is_allowed && let Some(node) = call.context.router.extensions().get::<Arc<Previews>>() {
        for (link, url) in wanted_links(&content, &account::base_url(&call.context)) {
            outcomes.push((link, find_or_start(&node, call, url)));
        }
    }

    let host = &call.context.host;
    let deadline = host.monotonic() + WAIT_MAX;
    let mut previews = Vec::new();
    let mut is_pending = false;
    for (link, outcome) in outcomes {
        let Some(outcome) = outcome else {
            is_pending = true;
            continue;
        };
        match host.timeout(deadline.saturating_sub(host.monotonic()), outcome).await {
            Ok(Ok(preview)) if is_shown(&preview, &content) => {
                let mut preview = json!(*preview);
                preview["url"] = link.into();
                previews.push(preview);
            }
            Ok(_) => {}
            Err(_) => is_pending = true,
        }
    }
    Ok(json::object(json!({ "previews": previews, "pending": is_pending })))
}

/// `/web/previews/remove`: the author removes the preview of one link for all readers, even one that an app attached.
#[cluster::boxed]
pub async fn remove(call: &Call) -> ApiResult {
    let args = Remove::parse(&call.args);
    let (channel, row) = readable_message(call, &args.message).await?;
    let attachments = json!([args.url.get()?]).to_string();
    call.execute_in(&channel, Operation::Unfurl { target_us: row.us, attachments }).await?;
    Ok(Object::new())
}

async fn readable_message(
    call: &Call,
    args: &args::Message<'_>,
) -> Result<(ConversationId, MessageRow), Failure> {
    let conversation = access::channel(call, args.channel.get()?).await?;
    access::require_readable(call, &conversation)?;
    let us = args.ts.get(code::MESSAGE_NOT_FOUND)?.unwrap_or(0);
    let row = call.context.store.message(&call.log(&conversation.id), us).await?;
    let row = row.filter(|row| row.kind() == MessageKind::Plain);
    Ok((conversation.id, row.ok_or_else(|| Failure::named(code::MESSAGE_NOT_FOUND))?))
}

/// Returns the outcome of a link's fetch, or `None` if a limit forbids starting it now.
fn find_or_start(node: &Arc<Previews>, call: &Call, url: Url) -> Option<Outcome> {
    let host = &call.context.host;
    let found = node.cache.lock().look_up(call.workspace(), call.user(), url.as_str(), host.monotonic());
    let count = |result: &'static str| {
        metrics::counter!("waggle_link_previews_total", "result" => result).increment(1)
    };

    match found {
        Lookup::Known(outcome) => Some(outcome),
        Lookup::Limited => {
            count("limited");
            None
        }
        Lookup::New(outcome, sender) => {
            let node = node.clone();
            host.spawn("link preview", async move {
                let fetched = Box::pin(node.fetcher.preview(&url)).await;
                count(if fetched.is_ok() { "fetched" } else { "failed" });
                match fetched {
                    Ok(preview) => drop(sender.send(Arc::new(preview))),
                    Err(why) => tracing::debug!(why, "a link has no preview"),
                }
            });
            Some(outcome)
        }
    }
}

fn is_shown(preview: &Preview, content: &Content) -> bool {
    if preview.title.is_empty() { !content.no_media_previews } else { !content.no_link_previews }
}

fn names_image(url: &Url) -> bool {
    IMAGE_ENDINGS.iter().any(|ending| url.path().to_ascii_lowercase().ends_with(ending))
}

/// Returns the links to fetch, each as it is written and as it is requested.
fn wanted_links(content: &Content, own_url: &str) -> Vec<(String, Url)> {
    let mut links: Vec<(String, Url)> = Vec::new();
    for link in text_urls(content).into_iter().filter(|link| link.len() <= URL_BYTES_MAX) {
        let Ok(mut url) = Url::parse(&link) else { continue };
        url.set_fragment(None);
        let is_excluded = url.as_str().starts_with(own_url) || url.authority().contains('@');
        if !is_excluded && links.len() < LINKS_MAX && links.iter().all(|(_, other)| *other != url) {
            links.push((link, url));
        }
    }
    let attached: Vec<Value> = serde_json::from_str(&content.attachments).unwrap_or_default();
    links.retain(|(link, url)| {
        let is_attached = attached.iter().any(|one| one["from_url"] == *link || one["original_url"] == *link);
        let is_off = if names_image(url) { content.no_media_previews } else { content.no_link_previews };
        !is_off && !is_attached && !content.removed_previews.contains(link)
    });
    links
}
