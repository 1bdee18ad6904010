//! The task that lets a process's small reads share calls.
//!
//! The reads that arrive during one call share the next, so a call always starts after each of its reads has begun. A
//! read is sent at once if no call is running, and waits at most `SLOW_CALL` for a running one. Each caller gets its
//! rows, an error, or the answer that the result is too large for a shared call.

use crate::batch::WAITING_MAX;
use crate::{Filter, Range};
use actors_store::StoreError;
use cluster::host::Host;
use futures::future::join_all;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// After this time, the next call starts on another connection.
const SLOW_CALL: Duration = Duration::from_millis(10);
/// A call takes no further read after this many ranges, and a read with more takes a call of its own.
const RANGES_MAX: usize = 128;
/// A shared call may end each range after this many rows. A read that needs more is repeated alone.
pub const RANGE_ROWS_MAX: usize = 128;
/// It may also end a range after this many bytes.
pub const RANGE_BYTES_MAX: usize = 64 * 1024;

/// The calls of one server.
pub trait Calls: Send + Sync + 'static {
    /// The right to make one call.
    type Connection: Send;
    /// The result of one range.
    type Found: Send;

    /// Returns the host of this process.
    fn host(&self) -> &Host;

    /// Waits until a further call may run.
    fn take_connection(&self) -> impl Future<Output = Result<Self::Connection, StoreError>> + Send;

    /// Reads ranges from one moment. The result of a range that it may have cut short is `None`.
    fn read_briefly(
        &self,
        connection: Self::Connection,
        ranges: &[&Range],
    ) -> impl Future<Output = Result<Vec<Option<Self::Found>>, StoreError>> + Send;
}

struct QueuedRead<F> {
    ranges: Vec<Range>,
    /// Gets `None` if the result is too large.
    reply: oneshot::Sender<Result<Option<Vec<F>>, StoreError>>,
}

/// The handle of the task, which ends when this is dropped.
pub struct Reader<F>(mpsc::Sender<QueuedRead<F>>);

/// Returns whether a read has the same result in a shared call, provided that none of its ranges is cut short.
pub fn may_share(ranges: &[Range], filter: Filter) -> bool {
    ranges.len() <= RANGES_MAX
        && filter.value_max.is_none()
        && filter.bytes_max.is_none_or(|bytes| bytes >= RANGE_BYTES_MAX)
}

impl<F: Send + 'static> Reader<F> {
    /// Starts the task.
    pub fn start(calls: Arc<impl Calls<Found = F>>) -> Self {
        let (reads, queue) = mpsc::channel(WAITING_MAX);
        calls.host().spawn_critical("database reader", Box::pin(run(calls.clone(), queue)));
        Self(reads)
    }

    /// Returns the result of each range, or `None` if the read needs a call of its own.
    pub async fn read(&self, ranges: &[Range]) -> Result<Option<Vec<F>>, StoreError> {
        let (reply, outcome) = oneshot::channel();
        self.0.try_send(QueuedRead { ranges: ranges.to_vec(), reply }).map_err(|_| StoreError::Busy)?;
        outcome.await.unwrap_or_else(|_| Err(StoreError::Unavailable("the store was closed".into())))
    }
}

async fn run<C: Calls>(calls: Arc<C>, mut queue: mpsc::Receiver<QueuedRead<C::Found>>) {
    let host = calls.host().clone();
    while let Some(first) = queue.recv().await {
        if queue.is_empty() {
            host.after_ready_tasks().await;
        }

        // The batch is formed afterwards, so that it includes the reads that have come during the wait.
        let connection = calls.take_connection().await;
        let batch = fill_batch(first, &mut queue);

        let (running, ended) = oneshot::channel::<()>();
        let calls = calls.clone();
        host.spawn("database read", async move {
            Box::pin(serve(&*calls, connection, batch)).await;
            drop(running);
        });
        _ = host.timeout(SLOW_CALL, ended).await;
    }
}

/// Takes the waiting reads whose callers still wait. It returns at least the first.
fn fill_batch<F>(first: QueuedRead<F>, queue: &mut mpsc::Receiver<QueuedRead<F>>) -> Vec<QueuedRead<F>> {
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

async fn serve<C: Calls>(
    calls: &C,
    connection: Result<C::Connection, StoreError>,
    batch: Vec<QueuedRead<C::Found>>,
) {
    let (reads, mut replies): (Vec<_>, Vec<_>) =
        batch.into_iter().map(|read| (read.ranges, read.reply)).unzip();
    let ranges = Vec::from_iter(reads.iter().flatten());

    let mut send = Box::pin(async { calls.read_briefly(connection?, &ranges).await });
    let result = tokio::select! {
        biased;
        result = &mut send => result,
        // Callers often give up on a call that is about to end, and dropping it would close its connection.
        _ = join_all(replies.iter_mut().map(oneshot::Sender::closed)) => {
            _ = calls.host().timeout(SLOW_CALL, send).await;
            return;
        }
    };

    let mut all_found = result.map(Vec::into_iter);
    for (ranges, reply) in reads.iter().zip(replies) {
        let outcome = all_found.as_mut().map_err(|error| error.clone()).map(|all_found| {
            // All of this read's results are taken first, so that the next read starts at its own.
            let found = Vec::from_iter(all_found.take(ranges.len()));
            found.into_iter().collect()
        });
        _ = reply.send(outcome);
    }
}
