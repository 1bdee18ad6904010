//! Notifies consumers of the logs that have changed, so that they need not poll the store.
//!
//! Only names of logs are passed on. A lost one delays its consumer until the next change or sweep, and loses no event.

use super::broker::Broker;
use super::{Backlog, Scope};
use actors_store::{LogId, audit_log};
use bytes::Bytes;
use cluster::host::Host;
use cluster::node::NodeId;
use cluster::transport::link::Priority;
use cluster::transport::link::roles::{Role, Roles};
use cluster::transport::rpc::{LinkedPeer, Rpc, Service};
use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use parking_lot::RwLock;
use prost::Message;
use proto::id::{ConversationId, WorkspaceId};
use proto::v1::ChangedLogs;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// The RPC service number.
const CHANGES_SERVICE: u32 = 140;
/// Minimum interval between announcements to other nodes.
const ANNOUNCE_INTERVAL: Duration = Duration::from_millis(200);
/// Maximum number of logs in one announcement.
const ANNOUNCED_MAX: usize = 4096;

type Subscriber = (Scope, Arc<Backlog>);

/// Distributes changes to a node's consumers. Cheap to clone.
#[derive(Clone)]
pub struct ChangeFeed {
    host: Host,
    subscribers: Arc<RwLock<Vec<Subscriber>>>,
    broker: watch::Sender<Option<Arc<dyn Broker>>>,
}

impl ChangeFeed {
    pub(crate) fn new(host: Host) -> Self {
        Self { host, subscribers: Arc::default(), broker: watch::Sender::new(None) }
    }

    pub(super) fn subscribe(&self, scope: Scope) -> Arc<Backlog> {
        let backlog = Arc::new(Backlog::new(self.host.clone()));
        self.subscribers.write().push((scope, backlog.clone()));
        backlog
    }

    pub(super) fn unsubscribe(&self, backlog: &Arc<Backlog>) {
        let mut subscribers = self.subscribers.write();
        subscribers.retain(|(_, subscribed)| !Arc::ptr_eq(subscribed, backlog));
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

    /// Records that a log of this node has new events, or had some when this node took it over.
    pub fn record(&self, log: &LogId) {
        if log.channel.conversation().is_some() && log.workspace.as_str() != audit_log::WORKSPACE {
            self.for_each(None, |backlog| backlog.add(log, self.host.now_us()));
        }
    }

    /// Records that this node has acquired slots, whose logs a previous owner may have left unread.
    pub fn record_takeover(&self) {
        self.for_each(Some(Scope::Owned), Backlog::request_sweep);
    }

    /// Exchanges changes with the other nodes, for their consumers with [`Scope::All`]. Call it at most once.
    /// With a broker, those consumers need no announcements.
    pub fn share(&self, rpc: &Rpc) {
        if self.broker.borrow().is_some() {
            return;
        }
        rpc.register(CHANGES_SERVICE, Roles::ALL, Arc::new(self.clone()));
        let unannounced = self.subscribe(Scope::Owned);
        self.host.spawn_critical("changes", announce(self.host.clone(), rpc.clone(), unannounced));
    }

    fn for_each(&self, scope: Option<Scope>, visit: impl Fn(&Backlog)) {
        let subscribers = self.subscribers.read();
        let in_scope = subscribers.iter().filter(|(own, _)| scope.is_none_or(|scope| scope == *own));
        in_scope.for_each(|(_, backlog)| visit(backlog));
    }
}

/// Sends the names of changed logs to all gateways. One that misses an announcement is asked to sweep.
async fn announce(host: Host, rpc: Rpc, unannounced: Arc<Backlog>) {
    let mut missed = BTreeSet::new();
    loop {
        if missed.is_empty() {
            unannounced.wait_for_logs().await;
        }
        let logs = unannounced.begin(ANNOUNCED_MAX);
        let is_overflowing = unannounced.size_and_lag().0 >= super::backlog::LOGS_MAX;
        logs.iter().for_each(|log| unannounced.finish(log, false));
        let names: Vec<String> = logs.iter().map(log_name).collect();
        let gateways = rpc.peers().into_keys().filter(|peer| rpc.roles(peer).has(Role::Gateway));
        let send = |peer: &NodeId| {
            let notice = ChangedLogs { logs: names.clone(), sweep: is_overflowing || missed.contains(peer) };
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
            logs.iter().for_each(|log| backlog.add(log, now_us));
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
