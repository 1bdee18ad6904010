//! TCP with mutual TLS 1.3. Both sides present a certificate from the cluster's own CA.

use super::operators::{self, OperatorConnection, OperatorHandler};
use super::{HandshakeError, PeerAuthError, PeerIdentity, PeerStream, PendingAccept, StreamLinks, Transport};
use crate::credentials::{Credentials, NODES, cell_of, expires_us, micros, node_of, roles_of};
use crate::storing_regions::{ClientStream, ForwardedClients};
use cluster::host::Host;
use cluster::node::Node;
use cluster::transport::link::roles::Role;
use parking_lot::Mutex;
use proto::ts::Micros;
use rustls::{
    CertificateError, CommonState,
    client::Resumption,
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::{NoServerSessionStorage, WebPkiClientVerifier, danger::ClientCertVerifier},
    version::TLS13,
};
use std::{io, sync::Arc, time::Duration};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

/// Backoff after a failed accept, for example when file descriptors run out.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);
/// The application protocol of connections that carry the clients of another storing region.
const FORWARDING: &[u8] = b"waggle-forward/1";

/// The TLS transport of one node.
pub struct TlsTransport {
    host: Host,
    listener: Option<TcpListener>,
    sides: Arc<Mutex<TlsEndpoints>>,
    /// Present if the peers are in other storing regions.
    clients: Option<Arc<dyn ForwardedClients>>,
    operators: OperatorHandler,
    /// Why the credentials that were offered last are not in use, if they are not.
    rejection: Mutex<Option<String>>,
}

/// The TLS configurations for new inbound and outbound connections.
#[derive(Clone)]
struct TlsEndpoints {
    acceptor: TlsAcceptor,
    connector: TlsConnector,
    /// Whether this node's certificate names a cell.
    names_cell: bool,
}

impl TlsTransport {
    /// Creates a transport that presents these credentials and accepts peers from the same CA.
    ///
    /// # Errors
    /// The credentials are invalid, for example because the key does not match the certificate.
    pub fn new(host: &Host, listener: TcpListener, credentials: &Credentials) -> Result<Self, rustls::Error> {
        let sides = Arc::new(Mutex::new(TlsEndpoints::of(credentials)?));
        Ok(Self { listener: Some(listener), ..Self::without_listener(host, sides) })
    }

    fn without_listener(host: &Host, sides: Arc<Mutex<TlsEndpoints>>) -> Self {
        Self {
            host: host.clone(),
            listener: None,
            sides,
            clients: None,
            operators: Default::default(),
            rejection: Default::default(),
        }
    }

    /// Like [`Self::new`], for peers in other storing regions.
    pub(crate) fn between_regions(
        host: &Host,
        listener: Option<TcpListener>,
        credentials: &Credentials,
        clients: Arc<dyn ForwardedClients>,
    ) -> Result<Self, rustls::Error> {
        let sides = Arc::new(Mutex::new(TlsEndpoints::of(credentials)?));
        Ok(Self { listener, clients: Some(clients), ..Self::without_listener(host, sides) })
    }

    /// Returns a transport that only connects, always with this one's current credentials.
    pub(crate) fn dialler(&self) -> Self {
        Self { clients: self.clients.clone(), ..Self::without_listener(&self.host, self.sides.clone()) }
    }

    /// Connects to a gateway of another storing region. The handshake fails unless it is ready for clients.
    #[cluster::boxed]
    pub(crate) async fn connect_for_clients(&self, address: &str) -> Result<ClientStream, HandshakeError> {
        let mut config = rustls::ClientConfig::clone(self.sides().connector.config());
        config.alpn_protocols = vec![FORWARDING.to_vec()];
        require_gateway(Box::pin(connect(Arc::new(config).into(), address)).await?)
    }

    /// Replaces the certificate and the trusted CAs for new connections.
    ///
    /// # Errors
    /// As for [`Self::new`], or the certificate does not verify against the new CAs, or it lacks the cell that the
    /// current one names. Nothing changes in that case.
    pub(crate) fn renew(&self, credentials: &Credentials) -> Result<(), rustls::Error> {
        let sides = TlsEndpoints::of(credentials)?;
        if self.sides().names_cell && !sides.names_cell {
            let why =
                "the new certificate names no cell, so links to other cells could fail; issue it with --cell";
            return Err(rustls::Error::General(why.to_owned()));
        }
        let now = UnixTime::since_unix_epoch(Duration::from_micros(self.host.now_us()));
        verifier(credentials)?.verify_client_cert(&credentials.chain()[0], &[], now)?;
        *self.sides.lock() = sides;
        Ok(())
    }

    fn sides(&self) -> TlsEndpoints {
        self.sides.lock().clone()
    }
}

/// Builds the verifier for the certificates of connecting peers.
fn verifier(credentials: &Credentials) -> Result<Arc<dyn ClientCertVerifier>, rustls::Error> {
    let builder = WebPkiClientVerifier::builder_with_provider(credentials.roots()?, Credentials::provider());
    builder.build().map_err(|error| rustls::Error::General(error.to_string()))
}

impl TlsEndpoints {
    fn of(credentials: &Credentials) -> Result<Self, rustls::Error> {
        let provider = Credentials::provider();
        let mut server = rustls::ServerConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&[&TLS13])?
            .with_client_cert_verifier(verifier(credentials)?)
            .with_single_cert(credentials.chain(), credentials.key())?;
        let mut client = rustls::ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13])?
            .with_root_certificates(credentials.roots()?)
            .with_client_auth_cert(credentials.chain(), credentials.key())?;
        // Disable session resumption, so every connection verifies the certificates and rejects expired ones.
        server.session_storage = Arc::new(NoServerSessionStorage {});
        server.send_tls13_tickets = 0;
        client.resumption = Resumption::disabled();
        server.alpn_protocols = vec![operators::PROTOCOL.to_vec()];
        let names_cell = matches!(credentials.cell(), Ok(Some(_)));
        Ok(Self { acceptor: Arc::new(server).into(), connector: Arc::new(client).into(), names_cell })
    }
}

async fn connect(
    connector: TlsConnector,
    address: &str,
) -> Result<PeerStream<TlsStream<TcpStream>>, HandshakeError> {
    let tcp = TcpStream::connect(address).await?;
    tcp.set_nodelay(true)?;
    let name = ServerName::try_from(NODES).expect("the constant is a valid DNS name");
    let stream = connector.connect(name, tcp).await?;
    let proved = Some(peer_identity(stream.get_ref().1)?);
    Ok(PeerStream { stream: stream.into(), proved })
}

/// Only gateways may see clients' requests, or state a client's address.
fn require_gateway(peer: PeerStream<ClientStream>) -> Result<ClientStream, HandshakeError> {
    if peer.proved.is_some_and(|proved| proved.roles.has(Role::Gateway)) {
        Ok(peer.stream)
    } else {
        Err(HandshakeError::Io(io::Error::other("the peer's certificate lacks the role gateway")))
    }
}

impl Transport for TlsTransport {
    /// Host and port.
    type Address = String;
    type Stream = TlsStream<TcpStream>;

    async fn connect(&self, address: &String) -> Result<PeerStream<Self::Stream>, HandshakeError> {
        connect(self.sides().connector, address).await
    }

    async fn accept(&self) -> Option<PendingAccept<Self::Stream>> {
        let Some(listener) = &self.listener else { return std::future::pending().await };
        let tcp = loop {
            match listener.accept().await {
                Ok((tcp, _)) => break tcp,
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection from a node");
                    self.host.sleep(ACCEPT_BACKOFF).await;
                }
            }
        };

        let mut acceptor = self.sides().acceptor;
        let operators = self.operators.clone();
        let clients = self.clients.clone().filter(|clients| clients.is_ready());
        if clients.is_some() {
            let mut config = rustls::ServerConfig::clone(acceptor.config());
            config.alpn_protocols = vec![FORWARDING.to_vec()];
            acceptor = Arc::new(config).into();
        }

        Some(Box::pin(async move {
            tcp.set_nodelay(true)?;
            let stream = operators.divert(acceptor.accept(tcp).await?)?;
            let proved = Some(peer_identity(stream.get_ref().1)?);
            let is_forwarding = stream.get_ref().1.alpn_protocol() == Some(FORWARDING);
            let peer = PeerStream { stream: TlsStream::from(stream), proved };
            if is_forwarding && let Some(clients) = clients {
                clients.serve(require_gateway(peer)?);
                return Err(HandshakeError::Io(io::Error::other(operators::Diverted)));
            }
            Ok(peer)
        }))
    }

    /// A certificate without a cell is valid in any cell. If neither certificate names one, the cluster was not set up
    /// for several cells, and different cells are a mistake in the configuration, except between storing regions.
    fn check_cell(&self, stream: &Self::Stream, me: &Node, peer: &Node) -> Result<(), HandshakeError> {
        let proved = cell_of(peer_certificate(stream.get_ref().1)?);
        let name = peer.id.clone();
        let said = peer.cell.clone();
        match proved.map_err(|error| HandshakeError::Unproved(error.into()))? {
            Some(proved) if proved != said => {
                Err(HandshakeError::ForeignCertificate { peer: name, proved, said })
            }
            None if said != me.cell && !self.sides().names_cell && self.clients.is_none() => {
                Err(HandshakeError::OtherCell { peer: name, theirs: said, ours: me.cell.clone() })
            }
            _ => Ok(()),
        }
    }
}

impl HandshakeError {
    /// Returns whether one side does not trust the CA of the other side's certificate.
    pub fn is_other_authority(&self) -> bool {
        self.metric_label() == "other_authority"
    }
}

impl StreamLinks<TlsTransport> {
    /// Sets the receiver of operators' connections. It must not block. Call this at most once.
    pub fn on_operator(&self, handler: impl Fn(OperatorConnection) + Send + Sync + 'static) {
        self.0.transport.operators.set(Box::new(handler));
    }

    /// See [`TlsTransport::renew`].
    pub fn renew(&self, credentials: &Credentials) -> Result<(), rustls::Error> {
        self.0.transport.renew(credentials)
    }

    /// Records why the credential files are not in use, or with `None` that they are.
    pub fn set_rejection(&self, why: Option<String>) {
        *self.0.transport.rejection.lock() = why;
    }

    /// Returns the reason that [`Self::set_rejection`] has recorded.
    pub fn rejection(&self) -> Option<String> {
        self.0.transport.rejection.lock().clone()
    }

    /// Returns the expiry time of the certificate currently presented at an address. Fails if no cluster node responds
    /// there, or if it rejects this node.
    #[cluster::boxed]
    pub async fn check_certificate(&self, address: &String) -> Result<Micros, HandshakeError> {
        match self.0.start_query(address).await {
            Ok(query) => expires_us(peer_certificate(query.stream.get_ref().1)?)
                .map_err(|error| HandshakeError::Unproved(error.into())),
            Err(HandshakeError::Unproved(PeerAuthError::Tls(rustls::Error::InvalidCertificate(
                CertificateError::ExpiredContext { not_after, .. },
            )))) => Ok(micros(not_after)),
            Err(error) => Err(error),
        }
    }
}

/// Returns the peer's certificate.
fn peer_certificate(connection: &CommonState) -> Result<&CertificateDer<'static>, HandshakeError> {
    let shown = connection.peer_certificates().and_then(<[_]>::first);
    Ok(shown.ok_or_else(|| io::Error::from(io::ErrorKind::InvalidData))?)
}

/// Returns the node name and roles in the peer's certificate.
fn peer_identity(connection: &CommonState) -> Result<PeerIdentity, HandshakeError> {
    let shown = peer_certificate(connection)?;
    let proved = || Ok(PeerIdentity { node: node_of(shown)?, roles: roles_of(shown)? });
    proved().map_err(|error| HandshakeError::Unproved(PeerAuthError::Unnamed(error)))
}
