//! Look-ups that crowds need: one by itself is read at once, many are read together.
//!
//! Promises: a look-up is answered by a read that began after it was asked for. Each turn takes all who wait,
//! [`BATCH_MAX`] to a read. Beyond a [`BURST`], turns are [`APART`]: a crowd that comes back costs the store reads by
//! the time that it takes. No read waits for the answer to another.

use super::{Answer, Store, StoreError};
use cluster::host::Host;
use std::collections::VecDeque;
use std::mem::replace;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::oneshot;

/// Most keys of one read.
const BATCH_MAX: usize = 256;
/// Time from one turn to the next while they keep coming: the longest that a look-up waits for its read to begin.
const APART: Duration = Duration::from_millis(50);
/// Turns that may follow one without a pause after a quiet time: who connects by themselves waits for nothing.
const BURST: u32 = 8;

type Waiter<V> = oneshot::Sender<Result<Option<V>, StoreError>>;
type Read<K, V> = fn(&dyn Store, Vec<K>) -> Answer<Vec<Option<V>>>;

/// Finds values by their keys. Clones share those who wait.
#[derive(Clone)]
pub struct Batcher<K, V> {
    host: Host,
    store: Arc<dyn Store>,
    read: Read<K, V>,
    line: Arc<Mutex<Line<K, V>>>,
}

/// As long as the callers let it be: each who waits holds a place among handshakes, or behind a slot's gate.
struct Line<K, V> {
    waiting: VecDeque<(K, Waiter<V>)>,
    is_served: bool,
    /// When the next turn would begin if all had been [`APART`] (the generic cell rate algorithm, ITU-T I.371).
    due: Duration,
}

impl<K: Clone + Send + 'static, V: Clone + Send + 'static> Batcher<K, V> {
    /// `read` answers each of its keys, in their order.
    pub fn new(host: Host, store: Arc<dyn Store>, read: Read<K, V>) -> Self {
        let line = Line { waiting: VecDeque::new(), is_served: false, due: Duration::ZERO };
        Self { host, store, read, line: Arc::new(Mutex::new(line)) }
    }

    /// The value of a key, or why its read failed. A damaged row fails its own key alone.
    pub async fn look_up(&self, key: K) -> Result<Option<V>, StoreError> {
        let (tell, told) = oneshot::channel();
        let is_first = {
            let mut line = self.line();
            line.waiting.push_back((key, tell));
            !replace(&mut line.is_served, true)
        };
        if is_first {
            self.host.spawn("batcher", self.clone().serve());
        }
        told.await.unwrap_or_else(|_| Err(StoreError::Unavailable("the read came to nothing".into())))
    }

    /// Waits for the next turn, and begins reads for all who have come until then.
    async fn serve(self) {
        let early = self.line().due.saturating_sub(self.host.monotonic() + APART * BURST);
        if !early.is_zero() {
            self.host.sleep(early).await;
        }
        let mut waiting = {
            let mut line = self.line();
            (line.due, line.is_served) = (line.due.max(self.host.monotonic()) + APART, false);
            std::mem::take(&mut line.waiting)
        };
        while !waiting.is_empty() {
            let (keys, waiters) = waiting.drain(..waiting.len().min(BATCH_MAX)).unzip();
            self.host.spawn("batched read", self.clone().answer(keys, waiters));
        }
    }

    /// Who asked may be gone, and is then told nothing.
    async fn answer(self, keys: Vec<K>, waiters: Vec<Waiter<V>>) {
        match (self.read)(&*self.store, keys.clone()).await {
            Ok(found) => {
                waiters.into_iter().zip(found).for_each(|(waiter, value)| _ = waiter.send(Ok(value)))
            }
            Err(StoreError::Damaged(_)) if keys.len() > 1 => {
                for (key, waiter) in keys.into_iter().zip(waiters) {
                    let found = (self.read)(&*self.store, vec![key]).await;
                    let _ = waiter.send(found.map(|mut found| found.pop().flatten()));
                }
            }
            Err(error) => waiters.into_iter().for_each(|waiter| _ = waiter.send(Err(error.clone()))),
        }
    }

    fn line(&self) -> MutexGuard<'_, Line<K, V>> {
        self.line.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
