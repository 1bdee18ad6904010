//! Batches the lookups that a burst of clients needs. A single lookup is read at once; concurrent ones share a read.
//!
//! Each lookup is served by a read that began after it was requested. A read takes all waiting lookups, within the
//! limits of its [`Query`]. After a `BURST`, reads that are not full start `READ_INTERVAL` apart. The number of
//! reads in a reconnect storm therefore depends on its duration rather than on its size.

use crate::{LogId, LoginSnapshot, READ_ROWS_MAX, Store, StoreError, StoreFuture};
use cluster::host::Host;
use parking_lot::Mutex;
use proto::v1::Head;
use std::collections::VecDeque;
use std::mem::replace;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

/// Interval between reads under sustained load.
const READ_INTERVAL: Duration = Duration::from_millis(50);
/// Number of further reads that may start without delay after an idle period, so that a lone client never waits.
const BURST: u32 = 8;

type Waiter<V> = oneshot::Sender<Result<Option<V>, StoreError>>;
type Read<K, V> = fn(&dyn Store, Vec<K>) -> StoreFuture<Vec<Option<V>>>;

/// A kind of lookup and its batch limits. Lookups wait when either limit is reached.
#[derive(Clone)]
pub struct Query<K, V> {
    /// Reads one value per key, in the order of the keys.
    pub read: Read<K, V>,
    /// Maximum number of keys in one read.
    pub keys_max: usize,
    /// Maximum number of reads in flight.
    pub reads_max: usize,
}

/// Looks up logins by token hash. Each user may be in 1000 conversations; two such responses fit in a link's queue.
pub const LOGIN_SNAPSHOTS: Query<String, LoginSnapshot> =
    Query { read: |store, hashes| store.logins(hashes), keys_max: 128, reads_max: 2 };
/// Looks up the heads of logs.
pub const HEADS: Query<LogId, Head> =
    Query { read: |store, logs| store.heads(logs), keys_max: READ_ROWS_MAX, reads_max: 8 };

/// Looks up values by key, in batches. Clones share the queue.
#[derive(Clone)]
pub struct Batcher<K, V> {
    host: Host,
    store: Arc<dyn Store>,
    query: Query<K, V>,
    in_flight: Arc<Semaphore>,
    queue: Arc<Mutex<WaitQueue<K, V>>>,
}

/// The waiting lookups. The callers bound the length: each holds a handshake permit or a slot's mailbox permit.
struct WaitQueue<K, V> {
    waiting: VecDeque<(K, Waiter<V>)>,
    is_served: bool,
    /// When the next read would start if all reads had been [`READ_INTERVAL`] apart (generic cell rate algorithm, ITU-T
    /// I.371).
    due: Duration,
}

impl<K: Clone + Send + 'static, V: Clone + Send + 'static> Batcher<K, V> {
    /// Creates a batcher with an empty queue.
    pub fn new(host: Host, store: Arc<dyn Store>, query: Query<K, V>) -> Self {
        let queue = WaitQueue { waiting: VecDeque::new(), is_served: false, due: Duration::ZERO };
        Self {
            host,
            store,
            in_flight: Arc::new(Semaphore::new(query.reads_max)),
            query,
            queue: Arc::new(Mutex::new(queue)),
        }
    }

    /// Returns the value of a key, or the error of its read. A damaged row fails only its own key.
    pub async fn look_up(&self, key: K) -> Result<Option<V>, StoreError> {
        let (sender, receiver) = oneshot::channel();
        let is_first = {
            let mut queue = self.queue.lock();
            queue.waiting.push_back((key, sender));
            !replace(&mut queue.is_served, true)
        };
        if is_first {
            self.host.spawn("batcher", self.clone().serve());
        }
        receiver.await.unwrap_or_else(|_| {
            Err(StoreError::Unavailable("the batched read ended without a result".into()))
        })
    }

    /// Starts reads until the queue is empty.
    async fn serve(self) {
        while let Some(pause) = self.next_delay() {
            if !pause.is_zero() {
                self.host.sleep(pause).await;
            }
            let permit = self.in_flight.clone().acquire_owned().await.expect("the semaphore is never closed");
            let (keys, waiters) = self.take();
            self.host.spawn("batched read", self.clone().read_batch(keys, waiters, permit));
        }
    }

    /// Returns the delay before the next read, or `None` if the queue is empty. The next lookup then starts a new task.
    fn next_delay(&self) -> Option<Duration> {
        let mut queue = self.queue.lock();
        queue.waiting.retain(|(_, waiter)| !waiter.is_closed());
        queue.is_served = !queue.waiting.is_empty();
        let early = queue.due.saturating_sub(self.host.monotonic() + READ_INTERVAL * BURST);
        let is_full = queue.waiting.len() >= self.query.keys_max;
        queue.is_served.then_some(if is_full { Duration::ZERO } else { early })
    }

    fn take(&self) -> (Vec<K>, Vec<Waiter<V>>) {
        let mut queue = self.queue.lock();
        let now = self.host.monotonic();
        // Full reads that started early do not lengthen later delays.
        queue.due = queue.due.clamp(now, now + READ_INTERVAL * BURST) + READ_INTERVAL;
        let count = queue.waiting.len().min(self.query.keys_max);
        queue.waiting.drain(..count).unzip()
    }

    /// Reads one batch and sends each result to its caller, if that caller is still waiting.
    async fn read_batch(self, keys: Vec<K>, waiters: Vec<Waiter<V>>, _place: OwnedSemaphorePermit) {
        match (self.query.read)(&*self.store, keys.clone()).await {
            Ok(found) => {
                waiters.into_iter().zip(found).for_each(|(waiter, value)| _ = waiter.send(Ok(value)))
            }
            Err(StoreError::Damaged(_)) if keys.len() > 1 => {
                for (key, waiter) in keys.into_iter().zip(waiters) {
                    let found = (self.query.read)(&*self.store, vec![key]).await;
                    let _ = waiter.send(found.map(|mut found| found.pop().flatten()));
                }
            }
            Err(error) => waiters.into_iter().for_each(|waiter| _ = waiter.send(Err(error.clone()))),
        }
    }
}
