//! `subscriptions.thread.add|mark|remove`: following, marking and unfollowing a thread, synchronised to the user's
//! other devices and stored for notifications. These are not public Slack methods, but Slack's end-user clients call
//! them.

use crate::args::{RequiredText, Time};
use crate::items::ItemErrors;
use crate::{ApiResult, Call, access, read_state};
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use actors_slack::json::Object;
use proto::code;
use proto::v1::item_row::What;
use proto::v1::{Thread, ThreadStep};

/// The item id of the user's latest action on any thread. A user has only one such item.
const THREAD: &str = "thread";
const MISSING: &str = code::THREAD_NOT_FOUND;
const ITEM_ERRORS: ItemErrors = ItemErrors { exists: MISSING, missing: MISSING };

crate::api_args! {
    /// A thread, by its parent.
    pub struct Parent<'a> {
        channel: RequiredText<'a>,
        thread_ts: Time,
    }

    /// The arguments of `subscriptions.thread.add` and `subscriptions.thread.remove`.
    pub struct Follow<'a> {
        parent: Parent<'a>,
        last_read: Time,
    }

    /// The arguments of `subscriptions.thread.mark`.
    pub struct Mark<'a> {
        parent: Parent<'a>,
        ts: Time,
    }
}

/// `subscriptions.thread.add`.
pub async fn add(call: &Call) -> ApiResult {
    let args = Follow::parse(&call.args);
    record_step(call, &args.parent, ThreadStep::Followed, args.last_read).await
}

/// `subscriptions.thread.mark`: marks the thread as read up to `ts`.
pub async fn mark(call: &Call) -> ApiResult {
    let args = Mark::parse(&call.args);
    record_step(call, &args.parent, ThreadStep::Read, args.ts).await
}

/// `subscriptions.thread.remove`.
pub async fn remove(call: &Call) -> ApiResult {
    let args = Follow::parse(&call.args);
    record_step(call, &args.parent, ThreadStep::Left, args.last_read).await
}

async fn record_step(call: &Call, args: &Parent<'_>, step: ThreadStep, read: Time) -> ApiResult {
    let missing = || Failure::named(MISSING);
    // A subscription depends on the thread's exact number of replies.
    let views = if step == ThreadStep::Read { call.context.views() } else { call.context.views().uncached() };
    let conversation = access::history_in(call, args.channel.get()?, views).await?;
    access::require_readable(call, &conversation)?;

    let thread_us = args.thread_ts.get(MISSING)?.ok_or_else(missing)?;
    let read_us = read.get(code::INVALID_TIMESTAMP)?.unwrap_or(thread_us);
    let read_us = read_state::limit_position(call, &conversation.id, read_us).await?;
    let parent = views.outline(&call.log(&conversation.id), thread_us).await?;
    let parent = parent.filter(|row| row.thread_us == 0).ok_or_else(missing)?;

    let log = call.log(&conversation.id);
    call.mark_applied();
    let record =
        actors_notifications::threads::record(&call.context, &log, &parent, call.user(), step, read_us);
    let own = Context::user(call.workspace(), call.user());
    let channel = conversation.id.to_string();
    let about = Thread { channel, thread_us, step: step.into(), read_us, ..Thread::default() };
    let announce = ITEM_ERRORS.put(call, own, (THREAD.to_owned(), What::Thread(about)), PutCondition::Either);

    if step == ThreadStep::Read {
        // Both go to the user's log, so they can share an append.
        let (recorded, announced) = futures::future::join(record, announce).await;
        recorded?;
        announced?;
    } else {
        record.await?;
        announce.await?;
    }
    Ok(Object::new())
}
