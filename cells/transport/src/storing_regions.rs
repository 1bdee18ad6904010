//! Connections to the other storing regions: calls, and streams for forwarded clients.
//!
//! Owns: one link to each listed node, and the links that other regions have made to this one. A link carries only its
//! dialler's calls, so two nodes need not agree on which of them dials.
//! Promises: only a certificate with the role `channels` can call every service, and only one with `gateway` can
//! forward clients.
//! May lose: calls and streams whose link goes down. The caller gets an error.
//! Never does: send a call twice, or make these nodes part of the cluster.

use crate::credentials::Credentials;
use crate::links::StreamLinks;
use crate::links::tls::TlsTransport;
use bytes::Bytes;
use cluster::host::Host;
use cluster::node::{Node, NodeId};
use cluster::region::{Location, RegionId};
use cluster::transport::link::roles::{Role, Roles};
use cluster::transport::link::{LinkConfig, Links, Priority};
use cluster::transport::rpc::{Rpc, Service};
use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsStream;
use tokio_util::sync::CancellationToken;

/// The RPC service number. These links have no other service.
const CALLS: u32 = 1;
/// The longest wait for a response. Callers have shorter limits of their own.
const CALL_TIMEOUT: Duration = Duration::from_secs(60);
/// The time for making a link or a stream.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// The interval of heartbeats, and of attempts to reach a node.
const HEARTBEAT: Duration = Duration::from_millis(250);
/// How often a link that is being made is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The maximum size of the messages that wait for one link.
const QUEUE_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// The first byte of a response.
const SUCCESS: u8 = 0;
const FAILURE: u8 = 1;

/// Answers a region's call to a named service.
pub type CallHandler =
    Box<dyn Fn(RegionId, &str, Bytes) -> BoxFuture<'static, Result<Bytes, String>> + Send + Sync>;

/// A connection that carries forwarded clients' requests.
pub type ClientStream = TlsStream<TcpStream>;

/// Serves the connections on which other regions forward their clients.
pub trait ForwardedClients: Send + Sync {
    /// Returns whether the node accepts clients now. Otherwise the handshake fails, and the peer tries another node.
    fn is_ready(&self) -> bool;
    /// Takes over a connection. Must not block.
    fn serve(&self, stream: ClientStream);
}

/// A node in `replication.peers`.
struct ListedNode {
    region: RegionId,
    address: String,
    state: Mutex<LinkState>,
}

#[derive(Default)]
struct LinkState {
    /// The node's name while it is dialled or linked, and the signal that its link has ended.
    dialled: Option<(NodeId, CancellationToken)>,
    /// The start of the last attempt that failed, and the cause.
    failure: (Duration, String),
}

/// A node's links to and from other storing regions.
pub struct RegionLinks {
    host: Host,
    name: NodeId,
    inbound: Arc<StreamLinks<TlsTransport>>,
    outbound: Arc<StreamLinks<TlsTransport>>,
    streams: TlsTransport,
    rpc: Rpc,
    listed: Vec<ListedNode>,
    round_robin: AtomicUsize,
}

impl RegionLinks {
    /// Starts to dial `peers`, each a region and an address. Fails if the credentials are invalid.
    pub fn start(
        host: &Host,
        (me, region): (&Node, &RegionId),
        listener: Option<TcpListener>,
        credentials: &Credentials,
        peers: Vec<(RegionId, String)>,
        clients: Arc<dyn ForwardedClients>,
    ) -> Result<Arc<Self>, rustls::Error> {
        let transport = TlsTransport::between_regions(host, listener, credentials, clients)?;
        let config =
            LinkConfig { heartbeat: HEARTBEAT, queue_credits_max: QUEUE_BYTES_MAX, ..LinkConfig::default() };
        let links = |transport| {
            let location = Location { region: region.clone(), is_remote: true };
            Arc::new(StreamLinks::start(host, me.clone(), Some(location), config, transport))
        };

        let streams = transport.dialler();
        let outbound = links(transport.dialler());
        let listed = |(region, address)| ListedNode { region, address, state: Mutex::default() };
        let this = Arc::new(Self {
            host: host.clone(),
            name: me.id.clone(),
            inbound: links(transport),
            rpc: Rpc::start(host, outbound.clone()),
            outbound,
            streams,
            listed: peers.into_iter().map(listed).collect(),
            round_robin: AtomicUsize::new(0),
        });

        (0..this.listed.len())
            .for_each(|index| host.spawn_critical("region link", this.clone().maintain(index)));
        Ok(this)
    }

    /// Starts to answer calls. Call it once. A node without a handler makes its callers try another node.
    /// A certificate that has only the role `gateway` can call the services in `for_gateways`.
    /// A node that lists no peer is a witness, which any region may call.
    pub fn serve(&self, handler: Option<CallHandler>, for_gateways: &'static [&'static str]) {
        let rpc = Rpc::start(&self.host, self.inbound.clone());
        if let Some(handler) = handler {
            let regions = self.listed.iter().map(|node| node.region.clone()).collect();
            let service = InboundCalls {
                links: self.inbound.clone(),
                rpc: rpc.clone(),
                regions,
                for_gateways,
                handler,
            };
            rpc.register(CALLS, Roles::of(&[Role::Channels, Role::Gateway]), Arc::new(service));
        }
    }

    /// Returns the inbound links. Renewing their credentials renews those of all connections.
    pub fn inbound(&self) -> Arc<StreamLinks<TlsTransport>> {
        self.inbound.clone()
    }

    async fn maintain(self: Arc<Self>, index: usize) {
        let node = &self.listed[index];
        loop {
            let began = self.host.monotonic();
            let cause = self.link(node).await.err().unwrap_or_else(|| "the link went down".to_owned());
            let (_, previous) = std::mem::replace(&mut node.state.lock().failure, (began, cause.clone()));
            if self.host.is_draining() {
                return;
            }
            if previous != cause {
                tracing::warn!(region = %node.region, address = node.address, cause, "no link to a storing region");
            }
            self.host.sleep(HEARTBEAT).await;
        }
    }

    /// Makes a link, and waits until it ends. The next one may reach a node of another name.
    #[cluster::boxed]
    async fn link(&self, node: &ListedNode) -> Result<(), String> {
        let (Node { id, .. }, location) =
            self.outbound.identify(&node.address).await.map_err(|e| e.to_string())?;
        let location = location.filter(|location| location.is_remote);
        let region = location.ok_or("this is a node's cluster.listen; list its replication.listen")?.region;
        if region != node.region {
            return Err(format!(
                "{id} is in the region {region}; correct replication.peers or its node.region"
            ));
        }
        let has_name =
            |other: &ListedNode| other.state.lock().dialled.as_ref().is_some_and(|(name, _)| *name == id);
        if id == self.name || self.listed.iter().any(has_name) {
            return Err(format!("the name {id} is used twice; node names must be unique in all regions"));
        }

        let ended = CancellationToken::new();
        node.state.lock().dialled = Some((id.clone(), ended.clone()));
        self.outbound.dial(&id, node.address.clone());
        let deadline = self.host.monotonic() + CONNECT_TIMEOUT;
        while !self.outbound.is_linked(&id) && self.host.monotonic() < deadline {
            self.host.sleep(POLL_INTERVAL).await;
        }
        while self.outbound.is_linked(&id) {
            self.host.tick(HEARTBEAT).await;
        }

        self.outbound.forget(&id);
        node.state.lock().dialled = None;
        ended.cancel();
        Ok(())
    }

    /// Returns the region's linked nodes that have a role. Without any, it waits for one more attempt at each address,
    /// so that a region is usable as soon as it has started.
    async fn linked(
        &self,
        region: &RegionId,
        role: Option<Role>,
    ) -> Result<Vec<(&str, NodeId, CancellationToken)>, String> {
        let began = self.host.monotonic();
        loop {
            let mut found = Vec::new();
            let mut is_trying = false;
            let mut failed = None;
            for node in self.listed.iter().filter(|node| node.region == *region) {
                let state = node.state.lock();
                match state.dialled.clone().map(|(id, ended)| (self.rpc.roles(&id), id, ended)) {
                    Some((roles, id, ended))
                        if role
                            .map_or_else(|| self.rpc.peers().contains_key(&id), |role| roles.has(role)) =>
                    {
                        found.push((node.address.as_str(), id, ended))
                    }
                    Some((roles, ..)) if roles != Roles::NONE => {}
                    _ if state.failure.0 < began => is_trying = true,
                    _ => failed = Some(format!(" ({}: {})", node.address, state.failure.1)),
                }
            }

            if let Some(first) = self.round_robin.fetch_add(1, Ordering::Relaxed).checked_rem(found.len()) {
                found.rotate_left(first);
                return Ok(found);
            }
            if !is_trying || self.host.monotonic() >= began + CONNECT_TIMEOUT {
                return Err(format!(
                    "cannot reach a {} node of {region}{}",
                    role.map_or("witness", Role::name),
                    failed.unwrap_or_default()
                ));
            }
            self.host.sleep(POLL_INTERVAL).await;
        }
    }

    /// Calls a service at one of a region's channels nodes. After an error, the outcome is unknown.
    #[cluster::boxed]
    pub async fn call(&self, region: &RegionId, service: &str, request: Bytes) -> Result<Bytes, String> {
        self.call_role(region, Some(Role::Channels), service, request).await
    }

    /// Like [`Self::call`], for a witness. Its certificate grants no role in a cluster.
    #[cluster::boxed]
    pub async fn call_witness(
        &self,
        region: &RegionId,
        service: &str,
        request: Bytes,
    ) -> Result<Bytes, String> {
        self.call_role(region, None, service, request).await
    }

    async fn call_role(
        &self,
        region: &RegionId,
        role: Option<Role>,
        service: &str,
        request: Bytes,
    ) -> Result<Bytes, String> {
        let body = Bytes::from([service.as_bytes(), &[0], &request[..]].concat());
        let mut failure = String::new();
        for (_, node, _) in self.linked(region, role).await? {
            match self.rpc.call(&node, Priority::Normal, CALLS, body.clone(), CALL_TIMEOUT).await {
                Ok(answer) if answer.first() == Some(&SUCCESS) => return Ok(answer.slice(1..)),
                Ok(answer) => {
                    return Err(String::from_utf8_lossy(answer.get(1..).unwrap_or_default()).into_owned());
                }
                Err(error) => {
                    failure = format!("cannot call {node} in {region}: {error}");
                    if !error.had_no_effect() {
                        break;
                    }
                }
            }
        }
        Err(failure)
    }

    /// Opens a stream to one of a region's ready gateways. The token is cancelled when the link to that node ends.
    #[cluster::boxed]
    pub async fn connect(&self, region: &RegionId) -> Result<(ClientStream, CancellationToken), String> {
        for (address, node, ended) in self.linked(region, Some(Role::Gateway)).await? {
            match self.host.timeout(CONNECT_TIMEOUT, self.streams.connect_for_clients(address)).await {
                Ok(Ok(stream)) => return Ok((stream, ended)),
                Ok(Err(error)) => tracing::debug!(%node, %error, "a gateway takes no forwarded clients"),
                Err(_) => tracing::debug!(%node, "a gateway did not accept a connection in time"),
            }
        }
        Err(format!("no listed gateway of {region} is ready"))
    }
}

struct InboundCalls {
    links: Arc<StreamLinks<TlsTransport>>,
    rpc: Rpc,
    /// The regions that may call. Empty in a witness.
    regions: Vec<RegionId>,
    for_gateways: &'static [&'static str],
    handler: CallHandler,
}

impl Service for InboundCalls {
    fn call(&self, from: &NodeId, body: Bytes) -> BoxFuture<'static, Bytes> {
        let region = self.links.location(from).map(|(location, _)| location.region);
        let answer = match (
            region.filter(|region| self.regions.is_empty() || self.regions.contains(region)),
            body.iter().position(|b| *b == 0),
        ) {
            (Some(region), Some(end)) => {
                let service = std::str::from_utf8(&body[..end]).unwrap_or_default();
                if self.rpc.roles(from).has(Role::Channels) || self.for_gateways.contains(&service) {
                    (self.handler)(region, service, body.slice(end + 1..))
                } else {
                    ready(Err(format!("{from} lacks the role channels, which {service} needs"))).boxed()
                }
            }
            (None, _) => {
                ready(Err(format!("the peer's replication.peers lacks the region of {from}"))).boxed()
            }
            (_, None) => ready(Err("the call names no service".to_owned())).boxed(),
        };

        Box::pin(async move {
            Bytes::from(match answer.await {
                Ok(answer) => [&[SUCCESS][..], &answer[..]].concat(),
                Err(cause) => [&[FAILURE][..], cause.as_bytes()].concat(),
            })
        })
    }

    fn notice(&self, from: &NodeId, _: Bytes) {
        tracing::debug!(peer = %from, "ignored a one-way message from a storing region");
    }
}
