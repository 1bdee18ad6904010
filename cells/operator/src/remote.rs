//! Operator requests from another machine, through `ractor_cluster` over mutual TLS.
//!
//! A connection carries one request:
//!
//! 1. The command connects to the node's cluster address, and both sides verify certificates.
//! 2. The node checks the `operator` role and the list of revoked certificates, and sends a [`Greeting`].
//! 3. Each side attaches the connection to its `NodeServer`.
//! 4. The command calls the node's operator actor with the greeting's ticket and the request.
//!
//! The library's messages carry no identity, so the ticket ties the call to the certificate. Its queues are unbounded,
//! so [`relay`] limits the bytes of a connection.

mod actor;
pub mod address;
pub(super) mod client;
mod revocation;
pub(super) mod server;

use super::REPLY_BYTES_MAX;
use cells_transport::credentials::Credentials;
use ractor_cluster::node::NodeConnectionMode;
use ractor_cluster::{BoxRead, BoxWrite, ClusterBidiStream, IncomingEncryptionMode, NodeServer};
use rustls::server::ResolvesServerCertUsingSni;
use serde::{Deserialize, Serialize};
use std::{io, net::Ipv4Addr, sync::Arc};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, DuplexStream};

/// Maximum number of bytes that either side reads from a connection: one request or reply, and the library's frames.
const CONNECTION_BYTES_MAX: u64 = REPLY_BYTES_MAX as u64 + 64 * 1024;
/// Capacity of the buffer between a connection and the `NodeServer`.
const PIPE_BYTES: usize = 64 * 1024;
/// The library requires a shared cookie. It is no credential, because the certificates have been verified before.
const COOKIE: &str = "waggle-operator-1";

/// The node's first message, as one line of JSON.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Greeting {
    /// The connection is accepted, and its call must present this text.
    Ticket(String),
    /// The certificate is not an operator's.
    NotAnOperator,
    /// The certificate has been revoked.
    Revoked,
    /// The node serves its maximum number of connections.
    Busy,
}

/// The `NodeServer`'s end of a connection.
struct Pipe(DuplexStream);

impl ClusterBidiStream for Pipe {
    fn split(self: Box<Self>) -> (BoxRead, BoxWrite) {
        let (reader, writer) = tokio::io::split(self.0);
        (Box::new(reader), Box::new(writer))
    }
}

/// Returns the end of a connection for the `NodeServer`, and the future that moves bytes to and from it. The future
/// completes when either side closes or the peer exceeds [`CONNECTION_BYTES_MAX`]. Dropping it closes the connection.
fn relay(stream: impl AsyncRead + AsyncWrite) -> (Pipe, impl Future<Output = io::Result<u64>>) {
    let (near, far) = tokio::io::duplex(PIPE_BYTES);
    let copying = async move {
        let (from_peer, mut to_peer) = tokio::io::split(stream);
        let (mut from_server, mut to_server) = tokio::io::split(near);
        let mut from_peer = from_peer.take(CONNECTION_BYTES_MAX);
        tokio::select! {
            ended = tokio::io::copy(&mut from_peer, &mut to_server) => ended,
            ended = tokio::io::copy(&mut from_server, &mut to_peer) => ended,
        }
    };
    (Pipe(far), copying)
}

/// Builds a `NodeServer` that serves only attached connections. `name` must differ from that of every peer.
fn node_server(name: &str) -> Result<NodeServer, rustls::Error> {
    // The library always opens a listener. This one is on loopback and has no certificate, so every handshake fails.
    let no_certificate = rustls::ServerConfig::builder_with_provider(Credentials::provider())
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(ResolvesServerCertUsingSni::new()));
    let encryption = Some(IncomingEncryptionMode::Tls(Arc::new(no_certificate).into()));
    let mode = Some(NodeConnectionMode::Isolated);
    Ok(NodeServer::new(0, COOKIE.to_owned(), name.to_owned(), name.to_owned(), encryption, mode)
        .with_listen_addr(Ipv4Addr::LOCALHOST.into())
        .with_max_inbound_frame_size(CONNECTION_BYTES_MAX))
}

/// Returns 256 random bits as text.
fn random_text() -> io::Result<String> {
    Ok(hex::encode(cells_machine::secret()?))
}
