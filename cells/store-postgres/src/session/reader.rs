//! The task that lets this process's small reads share calls.
//!
//! The reads that arrive during one call share the next, so a call always starts after each of its reads has begun. A
//! read is sent at once if no call is running, and waits at most `SLOW_CALL` for a running one. Each caller gets its
//! rows, an error, or the answer that the result is too large for a shared call.

use super::read_call::{Found, ReadCall, Source};
use super::{Filter, Range, Shared};
use crate::connection::Connection;
use crate::error::Failure;
use actors_store::StoreError;
use futures::future::join_all;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// After this time, the next call starts on another connection.
const SLOW_CALL: Duration = Duration::from_millis(10);
/// A call takes no further read after this many ranges, and a read with more takes a call of its own.
const RANGES_MAX: usize = 128;
/// A shared call ends each range after this many rows or bytes. A read that needs more is repeated alone.
const RANGE_ROWS_MAX: usize = 128;
const RANGE_BYTES_MAX: usize = 64 * 1024;

pub(super) struct QueuedRead {
    pub ranges: Vec<Range>,
    /// Gets `None` if the result is too large.
    pub reply: oneshot::Sender<Result<Option<Vec<Found>>, StoreError>>,
}

/// Returns whether a read has the same result in a shared call, provided that none of its ranges is cut short.
pub(super) fn may_share(ranges: &[Range], filter: Filter) -> bool {
    ranges.len() <= RANGES_MAX
        && filter.value_max.is_none()
        && filter.bytes_max.is_none_or(|bytes| bytes >= RANGE_BYTES_MAX)
}

fn may_be_cut_short(range: &Range, found: &Found) -> bool {
    let bytes: usize = found.entries.iter().map(|entry| entry.value.len()).sum();
    let count = found.entries.len();
    count < range.limit && (count >= RANGE_ROWS_MAX || bytes >= RANGE_BYTES_MAX)
}

#[cluster::boxed]
pub(super) async fn run(shared: Arc<Shared>, mut queue: mpsc::Receiver<QueuedRead>) {
    let host = shared.pool.host.clone();
    while let Some(first) = queue.recv().await {
        if queue.is_empty() {
            host.after_ready_tasks().await;
        }
        // The batch is formed afterwards, so that it includes the reads that have come during the wait.
        let connection = shared.take_connection().await;
        let batch = fill_batch(first, &mut queue);
        let (running, ended) = oneshot::channel::<()>();
        let shared = shared.clone();
        host.spawn("postgres read", async move {
            serve(&shared, connection, batch).await;
            drop(running);
        });
        _ = host.timeout(SLOW_CALL, ended).await;
    }
}

/// Takes the waiting reads whose callers still wait. It returns at least the first.
fn fill_batch(first: QueuedRead, queue: &mut mpsc::Receiver<QueuedRead>) -> Vec<QueuedRead> {
    let mut ranges = first.ranges.len();
    let mut batch = vec![first];
    while ranges < RANGES_MAX
        && let Ok(read) = queue.try_recv()
    {
        if !read.reply.is_closed() {
            ranges += read.ranges.len();
            batch.push(read);
        }
    }
    batch
}

#[cluster::boxed]
async fn serve(shared: &Shared, connection: Result<Connection, StoreError>, batch: Vec<QueuedRead>) {
    let (reads, mut replies): (Vec<_>, Vec<_>) =
        batch.into_iter().map(|read| (read.ranges, read.reply)).unzip();
    let filter = Filter { bytes_max: Some(RANGE_BYTES_MAX), value_max: None };
    let call = ReadCall::new(shared.functions, reads.iter().flatten(), filter, RANGE_ROWS_MAX);
    let send =
        async { call.send(shared, Source::Pooled(Box::new(connection?))).await.map_err(Failure::of_read) };
    let mut send = Box::pin(send);
    let result = tokio::select! {
        biased;
        result = &mut send => result,
        // Callers often give up on a call that is about to end, and dropping it would close its connection.
        _ = join_all(replies.iter_mut().map(oneshot::Sender::closed)) => {
            _ = shared.pool.host.timeout(SLOW_CALL, send).await;
            return;
        }
    };
    let mut all_found = result.map(Vec::into_iter);
    for (ranges, reply) in reads.iter().zip(replies) {
        let outcome = all_found.as_mut().map_err(|error| error.clone()).map(|all_found| {
            let found = Vec::from_iter(all_found.take(ranges.len()));
            let is_cut_short = ranges.iter().zip(&found).any(|(range, found)| may_be_cut_short(range, found));
            (!is_cut_short).then_some(found)
        });
        _ = reply.send(outcome);
    }
}
