//! `chat.scheduleMessage|deleteScheduledMessage`, `chat.scheduledMessages.list`. A scheduled message is visible only to
//! its author until it is posted.

use super::{Draft, Parts, Reply};
use crate::args::{Limit, Required, RequiredText, Time};
use crate::files::attach;
use crate::items::{ITEMS_MAX, ItemErrors, ItemPage};
use crate::{ApiResult, Call, access, items, page};
use actors_context::Context;
use actors_conversations::create_conversation;
use actors_model::conversation::files::{links, remove_unnamed};
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use actors_slack::json;
use actors_slack::json::Object;
use actors_slack::json::message::content_fields_as;
use actors_store::LogId;
use proto::code;
use proto::id::ConversationId;
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{Content, ItemKind, ItemRow, Scheduled};
use serde_json::json;

const UNKNOWN: &str = code::INVALID_SCHEDULED_MESSAGE_ID;
const ITEM_ERRORS: ItemErrors = ItemErrors { exists: UNKNOWN, missing: UNKNOWN };
/// How far ahead a message may be scheduled: 120 days (Slack's limit).
const AHEAD_MAX_US: Micros = 120 * 24 * 3600 * 1_000_000;
/// Maximum number of messages that one author may schedule in one conversation within [`WINDOW_US`] (Slack's limits).
const WINDOW_MESSAGES_MAX: usize = 30;
const WINDOW_US: Micros = 5 * 60 * 1_000_000;
/// Maximum number of messages in a page (Slack's limit).
const PAGE_MAX: usize = 100;

crate::api_args! {
    /// The arguments of `chat.scheduleMessage`.
    pub struct Schedule<'a> {
        channel: RequiredText<'a>,
        post_at: Required<Time>,
        parts: Parts<'a>,
        reply: Reply<'a>,
    }

    /// The arguments of [`update`].
    pub struct Update<'a> {
        id: RequiredText<'a>,
        parts: Parts<'a>,
        post_at: Time,
    }

    /// The arguments of `chat.deleteScheduledMessage`.
    pub struct Delete<'a> {
        channel: RequiredText<'a>,
        scheduled_message_id: RequiredText<'a>,
    }

    /// The arguments of `chat.scheduledMessages.list`.
    pub struct List<'a> {
        channel: Option<String>,
        oldest: Time,
        latest: Time,
        cursor: Option<String>,
        limit: Limit<PAGE_MAX, PAGE_MAX>,
    }
}

/// `chat.scheduleMessage`.
pub async fn schedule(call: &Call) -> ApiResult {
    let args = Schedule::parse(&call.args);
    let content = Draft::read(call, &args.parts).await?.content(call)?;
    let post_at_us = post_time(call, *args.post_at)?;
    let thread_us = args.reply.thread_ts.get(code::INVALID_THREAD_TS)?.unwrap_or(0);
    let reply_broadcast = args.reply.reply_broadcast.get()?;

    let conversation = access::writable_conversation(call, args.channel.get()?).await?;
    access::check_post(call, &conversation, thread_us != 0 && !reply_broadcast, &content).await?;
    let channel = conversation.id;
    check_capacity(call, &channel, post_at_us, None).await?;

    // Open the author's conversation with themselves, which receives a notice if posting fails.
    create_conversation::open_direct(&call.context, &call.me.login, &[]).await?;
    let id = call.context.mint('Q');
    let message = delayed_message_json(call, &content);
    let files = attach::referenced(call, &channel, &content).await?;
    let content = Some(without_file_names(Content { files, ..content }));
    let scheduled =
        Scheduled { channel: channel.to_string(), post_at_us, content, thread_us, reply_broadcast };
    store(call, id.clone(), scheduled, PutCondition::Absent).await?;

    Ok(json::object(json!({
        "channel": channel.as_str(),
        "scheduled_message_id": id,
        "post_at": post_at_us / 1_000_000,
        "message": message,
    })))
}

/// Changes the `text` and `blocks` or the `post_at` of the scheduled message `id`, for the web client. `post_at` may be
/// `now`. The change fails once the message has been posted, so it is never posted twice.
#[cluster::boxed]
pub async fn update(call: &Call) -> ApiResult {
    let args = Update::parse(&call.args);
    let id = args.id.get()?.to_owned();
    let row = ITEM_ERRORS.get(call, &user_log(call), ItemKind::Scheduled, &id).await?;
    let Some(What::Scheduled(mut message)) = row.what else { return Err(Failure::named(UNKNOWN)) };

    let mut content = message.content.clone().unwrap_or_default();
    if args.parts.text.is_some() {
        content.blocks.clear();
        content = Draft::read(call, &args.parts).await?.merge_over(call, Some(content))?;
    }
    let conversation = access::writable_conversation(call, &message.channel).await?;
    access::check_post(call, &conversation, message.thread_us != 0 && !message.reply_broadcast, &content)
        .await?;

    match args.post_at.get(code::INVALID_TIME)? {
        None => {}
        // Timers follow the trusted time.
        Some(Micros::MAX) => message.post_at_us = call.context.router.clock().estimate_us(),
        Some(_) => {
            message.post_at_us = post_time(call, args.post_at)?;
            check_capacity(call, &conversation.id, message.post_at_us, Some(&id)).await?;
        }
    }

    remove_unnamed(&mut content);
    let added =
        attach::referenced_by_edit(call, &conversation.id, message.content.as_ref(), &content).await?;
    content.files.extend(added);
    message.content = Some(without_file_names(content));
    store(call, id, message, PutCondition::Present).await?;
    Ok(call.with_warnings(Object::new()))
}

/// Removes the names from the links to a message's files. A deletion does not reach a message that is not yet posted.
fn without_file_names(mut content: Content) -> Content {
    for file in content.files.clone() {
        links::remove_name(&mut content, &file.id);
    }
    content
}

fn post_time(call: &Call, post_at: Time) -> Result<Micros, Failure> {
    let post_at_us = post_at.get(code::INVALID_TIME)?.unwrap_or(0);
    let now = call.context.host.now_us();
    // The time may have passed since the first attempt scheduled the message.
    if post_at_us <= now.min(call.context.called_us()) {
        return Err(Failure::named(code::TIME_IN_PAST));
    }
    if post_at_us > now + AHEAD_MAX_US {
        return Err(Failure::named(code::TIME_TOO_FAR));
    }

    crate::items::warn_if_timers_wait(call);
    Ok(post_at_us)
}

async fn store(call: &Call, id: String, message: Scheduled, when: PutCondition) -> Result<(), Failure> {
    match Box::pin(ITEM_ERRORS.put(call, user_log(call), (id, What::Scheduled(message)), when)).await {
        Err(failure) if failure.code == code::ITEM_TOO_LARGE => Err(Failure::named(code::MSG_TOO_LONG)),
        kept => kept.map(drop),
    }
}

/// `chat.deleteScheduledMessage`: works until the message is posted.
pub async fn delete(call: &Call) -> ApiResult {
    let args = Delete::parse(&call.args);
    let id = args.scheduled_message_id.get()?.to_owned();
    let channel = access::id(args.channel.get()?)?;
    // If the row is missing, the log decides: this call may be a retry of the one that deleted it.
    let row = call.context.store.item(&user_log(call), ItemKind::Scheduled, &id).await?;
    let is_in_channel =
        |row: &ItemRow| message_of(row).is_some_and(|message| message.channel == channel.as_str());
    if row.is_some_and(|row| !is_in_channel(&row)) {
        return Err(Failure::named(UNKNOWN));
    }
    ITEM_ERRORS.remove(call, user_log(call), ItemKind::Scheduled, id).await?;
    Ok(Object::new())
}

/// `chat.scheduledMessages.list`: returns a page of messages, earliest first.
pub async fn list(call: &Call) -> ApiResult {
    let args = List::parse(&call.args);

    let wrong = |_| Failure::named(code::INVALID_CHANNEL);
    let channel = args.channel.map(|id| ConversationId::parse(&id)).transpose().map_err(wrong)?;
    let oldest = args.oldest.get(code::INVALID_TS_OLDEST)?.unwrap_or(0);
    let latest = args.latest.get(code::INVALID_TS_LATEST)?.unwrap_or(Micros::MAX);
    let limit = args.limit.get()?;
    let time = |row: &ItemRow| {
        let is_in_channel =
            |message: &&Scheduled| channel.as_ref().is_none_or(|id| id.as_str() == message.channel);
        let post_at_us = message_of(row).filter(is_in_channel)?.post_at_us;
        (oldest..=latest).contains(&post_at_us).then_some(post_at_us)
    };
    let cursor = args.cursor.as_deref();
    let found =
        ItemPage::read(call, cursor, (&user_log(call), ItemKind::Scheduled), ("scheduled", limit), time)
            .await?;
    let shape = |(id, row): (String, ItemRow)| {
        let message = message_of(&row)?;
        let mut shape = json!({
            "id": id,
            "channel_id": message.channel,
            "post_at": message.post_at_us / 1_000_000,
            "date_created": row.created_us / 1_000_000,
            "text": message.content.as_ref().map_or("", |content| &content.text),
        });
        if let Some(content) = message.content.as_ref().filter(|content| !content.blocks.is_empty()) {
            shape["blocks"] = call.stored_json().field(&content.blocks).unwrap_or_default();
        }
        if message.thread_us != 0 {
            shape["thread_ts"] = proto::ts::format(message.thread_us).into();
        }
        Some(shape)
    };
    let messages = found.rows.into_values().filter_map(shape).collect();
    Ok(call.listing("scheduled_messages", messages, json!({ "response_metadata": page::next(found.next) })))
}

fn user_log(call: &Call) -> LogId {
    Context::user(call.workspace(), call.user())
}

fn message_of(row: &ItemRow) -> Option<&Scheduled> {
    match &row.what {
        Some(What::Scheduled(message)) => Some(message),
        _ => None,
    }
}

/// Fails if another message would exceed the total limit or the limit per time window. Two concurrent calls may both
/// pass.
async fn check_capacity(
    call: &Call,
    channel: &ConversationId,
    post_at_us: Micros,
    replaced: Option<&str>,
) -> Result<(), Failure> {
    let is_near = |message: &Scheduled| {
        message.channel == channel.as_str() && message.post_at_us.abs_diff(post_at_us) < WINDOW_US
    };
    let mut total = 0;
    let mut in_window = 0;
    let count = |id: String, row: ItemRow| {
        if replaced == Some(id.as_str()) {
            return;
        }
        total += 1;
        in_window += usize::from(message_of(&row).is_some_and(is_near));
    };
    items::each(call, &user_log(call), ItemKind::Scheduled, count).await?;
    let has_capacity = total < ITEMS_MAX && in_window < WINDOW_MESSAGES_MAX;
    if has_capacity { Ok(()) } else { Err(Failure::named(code::RESTRICTED_TOO_MANY)) }
}

/// Renders the message as it will be posted.
fn delayed_message_json(call: &Call, content: &Content) -> Object {
    let mut shape = content_fields_as(call.stored_json(), Some(content));
    let user =
        json!({ "type": "delayed_message", "user": call.user().as_str(), "team": call.workspace().as_str() });
    shape.extend(json::object(user));
    shape
}
