//! Connects a gateway outside the home region to the cluster.
//!
//! Gossip's timings assume a local network, so such a gateway takes no part in it. It dials its seeds, and then every
//! node that the home region's directory lists.

use super::cluster_mode::JoinError;
use super::peer_tracker::PeerTracker;
use bytes::Bytes;
use cells_transport::links::StreamLinks;
use cells_transport::links::tls::TlsTransport;
use cluster::host::Host;
use cluster::membership::gossip::Datagrams;
use cluster::membership::swim::Address;
use cluster::node::{Node, NodeId};
use cluster::region::directory::Directory;
use cluster::region::{Location, RegionSettings};
use cluster::transport::rpc::Rpc;
use futures::FutureExt;
use futures::future::{BoxFuture, join_all, pending};
use proto::v1::{DirectoryAnswer, DirectoryEntry};
use std::{sync::Arc, time::Duration};

/// The interval at which the directory is read. A new owner gets slots only after it has been up for longer.
const REFRESH_INTERVAL: Duration = Duration::from_secs(2);
/// The interval at which a node without any link to the home region checks whether one has come up.
const LINK_POLL_INTERVAL: Duration = Duration::from_millis(50);

type Links = StreamLinks<TlsTransport>;

/// The gossip socket of a node that does not gossip.
pub(super) struct NoDatagrams;

impl Datagrams for NoDatagrams {
    fn send(&self, _: &Address, _: Vec<u8>) {}
    fn next(&self) -> BoxFuture<'_, Option<(Address, Bytes)>> {
        pending().boxed()
    }
}

/// A seed of the home region that has responded.
pub(super) struct Seed {
    address: String,
    node: Node,
    location: Option<Location>,
}

async fn identify(links: &Links, address: String) -> Option<Seed> {
    match links.identify(&address).await {
        Ok((_, Some(Location { is_remote: true, .. }))) => None,
        Ok((node, location)) => Some(Seed { address, node, location }),
        Err(error) => {
            tracing::warn!(address, %error, "cannot reach a seed in the home region");
            None
        }
    }
}

/// Returns the seeds that respond and are in the home region.
pub(super) async fn find_seeds(links: &Links, addresses: &[String]) -> Vec<Seed> {
    let queries: Vec<_> = addresses.iter().map(|address| identify(links, address.clone())).collect();
    join_all(queries).await.into_iter().flatten().collect()
}

/// Checks this node's settings against the seeds that have responded.
pub(super) fn check_seeds(me: &Node, regions: &RegionSettings, seeds: &[Seed]) -> Result<(), JoinError> {
    let home = &regions.home;
    let named = || seeds.iter().filter_map(|seed| Some((&seed.node.id, &seed.location.as_ref()?.region)));
    if let Some((seed, region)) = named().next()
        && named().all(|(_, region)| region != home)
    {
        return Err(JoinError::Region(format!(
            "cluster.home_region names the unknown region {home}: the seed {seed} is in {region}. Nothing was \
             started. Correct cluster.home_region or cluster.seeds"
        )));
    }
    match seeds.iter().find(|seed| seed.node.cell == me.cell) {
        Some(seed) => Err(JoinError::Region(format!(
            "node.cell is {}, which is the cell of {} in {home}. Nothing was started. Give the cells of {} their \
             own names",
            me.cell, seed.node.id, regions.region
        ))),
        None => Ok(()),
    }
}

/// Keeps a remote gateway connected to all other nodes.
pub(super) struct RemoteDialler {
    pub(super) host: Host,
    pub(super) links: Arc<Links>,
    pub(super) rpc: Rpc,
    pub(super) directory: Directory,
    /// The configured seeds.
    pub(super) seeds: Vec<String>,
}

impl RemoteDialler {
    /// Starts from these seeds. Never returns.
    pub(super) async fn run(self, mut seeds: Vec<Seed>) {
        let mut listing = DirectoryAnswer::default();
        let mut dialled = PeerTracker::default();
        for round in 0..usize::MAX {
            for Seed { address, node, .. } in std::mem::take(&mut seeds) {
                if !self.links.is_linked(&node.id) {
                    self.links.dial(&node.id, address);
                    dialled.record(&node.id);
                }
            }
            let Ok(peers) = self.host.timeout(REFRESH_INTERVAL, self.home_peers()).await else {
                seeds = find_seeds(&self.links, &self.seeds).await;
                continue;
            };
            if self.directory.refresh(&peers[round % peers.len()], &mut listing).await {
                self.apply(&listing.entries, &mut dialled);
            }
            self.host.sleep(REFRESH_INTERVAL).await;
        }
    }

    /// Returns the connected nodes of the home region, as soon as there is one.
    async fn home_peers(&self) -> Vec<NodeId> {
        loop {
            let peers = self.rpc.peers();
            let regions = self.rpc.regions().map();
            let peers: Vec<NodeId> = peers.into_keys().filter(|peer| !regions.is_remote(peer)).collect();
            if !peers.is_empty() {
                return peers;
            }
            self.host.sleep(LINK_POLL_INTERVAL).await;
        }
    }

    /// Connects to the listed nodes, and stops dialling those that have been absent for long.
    fn apply(&self, entries: &[DirectoryEntry], dialled: &mut PeerTracker) {
        let regions = self.rpc.regions().map();
        for entry in entries {
            // Another address would end a link that works.
            let Some(peer) = NodeId::parse(&entry.node).ok().filter(|peer| !self.links.is_linked(peer))
            else {
                continue;
            };
            match (entry.is_remote, entry.region == regions.settings().region.as_str()) {
                (false, _) => self.links.dial(&peer, entry.remote_address.clone()),
                (true, false) => self.links.meet(&peer, entry.remote_address.clone()),
                (true, true) => self.links.meet(&peer, entry.address.clone()),
            }
            dialled.record(&peer);
        }
        let is_present = |peer: &NodeId| {
            self.links.is_linked(peer) || entries.iter().any(|entry| entry.node == peer.as_str())
        };
        dialled
            .remove_expired(self.host.monotonic(), is_present)
            .iter()
            .for_each(|peer| self.links.forget(peer));
    }
}
