//! Faults that give nodes a wrong view of the cluster.

use super::INVARIANT;
use super::fixture::FailoverCluster;
use super::nemesis::LINKS_RECOVER_WITHIN;
use crate::world::report::Checked;
use actors_channel::router::Router;
use cluster::host::Entropy;
use cluster::ownership::claims::Claims;
use cluster::ownership::table::Owner;
use std::time::Duration;

/// Time within which every node reads the whole slot table.
const ROWS_READ_WITHIN: Duration = Duration::from_secs(12);

/// Drops a node's gossip, so that it and its peers declare each other dead while their links work. No slot may move.
pub(super) async fn false_gossip(fixture: &FailoverCluster, node: usize) -> Checked {
    let before = fixture.changes().await;
    fixture.world.block_datagrams(fixture.machine(node));
    // The node's clients must be unaffected.
    fixture.set_affected([]);
    fixture.world.sleep(LINKS_RECOVER_WITHIN).await;
    let moved = fixture.changes().await - before;
    INVARIANT
        .check(moved == 0, || format!("{moved} slots moved because gossip wrongly declared n{node} dead"))
}

/// Makes a node take the slots of a live owner without notifying any peer. Both act as owners for a while. No post may
/// be refused, and all nodes must learn the new owner.
pub(super) async fn wrong_view(fixture: &FailoverCluster, rng: &Entropy) -> Checked {
    let logs = fixture.logs();
    let log = &logs[rng.below(logs.len() as u64) as usize];
    let victim = fixture.owner(log).await;
    let thief = fixture.expect_node(fixture.next(victim, 1));
    fixture.set_affected([]);
    let table = thief.context.router.table();
    let rows = thief.context.router.slots_of(&fixture.name(victim)).into_iter();
    let rows: Vec<_> = rows.filter_map(|slot| Some((slot, table.now().owner(slot)?.clone()))).collect();
    let claims = rows.iter().map(|(slot, owner)| Owner::claim(*slot, Some(owner), &thief.me));
    fixture.store.claim(claims.collect()).await.expect("the in-memory store cannot fail");
    let taken =
        |(slot, owner): &(_, Owner)| (*slot, Owner { node: thief.me.clone(), epoch: owner.epoch + 1 });
    let taken: Vec<_> = rows.iter().map(taken).collect();
    table.apply(&taken);
    fixture.world.sleep(ROWS_READ_WITHIN).await;
    let slot = Router::slot(log);
    let epoch =
        |table: &cluster::ownership::table::Table| table.now().owner(slot).map_or(0, |owner| owner.epoch);
    let theft = taken.iter().find(|(of, _)| *of == slot).map_or(u64::MAX, |(_, owner)| owner.epoch);
    let unaware = fixture.running().find(|(_, node)| epoch(node.context.router.table()) < theft);
    let unaware = unaware.map(|(_, node)| node.me.id.clone());
    INVARIANT.check(unaware.is_none(), || format!("{unaware:?} does not know that {slot} has moved"))
}
