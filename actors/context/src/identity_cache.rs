//! Caches the rows of a token and its user, so that a series of calls reads them once.
//!
//! Owns: this node's entries and, for the user logs that it owns, the list of the other nodes that have an entry.
//! Promises: no entry is used later than [`IDENTITY_TTL`] after its read began. A change is acknowledged only after
//! this node, and every listed node that can be reached, has stopped using the user's entries.
//! May lose: invalidations, if a link or a node fails. The entries then expire.
//! Never does: make a lookup wait for another node, or send anything to all nodes.

use actors_channel::extensions;
use actors_channel::router::Router;
use actors_model::command::Operation;
use actors_store::LogId;
use actors_store::peer_codec::decode_log;
use bytes::Bytes;
use cluster::cache::{FastCache, Sweep, Swept};
use cluster::host::Host;
use cluster::node::NodeId;
use cluster::transport::link::Priority;
use cluster::transport::link::roles::{Role, Roles};
use cluster::transport::rpc::{LinkedPeer, Rpc, Service};
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use parking_lot::MutexGuard;
use prost::Message;
use proto::id::{ChannelId, UserId, WorkspaceId};
use proto::v1::event::Body;
use proto::v1::{IdentityAnswer, IdentityCall, IdentityStep, TokenRow, UserRow};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Lifetime of an entry, from the start of its read. The documented bound of 5 s leaves room for a slow clock.
pub const IDENTITY_TTL: Duration = Duration::from_secs(4);
/// Interval between sweeps of the tokens' users. Each is remembered for one to two intervals after its last read.
const BEARER_INTERVAL: Duration = Duration::from_secs(300);
/// Maximum size of each table.
const ENTRIES_MAX: usize = 65_536;
/// The RPC service number.
const IDENTITY_SERVICE: u32 = 150;

struct Entry {
    rows: (TokenRow, UserRow),
    /// The user's log.
    log: LogId,
    read_at: Duration,
    /// The owner of that log, which lists this node, and the epoch of its claim.
    owner: (NodeId, u64),
}

/// A value for each token hash.
struct ByToken<V>(FastCache<String, V>);

impl<V> Default for ByToken<V> {
    fn default() -> Self {
        Self(FastCache::new(ENTRIES_MAX))
    }
}

/// The user of each token, and whether it was read in this interval. It grants nothing.
type Bearers = ByToken<(WorkspaceId, UserId, bool)>;

impl Sweep for Bearers {
    fn sweep(&mut self, _: Duration) -> bool {
        self.0.retain(|_, (.., is_used)| std::mem::take(is_used));
        !self.0.is_empty()
    }
}

/// All times are monotonic. Nothing here matters for longer than [`IDENTITY_TTL`]. Only `entries` may be evicted
/// sooner, because the other tables invalidate them.
#[derive(Default)]
struct Tables {
    entries: ByToken<Arc<Entry>>,
    /// When each user last changed.
    changed: BTreeMap<LogId, Duration>,
    /// When a change last found that table full. It counts as a change of every user.
    overflowed: Option<Duration>,
    /// When each workspace was last reported to be in another region. It counts as a change of all its users.
    left: BTreeMap<WorkspaceId, Duration>,
    /// When the link to each node was lost, and perhaps an invalidation with it.
    unlinked: BTreeMap<NodeId, Duration>,
    /// The nodes that cache each user, and when they registered.
    holders: BTreeMap<LogId, BTreeMap<NodeId, Duration>>,
}

impl Tables {
    fn changed_at(&self, log: &LogId) -> Option<Duration> {
        self.changed.get(log).max(self.left.get(&log.workspace)).copied().max(self.overflowed)
    }
}

impl Sweep for Tables {
    fn sweep(&mut self, now: Duration) -> bool {
        self.entries.0.retain(|_, entry| is_recent(entry.read_at, now));
        self.changed.retain(|_, at| is_recent(*at, now));
        self.left.retain(|_, at| is_recent(*at, now));
        self.unlinked.retain(|_, at| is_recent(*at, now));
        self.holders.retain(|_, nodes| {
            nodes.retain(|_, at| is_recent(*at, now));
            !nodes.is_empty()
        });
        self.entries.0.len() + self.changed.len() + self.left.len() + self.holders.len() > 0
    }
}

fn is_recent(at: Duration, now: Duration) -> bool {
    now < at + IDENTITY_TTL
}

struct Shared {
    host: Host,
    rpc: Option<Rpc>,
    tables: Arc<Swept<Tables>>,
    bearers: Arc<Swept<Bearers>>,
}

/// A node's cache of tokens and users. Cheap to clone.
#[derive(Clone)]
pub struct IdentityCache {
    shared: Arc<Shared>,
    router: Router,
}

impl IdentityCache {
    /// Gives a node its cache. A standalone node has no `rpc`.
    pub fn install(router: &Router, rpc: Option<&Rpc>) {
        let shared = Arc::new(Shared {
            host: router.host().clone(),
            rpc: rpc.cloned(),
            tables: Arc::default(),
            bearers: Arc::default(),
        });
        router.extensions().register(extensions::Service::IdentityCache, shared.clone());
        let cache = Self { shared: shared.clone(), router: router.clone() };
        router.on_home_change(move |workspace, standing| {
            if standing.is_elsewhere() {
                cache.tables_to_extend().left.insert(workspace.clone(), cache.now());
            }
        });
        if let Some(rpc) = rpc {
            let service = Arc::new(Self { shared, router: router.clone() });
            rpc.traffic().classify(&[IDENTITY_SERVICE], "identities");
            rpc.register(IDENTITY_SERVICE, Roles::of(&[Role::Gateway, Role::Channels]), service);
        }
    }

    /// Returns the node's cache, if it has one.
    pub fn of(router: &Router) -> Option<Self> {
        Some(Self { shared: router.extensions().get()?, router: router.clone() })
    }

    /// Returns the rows for a token hash, unless they must be read again.
    pub fn find(&self, hash: &str) -> Option<(TokenRow, UserRow)> {
        let entry =
            self.valid_entry(hash).filter(|entry| self.owner(&entry.log).as_ref() == Some(&entry.owner));
        match entry {
            Some(_) => metrics::counter!("waggle_identity_lookups_total", "source" => "cache").increment(1),
            None => metrics::counter!("waggle_identity_lookups_total", "source" => "store").increment(1),
        }
        entry.map(|entry| entry.rows.clone())
    }

    /// Returns the user of a token that was valid in the last minutes, unless the user has just changed.
    pub fn bearer(&self, hash: &str) -> Option<(WorkspaceId, UserId)> {
        let (workspace, user, _) = self.shared.bearers.lock().0.peek(hash)?.clone();
        let changed = self.shared.tables.lock().changed_at(&LogId::of_user(&workspace, &user));
        changed.is_none_or(|at| !is_recent(at, self.now())).then_some((workspace, user))
    }

    fn remember_bearer(&self, hash: &str, log: &LogId) {
        let ChannelId::User(user) = &log.channel else { return };
        self.shared.bearers.lock().0.insert(hash.to_owned(), (log.workspace.clone(), user.clone(), true));
        self.shared.bearers.keep_sweeping(&self.shared.host, "bearer expiry", BEARER_INTERVAL);
    }

    fn valid_entry(&self, hash: &str) -> Option<Arc<Entry>> {
        let tables = self.shared.tables.lock();
        let entry = tables.entries.0.peek(hash)?;
        let invalidated = tables.changed_at(&entry.log).max(tables.unlinked.get(&entry.owner.0).copied());
        (is_recent(entry.read_at, self.now()) && invalidated < Some(entry.read_at)).then(|| entry.clone())
    }

    /// Caches rows whose read began at the monotonic time `read_at`, once the owner of the user's `log` agrees.
    pub fn offer(&self, hash: String, log: LogId, rows: (TokenRow, UserRow), read_at: Duration) {
        self.remember_bearer(&hash, &log);
        let Some(owner) = self.owner(&log) else { return };
        let entry = Arc::new(Entry { rows, log, read_at, owner });
        if self.owns(&entry.log) {
            return self.insert(hash, entry);
        }
        let cache = self.clone();
        self.shared.host.spawn("identity registration", async move {
            if cache.ask(&entry.owner.0, IdentityStep::Register, &entry.log).await {
                cache.insert(hash, entry);
            }
        });
    }

    fn insert(&self, hash: String, entry: Arc<Entry>) {
        self.tables_to_extend().entries.0.insert(hash, entry);
    }

    /// Invalidates a user's entries here, at the owner of the user's log, and at the nodes that the owner lists.
    pub(crate) async fn invalidate(&self, log: &LogId) {
        self.invalidate_holders(log).await;
        if let Some((owner, _)) = self.owner(log)
            && !self.owns(log)
        {
            self.ask(&owner, IdentityStep::Changed, log).await;
        }
    }

    async fn invalidate_holders(&self, log: &LogId) {
        // From here on no node can register. The list stays, because a concurrent change must wait for it too.
        self.record_change(log);
        let holders = self.shared.tables.lock().holders.get(log).cloned().unwrap_or_default();
        let mut calls = Vec::new();
        for (node, at) in &holders {
            if is_recent(*at, self.now()) {
                calls.push(self.ask(node, IdentityStep::Invalidate, log));
            }
        }
        join_all(calls).await;
    }

    fn record_change(&self, log: &LogId) {
        let mut tables = self.tables_to_extend();
        if tables.changed.len() < ENTRIES_MAX {
            tables.changed.insert(log.clone(), self.now());
        } else {
            tables.overflowed = Some(self.now());
        }
    }

    /// Lists a node as caching a user. Refuses after a recent change, which the node's read may have missed.
    fn register(&self, node: NodeId, log: LogId) -> bool {
        let mut tables = self.tables_to_extend();
        let now = self.now();
        if tables.holders.len() >= ENTRIES_MAX || tables.changed_at(&log).is_some_and(|at| is_recent(at, now))
        {
            return false;
        }
        tables.holders.entry(log).or_default().insert(node, now);
        true
    }

    /// Returns whether the node did the step. When the call times out, the entries that it concerns have expired.
    async fn ask(&self, node: &NodeId, step: IdentityStep, log: &LogId) -> bool {
        let Some(rpc) = &self.shared.rpc else { return false };
        let body = IdentityCall { step: step.into(), log: Some(log.into()) }.encode_to_vec();
        let answer = rpc.call(node, Priority::Urgent, IDENTITY_SERVICE, body.into(), IDENTITY_TTL).await;
        answer.is_ok_and(|answer| IdentityAnswer::decode(answer).is_ok_and(|answer| answer.done))
    }

    async fn serve(self, from: NodeId, body: Bytes) -> bool {
        let Ok(call) = IdentityCall::decode(body) else { return false };
        let (step, Ok(log)) = (call.step(), decode_log(call.log)) else { return false };
        match step {
            IdentityStep::Register => return self.owns(&log) && self.register(from, log),
            IdentityStep::Changed => self.invalidate_holders(&log).await,
            IdentityStep::Invalidate => self.record_change(&log),
            IdentityStep::Unknown => return false,
        }
        true
    }

    /// Locks the tables, and ensures that they are swept until they are empty.
    fn tables_to_extend(&self) -> MutexGuard<'_, Tables> {
        let tables = self.shared.tables.lock();
        self.shared.tables.keep_sweeping(&self.shared.host, "identity expiry", IDENTITY_TTL);
        tables
    }

    fn owner(&self, log: &LogId) -> Option<(NodeId, u64)> {
        let slot = Router::slot(log);
        self.router.table().now().owner(slot).map(|owner| (owner.node.id.clone(), owner.epoch))
    }

    fn owns(&self, log: &LogId) -> bool {
        self.router.is_local(Router::slot(log))
    }

    fn now(&self) -> Duration {
        self.shared.host.monotonic()
    }
}

impl Service for IdentityCache {
    fn call(&self, from: &NodeId, body: Bytes) -> BoxFuture<'static, Bytes> {
        let done = self.clone().serve(from.clone(), body);
        done.map(|done| Bytes::from(IdentityAnswer { done }.encode_to_vec())).boxed()
    }

    fn notice(&self, from: &NodeId, _: Bytes) {
        tracing::debug!(peer = %from, "the identity cache ignored a one-way message");
    }

    fn peer(&self, peer: &NodeId, up: Option<LinkedPeer>) {
        if up.is_none() {
            self.shared.tables.lock().unlinked.insert(peer.clone(), self.now());
        }
    }
}

/// Returns the log of the user whose row or token an operation on `log` may change.
pub(crate) fn changed_user(log: &LogId, operation: &Operation) -> Option<LogId> {
    match operation {
        Operation::RevokeToken { .. } => Some(log.clone()),
        Operation::ChangeUser { user, .. } => Some(LogId::of_user(&log.workspace, user)),
        Operation::Import { what, .. } => {
            let Body::UserChanged(changed) = &**what else { return None };
            Some(LogId::of_user(&log.workspace, &UserId::parse(&changed.user).ok()?))
        }
        _ => None,
    }
}
