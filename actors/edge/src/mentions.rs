//! Finds a user's recent mentions. They are events in the user's log and have no view of their own.

use actors_context::Context;
use actors_store::{LogId, READ_ROWS_MAX, StoreError};
use proto::ts::Micros;
use proto::v1::Event;
use proto::v1::event::Body;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of events that are searched. Older mentions still count as unread messages.
const EVENTS_MAX: u64 = 5000;

/// The times of the messages that mention the user, by conversation id.
pub(crate) type Mentions = BTreeMap<String, BTreeSet<Micros>>;

/// Reads a user's log backwards from `tail`, until it reaches `since_us` or [`EVENTS_MAX`].
pub(crate) async fn since(
    context: &Context,
    log: &LogId,
    tail: u64,
    since_us: Micros,
) -> Result<Mentions, StoreError> {
    let (mut mentions, mut end) = (Mentions::new(), tail);
    while end > tail.saturating_sub(EVENTS_MAX) {
        let start = end.saturating_sub(READ_ROWS_MAX as u64);
        let events = read_range(context, log, start, end).await?;
        let is_last = events.first().is_none_or(|oldest| oldest.us <= since_us);
        for event in events {
            if let Some(Body::Mentioned(mention)) = event.body {
                mentions.entry(mention.channel).or_default().insert(mention.target_us);
            }
        }
        end = if is_last { 0 } else { start };
    }
    Ok(mentions)
}

/// Reads the events in (start, end]. The store may return them in several pages.
async fn read_range(
    context: &Context,
    log: &LogId,
    mut start: u64,
    end: u64,
) -> Result<Vec<Event>, StoreError> {
    let mut events = Vec::new();
    while start < end {
        let page = context.store.log(log, start, (end - start) as usize).await?;
        start = page.events.last().map_or(end, |last| last.seq);
        events.extend(page.events.into_iter().filter(|event| event.seq <= end));
    }
    Ok(events)
}
