//! Opens the stream under a WebSocket: TCP for `ws://`, and TLS over it for `wss://`.

use rustls::{ClientConfig, RootCertStore, pki_types::ServerName};
use std::io;
use std::sync::{Arc, OnceLock};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tungstenite::http::Uri;

/// A connection to a gateway, with or without TLS.
pub(super) trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

/// Returns whether a URL asks for TLS.
fn is_secure(url: &str) -> bool {
    url.get(..4).is_some_and(|scheme| scheme.eq_ignore_ascii_case("wss:"))
}

/// Returns whether a client with the URL `own` can go to `other` without giving up TLS.
pub(super) fn keeps_tls(own: &str, other: &str) -> bool {
    is_secure(other) || !is_secure(own)
}

/// Connects to a URL's host. Without a configuration in `tls`, it stores one that trusts the system's roots.
pub(super) async fn connect(uri: &Uri, tls: &OnceLock<Arc<ClientConfig>>) -> io::Result<Box<dyn Stream>> {
    let invalid = || io::Error::new(io::ErrorKind::InvalidInput, "the URL must start with ws:// or wss://");
    let default_port = match uri.scheme_str() {
        Some("ws") => 80,
        Some("wss") => 443,
        _ => return Err(invalid()),
    };
    let host = uri.host().ok_or_else(invalid)?.trim_matches(['[', ']']);
    let stream = TcpStream::connect((host, uri.port_u16().unwrap_or(default_port))).await?;
    stream.set_nodelay(true)?;
    if uri.scheme_str() == Some("ws") {
        return Ok(Box::new(stream));
    }
    let name = ServerName::try_from(host.to_owned());
    let name = name.map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))?;
    let connector = TlsConnector::from(tls.get_or_init(system_roots).clone());
    Ok(Box::new(Box::pin(connector.connect(name, stream)).await?))
}

fn system_roots() -> Arc<ClientConfig> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    let builder =
        ClientConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
    let builder =
        builder.with_safe_default_protocol_versions().expect("the provider supports the default versions");
    Arc::new(builder.with_root_certificates(roots).with_no_client_auth())
}
