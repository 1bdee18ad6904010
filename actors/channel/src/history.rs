//! Serves a conversation's newest messages from the memory of its owner.
//!
//! Owns: a window of messages for each conversation of this node that was read recently.
//! Promises: a page reflects every append that completed before the read began. The reader names the log's stored
//! tail, so this holds even if the node is no longer the owner.
//! May lose: everything; the reader then uses the store.
//! Never does: check access, or activate a channel.

mod window;

use crate::channel::load;
use crate::extensions;
use crate::home;
use crate::router::Router;
use actors_store::peer_codec::decode_log;
use actors_store::{Append, LogId, MessageRange, READ_ROWS_MAX, Store, StoreError, message_pages};
use bytes::Bytes;
use cluster::cache::{FastCache, Sweep, Swept};
use cluster::host::Host;
use cluster::memory::Share;
use cluster::node::NodeId;
use cluster::transport::link::Priority;
use cluster::transport::link::roles::{Role, Roles};
use cluster::transport::rpc::{Rpc, Service};
use futures::FutureExt;
use futures::future::BoxFuture;
use prost::Message;
use proto::id::WorkspaceId;
use proto::ts::Micros;
use proto::v1::{HistoryCall, HistoryPage, MessageRow};
use std::sync::Arc;
use std::time::Duration;
use window::Window;

/// The RPC service number.
const HISTORY_SERVICE: u32 = 151;
/// A reader waits this long for the owner, and then uses the store.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);
/// Maximum size of all windows of a node without a memory budget, in bytes.
const BYTES_MAX: usize = 128 * 1024 * 1024;
/// A window is dropped by the second sweep after its creation, however often it is read.
const SWEEP_INTERVAL: Duration = Duration::from_secs(60);

struct Windows {
    by_log: FastCache<LogId, Window>,
    /// The id of the newest window, now and at the last sweep.
    newest: u64,
    newest_at_sweep: u64,
}

impl Default for Windows {
    fn default() -> Self {
        Self { by_log: FastCache::weighted(BYTES_MAX, Window::bytes), newest: 0, newest_at_sweep: 0 }
    }
}

impl Windows {
    /// Gives a log an empty window, and returns its id.
    fn reset(&mut self, log: &LogId, epoch: u64, tail: u64) -> u64 {
        self.newest += 1;
        self.by_log.insert(log.clone(), Window::new(self.newest, epoch, tail));
        self.newest
    }
}

impl Sweep for Windows {
    fn sweep(&mut self, _: Duration) -> bool {
        let expired = std::mem::replace(&mut self.newest_at_sweep, self.newest);
        self.by_log.retain(|_, window| window.id > expired);
        metrics::gauge!("waggle_history_cache_bytes").set(self.by_log.weight() as f64);
        !self.by_log.is_empty()
    }
}

/// A node's cache of recent messages. Cheap to clone.
#[derive(Clone, Default)]
pub struct HistoryCache {
    windows: Arc<Swept<Windows>>,
    rpc: Option<Rpc>,
}

impl HistoryCache {
    /// Gives a node its cache. A standalone node has no `rpc`.
    pub fn install(router: &Router, store: &Arc<dyn Store>, rpc: Option<&Rpc>) {
        let cache = Self { windows: Arc::default(), rpc: rpc.cloned() };
        if let Some(bytes_max) = router.host().memory().limit(Share::History) {
            cache.windows.lock().by_log = FastCache::weighted(bytes_max, Window::bytes);
        }
        router.extensions().register(extensions::Service::HistoryCache, cache);
        if let Some(rpc) = rpc {
            let service = Arc::new(HistoryService { router: router.clone(), store: store.clone() });
            rpc.traffic().classify(&[HISTORY_SERVICE], "views");
            rpc.register(HISTORY_SERVICE, Roles::of(&[Role::Gateway, Role::Channels]), service);
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.windows.lock().by_log.weight()
    }

    /// Updates the log's window, if it has one, with a durable append.
    pub(crate) fn record(&self, append: &Append) {
        let mut windows = self.windows.lock();
        if windows.by_log.update(&append.log, |window| window.apply(append)) == Some(false) {
            let tail = append.tail + append.events.len() as u64;
            windows.reset(&append.log, home::slot_epoch(append.epoch), tail);
        }
    }

    /// Drops a workspace's windows.
    pub(crate) fn forget(&self, workspace: &WorkspaceId) {
        self.windows.lock().by_log.retain(|log, _| log.workspace != *workspace);
    }

    /// Returns the encoded rows of a page, or else the id of the window that a store read may fill.
    fn look_up(&self, host: &Host, query: &Query, epoch: u64) -> Result<Vec<Bytes>, u64> {
        let mut windows = self.windows.lock();
        self.windows.keep_sweeping(host, "history expiry", SWEEP_INTERVAL);
        match windows.by_log.get(&query.log).filter(|window| window.is_current(epoch, query.tail)) {
            Some(window) => window.page(query.range).ok_or(window.id),
            None => Err(windows.reset(&query.log, epoch, query.tail)),
        }
    }

    fn fill(&self, query: &Query, id: u64, rows: &[MessageRow]) {
        self.windows.lock().by_log.update(&query.log, |window| {
            if window.id == id {
                window.fill(query.range, rows);
            }
        });
    }

    /// Outside the home region, reading the tail first would add a long round trip.
    fn is_far_from_owners(&self) -> bool {
        self.rpc.as_ref().is_some_and(|rpc| rpc.regions().map().settings().location().is_remote)
    }
}

/// A request for a range without an upper bound, as of `tail` or later.
struct Query {
    log: LogId,
    tail: u64,
    range: MessageRange,
}

impl Query {
    fn encode(&self) -> Bytes {
        let MessageRange { from_us, newest_first, limit, .. } = self.range;
        let log = Some((&self.log).into());
        HistoryCall { log, tail: self.tail, from_us, newest_first, limit: limit as u32 }
            .encode_to_vec()
            .into()
    }

    fn decode(body: Bytes) -> Option<Self> {
        let HistoryCall { log, tail, from_us, newest_first, limit } = HistoryCall::decode(body).ok()?;
        let limit = (limit as usize).clamp(1, READ_ROWS_MAX);
        let range = MessageRange { from_us, to_us: Micros::MAX, newest_first, limit };
        Some(Self { log: decode_log(log).ok()?, tail, range })
    }
}

impl Router {
    /// Returns this node's cache of recent messages.
    pub(crate) fn history(&self) -> HistoryCache {
        self.extensions().get().unwrap_or_default()
    }

    /// Like [`message_pages::read`] for a timeline, but asks the owner for a range that has no upper bound.
    pub async fn read_history(
        &self,
        store: &dyn Store,
        log: &LogId,
        range: MessageRange,
    ) -> Result<(Vec<MessageRow>, Option<Micros>), StoreError> {
        let tail = self.history_tail(store, log, range).await?;
        self.read_history_at(store, log, range, tail).await
    }

    /// Reads the log's stored tail if the owner may serve the range.
    pub async fn history_tail(
        &self,
        store: &dyn Store,
        log: &LogId,
        range: MessageRange,
    ) -> Result<Option<u64>, StoreError> {
        if range.to_us != Micros::MAX || self.history().is_far_from_owners() {
            return Ok(None);
        }
        match load::tail(store, log).await {
            // The messages may still be readable.
            Err(StoreError::Damaged(_)) => Ok(None),
            tail => tail.map(Some),
        }
    }

    /// Like [`Self::read_history`], for a caller that has the result of [`Self::history_tail`].
    #[cluster::boxed]
    pub async fn read_history_at(
        &self,
        store: &dyn Store,
        log: &LogId,
        range: MessageRange,
        tail: Option<u64>,
    ) -> Result<(Vec<MessageRow>, Option<Micros>), StoreError> {
        if let Some(tail) = tail {
            let range = message_pages::with_next(range);
            if let Some(rows) = self.page_of_owner(store, &Query { log: log.clone(), tail, range }).await? {
                return Ok(message_pages::split_next(rows, range));
            }
        }
        count_page("store");
        message_pages::read(store, log, 0, range).await
    }

    /// Returns `None` if the owner is unknown, unreachable or slow, or is of a release without the cache.
    async fn page_of_owner(
        &self,
        store: &dyn Store,
        query: &Query,
    ) -> Result<Option<Vec<MessageRow>>, StoreError> {
        let slot = Self::slot(&query.log);
        let owner = self.table().now().owner(slot).map(|owner| owner.node.id.clone());
        let remote = if self.is_local(slot) { None } else { self.history().rpc.zip(owner) };
        let Some((rpc, owner)) = remote else {
            return self.local_page(store, query).await;
        };
        let answer =
            rpc.call(&owner, Priority::Normal, HISTORY_SERVICE, query.encode(), RESPONSE_TIMEOUT).await;
        let page = answer.ok().and_then(|answer| HistoryPage::decode(answer).ok());
        Ok(page.filter(|page| page.served).map(|page| page.rows))
    }

    /// Returns `None` unless this node owns the log.
    async fn local_page(
        &self,
        store: &dyn Store,
        query: &Query,
    ) -> Result<Option<Vec<MessageRow>>, StoreError> {
        let slot = Self::slot(&query.log);
        let cache = self.history();
        let epoch = self.table().now().owner(slot).map(|owner| owner.epoch);
        let Some(epoch) = epoch else { return Ok(None) };
        if !self.is_local(slot) {
            return Ok(None);
        }

        match cache.look_up(self.host(), query, epoch) {
            Ok(rows) => {
                count_page("cache");
                let decode = |row: Bytes| MessageRow::decode(row).expect("the cache encoded this row");
                Ok(Some(rows.into_iter().map(decode).collect()))
            }
            Err(id) => {
                count_page("fill");
                let rows = store.message_page(&query.log, 0, query.range).await?;
                cache.fill(query, id, &rows);
                Ok(Some(rows))
            }
        }
    }
}

fn count_page(source: &'static str) {
    metrics::counter!("waggle_history_pages_total", "source" => source).increment(1);
}

struct HistoryService {
    router: Router,
    store: Arc<dyn Store>,
}

impl Service for HistoryService {
    fn call(&self, _: &NodeId, body: Bytes) -> BoxFuture<'static, Bytes> {
        let router = self.router.clone();
        let store = self.store.clone();
        async move {
            // After an error the caller reads the store itself, and reports its own result.
            let rows = match Query::decode(body) {
                Some(query) => router.local_page(&*store, &query).await.ok().flatten(),
                None => None,
            };
            Bytes::from(
                HistoryPage { served: rows.is_some(), rows: rows.unwrap_or_default() }.encode_to_vec(),
            )
        }
        .boxed()
    }

    fn notice(&self, from: &NodeId, _: Bytes) {
        tracing::debug!(peer = %from, "the history service ignored a one-way message");
    }
}
