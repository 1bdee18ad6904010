//! The client listener: turns TCP connections into HTTP requests and sessions.
//!
//! Owns: the listener, and each connection until it becomes a session.
//! Promises: every connection ends within a named limit or becomes a session; every refusal is explained to the client
//! and counted.
//! May lose: connections when the process exits; clients reconnect.
//! Never does: interpret a request.

pub mod admission;
pub mod linger;
pub mod listener;
pub mod metrics_listener;
pub mod movable_stream;
pub mod socket;

pub mod api;
mod caching;
mod client_address;
mod cors;
mod downloads;
mod echo;
pub mod forwarding;
mod http;
mod multipart;
mod oauth;
mod page;
pub mod probe;
pub mod proxy;
mod rehearsal;
mod request_body;
pub mod route;
mod scim;
mod surroundings;
pub mod timer;
pub mod tls;
mod unsubscribe;
mod upgrade;
mod uploads;
mod web;
pub mod write_timeout;

pub use cells_settings::gateway::Config;
pub use client_address::FORWARDED_FOR;
pub use web::console::{Console, ConsoleRequest, ConsoleResponse};

use actors::node::Node;
use actors_files::blobs::BlobError;
use actors_session::admission::turns::{HandshakeTurns, yield_now};
use admission::Admission;
use bytes::Bytes;
use cluster::host::{Entropy, Host};
use futures::stream::BoxStream;
use http_body_util::{Either, Full, StreamBody};
use hyper::header::{CONNECTION, HeaderValue, IntoHeaderName};
use hyper::{StatusCode, body::Frame};
use movable_stream::MovableStream;
use socket::SocketLimits;
use std::{
    io,
    net::{IpAddr, SocketAddr},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU8, Ordering},
    },
    time::Duration,
};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

/// Number of connections that are accepted before the other tasks get to run.
const ACCEPTS_PER_TURN: usize = 16;
/// Backoff after a failed accept, for example when file descriptors run out.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);

/// The node's state, as reported by `/readyz`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Phase {
    /// The store is being opened.
    Loading = 0,
    /// Slots are being claimed.
    Claiming = 1,
    /// The node accepts work.
    Ready = 2,
    /// The node finishes in-flight work and accepts no new work.
    Draining = 3,
    /// The node accepts work but cannot reach some peers, so clients should prefer other nodes.
    CutOff = 4,
}

impl Phase {
    const ALL: [Self; 5] = [Self::Loading, Self::Claiming, Self::Ready, Self::Draining, Self::CutOff];

    /// Returns the name that `/readyz` reports.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Loading => "loading",
            Self::Claiming => "claiming",
            Self::Ready => "ready",
            Self::Draining => "draining",
            Self::CutOff => "cut_off",
        }
    }
}

/// Renders `/metrics`.
pub type Metrics = Arc<dyn Fn() -> String + Send + Sync>;

struct Shared {
    host: Host,
    ids: Entropy,
    config: Config,
    socket_limits: Arc<SocketLimits>,
    admission: Admission,
    /// Keeps TLS handshakes from delaying the channels, which run on the same threads.
    tls_turns: HandshakeTurns,
    calls: Semaphore,
    /// Limits the refusals that are held back.
    held_refusals: Semaphore,
    /// Permits for concurrent uploads and downloads.
    transfers: Arc<Semaphore>,
    phase: AtomicU8,
    node: OnceLock<Node>,
    tls: OnceLock<tls::Tls>,
    accounts: actors_accounts::Accounts,
    assets: web::assets::Assets,
    console: OnceLock<Console>,
    forwarding: OnceLock<forwarding::Forwarding>,
    metrics: Metrics,
    warnings: surroundings::Warnings,
    draining: CancellationToken,
    closed: CancellationToken,
}

/// A node's client endpoint. It listens before the node is ready and reports that state. Clones share it.
#[derive(Clone)]
pub struct Gateway(Arc<Shared>);

impl Gateway {
    /// Creates a gateway with no node attached yet.
    pub fn new(host: Host, config: Config, metrics: Metrics) -> Self {
        let socket_limits = Arc::new(SocketLimits {
            host: host.clone(),
            frame_bytes_max: config.frame_bytes_max,
            control_frames_per_s_max: config.control_frames_per_s_max,
            close_timeout: Duration::from_millis(config.close_timeout_ms),
        });
        let admission = Admission::new(&config);
        let calls = Semaphore::new(config.calls_max.min(Semaphore::MAX_PERMITS));
        let transfers = Arc::new(Semaphore::new(config.transfers_max.min(Semaphore::MAX_PERMITS)));
        let phase = AtomicU8::new(0);
        let node = OnceLock::new();
        let draining = CancellationToken::new();
        let closed = CancellationToken::new();
        let ids = host.entropy().fork("request ids");

        for limit in LIMITS {
            metrics::counter!("waggle_gateway_refusals_total", "limit" => limit).increment(0);
        }

        Self(Arc::new(Shared {
            tls_turns: HandshakeTurns::new(host.shards()),
            host,
            ids,
            config,
            held_refusals: Semaphore::new(api::HELD_REFUSALS_MAX),
            socket_limits,
            admission,
            calls,
            transfers,
            phase,
            node,
            tls: OnceLock::new(),
            accounts: Default::default(),
            assets: Default::default(),
            console: OnceLock::new(),
            forwarding: OnceLock::new(),
            metrics,
            warnings: Default::default(),
            draining,
            closed,
        }))
    }
    /// Returns the state that `/readyz` reports.
    pub fn phase(&self) -> Phase {
        let phase = Phase::ALL[usize::from(self.0.phase.load(Ordering::Acquire))];
        let is_away =
            phase == Phase::Ready && self.0.node.get().is_some_and(|node| node.gateway.is_suspended());
        if is_away { Phase::CutOff } else { phase }
    }
    /// Records startup progress.
    pub fn set_phase(&self, phase: Phase) {
        self.0.phase.store(phase as u8, Ordering::Release);
    }
    /// Attaches the node and starts accepting work. A second node is ignored.
    pub fn open(&self, node: Node) {
        let is_first = self.0.node.set(node.clone()).is_ok();
        self.set_phase(Phase::Ready);
        if is_first {
            let connections = self.0.admission.clone();
            node.gateway.admission().set_listener(move || connections.handshakes());
            node.advertise_endpoint();
        }
    }
    /// Stops accepting sessions and closes each HTTP connection after its response. Clients are informed that the node
    /// is draining.
    pub fn drain(&self) {
        self.set_phase(Phase::Draining);
        self.0.draining.cancel();
    }
    /// Stops accepting connections.
    pub fn close(&self) {
        self.0.closed.cancel();
    }
    /// Returns the number of connections that have sent a request and are not sessions.
    pub fn http_connections(&self) -> usize {
        self.0.admission.http_connections()
    }
    /// Returns the node, once it is attached.
    fn node(&self) -> Option<&Node> {
        self.0.node.get()
    }
    /// Makes [`Gateway::listen`] serve TLS, if there is a certificate. A second certificate is ignored.
    pub fn with_tls(self, tls: Option<tls::Tls>) -> Self {
        if let Some(tls) = tls {
            self.0.tls.get_or_init(|| tls);
        }
        self
    }
    /// Accepts connections until [`Gateway::close`] is called.
    pub async fn listen(self, listener: TcpListener) {
        let closed = self.0.closed.clone();
        let accepting = async {
            loop {
                for _ in 0..ACCEPTS_PER_TURN {
                    match listener.accept().await {
                        Ok((stream, peer)) => self.accepted(stream, peer),
                        Err(error) => self.back_off(&error).await,
                    }
                }
                yield_now().await;
            }
        };
        closed.run_until_cancelled(accepting).await;
    }
    fn accepted(&self, stream: TcpStream, peer: SocketAddr) {
        if let Err(error) = stream.set_nodelay(true) {
            return tracing::debug!(%error, "connection lost during setup");
        }
        match self.0.admission.handshake(peer.ip()) {
            Ok(permit) => match self.0.tls.get().cloned() {
                Some(tls) => self.0.host.spawn("https", tls::serve(self.clone(), tls, stream, permit)),
                None => self.0.host.spawn("http", http::serve(self.clone(), stream, permit, false)),
            },
            Err(full) => {
                count_refusal(full.limit());
                // The response is best effort: one non-blocking write.
                let _ = stream.try_write(http::TOO_MANY);
            }
        }
    }
    async fn back_off(&self, error: &io::Error) {
        count_refusal("accept");
        tracing::warn!(%error, "cannot accept a connection");
        self.0.host.sleep(ACCEPT_BACKOFF).await;
    }
    /// Serves a non-TCP (simulated) connection until it ends or becomes a session.
    pub async fn serve<S: MovableStream>(self, stream: S, peer: IpAddr) {
        match self.0.admission.handshake(peer) {
            Ok(permit) => http::serve(self, stream, permit, false).await,
            Err(full) => count_refusal(full.limit()),
        }
    }
}

/// Counts a refusal caused by a gateway limit.
fn count_refusal(limit: &'static str) {
    debug_assert!(LIMITS.contains(&limit), "{limit} is not listed");
    metrics::counter!("waggle_gateway_refusals_total", "limit" => limit).increment(1);
}

/// A stream of file contents.
type FileChunks = BoxStream<'static, Result<Frame<Bytes>, BlobError>>;
/// A response body: either in memory or streamed from a file.
type ResponseBody = Either<Full<Bytes>, StreamBody<FileChunks>>;
/// An HTTP response from the gateway.
pub type HttpResponse = hyper::Response<ResponseBody>;

/// Creates an in-memory response body.
fn full_body(bytes: impl Into<Bytes>) -> ResponseBody {
    Either::Left(Full::new(bytes.into()))
}

/// Changes to a response that can be chained.
trait ResponseExt: Sized {
    fn with_status(self, status: StatusCode) -> Self;
    fn with_header(self, name: impl IntoHeaderName, value: &'static str) -> Self;
    /// Marks the response as the last one on its connection.
    fn closing(self) -> Self {
        self.with_header(CONNECTION, "close")
    }
}

impl ResponseExt for HttpResponse {
    fn with_status(mut self, status: StatusCode) -> Self {
        *self.status_mut() = status;
        self
    }
    fn with_header(mut self, name: impl IntoHeaderName, value: &'static str) -> Self {
        self.headers_mut().insert(name, HeaderValue::from_static(value));
        self
    }
}

/// All limits that can cause a refusal. Their counters are registered at startup.
const LIMITS: [&str; 13] = [
    "accept",
    "args_max",
    "body_bytes_max",
    "body_timeout_ms",
    "call_timeout_ms",
    "calls_max",
    "handshakes_max",
    "handshakes_per_ip_max",
    "http_connections_max",
    "sessions_max",
    "size_max",
    "transfers_max",
    "write_timeout_ms",
];

#[cfg(test)]
mod tests;
