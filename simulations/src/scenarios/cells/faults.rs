//! Episodes in which cell 0 fails without an operator's help. The other cells must keep their slots.

use super::fixture::Cells;
use crate::invariants::availability;
use crate::invariants::cell_placement::{self, INVARIANT};
use crate::world::machine::Crash;
use crate::world::report::Checked;
use actors_channel::router::Router;
use actors_model::command::{Command, Operation};
use std::time::Duration;

/// The time within which the survivors own a dead node's slots.
pub(super) const TAKEN_OVER_WITHIN: Duration = Duration::from_secs(5);
/// No slot may move to a returning cell for this long, which is just below the hold time of rebalancing.
const HELD_FOR: Duration = Duration::from_secs(8);
/// The duration of a gray failure. It covers the time that nodes need to judge a link and to step back.
const GRAY_FOR: Duration = Duration::from_secs(22);
/// After a cut, no node steps back before the first duration, and one side has lost its slots within the second.
const STEPS_BACK_AFTER: Duration = Duration::from_millis(4500);
const STEPS_BACK_WITHIN: Duration = Duration::from_secs(12);

/// A cut of this length takes a link down, but no node steps back.
const LINK_DOWN_FOR: Duration = Duration::from_millis(1500);

impl Cells {
    /// Checks that no slot of a cell other than cell 0 has ever moved.
    async fn check_isolation(&self, cause: &str) -> Checked {
        let owners = self.owners().await;
        cell_placement::unmoved(cause, &self.first_owners, &owners, |owner| owner.cell != *self.name(0))
    }
}

/// Kills or freezes a whole cell, and brings it back.
pub(super) async fn cell_loss(cells: Cells) -> Checked {
    match cells.rng.below(3) {
        0 => cells.crash(0, Crash::Process),
        1 => cells.crash(0, Crash::Power),
        _ => cells.machines(0).into_iter().for_each(|machine| cells.world.pause(machine, GRAY_FOR)),
    }
    let is_replaced = |owners: &_| cell_placement::owns(owners, cells.name(0), 0);
    let taken = cells.wait_for(TAKEN_OVER_WITHIN, &is_replaced).await?;
    cell_placement::blocks_are_whole(&taken)?;
    cells.world.sleep(Duration::from_millis(cells.rng.below(8000))).await;
    cells.world.resume_all();
    futures::join!(cells.restart_all(), cells.world.sleep(HELD_FOR)).0?;
    cell_placement::unmoved("the return of a cell", &taken, &cells.owners().await, |_| true)?;
    cells.check_isolation("the loss of a cell").await
}

/// Makes all paths of a cell lossy, in one or both directions, and sometimes drops all gossip to the cell as well.
pub(super) async fn gray_cell(cells: Cells) -> Checked {
    let loss = Some((1, 3 + cells.rng.below(18)));
    let directions = cells.rng.below(3);
    cells.world.narrate(|| format!("{} loses {loss:?} packets, directions {directions}", cells.name(0)));
    for (one, other) in cells.all_paths(0) {
        cells.world.set_loss(one, other, loss.filter(|_| directions != 0));
        cells.world.set_loss(other, one, loss.filter(|_| directions != 1));
    }
    if cells.rng.chance(1, 3) {
        cells.machines(0).into_iter().for_each(|machine| cells.world.block_datagrams(machine));
    }
    cells.world.sleep(GRAY_FOR).await;
    cells.check_isolation("packet loss in another cell").await
}

/// Slows the paths between cell 0 and one node of cell 1. That node's links to cell 0 stand out, but it must not yield.
pub(super) async fn slow_path(cells: Cells) -> Checked {
    let node = cells.machines(1)[0];
    let late = Some((Duration::from_millis(50), Duration::from_millis(120)));
    for other in cells.machines(0) {
        cells.world.set_stream_delay(node, other, late);
        cells.world.set_stream_delay(other, node, late);
    }
    cells.world.sleep(GRAY_FOR).await;
    cells.check_isolation("slow links to another cell").await
}

/// Cuts the paths from cell 0 to cell 1, while cell 2 reaches both. Neither may take the other's slots by force, even
/// if gossip suspects cell 0. After a while exactly one of the two yields.
pub(super) async fn asymmetric_cut(cells: Cells) -> Checked {
    cells.paths(0, 1).into_iter().for_each(|(from, to)| cells.world.cut(from, to));
    let drops_gossip = cells.rng.chance(1, 2);
    if drops_gossip {
        cells.machines(0).into_iter().for_each(|machine| cells.world.block_datagrams(machine));
    }
    cells.world.sleep(STEPS_BACK_AFTER).await;
    cell_placement::unmoved("a cut between two cells", &cells.first_owners, &cells.owners().await, |_| true)?;
    let counts = |owners: &_| [0, 1].map(|cell| cell_placement::count(owners, cells.name(cell)));
    let has_yielded = |owners: &_| {
        let counts = counts(owners);
        INVARIANT.check(counts.contains(&0), || format!("both sides of a cut still own slots: {counts:?}"))
    };
    let owners = cells.wait_for(STEPS_BACK_WITHIN - STEPS_BACK_AFTER, &has_yielded).await?;
    let yielded = cells.name(usize::from(counts(&owners)[0] > 0));
    cell_placement::unmoved("a cut between two cells", &cells.first_owners, &owners, |owner| {
        owner.cell != *yielded
    })
}

/// Writes a workspace's last events while the bridges of the other cells cannot pass them on. No later event reveals
/// the gap, so subscribers catch up only if the owner announces its tails.
pub(super) async fn broken_bridges(cells: &Cells) -> Checked {
    let site = cells.site();
    let tenants = &cells.harness.tenants;
    let tenant = &tenants[cells.rng.below(tenants.len() as u64) as usize];
    let home = &cells.first_owners[&Router::slot(&tenant.log(&tenant.channels[0]))].node.cell;
    for cell in (0..site.cells().len()).filter(|cell| cells.name(*cell) != home) {
        cells.world.partition(cells.machines(cell)[0], cells.machines(cell)[1]);
    }
    let node = site.nodes_of(home).find_map(|node| node.node()).expect("all nodes are running");
    for channel in &tenant.channels {
        let command = Command::system("", Operation::SetTopic { topic: "across a broken bridge".into() });
        let done = node.context.execute(tenant.log(channel), command).await;
        done.map_err(|refusal| availability::failed("cannot set a topic", refusal))?;
    }
    cells.world.sleep(LINK_DOWN_FOR).await;
    cells.world.heal_all();
    // Wait for the links to return, so that the later checks count copies in a whole network.
    cells.world.sleep(2 * LINK_DOWN_FOR).await;
    Ok(())
}
