//! Episodes with drains. Unless stated otherwise, cell 0 is drained by an order at cell 1.

use super::EPISODES;
use super::faults::TAKEN_OVER_WITHIN;
use super::fixture::Cells;
use crate::harness::operations::{drain, undrain};
use crate::invariants::cell_placement::{self, INVARIANT, Owners};
use crate::world::machine::Crash;
use crate::world::report::Checked;
use cluster::ownership::layout::{DrainTarget, Order, OrderError, OrderRefused};
use cluster::ownership::slots::SLOTS_PER_BLOCK;
use std::time::Duration;

/// The time within which the slots have moved after an order. It is below the hold time of rebalancing, so a drain
/// that only works through the drained owners' own handovers fails.
const MOVED_WITHIN: Duration = Duration::from_secs(5);
/// The time within which one block has moved.
const STEP_WITHIN: Duration = Duration::from_secs(1);
/// A drained cell must stay empty for longer than the hold time of rebalancing.
const STAYS_FOR: Duration = Duration::from_secs(14);

impl Cells {
    /// Waits until cell 0 owns no slot.
    async fn wait_until_drained(&self, limit: Duration) -> Checked<Owners> {
        self.wait_for(limit, &|owners| cell_placement::owns(owners, self.name(0), 0)).await
    }

    /// Checks that only the slots of cell 0 have ever moved.
    fn check_others_unmoved(&self, owners: &Owners) -> Checked {
        cell_placement::unmoved("a drain", &self.first_owners, owners, |owner| owner.cell != *self.name(0))
    }
}

/// Drains a cell in steps, then a second one. The last cell must be refused.
pub(super) async fn stepwise(cells: Cells) -> Checked {
    let per_block = usize::from(SLOTS_PER_BLOCK);
    let blocks = cell_placement::count(&cells.first_owners, cells.name(0)) / per_block;
    for (percent, limit) in
        [(1, STEP_WITHIN), (2 + cells.rng.below(97) as usize, MOVED_WITHIN), (100, MOVED_WITHIN)]
    {
        cells.order(1, drain(cells.target(0), percent as u32)).await?;
        let left = (blocks - (blocks * percent).div_ceil(100)) * per_block;
        let owners =
            cells.wait_for(limit, &|owners| cell_placement::owns(owners, cells.name(0), left)).await?;
        cell_placement::blocks_are_whole(&owners)?;
        cells.check_others_unmoved(&owners)?;
        cells.world.sleep(Duration::from_secs(2)).await;
    }
    // Of two concurrent orders for the two remaining cells, exactly one may be stored.
    let order = |cell| cells.try_order(cells.nodes(cell)[0], drain(cells.target(cell), 100));
    let outcomes = <[_; 2]>::from(futures::join!(order(1), order(2)));
    let is_last = |outcome: &_| matches!(outcome, Some(Err(OrderError::Refused(OrderRefused::Last { .. }))));
    INVARIANT.check(outcomes.contains(&Some(Ok(()))) && outcomes.iter().any(is_last), || {
        format!("one of the last two cells must be drained and one refused: {outcomes:?}")
    })?;
    let second = cells.name(if is_last(&outcomes[0]) { 2 } else { 1 });
    cells.wait_for(MOVED_WITHIN, &|owners| cell_placement::owns(owners, second, 0)).await.map(drop)
}

/// Drains one of two cells while it is frozen, cut off, or answers only gossip. The other cell has no majority, and in
/// the last case no reason to declare it dead, so only the order helps.
#[cluster::boxed]
pub(super) async fn unreachable(cells: Cells) -> Checked {
    let world = &cells.world;
    let stalled = Some((STAYS_FOR, STAYS_FOR));
    match world.seed() / EPISODES.len() as u64 % 3 {
        0 => cells
            .all_paths(0)
            .into_iter()
            .for_each(|(one, other)| world.set_stream_delay(one, other, stalled)),
        1 => cells.machines(0).into_iter().for_each(|machine| world.pause(machine, STAYS_FOR)),
        _ => cells.all_paths(0).into_iter().for_each(|(one, other)| world.partition(one, other)),
    }
    cells.world.sleep(Duration::from_millis(cells.rng.below(4000))).await;
    cell_placement::unmoved("half of the nodes", &cells.first_owners, &cells.owners().await, |_| true)?;
    cells.order(1, drain(cells.target(0), 100)).await?;
    let drained = cells.wait_until_drained(MOVED_WITHIN).await?;
    cells.world.sleep(MOVED_WITHIN).await;
    cells.world.heal_all();
    cells.world.resume_all();
    cells.world.sleep(STAYS_FOR).await;
    cell_placement::unmoved("the return of a drained cell", &drained, &cells.owners().await, |_| true)
}

/// Crashes the node that took the order while slots are moving, and later all nodes. The drain must stay in force.
pub(super) async fn with_crash(cells: Cells) -> Checked {
    cells.order(1, drain(cells.target(0), 100)).await?;
    cells.world.sleep(Duration::from_millis(cells.rng.below(300))).await;
    cells.world.crash(cells.machines(1)[0], Crash::Power);
    cells.wait_until_drained(MOVED_WITHIN + TAKEN_OVER_WITHIN).await?;
    (0..3).for_each(|cell| cells.crash(cell, Crash::Process));
    cells.restart_all().await?;
    cells.world.sleep(STAYS_FOR).await;
    cells.wait_until_drained(Duration::ZERO).await.map(drop)
}

/// Ends a drain while its slots are still moving. They must return without the hold time.
pub(super) async fn cancelled(cells: Cells) -> Checked {
    for target in [cells.target(0), DrainTarget::Node(cells.nodes(0)[0].id.clone())] {
        cells.order(1, drain(target.clone(), 100)).await?;
        cells.world.sleep(Duration::from_millis(cells.rng.below(500))).await;
        cells.order(2, undrain(target)).await?;
        cells.world.sleep(STEP_WITHIN).await;
        let is_back = |owners: &Owners| cell_placement::same_nodes(&cells.first_owners, owners);
        cells.check_others_unmoved(&cells.wait_for(MOVED_WITHIN, &is_back).await?)?;
    }
    Ok(())
}

/// Stops a drained cell, as for an upgrade, and then loses one more node. Three of the four other nodes are a majority.
pub(super) async fn then_loss(cells: Cells) -> Checked {
    cells.order(1, drain(cells.target(0), 100)).await?;
    cells.wait_until_drained(MOVED_WITHIN).await?;
    cells.crash(0, Crash::Process);
    cells.world.sleep(Duration::from_secs(2)).await;
    let lost = cells.nodes(1)[0];
    cells.world.crash(lost.machine(), Crash::Power);
    let is_replaced = |owners: &Owners| {
        let left = owners.values().filter(|owner| owner.node.id == lost.id).count();
        INVARIANT.check(left == 0, || format!("{} is dead but still owns {left} slots", lost.id))
    };
    cells.wait_for(TAKEN_OVER_WITHIN, &is_replaced).await.map(drop)
}

/// Gives random orders at random nodes during the plan's faults. Any of them may fail.
pub(super) async fn at_random(cells: Cells) -> Checked {
    let any_cell = || cells.rng.below(3) as usize;
    let any_node = || cells.nodes(any_cell())[cells.rng.below(2) as usize];
    for _ in 0..8 {
        let order = match cells.rng.below(6) {
            0 => Order::Rebalance,
            1 => drain(DrainTarget::Node(any_node().id.clone()), 100),
            2 => drain(cells.target(any_cell()), 1 + cells.rng.below(100) as u32),
            3 => drain(cells.target(any_cell()), 100),
            _ => undrain(cells.target(any_cell())),
        };
        cells.try_order(any_node(), order).await;
        cells.world.sleep(Duration::from_millis(cells.rng.below(4000))).await;
    }
    Ok(())
}
