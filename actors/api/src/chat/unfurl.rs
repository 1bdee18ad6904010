//! `chat.unfurl`: an app attaches previews to the links in a message, or asks its author to sign in first.

use super::draft;
use crate::args::{Flag, Json, Time};
use crate::{ApiResult, Call, access};
use actors_context::Context;
use actors_context::app_registry::{app_settings, domain_of, links_to};
use actors_model::command::{Command, Operation};
use actors_model::markup;
use actors_slack::failure::Failure;
use actors_slack::json::{Object, real_name};
use actors_slack::rtm;
use proto::code;
use proto::id::{ConversationId, UserId};
use proto::ts::{self, Micros};
use proto::v1::{Content, MessageRow, Reach};
use serde_json::Value;
use url::Url;

/// The `source` of a link in a posted message. Waggle announces no links from the composer.
pub const SOURCE: &str = "conversations_history";

crate::api_args! {
    /// The arguments of `chat.unfurl`.
    pub struct Unfurl<'a> {
        channel: Option<String>,
        ts: Time,
        unfurl_id: Option<String>,
        source: Option<String>,
        unfurls: Json<'a>,
        user_auth_required: Flag<false>,
        user_auth_message: Option<String>,
        user_auth_url: Option<String>,
        user_auth_blocks: Json<'a>,
    }
}

/// Returns the `unfurl_id` of a message. It grants nothing that `channel` and `ts` do not.
pub fn unfurl_id(channel: &ConversationId, us: Micros) -> String {
    format!("{channel}.{}", ts::format(us))
}

/// `chat.unfurl`: `unfurls` maps each link to its preview, as an attachment or as blocks. An app may only unfurl links
/// to the domains in its manifest. In a public channel, its bot need not be a member.
pub async fn unfurl(call: &Call) -> ApiResult {
    let args = Unfurl::parse(&call.args);
    let (channel, us) = target(&args)?;
    let prompt = sign_in_prompt(call, &args)?;
    let unfurls = match args.unfurls.read().map_err(|_| malformed())? {
        Some(Value::Object(unfurls)) => unfurls,
        Some(_) => return Err(malformed()),
        None if prompt.is_some() => Object::new(),
        None => return Err(Failure::named(code::MISSING_UNFURLS)),
    };

    let cannot = || Failure::named(code::CANNOT_UNFURL_URL);
    let is_member = call.visible(channel.clone()).await?.ok_or_else(cannot)?.member;
    let row = call.context.store.message(&call.log(&channel), us).await?.ok_or_else(cannot)?;
    let content = row.content.as_ref().ok_or_else(cannot)?;
    let app = app_settings(&call.context, &Context::user(call.workspace(), call.user())).await?;
    let domains = app.unwrap_or_default().unfurl_domains;
    let announced = links_to(content, &domains);

    // Only a member may name part of the text. Any other caller could guess the words after a link from the result.
    let is_allowed = |link: &String| {
        announced.iter().any(|(url, _)| url == link)
            || (is_member && contains(content, link) && domain_of(link, &domains).is_some())
    };
    if !unfurls.keys().all(is_allowed) || (announced.is_empty() && (prompt.is_some() || !is_member)) {
        return Err(cannot());
    }

    if !unfurls.is_empty() {
        let verb = Operation::Unfurl { target_us: us, attachments: attachments(call, unfurls)? };
        let command = Command { reach: Reach::Public, ..Command::by(call.user(), verb) };
        call.execute(call.log(&channel), command).await?;
    }
    if let Some(prompt) = prompt {
        show_to_author(call, channel, &row, prompt).await?;
    }
    Ok(Object::new())
}

fn malformed() -> Failure {
    Failure::argument("unfurls", "must be an object with an attachment for each link")
}

/// Returns the message that `channel` and `ts` name, or else `unfurl_id` and `source`.
fn target(args: &Unfurl<'_>) -> Result<(ConversationId, Micros), Failure> {
    if let Some(channel) = &args.channel
        && let Some(us) = args.ts.get(code::MESSAGE_NOT_FOUND)?
    {
        return Ok((access::id(channel)?, us));
    }
    match (args.unfurl_id.as_deref(), args.source.as_deref()) {
        (None, None) => Err(Failure::missing(if args.channel.is_some() { "ts" } else { "channel" })),
        (None, Some(_)) => Err(Failure::named(code::MISSING_UNFURL_ID)),
        (Some(_), None) => Err(Failure::named(code::MISSING_SOURCE)),
        (Some(_), Some(source)) if source != SOURCE => Err(Failure::named(code::INVALID_SOURCE)),
        (Some(id), Some(_)) => id
            .split_once('.')
            .and_then(|(channel, time)| ConversationId::parse(channel).ok().zip(ts::parse(time)))
            .ok_or_else(|| Failure::named(code::INVALID_UNFURL_ID)),
    }
}

fn contains(content: &Content, link: &str) -> bool {
    let stored = link.replace('&', "&amp;");
    [&content.text, &content.blocks].iter().any(|text| text.contains(link) || text.contains(&stored))
}

/// Validates the previews, and returns them as a JSON list of attachments.
fn attachments(call: &Call, unfurls: Object) -> Result<String, Failure> {
    let mut attachments = Vec::with_capacity(unfurls.len());
    for (link, shown) in unfurls {
        let Value::Object(mut attachment) = shown else { return Err(malformed()) };
        attachment
            .extend([("from_url".to_owned(), link.clone().into()), ("original_url".to_owned(), link.into())]);
        attachments.push(Value::Object(attachment));
    }
    let list = Value::Array(attachments);
    let list = Json(Some(&list));
    draft::warn_of_unknown_types(call, list, &draft::ATTACHMENTS);
    Ok(draft::list_argument(list, &draft::ATTACHMENTS, call.context.config.json_bytes_max)?
        .unwrap_or_default())
}

/// Returns the message that the `user_auth_*` arguments ask for, if any does.
fn sign_in_prompt(call: &Call, args: &Unfurl<'_>) -> Result<Option<Content>, Failure> {
    let config = &call.context.config;
    let blocks = draft::list_argument(args.user_auth_blocks, &draft::BLOCKS, config.json_bytes_max)?
        .unwrap_or_default();
    let message = args.user_auth_message.clone();
    let url = args.user_auth_url.clone();
    if !args.user_auth_required.get()? && message.is_none() && url.is_none() && blocks.is_empty() {
        return Ok(None);
    }
    let default =
        || markup::literal(&format!("Sign in to {} to preview its links.", real_name(&call.me.user)));
    let mut text = message.map_or_else(default, |message| markup::escaped(&message));
    if let Some(url) = url {
        let url = Url::parse(&url).ok().filter(|url| ["http", "https"].contains(&url.scheme()));
        let url = url.ok_or_else(|| Failure::argument("user_auth_url", "must be an http or https URL"))?;
        text = format!("{text} <{}|Sign in>", markup::literal(url.as_str()).replace('|', "%7C"));
    }
    if text.chars().count() > config.text_chars_max {
        return Err(Failure::named(code::MSG_TOO_LONG));
    }
    Ok(Some(Content { text, blocks, ..rtm::author(&call.me.login) }))
}

/// Sends an ephemeral message to the author of a message, who must still be in its conversation.
#[cluster::boxed]
async fn show_to_author(
    call: &Call,
    channel: ConversationId,
    row: &MessageRow,
    content: Content,
) -> Result<(), Failure> {
    let cannot = || Failure::named(code::CANNOT_AUTH_USER);
    let author = UserId::parse(&row.sender).map_err(|_| cannot())?;
    call.context.store.member(&call.log(&channel), &author).await?.ok_or_else(cannot)?;
    let verb = Operation::Whisper { channel, sender: call.user().clone(), content, thread_us: row.thread_us };
    call.execute(Context::user(call.workspace(), &author), Command::system("", verb)).await.map(drop)
}
