//! Lets a process's changes share transactions.
//!
//! The changes that wait during one commit share the next, so batches grow with the load, and a single change never
//! waits for others. A transaction that the server rejects is halved, until the change at fault fails alone.

use crate::Change;
use cluster::host::Host;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// Maximum number of changes, and of reads, that wait for a connection.
pub const WAITING_MAX: usize = 16_384;
/// An idle process commits this often. That finds a failover, and leaves a mark by which it would notice a restore.
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
/// A process counts as stopped after it has missed this many heartbeats.
pub const HEARTBEATS_MISSED: u32 = 3;
/// Why a process no longer uses a store that has lost commits.
pub const WENT_BACK: &str =
    "the database was restored, or failed over to a server that may lack acknowledged writes";
/// A transaction takes no further change after this many, or after this many bytes.
const BATCH_CHANGES_MAX: usize = 128;
const BATCH_BYTES_MAX: usize = 1024 * 1024;

/// A change that waits for the writer. `F` is the engine's failure.
pub struct Queued<F> {
    change: Arc<Change>,
    reply: oneshot::Sender<Result<bool, F>>,
}

impl<F> Queued<F> {
    /// Returns the entry for the queue, and the receiver of whether the change was applied.
    pub fn new(change: Arc<Change>) -> (Self, oneshot::Receiver<Result<bool, F>>) {
        let (reply, outcome) = oneshot::channel();
        (Self { change, reply }, outcome)
    }

    /// Answers the caller, which may have stopped waiting.
    pub fn answer(self, outcome: Result<bool, F>) {
        _ = self.reply.send(outcome);
    }
}

/// The transactions of one server.
pub trait Transactions: Send {
    /// Why a transaction failed.
    type Failure: Clone + Send + Sync;

    /// Sends changes as one transaction, and returns the indexes of the refused ones.
    fn send(&mut self, changes: &[&Change])
    -> impl Future<Output = Result<Vec<usize>, Self::Failure>> + Send;

    /// Returns whether the transaction was rolled back, perhaps because of one of its changes.
    fn is_rejection(failure: &Self::Failure) -> bool;

    /// Returns the failure of a change that was not sent, because the transaction before it failed.
    fn not_sent() -> Self::Failure;

    /// Is told of each failure that callers get.
    fn report(&mut self, failure: &Self::Failure);
}

/// Waits for changes, or returns none when a heartbeat is due. Returns `None` once the queue is closed.
pub async fn next<F>(host: &Host, queue: &mut mpsc::Receiver<Queued<F>>) -> Option<Vec<Queued<F>>> {
    let first = match host.timeout(HEARTBEAT_INTERVAL, queue.recv()).await {
        Ok(None) => return None,
        first => first.ok().flatten(),
    };
    if queue.is_empty() {
        host.after_ready_tasks().await;
    }

    let mut batch = Vec::new();
    let mut bytes = 0;
    let waiting = first.into_iter().chain(std::iter::from_fn(|| queue.try_recv().ok()));
    for queued in waiting.filter(|queued| !queued.reply.is_closed()) {
        bytes += queued.change.bytes();
        batch.push(queued);
        if batch.len() >= BATCH_CHANGES_MAX || bytes >= BATCH_BYTES_MAX {
            break;
        }
    }
    Some(batch)
}

/// Commits a batch and answers its callers. Fails if the server may have changed.
pub async fn commit<T: Transactions>(
    server: &mut T,
    batch: Vec<Queued<T::Failure>>,
) -> Result<(), T::Failure> {
    let mut parts = vec![batch];
    let mut result = Ok(());
    while let Some(mut part) = parts.pop() {
        let outcome = match result {
            Ok(()) => server.send(&Vec::from_iter(part.iter().map(|queued| &*queued.change))).await,
            Err(_) => Err(T::not_sent()),
        };

        if let Err(failure) = &outcome {
            if !T::is_rejection(failure) {
                result = Err(failure.clone());
            } else if part.len() > 1 {
                parts.extend([part.split_off(part.len() / 2), part]);
                continue;
            }
            server.report(failure);
        }

        for (index, queued) in part.into_iter().enumerate() {
            queued.answer(outcome.as_ref().map(|refused| !refused.contains(&index)).map_err(Clone::clone));
        }
    }
    result
}
