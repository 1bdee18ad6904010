//! The regions scenario runs a home region of three cells, and two remote regions of two gateways each. Round trips
//! between the regions take 30 to 200 ms.
//!
//! Each seed checks delivery times and copies, packet loss, a flood, a brief outage, drains, and the loss and return of
//! a region. Throughout, no slot moves, no cell is drained automatically, and no connected user is reported as away.

use super::fixture::{FailoverCluster, user};
use super::layout::{Backend, Layout};
use super::region_users::{USER_COUNT, Users};
use super::{CAUGHT_UP_WITHIN, POLL_INTERVAL, region_episodes};
use crate::harness::operations;
use crate::invariants::{Invariant, convergence};
use crate::scenarios::Settings;
use crate::world::machine::MachineId;
use crate::world::{World, report::Checked};
use actors::node::Node;
use actors_channel::config::Config;
use actors_model::command::Command;
use actors_store::LogId;
use cluster::host::Entropy;
use cluster::ownership::slots::Slot;
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;

pub(super) const INVARIANT: Invariant = Invariant::of_scenario("regions");
/// The number of slot owners. Two remote gateways of the second region follow them, and then two of the third.
pub(super) const OWNERS: usize = 6;
pub(super) const REGIONS: [&str; 3] = ["region-1", "region-2", "region-3"];
/// The range of round-trip times between regions, in ms.
const ROUND_TRIP_MS: (u64, u64) = (30, 200);
/// The time by which a segment may take longer than half of the round trip.
const JITTER: Duration = Duration::from_millis(2);
/// The target: a post reaches the subscribers in the sender's region within the round trip plus this time.
pub(super) const MARGIN: Duration = Duration::from_millis(50);
/// Time within which all links are up, all sessions have subscribed, and all beacons have been sent.
pub(super) const SETTLED_WITHIN: Duration = Duration::from_secs(6);

/// The running cluster.
pub(super) struct Regions {
    pub(super) fixture: Arc<FailoverCluster>,
    pub(super) world: World,
    pub(super) rng: Entropy,
    pub(super) users: Users,
    /// The round-trip time from each region to the home region.
    pub(super) round_trips: [Duration; 3],
}

/// Returns the index of a node's region.
pub(super) fn region_of(node: usize) -> usize {
    node.checked_sub(OWNERS).map_or(0, |remote| 1 + remote / 2)
}

/// Returns the nodes of a region.
pub(super) fn nodes_of(region: usize) -> Vec<usize> {
    (0..OWNERS + 4).filter(|node| region_of(*node) == region).collect()
}

/// Runs the scenario.
pub async fn run(world: World, _: Settings) -> Checked {
    let rng = world.entropy("regions");
    let (shortest, longest) = ROUND_TRIP_MS;
    let any = || shortest + rng.below(longest - shortest + 1);
    // Every second seed has both extremes.
    let round_trips = if world.seed().is_multiple_of(2) { [0, shortest, longest] } else { [0, any(), any()] };
    let config = Config { auto_drain: true, ..Config::default() };
    let gateways = USER_COUNT - 1;
    let base = Layout::on(Backend::Memory);
    let layout = Layout { nodes: OWNERS, gateways, cells: 3, regions: &REGIONS, config, ..base };
    let fixture = FailoverCluster::new(&world, layout);
    let users = Users::new(&fixture);
    let round_trips = round_trips.map(Duration::from_millis);
    let regions = Regions { fixture, world, rng, users, round_trips };
    regions.heal();
    (0..regions.fixture.node_count()).for_each(|number| regions.fixture.keep_up(number));
    regions.fixture.populate(USER_COUNT).await;
    regions.world.sleep(SETTLED_WITHIN).await;
    regions.users.start().await;
    let epochs = regions.epochs();
    Box::pin(region_episodes::run(&regions)).await?;
    INVARIANT.check(epochs == regions.epochs(), || {
        "slots moved, although only remote regions had faults".to_owned()
    })?;
    let orders = regions.world.metrics().sum("waggle_automatic_orders_total");
    INVARIANT.check(orders == 0, || format!("{orders} automatic orders were given"))
}

impl Regions {
    pub(super) fn node(&self, number: usize) -> Node {
        self.fixture.expect_node(number)
    }

    /// Returns the epoch of every slot's claim.
    fn epochs(&self) -> Vec<Option<u64>> {
        let table = self.node(0).context.router.table().now().clone();
        Slot::all().map(|slot| table.owner(slot).map(|owner| owner.epoch)).collect()
    }

    pub(super) fn machines(&self, region: usize) -> Vec<MachineId> {
        let nodes = nodes_of(region).into_iter().map(|node| self.fixture.machine(node));
        nodes.chain((region == 0).then_some(self.fixture.store_machine)).collect()
    }

    /// Returns the paths between the machines of two regions, in both directions.
    pub(super) fn paths(&self, one: usize, other: usize) -> Vec<(MachineId, MachineId)> {
        let mut paths = Vec::new();
        for from in self.machines(one) {
            paths.extend(self.machines(other).into_iter().flat_map(|to| [(from, to), (to, from)]));
        }
        paths
    }

    /// Removes all network faults, and leaves the distances between the regions.
    pub(super) fn heal(&self) {
        self.world.heal_all();
        let [_, second, third] = self.round_trips;
        for (one, other, round_trip) in [(0, 1, second), (0, 2, third), (1, 2, second.max(third))] {
            for (from, to) in self.paths(one, other) {
                self.world.set_latency(from, to, (round_trip / 2, round_trip / 2 + JITTER));
            }
        }
    }

    pub(super) async fn operate(&self, verb: &str, args: Value) -> Result<Value, String> {
        let node = self.node(self.rng.below(OWNERS as u64) as usize);
        Box::pin(node.operate(verb, &args)).await.map_err(|error| error.to_string())
    }

    /// Returns the health issues, as one text.
    pub(super) async fn health_issues(&self) -> String {
        let answer = self.operate("cluster.health", Value::Null).await;
        answer.map_or_else(|error| error, |answer| answer["troubles"].to_string())
    }

    /// Posts a unique text of at least this size at a node, and returns its seq.
    pub(super) async fn post(&self, node: usize, log: &LogId, bytes: usize) -> Checked<u64> {
        let text = format!("{:x} {}", self.rng.next_u64(), "x".repeat(bytes));
        let context = self.node(node).context;
        let done = context.execute(log.clone(), Command::by(&user(0), operations::post(text))).await;
        self.world.count("messages", 1);
        done.map(|done| done.seq)
            .map_err(|refusal| convergence::INVARIANT.violation(format!("cannot post: {refusal}")))
    }

    /// Returns a user among these who has not received a post.
    pub(super) fn lacks(&self, users: &[usize], log: &LogId, seq: u64) -> Option<usize> {
        users.iter().copied().find(|person| self.fixture.history().last_delivered(*person, log) < seq)
    }

    /// Posts in a region, and checks that its subscribers have the post within the target.
    pub(super) async fn check_delivery_time(&self, region: usize) -> Checked {
        let readers = self.users.in_region(region);
        let logs = self.fixture.logs();
        INVARIANT.check(!readers.is_empty(), || format!("no user is connected in {}", REGIONS[region]))?;
        let log = &logs[self.rng.below(logs.len() as u64) as usize];
        let limit = self.round_trips[region] + MARGIN;
        let due = self.world.now() + limit;
        let seq = self.post(self.users.gateway_of(readers[0]).unwrap_or_default(), log, 0).await?;
        let is_acked_in_time = self.world.now() <= due;
        self.world.sleep(due.saturating_sub(self.world.now())).await;
        INVARIANT.check(is_acked_in_time && self.lacks(&readers, log, seq).is_none(), || {
            format!("a post in {} was not acknowledged and delivered there within {limit:?}", REGIONS[region])
        })
    }

    /// Waits for a condition.
    pub(super) async fn until(&self, what: &str, holds: &(dyn Fn() -> bool + Sync)) -> Checked {
        let passes = || INVARIANT.check(holds(), || format!("timed out waiting until {what}"));
        self.world.deadline(CAUGHT_UP_WITHIN, POLL_INTERVAL).until(&passes).await
    }
}
