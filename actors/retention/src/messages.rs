//! Deletes a conversation's expired messages.
//!
//! An expired message is deleted by the same command as any other. Its text therefore leaves the log as well as the
//! views, clients are notified, and all store engines behave alike.

use crate::PassResult;
use crate::period::cutoff;
use actors_context::Context;
use actors_context::removals::Removals;
use actors_model::command::Operation;
use actors_model::deletion::erase;
use actors_store::{LogId, MessageRange};
use futures::{StreamExt, TryStreamExt, stream};
use proto::code;
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::{Erased, MessageKind, MessageRow};
use std::collections::BTreeMap;

/// Maximum number of deletions in flight. They share appends, and leave room for the conversation's own traffic.
const DELETIONS_IN_FLIGHT_MAX: usize = 32;
/// Number of messages read at a time.
const PAGE_ROWS: usize = 200;

/// The tails of the conversations whose last event was imported.
pub(crate) type ImportedTails = BTreeMap<LogId, u64>;

/// Deletes the messages from before this time. Returns the time of the oldest one that is left.
pub(crate) async fn expire(
    context: &Context,
    log: &LogId,
    before_us: Micros,
    imported: &mut ImportedTails,
) -> PassResult<Micros> {
    let first_us = first_from(context, log, 0, 0).await?;
    let imported_tail = imported.remove(log);
    if first_us >= before_us {
        return Ok(first_us);
    }

    // An import would lose the parents of its next replies. Wait until it has been still for a whole interval.
    let tail = context.store.head(log).await?.map_or(0, |(_, head)| head.tail);
    let last = context.store.log(log, tail.saturating_sub(1), 1).await?;
    if last.events.iter().any(|event| event.past) && imported_tail != Some(tail) {
        imported.insert(log.clone(), tail);
        return Ok(first_us);
    }

    let mut oldest_us = first_from(context, log, 0, before_us).await?;
    let mut page = context.store.message_page(log, 0, oldest(0, before_us)).await?;
    while let Some(next_us) = page.last().map(|row| row.us + 1) {
        // An operator who corrects a mistaken period stops the deletions within a page.
        if cutoff(context, &log.workspace).await? < before_us {
            return Ok(first_us);
        }
        // Replies go first, so that their parent is removed instead of being shown as deleted.
        for parent in page.iter().filter(|row| row.reply_count > 0) {
            expire_replies(context, log, parent.us, before_us).await?;
            oldest_us = oldest_us.min(first_from(context, log, parent.us, before_us).await?);
        }
        delete(context, log, &page).await?;
        page = context.store.message_page(log, 0, oldest(next_us, before_us)).await?;
    }

    // A parent that outlived its deletion because of younger replies has no content. Drop it once they are gone.
    let left = context.store.message_page(log, 0, oldest(0, before_us)).await?;
    let needed = left.iter().find(|row| row.kind() != MessageKind::Tombstone || row.reply_count > 0);
    let end_us = needed.map(|row| row.us).or(left.last().map(|row| row.us + 1)).unwrap_or(before_us);
    if context.store.retain_views(log, end_us).await? == 0 {
        return Ok(oldest_us);
    }

    // The event makes the owner drop its cached history. The next pass looks for further parents.
    let event = Operation::clone(&erase(Erased::default()).verb);
    Removals::begin(context, log).await?.run(event).await?;
    Ok(first_us)
}

/// Returns the time of the first message, or reply to a parent, from this time on. It is `Micros::MAX` without one.
pub(crate) async fn first_from(
    context: &Context,
    log: &LogId,
    parent_us: Micros,
    from_us: Micros,
) -> PassResult<Micros> {
    let range = MessageRange { from_us, to_us: Micros::MAX, newest_first: false, limit: 1 };
    Ok(context.store.message_page(log, parent_us, range).await?.first().map_or(Micros::MAX, |row| row.us))
}

fn oldest(from_us: Micros, before_us: Micros) -> MessageRange {
    MessageRange { from_us, to_us: before_us.saturating_sub(1), newest_first: false, limit: PAGE_ROWS }
}

async fn expire_replies(context: &Context, log: &LogId, parent_us: Micros, before_us: Micros) -> PassResult {
    let mut from_us = 0;
    loop {
        let replies = context.store.message_page(log, parent_us, oldest(from_us, before_us)).await?;
        let Some(last) = replies.last() else { return Ok(()) };
        from_us = last.us + 1;
        delete(context, log, &replies).await?;
    }
}

async fn delete(context: &Context, log: &LogId, rows: &[MessageRow]) -> PassResult {
    let targets: Vec<Micros> =
        rows.iter().filter(|row| row.kind() != MessageKind::Tombstone).map(|row| row.us).collect();
    let removals = Removals::begin(context, log).await?;
    let delete_one = |target_us| async move {
        match removals.run(Operation::Delete { target_us }).await {
            Ok(()) => metrics::counter!("waggle_retention_deleted_total", "kind" => "message").increment(1),
            Err(Refusal::Named(code::MESSAGE_NOT_FOUND)) => {}
            Err(refusal) => return Err(refusal),
        }
        Ok(())
    };
    Ok(stream::iter(targets).map(Ok).try_for_each_concurrent(DELETIONS_IN_FLIGHT_MAX, delete_one).await?)
}
