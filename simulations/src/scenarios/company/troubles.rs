//! What happens to a company, one trouble after the other, and that it gets over each.

use super::{
    Book, LOOK, cuts, deaths,
    town::{GATES, Town},
    views, ways,
};
use crate::world::{clock::Skew, machine::Crash, report::Violation};
use cluster::host::Entropy;
use std::time::Duration;

/// Troubles of one seed.
pub(super) const TROUBLES: usize = 8;
/// Whoever posts where nothing was done waits no longer for the slots of an owner that was killed.
pub(super) const KILLED_WITHIN: Duration = Duration::from_secs(3);
/// The same where its machine lives on and refuses connections: nobody has to wait for gossip.
const REFUSED_WITHIN: Duration = Duration::from_millis(500);
/// Links come up again within this long after a cut.
pub(super) const LINKS_AGAIN: Duration = Duration::from_secs(6);
/// How often the rows of the slots are looked at: who has taken some keeps them.
pub(super) const GLANCE: Duration = Duration::from_millis(500);
/// A node that is not fit owns nothing after this long.
pub(super) const YIELDS_WITHIN: Duration = Duration::from_secs(25);
/// A node that runs late stops for so long, again and again: its links stay up.
const LATE_BY: Duration = Duration::from_millis(300);
const LATE_EVERY: Duration = Duration::from_millis(340);
/// How far a wrong clock is off.
const CLOCK_OFF_US: i64 = 600_000_000;
/// Steps in which the longest wait after each trouble is counted.
const WAITS_MS: [u64; 8] = [50, 100, 250, 500, 1000, 1500, 2000, 3000];

/// What may happen. `ALL` has twice what is to happen more often.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Trouble {
    Killed,
    Unpowered,
    KilledBeforeFanOut,
    OneAfterAnother,
    Restless,
    GatewayKilled,
    StoreRestarted,
    Stopped,
    Namesake,
    Paused,
    Late,
    WrongClock,
    FalseRumour,
    WrongView,
    CutFromAll,
    CutFromOne,
    CutFromNodes,
    CutInHalves,
    CutInRing,
    CutFromGateways,
    BadLink,
    BadWayToStore,
}

impl Trouble {
    const ALL: [Self; 24] = [
        Self::Killed,
        Self::Unpowered,
        Self::KilledBeforeFanOut,
        Self::OneAfterAnother,
        Self::Restless,
        Self::GatewayKilled,
        Self::StoreRestarted,
        Self::Stopped,
        Self::Namesake,
        Self::Paused,
        Self::Paused,
        Self::Late,
        Self::WrongClock,
        Self::FalseRumour,
        Self::WrongView,
        Self::CutFromAll,
        Self::CutFromOne,
        Self::CutFromNodes,
        Self::CutInHalves,
        Self::CutInRing,
        Self::CutFromGateways,
        Self::BadLink,
        Self::BadLink,
        Self::BadWayToStore,
    ];

    /// Those of a seed. Seeds 1 to 3 have all of them, and so have 4 to 6, in another order.
    fn of(seed: u64) -> impl Iterator<Item = Self> {
        let (seeds, before) = ((Self::ALL.len() / TROUBLES) as u64, seed.wrapping_sub(1));
        let (mut all, order) = (Self::ALL, Entropy::from_u64(before / seeds));
        all.sort_by_cached_key(|_| order.next_u64());
        all.into_iter().skip((before % seeds) as usize * TROUBLES).take(TROUBLES)
    }

    /// Does it, and sees what comes of it.
    async fn strikes(self, town: &Town, book: &Book, node: usize, chance: &Entropy) -> Result<(), Violation> {
        let (world, machine) = (&town.world, town.machine(node));
        match self {
            Self::Killed => world.crash(machine, Crash::Process),
            Self::Unpowered => world.crash(machine, Crash::Power),
            Self::KilledBeforeFanOut => return deaths::before_fan_out(town, book).await,
            Self::OneAfterAnother => deaths::one_after_another(town, node).await,
            Self::Restless => return deaths::restless(town, node, chance).await,
            Self::GatewayKilled => {
                let gate = town.nodes + chance.below(GATES as u64) as usize;
                town.trouble([gate]);
                world.crash(town.machine(gate), Crash::Process);
            }
            Self::StoreRestarted => return deaths::restart_store(town, chance).await,
            Self::Stopped => town.leave(node).await,
            Self::Namesake => return deaths::namesake(town, node).await,
            Self::Paused => return pause(town, node, chance).await,
            Self::Late => return run_late(town, node).await,
            Self::WrongClock => return wrong_clock(town, node, chance).await,
            Self::FalseRumour => return views::false_rumour(town, node).await,
            Self::WrongView => return views::wrong_view(town, chance).await,
            Self::CutFromAll => {
                town.machines()
                    .filter(|other| *other != machine)
                    .for_each(|other| world.part(other, machine));
            }
            Self::CutFromOne => return cuts::from_one(town, node, chance).await,
            Self::CutFromNodes => return cuts::from_nodes(town, node).await,
            Self::CutInHalves => return cuts::in_halves(town, node).await,
            Self::CutInRing => return cuts::in_ring(town, node).await,
            Self::CutFromGateways => return cuts::from_gateways(town, node, chance).await,
            Self::BadLink => return ways::bad_link(town, node, chance).await,
            Self::BadWayToStore => return ways::bad_way_to_store(town, node, chance).await,
        }
        Ok(())
    }
}

/// The troubles of a seed. Before each all nodes are well and the slots are at rest.
pub(super) async fn weather(town: &Town, book: &Book, part: Duration) -> Result<(), Violation> {
    let (world, chance) = (&town.world, town.world.entropy("company"));
    for trouble in Trouble::of(world.seed()) {
        town.comes_to_rest().await?;
        let node = chance.below(town.nodes as u64) as usize;
        town.trouble([node]);
        book.open().longest_lately = Duration::ZERO;
        world.count_of("fault", &format!("{trouble:?}"));
        world.tell(|| format!("{trouble:?} strikes {}", town.name(node)));
        Box::pin(trouble.strikes(town, book, node, &chance)).await?;
        world.sleep(part / 4).await;
        town.look(&chance).await?;
        let (gray, troubled) = (town.gray().await, town.troubled());
        Violation::unless(gray.is_subset(&troubled), "company", || {
            format!("{gray:?} are gray, and only to {troubled:?} something was done")
        })?;
        world.sleep(part / 4).await;
        let waited = u64::try_from(book.open().longest_lately.as_millis()).unwrap_or(u64::MAX);
        let upto = WAITS_MS.into_iter().find(|upto| waited <= *upto).unwrap_or(u64::MAX);
        match trouble {
            Trouble::Killed | Trouble::Unpowered | Trouble::KilledBeforeFanOut | Trouble::OneAfterAnother => {
                world.count(&format!("company.waited_for_killed_ms.{upto:05}"), 1);
                let bound = if matches!(trouble, Trouble::Killed) { REFUSED_WITHIN } else { KILLED_WITHIN };
                Violation::unless(u128::from(waited) <= bound.as_millis(), "company", || {
                    format!("a post waited {waited} ms for a dead owner")
                })?;
            }
            Trouble::Stopped => world.count(&format!("company.waited_for_stopped_ms.{upto:05}"), 1),
            _ => {}
        }
        world.heal_all();
        world.sleep(LINKS_AGAIN).await;
        town.trouble([]);
    }
    town.comes_to_rest().await
}

/// An owner is frozen for a moment or a minute. One that was away for long has lost its slots by then.
async fn pause(town: &Town, node: usize, chance: &Entropy) -> Result<(), Violation> {
    /// 10 ms, twice as long in each step, at most a minute.
    const STEPS: u64 = 13;
    const LOST_AFTER: Duration = Duration::from_secs(5);
    let step_ms = 10 << chance.below(STEPS);
    let span = Duration::from_millis((step_ms + chance.below(step_ms)).min(60_000));
    town.world.pause(town.machine(node), span);
    // By its last moment: then it goes on, and is given some again in time.
    town.world.sleep(span.saturating_sub(LOOK)).await;
    if span < LOST_AFTER {
        return Ok(());
    }
    town.world.count("company.frozen_for_long", 1);
    let owned = town.rows().await[node];
    Violation::unless(owned == 0, "company", || {
        format!("{} was frozen for {span:?} and owns {owned} slots", town.name(node))
    })
}

/// A node runs, and its loop is late all the time.
async fn run_late(town: &Town, node: usize) -> Result<(), Violation> {
    let until = town.world.now() + YIELDS_WITHIN;
    while town.world.now() < until {
        town.world.pause(town.machine(node), LATE_BY);
        town.world.sleep(LATE_EVERY).await;
    }
    town.owns_nothing(node)
}

/// The clock of a node is ten minutes off for a while: nothing comes of it but a word to operators.
async fn wrong_clock(town: &Town, node: usize, chance: &Entropy) -> Result<(), Violation> {
    let offset_us = if chance.chance(1, 2) { CLOCK_OFF_US } else { -CLOCK_OFF_US };
    let clock = |offset_us| town.world.set_skew(town.machine(node), Skew { offset_us, ..Skew::default() });
    clock(offset_us);
    town.world.sleep(LINKS_AGAIN).await;
    let told = town.tells_of_clock(node, chance).await;
    clock(0);
    told
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn three_seeds_have_every_trouble() {
        for first in [1, 4, 301] {
            let all: Vec<Trouble> = (first..first + 3).flat_map(Trouble::of).collect();
            assert!(Trouble::ALL.iter().all(|trouble| all.contains(trouble)), "{all:?}");
        }
    }
}
