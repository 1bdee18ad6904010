//! Nodes that do not reach each other, and who yields.

use super::{
    town::{GATES, Town},
    troubles::{GLANCE, YIELDS_WITHIN},
};
use crate::world::report::Violation;
use cluster::host::Entropy;
use std::time::Duration;

/// After a cut all nodes have noticed within this long, and until then nobody yields.
const NOTICED_WITHIN: Duration = Duration::from_millis(700);
const YIELDS_AFTER: Duration = Duration::from_millis(4500);
/// One that is cut off from the other nodes, and not from the store, has lost its slots after this long.
const LOST_WITHIN: Duration = Duration::from_secs(12);
/// Nobody is given slots of a node that is well for so long after a cut.
const HALVES_FOR: Duration = Duration::from_secs(9);

/// Two nodes do not reach each other, and all others reach both: the later one by name yields. Where no datagram
/// reaches that one either, whoever has no link to it takes it for gone.
pub(super) async fn from_one(town: &Town, node: usize, chance: &Entropy) -> Result<(), Violation> {
    let (world, other) = (&town.world, town.next(node, 1));
    world.part(town.machine(node), town.machine(other));
    let yields = town.later(node, other);
    if chance.chance(1, 2) {
        world.deafen(town.machine(yields));
    }
    town.trouble([yields]);
    world.sleep(NOTICED_WITHIN).await;
    nobody_loses(town, &[vec![node], vec![other]], YIELDS_AFTER - NOTICED_WITHIN).await?;
    world.sleep(YIELDS_WITHIN - YIELDS_AFTER).await;
    town.owns_nothing(yields)
}

/// Of four nodes each does not reach the next one, the first one not from the last: the first one by name and the one
/// that it still reaches keep their slots, and the two others yield.
pub(super) async fn in_ring(town: &Town, node: usize) -> Result<(), Violation> {
    let ring: [usize; 4] = std::array::from_fn(|step| town.next(node, step));
    for (at, from) in ring.iter().enumerate() {
        town.world.cut(town.machine(*from), town.machine(ring[(at + 1) % 4]));
    }
    let first = (0..4).min_by_key(|at| town.name(ring[*at])).unwrap_or_default();
    let (yield_, stay) =
        ([1, 3].map(|step| ring[(first + step) % 4]), [0, 2].map(|step| ring[(first + step) % 4]));
    town.trouble(yield_);
    town.world.sleep(YIELDS_WITHIN).await;
    let rows = town.rows().await;
    Violation::unless(stay.iter().all(|node| rows[*node] > 0), "company", || {
        format!("{stay:?} reach each other and are to own slots: {rows:?}")
    })?;
    yield_.into_iter().try_for_each(|node| town.owns_nothing(node))
}

/// Half of the nodes and the others do not reach each other, by link or datagram: neither is a majority, and takes
/// anything of the other by force. Of an odd number one is in no half.
pub(super) async fn in_halves(town: &Town, node: usize) -> Result<(), Violation> {
    let half = |step: usize| step / (town.nodes / 2);
    let machine = |step| town.machine(town.next(node, step));
    for one in 0..town.nodes {
        let others = (0..one).filter(|other| half(*other) != half(one));
        others.for_each(|other| town.world.part(machine(one), machine(other)));
        if half(one) == 0 {
            town.world.deafen(machine(one));
        }
    }
    town.trouble(0..town.nodes);
    town.world.sleep(NOTICED_WITHIN).await;
    let halves = [0, 1].map(|which| {
        let steps = (0..town.nodes).filter(|step| half(*step) == which);
        steps.map(|step| town.next(node, step)).collect()
    });
    nobody_loses(town, &halves, HALVES_FOR).await
}

/// For a while none of some parties owns fewer slots than it did, also none that came back to it; but for those of
/// nodes that say themselves that they yield.
async fn nobody_loses(town: &Town, parties: &[Vec<usize>], span: Duration) -> Result<(), Violation> {
    let (until, mut before) = (town.world.now() + span, town.rows().await);
    while town.world.now() < until {
        town.world.sleep(GLANCE).await;
        let now = town.rows().await;
        let owned = |rows: &[usize], party: &[usize]| party.iter().map(|node| rows[*node]).sum::<usize>();
        for party in parties.iter().filter(|party| owned(&now, party) < owned(&before, party)) {
            let gray = town.gray().await;
            let robbed = party.iter().find(|node| now[**node] < before[**node] && !gray.contains(node));
            Violation::unless(robbed.is_none(), "company", || {
                format!("nobody may take slots of {robbed:?}, and they owned {before:?} and own {now:?}")
            })?;
        }
        before = now;
    }
    Ok(())
}

/// Gateways that own no slots do not reach a node that others reach: they are nobody's home after a while. Where nobody
/// else takes users it is the node that yields.
pub(super) async fn from_gateways(town: &Town, node: usize, chance: &Entropy) -> Result<(), Violation> {
    let one = town.nodes + chance.below(GATES as u64) as usize;
    let cut: Vec<usize> = if chance.chance(1, 2) { (town.nodes..town.all()).collect() } else { vec![one] };
    cut.iter().for_each(|gate| town.world.part(town.machine(node), town.machine(*gate)));
    town.trouble(cut.iter().copied().chain([node]));
    let before = town.rows().await[node];
    town.world.sleep(YIELDS_WITHIN).await;
    if cut.len() == GATES && !town.members_take_users {
        town.world.count("company.yielded_to_gateways", 1);
        let left = cut.iter().find(|gate| !town.is_home(**gate));
        Violation::unless(left.is_none(), "company", || format!("nobody is at home at gateway {left:?}"))?;
        return town.owns_nothing(node);
    }
    town.world.count("company.gateways_yielded", 1);
    let homes: Vec<usize> = cut.into_iter().filter(|gate| town.is_home(*gate)).collect();
    Violation::unless(homes.is_empty(), "company", || {
        format!("{homes:?} do not reach n{node}, and are somebody's home")
    })?;
    let owned = town.rows().await[node];
    Violation::unless(owned * 2 >= before, "company", || {
        format!("n{node} owned {before} slots and owns {owned}, and most gateways reach it")
    })
}

/// A node reaches none of the others, and the store: they take its slots, and it takes none of theirs.
pub(super) async fn from_nodes(town: &Town, node: usize) -> Result<(), Violation> {
    let world = &town.world;
    let others = (0..town.nodes).filter(|other| *other != node);
    others.for_each(|other| world.part(town.machine(other), town.machine(node)));
    let cut_at = world.now();
    world.sleep(NOTICED_WITHIN).await;
    let mut theirs = 0;
    while world.now() < cut_at + YIELDS_WITHIN {
        let rows = town.rows().await;
        let (owned, others) = (rows[node], rows.iter().sum::<usize>() - rows[node]);
        let may_own = world.now() < cut_at + LOST_WITHIN;
        Violation::unless(owned == 0 || may_own, "company", || {
            format!("n{node}, alone, owns {owned} slots")
        })?;
        Violation::unless(others >= theirs, "company", || {
            format!("n{node}, alone, took slots of the others: they owned {theirs} and own {others}")
        })?;
        theirs = others;
        world.sleep(GLANCE).await;
    }
    town.owns_nothing(node)
}
