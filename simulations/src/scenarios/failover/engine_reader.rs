//! A reader with its own engine, which checks a channel while the cluster writes to it.

use super::engine_load::{History, read_log};
use crate::fold::ConversationFold;
use crate::invariants::{deletion, durability, log_integrity, views};
use crate::oracle::logs::{content, is_redacted};
use crate::world::World;
use crate::world::report::Checked;
use actors_store::{LogId, MessageRange, Store, StoreError};
use parking_lot::Mutex;
use proto::v1::{Event, MessageRow};
use std::sync::Arc;
use std::time::Duration;

/// Maximum delay between two rounds of reads.
const GAP_MS_MAX: u64 = 1200;
/// Number of the newest messages that one round compares.
const MESSAGES_MAX: usize = 16;

/// Returns a read's result, or `None` if it failed in a way that the faults explain.
pub(super) fn undamaged<T>(result: Result<T, StoreError>) -> Checked<Option<T>> {
    match result {
        Err(error @ StoreError::Damaged(_)) => Err(log_integrity::INVARIANT.violation(error.to_string())),
        result => Ok(result.ok()),
    }
}

pub(super) async fn run(
    name: &str,
    world: World,
    store: Arc<dyn Store>,
    history: Arc<Mutex<History>>,
    log: LogId,
) {
    let rng = world.entropy(&format!("reader/{log:?}"));
    while !history.lock().is_over {
        world.sleep(Duration::from_millis(rng.below(GAP_MS_MAX))).await;
        let acked = history.lock().acks.get(&log).and_then(|acks| acks.last()).map_or(0, |ack| ack.seq);
        match check(&*store, &log, acked).await {
            Ok(is_complete) => world.count(&format!("{name}.tails_checked"), u64::from(is_complete)),
            Err(violation) => return world.violate(violation),
        }
    }
}

/// Reads the log, its newest messages, and the log again. Returns whether all reads succeeded.
async fn check(store: &dyn Store, log: &LogId, acked: u64) -> Checked<bool> {
    let Some(before) = undamaged(read_log(store, log).await)? else { return Ok(false) };
    let tail = before.len();
    durability::INVARIANT.check(tail as u64 >= acked, || {
        format!("{log:?} ends at {tail}, although seq {acked} was acknowledged")
    })?;
    let first = fold(log, &before)?;
    for event in before.iter().filter(|event| first.redacted.contains(&event.seq)) {
        deletion::INVARIANT.check(content(event).is_none_or(is_redacted), || {
            format!("{log:?} seq {} still has content that was deleted by seq {tail}", event.seq)
        })?;
    }
    let from_us = first.timeline().iter().rev().take(MESSAGES_MAX).map(|row| row.us).min().unwrap_or(0);
    let range = MessageRange { from_us, to_us: u64::MAX, newest_first: false, limit: usize::MAX };
    let Some(rows) = undamaged(store.messages(log, range).await)? else { return Ok(false) };
    let Some(after) = undamaged(read_log(store, log).await)? else { return Ok(false) };
    let mut folds = vec![first];
    for end in tail + 1..=after.len() {
        folds.push(fold(log, &after[..end])?);
    }
    // The text is left out, because a deletion between the reads erases it from the log.
    let summary = |row: &MessageRow| (row.kind, row.edited_us, row.reply_count);
    for us in
        after.iter().map(|event| event.us).chain(rows.iter().map(|row| row.us)).filter(|us| *us >= from_us)
    {
        let found = rows.iter().find(|row| row.us == us).map(summary);
        let expected =
            |fold: &ConversationFold| fold.message(us).filter(|row| row.thread_us == 0).as_ref().map(summary);
        views::INVARIANT.check(folds.iter().any(|fold| expected(fold) == found), || {
            format!("{log:?}: message {us} is {found:?}, which fits no tail from {tail} to {}", after.len())
        })?;
    }
    Ok(true)
}

fn fold(log: &LogId, events: &[Event]) -> Checked<ConversationFold> {
    ConversationFold::of(events).map_err(|why| views::INVARIANT.violation(format!("{log:?}: {why}")))
}
