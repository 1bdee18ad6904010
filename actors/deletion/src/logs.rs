//! Removes items and redacts events in any log. All changes are commands, so they pass through the log's owner.

use crate::StepResult;
use actors_context::removals::Removals;
use actors_context::{Context, Pages};
use actors_model::command::{Command, Operation};
use actors_model::deletion::erase;
use actors_store::redaction::has_content;
use actors_store::{LogId, READ_ROWS_MAX};
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, TryStreamExt};
use proto::code;
use proto::id::ChannelId;
use proto::refusal::Refusal;
use proto::v1::event::Body;
use proto::v1::{Erased, Event, ItemKind, ItemRow};
use std::collections::BTreeSet;

/// Maximum number of commands in flight. They share appends, and leave room for the log's own traffic.
const IN_FLIGHT_MAX: usize = 32;
/// Maximum number of events that one event redacts.
const REDACTIONS_MAX: usize = 256;
/// Number of items read at a time.
pub(crate) const PAGE_ITEMS: usize = 100;

/// Selects events.
pub(crate) type EventFilter<'a> = &'a (dyn Fn(&Event) -> bool + Sync);
/// Selects items by their id and row.
pub(crate) type ItemFilter<'a> = &'a (dyn Fn(&str, &ItemRow) -> bool + Sync);

/// Runs a command that must succeed.
pub(crate) fn execute<'a>(context: &'a Context, log: &LogId, command: Command) -> BoxFuture<'a, StepResult> {
    context.execute(log.clone(), command).map(|result| Ok(result.map(drop)?)).boxed()
}

/// Runs an operation that removes something. It is no failure if that is already gone.
pub(crate) fn remove<'a>(context: &'a Context, log: &LogId, verb: Operation) -> BoxFuture<'a, StepResult> {
    context.execute(log.clone(), Command::system("", verb)).map(|done| unless_gone(done.map(drop))).boxed()
}

/// Like [`remove`], in a conversation that stays.
pub(crate) fn remove_with(removals: Removals<'_>, verb: Operation) -> BoxFuture<'_, StepResult> {
    removals.run(verb).map(unless_gone).boxed()
}

fn unless_gone(done: Result<(), Refusal>) -> StepResult {
    const GONE: [&str; 4] =
        [code::ITEM_NOT_FOUND, code::MESSAGE_NOT_FOUND, code::CHANNEL_NOT_FOUND, code::TEAM_NOT_FOUND];
    match done {
        Err(Refusal::Named(code)) if GONE.contains(&code) => Ok(()),
        result => Ok(result?),
    }
}

/// Runs work with bounded concurrency.
pub(crate) async fn run_all(work: Vec<BoxFuture<'_, StepResult>>) -> StepResult {
    let mut running = FuturesUnordered::new();
    for next in work {
        if running.len() == IN_FLIGHT_MAX {
            running.try_next().await?;
        }
        running.push(next);
    }
    while running.try_next().await?.is_some() {}
    Ok(())
}

/// Makes a log refuse everything that would add to it.
pub(crate) async fn close(context: &Context, log: &LogId) -> StepResult {
    execute(context, log, erase(Erased { closed: true, ..Erased::default() })).await
}

/// Removes the selected items of these kinds.
pub(crate) async fn drop_items(
    context: &Context,
    log: &LogId,
    kinds: &[ItemKind],
    filter: ItemFilter<'_>,
) -> StepResult {
    for &kind in kinds {
        let mut pages = Pages::new(|after| context.store.items(log, kind, after, PAGE_ITEMS));
        while let Some(rows) = pages.next_rows().await? {
            let mut drops = Vec::new();
            for (id, _) in rows.into_iter().filter(|(id, row)| filter(id, row)) {
                drops.push(remove(context, log, Operation::Drop { kind, id }));
            }
            run_all(drops).await?;
        }
    }
    Ok(())
}

/// Redacts the selected events up to the log's present tail, and the removals of the items that they store.
pub(crate) async fn redact(context: &Context, log: &LogId, filter: EventFilter<'_>) -> StepResult {
    let mut after = 0;
    let mut end = u64::MAX;
    let mut seqs = Vec::new();
    let mut items = BTreeSet::new();
    while after < end {
        let page = context.store.log(log, after, READ_ROWS_MAX).await?;
        let Some(last) = page.events.last() else { break };
        after = last.seq;
        end = end.min(page.tail);

        for event in &page.events {
            let mut is_selected = filter(event);
            match &event.body {
                Some(Body::ItemKept(kept)) if is_selected => _ = items.insert(kept.id.clone()),
                Some(Body::ItemKept(kept)) => _ = items.remove(&kept.id),
                Some(Body::ItemDropped(dropped)) => is_selected |= items.remove(&dropped.id),
                _ => {}
            }
            if is_selected && has_content(event) {
                seqs.push(event.seq);
            }
        }
    }

    // The newest go first, because only the event that stores an item leads to its removal.
    for seqs in seqs.rchunks(REDACTIONS_MAX) {
        let command = erase(Erased { seqs: seqs.to_vec(), ..Erased::default() });
        match log.channel {
            ChannelId::Conversation(_) => {
                Removals::begin(context, log).await?.run(Operation::clone(&command.verb)).await?
            }
            _ => execute(context, log, command).await?,
        }
    }
    Ok(())
}

/// Removes all items of these kinds, and redacts all events.
pub(crate) async fn empty(context: &Context, log: &LogId, kinds: &[ItemKind]) -> StepResult {
    if context.store.head(log).await?.is_none() {
        return Ok(());
    }
    drop_items(context, log, kinds, &|_, _| true).await?;
    redact(context, log, &|_| true).await?;
    execute(context, log, erase(Erased { emptied: true, ..Erased::default() })).await
}
