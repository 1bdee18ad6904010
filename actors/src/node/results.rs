//! The results of the commands on a node or its cluster, which the command line reads.
#![allow(missing_docs, reason = "the fields are the names in the JSON output")]

use super::trace::spans::Span;
use actors_admin::define_results;
use cluster::gray::judge::GrayCell;
use cluster::node::{CellId, NodeId, RegionId};
use cluster::overview::cells::{CellSummary, InCell, SlotInCell};
use cluster::overview::regions::RegionSummary;
use cluster::overview::{NodeSummary, RingShare};
use serde::{Deserialize, Serialize};
use serde_json::Value;

define_results! {
    /// The fields that every result about the cluster has besides its own.
    struct Envelope {
        v: u32,
        /// The node that has answered, to which `cell` and `region` refer.
        asked: String,
        cell: String,
        region: String,
        cells: Vec<CellSummary>,
        regions: Vec<RegionSummary>,
        /// The operator socket adds them to some results.
        #[serde(skip_serializing_if = "Option::is_none")]
        hot_spots: Option<HotSpots>,
    }

    /// The result of `cluster.status`.
    struct Nodes {
        nodes: Vec<NodeStatus>,
        store: Option<String>,
    }

    /// A background job on one node.
    struct JobRow {
        name: String,
        interval_ms: Option<u64>,
        is_running: bool,
        runs: u64,
        failures: u64,
        error: Option<String>,
        finished_ms_ago: Option<u64>,
    }

    /// The result of `cluster.ring`.
    struct Shares {
        nodes: Vec<InCell<RingShare>>,
    }

    /// The result of `cluster.health`.
    struct Troubles {
        troubles: Vec<String>,
        /// What an operator should know, although it does not make the cluster unhealthy.
        #[serde(skip_serializing_if = "Vec::is_empty")]
        warnings: Vec<String>,
        #[serde(skip_deserializing)]
        gray_cells: Vec<GrayCell>,
        #[serde(skip_serializing_if = "Option::is_none")]
        storing_regions: Option<Value>,
    }

    /// The result of `cluster.forget`.
    struct Members {
        members: Vec<NodeId>,
    }

    /// The result of a command that moves work.
    struct Ordered {
        order: OrderPlan,
    }

    /// An order, and the moves that follow from it.
    struct OrderPlan {
        slots: u64,
        moves: Vec<PlannedMoves>,
        dry_run: bool,
        /// The version of the layout that has the order.
        #[serde(skip_serializing_if = "Option::is_none")]
        version: Option<Option<u64>>,
        #[serde(flatten)]
        drain: Option<DrainState>,
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        is_region: bool,
        /// The number of a drained region's clients.
        #[serde(skip_serializing_if = "Option::is_none")]
        connections: Option<u64>,
        /// The region to which they move.
        #[serde(skip_serializing_if = "Option::is_none")]
        next: Option<Option<RegionId>>,
    }

    /// The target of a drain or undrain, and its drained share afterwards. A rebalance has neither.
    struct DrainState {
        target: Option<String>,
        percent: Option<u8>,
    }

    /// The slots that move between two nodes.
    struct PlannedMoves {
        from: Option<NodeId>,
        from_cell: Option<CellId>,
        to: String,
        to_cell: Option<CellId>,
        slots: u64,
    }

    /// The result of `cluster.moves`.
    struct Progress {
        left: WorkLeft,
    }

    /// The work that still has to move.
    struct WorkLeft {
        version: u64,
        percent: Option<u8>,
        slots: u64,
        /// Sent once no slots are left.
        #[serde(flatten)]
        gateways: Option<GatewaysLeft>,
    }

    /// The connections that still have to move, and the nodes that have not confirmed the order.
    struct GatewaysLeft {
        connections: u64,
        behind: Vec<NodeId>,
        unreachable: Vec<NodeId>,
    }

    /// The result of `cluster.overrides` and `cluster.auto_move`.
    struct OverrideList {
        overrides: Vec<OverrideRow>,
        auto_move: bool,
    }

    /// A slot that is assigned to `node`.
    struct OverrideRow {
        slot: u16,
        node: String,
        owner: Option<NodeId>,
        origin: String,
        state: String,
    }

    /// The result of `cluster.trace`.
    struct Traced {
        trace: MessageTrace,
    }

    /// A message's path through the nodes.
    struct MessageTrace {
        workspace: String,
        channel: String,
        ts: String,
        hops: Vec<HopRow>,
        clocks: Vec<ClockRow>,
        /// The nodes that did not respond.
        silent: Vec<String>,
        #[serde(skip_deserializing)]
        spans: Vec<Span>,
    }

    /// One stage on one node. `at_us` is by the asked node's clock, and `clock_us` by its own.
    struct HopRow {
        hop: String,
        node: String,
        at_us: i64,
        clock_us: u64,
        seq: u64,
        count: u32,
    }

    /// The offset of a node's clock, and its uncertainty.
    struct ClockRow {
        node: String,
        ahead_us: i64,
        unsure_us: u64,
    }

    /// The busiest channels, workspaces and store calls of the nodes that responded.
    struct HotSpots {
        nodes: Vec<String>,
        channels: Vec<ChannelRate>,
        workspaces: Vec<WorkspaceRate>,
        store_calls: Vec<CallRate>,
        warnings: Vec<String>,
    }

    /// A channel's events per second.
    struct ChannelRate {
        id: String,
        name: String,
        node: String,
        workspace: String,
        workspace_id: String,
        per_s: f64,
    }

    /// A workspace's events per second.
    struct WorkspaceRate {
        id: String,
        name: String,
        per_s: f64,
    }

    /// The calls per second of one of the store's operations.
    struct CallRate {
        operation: String,
        per_s: f64,
    }

    /// The result of a search command: each node's status, as that node has sent it.
    struct SearchNodes {
        nodes: Vec<Value>,
    }

    /// The part of such a status that reports a failure.
    struct SearchOutcome {
        node: String,
        state: String,
        error: Option<String>,
    }
}

impl SearchNodes {
    /// Returns the nodes on which a search command has failed. Any other result has none.
    pub fn failures(result: &Value) -> Vec<SearchOutcome> {
        let nodes = Self::deserialize(result).unwrap_or_default().nodes;
        nodes.iter().flat_map(SearchOutcome::deserialize).filter(|node| node.state == "failed").collect()
    }
}

/// A result about the cluster.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Answer<T> {
    #[serde(flatten)]
    pub envelope: Envelope,
    #[serde(flatten)]
    pub body: T,
}

/// The result of `cluster.placement`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Placed {
    pub workspace: String,
    pub channel: String,
    pub placement: SlotInCell,
}

/// A node, with its statistics if it has responded.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NodeStatus {
    #[serde(flatten)]
    pub summary: InCell<NodeSummary>,
    #[serde(flatten)]
    pub stats: Option<Statistics>,
}

/// What a node reports about itself. `ordered` and `handed` count events since its start.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Statistics {
    pub clock_ahead_us: i64,
    pub version: String,
    pub uptime_ms: u64,
    pub sessions: u64,
    pub slowness: u32,
    pub ordered: u64,
    pub handed: u64,
    #[serde(default)]
    pub jobs: Vec<JobRow>,
    #[serde(default)]
    pub memory: Option<MemoryRow>,
}

/// A node's memory budget and its use.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct MemoryRow {
    pub budget_bytes: u64,
    pub resident_bytes: Option<u64>,
    pub is_full: bool,
    pub shares: Vec<ShareRow>,
}

/// One cache's part of that budget. Some caches do not report their use.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ShareRow {
    pub name: String,
    pub limit_bytes: u64,
    pub used_bytes: Option<u64>,
}
