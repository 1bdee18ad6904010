//! Links between virtual nodes: the product's own implementation, over simulated streams. The simulated network
//! supplies latency, cuts, resets and crashes.

use crate::world::World;
use crate::world::machine::{MachineId, MachineIncarnation};
use crate::world::network::Listener;
use crate::world::stream::SimStream;
use cells_transport::links::{
    HandshakeError, PeerIdentity, PeerStream, PendingAccept, StreamLinks, Transport,
};
use cluster::host::Host;
use cluster::node::{Node, NodeId};
use cluster::region::Location;
use cluster::transport::link::LinkConfig;
use std::collections::BTreeMap;
use tokio::sync::Mutex;

/// The port on which nodes accept links.
pub(crate) const PORT: u16 = 7000;

/// A node's links in a world.
pub type SimLinks = StreamLinks<SimTransport>;

/// The authenticated identity of the node on each machine.
pub type PeerIdentities = BTreeMap<MachineId, PeerIdentity>;

/// The stream transport of one incarnation of a machine. A peer without an authenticated identity is trusted, and has
/// all roles.
pub struct SimTransport {
    world: World,
    incarnation: MachineIncarnation,
    listener: Mutex<Listener>,
    identities: PeerIdentities,
}

impl SimTransport {
    fn identify(&self, stream: SimStream) -> PeerStream<SimStream> {
        let proved = self.identities.get(&stream.peer().machine).cloned();
        PeerStream { stream, proved }
    }
}

impl Transport for SimTransport {
    type Address = MachineId;
    type Stream = SimStream;

    async fn connect(&self, there: &MachineId) -> Result<PeerStream<SimStream>, HandshakeError> {
        let stream = self.world.connect(self.incarnation.machine, *there, PORT).await?;
        Ok(self.identify(stream))
    }

    async fn accept(&self) -> Option<PendingAccept<SimStream>> {
        let stream = self.listener.lock().await.accept().await?;
        let met = self.identify(stream);
        Some(Box::pin(async move { Ok(met) }))
    }
}

/// Connects `node`, on a running machine, to `peers`. They may include the node itself.
pub fn join(
    world: &World,
    machine: MachineId,
    host: &Host,
    node: Node,
    config: LinkConfig,
    peers: (&BTreeMap<NodeId, MachineId>, &PeerIdentities),
) -> SimLinks {
    join_in_region(world, machine, host, (node, None), config, peers)
}

/// Like [`join`], for a node that may report its location to its peers.
pub(crate) fn join_in_region(
    world: &World,
    machine: MachineId,
    host: &Host,
    (node, location): (Node, Option<Location>),
    config: LinkConfig,
    (peers, identities): (&BTreeMap<NodeId, MachineId>, &PeerIdentities),
) -> SimLinks {
    let incarnation = world.incarnation(machine).expect("only a running machine joins");
    let listener = Mutex::new(world.listen(machine, PORT));
    let transport =
        SimTransport { world: world.clone(), incarnation, listener, identities: identities.clone() };
    let links = StreamLinks::start(host, node, location, config, transport);
    peers.iter().for_each(|(peer, there)| links.meet(peer, *there));
    links
}

#[cfg(test)]
mod releases;
#[cfg(test)]
mod tests;
