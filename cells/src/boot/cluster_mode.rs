//! Joins a cluster: loads the node's credentials, starts gossip, and maintains links to the gossip members.

use super::credential_reloader::{CredentialReloader, CredentialSource};
use super::database::StoreFacts;
use super::eviction::{Cause, Eviction};
use super::name_check::{NameCheck, NameStatus};
use super::peer_tracker;
use super::remote_region::{self, NoDatagrams, RemoteDialler};
use actors_store::identity::StoreIdentity;
use cells_operator::certificates::CertificateChecker;
use cells_transport::credentials::CertificateError;
use cells_transport::credentials::folder::CredentialFileError;
use cells_transport::links::StreamLinks;
use cells_transport::links::tls::TlsTransport;
use cells_transport::links::udp::UdpDatagrams;
use cluster::host::Host;
use cluster::membership::gossip::{Datagrams, Gossip};
use cluster::membership::swim::{Address, AddressError, Identity, Swim, SwimConfig};
use cluster::node::{BootId, CellId, Node, NodeId};
use cluster::region::directory::Directory;
use cluster::region::{RegionSettings, RegionTracker};
use cluster::transport::link::LinkConfig;
use cluster::transport::link::roles::{Role, Roles};
use cluster::transport::rpc::Rpc;
use futures::FutureExt;
use futures::future::join_all;
use std::{io, net::SocketAddr, sync::Arc, time::Duration};
use tokio::net::TcpListener;

/// Number of attempts to find a port that is free for both TCP and UDP.
const BIND_ATTEMPTS_MAX: usize = 16;
/// A dead process holds its name for at most this long, because its links have gone silent by then.
const NAME_FREE_AFTER: Duration = Duration::from_secs(1);
/// Maximum number of times the seeds are asked whether the node's name is in use.
const NAME_CHECK_ROUNDS_MAX: u32 = 5;

/// The reason a node failed to join the cluster. Nothing is left running.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// The credentials cannot be read.
    #[error(transparent)]
    Credentials(#[from] CredentialFileError),
    /// Binding the address for other nodes failed.
    #[error("cannot listen for other nodes on {0}: {1}")]
    Listen(String, io::Error),
    /// The certificate does not grant the configured roles.
    #[error(
        "the certificate of {node} grants the roles {given}, but node.roles is {wanted}; issue a new certificate"
    )]
    Roles {
        /// The node's name.
        node: NodeId,
        /// The roles in the certificate.
        given: Roles,
        /// The roles in the configuration.
        wanted: Roles,
    },
    /// The certificate was issued for another cell.
    #[error(
        "the certificate of {node} names cell {given}, but node.cell is {wanted}; correct the setting, or issue a \
         new certificate with `waggle admin cluster cert {node} --cell {wanted}`"
    )]
    Cell {
        /// The node's name.
        node: NodeId,
        /// The cell in the certificate.
        given: CellId,
        /// The cell in the configuration.
        wanted: CellId,
    },
    /// The settings about regions are invalid, or they or the store contradict those of the cluster.
    #[error("{0}")]
    Region(String),
    /// The certificate contains no node name.
    #[error(transparent)]
    Unnamed(#[from] CertificateError),
    /// The TLS library rejected the credentials.
    #[error("invalid TLS credentials: {0}")]
    Tls(#[from] rustls::Error),
    /// An address is too long.
    #[error(transparent)]
    Address(#[from] AddressError),
    /// Another process is running under this node's name.
    #[error(
        "{node} is already running: {by} is connected to it (incarnation {holder}). Node names must be \
         unique: stop that process, or give this one its own name and certificate"
    )]
    Taken {
        /// The node's name.
        node: NodeId,
        /// The incarnation that holds the name.
        holder: BootId,
        /// The seed that reported it.
        by: String,
    },
    /// Another process held this node's name a moment ago, and it is unknown whether it still does.
    #[error(
        "cannot determine whether {node} is already running: {by} was connected to it (incarnation {holder}) \
         a moment ago and has not confirmed that it stopped. Nothing was started. Retry when {by} responds, \
         or remove that seed if it is permanently down"
    )]
    Unknown {
        /// The node's name.
        node: NodeId,
        /// The incarnation that held the name.
        holder: BootId,
        /// The seed that reported it.
        by: String,
    },
}

/// The handles of a node that has joined a cluster.
pub(super) struct ClusterMembership {
    /// RPC calls and one-way messages to peers.
    pub(super) rpc: Rpc,
    /// The links to peers.
    pub(super) links: Arc<StreamLinks<TlsTransport>>,
    /// The membership view.
    pub(super) gossip: Gossip,
    /// The address at which peers reach this node.
    pub(super) address: Address,
    /// Inspects the certificates of this node and its peers.
    pub(super) certificates: CertificateChecker,
    /// Tells when this node has to leave.
    pub(super) eviction: Eviction,
    /// Whether the public URL also routes to other nodes.
    pub(super) shares_url: bool,
}

/// Joins the cluster, unless the node is standalone. `own_url` is the URL of the node's own listener. `store`
/// describes the store that the node uses directly.
#[cluster::boxed]
pub(super) async fn join_if_clustered(
    host: &Host,
    me: &Node,
    config: &cells_config::Config,
    own_url: &str,
    store: Option<StoreFacts>,
) -> Result<Option<ClusterMembership>, JoinError> {
    if !config.cluster.is_clustered() {
        return Ok(None);
    }
    let regions = config.regions().map_err(JoinError::Region)?;
    let shares_url = config.actors.public_url != own_url;
    let roles = Roles::named(config.node.roles.iter().map(String::as_str));
    let identity = store.map(|store| store.identity);
    join(host, me, roles, &config.cluster, regions, shares_url, identity).await.map(Some)
}

async fn join(
    host: &Host,
    me: &Node,
    roles: Roles,
    config: &cells_config::Cluster,
    regions: RegionSettings,
    shares_url: bool,
    store: Option<StoreIdentity>,
) -> Result<ClusterMembership, JoinError> {
    let source = CredentialSource {
        folder: config.credentials.clone(),
        node: me.id.clone(),
        cell: me.cell.clone(),
        roles,
    };
    let stamps = source.modified_times();
    let loaded = source.read()?;

    let (tcp, udp) = listen(host, &config.listen).await?;
    let address = match config.advertise.as_str() {
        "" => udp.address().map_err(|error| JoinError::Listen(config.listen.clone(), error))?,
        advertised => Address::parse(advertised)?,
    };
    let transport = TlsTransport::new(host, tcp, &loaded.credentials)?;
    loaded.report_expiry();

    let location = Some(regions.location());
    let is_remote = regions.location().is_remote;
    let links = Arc::new(StreamLinks::start(host, me.clone(), location, LinkConfig::default(), transport));
    store.iter().for_each(|store| links.set_store(store.id));
    if roles.has(Role::Gateway) || roles.has(Role::Channels) {
        links.limit_full_mesh(config.full_mesh_nodes_max);
    }

    let others: Vec<String> =
        config.seeds.iter().filter(|seed| **seed != *address.as_str()).cloned().collect();
    check_name_and_store(host, me, &links, store, &others).await?;
    let home_seeds =
        if is_remote { remote_region::find_seeds(&links, &config.seeds).await } else { Vec::new() };
    remote_region::check_seeds(me, &regions, &home_seeds)?;

    let seeds = config.seeds.iter().map(Address::parse).collect::<Result<_, _>>()?;
    let swim = Swim::new(gossip_identity(host, me, &address), seeds, SwimConfig::default(), host.entropy());
    let datagrams: Arc<dyn Datagrams> = if is_remote { Arc::new(NoDatagrams) } else { Arc::new(udp) };
    let gossip = Gossip::start(host, swim, &loaded.keys, datagrams);
    let rpc = Rpc::start_in_region(host, links.clone(), RegionTracker::new(me, regions));
    let eviction = watch_for_eviction(host, &links, &rpc, &gossip);

    let from_afar =
        if config.advertise_remote.is_empty() { address.as_str() } else { &config.advertise_remote };
    let directory = Directory::register(&rpc, &me.id, address.to_string(), from_afar.to_owned());
    if is_remote {
        let seeds = config.seeds.clone();
        let dialler =
            RemoteDialler { host: host.clone(), links: links.clone(), rpc: rpc.clone(), directory, seeds };
        host.spawn_critical("remote region", dialler.run(home_seeds));
    }

    let reloader = CredentialReloader::new(host, source, stamps, links.clone(), Some(gossip.clone()));
    host.spawn_critical("renewal", reloader.run());
    let certificates = CertificateChecker {
        host: host.clone(),
        roles,
        links: links.clone(),
        board: rpc.clone(),
        gossip: gossip.clone(),
    };
    host.spawn_critical(
        "acquaintance",
        peer_tracker::track_peers(host.clone(), links.clone(), gossip.clone()),
    );
    Ok(ClusterMembership { rpc, links, gossip, address, certificates, eviction, shares_url })
}

/// Returns how gossip names this process. Its rank is the time, so that it replaces an earlier process of its name.
fn gossip_identity(host: &Host, me: &Node, address: &Address) -> Identity {
    Identity {
        node: me.id.clone(),
        boot: me.boot,
        cell: me.cell.clone(),
        gossip: address.clone(),
        link: address.clone(),
        rank: host.now_us(),
    }
}

/// Runs both checks at once. A second store node has another store too, but its name is the cause to report.
async fn check_name_and_store(
    host: &Host,
    me: &Node,
    links: &StreamLinks<TlsTransport>,
    store: Option<StoreIdentity>,
    seeds: &[String],
) -> Result<(), JoinError> {
    let name = check_name_is_free(host, me, links, seeds);
    let store = check_store(links, store, seeds);
    let (name, store) = futures::future::join(name, store).await;
    name.and(store)
}

/// Fails if most of the seeds that name a store name another one than this node's.
async fn check_store(
    links: &StreamLinks<TlsTransport>,
    own: Option<StoreIdentity>,
    seeds: &[String],
) -> Result<(), JoinError> {
    let Some(own) = own else { return Ok(()) };
    let queries: Vec<_> = seeds.iter().map(|seed| links.store_at(seed)).collect();
    let named =
        join_all(queries).await.into_iter().zip(seeds).filter_map(|(store, seed)| Some((store?, seed)));
    let (same, others): (Vec<_>, Vec<_>) = named.partition(|(store, _)| *store == own.id);
    if others.len() > same.len()
        && let Some((theirs, seed)) = others.first()
    {
        return Err(JoinError::Region(format!(
            "cannot join the cluster: this node uses the store {own}, but the seed {seed} uses the store \
             {theirs:016x}. Nothing was started. Correct the database's URL, node.data or cluster.seeds. After a \
             restore or a copy, stop all nodes before you start any on the new store"
        )));
    }
    Ok(())
}

/// Verifies that no seed is connected to another process with this node's name.
async fn check_name_is_free(
    host: &Host,
    me: &Node,
    links: &StreamLinks<TlsTransport>,
    seeds: &[String],
) -> Result<(), JoinError> {
    let mut name_check = NameCheck::default();
    for round in 0..NAME_CHECK_ROUNDS_MAX {
        if round > 0 {
            host.sleep(NAME_FREE_AFTER).await;
        }
        let query = async |seed: &String| Some((links.ask_holder(seed).await.ok()?, seed.clone()));
        let responses: Vec<_> = join_all(seeds.iter().map(query)).await.into_iter().flatten().collect();
        if responses.is_empty() && !seeds.is_empty() {
            // This is normal for the first node of a cluster.
            tracing::info!(node = %me.id, "no seed responded to the check for a duplicate node name");
        }
        match name_check.record_round(responses) {
            NameStatus::Free => return Ok(()),
            NameStatus::Taken => break,
            NameStatus::Unknown => {}
        }
    }
    Err(name_check.into_error(&me.id))
}

/// Starts the tasks that notice when this node has to leave.
fn watch_for_eviction(
    host: &Host,
    links: &Arc<StreamLinks<TlsTransport>>,
    rpc: &Rpc,
    gossip: &Gossip,
) -> Eviction {
    let eviction = Eviction::default();
    host.spawn_critical("name", watch_for_duplicate_name(links.clone(), gossip.clone(), eviction.clone()));
    host.spawn_critical(
        "releases",
        watch_releases(links.clone(), rpc.clone(), gossip.clone(), eviction.clone()),
    );
    eviction
}

/// Shuts this process down if a newer incarnation has replaced it.
///
/// When gossip reports another incarnation under this node's name, connects to it. A dead or older one is ignored. A
/// newer one with a certificate for the name took over while this process was paused or unreachable.
async fn watch_for_duplicate_name(
    links: Arc<StreamLinks<TlsTransport>>,
    mut gossip: Gossip,
    eviction: Eviction,
) {
    let mut checked = 0;
    while gossip.changed().await {
        let view = gossip.view();
        if view.rivals == checked {
            continue;
        }
        let Some(rival) = view.rival.as_ref() else { continue };
        // Gossip repeats the report for as long as two processes share the name.
        checked = view.rivals;
        let Ok(Some(incarnation)) = links.meet_namesake(&rival.link.to_string()).await else { continue };
        if links.outlives(&incarnation) {
            continue;
        }

        let boot = incarnation.boot;
        let address = rival.link.as_str();
        tracing::error!(%boot, address, "a newer process has taken over this node's name");
        gossip.quit();
        links.close();
        return eviction.begin(Cause::Replaced);
    }
}

/// Refuses peers of other releases, and shuts this process down if it has joined a cluster of them.
async fn watch_releases(links: Arc<StreamLinks<TlsTransport>>, rpc: Rpc, gossip: Gossip, eviction: Eviction) {
    let ask = |peer| {
        let rpc = rpc.clone();
        async move { actors::node::release_of(&rpc, &peer).await }.boxed()
    };
    tokio::select! {
        () = links.check_releases(ask) => {}
        refusal = links.joined_other_release() => {
            gossip.quit();
            links.close();
            eviction.begin(Cause::OtherRelease(refusal));
        }
    }
}

/// Binds TCP and UDP on the same port.
async fn listen(host: &Host, address: &str) -> Result<(TcpListener, UdpDatagrams), JoinError> {
    let failed = |error: io::Error| JoinError::Listen(address.to_owned(), error);
    let mut last = None;
    for _ in 0..BIND_ATTEMPTS_MAX {
        let tcp = TcpListener::bind(address).await.map_err(failed)?;
        let bound: SocketAddr = tcp.local_addr().map_err(failed)?;
        match UdpDatagrams::bind(host, &bound.to_string()).await {
            Ok(udp) => return Ok((tcp, udp)),
            Err(error) => last = Some(error),
        }
    }
    Err(failed(last.unwrap_or_else(|| io::ErrorKind::AddrInUse.into())))
}
