//! A node dies while the others have no CPU time to spare, so that connecting clients take turns to subscribe.
//!
//! More clients than there are turns need the dead node, and wait for its successors. Other clients connect after them,
//! and must not wait with them.

use super::cell::{NODES, StormCell};
use super::clients::StormClient;
use super::{INVARIANT, wait_until_caught_up};
use crate::world::{World, machine::Hardware, report::Checked};
use std::{sync::Arc, time::Duration};

const CLIENTS: usize = 90;
/// The number of clients that connect last, and need nothing from the dead node.
const UNAFFECTED: usize = 4;
/// They connect this long after the others, and must be welcomed within the second time.
const UNAFFECTED_AFTER: Duration = Duration::from_millis(60);
const UNAFFECTED_WITHIN: Duration = Duration::from_millis(100);
/// Time after the death within which every client must be welcomed.
const ALL_WITHIN: Duration = Duration::from_millis(1500);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Runs the scenario.
pub(crate) async fn run(world: World) -> Checked {
    let cell = StormCell::build(&world, &Hardware { is_busy: true, ..Hardware::default() }).await;
    let all = cell.populate(CLIENTS).await;
    let owned = |node: &usize| all.clients.iter().filter(|client| cell.owns_user(*node, client)).count();
    let dead = (0..NODES).max_by_key(owned).unwrap_or_default();
    let (affected, others): (Vec<_>, Vec<_>) =
        all.clients.iter().cloned().partition(|client| cell.owns_user(dead, client));
    let (unaffected, connected) = others.split_at(UNAFFECTED);
    let connect = |clients: &[Arc<StormClient>]| {
        clients.iter().for_each(|client| cell.connect_to(dead + 1, &all, client));
    };
    // These subscribe the gateway to the workspace's log and to all conversations.
    connect(connected);
    welcome(&world, "connected", connected, world.now(), ALL_WITHIN).await?;

    let died = world.now();
    cell.kill(dead);
    connect(&affected);
    world.sleep(UNAFFECTED_AFTER).await;
    connect(unaffected);
    welcome(&world, "unaffected", unaffected, world.now(), UNAFFECTED_WITHIN).await?;
    welcome(&world, "affected", &affected, died, ALL_WITHIN).await?;
    wait_until_caught_up(&cell, &all).await
}

/// Waits until a group of clients is welcomed, and checks the time that this took.
async fn welcome(
    world: &World,
    group: &str,
    clients: &[Arc<StormClient>],
    since: Duration,
    limit: Duration,
) -> Checked {
    while !clients.iter().all(|client| client.is_connected()) && world.now() - since <= 2 * ALL_WITHIN {
        world.sleep(POLL_INTERVAL).await;
    }
    let took = world.now() - since;
    world.count(&format!("busy-failover.{group}_ms"), took.as_millis() as u64);
    INVARIANT.check(took <= limit, || {
        format!("the {group} clients waited {took:?} for their welcome; the limit is {limit:?}")
    })
}
