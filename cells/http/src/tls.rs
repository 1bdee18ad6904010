//! TLS for clients: https and wss on the gateway's address, with a certificate that is reloaded when its files change.
//!
//! Owns: the certificate in use, and the contents of the files as last read.
//! Promises: valid files apply to new connections within a few seconds; invalid ones are logged and ignored.
//! May lose: files that were replaced again before they were read.
//! Never does: close a connection because the certificate changed.

mod certificate;
mod stream;

use crate::admission::HandshakePermit;
use crate::forwarding::Duplex;
use crate::linger::linger;
use crate::{Gateway, http};
pub use certificate::TlsError;
pub use certificate::validity_s;
use certificate::{PemFiles, PemPair};
use cluster::host::Host;
use parking_lot::Mutex;
use proto::ts::Micros;
use rustls::ServerConfig;
use std::{io, sync::Arc, time::Duration};
use stream::{MovableTcp, MovableTls};
use tokio::{io::AsyncWriteExt, net::TcpStream};
use tokio_rustls::TlsAcceptor;

/// How often the files are read. A change applies once two reads agree, because the files are written one by one.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The first byte of a TLS connection: the record type of a handshake.
const HANDSHAKE_RECORD: u8 = 22;
/// The response to a client that speaks plain HTTP.
const USE_HTTPS: &[u8] = b"HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain\r\nconnection: close\r\n\r\n\
                           This port serves TLS. Use https:// or wss:// in the URL.\n";

/// A gateway's certificate. Clones share it.
#[derive(Clone)]
pub struct Tls(Arc<Mutex<Arc<ServerConfig>>>);

impl Tls {
    /// Loads `gateway.tls_cert` and `gateway.tls_key`, and reloads them until the machine stops. Returns `None` if
    /// neither is set.
    ///
    /// # Errors
    /// Only one of them is set, or the files are not a certificate chain and its key. A certificate that has expired
    /// is only logged, so that the node can start and pick up its renewal.
    pub fn start(host: &Host, config: &crate::Config) -> Result<Option<Self>, TlsError> {
        let Some(files) = PemFiles::of(config)? else { return Ok(None) };
        let pair = files.read()?;
        let tls = Self(Arc::new(Mutex::new(files.server_config(&pair)?)));
        if let Err(error) = files.check_dates(&pair, host.now_us()) {
            tracing::warn!(%error, "clients will reject the TLS certificate until it is replaced");
        }
        pair.report_expiry();
        host.spawn("tls reload", tls.clone().reload(host.clone(), files, pair));
        Ok(Some(tls))
    }

    async fn reload(self, host: Host, files: PemFiles, first: PemPair) {
        let mut loaded = first.clone();
        let mut previous = Ok(first);
        let mut reported = None;
        loop {
            host.sleep(POLL_INTERVAL).await;
            let source = files.clone();
            let Some(read) = host.blocking(move || source.read()).await else { return };
            // Two equal reads in a row keep a half-written pair of files from being loaded.
            if std::mem::replace(&mut previous, read.clone()) != read || read.as_ref() == Ok(&loaded) {
                reported = None;
                continue;
            }

            // Invalid files are tried at each poll, because a certificate that is not valid yet becomes valid.
            match read.and_then(|pair| self.replace(&files, &pair, host.now_us()).map(|()| pair)) {
                Ok(pair) => {
                    pair.report_expiry();
                    loaded = pair;
                    metrics::counter!("waggle_tls_reloads_total", "ok" => "true").increment(1);
                    tracing::info!("loaded a new TLS certificate");
                }
                Err(error) if reported.as_ref() == Some(&error) => {}
                Err(error) => {
                    metrics::counter!("waggle_tls_reloads_total", "ok" => "false").increment(1);
                    tracing::error!(%error, "the new TLS certificate is invalid; keeping the previous one");
                    reported = Some(error);
                }
            }
        }
    }

    fn replace(&self, files: &PemFiles, pair: &PemPair, now_us: Micros) -> Result<(), TlsError> {
        let config = files.server_config(pair)?;
        files.check_dates(pair, now_us)?;
        *self.0.lock() = config;
        Ok(())
    }

    /// Performs the handshake for a listener other than a gateway's. The caller applies the timeout.
    #[cluster::boxed]
    pub async fn accept(&self, stream: TcpStream) -> io::Result<Box<dyn Duplex>> {
        let stream: MovableTls = self.handshake(stream).await?;
        Ok(stream as Box<dyn Duplex>)
    }

    #[cluster::boxed]
    async fn handshake(&self, mut stream: TcpStream) -> io::Result<MovableTls> {
        let mut first = [0];
        if stream.peek(&mut first).await? == 1 && first != [HANDSHAKE_RECORD] {
            stream.write_all(USE_HTTPS).await?;
            linger(&mut stream).await;
            return Err(io::Error::other("the client does not use TLS"));
        }
        let config = self.0.lock().clone();
        TlsAcceptor::from(config).accept(MovableTcp::new(stream)).await.map(Box::new)
    }
}

/// Performs the handshake within `handshake_timeout_ms`, then serves the connection.
pub(super) async fn serve(gateway: Gateway, tls: Tls, stream: TcpStream, permit: HandshakePermit) {
    let limit = Duration::from_millis(gateway.0.config.handshake_timeout_ms);
    let handshake = gateway.0.tls_turns.run(tls.handshake(stream));
    let handshake = gateway.0.host.timeout(limit, handshake).await;
    match handshake.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())) {
        Ok(stream) => http::serve(gateway, stream, permit, false).await,
        Err(error) => {
            metrics::counter!("waggle_http_errors_total", "kind" => "tls").increment(1);
            tracing::debug!(%error, "TLS handshake failed");
        }
    }
}
