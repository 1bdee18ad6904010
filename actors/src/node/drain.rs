//! Handles the operator's requests that move work: drain, undrain and rebalance, and the progress of these moves.

use super::Node;
use super::clustered::review_placement;
use super::results::{DrainState, GatewaysLeft, OrderPlan, PlannedMoves, WorkLeft};
use actors_admin::{AdminError, usage};
use cluster::charm::CellViewHandle;
use cluster::node::NodeId;
use cluster::ownership::cluster_view::ClusterView;
use cluster::ownership::layout::{DrainTarget, Order, OrderError, OrderRefused};
use cluster::transport::link::roles::Role;
use proto::refusal::Refusal;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// How long a starting node waits for the stored drains. A new cluster has none to report.
const LAYOUT_TIMEOUT: Duration = Duration::from_secs(2);
const LAYOUT_POLL_INTERVAL: Duration = Duration::from_millis(10);

impl Node {
    /// Waits until a starting node has read the stored drains and knows the cells of the other nodes. A drained node
    /// then does not report itself ready, and a ready one plans with the right ring.
    pub async fn learn_drains(&self) {
        let host = &self.context.host;
        let placement = &self.context.placement;
        let deadline = host.monotonic() + LAYOUT_TIMEOUT;
        let is_unknown = |view: &CellViewHandle| !view.has_ticked() || placement.layout_version() == 0;
        while self.view().is_ok_and(is_unknown) && host.monotonic() < deadline {
            host.sleep(LAYOUT_POLL_INTERVAL).await;
        }
        review_placement(&self.gateway, &self.endpoint);
    }

    pub(super) fn view(&self) -> Result<&CellViewHandle, AdminError> {
        let standalone = || AdminError::Usage("cannot move work: this node is standalone".to_owned());
        self.cluster.as_ref().map(|access| &access.view).ok_or_else(standalone)
    }

    /// Stores an order, or only checks it in a dry run. Returns the moves that follow from it.
    pub(super) async fn order(&self, order: Order, is_dry_run: bool) -> Result<OrderPlan, AdminError> {
        let view = self.view()?;
        let preview = Arc::new(view.preview(&order).map_err(rejected)?);
        let (target, is_drain) = match &order {
            Order::Drain { target, .. } => (Some(target.clone()), true),
            Order::Undrain { target, .. } => (Some(target.clone()), false),
            Order::Rebalance => (None, false),
        };
        if is_drain && let Some(target) = &target {
            self.check_gateway_remains(target, &preview)?;
        }

        // Plan first, because slots start to move as soon as the order is stored.
        let mut answer = self.planned_moves(&preview, is_drain);
        if let Some(target) = &target {
            self.describe_region_order(target, &preview, &mut answer).await;
        }

        let cluster = if is_dry_run {
            preview
        } else {
            self.member_view()?.order(order).await.map_err(order_failed)?
        };

        let version = Some((!is_dry_run).then(|| cluster.layout().version()));
        let percent = target.as_ref().map(|target| percent(&cluster, target));
        let drain = Some(DrainState { target: target.as_ref().map(ToString::to_string), percent });
        Ok(OrderPlan { dry_run: is_dry_run, version, drain, ..answer })
    }

    /// Finds the region, cell or node with this name.
    pub(super) fn drain_target(&self, name: &str) -> Result<DrainTarget, AdminError> {
        self.view()?.cluster().target(name).map_err(rejected)
    }

    /// Refuses a drain after which no running gateway would accept clients.
    fn check_gateway_remains(&self, target: &DrainTarget, after: &ClusterView) -> Result<(), AdminError> {
        let Some(access) = &self.cluster else { return Ok(()) };
        let peers = access.rpc.peers().into_keys().filter(|peer| access.rpc.roles(peer).has(Role::Gateway));
        let gateways: Vec<NodeId> =
            peers.chain(self.endpoint.is_open().then(|| self.me.id.clone())).collect();
        if gateways.is_empty() || gateways.iter().any(|gateway| !after.refuses_clients(gateway)) {
            return Ok(());
        }
        usage(format!(
            "cannot drain {target}: no other running gateway could accept its clients; nothing was changed"
        ))
    }

    /// Returns the handle for storing orders, if this node may write the layout.
    pub(super) fn member_view(&self) -> Result<&CellViewHandle, AdminError> {
        let view = self.view()?;
        if !view.now().members.contains(&self.me.id) {
            return usage(format!(
                "{} cannot store the order, because it lacks the role channels; nothing was changed. Use another node",
                self.me.id
            ));
        }
        Ok(view)
    }

    /// Counts the slots that are not with their owner on the ring, by pair of nodes.
    pub(super) fn planned_moves(&self, cluster: &ClusterView, only_drained: bool) -> OrderPlan {
        let table = self.context.router.table().now().clone();
        let mut counts = BTreeMap::<(Option<NodeId>, NodeId), u64>::new();
        for planned in cluster.planned_moves(&table) {
            if !only_drained
                || planned.from.as_ref().is_some_and(|from| cluster.is_drained_for(from, planned.slot))
            {
                *counts.entry((planned.from, planned.to)).or_default() += 1;
            }
        }
        let row = |((from, to), slots): ((Option<NodeId>, NodeId), u64)| {
            let from_cell = from.as_ref().and_then(|from| cluster.cell_of(from)).cloned();
            PlannedMoves {
                from,
                from_cell,
                to: to.to_string(),
                to_cell: cluster.cell_of(&to).cloned(),
                slots,
            }
        };
        let slots = counts.values().sum();
        OrderPlan { slots, moves: counts.into_iter().map(row).collect(), ..OrderPlan::default() }
    }

    /// Returns the work that still has to move: away from the drained `target`, or else to its place on the ring.
    pub(super) async fn moves_left(&self, target: Option<&str>) -> Result<WorkLeft, AdminError> {
        let cluster = self.view()?.cluster();
        let table = self.context.router.table().now().clone();
        let target = target.map(|name| cluster.target(name)).transpose().map_err(rejected)?;
        let slots = match &target {
            Some(target) => cluster.slots_left(target, &table),
            None => cluster.planned_moves(&table).len(),
        };

        let version = cluster.layout().version();
        let percent = target.map(|target| percent(&cluster, &target));
        let answer = WorkLeft { version, percent, slots: slots as u64, gateways: None };
        if slots > 0 {
            return Ok(answer);
        }

        // Only now ask the gateways, so that a node that does not respond cannot delay the count of slots.
        let linked = &cluster.nodes().lives;
        let stats = self.collect_stats().await;
        let nodes = cluster.cells().into_values().flatten();
        let (reachable, unreachable): (Vec<&NodeId>, Vec<&NodeId>) =
            nodes.partition(|node| linked.contains_key(*node) || **node == self.me.id);

        // A store node reports no version.
        let is_behind = |node: &&NodeId| {
            stats.get(*node).is_none_or(|(stats, _)| (1..version).contains(&stats.layout_version))
        };
        let connections = stats.values().map(|(stats, _)| stats.connections_moving).sum();
        let behind = reachable.into_iter().filter(is_behind).cloned().collect();
        let unreachable = unreachable.into_iter().cloned().collect();
        Ok(WorkLeft { gateways: Some(GatewaysLeft { connections, behind, unreachable }), ..answer })
    }
}

fn percent(cluster: &ClusterView, target: &DrainTarget) -> u8 {
    cluster.layout().drain(target).map_or(0, |drain| drain.percent)
}

pub(super) fn order_failed(error: OrderError) -> AdminError {
    match error {
        OrderError::Refused(refused) => rejected(refused),
        OrderError::Store(error) => {
            tracing::warn!(%error, "the outcome of storing an operator's order is unknown");
            AdminError::Refused(Refusal::Unknown)
        }
        other => AdminError::Refused(Refusal::Unavailable(other.to_string())),
    }
}

fn rejected(refused: OrderRefused) -> AdminError {
    AdminError::Usage(refused.to_string())
}
