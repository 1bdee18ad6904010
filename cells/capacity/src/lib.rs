//! The capacity planner: calculates the nodes that a load needs, with room to lose one cell. It is pure.
//!
//! The measurements are in the module `costs`. The constants here are choices and limits, not measurements.

mod costs;

use clap::builder::RangedU64ValueParser;
use clap::value_parser;
use cluster::ownership::slots::SLOTS;
pub use costs::UnitCost;
use serde::Serialize;

/// The share of a node's CPU time that may be in use after a cell is lost. The latency target holds at this load.
const CPU_SHARE_MAX: f64 = 0.5;
/// The share of a node's memory, and of a gateway's connection limit, that may be in use then.
const SPACE_SHARE_MAX: f64 = 0.8;
/// The clients of a lost cell reconnect within this time, in seconds.
const RECONNECT_SECONDS: f64 = 10.0;
/// The number of cells of which any two are a majority.
const CELLS_MIN: u64 = 3;
const CASSANDRA_REPLICAS: f64 = 3.0;
/// The number of nodes that the full mesh of links is designed for.
const MESH_NODES_MAX: u64 = 48;

/// The upper limit of each count, far beyond any real load. It keeps all sums within 64 bits.
const COUNT_MAX: u64 = 1_000_000_000;

fn from(least: u64) -> RangedU64ValueParser {
    value_parser!(u64).range(least..=COUNT_MAX)
}

/// The store that a plan uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum StoreKind {
    /// Cassandra with three replicas.
    Cassandra,
    /// One process with the embedded store.
    Embedded,
}

/// The load to plan for, and the limits on the deployment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, clap::Args)]
#[non_exhaustive]
pub struct Request {
    /// Number of open client connections.
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = from(1))]
    pub connections: u64,
    /// Number of messages that are posted per second.
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = from(0))]
    pub messages_per_second: u64,
    /// Average number of connections that receive each message.
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = from(1))]
    pub members: u64,
    /// Number of busy channels, each with a full cache [default: memory for the last minute's messages].
    #[arg(long, value_name = "N", value_parser = from(1))]
    pub active_channels: Option<u64>,
    /// Number of cells.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = value_parser!(u64).range(1..=256))]
    pub cells: u64,
    /// Cores of the largest machine.
    #[arg(long, value_name = "N", default_value_t = 8, value_parser = from(1))]
    pub node_cores: u64,
    /// Memory of the largest machine.
    #[arg(long, value_name = "GIB", default_value_t = 32, value_parser = from(1))]
    pub node_memory_gib: u64,
    /// The store. Only Cassandra survives the loss of any cell.
    #[arg(long, value_enum, default_value_t = StoreKind::Cassandra)]
    pub store: StoreKind,
    /// The embedded store's storage.cache_bytes.
    #[arg(long, value_name = "MIB", default_value_t = 256, value_parser = from(0))]
    pub store_cache_mib: u64,
}

/// The reason why no deployment can serve a request.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "each message documents its variant")]
#[non_exhaustive]
pub enum Impossible {
    #[error(
        "with fewer than {CELLS_MIN} cells, the loss of one leaves no majority to take over its channels; use \
         --cells {CELLS_MIN} or more"
    )]
    TooFewCells,
    #[error(
        "a message cannot reach {members} members over {connections} connections; --members counts the \
         connections that receive each message, so lower it or raise --connections"
    )]
    MoreMembersThanConnections { members: u64, connections: u64 },
    #[error(
        "the embedded store is one process, which should take at most {most} messages per second; use --store \
         cassandra"
    )]
    EmbeddedStoreTooSlow { most: u64 },
    #[error(
        "the embedded store does not fit on the largest machine; use --node-cores {cores} and --node-memory-gib \
         {memory_gib} or more, or lower --store-cache-mib"
    )]
    MachineTooSmall { cores: u64, memory_gib: u64 },
    #[error(
        "the load needs {nodes} channel nodes, but a cluster has only {SLOTS} slots; use larger machines, or \
         divide the workspaces among several clusters"
    )]
    MoreNodesThanSlots { nodes: u64 },
}

/// The nodes of one role.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Tier {
    /// The number of nodes.
    pub nodes: u64,
    /// The cores of each node.
    pub cores_each: u64,
    /// Absent for Cassandra, whose memory was not measured.
    pub memory_gib_each: Option<u64>,
    /// The CPU time and memory that all these nodes use together while every cell is up.
    pub used_cores: f64,
    /// The memory in use, in MiB.
    pub used_memory_mib: Option<u64>,
}

/// A deployment that serves a request.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Plan {
    /// The version of this format.
    pub v: u8,
    /// The load that was planned for.
    pub request: Request,
    /// The nodes that accept clients.
    pub gateways: Tier,
    /// The nodes that own channels.
    pub channel_nodes: Tier,
    /// The nodes of the store.
    pub store_nodes: Tier,
    /// The sums over all three tiers.
    pub nodes: u64,
    /// The cores of all nodes.
    pub cores: u64,
    /// The memory of all nodes.
    pub memory_gib: u64,
    /// The CPU time in use.
    pub used_cores: f64,
    /// The memory in use, in MiB.
    pub used_memory_mib: u64,
    /// What the plan does not cover, one sentence each.
    pub notes: Vec<String>,
    /// The measurements behind the plan.
    pub unit_costs: &'static [UnitCost],
}

/// The work of one tier, without the cost of its processes.
#[derive(Default)]
struct Demand {
    cores: f64,
    /// The additional CPU time while the clients of a lost cell reconnect.
    reconnect_cores: f64,
    memory_mib: f64,
    /// The number of nodes that other limits than CPU time and memory require.
    nodes_min: f64,
}

fn whole(amount: f64) -> u64 {
    amount.ceil() as u64
}

fn hundredths(amount: f64) -> f64 {
    (amount * 100.0).round() / 100.0
}

/// Returns the cores that this many operations per second use.
fn cores(per_second: f64, microseconds_each: f64) -> f64 {
    per_second * microseconds_each / 1e6
}

impl Demand {
    /// Returns the fewest nodes, equally many in each cell, that meet the demand without one cell.
    fn spread(&self, request: &Request) -> Tier {
        let usable_cores = request.node_cores as f64 * CPU_SHARE_MAX - costs::PROCESS_CORES;
        let usable_mib = request.node_memory_gib as f64 * 1024.0 * SPACE_SHARE_MAX - costs::PROCESS_MIB;
        let limits = [
            (self.cores + self.reconnect_cores) / usable_cores,
            self.memory_mib / usable_mib,
            self.nodes_min,
        ];
        let per_cell = whole(limits.into_iter().fold(1.0, f64::max)).div_ceil(request.cells - 1);
        self.on(per_cell * request.cells, per_cell * (request.cells - 1))
    }

    /// Returns a tier of `nodes` that are large enough for `survivors` of them to meet the demand.
    fn on(&self, nodes: u64, survivors: u64) -> Tier {
        let cores_each = (self.cores + self.reconnect_cores) / survivors as f64 + costs::PROCESS_CORES;
        let mib_each = self.memory_mib / survivors as f64 + costs::PROCESS_MIB;
        Tier {
            nodes,
            cores_each: whole(cores_each / CPU_SHARE_MAX),
            memory_gib_each: Some(whole(mib_each / SPACE_SHARE_MAX / 1024.0)),
            used_cores: hundredths(self.cores + nodes as f64 * costs::PROCESS_CORES),
            used_memory_mib: Some(whole(self.memory_mib + nodes as f64 * costs::PROCESS_MIB)),
        }
    }
}

fn gateways(request: &Request) -> Tier {
    let (connections, limits) = (request.connections as f64, actors_channel::config::Config::default());
    let deliveries = request.messages_per_second as f64 * request.members as f64;
    let demand = Demand {
        cores: cores(deliveries, costs::DELIVERY_US) + cores(connections, costs::CONNECTION_US_PER_S),
        reconnect_cores: cores(connections / request.cells as f64 / RECONNECT_SECONDS, costs::CONNECT_US),
        memory_mib: connections * costs::CONNECTION_KIB / 1024.0,
        nodes_min: connections / (limits.sessions_max as f64 * SPACE_SHARE_MAX),
    };
    demand.spread(request)
}

fn channel_nodes(request: &Request) -> Result<Tier, Impossible> {
    let (posts, limits) = (request.messages_per_second as f64, actors_channel::config::Config::default());
    // Without a number of channels, memory holds the messages of the time after which a channel is unloaded.
    let full_caches = posts * limits.channel_idle_ms as f64 / 1000.0 / limits.channel_recent_max as f64;
    let memory_mib = request.active_channels.map_or(full_caches, |count| count as f64) * costs::CHANNEL_MIB;
    let tier =
        Demand { cores: cores(posts, costs::POST_US), memory_mib, ..Demand::default() }.spread(request);
    if tier.nodes > u64::from(SLOTS) {
        Err(Impossible::MoreNodesThanSlots { nodes: tier.nodes })
    } else {
        Ok(tier)
    }
}

fn store_nodes(request: &Request) -> Result<Tier, Impossible> {
    let posts = request.messages_per_second as f64;
    if request.store == StoreKind::Cassandra {
        let cores = cores(posts * CASSANDRA_REPLICAS, costs::CASSANDRA_APPEND_US);
        let tier = Demand { cores, ..Demand::default() }.spread(request);
        return Ok(Tier { memory_gib_each: None, used_memory_mib: None, ..tier });
    }
    let most = (costs::EMBEDDED_APPENDS_PER_S * CPU_SHARE_MAX) as u64;
    if request.messages_per_second > most {
        return Err(Impossible::EmbeddedStoreTooSlow { most });
    }
    let memory_mib = request.store_cache_mib as f64 * costs::STORE_CACHE_FACTOR;
    let tier =
        Demand { cores: cores(posts, costs::EMBEDDED_APPEND_US), memory_mib, ..Demand::default() }.on(1, 1);
    let (cores, memory_gib) = (tier.cores_each, tier.memory_gib_each.unwrap_or_default());
    match cores > request.node_cores || memory_gib > request.node_memory_gib {
        true => Err(Impossible::MachineTooSmall { cores, memory_gib }),
        false => Ok(tier),
    }
}

fn notes(request: &Request, linked_nodes: u64) -> Vec<String> {
    let store = match request.store {
        StoreKind::Cassandra => "Cassandra's memory was not measured, and is not included.",
        StoreKind::Embedded => "The embedded store is one process. If its machine is lost, all cells stop.",
    };
    let others =
        "TLS to clients, the kernel's socket buffers, search, files and disk space are not included.";
    let mut notes = vec![store.to_owned(), others.to_owned()];
    if linked_nodes > MESH_NODES_MAX {
        notes.push(format!(
            "{linked_nodes} nodes exceed the {MESH_NODES_MAX} or so for which the mesh of links is designed. \
             Consider several clusters."
        ));
    }
    notes
}

/// Calculates a plan. The machine's size must be at least one core and one GiB.
pub fn plan(request: Request) -> Result<Plan, Impossible> {
    let Request { members, connections, .. } = request;
    if request.cells < CELLS_MIN {
        return Err(Impossible::TooFewCells);
    }
    if members > connections {
        return Err(Impossible::MoreMembersThanConnections { members, connections });
    }
    let (store_nodes, channel_nodes, gateways) =
        (store_nodes(&request)?, channel_nodes(&request)?, gateways(&request));
    let tiers = [gateways, channel_nodes, store_nodes];
    let sum = |of: fn(&Tier) -> u64| -> u64 { tiers.iter().map(of).sum() };
    Ok(Plan {
        v: 1,
        request,
        gateways,
        channel_nodes,
        store_nodes,
        nodes: sum(|tier| tier.nodes),
        cores: sum(|tier| tier.nodes * tier.cores_each),
        memory_gib: sum(|tier| tier.nodes * tier.memory_gib_each.unwrap_or_default()),
        used_cores: hundredths(tiers.iter().map(|tier| tier.used_cores).sum()),
        used_memory_mib: sum(|tier| tier.used_memory_mib.unwrap_or_default()),
        notes: notes(&request, gateways.nodes + channel_nodes.nodes),
        unit_costs: costs::ALL,
    })
}
