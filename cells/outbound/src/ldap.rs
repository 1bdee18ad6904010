//! The LDAP client, on `ldap3`.
//!
//! An owner chooses the server, so it is not trusted. This module opens the connection through the address guard and
//! encrypts it. `ldap3` gets one end of a socket pair, and only the messages that are within the limits.

mod connection;
mod messages;
mod pinned;

use crate::http_client::connector::{AppStream, connect_any, tcp_attempts, tls_connector};
use crate::http_client::{Config, network_of, resolve_any_port};
use actors_context::Context;
use actors_sso::ldap::client::{Client, ClientError, Connection, Server};
use cells_network::Network;
use cluster::host::Host;
use futures::future::BoxFuture;
use rustls::pki_types::ServerName;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio_rustls::TlsConnector;

const LDAP_PORT: u16 = 389;
const LDAPS_PORT: u16 = 636;
/// The ports that need no `outbound.private`. The last two are those of Active Directory's global catalog.
const PUBLIC_PORTS: [u16; 4] = [LDAP_PORT, LDAPS_PORT, 3268, 3269];

/// Lets a node use LDAP directories. `config` is the address guard's.
pub fn attach(context: &Context, config: &Config) {
    let client = GuardedClient {
        host: context.host.clone(),
        config: config.clone(),
        network: network_of(context),
        default_tls: OnceLock::new(),
    };
    actors_sso::ldap::attach(context, Arc::new(client));
}

struct GuardedClient {
    host: Host,
    config: Config,
    network: Network,
    /// It is built at its first use, because it reads the system's certificates.
    default_tls: OnceLock<TlsConnector>,
}

impl GuardedClient {
    fn tls(&self, ca_certificates: &str) -> Result<TlsConnector, String> {
        if ca_certificates.is_empty() {
            return Ok(self.default_tls.get_or_init(|| tls_connector(&self.network)).clone());
        }
        pinned::connector(ca_certificates)
    }

    async fn open(&self, server: &Server<'_>) -> Result<Box<dyn AppStream>, String> {
        let is_ldaps = server.url.scheme() == "ldaps";
        let name = server.url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        let port = server.url.port().unwrap_or(if is_ldaps { LDAPS_PORT } else { LDAP_PORT });
        if !self.config.private && !PUBLIC_PORTS.contains(&port) {
            return Err(format!("port {port} is not one of LDAP's (outbound.private)"));
        }

        let addresses =
            resolve_any_port(&self.config, name, port).await.map_err(|error| error.to_string())?;
        let connected = connect_any(&self.host, tcp_attempts(addresses)).await;
        let mut tcp = connected.map_err(|error| format!("cannot connect: {error}"))?;
        let _ = tcp.set_nodelay(true); // only affects latency

        if !is_ldaps {
            // The address decides, because a name such as localhost can resolve to any.
            let is_loopback = tcp.peer_addr().is_ok_and(|peer| peer.ip().to_canonical().is_loopback());
            if !server.start_tls.is_needed(is_loopback) {
                return Ok(Box::new(tcp));
            }
            messages::start_tls(&mut tcp).await.map_err(|error| {
                format!("StartTLS failed, so no password was sent: {error}; enable it on the server, or use ldaps://")
            })?;
        }

        let name =
            ServerName::try_from(name.to_owned()).map_err(|error| format!("invalid host name: {error}"))?;
        let tls = Box::pin(self.tls(server.ca_certificates)?.connect(name, tcp)).await;
        Ok(Box::new(tls.map_err(|error| format!("TLS handshake failed: {error}"))?))
    }
}

impl Client for GuardedClient {
    fn connect<'a>(&'a self, server: Server<'a>) -> BoxFuture<'a, Result<Box<dyn Connection>, ClientError>> {
        Box::pin(async move {
            let limit_ms = self.config.timeout_ms;
            let opened =
                self.host.timeout(Duration::from_millis(limit_ms), Box::pin(self.open(&server))).await;
            let opened = opened.unwrap_or_else(|_| Err(format!("cannot connect within {limit_ms} ms")));
            connection::start(&self.host, opened.map_err(ClientError::Failed)?, server.bytes_max).await
        })
    }
}
