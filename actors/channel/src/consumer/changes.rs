//! Notifies consumers of the logs that have changed, so that they need not poll the store.
//!
//! A lost notice delays its consumer until the next change or check, and loses no event.

use super::broker::Broker;
use super::fresh::is_post;
use super::unused_slots::BACKDATED_US;
use super::{Backlog, Scope};
use actors_store::{Append, LogId, audit_log};
use bytes::Bytes;
use cluster::host::Host;
use cluster::node::NodeId;
use cluster::ownership::slots::Slot;
use cluster::transport::link::Priority;
use cluster::transport::link::roles::{Role, Roles};
use cluster::transport::rpc::{LinkedPeer, Rpc, Service};
use futures::FutureExt;
use futures::future::{BoxFuture, ready, select};
use parking_lot::RwLock;
use prost::Message;
use proto::id::{ConversationId, WorkspaceId};
use proto::v1::{ChangedLogs, Event};
use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// The RPC service number.
const CHANGES_SERVICE: u32 = 140;
/// Minimum interval between announcements to other nodes.
const ANNOUNCE_INTERVAL: Duration = Duration::from_millis(200);
/// Maximum time for which a check waits for an expected takeover.
const TAKEOVER_WAIT_MAX: Duration = Duration::from_secs(2);
/// Maximum number of logs in one announcement.
const ANNOUNCED_MAX: usize = 4096;

struct Subscriber {
    scope: Scope,
    backlog: Arc<Backlog>,
    /// Whether it reads from a broker, and needs to know only of takeovers and copies.
    has_broker: bool,
}

/// Returns whether consumers read this log.
pub(super) fn is_consumed(log: &LogId) -> bool {
    log.channel.conversation().is_some() && log.workspace.as_str() != audit_log::WORKSPACE
}

/// Distributes changes to a node's consumers. Cheap to clone.
#[derive(Clone)]
pub struct ChangeFeed {
    host: Host,
    subscribers: Arc<RwLock<Vec<Subscriber>>>,
    /// The slots in which this node has sent events with old timestamps to the store.
    backdated: Arc<RwLock<BTreeSet<Slot>>>,
    broker: watch::Sender<Option<Arc<dyn Broker>>>,
    /// Whether a takeover is about to request a check, which would repeat one that began now.
    expects_takeover: watch::Sender<bool>,
}

impl ChangeFeed {
    pub(crate) fn new(host: Host) -> Self {
        Self {
            host,
            subscribers: Arc::default(),
            backdated: Arc::default(),
            broker: watch::Sender::new(None),
            expects_takeover: watch::Sender::new(false),
        }
    }

    pub(super) fn subscribe(&self, scope: Scope) -> Arc<Backlog> {
        let backlog = Arc::new(Backlog::new(self.host.clone()));
        self.subscribers.write().push(Subscriber { scope, backlog: backlog.clone(), has_broker: false });
        backlog
    }

    pub(super) fn unsubscribe(&self, backlog: &Arc<Backlog>) {
        for subscriber in self.subscribers.write().iter_mut() {
            subscriber.has_broker |= Arc::ptr_eq(&subscriber.backlog, backlog);
        }
    }

    pub(super) fn set_broker(&self, broker: Arc<dyn Broker>) {
        self.broker.send_replace(Some(broker));
    }

    pub(super) async fn wait_for_broker(&self) -> Arc<dyn Broker> {
        let mut changes = self.broker.subscribe();
        loop {
            if let Some(broker) = changes.borrow_and_update().clone() {
                return broker;
            }
            // The sender is part of `self`, so this cannot fail.
            let _ = changes.changed().await;
        }
    }

    /// Records that a log of this node has new events, which must be read from the store.
    pub fn record(&self, log: &LogId) {
        if is_consumed(log) {
            self.for_each(None, |backlog| backlog.add(log, self.host.now_us()));
        }
    }

    pub(super) fn has_backdated(&self, slot: Slot) -> bool {
        self.backdated.read().contains(&slot)
    }

    /// Sees an append before it is sent. If it may erase the text of the log's posts, drops them from memory.
    pub(crate) fn before_append(&self, Append { log, slot, events, .. }: &Append) {
        if events.first().is_some_and(|first| self.host.now_us().saturating_sub(first.us) > BACKDATED_US) {
            self.backdated.write().insert(*slot);
        }
        if is_consumed(log) && !events.iter().all(is_post) {
            self.for_each(None, |backlog| backlog.drop_posts(log));
        }
    }

    /// Records an event that this node has appended. `has_only_posts` refers to its whole batch.
    pub(crate) fn record_event(&self, log: &LogId, event: &Arc<Event>, has_only_posts: bool) {
        if is_consumed(log) {
            self.for_each(None, |backlog| {
                backlog.add_appended(log, event.us, has_only_posts.then_some(event))
            });
        }
    }

    /// Records an append that completed after the slot had moved. The new owner's check may have come too early for it.
    pub(crate) fn record_late(&self, log: &LogId) {
        if is_consumed(log) {
            self.for_each(None, |backlog| backlog.require(log, self.host.now_us()));
        }
    }

    /// Records an append that this node has applied to a standby's copy, whichever node owns the log. A standby
    /// publishes nothing, so the consumers that read from a broker need this notice too.
    pub fn record_copied(&self, log: &LogId) {
        if is_consumed(log) {
            self.subscribers.read().iter().for_each(|own| own.backlog.require(log, self.host.now_us()));
        }
    }

    /// Records that this node has acquired slots, whose logs a previous owner may have left unread.
    pub fn record_takeover(&self, slots: &BTreeSet<Slot>) {
        for subscriber in self.subscribers.read().iter() {
            subscriber.backlog.request_check(slots.iter().copied());
        }
        self.expects_takeover.send_replace(false);
    }

    /// Makes the consumers' first check wait for [`Self::record_takeover`], so that one check serves for both.
    pub fn expect_takeover(&self) {
        self.expects_takeover.send_replace(true);
    }

    pub(super) async fn wait_for_expected_takeover(&self) {
        if *self.expects_takeover.borrow() {
            let mut expected = self.expects_takeover.subscribe();
            let _ = self.host.timeout(TAKEOVER_WAIT_MAX, expected.wait_for(|is_expected| !is_expected)).await;
        }
    }

    /// Exchanges changes with the other nodes, for their consumers with [`Scope::All`]. Call it at most once.
    /// With a broker, those consumers need no announcements.
    pub fn share(&self, rpc: &Rpc) {
        if self.broker.borrow().is_some() {
            return;
        }
        rpc.traffic().classify(&[CHANGES_SERVICE], "changes");
        rpc.register(CHANGES_SERVICE, Roles::ALL, Arc::new(self.clone()));
        let unannounced = self.subscribe(Scope::Owned);
        self.host.spawn_critical("changes", announce(self.host.clone(), rpc.clone(), unannounced));
    }

    fn for_each(&self, scope: Option<Scope>, visit: impl Fn(&Backlog)) {
        let subscribers = self.subscribers.read();
        let in_scope =
            subscribers.iter().filter(|own| !own.has_broker && scope.is_none_or(|scope| scope == own.scope));
        in_scope.for_each(|own| visit(&own.backlog));
    }
}

/// Sends the names of changed logs to all gateways. After a takeover or a lost announcement, asks them to check.
async fn announce(host: Host, rpc: Rpc, unannounced: Arc<Backlog>) {
    let mut missed = BTreeSet::new();
    loop {
        if missed.is_empty() {
            select(pin!(unannounced.wait_for_logs()), pin!(unannounced.wait_for_check_request())).await;
        }
        let logs = unannounced.begin(ANNOUNCED_MAX);
        let is_incomplete = unannounced.begin_check().is_some();
        logs.iter().for_each(|log| unannounced.finish(log, false));
        let names: Vec<String> = logs.iter().map(log_name).collect();
        let gateways = rpc.peers().into_keys().filter(|peer| rpc.roles(peer).has(Role::Gateway));
        let send = |peer: &NodeId| {
            let notice = ChangedLogs { logs: names.clone(), sweep: is_incomplete || missed.contains(peer) };
            rpc.notify(peer, Priority::Normal, CHANGES_SERVICE, notice.encode_to_vec().into())
        };
        missed = gateways.filter(|peer| send(peer).is_err()).collect();
        host.sleep(ANNOUNCE_INTERVAL).await;
    }
}

/// Returns the name of a conversation's log, as `WORKSPACE/CONVERSATION`.
pub fn log_name(log: &LogId) -> String {
    format!("{}/{}", log.workspace, log.channel)
}

/// Parses the result of [`log_name`].
pub fn parse_log_name(name: &str) -> Option<LogId> {
    let (workspace, channel) = name.split_once('/')?;
    Some(LogId::of_conversation(&WorkspaceId::parse(workspace).ok()?, &ConversationId::parse(channel).ok()?))
}

impl Service for ChangeFeed {
    fn call(&self, _: &NodeId, _: Bytes) -> BoxFuture<'static, Bytes> {
        ready(Bytes::new()).boxed()
    }

    fn notice(&self, _: &NodeId, body: Bytes) {
        let notice =
            ChangedLogs::decode(body).unwrap_or(ChangedLogs { sweep: true, ..ChangedLogs::default() });
        let logs: Vec<LogId> = notice.logs.iter().filter_map(|name| parse_log_name(name)).collect();
        let now_us = self.host.now_us();
        self.for_each(Some(Scope::All), |backlog| {
            logs.iter().for_each(|log| backlog.add_appended(log, now_us, None));
            if notice.sweep {
                backlog.request_sweep();
            }
        });
    }

    /// Announcements may have been lost while the link was down.
    fn peer(&self, _: &NodeId, up: Option<LinkedPeer>) {
        if up.is_some() {
            self.for_each(Some(Scope::All), Backlog::request_sweep);
        }
    }
}
