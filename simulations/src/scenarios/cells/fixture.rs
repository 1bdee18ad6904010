//! Operations on the simulated cells: orders, faults of whole cells, and reads of the stored slot table.

use crate::harness::Harness;
use crate::harness::deployment::Deployment;
use crate::harness::node_slot::NodeSlot;
use crate::harness::operations::undrain;
use crate::invariants::cell_placement::{self, Owners};
use crate::world::World;
use crate::world::machine::{Crash, MachineId};
use crate::world::report::Checked;
use actors_channel::router::Router;
use actors_context::Context;
use cluster::host::Entropy;
use cluster::node::CellId;
use cluster::ownership::claimant::read_rows;
use cluster::ownership::layout::{DrainTarget, Order, OrderError};
use cluster::ownership::slots::SLOTS;
use std::sync::Arc;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The time within which a new cluster has an owner for every slot.
const STARTED_WITHIN: Duration = Duration::from_secs(10);
/// The time within which all slots return. A node that was degraded repeatedly gets none for 160 s.
const RESTORED_WITHIN: Duration = Duration::from_secs(240);

/// The cluster of a run. Cells are numbered from a random one, so that each episode meets every order of names.
#[derive(Clone)]
pub(super) struct Cells {
    pub(super) harness: Arc<Harness>,
    pub(super) world: World,
    pub(super) rng: Entropy,
    /// The slots' owners after the start.
    pub(super) first_owners: Arc<Owners>,
    names: Vec<CellId>,
}

/// Reads the slots' owners from the store. Empty while the store is down.
async fn stored_owners(site: &Deployment) -> Owners {
    let Some(claims) = site.vault.claims() else { return Owners::new() };
    read_rows(&*claims).await.unwrap_or_default()
}

type OwnersCheck<'a> = dyn Fn(&Owners) -> Checked + Sync + 'a;

/// Waits until the stored owners pass the check, and returns them.
async fn wait_for(harness: &Harness, limit: Duration, check: &OwnersCheck<'_>) -> Checked<Owners> {
    let deadline = harness.world.deadline(limit, POLL_INTERVAL);
    loop {
        let owners = stored_owners(&harness.sites[0]).await;
        match cell_placement::all_owned(&owners, SLOTS.into()).and_then(|()| check(&owners)) {
            Ok(()) => return Ok(owners),
            Err(reason) => deadline.retry(reason).await?,
        }
    }
}

/// Checks the first placement, and lets each workspace's clients connect only to its home cell. Returns the owners.
pub(super) async fn keep_clients_at_home(harness: &Harness) -> Checked<Owners> {
    let site = &harness.sites[0];
    let owners = wait_for(harness, STARTED_WITHIN, &|_| Ok(())).await?;
    cell_placement::blocks_are_whole(&owners)?;
    for tenant in &harness.tenants {
        let home = &owners[&Router::slot(&Context::workspace(&tenant.workspace))].node.cell;
        site.restrict_endpoints(tenant.number, home);
    }
    Ok(owners)
}

impl Cells {
    pub(super) fn new(harness: Arc<Harness>, first_owners: Owners) -> Self {
        let world = harness.world.clone();
        let rng = harness.world.entropy("cells");
        let mut names = harness.sites[0].cells();
        let first = rng.below(names.len() as u64) as usize;
        names.rotate_left(first);
        Self { harness, world, rng, first_owners: Arc::new(first_owners), names }
    }

    pub(super) fn site(&self) -> &Deployment {
        &self.harness.sites[0]
    }
    pub(super) fn name(&self, cell: usize) -> &CellId {
        &self.names[cell]
    }
    pub(super) fn target(&self, cell: usize) -> DrainTarget {
        DrainTarget::Cell(self.name(cell).clone())
    }
    pub(super) fn nodes(&self, cell: usize) -> Vec<&Arc<NodeSlot>> {
        self.site().nodes_of(self.name(cell)).collect()
    }
    pub(super) fn machines(&self, cell: usize) -> Vec<MachineId> {
        self.nodes(cell).iter().map(|node| node.machine()).collect()
    }
    /// Returns the paths from the machines of one cell to those of another.
    pub(super) fn paths(&self, from: usize, to: usize) -> Vec<(MachineId, MachineId)> {
        let pairs = |one| self.machines(to).into_iter().map(move |other| (one, other));
        self.machines(from).into_iter().flat_map(pairs).collect()
    }
    /// Returns the paths from a cell's machines to all other servers, including the store and the cell's own.
    pub(super) fn all_paths(&self, from: usize) -> Vec<(MachineId, MachineId)> {
        let pairs = |one| self.site().seats.iter().map(move |other| (one, other.machine()));
        self.machines(from).into_iter().flat_map(pairs).filter(|(one, other)| one != other).collect()
    }

    pub(super) fn crash(&self, cell: usize, crash: Crash) {
        self.world.narrate(|| format!("{} is lost: {crash:?}", self.name(cell)));
        self.machines(cell).into_iter().for_each(|machine| self.world.crash(machine, crash));
    }
    pub(super) async fn restart_all(&self) -> Checked {
        self.harness.restart_all(self.site(), Duration::ZERO).await
    }

    pub(super) async fn owners(&self) -> Owners {
        stored_owners(self.site()).await
    }
    pub(super) async fn wait_for(&self, limit: Duration, check: &OwnersCheck<'_>) -> Checked<Owners> {
        wait_for(&self.harness, limit, check).await
    }

    /// Gives an order at a node. Returns `None` if the node is down or dies meanwhile.
    pub(super) async fn try_order(&self, at: &NodeSlot, order: Order) -> Option<Result<(), OrderError>> {
        let running = at.running()?;
        let view = running.node?.cell_view()?;
        let _span = self.world.draw_fault("operator's order", || format!("{order:?} at {}", at.id));
        let outcome = self.world.while_alive(running.life, view.order(order.clone())).await;
        let outcome = outcome.map(|outcome| outcome.map(drop));
        self.world.narrate(|| format!("{order:?} at {}: {outcome:?}", at.id));
        outcome
    }
    /// Gives an order at the first node of a cell. It must be stored.
    pub(super) async fn order(&self, at: usize, order: Order) -> Checked {
        let outcome = self.try_order(self.nodes(at)[0], order.clone()).await;
        cell_placement::INVARIANT.check(outcome == Some(Ok(())), || format!("{order:?} failed: {outcome:?}"))
    }

    /// Ends all drains, and waits until every slot is back at its first owner.
    pub(super) async fn restore(&self) -> Checked {
        let until = self.world.now() + RESTORED_WITHIN;
        loop {
            let view = self.site().node().and_then(|node| node.cell_view());
            let drained = view.and_then(|view| view.cluster().layout().drains().keys().next().cloned());
            let owners = self.owners().await;
            let verdict = cell_placement::INVARIANT
                .check(drained.is_none(), || format!("cannot end the drain of {drained:?}"))
                .and_then(|()| cell_placement::same_nodes(&self.first_owners, &owners));
            if verdict.is_ok() || self.world.now() >= until {
                return verdict;
            }
            if let Some(target) = drained {
                self.try_order(self.site().first(), undrain(target)).await;
            }
            self.world.sleep(4 * POLL_INTERVAL).await;
        }
    }
}
