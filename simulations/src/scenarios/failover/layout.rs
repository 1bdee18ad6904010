//! The differences between the scenarios' clusters.

use super::fixture::{GATEWAYS, NODES_MIN};
use super::gray_cells::AppendFaults;
use crate::harness::sim_database::SimDatabase;
use crate::harness::sim_shards::SimShards;
use crate::world::World;
use crate::world::hooked_store::{AppendBlocker, ReadCounter};
use actors_channel::config::Config;

/// The store that the nodes use.
pub(super) enum Backend {
    Memory,
    Counted(ReadCounter),
    Faulty(AppendFaults),
    Blocked(AppendBlocker),
    /// Each node runs the Cassandra engine, and the store in memory stays empty.
    Database(SimDatabase),
    /// The same with the engine of the SQL databases.
    Shards(SimShards),
}

pub(super) struct Layout {
    /// Number of nodes that may own slots.
    pub(super) nodes: usize,
    /// Number of gateway-only nodes.
    pub(super) gateways: usize,
    /// Number of cells that the slot owners form.
    pub(super) cells: usize,
    /// Empty, or the slot owners' region followed by those of the gateway-only nodes.
    pub(super) regions: &'static [&'static str],
    pub(super) members_take_users: bool,
    pub(super) config: Config,
    pub(super) backend: Backend,
}

impl Layout {
    /// Returns the smallest cluster on this store. All its nodes act as gateways.
    pub(super) fn on(backend: Backend) -> Self {
        let nodes = NODES_MIN;
        let gateways = GATEWAYS;
        let config = Config::default();
        Self { nodes, gateways, cells: 1, regions: &[], members_take_users: true, config, backend }
    }

    /// Returns the smallest cluster in memory. The seed decides whether its slot owners act as gateways too.
    pub(super) fn of_seed(world: &World) -> Self {
        Self { members_take_users: world.entropy("town").chance(1, 2), ..Self::on(Backend::Memory) }
    }
}
