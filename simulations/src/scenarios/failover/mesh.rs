//! The mesh scenario measures a large cluster: its connections, its idle traffic and its failover times. A third of the
//! nodes own slots, in three cells, and the others are only gateways.
//!
//! The scenario checks that:
//! - idle nodes that connect on demand keep a bounded number of connections, and no link goes down meanwhile;
//! - posts are acknowledged soon after their owner is killed or loses power, and are stored once;
//! - a restarted node learns all owners, and no node has become degraded.

use super::fixture::{FailoverCluster, NODES_MIN};
use super::layout::{Backend, Layout};
use super::nemesis::KILLED_WITHIN;
use super::{POLL_INTERVAL, post, text_of};
use crate::invariants::Invariant;
use crate::scenarios::Settings;
use crate::world::World;
use crate::world::machine::Crash;
use crate::world::report::Checked;
use actors_store::LogId;
use cluster::transport::link::on_demand::IDLE_AFTER;
use futures::future::join_all;
use std::{collections::BTreeMap, time::Duration};

const INVARIANT: Invariant = Invariant::of_scenario("mesh");
const NODES_DEFAULT: usize = 30;
const CELLS: usize = 3;
/// Time from the start until gossip has spread all joins, and the slots have moved to their owners on the ring.
const SETTLED_AFTER: Duration = Duration::from_secs(20);
/// Time for which idle traffic is measured.
const IDLE_FOR: Duration = Duration::from_secs(4);
/// Time in which the connections of a failover close again.
const QUIET_AFTER: Duration = Duration::from_secs(IDLE_AFTER.as_secs() + 2);
/// The limit on the mean number of connections of an idle node: three neighbours, three followers and the store.
const CONNECTIONS_MAX: usize = 7;
/// Number of concurrent posts, at random nodes, that wait for each failover.
const POSTS: usize = 8;

/// Runs the scenario.
pub(crate) async fn run(world: World, settings: Settings) -> Checked {
    let nodes = settings.nodes.unwrap_or(NODES_DEFAULT).max(3 * NODES_MIN);
    let layout =
        Layout { nodes: nodes / 3, gateways: nodes - nodes / 3, cells: CELLS, ..Layout::on(Backend::Memory) };
    let fixture = FailoverCluster::start(&world, layout, 1).await;
    let logs = fixture.logs();
    world.count("mesh.nodes", nodes as u64);
    world.count("mesh.started_ms", world.now().as_millis() as u64);
    world.sleep(SETTLED_AFTER).await;
    let opened = world.metrics().sum("waggle_link_connections_total");
    world.count("mesh.connections_opened_per_node", opened / nodes as u64);
    measure_idle(&fixture).await?;
    let killed = fail_over(&fixture, &logs[0], Crash::Process, "kill").await?;
    fixture.boot_at_once([killed]);
    world.sleep(QUIET_AFTER).await;
    fixture.boot_at_once([]);
    let is_back = fixture.node(killed).is_some_and(|(_, node)| node.knows_all_owners());
    INVARIANT.check(is_back, || format!("n{killed} has not restarted"))?;
    fail_over(&fixture, &logs[0], Crash::Power, "power_cut").await?;
    let degraded = world.metrics().sum("waggle_gray_total");
    INVARIANT.check(degraded == 0, || format!("{degraded} nodes became degraded"))
}

/// Measures the bytes that each node sends and receives per second, with and without its polls of the store.
async fn measure_idle(fixture: &FailoverCluster) -> Checked {
    let world = &fixture.world;
    let nodes = fixture.node_count();
    let store = fixture.store_machine;
    world.network().sent_bytes.clear();
    world.sleep(IDLE_FOR).await;
    let sent = std::mem::take(&mut world.network().sent_bytes);
    for (name, with_store) in [("bytes", true), ("peer_bytes", false)] {
        let mut of_node = BTreeMap::<_, u64>::new();
        for ((from, to), bytes) in
            sent.iter().filter(|((from, to), _)| with_store || (*from != store && *to != store))
        {
            [*from, *to].into_iter().for_each(|machine| *of_node.entry(machine).or_default() += bytes);
        }
        of_node.remove(&store);
        let total = of_node.values().sum::<u64>();
        let most = of_node.values().copied().max().unwrap_or(0);
        world.count(&format!("mesh.idle_{name}_per_s.mean"), total / nodes as u64 / IDLE_FOR.as_secs());
        world.count(&format!("mesh.idle_{name}_per_s.max"), most / IDLE_FOR.as_secs());
    }
    let open: Vec<usize> = (0..nodes).map(|number| world.connected(fixture.machine(number)).len()).collect();
    let mean = open.iter().sum::<usize>().div_ceil(nodes);
    world.count("mesh.idle_connections.mean", mean as u64);
    world.count("mesh.idle_connections.max", open.into_iter().max().unwrap_or(0) as u64);
    INVARIANT.check(mean <= CONNECTIONS_MAX || nodes < world.full_mesh_nodes_max(), || {
        format!("an idle node has {mean} connections on average")
    })?;
    let down = world.metrics().sum("waggle_links_down_total");
    INVARIANT.check(down == 0, || format!("{down} links went down without a fault"))
}

/// Crashes a log's owner, and measures the longest wait of the posts that follow. Returns the owner.
async fn fail_over(fixture: &FailoverCluster, log: &LogId, crash: Crash, name: &str) -> Checked<usize> {
    let world = &fixture.world;
    let rng = fixture.world.entropy(name);
    // Crash at any point between two heartbeats.
    world.sleep(Duration::from_millis(rng.below(POLL_INTERVAL.as_millis() as u64))).await;
    let owner = fixture.owner(log).await;
    world.crash(fixture.machine(owner), crash);
    let texts: Vec<String> = (0..POSTS).map(|number| format!("{name}-{number}")).collect();
    let posts: Vec<_> = texts.iter().map(|text| post(fixture, log, 0, text, &rng)).collect();
    let acked = join_all(posts).await;
    let waited = acked.iter().map(|post| post.waited).max().unwrap_or_default();
    world.count("messages", POSTS as u64);
    world.count(&format!("mesh.failover_ms.{name}"), waited.as_millis() as u64);
    INVARIANT.check(waited <= KILLED_WITHIN, || format!("a post waited {waited:?} after a {name}"))?;
    let events = fixture.read_log(log).await;
    for (text, post) in texts.iter().zip(acked) {
        let stored: Vec<u64> =
            events.iter().filter(|event| text_of(event) == *text).map(|event| event.seq).collect();
        INVARIANT.check(stored == [post.seq], || format!("{text} is at {stored:?}, not at {}", post.seq))?;
    }
    Ok(owner)
}
