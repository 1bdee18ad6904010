//! Connects a node to the other storing regions, for replication and for forwarding clients.

use super::cluster_mode::ClusterMembership;
use super::credential_reloader::{CredentialReloader, CredentialSource};
use super::{BootError, JoinError};
use actors_replication::{Peering, RegionLink, Services, serve_witness};
use actors_store::{Store, memory::MemoryStore};
use bytes::Bytes;
use cells_config::{Config, WITNESS_ROLE};
use cells_http::forwarding::{PeerRegions, RegionStream};
use cells_http::{Gateway, Phase};
use cells_transport::storing_regions::{CallHandler, ClientStream, ForwardedClients, RegionLinks};
use cluster::host::Host;
use cluster::node::{Node, NodeId};
use cluster::region::RegionId;
use cluster::transport::link::roles::{Role, Roles};
use cluster::transport::rpc::Rpc;
use futures::future::BoxFuture;
use std::collections::BTreeSet;
use std::{fs, sync::Arc, time::Duration};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

/// The file in the data directory that names the node's storing region, once the node has had peers.
const REGION_FILE: &str = "storing-region";
/// The services that need no certificate for channels. They allow nothing that a gateway cannot do in its own region.
const GATEWAY_SERVICES: &[&str] = &["files.mirror", "journal.post", "regions.find"];

/// Starts the links, if the node has peers in other storing regions.
pub(super) async fn connect(
    host: &Host,
    config: &Config,
    me: &Node,
    gateway: &Gateway,
    handles: Option<&ClusterMembership>,
) -> Result<Option<Peering>, BootError> {
    let region = config.regions().map_err(JoinError::Region)?.home;
    let mut listed = config.peer_regions().map_err(JoinError::Region)?;
    check_region(config, &region).map_err(JoinError::Region)?;
    if listed.is_empty() {
        return Ok(None);
    }
    let roles = Roles::named(config.node.roles.iter().map(String::as_str).filter(|role| *role != "store"));
    let peers: BTreeSet<RegionId> = listed.iter().map(|(region, _)| region.clone()).collect();
    let witnesses = config.witnesses().map_err(JoinError::Region)?;
    listed.extend(witnesses.iter().cloned().filter_map(|(name, address)| Some((name, address?))));
    let clients = Arc::new(Clients(roles.has(Role::Gateway).then(|| gateway.clone())));
    let links = start_links(host, config, me, roles, listed, clients).await?;

    let cluster = handles.map(|handles| handles.rpc.clone());
    let adapter =
        Arc::new(Peers { links: links.clone(), storing: peers.clone(), me: me.id.clone(), cluster });
    gateway.forward_to(peers.iter().cloned().collect(), adapter.clone());
    let mut peering = Peering::new(region, peers, adapter);
    peering.lag_max = Duration::from_secs(config.replication.lag_max_s);
    peering.witness.names = witnesses.into_iter().map(|(name, _)| name).collect();
    peering.witness.period = Duration::from_secs(config.replication.witness_period_s);
    peering.witness.async_loss_max = Duration::from_secs(config.replication.async_failover_loss_s);
    let handler = handler_of(peering.services.clone());
    links.serve(roles.has(Role::Channels).then_some(handler), GATEWAY_SERVICES);
    Ok(Some(peering))
}

/// Answers the storing regions, if the node is a witness. It keeps its terms in memory, because a start ends the open
/// ones anyway.
#[cluster::boxed]
pub(super) async fn start_witness(host: &Host, config: &Config, me: &Node) -> Result<(), BootError> {
    if !config.node.has_role(WITNESS_ROLE) {
        return Ok(());
    }
    let links = start_links(host, config, me, Roles::NONE, Vec::new(), Arc::new(Clients(None))).await?;
    let store: Arc<dyn Store> = Arc::new(MemoryStore::new());
    let services = Services::default();
    serve_witness(host, &store, &services);
    links.serve(Some(handler_of(services)), &[]);
    host.spawn("witness", async move {
        let _kept = links;
        std::future::pending().await
    });
    Ok(())
}

fn handler_of(services: Services) -> CallHandler {
    Box::new(move |from, service, request| services.handle(from, service, request))
}

async fn start_links(
    host: &Host,
    config: &Config,
    me: &Node,
    roles: Roles,
    listed: Vec<(RegionId, String)>,
    clients: Arc<Clients>,
) -> Result<Arc<RegionLinks>, BootError> {
    let region = config.regions().map_err(JoinError::Region)?.home;
    let folder = config.replication_credentials().to_owned();
    let source = CredentialSource { folder, node: me.id.clone(), cell: me.cell.clone(), roles };
    let stamps = source.modified_times();
    let loaded = source.read()?;

    let listener = match config.replication.listen.as_str() {
        "" => None,
        address => {
            Some(TcpListener::bind(address).await.map_err(|e| BootError::Listen(address.to_owned(), e))?)
        }
    };
    let links = RegionLinks::start(host, (me, &region), listener, &loaded.credentials, listed, clients)
        .map_err(JoinError::Tls)?;

    loaded.report_expiry();
    host.spawn_critical(
        "region renewal",
        CredentialReloader::new(host, source, stamps, links.inbound(), None).run(),
    );
    Ok(links)
}

/// Refuses a node that has lost its peers or changed its region. It would serve other regions' workspaces as its own.
fn check_region(config: &Config, region: &RegionId) -> Result<(), String> {
    let file = config.node.data.join(REGION_FILE);
    let has_peers = !config.replication.peers.is_empty();
    match fs::read_to_string(&file).unwrap_or_default().trim() {
        "" if has_peers => fs::write(&file, region.as_str()).map_err(|e| format!("{}: {e}", file.display())),
        "" => Ok(()),
        earlier if has_peers && earlier == region.as_str() => Ok(()),
        earlier => Err(format!(
            "this node belongs to {earlier}, one of several storing regions, and did not start. Restore node.region \
             and replication.peers, or the flag --storing-regions. If no workspace has ever had a standby or moved, \
             you can delete {} instead",
            file.display()
        )),
    }
}

/// The node's gateway, if it has that role.
struct Clients(Option<Gateway>);

impl ForwardedClients for Clients {
    fn is_ready(&self) -> bool {
        self.0.as_ref().is_some_and(|gateway| gateway.phase() == Phase::Ready)
    }
    fn serve(&self, stream: ClientStream) {
        if let Some(gateway) = &self.0 {
            gateway.serve_forwarded(Box::new(stream));
        }
    }
}

struct Peers {
    links: Arc<RegionLinks>,
    /// The other storing regions. Any other listed region is a witness.
    storing: BTreeSet<RegionId>,
    me: NodeId,
    cluster: Option<Rpc>,
}

impl RegionLink for Peers {
    fn call(
        &self,
        region: &RegionId,
        service: &str,
        request: Bytes,
    ) -> BoxFuture<'static, Result<Bytes, String>> {
        let links = self.links.clone();
        let region = region.clone();
        let service = service.to_owned();
        if !self.storing.contains(&region) {
            return Box::pin(async move { links.call_witness(&region, &service, request).await });
        }
        Box::pin(async move { links.call(&region, &service, request).await })
    }
}

impl PeerRegions for Peers {
    fn connect(&self, region: RegionId) -> BoxFuture<'_, Result<(RegionStream, CancellationToken), String>> {
        Box::pin(async move {
            let (stream, ended) = self.links.connect(&region).await?;
            Ok((Box::new(stream) as RegionStream, ended))
        })
    }
    fn is_own_node(&self, node: &NodeId) -> bool {
        *node == self.me || self.cluster.as_ref().is_some_and(|rpc| rpc.roles(node) != Roles::NONE)
    }
}
