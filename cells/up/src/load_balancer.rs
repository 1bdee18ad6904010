//! The load balancer of a local cluster. It proxies one address and one operator socket to the nodes that are ready.

mod backends;
mod proxy;

use super::plan::host_and_port;
use backends::{Backend, BalancePolicy, ConnectionGuard};
use cells_http::tls::Tls;
use cells_operator::socket_path::SocketPath;
use cells_telemetry::ready::NodeReady;
use cluster::host::Host;
use futures::future::{BoxFuture, FutureExt, join_all};
use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional},
    net::{TcpListener, TcpStream, UnixListener, UnixStream},
    sync::{OwnedSemaphorePermit, Semaphore},
};

/// Maximum number of proxied connections, each with two open files. Further ones are closed.
const CONNECTIONS_MAX: usize = 8192;
/// Interval between readiness probes. It is a multiple of the nodes' tick, at which they are awake anyway.
const PROBE_INTERVAL: Duration = Duration::from_millis(300);
/// A node that does not respond within this time counts as not ready.
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);
/// After this many consecutive failed probes, a node counts as dead or paused, and its calls are retried on another
/// node.
const MISSES_MAX: u32 = 2;
/// After this many consecutive failed probes, about three seconds, a node's WebSockets and operator connections are
/// closed, so that their clients reconnect to another node.
const MISSES_BEFORE_CLOSE: u32 = 4;
/// Maximum total size of the calls buffered for retries. Further calls are proxied without retries.
const RETRY_BUFFER_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Backoff after a failed accept, for example when file descriptors run out.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);
/// The readiness probe. Its connection stays open, so a close signals that the node has exited or started to drain.
const READY_REQUEST: &[u8] = b"GET /readyz HTTP/1.1\r\nhost: front\r\n\r\n";
/// The start of a ready node's response.
const READY_RESPONSE: &[u8] = b"HTTP/1.1 200";

/// The backend nodes and the round-robin position.
pub(super) struct LoadBalancer {
    host: Host,
    backends: Vec<Backend>,
    round_robin: AtomicUsize,
    connection_permits: Arc<Semaphore>,
    /// The remaining byte budget for buffering calls.
    retry_buffer: Arc<Semaphore>,
    /// Whether the metrics have private addresses.
    hides_metrics: bool,
    tls: Option<Tls>,
}

impl LoadBalancer {
    /// Creates a load balancer for the nodes of each region, its own first.
    pub(super) fn new(host: &Host, regions: &[Vec<NodeReady>]) -> Self {
        let mut backends = Vec::new();
        for (tier, nodes) in regions.iter().enumerate() {
            for node in nodes {
                let address = host_and_port(&node.base_url).unwrap_or_default();
                let mut backend = Backend::new(&node.node, &address, node.operator.as_ref());
                backend.tier = tier;
                backends.push(backend);
            }
        }
        let round_robin = AtomicUsize::new(0);
        let connection_permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        let retry_buffer = Arc::new(Semaphore::new(RETRY_BUFFER_BYTES_MAX));
        Self {
            host: host.clone(),
            backends,
            round_robin,
            connection_permits,
            retry_buffer,
            hides_metrics: false,
            tls: None,
        }
    }

    /// Sets whether requests for `/metrics` are refused instead of forwarded.
    pub(super) fn hiding_metrics(self, hides_metrics: bool) -> Self {
        Self { hides_metrics, ..self }
    }

    /// Sets the certificate with which clients are served.
    pub(super) fn with_tls(self, tls: Option<Tls>) -> Self {
        Self { tls, ..self }
    }

    /// Returns the load balancer's tasks: probing nodes, accepting clients, and accepting operators.
    pub(super) fn serve(
        self: Arc<Self>,
        clients: TcpListener,
        operators: Option<UnixListener>,
    ) -> [(&'static str, BoxFuture<'static, ()>); 3] {
        let looking = self.clone();
        let serving = self.clone();
        let health_checks = async move {
            join_all(looking.backends.iter().map(|place| looking.watch(place))).await;
        };

        let clients = async move {
            loop {
                match clients.accept().await {
                    Ok((client, _)) => serving.clone().admit(client),
                    Err(error) => serving.back_off(&error).await,
                }
            }
        };

        let operators = async move {
            let Some(operators) = operators else { return };
            loop {
                match operators.accept().await {
                    Ok((operator, _)) => self.clone().proxy_operator(operator),
                    Err(error) => self.back_off(&error).await,
                }
            }
        };

        [
            ("front look", health_checks.boxed()),
            ("front clients", clients.boxed()),
            ("front operators", operators.boxed()),
        ]
    }

    /// Probes all nodes once.
    pub(super) async fn probe_all(&self) {
        join_all(self.backends.iter().map(|place| self.probe(place))).await;
    }

    /// Probes a node repeatedly. Marks it as not ready as soon as it closes the probe connection, because a restarted
    /// node listens long before it accepts work.
    async fn watch(&self, place: &Backend) {
        loop {
            let Some(probe_stream) = self.probe(place).await else {
                self.host.sleep(PROBE_INTERVAL).await;
                continue;
            };
            if self
                .host
                .timeout(self.host.until_tick(PROBE_INTERVAL), wait_for_close(probe_stream))
                .await
                .is_ok()
            {
                place.set_ready(false);
            }
        }
    }

    /// Probes a node. Returns the probe connection if the node is ready.
    async fn probe(&self, place: &Backend) -> Option<TcpStream> {
        let probe_stream = self.host.timeout(PROBE_TIMEOUT, request_readiness(&place.address)).await;
        let answered = probe_stream.ok().and_then(Result::ok);
        place.record_probe(answered.is_some());
        let probe_stream = answered.flatten();
        place.set_ready(probe_stream.is_some());
        probe_stream
    }

    fn candidates(&self, balance: BalancePolicy) -> Vec<&Backend> {
        balance.order(&self.backends, self.round_robin.fetch_add(1, Ordering::Relaxed))
    }

    /// Completes when this node is unresponsive while another one is ready. If no node responds in time, the machine
    /// itself is overloaded, and retries would make that worse.
    async fn wait_until_unresponsive(&self, place: &Backend) {
        self.wait_for_misses(place, MISSES_MAX).await;
    }

    /// Completes when this node has been unresponsive for so long that its open connections should be closed.
    async fn wait_until_abandoned(&self, place: &Backend) {
        self.wait_for_misses(place, MISSES_BEFORE_CLOSE).await;
    }

    async fn wait_for_misses(&self, place: &Backend, count: u32) {
        let mut misses = place.misses.subscribe();
        // The backend owns the sender, so the channel never closes.
        while misses.wait_for(|misses| *misses >= count).await.is_ok() {
            if self.backends.iter().any(|place| place.is_ready.load(Ordering::Relaxed)) {
                return;
            }
            self.host.sleep(PROBE_INTERVAL).await;
        }
    }

    /// Connects to the first node that accepts a connection, and returns both.
    async fn connect_gateway(&self, balance: BalancePolicy) -> Option<(ConnectionGuard<'_>, TcpStream)> {
        for place in self.candidates(balance) {
            // Count the connection before it is made. Otherwise a burst of clients would all pick the same least-loaded
            // node.
            let open = place.open();
            if let Ok(Ok(node)) = self.host.timeout(PROBE_TIMEOUT, connect(&place.address)).await {
                return Some((open, node));
            }
        }
        None
    }

    /// Connects to the operator socket of a node that responds right now. A paused node's socket still accepts
    /// connections, and an operator's request cannot be retried. If no node responds in time, any node is used.
    async fn connect_operator(&self, operator: &UnixStream) -> Option<(&Backend, UnixStream)> {
        // All requests of one process go to the same node, because an import sends a file in several.
        let pid = operator.peer_cred().ok().and_then(|peer| peer.pid()).unwrap_or_default();
        let mut candidates = BalancePolicy::RoundRobin.order(&self.backends, pid.unsigned_abs() as usize);
        // Only nodes of the home region can store orders.
        candidates.retain(|backend| backend.tier == 0);
        for at in 0..candidates.len() {
            let probe = self.host.timeout(PROBE_TIMEOUT, request_readiness(&candidates[at].address));
            if matches!(probe.await, Ok(Ok(_))) {
                candidates.rotate_left(at);
                break;
            }
        }
        for place in candidates {
            let Ok(path) = SocketPath::of(&place.operator) else { continue };
            if let Ok(node) = UnixStream::connect(&path).await {
                return Some((place, node));
            }
        }
        None
    }

    fn acquire_permit(&self) -> Option<OwnedSemaphorePermit> {
        let place = self.connection_permits.clone().try_acquire_owned().ok();
        if place.is_none() {
            tracing::warn!(
                CONNECTIONS_MAX,
                "load balancer is at its connection limit; closing a new connection"
            );
        }
        place
    }

    /// Serves a client's connection in a new task.
    fn admit(self: Arc<Self>, client: TcpStream) {
        let Some(place) = self.acquire_permit() else { return };
        let host = self.host.clone();
        host.spawn("front", async move {
            proxy::serve(self, client).await;
            drop(place);
        });
    }

    /// Proxies an operator connection to a node, until either side closes it or the node stops responding.
    fn proxy_operator(self: Arc<Self>, mut operator: UnixStream) {
        let Some(place) = self.acquire_permit() else { return };
        let host = self.host.clone();
        host.spawn("front operator", async move {
            match self.connect_operator(&operator).await {
                Some((backend, mut node)) => tokio::select! {
                    _ = copy_bidirectional(&mut operator, &mut node) => {}
                    () = self.wait_until_abandoned(backend) => {}
                },
                None => tracing::warn!("load balancer found no node that accepts an operator connection"),
            }
            drop(place);
        });
    }

    async fn back_off(&self, error: &io::Error) {
        tracing::warn!(%error, "load balancer cannot accept a connection");
        self.host.sleep(ACCEPT_BACKOFF).await;
    }
}

async fn connect(address: &str) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(address).await?;
    // Reject a TCP self-connect: dialling an unused port in the ephemeral range can get that same port as its source.
    if stream.local_addr()? == stream.peer_addr()? {
        return Err(io::ErrorKind::ConnectionRefused.into());
    }
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// Requests `/readyz`. Returns the connection if the node is ready.
async fn request_readiness(address: &str) -> io::Result<Option<TcpStream>> {
    let mut stream = connect(address).await?;
    stream.write_all(READY_REQUEST).await?;
    let mut answer = [0; READY_RESPONSE.len()];
    stream.read_exact(&mut answer).await?;
    Ok((answer == READY_RESPONSE).then_some(stream))
}

/// Completes when the node closes the connection, discarding any data.
async fn wait_for_close(mut probe_stream: TcpStream) {
    let _ = tokio::io::copy(&mut probe_stream, &mut tokio::io::sink()).await;
}
