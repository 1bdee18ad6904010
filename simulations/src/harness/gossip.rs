//! Gossip between standalone nodes over links. Every second, each node sends its incarnation to all others. At the end,
//! every node must know the current incarnation of every other node.

use crate::harness::deployment::Deployment;
use crate::harness::fake_cell;
use crate::harness::fake_cell::{FakeClaimant, FakeSlotTable, PeerView};
use crate::harness::node_slot::NodeSlot;
use crate::invariants::cluster_recovery;
use crate::world::World;
use crate::world::links::SimLinks;
use crate::world::report::Checked;
use bytes::Bytes;
use cluster::host::Host;
use cluster::node::{Node as Me, NodeId};
use cluster::transport::link::{LinkEvent, Links, Priority};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// Interval between heartbeats.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);

/// Time within which all nodes must be up to date, allowing for reconnection backoff.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(20);

/// The heartbeats that a node has received: each peer's latest incarnation and the number of heartbeats.
#[derive(Clone, Default)]
pub struct StandaloneGossip(Arc<Mutex<BTreeMap<NodeId, (u64, u64)>>>);

/// A heartbeat: the sender's incarnation and the nodes that it can reach.
#[derive(Serialize, Deserialize)]
struct Heartbeat {
    node: String,
    boot: u64,
    sees: BTreeSet<String>,
}

impl StandaloneGossip {
    /// Starts sending and receiving heartbeats, and taking part in the miniature cluster.
    pub fn start(host: &Host, links: Arc<SimLinks>, me: &Me, mut claimant: FakeClaimant) -> Self {
        let gossip = Self::default();
        let peer_view = Arc::new(Mutex::new(PeerView::default()));
        let speaking = host.clone();
        let seen = peer_view.clone();
        let voice = links.clone();
        let me = me.clone();
        host.spawn("gossip", async move {
            loop {
                let due = speaking.monotonic() + HEARTBEAT_INTERVAL;
                speaking.sleep(HEARTBEAT_INTERVAL).await;
                let late = speaking.monotonic().saturating_sub(due);
                let peer_view = seen.lock().clone();
                let sees = peer_view.up.keys().map(ToString::to_string).collect();
                let heartbeat = Heartbeat { node: me.id.to_string(), boot: me.boot.0, sees };
                let payload =
                    Bytes::from(serde_json::to_vec(&heartbeat).expect("a heartbeat is serializable"));
                for peer in peer_view.up.keys() {
                    // If the link has gone down, the receiving task gets an event for it.
                    let _ = voice.send(peer, Priority::Urgent, payload.clone());
                }
                claimant.step(&peer_view, late).await;
            }
        });
        let received = gossip.clone();
        host.spawn("gossip heard", async move {
            while let Some(event) = links.next().await {
                received.handle_event(event, &peer_view);
            }
        });
        gossip
    }

    fn handle_event(&self, event: LinkEvent, peer_view: &Mutex<PeerView>) {
        let mut peer_view = peer_view.lock();
        match event {
            LinkEvent::Up { peer, boot, .. } => drop(peer_view.up.insert(peer, boot)),
            LinkEvent::Down { peer, .. } => {
                peer_view.up.remove(&peer);
                peer_view.said.remove(&peer);
            }
            LinkEvent::Late { .. } => {}
            LinkEvent::Frame { from, payload, .. } => {
                let heartbeat: Heartbeat =
                    serde_json::from_slice(&payload).expect("links deliver payloads intact");
                assert_eq!(heartbeat.node, from.as_str(), "a heartbeat names its sender");
                let sees = heartbeat.sees.iter().filter_map(|name| NodeId::parse(name).ok()).collect();
                peer_view.said.insert(from.clone(), sees);
                let mut received = self.0.lock();
                let (boot, times) = received.entry(from).or_default();
                *boot = heartbeat.boot;
                *times += 1;
            }
        }
    }
}

/// Waits until every node knows the current incarnation of all others and every fake slot has a running owner. Fails on
/// timeout.
pub async fn check(world: &World, sites: &[Arc<Deployment>], fake_table: &FakeSlotTable) -> Checked {
    let alone: Vec<&NodeSlot> =
        sites.iter().filter(|site| !site.is_cell()).map(|site| &**site.first()).collect();
    let check = || check_incarnations(world, &alone).and_then(|()| fake_cell::settled(fake_table, &alone));
    world.deadline(CONVERGENCE_TIMEOUT, HEARTBEAT_INTERVAL).until(&check).await
}

fn check_incarnations(world: &World, seats: &[&NodeSlot]) -> Checked {
    for member in seats {
        let gossip = member.gossip().expect("all deployments are running at the end");
        let received = gossip.0.lock();
        for other in seats.iter().filter(|other| other.id != member.id && !other.has_moved()) {
            let (boot, times) = received.get(&other.id).copied().unwrap_or_default();
            world.count("gossip", times);
            // A replacement node has a new address, which links do not look up yet.
            if !member.has_moved() {
                cluster_recovery::knows_incarnation(
                    member.id.as_str(),
                    other.id.as_str(),
                    boot,
                    other.boot_id(),
                )?;
            }
        }
    }
    Ok(())
}
