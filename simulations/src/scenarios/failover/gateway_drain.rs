//! Gateways lose their clients, one alone and then all at once. Only a mass disconnect drains a gateway, at most one is
//! drained, and the last gateways never are.

use super::fixture::{FailoverCluster, NODES_MIN, workspace};
use super::gray_cells::AppendFaults;
use super::layout::{Backend, Layout};
use crate::invariants::Invariant;
use crate::scenarios::Settings;
use crate::world::machine::Crash;
use crate::world::{World, report::Checked};
use actors_channel::config::Config;
use cluster::ownership::layout::{DrainOrigin, DrainTarget, Order};
use std::sync::Arc;
use std::time::Duration;

const INVARIANT: Invariant = Invariant::of_scenario("gateway drain");
/// The number of disconnects per minute that a gateway tolerates.
const LIMIT: u64 = 20;
/// Time within which a gateway has asked its members, and all nodes know the result.
const SETTLED_WITHIN: Duration = Duration::from_secs(4);
const MINUTE: Duration = Duration::from_secs(61);

/// Runs the scenario.
pub async fn run(world: World, _: Settings) -> Checked {
    let config =
        Config { gateway_auto_drain: true, gateway_auto_drain_disconnects: LIMIT, ..Config::default() };
    let layout = Layout { config, ..Layout::on(Backend::Faulty(AppendFaults::new(&world))) };
    let fixture = FailoverCluster::start(&world, layout, 1).await;
    let count = fixture.node_count();
    let rng = world.entropy("gateways");
    world.sleep(SETTLED_WITHIN).await;
    let gateways = Gateways(fixture.clone());
    let victim = (world.seed() % count as u64) as usize;

    gateways.lose_clients(victim, LIMIT);
    world.sleep(MINUTE).await;
    gateways.lose_clients(victim, LIMIT);
    gateways.expect("no minute exceeded the limit", |drained| drained.is_empty()).await?;

    // A gateway without the role channels asks the first member first.
    if victim >= NODES_MIN && rng.chance(1, 2) {
        world.crash(fixture.machine(0), Crash::Power);
    }
    gateways.lose_clients(victim, 1);
    gateways.expect("one gateway exceeded the limit", |drained| drained == [victim]).await?;
    fixture.boot_at_once(0..count);
    gateways.expect("only an operator ends the drain", |drained| drained == [victim]).await?;
    gateways.undrain(victim).await?;

    (0..count).for_each(|number| gateways.lose_clients(number, LIMIT + 1));
    let drained = gateways.expect("all gateways exceeded the limit", |drained| drained.len() == 1).await?;
    gateways.undrain(drained[0]).await?;

    for number in 2..count {
        let target = DrainTarget::Node(fixture.name(number));
        gateways
            .order(Order::Drain { target, percent: 100, origin: DrainOrigin::Operator, by: String::new() })
            .await?;
    }
    world.sleep(SETTLED_WITHIN).await;
    (0..2).for_each(|number| gateways.lose_clients(number, LIMIT + 1));
    let others: Vec<usize> = (2..count).collect();
    gateways.expect("only two gateways are left", |drained| drained == others).await.map(drop)
}

struct Gateways(Arc<FailoverCluster>);

impl Gateways {
    fn lose_clients(&self, number: usize, count: u64) {
        let gateway = self.0.expect_node(number).gateway;
        for _ in 0..count {
            gateway.try_admit().expect("the gateway has room").watch_home(&workspace());
        }
    }

    async fn order(&self, order: Order) -> Checked {
        let view = self.0.expect_node(1).cell_view().expect("the node is clustered");
        let stored = view.order(order).await;
        stored.map(drop).map_err(|error| INVARIANT.violation(format!("an operator's order failed: {error}")))
    }

    async fn undrain(&self, number: usize) -> Checked {
        let target = DrainTarget::Node(self.0.name(number));
        self.order(Order::Undrain { target, origin: DrainOrigin::Operator }).await?;
        self.expect("an operator ended the drain", |drained| drained.is_empty()).await.map(drop)
    }

    /// Waits, and then checks and returns the numbers of the drained nodes.
    async fn expect(&self, cause: &str, holds: impl Fn(&[usize]) -> bool) -> Checked<Vec<usize>> {
        self.0.world.sleep(SETTLED_WITHIN).await;
        let is_drained = |number: &usize| {
            self.0.node(*number).is_some_and(|(_, node)| node.gateway.relocations().is_drained())
        };
        let drained: Vec<usize> = (0..self.0.node_count()).filter(is_drained).collect();
        INVARIANT.check(holds(&drained), || format!("{cause}, but the drained nodes are {drained:?}"))?;
        self.0.world.count("gateway_drain.checks", 1);
        Ok(drained)
    }
}
