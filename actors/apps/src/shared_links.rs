//! Builds `link_shared` events, and finds the links for apps whose bots are not in a public channel.
//!
//! A dispatcher follows only its bot's conversations. For other public channels, a log consumer calls [`announce`],
//! which appends a [`Notice`] to the bot's log. The URLs are read at delivery, so none outlives its message.

use actors_access::visibility;
use actors_api::app_notices::Notice;
use actors_api::chat::unfurl::{SOURCE, unfurl_id};
use actors_channel::consumer::Batch;
use actors_context::Context;
use actors_context::app_registry::{app_settings, is_uninstalled, links_to};
use actors_edge::edge_cache;
use actors_model::login::Login;
use actors_model::markup;
use actors_slack::json::{Object, object};
use actors_store::StoreError;
use futures::future::BoxFuture;
use proto::id::{ConversationId, UserId};
use proto::refusal::Refusal;
use proto::ts::{self, Micros};
use proto::v1::event::Body;
use proto::v1::{Content, ConversationKind, Event, MessageRow};
use serde::Serialize;
use serde_json::json;

/// A link to one of an app's domains.
#[derive(Debug, PartialEq, Serialize)]
pub(crate) struct Link {
    url: String,
    domain: String,
}

/// Returns a message's links to these domains. A stream has none until it ends, because its last one may be incomplete.
pub(crate) fn links(content: Option<&Content>, domains: &[String]) -> Vec<Link> {
    let Some(content) = content.filter(|content| !content.streaming) else { return Vec::new() };
    let links = links_to(content, domains).into_iter();
    links.map(|(url, domain)| Link { url, domain: domain.clone() }).collect()
}

/// Builds the event, unless there are no links or the message is the bot's own.
pub(crate) fn event(
    bot: &UserId,
    (channel, is_member): (&ConversationId, bool),
    message: &MessageRow,
    links: &[Link],
    event_us: Micros,
) -> Option<Object> {
    if links.is_empty() || message.sender == bot.as_str() {
        return None;
    }

    let mut shared = object(json!({
        "type": "link_shared",
        "user": if message.sender.is_empty() { "USLACKBOT" } else { message.sender.as_str() },
        "channel": channel.as_str(),
        "message_ts": ts::format(message.us),
        "links": links,
        "source": SOURCE,
        "unfurl_id": unfurl_id(channel, message.us),
        "is_bot_user_member": is_member,
        "event_ts": ts::format(event_us),
    }));
    if message.thread_us != 0 {
        shared.insert("thread_ts".into(), ts::format(message.thread_us).into());
    }
    Some(shared)
}

/// Builds the event for a notice, if the message still has its links and the bot may still see the channel.
pub(crate) async fn noticed(
    context: &Context,
    login: &Login,
    domains: &[String],
    (channel, us): (&str, Micros),
) -> Result<Option<Object>, StoreError> {
    let Ok(id) = ConversationId::parse(channel) else { return Ok(None) };
    // The message is read first, so that it cannot hold an edit from after the channel became private.
    let message = context.store.message(&Context::conversation(&login.workspace, &id), us).await?;
    Ok(message.zip(visibility::visible(context, login, id).await?).and_then(|(message, seen)| {
        let links = links(message.content.as_ref(), domains);
        event(&login.user, (&seen.id, seen.member), &message, &links, us)
    }))
}

/// A posted or edited version of a message.
struct Version<'a> {
    seq: u64,
    message_us: Micros,
    content: &'a Content,
}

/// A preview or a scan changes no link, so only posts and their authors' edits count.
fn version_with_url(event: &Event) -> Option<Version<'_>> {
    let (message_us, content) = match event.body.as_ref()? {
        Body::Posted(posted) => (event.us, posted.content.as_ref()?),
        Body::Edited(edited) if !edited.unfurled => (edited.target_us, edited.content.as_ref()?),
        _ => return None,
    };
    let is_candidate = !event.past && !content.streaming && !markup::urls(&content.text).is_empty();
    is_candidate.then_some(Version { seq: event.seq, message_us, content })
}

/// Notifies the apps outside a public channel of its new links. It can be repeated, and reads nothing without a URL.
pub fn announce<'a>(context: &'a Context, batch: &'a Batch) -> BoxFuture<'a, Result<(), Refusal>> {
    Box::pin(async move {
        let now_us = context.router.clock().estimate_us();
        let floor_us = now_us.saturating_sub(context.config.app_catch_up_hours * 3_600_000_000);
        let mut versions: Vec<Version<'_>> = batch.events.iter().filter_map(version_with_url).collect();
        versions.retain(|version| version.message_us >= floor_us);
        if versions.is_empty() {
            return Ok(());
        }
        let Some(channel) = batch.log.channel.conversation() else { return Ok(()) };
        let row = context.store.conversation(&batch.log.workspace, channel).await?;
        if row.is_none_or(|row| row.kind() != ConversationKind::Public) {
            return Ok(());
        }
        let bots: Vec<UserId> = edge_cache::current(context, &batch.log.workspace).await?.read(|directory| {
            directory.bots().filter(|(_, row)| !row.deactivated).map(|(id, _)| id.clone()).collect()
        });
        for bot in bots {
            announce_to(context, &bot, (batch, channel), &versions).await?;
        }
        Ok(())
    })
}

#[cluster::boxed]
async fn announce_to(
    context: &Context,
    bot: &UserId,
    (batch, channel): (&Batch, &ConversationId),
    versions: &[Version<'_>],
) -> Result<(), Refusal> {
    let log = Context::user(&batch.log.workspace, bot);
    let domains = app_settings(context, &log).await?.unwrap_or_default().unfurl_domains;
    for version in versions {
        let links = links(Some(version.content), &domains);
        if links.is_empty() || is_uninstalled(context, &log).await? {
            continue;
        }

        // The versions of a message share a key while their links are the same, so the app hears of those links once.
        let us = version.message_us;
        let hash = xxhash_rust::xxh3::xxh3_128(json!([channel.as_str(), us, links]).to_string().as_bytes());
        let notice = match context.store.member(&batch.log, bot).await? {
            Some(member) if member.seq < version.seq => Notice::LinkInConversation,
            _ => Notice::Link { channel: channel.to_string(), us },
        };
        let command = notice.command(context, proto::key::mint(us, hash));
        match context.execute(log.clone(), command).await {
            // The notice exists, the log can no longer tell whether it does, or the bot is gone.
            Ok(_) | Err(Refusal::KeyReused | Refusal::BadKey(_) | Refusal::Named(_)) => {}
            Err(refusal) => return Err(refusal),
        }
    }
    Ok(())
}
