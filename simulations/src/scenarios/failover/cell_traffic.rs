//! The cell-traffic scenario runs the failover scenario's cluster as three cells. Its gateway-only nodes form a fourth.
//!
//! Consecutive seeds check the bridge, each kind of gray cell with the automatic drain, and a cell under load.

use super::fixture::{FailoverCluster, GATEWAYS, workspace};
use super::gray_cells::Trouble;
use super::layout::{Backend, Layout};
use super::{bridge, gray_cells};
use crate::scenarios::Settings;
use crate::world::{World, report::Checked};
use actors::node::Node;
use actors_channel::config::Config;
use actors_channel::router::Router;
use actors_context::Context;
use actors_store::LogId;
use cluster::host::Entropy;
use cluster::node::CellId;
use cluster::ownership::cluster_view::ClusterView;
use proto::id::WorkspaceId;
use std::sync::Arc;
use std::time::Duration;

pub(super) const CELLS: usize = 3;
/// The episodes. `None` is that of the bridge.
const EPISODES: [Option<Trouble>; 6] = [
    None,
    Some(Trouble::Errors),
    Some(Trouble::SlowAppends),
    Some(Trouble::OneWayLoss),
    Some(Trouble::SlowLinks),
    Some(Trouble::Load),
];
/// Time within which a new cluster has all its links, and no slot moves any more.
const SETTLED_WITHIN: Duration = Duration::from_secs(3);

/// The running cluster.
#[derive(Clone)]
pub(super) struct Cluster {
    pub(super) fixture: Arc<FailoverCluster>,
    pub(super) world: World,
    pub(super) rng: Entropy,
    /// The channels of the fixture's workspace.
    pub(super) logs: Vec<LogId>,
}

/// Runs the scenario.
pub async fn run(world: World, settings: Settings) -> Checked {
    let trouble = *world.in_turn(&EPISODES, 1);
    let rng = world.entropy("cells");
    let nodes = settings.nodes.unwrap_or(CELLS * (2 + rng.below(2) as usize)).max(2 * CELLS);
    let config = Config {
        auto_drain: trouble.is_some(),
        auto_drain_after_ms: gray_cells::DRAIN_AFTER.as_millis() as u64,
        auto_undrain_after_ms: gray_cells::UNDRAIN_AFTER.as_millis() as u64,
        ..Config::default()
    };
    let faults = gray_cells::AppendFaults::new(&world);
    let layout = Layout { nodes, cells: CELLS, config, ..Layout::on(Backend::Faulty(faults.clone())) };
    let fixture = FailoverCluster::start(&world, layout, nodes + GATEWAYS).await;
    world.sleep(SETTLED_WITHIN).await;
    let cluster = Cluster { logs: fixture.logs(), fixture, world, rng };
    cluster.world.count_of("episode", &trouble.map_or("Bridge".to_owned(), |trouble| format!("{trouble:?}")));
    match trouble {
        None => Box::pin(bridge::run(&cluster)).await,
        Some(trouble) => Box::pin(gray_cells::run(&cluster, trouble, &faults)).await,
    }
}

impl Cluster {
    pub(super) fn node(&self, number: usize) -> Node {
        self.fixture.expect_node(number)
    }

    pub(super) fn view(&self, number: usize) -> Arc<ClusterView> {
        self.node(number).cell_view().expect("the node is clustered").cluster()
    }

    pub(super) fn cell_of(&self, number: usize) -> CellId {
        self.node(number).me.cell.clone()
    }

    pub(super) fn nodes_of(&self, cell: &CellId) -> Vec<usize> {
        (0..self.fixture.node_count()).filter(|number| self.cell_of(*number) == *cell).collect()
    }

    pub(super) fn home_of(&self, workspace: &WorkspaceId) -> CellId {
        self.view(0).home_of(Router::slot(&Context::workspace(workspace))).expect("a cell is known").clone()
    }

    /// Returns the home cell of the fixture's workspace.
    pub(super) fn home(&self) -> CellId {
        self.home_of(&workspace())
    }
}
