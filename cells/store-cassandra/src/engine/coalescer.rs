//! Lets equal concurrent reads share one query.
//!
//! A read never joins a query that was already sent, because that query may miss a write that was acknowledged before
//! the read began. It waits for the next query, which all reads that arrive meanwhile share.

use actors_store::{StoreError, StoreFuture};
use cluster::host::Host;
use cluster::planted;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::oneshot;

type Waiter<V> = oneshot::Sender<Result<V, StoreError>>;
/// The queries that have a task, each with the reads that wait for its next run.
type Waiting<K, V> = Arc<Mutex<BTreeMap<K, Vec<Waiter<V>>>>>;

pub struct Coalescer<K, V> {
    host: Host,
    waiting: Waiting<K, V>,
    send: Arc<dyn Fn(K) -> StoreFuture<V> + Send + Sync>,
}

/// Removes a query whose task has panicked or was cancelled, which fails its reads.
struct Abandon<K: Ord, V>(Option<(Waiting<K, V>, K)>);

impl<K: Ord, V> Drop for Abandon<K, V> {
    fn drop(&mut self) {
        if let Some((waiting, query)) = self.0.take() {
            waiting.lock().remove(&query);
        }
    }
}

impl<K: Ord + Clone + Send + Sync + 'static, V: Clone + Send + 'static> Coalescer<K, V> {
    pub fn new(host: Host, send: impl Fn(K) -> StoreFuture<V> + Send + Sync + 'static) -> Self {
        Self { host, waiting: Arc::default(), send: Arc::new(send) }
    }

    /// Returns the result of a query that is sent after this call.
    pub async fn read(&self, query: K) -> Result<V, StoreError> {
        let (waiter, result) = oneshot::channel();
        let has_task = {
            let mut waiting = self.waiting.lock();
            let has_task = waiting.contains_key(&query);
            waiting.entry(query.clone()).or_default().push(waiter);
            has_task
        };
        if !has_task {
            self.start(query);
        }
        result.await.unwrap_or_else(|_| Err(StoreError::Unavailable("the read was interrupted".into())))
    }

    /// Starts a task that runs a query for as long as reads wait for it.
    fn start(&self, query: K) {
        let (waiting, send) = (self.waiting.clone(), self.send.clone());
        let abandon = Abandon(Some((waiting.clone(), query.clone())));
        self.host.spawn("database read", async move {
            let mut abandon = abandon;
            while let Some(mut waiters) = take_waiters(&waiting, &query) {
                metrics::counter!("waggle_cassandra_coalesced_reads_total")
                    .increment(waiters.len() as u64 - 1);
                let result = send(query.clone()).await;
                planted!(ReadJoinsSentQuery).then(|| waiters.extend(take_late(&waiting, &query)));
                waiters.into_iter().for_each(|waiter| drop(waiter.send(result.clone())));
            }
            abandon.0.take();
        });
    }
}

/// Takes the reads that arrived while a query was running. Only an injected bug does this.
fn take_late<K: Ord, V>(waiting: &Waiting<K, V>, query: &K) -> Vec<Waiter<V>> {
    waiting.lock().get_mut(query).map(std::mem::take).unwrap_or_default()
}

/// Takes the reads that wait for a query. Removes the query if there are none.
fn take_waiters<K: Ord, V>(waiting: &Waiting<K, V>, query: &K) -> Option<Vec<Waiter<V>>> {
    let mut waiting = waiting.lock();
    let waiters = waiting.get_mut(query).map(std::mem::take).filter(|waiters| !waiters.is_empty());
    if waiters.is_none() {
        waiting.remove(query);
    }
    waiters
}
