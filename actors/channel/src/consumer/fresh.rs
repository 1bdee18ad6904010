//! Reads new posts from memory: this node's, or that of the log's owner in the same cell. Every other event comes from
//! the store, which has applied the deletions and edits.

use super::{Batch, Consumer, Scope};
use crate::router::Router;
use actors_store::{LogId, READ_ROWS_MAX};
use proto::v1::Event;
use proto::v1::event::Body;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Posts come from memory only if the last one is this recent, in microseconds. Its append proved that no other node
/// had written to the log.
const AGE_MAX_US: u64 = 2_000_000;
/// Time after which the store is read instead of the owner's memory.
const OWNER_TIMEOUT: Duration = Duration::from_millis(250);

pub(crate) fn is_post(event: &Event) -> bool {
    matches!(event.body, Some(Body::Posted(_)))
}

/// Returns the events after a cursor, if they are all new posts. A slow owner clears `asks_owners`.
pub(super) async fn read(
    consumer: &Consumer,
    log: &LogId,
    after: u64,
    asks_owners: &AtomicBool,
) -> Option<Batch> {
    let router = &consumer.0.router;
    let posts = consumer.backlog().take_posts(log)?;
    if router.is_known_elsewhere(&log.workspace) {
        return None;
    }

    let (events, tail): (Vec<Event>, u64) = if router.is_local(Router::slot(log)) {
        let tail = posts.last()?.seq;
        (posts.into_iter().filter(|post| post.seq > after).map(Arc::unwrap_or_clone).collect(), tail)
    } else if consumer.0.scope == Scope::All
        && router.is_in_own_cell(Router::slot(log))
        && asks_owners.load(Ordering::Relaxed)
    {
        let read = router.read(log, after, READ_ROWS_MAX);
        let Ok(Ok(replay)) = router.host().timeout(OWNER_TIMEOUT, read).await else {
            asks_owners.store(false, Ordering::Relaxed);
            return None;
        };
        if replay.stale_since.is_some() {
            return None;
        }
        (replay.events.iter().map(|delivery| delivery.event.clone()).collect(), replay.tail)
    } else {
        return None;
    };

    let is_whole = after + events.len() as u64 == tail && events.iter().all(is_post);
    let is_new = events.last().is_none_or(|last| last.us.abs_diff(router.host().now_us()) <= AGE_MAX_US);
    (is_whole && is_new).then(|| Batch { log: log.clone(), after, events, has_gap: false, tail })
}
