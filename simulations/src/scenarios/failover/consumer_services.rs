//! A simulated search index and broker. Both are slow, have outages, and may apply a write that they report as failed.
//! The broker also loses events, and gives the same records to several members of a group at once.

use super::POLL_INTERVAL;
use super::fixture::FailoverCluster;
use crate::world::World;
use actors_channel::consumer::broker::{self, Broker, Delivery, Record};
use actors_channel::consumer::{Batch, ConsumerError, Scope, Sink, SinkFuture};
use actors_search::condition::Condition;
use actors_search::index::{Change, Hits, Index, Request};
use actors_search::memory::MemoryIndex;
use actors_search::service::Search;
use actors_store::LogId;
use actors_store::identity::{self, StoreIdentity};
use cluster::host::{Entropy, Host};
use cluster::ownership::slots::Slot;
use futures::FutureExt;
use parking_lot::Mutex;
use proto::id::WorkspaceId;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// Maximum delay of a request, and of its response.
const DELAY_MS_MAX: u64 = 40;
/// Maximum number of records in one delivery.
const RECORDS_MAX: usize = 50;
/// The position that the logs had reached in the history that a restore has discarded.
const LOST_SEQ: u64 = 20;

#[derive(Default)]
struct State {
    index_down_until: Duration,
    broker_down_until: Duration,
    /// The indexes by node. A shared one is that of node 0.
    indexes: BTreeMap<usize, Arc<MemoryIndex>>,
    topic: Vec<Record>,
    published: BTreeMap<LogId, u64>,
    published_slots: BTreeMap<Slot, u64>,
    /// Each group's committed position in the topic.
    positions: BTreeMap<String, usize>,
    /// The number of times that a member has joined a group.
    joins: u64,
}

/// The services of one run. Cheap to clone.
#[derive(Clone)]
pub(super) struct Services {
    world: World,
    rng: Entropy,
    is_shared: bool,
    has_broker: bool,
    /// The store's identity, if the nodes check the index against it.
    identity: Option<StoreIdentity>,
    state: Arc<Mutex<State>>,
}

/// The services as one incarnation of a node uses them.
#[derive(Clone)]
struct Client {
    services: Services,
    host: Host,
    node: usize,
    index: Arc<MemoryIndex>,
}

impl Services {
    pub(super) fn new(world: &World, identity: Option<StoreIdentity>) -> Self {
        let rng = world.entropy("services");
        let is_shared = rng.chance(1, 2);
        let has_broker = rng.chance(1, 2);
        Self { world: world.clone(), rng, is_shared, has_broker, identity, state: Arc::default() }
    }

    /// Starts an outage of the index, the broker or both.
    pub(super) fn fail_for(&self, index: Option<Duration>, broker: Option<Duration>) {
        let mut state = self.state.lock();
        let now = self.world.now();
        state.index_down_until = now + index.unwrap_or_default();
        state.broker_down_until = now + broker.unwrap_or_default();
    }

    pub(super) fn indexes(&self) -> BTreeMap<usize, Arc<MemoryIndex>> {
        self.state.lock().indexes.clone()
    }

    /// Creates the nodes' indexes as a later history of the store has left them: with another mark, or none from an
    /// earlier build, and with cursors that the logs will pass.
    pub(super) async fn fill_from_later_history(&self, fixture: &FailoverCluster) {
        let mark = if self.rng.chance(1, 2) { 0 } else { StoreIdentity::new(0, false).id };
        for node in 0..if self.is_shared { 1 } else { fixture.node_count() } {
            let index = Arc::new(MemoryIndex::new(self.is_shared));
            let cursors = fixture.logs().iter().map(|log| (log.clone(), 0, LOST_SEQ)).collect::<Vec<_>>();
            let cursors = cursors.into_iter().chain([(identity::log_id(), 0, mark)]).collect();
            index.apply(Vec::new(), cursors).await.expect("an index in memory does not fail");
            self.state.lock().indexes.insert(node, index);
        }
    }

    /// Connects every incarnation of a node. An index on the node survives its crashes.
    pub(super) async fn keep_connected(&self, fixture: &FailoverCluster, number: usize) {
        let key = if self.is_shared { 0 } else { number };
        let new = Arc::new(MemoryIndex::new(self.is_shared));
        let index = self.state.lock().indexes.entry(key).or_insert(new).clone();
        loop {
            if let Some((_, node)) = fixture.node(number)
                && Search::of(&node.context).indexing().is_none()
            {
                let context = &node.context;
                let index = index.clone();
                let client = Arc::new(Client {
                    services: self.clone(),
                    host: context.host.clone(),
                    node: number,
                    index,
                });
                if self.has_broker {
                    broker::connect(&context.router, context.store.clone(), client.clone(), client.clone());
                }
                self.identity.into_iter().for_each(|identity| context.router.extensions().insert(identity));
                node.start_search(Some(client));
            }
            self.world.sleep(POLL_INTERVAL).await;
        }
    }
}

impl Client {
    /// Runs a request with delays. An outage loses either the request or its response.
    fn call<'a, T: Send + 'a>(
        &'a self,
        down_until: fn(&State) -> Duration,
        request: impl FnOnce() -> SinkFuture<'a, T> + Send + 'a,
    ) -> SinkFuture<'a, T> {
        let Services { world, rng, state, .. } = &self.services;
        let travel = move || async move {
            self.host.sleep(Duration::from_millis(rng.below(DELAY_MS_MAX))).await;
            if world.now() < down_until(&state.lock()) && rng.chance(3, 4) {
                world.count("consumers.failed_requests", 1);
                return Err(ConsumerError("the service is down".into()));
            }
            Ok(())
        };
        async move {
            travel().await?;
            let response = request().await;
            travel().await.and(response)
        }
        .boxed()
    }

    fn on_index<'a, T: Send + 'a>(
        &'a self,
        request: impl FnOnce() -> SinkFuture<'a, T> + Send + 'a,
    ) -> SinkFuture<'a, T> {
        self.call(|state| state.index_down_until, request)
    }

    fn on_broker<'a, T: Send + 'a>(
        &'a self,
        request: impl FnOnce(&mut State) -> T + Send + 'a,
    ) -> SinkFuture<'a, T> {
        let request = move || std::future::ready(Ok(request(&mut self.services.state.lock()))).boxed();
        self.call(|state| state.broker_down_until, request)
    }

    async fn read(self, group: String, deliveries: mpsc::Sender<Delivery>) {
        let mut known_joins = 0;
        loop {
            self.host.sleep(POLL_INTERVAL).await;
            let fetch = |state: &mut State| {
                let position = state.positions.get(&group).copied().unwrap_or_default();
                let records: Vec<_> = state.topic[position..].iter().take(RECORDS_MAX).cloned().collect();
                (position + records.len(), records, state.joins)
            };
            let Ok((end, records, joins)) = self.on_broker(fetch).await else { continue };
            let is_reassigned = std::mem::replace(&mut known_joins, joins) != joins;
            if records.is_empty() && !is_reassigned {
                continue;
            }
            self.services.world.count("consumers.records", records.len() as u64);
            let has_more = records.len() == RECORDS_MAX;
            let (done, completed) = oneshot::channel();
            let delivery =
                Delivery { records, published_us: self.host.now_us(), is_reassigned, has_more, done };
            if deliveries.send(delivery).await.is_err() || completed.await.is_err() {
                return;
            }
            let _ = self.on_broker(|state| state.positions.insert(group.clone(), end)).await;
        }
    }
}

impl Index for Client {
    fn is_shared(&self) -> bool {
        self.services.is_shared
    }
    fn cursors(&self, logs: Vec<LogId>) -> SinkFuture<'_, Vec<u64>> {
        self.on_index(move || self.index.cursors(logs))
    }
    fn apply(&self, changes: Vec<Change>, cursors: Vec<(LogId, u64, u64)>) -> SinkFuture<'_, ()> {
        self.on_index(move || self.index.apply(changes, cursors))
    }
    fn remove(&self, workspace: WorkspaceId, condition: Condition) -> SinkFuture<'_, ()> {
        self.on_index(move || self.index.remove(workspace, condition))
    }
    fn search(&self, request: Request) -> SinkFuture<'_, Hits> {
        self.on_index(move || self.index.search(request))
    }
    fn clear(&self) -> SinkFuture<'_, ()> {
        self.on_index(move || self.index.clear())
    }
    fn count(&self) -> SinkFuture<'_, u64> {
        self.on_index(move || self.index.count())
    }
}

impl Sink for Client {
    fn slot_cursors(&self, slots: Vec<Slot>) -> SinkFuture<'_, Vec<u64>> {
        self.on_broker(move |state| {
            slots.iter().map(|slot| state.published_slots.get(slot).copied().unwrap_or_default()).collect()
        })
    }

    fn move_slot_cursors(&self, moves: Vec<(Slot, u64, u64)>) -> SinkFuture<'_, ()> {
        self.on_broker(move |state| {
            for (slot, from, to) in moves {
                let cursor = state.published_slots.entry(slot).or_default();
                *cursor = if *cursor == from { to } else { *cursor };
            }
        })
    }

    fn cursors(&self, logs: Vec<LogId>) -> SinkFuture<'_, Vec<u64>> {
        self.on_broker(move |state| {
            logs.iter().map(|log| state.published.get(log).copied().unwrap_or_default()).collect()
        })
    }

    fn deliver(&self, batches: Vec<Batch>) -> SinkFuture<'_, ()> {
        self.on_broker(move |state| {
            for batch in batches {
                state.published.insert(batch.log.clone(), batch.end());
                // A lost event is noticed only when a later one follows.
                let lost = usize::from(batch.events.len() > 1 && self.services.rng.chance(1, 8));
                for event in batch.events.into_iter().skip(lost) {
                    let event = self.services.rng.chance(29, 30).then_some(event);
                    state.topic.push(Record { log: batch.log.clone(), event });
                }
            }
        })
    }
}

impl Broker for Client {
    fn join(&self, purpose: &'static str, scope: Scope) -> mpsc::Receiver<Delivery> {
        let group = if scope == Scope::All { format!("{purpose}.{}", self.node) } else { purpose.to_owned() };
        let (deliveries, receiver) = mpsc::channel(1);
        self.services.state.lock().joins += 1;
        self.host.spawn("broker", self.clone().read(group, deliveries));
        receiver
    }
}
