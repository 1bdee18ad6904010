//! Checks isolation and the bridge (I9). Each node has one subscriber, which checks the order of what it receives.

use super::cell_traffic::Cluster;
use super::fixture::user;
use crate::harness::operations;
use crate::invariants::{cell_isolation, convergence, fan_out};
use crate::world::machine::Crash;
use crate::world::report::Checked;
use actors_model::command::Command;
use cluster::node::CellId;
use std::collections::BTreeSet;
use std::time::Duration;

const COPIES: &str = "waggle_cell_event_copies_total";
/// Time within which a session has subscribed and all beacons about earlier events have been sent.
const QUIET_AFTER: Duration = Duration::from_millis(2500);
/// Time within which an event arrives over healthy links, even if its bridge turns out not to reach the gateway.
const ARRIVES_WITHIN: Duration = Duration::from_millis(50);
/// Time within which an event arrives although its bridge has failed. It is less than the beacon interval.
const REPLACED_WITHIN: Duration = Duration::from_millis(600);
/// The one-way delay of a slow link.
const SLOW: Duration = Duration::from_millis(150);
/// The number of posts to each channel whose copies are counted. They span several beacons.
const ROUNDS: u64 = 40;

struct Episode<'a> {
    cluster: &'a Cluster,
    home: CellId,
    /// The nodes of the home cell, at which all posts are made.
    writers: Vec<usize>,
}

pub(super) async fn run(cluster: &Cluster) -> Checked {
    let world = &cluster.world;
    let fixture = &cluster.fixture;
    let home = cluster.home();
    let episode = Episode { cluster, writers: cluster.nodes_of(&home), home };
    let all: Vec<usize> = (0..fixture.node_count()).collect();
    episode.subscribe(&episode.writers).await;
    let before = cell_isolation::crossings(world);
    episode.post_rounds(&episode.writers).await?;
    cell_isolation::check(&before, &cell_isolation::crossings(world))?;

    episode.subscribe(&except(&all, &episode.writers)).await;
    episode.check_copies(&all).await?;

    // The gateway-only nodes form a cell. They own nothing, so their faults move no slots.
    let pair = [fixture.nodes, fixture.nodes + 1];
    let [one, other] = pair.map(|number| fixture.machine(number));
    for writer in &episode.writers {
        [one, other]
            .into_iter()
            .for_each(|to| world.set_stream_delay(fixture.machine(*writer), to, Some((SLOW, SLOW))));
    }
    episode.post(&except(&all, &pair), ARRIVES_WITHIN, "another cell has slow links").await?;
    episode.post(&all, SLOW + ARRIVES_WITHIN, "its cell has slow links").await?;
    world.heal_all();

    world.partition(one, other);
    world.sleep(QUIET_AFTER).await;
    episode.post(&all, ARRIVES_WITHIN, "its bridge cannot reach it").await?;
    world.heal_all();
    world.sleep(3 * QUIET_AFTER).await;
    episode.check_copies(&all).await?;

    let failing = pair[cluster.rng.below(2) as usize];
    match cluster.rng.below(3) {
        0 => world.pause(fixture.machine(failing), Duration::from_secs(60)),
        1 => world.crash(fixture.machine(failing), Crash::Power),
        _ => world.crash(fixture.machine(failing), Crash::Process),
    }
    episode.post(&except(&all, &[failing]), REPLACED_WITHIN, "its bridge has failed").await?;
    episode.post(&except(&all, &[failing]), ARRIVES_WITHIN, "its bridge was replaced").await
}

fn except(nodes: &[usize], left_out: &[usize]) -> Vec<usize> {
    nodes.iter().copied().filter(|node| !left_out.contains(node)).collect()
}

impl Episode<'_> {
    /// Connects a subscriber to each of these nodes.
    async fn subscribe(&self, nodes: &[usize]) {
        nodes.iter().for_each(|number| self.cluster.fixture.start_session(*number, *number));
        self.cluster.world.sleep(QUIET_AFTER).await;
    }

    /// Posts to all channels at once. The subscribers at `readers` must have all posts after `limit`.
    async fn post(&self, readers: &[usize], limit: Duration, although: &str) -> Checked {
        let Cluster { fixture, world, logs, rng } = self.cluster;
        let context =
            fixture.expect_node(self.writers[rng.below(self.writers.len() as u64) as usize]).context;
        let post = operations::post(format!("{:?}", world.now()));
        let posts = logs.iter().map(|log| context.execute(log.clone(), Command::by(&user(0), post.clone())));
        let acks = futures::future::try_join_all(posts.collect::<Vec<_>>()).await;
        let acks =
            acks.map_err(|refusal| convergence::INVARIANT.violation(format!("cannot post: {refusal}")))?;
        world.count("messages", acks.len() as u64);
        world.sleep(limit).await;
        for (log, ack) in logs.iter().zip(acks) {
            let late =
                readers.iter().find(|reader| fixture.history().last_delivered(**reader, log) != ack.seq);
            convergence::INVARIANT.check(late.is_none(), || {
                format!(
                    "node {late:?} has not delivered the post in {log:?} after {limit:?}, when {although}"
                )
            })?;
        }
        Ok(())
    }

    async fn post_rounds(&self, readers: &[usize]) -> Checked {
        for _ in 0..ROUNDS {
            self.post(readers, ARRIVES_WITHIN, "there is no fault").await?;
        }
        self.cluster.world.sleep(QUIET_AFTER).await;
        Ok(())
    }

    /// Checks that each event crosses to each cell once, and that no repair brings it across again.
    async fn check_copies(&self, readers: &[usize]) -> Checked {
        let world = &self.cluster.world;
        let repairs = || world.metrics().sum("waggle_relay_gaps_total");
        let before = cell_isolation::between_cells(world, COPIES);
        let repairs_before = repairs();
        self.post_rounds(readers).await?;
        let crossed = cell_isolation::increase(&before, &cell_isolation::between_cells(world, COPIES));
        let cells: BTreeSet<CellId> = readers.iter().map(|reader| self.cluster.cell_of(*reader)).collect();
        let cells: Vec<&str> = cells.iter().map(CellId::as_str).collect();
        fan_out::one_per_cell(&crossed, ROUNDS * self.cluster.logs.len() as u64, self.home.as_str(), &cells)?;
        let repairs = repairs() - repairs_before;
        fan_out::INVARIANT
            .check(repairs == 0, || format!("{repairs} repairs read events again, without any fault"))
    }
}
