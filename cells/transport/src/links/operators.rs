//! Connections of remote operators. They use a node's link address and certificate, and differ from links by the
//! application protocol that TLS negotiates (ALPN).

use super::HandshakeError;
use crate::credentials::{Credentials, NODES, operator_certificate_id, operator_of};
use rustls::{pki_types::ServerName, version::TLS13};
use std::{
    io,
    net::SocketAddr,
    sync::{Arc, OnceLock},
};
use tokio::net::TcpStream;
use tokio_rustls::{TlsConnector, client, server};

/// The application protocol of operators. Links negotiate none.
pub(super) const PROTOCOL: &[u8] = b"waggle-operator/1";

/// An inbound connection for operator requests, with a certificate from the cluster's CA.
pub struct OperatorConnection {
    /// The stream.
    pub stream: Box<server::TlsStream<TcpStream>>,
    /// The peer's address.
    pub address: SocketAddr,
    /// The operator's name, or `None` if the certificate lacks the operator role.
    pub operator: Option<String>,
}

impl OperatorConnection {
    /// Returns the [id](operator_certificate_id) of the operator's certificate.
    pub fn certificate_id(&self) -> Option<String> {
        operator_certificate_id(self.stream.get_ref().1.peer_certificates()?.first()?)
    }
}

/// Ends the link handshake of a connection that is an operator's, or carries forwarded clients.
#[derive(Debug, thiserror::Error)]
#[error("the connection is not a link")]
pub(super) struct Diverted;

/// Returns whether a handshake ended only because the connection is not a link.
pub(super) fn is_diverted(error: &HandshakeError) -> bool {
    matches!(error, HandshakeError::Io(error) if error.get_ref().is_some_and(|inner| inner.is::<Diverted>()))
}

type Handler = Box<dyn Fn(OperatorConnection) + Send + Sync>;

/// The receiver of a node's operator connections. They are closed until it is set.
#[derive(Clone, Default)]
pub(super) struct OperatorHandler(Arc<OnceLock<Handler>>);

impl OperatorHandler {
    pub(super) fn set(&self, handler: Handler) {
        assert!(self.0.set(handler).is_ok(), "a node has one handler for operators");
    }

    /// Returns the stream if it is a link's. Passes an operator's stream to the handler.
    pub(super) fn divert(
        &self,
        stream: server::TlsStream<TcpStream>,
    ) -> Result<server::TlsStream<TcpStream>, HandshakeError> {
        let (tcp, tls) = stream.get_ref();
        if tls.alpn_protocol() != Some(PROTOCOL) {
            return Ok(stream);
        }
        let address = tcp.peer_addr()?;
        let operator = tls.peer_certificates().and_then(<[_]>::first).and_then(operator_of);
        if let Some(handler) = self.0.get() {
            handler(OperatorConnection { stream: Box::new(stream), address, operator });
        }
        Err(HandshakeError::Io(io::Error::other(Diverted)))
    }
}

/// Builds the TLS configuration of an operator.
///
/// # Errors
/// The credentials are invalid, for example because the key does not match the certificate.
pub fn connector(credentials: &Credentials) -> Result<TlsConnector, rustls::Error> {
    let mut config = rustls::ClientConfig::builder_with_provider(Credentials::provider())
        .with_protocol_versions(&[&TLS13])?
        .with_root_certificates(credentials.roots()?)
        .with_client_auth_cert(credentials.chain(), credentials.key())?;
    config.alpn_protocols = vec![PROTOCOL.to_vec()];
    Ok(Arc::new(config).into())
}

/// Connects to the node at `HOST:PORT` as an operator. A rejection of the certificate is reported by the first read.
pub async fn connect(connector: &TlsConnector, address: &str) -> io::Result<client::TlsStream<TcpStream>> {
    let tcp = TcpStream::connect(address).await?;
    tcp.set_nodelay(true)?;
    let name = ServerName::try_from(NODES).expect("the constant is a valid DNS name");
    let stream = connector.connect(name, tcp).await?;
    if stream.get_ref().1.alpn_protocol() != Some(PROTOCOL) {
        return Err(io::Error::other("the node's version does not serve remote operators; upgrade it"));
    }
    Ok(stream)
}
