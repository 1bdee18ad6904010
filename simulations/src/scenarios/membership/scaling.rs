//! Measures gossip bandwidth per node, and the time until all nodes detect a failure, as the cluster grows.

use super::{GossipCluster, name};
use crate::world::World;
use crate::world::machine::Crash;
use cluster::membership::swim::SwimConfig;
use std::time::Duration;

/// Time for all nodes to discover each other and for the join updates to stop circulating.
const SETTLED_AFTER: Duration = Duration::from_secs(90);
/// Maximum time to wait for all nodes to detect a failure.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(60);
/// Interval between checks of the nodes' views.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The result of one measurement.
#[derive(Debug, Clone, Copy, Default)]
pub struct ScalingResult {
    /// The smallest number of members that any node knows. With full discovery, it is the number of other nodes.
    pub least_known: usize,
    /// Gossip bytes sent per node and second while the cluster is idle.
    pub bytes: f64,
    /// Time from a node's power loss until all others declare it dead, or `None` if that takes over a minute.
    pub known: Option<Duration>,
}

/// Runs a cluster of `nodes` gossiping nodes, and measures its traffic for the duration `watch`.
pub fn measure_scaling(seed: u64, nodes: usize, watch: Duration) -> ScalingResult {
    World::evaluate(seed, move |world| async move { run(&world, nodes, watch).await })
}

async fn run(world: &World, nodes: usize, watch: Duration) -> ScalingResult {
    let fixture = GossipCluster::new(world, nodes, SwimConfig::default(), false);
    world.sleep(SETTLED_AFTER).await;
    let parts = fixture.running();
    let least_known = parts.iter().map(|part| part.view().members.len()).min().unwrap_or_default();
    let sent = || world.metrics().sum("waggle_gossip_sent_bytes_total");
    let before = sent();
    world.sleep(watch).await;
    let bytes = (sent() - before) as f64 / nodes as f64 / watch.as_secs_f64();
    let dead = name(nodes / 2);
    world.crash(fixture.machines[&dead], Crash::Power);
    let died = world.now();
    let mut known = None;
    while known.is_none() && world.now() < died + DETECTION_TIMEOUT {
        world.sleep(POLL_INTERVAL).await;
        let has_noticed =
            |part: &super::MemberNode| part.me.id == dead || !part.view().members.contains_key(&dead);
        known = parts.iter().all(has_noticed).then(|| world.now() - died);
    }
    ScalingResult { least_known, bytes, known }
}
