//! Opens the connections of the outbound HTTP client. Every connection passes the address guard here, including those
//! for redirects.

use super::{Config, Target, connect_timeout, resolve};
use actors_context::http_client::DeliveryError;
use cluster::host::Host;
use futures::{FutureExt, StreamExt, future::BoxFuture, stream::FuturesUnordered};
use hyper::{Uri, rt::Executor};
use hyper_util::client::legacy::connect::{Connected, Connection};
use hyper_util::rt::TokioIo;
use rustls::{ClientConfig, RootCertStore, pki_types::ServerName};
use std::{
    io,
    net::SocketAddr,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// How long an address may stay silent before the next one is tried alongside it (RFC 8305, 5).
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);

/// Runs the pool's background tasks on the host.
#[derive(Clone)]
pub(super) struct HostExecutor(pub(super) Host);

impl<F: Future<Output = ()> + Send + 'static> Executor<F> for HostExecutor {
    fn execute(&self, task: F) {
        self.0.spawn("outbound http", task);
    }
}

/// A connection to an app, with or without TLS.
pub(super) trait AppStream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> AppStream for S {}

impl Connection for Box<dyn AppStream + '_> {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

/// Connects only to the addresses and ports that the configuration allows.
#[derive(Clone)]
pub(super) struct GuardedConnector {
    host: Host,
    config: Config,
    tls: TlsConnector,
}

impl GuardedConnector {
    /// Creates a connector that trusts the system's root certificates.
    pub(super) fn new(host: Host, config: Config) -> Self {
        let mut roots = RootCertStore::empty();
        let found = rustls_native_certs::load_native_certs();
        for error in &found.errors {
            tracing::warn!(%error, "cannot load a system root certificate; skipping it");
        }
        roots.add_parsable_certificates(found.certs);
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let client = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
        let client = client.expect("the provider supports the default TLS versions");
        let client = client.with_root_certificates(roots).with_no_client_auth();
        Self { host, config, tls: Arc::new(client).into() }
    }

    async fn open(&self, url: &Uri) -> Result<Box<dyn AppStream>, DeliveryError> {
        let unreached =
            |what: &str, error: &dyn std::fmt::Display| DeliveryError::Unreached(format!("{what}: {error}"));
        let Target { name, port, is_https, .. } = Target::parse(&url.to_string())?;
        let addresses = resolve(&self.config, &name, port).await?;
        let tcp = connect_any(&self.host, addresses).await;
        let tcp = tcp.map_err(|error| unreached("cannot connect", &error))?;
        let _ = tcp.set_nodelay(true); // only affects latency
        if !is_https {
            return Ok(Box::new(tcp));
        }
        let server = ServerName::try_from(name).map_err(|error| unreached("invalid host name", &error))?;
        let tls = self.tls.connect(server, tcp).await;
        Ok(Box::new(tls.map_err(|error| unreached("TLS handshake failed", &error))?))
    }
}

impl tower_service::Service<Uri> for GuardedConnector {
    type Response = TokioIo<Box<dyn AppStream>>;
    type Error = DeliveryError;
    type Future = BoxFuture<'static, Result<Self::Response, DeliveryError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), DeliveryError>> {
        Poll::Ready(Ok(()))
    }

    /// Has a timeout of its own, because the pool goes on connecting after the request has found another connection.
    fn call(&mut self, url: Uri) -> Self::Future {
        let (connector, limit) = (self.clone(), Duration::from_millis(self.config.timeout_ms));
        async move {
            let stream = connector.host.timeout(limit, Box::pin(connector.open(&url))).await;
            stream.map_err(|_| connect_timeout(&connector.config))?.map(TokioIo::new)
        }
        .boxed()
    }
}

/// Returns the first connection that succeeds, or the last error. The addresses are tried in order.
async fn connect_any(host: &Host, addresses: Vec<SocketAddr>) -> io::Result<TcpStream> {
    let (mut untried, mut attempts) = (addresses.into_iter(), FuturesUnordered::new());
    let mut last_error = io::Error::from(io::ErrorKind::AddrNotAvailable);
    loop {
        if let Some(address) = untried.next() {
            attempts.push(TcpStream::connect(address));
        }
        match host.timeout(ATTEMPT_DELAY, attempts.next()).await {
            Ok(Some(Ok(stream))) => return Ok(stream),
            Ok(Some(Err(error))) => last_error = error,
            Ok(None) => return Err(last_error),
            Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::{TcpListener, TcpSocket};

    #[test]
    fn a_refused_address_gives_way_to_the_next() {
        let machine = cells_machine::Machine::start(cells_machine::Threads::default()).unwrap();
        let host = machine.host();
        machine.block_on(async {
            // A bound socket that does not listen refuses connections.
            let socket = TcpSocket::new_v4().unwrap();
            socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let (closed, open) = (socket.local_addr().unwrap(), listener.local_addr().unwrap());
            let stream = connect_any(&host, vec![closed, closed, open]).await.unwrap();
            assert_eq!(stream.peer_addr().unwrap(), open);
            let error = connect_any(&host, vec![closed]).await.unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::ConnectionRefused);
        });
    }
}
