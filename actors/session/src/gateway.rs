//! A node's gateway: admits sessions and assigns them to shards.
//!
//! Owns: the session count and the assignment of sessions to shards.
//! Promises: the limits on sessions, in all and per user, are never exceeded; every session's start and end is counted.
//! May lose: nothing. Sessions hold their own state.
//! Never does: open a socket.

use crate::admission::Admission;
use crate::disconnects::Disconnects;
use crate::mark_tick::MarkTick;
use crate::relocation::{Connection, Registration, Relocations};
use crate::shard::{GoAway, ShardMessage};
use crate::shard_loads::ShardLoads;
use crate::watches::PresenceWatches;
use crate::write_behind::WriteBehind;
use actors_channel::mailbox_limiter::{MailboxLimiter, Permit};
use actors_context::Context;
use actors_context::dormancy::{Awake, Dormancy};
use actors_model::login::Login;
use actors_store::journal::Journal;
use actors_store::{StoreError, key_hash};
use parking_lot::Mutex;
use proto::id::WorkspaceId;
use proto::refusal::Refusal;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{Notify, mpsc};

/// A node admits this many sessions even if its memory is full.
const FULL_MEMORY_SESSIONS_MIN: usize = 100;

/// Interval at which connections that no shard notifies check whether the gateway is draining.
const DRAIN_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The permit for one session. Dropping it releases the capacity.
pub struct SessionPermit {
    gateway: Gateway,
    number: usize,
    _permit: Permit,
    /// Whether the session stays on this node when its workspace's home moves.
    is_pinned: bool,
    /// Whether a client has signed in on this session.
    has_client: bool,
    _registration: Option<Registration>,
    _awake: Option<Awake>,
    /// The key under which the session counts towards its user's limit.
    user: Option<u64>,
}

impl SessionPermit {
    /// Marks the session as part of this node's own work. It stays here when its workspace's home moves.
    pub fn pinned(mut self) -> Self {
        self.is_pinned = true;
        self
    }
    /// Returns whether the session is part of this node's own work.
    pub(crate) fn is_pinned(&self) -> bool {
        self.is_pinned
    }
    /// Counts the session towards its user's limit. Returns false if the user has reached it.
    pub(crate) fn count_for(&mut self, login: &Login) -> bool {
        let max = self.context().config.sessions_per_user_max;
        if self.is_pinned || max == 0 {
            return true;
        }
        let user = key_hash(login.workspace.as_str(), login.user.as_str()) as u64;
        let mut users = self.gateway.0.users.lock();
        let count = users.entry(user).or_default();
        if *count < max {
            *count += 1;
            self.user = Some(user);
        }
        self.user.is_some()
    }
    /// Makes a client's connection move with its workspace's home cell, and keep the workspace awake.
    pub(crate) fn follow_home(&mut self, workspace: &WorkspaceId, connection: Connection) {
        if !self.is_pinned {
            self.has_client = true;
            let GatewayInner { relocations, context, .. } = &*self.gateway.0;
            self._registration = relocations.register(context, workspace, connection);
            self._awake = Some(Dormancy::of(context).keep_awake(workspace));
        }
    }
    /// Returns the signal for a connection that is not a session. It is notified once, when the client should
    /// reconnect because its workspace's home has moved or this gateway is drained.
    pub fn watch_home(&mut self, workspace: &WorkspaceId) -> Arc<Notify> {
        let moved = Arc::new(Notify::new());
        self.follow_home(workspace, Connection::Other(moved.clone()));
        moved
    }
    /// Returns the shard on which the session must run.
    pub fn shard(&self) -> usize {
        self.number
    }
    /// Returns the mailbox of the session's shard.
    pub(crate) fn shard_mailbox(&self) -> &mpsc::Sender<ShardMessage> {
        &self.gateway.0.shards[self.number]
    }
    /// Returns the context that all sessions share.
    pub fn context(&self) -> &Context {
        &self.gateway.0.context
    }
    /// Returns the gateway that issued this permit.
    pub fn gateway(&self) -> &Gateway {
        &self.gateway
    }
    /// Returns the node's presence subscriptions.
    pub(crate) fn watches(&self) -> &PresenceWatches {
        &self.gateway.0.watches
    }
    pub(crate) fn mark_tick(&self) -> &MarkTick {
        &self.gateway.0.mark_tick
    }
    /// Returns the node's name.
    pub fn node(&self) -> &str {
        &self.gateway.0.node
    }
    /// Returns the node's incarnation (boot id).
    pub(crate) fn boot(&self) -> u64 {
        self.gateway.0.boot
    }
}

impl Drop for SessionPermit {
    fn drop(&mut self) {
        self.gateway.0.shard_loads.remove_session(self.number);
        self.gateway.0.active.decrement(1.0);
        if let Some(user) = self.user {
            let mut users = self.gateway.0.users.lock();
            match users.get_mut(&user) {
                Some(count @ 2..) => *count -= 1,
                _ => _ = users.remove(&user),
            }
        }
        if self.has_client {
            let is_moved = self._registration.as_ref().is_some_and(Registration::is_departing);
            self.gateway.0.disconnects.record(self.context(), is_moved || self.gateway.is_draining());
        }
    }
}

struct GatewayInner {
    context: Context,
    shards: Vec<mpsc::Sender<ShardMessage>>,
    watches: PresenceWatches,
    node: Arc<str>,
    boot: u64,
    limiter: MailboxLimiter,
    /// The number of sessions after the last admission for which the node had memory.
    sessions_with_memory: AtomicUsize,
    /// The number of sessions of each connected user, by a hash of the workspace and the user.
    users: Mutex<BTreeMap<u64, usize>>,
    admission: Admission,
    mark_tick: MarkTick,
    write_behind: OnceLock<WriteBehind>,
    active: metrics::Gauge,
    shard_loads: ShardLoads,
    closed: AtomicBool,
    suspended: AtomicBool,
    relocations: Relocations,
    disconnects: Disconnects,
}

/// Issues session permits. Cheap to clone.
#[derive(Clone)]
pub struct Gateway(Arc<GatewayInner>);

impl Gateway {
    /// Creates a gateway over these shards.
    pub fn new(
        context: Context,
        shards: Vec<mpsc::Sender<ShardMessage>>,
        watches: PresenceWatches,
        node: &str,
        boot: u64,
    ) -> Self {
        let limiter = MailboxLimiter::new(context.config.sessions_max);
        let region = "0";
        let gateway = node.to_owned();
        let active = metrics::gauge!("ws_connections_active", "region" => region, "gateway_id" => gateway);
        let node = node.into();

        crate::write_behind::other_region::serve(&context);
        Self(Arc::new(GatewayInner {
            admission: Admission::new(&context, shards.len()),
            shard_loads: ShardLoads::new(shards.len(), context.host.shard_sessions_min()),
            mark_tick: MarkTick::new(context.host.clone()),
            relocations: Relocations::following_homes(&context),
            context,
            shards,
            watches,
            node,
            boot,
            limiter,
            sessions_with_memory: AtomicUsize::new(0),
            users: Mutex::default(),
            write_behind: OnceLock::new(),
            active,
            closed: Default::default(),
            suspended: Default::default(),
            disconnects: Disconnects::default(),
        }))
    }
    /// Returns the context that all sessions share.
    pub fn context(&self) -> &Context {
        &self.0.context
    }
    /// Enables write-behind on this journal, and appends the posts that it holds. Call it once, before admitting
    /// sessions.
    #[cluster::boxed]
    pub async fn open_journal(&self, journal: Arc<dyn Journal>) -> Result<(), StoreError> {
        let queues = WriteBehind::start(self.0.context.clone(), journal).await?;
        assert!(self.0.write_behind.set(queues).is_ok(), "a gateway has only one journal");
        Ok(())
    }
    /// Returns the write-behind queues, if this gateway has a journal.
    pub fn write_behind(&self) -> Option<&WriteBehind> {
        self.0.write_behind.get()
    }
    /// Returns the subscription budget and the storm breaker.
    pub fn admission(&self) -> &Admission {
        &self.0.admission
    }
    /// Issues a permit for one session, and chooses its shard.
    pub fn try_admit(&self) -> Result<SessionPermit, Refusal> {
        if self.0.closed.load(Ordering::Acquire) {
            return Err(Refusal::Unavailable("the node is shutting down".into()));
        }
        if self.is_suspended() {
            return Err(Refusal::Unavailable("the node is partitioned from other nodes".into()));
        }

        // The permit comes first, because the memory check counts the new session.
        let permit = match self.0.limiter.try_acquire() {
            Some(permit) if self.has_memory_for_session() => permit,
            _ => {
                metrics::counter!("waggle_sessions_refused_total").increment(1);
                return Err(Refusal::Busy { retry_after_ms: 1000 });
            }
        };

        let number = self.0.shard_loads.add_session();
        self.0.active.increment(1.0);
        Ok(SessionPermit {
            gateway: self.clone(),
            number,
            _permit: permit,
            is_pinned: false,
            has_client: false,
            _registration: None,
            _awake: None,
            user: None,
        })
    }
    /// Returns whether the memory budget allows the newest session. A full node only replaces the sessions that have
    /// ended, because the allocator reuses their memory even if it does not return it.
    fn has_memory_for_session(&self) -> bool {
        if !self.context().host.memory().is_full() {
            self.0.sessions_with_memory.store(self.sessions(), Ordering::Relaxed);
            return true;
        }
        self.sessions() <= self.0.sessions_with_memory.load(Ordering::Relaxed).max(FULL_MEMORY_SESSIONS_MIN)
    }
    /// Returns whether the node is shutting down and admits no more sessions.
    pub fn is_closed(&self) -> bool {
        self.0.closed.load(Ordering::Acquire)
    }
    /// Returns the state of the connections that move to other gateways.
    pub fn relocations(&self) -> &Relocations {
        &self.0.relocations
    }
    /// Returns the count of the clients that this gateway has lost.
    pub fn disconnects(&self) -> &Disconnects {
        &self.0.disconnects
    }
    /// Returns the number of open sessions.
    pub fn sessions(&self) -> usize {
        self.0.limiter.in_use()
    }
    /// Makes every session revalidate its login before it continues. Called after a process pause.
    pub async fn resume_after_pause(&self) {
        self.notify_shards(|| ShardMessage::Thawed).await;
    }
    /// Stops admitting sessions for good and drains the open ones, each at its own time.
    pub async fn drain(&self, leave: &GoAway) {
        self.0.closed.store(true, Ordering::Release);
        self.notify_shards(|| ShardMessage::GoAway(leave.clone())).await;
    }
    /// Like [`Self::drain`], but only until [`Self::unsuspend`] is called.
    pub async fn suspend(&self, leave: &GoAway) {
        self.0.suspended.store(true, Ordering::Release);
        self.notify_shards(|| ShardMessage::GoAway(leave.clone())).await;
    }
    /// Ends the temporary drain for this reason. Sessions are admitted again unless the node is shutting down.
    pub async fn unsuspend(&self, reason: &'static str) {
        self.notify_shards(|| ShardMessage::Welcome(reason)).await;
        self.0.suspended.store(false, Ordering::Release);
    }
    /// Returns whether the gateway is temporarily drained.
    pub fn is_suspended(&self) -> bool {
        self.0.suspended.load(Ordering::Acquire)
    }
    /// Returns whether the gateway is draining, permanently or temporarily.
    pub fn is_draining(&self) -> bool {
        self.is_closed() || self.is_suspended()
    }
    /// Waits until the gateway is draining.
    pub async fn wait_for_drain(&self) {
        while !self.is_draining() {
            self.0.context.host.sleep(DRAIN_POLL_INTERVAL).await;
        }
    }
    async fn notify_shards(&self, message: impl Fn() -> ShardMessage) {
        for shard in &self.0.shards {
            let _ = shard.send(message()).await; // a shard stops only when its node does
        }
    }
}
