//! Links an app's connections to a dispatcher on another node, the owner of the bot's log.
//!
//! Owns: the local connections served by remote dispatchers, and the remote connections served by local ones.
//! Promises: when the link between the two nodes goes down, both drop the registration, and the connection registers
//! again.
//! May lose: envelopes and acknowledgements in flight; the dispatcher redelivers the envelopes.
//! Never does: wait for a connection that is not reading.

use crate::dispatcher::ToAppDispatcher;
use crate::registration::RegistrationError;
use crate::socket_mode::{FRAMES_MAX, ToAppConnection};
use crate::{AppDispatchers, BotKey};
use actors_context::tickets::remote;
use actors_model::login::Login;
use actors_session::gateway::Gateway;
use bytes::Bytes;
use cluster::host::Host;
use cluster::node::NodeId;
use cluster::transport::link::{LinkError, Priority};
use cluster::transport::rpc::{LinkedPeer, Rpc, Service};
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use prost::Message;
use proto::id::{UserId, WorkspaceId};
use proto::v1::{LineAcked, LineAnswer, LineCall, LineNotice, LineOver, line_call, line_notice};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// The RPC service number.
pub const APP_CONNECTION_SERVICE: u32 = 7;
/// Timeout for a call to the dispatcher's node. A connection retries a registration that times out.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// Retry interval for the notice that a dispatcher has stopped, while the link's queue is full.
const NOTIFY_RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Identifies a connection by its app's bot and its number.
type ConnectionKey = (BotKey, u64);

/// The registrations that span this node and another. Cheap to clone.
#[derive(Clone)]
pub(super) struct RemoteConnections(Arc<RemoteConnectionsState>);

struct RemoteConnectionsState {
    rpc: Rpc,
    /// Local connections, each with the node of its dispatcher.
    local: Mutex<BTreeMap<ConnectionKey, (NodeId, mpsc::Sender<ToAppConnection>)>>,
    /// Remote connections served from this node. Removing an entry stops its delivery.
    served: Mutex<BTreeMap<(NodeId, ConnectionKey), oneshot::Sender<()>>>,
}

/// A local connection's handle to its remote dispatcher.
pub(crate) struct RemoteDispatcher {
    remotes: RemoteConnections,
    owner: NodeId,
    key: ConnectionKey,
}

impl RemoteConnections {
    pub(super) fn new(rpc: Rpc) -> Self {
        Self(Arc::new(RemoteConnectionsState { rpc, local: Mutex::default(), served: Mutex::default() }))
    }

    /// Registers a local connection with the dispatcher on `owner`. Returns a handle and the app's connection count.
    pub(super) async fn join(
        &self,
        owner: NodeId,
        login: &Login,
        number: u64,
        line: mpsc::Sender<ToAppConnection>,
    ) -> Result<(RemoteDispatcher, usize), RegistrationError> {
        let key = ((login.workspace.clone(), login.user.clone()), number);
        // Insert before the call, because envelopes may arrive before its response.
        self.0.local.lock().insert(key.clone(), (owner.clone(), line));
        let dispatcher = RemoteDispatcher { remotes: self.clone(), owner, key };
        let answer = dispatcher.call(line_call::What::Joins(remote::login_to_proto(login))).await;
        let answer = answer.and_then(|answer| LineAnswer::decode(answer).ok()).unwrap_or_default();
        match answer {
            LineAnswer { full: true, .. } => Err(RegistrationError::Full),
            LineAnswer { count: 0, .. } => Err(RegistrationError::RetryLater),
            LineAnswer { count, .. } => Ok((dispatcher, count as usize)),
        }
    }

    /// Forwards a local dispatcher's messages to a remote connection until either ends.
    async fn forward(
        self,
        host: Host,
        (to, key): (NodeId, ConnectionKey),
        dispatcher: mpsc::Sender<ToAppDispatcher>,
        mut receiver: mpsc::Receiver<ToAppConnection>,
    ) {
        let (cancel, mut cancelled) = oneshot::channel();
        let number = key.1;
        self.0.served.lock().insert((to.clone(), key.clone()), cancel);

        loop {
            let message = tokio::select! {
                biased;
                _ = &mut cancelled => break,
                message = receiver.recv() => message,
            };
            let what = match message {
                Some(ToAppConnection::Deliver(envelope, again)) => {
                    line_notice::What::Told(envelope.text(again))
                }
                Some(ToAppConnection::DeliverText(text)) => line_notice::What::Told(text),
                Some(ToAppConnection::Disconnect(_)) => line_notice::What::Disabled(LineOver {}),
                Some(ToAppConnection::Joined(_)) => continue,
                None => {
                    // The connection must get this notice, or it would never register again.
                    while self.notify(&to, &key, line_notice::What::Over(LineOver {})).is_err() {
                        tokio::select! {
                            _ = &mut cancelled => break,
                            () = host.sleep(NOTIFY_RETRY_INTERVAL) => {}
                        }
                    }
                    break;
                }
            };
            // If the link's queue is full, the envelope is redelivered after its acknowledgement timeout.
            let _ = self.notify(&to, &key, what);
        }

        self.0.served.lock().remove(&(to, key));
        let _ = dispatcher.send(ToAppDispatcher::Leave(number)).await; // harmless if the dispatcher has stopped
    }

    fn notify(
        &self,
        to: &NodeId,
        (bot, line): &ConnectionKey,
        what: line_notice::What,
    ) -> Result<(), LinkError> {
        let workspace = bot.0.to_string();
        let user = bot.1.to_string();
        let notice = LineNotice { workspace, user, line: *line, what: Some(what) };
        self.0.rpc.notify(to, Priority::Normal, APP_CONNECTION_SERVICE, notice.encode_to_vec().into())
    }

    /// Handles a remote dispatcher's notice for a local connection.
    fn handle_notice(&self, from: &NodeId, key: ConnectionKey, what: line_notice::What) {
        let message = match what {
            line_notice::What::Told(text) => ToAppConnection::DeliverText(text),
            line_notice::What::Disabled(_) => ToAppConnection::Disconnect("link_disabled"),
            line_notice::What::Over(_) => return drop(self.0.local.lock().remove(&key)),
        };
        let line =
            self.0.local.lock().get(&key).filter(|(owner, _)| owner == from).map(|(_, line)| line.clone());
        match line {
            // If the connection is not reading, the envelope is redelivered.
            Some(line) => _ = line.try_send(message),
            // The connection has ended, and the owner does not know yet.
            None => RemoteDispatcher { remotes: self.clone(), owner: from.clone(), key }.leave(),
        }
    }

    /// Drops all registrations shared with a node whose link is down.
    fn link_down(&self, peer: &NodeId) {
        self.0.local.lock().retain(|_, (owner, _)| owner != peer);
        self.0.served.lock().retain(|(to, _), _| to != peer);
    }
}

impl RemoteDispatcher {
    /// Forwards the app's acknowledgement of an envelope.
    pub(super) fn acked(&self, envelope: String, response: Option<Value>) {
        let response = response.map_or_default(|response| response.to_string());
        // The call is already sent. If it is lost, the envelope is redelivered.
        drop(self.call(line_call::What::Acked(LineAcked { envelope, said: response })));
    }

    /// Notifies the dispatcher that the connection has ended.
    pub(super) fn leave(&self) {
        drop(self.call(line_call::What::Left(LineOver {})));
    }

    /// Sends a call before returning. The future yields `None` if the outcome is unknown.
    fn call(&self, what: line_call::What) -> impl Future<Output = Option<Bytes>> + Send + use<> {
        let ((workspace, user), line) = &self.key;
        let workspace = workspace.to_string();
        let user = user.to_string();
        let call = LineCall { workspace, user, line: *line, what: Some(what) }.encode_to_vec().into();
        let rpc = &self.remotes.0.rpc;
        rpc.call(&self.owner, Priority::Normal, APP_CONNECTION_SERVICE, call, CALL_TIMEOUT).map(Result::ok)
    }
}

impl Drop for RemoteDispatcher {
    fn drop(&mut self) {
        self.remotes.0.local.lock().remove(&self.key);
    }
}

fn key(workspace: &str, user: &str, line: u64) -> Option<ConnectionKey> {
    Some(((WorkspaceId::parse(workspace).ok()?, UserId::parse(user).ok()?), line))
}

/// The RPC service that handles calls from remote connections and notices from remote dispatchers.
pub struct AppConnectionService {
    gateway: Gateway,
    dispatchers: AppDispatchers,
    remotes: RemoteConnections,
}

impl AppConnectionService {
    /// Creates the service. Returns `None` on a standalone node.
    pub fn of(gateway: &Gateway) -> Option<Self> {
        let dispatchers = AppDispatchers::of(gateway.context()).clone();
        let remotes = dispatchers.remotes.clone()?;
        Some(Self { gateway: gateway.clone(), dispatchers, remotes })
    }
}

/// Handles a call from a connection's node.
async fn handle_call(
    (gateway, dispatchers, remotes): (Gateway, AppDispatchers, RemoteConnections),
    from: NodeId,
    call: LineCall,
) -> Option<LineAnswer> {
    let key = key(&call.workspace, &call.user, call.line)?;
    match call.what? {
        line_call::What::Joins(login) => {
            let (line, receiver) = mpsc::channel(FRAMES_MAX);
            let login = remote::login_from_proto(login)?;
            match dispatchers.join_local(&gateway, &login, call.line, line).await {
                Ok((dispatcher, count)) => {
                    let host = &gateway.context().host;
                    host.spawn("app line", remotes.forward(host.clone(), (from, key), dispatcher, receiver));
                    Some(LineAnswer { count: u32::try_from(count).ok()?, full: false })
                }
                Err(why) => Some(LineAnswer { count: 0, full: why == RegistrationError::Full }),
            }
        }
        line_call::What::Acked(LineAcked { envelope, said: response }) => {
            dispatchers
                .send_to(&key.0, ToAppDispatcher::Acked(envelope, serde_json::from_str(&response).ok()))
                .await;
            None
        }
        line_call::What::Left(_) => {
            remotes.0.served.lock().remove(&(from, key));
            None
        }
    }
}

impl Service for AppConnectionService {
    fn call(&self, from: &NodeId, body: Bytes) -> BoxFuture<'static, Bytes> {
        let us = (self.gateway.clone(), self.dispatchers.clone(), self.remotes.clone());
        let from = from.clone();
        async move {
            let answer = match LineCall::decode(body) {
                Ok(call) => handle_call(us, from, call).await,
                Err(error) => {
                    tracing::warn!(peer = %from, %error, "failed to decode an app connection call from a peer");
                    None
                }
            };
            answer.unwrap_or_default().encode_to_vec().into()
        }
        .boxed()
    }

    fn notice(&self, from: &NodeId, body: Bytes) {
        let notice = LineNotice::decode(body).ok();
        let known = notice.and_then(|LineNotice { workspace, user, line, what }| {
            Some((key(&workspace, &user, line)?, what?))
        });
        match known {
            Some((key, what)) => self.remotes.handle_notice(from, key, what),
            None => tracing::warn!(peer = %from, "failed to decode an app connection notice from a peer"),
        }
    }

    fn peer(&self, peer: &NodeId, up: Option<LinkedPeer>) {
        if up.is_none() {
            self.remotes.link_down(peer);
        }
    }
}
