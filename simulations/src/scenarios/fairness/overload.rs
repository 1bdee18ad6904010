//! Threefold overload: three workspaces of different shapes offer three times the store's capacity, beside a light one.
//! Rate limits are off, so only the turns at the store and shedding protect the node.
//!
//! Work must be shed in the documented order. The backlog must stay bounded, the store must stay busy, the heavy
//! workspaces must get equal shares of it, and the light one must lose no post. The node must then recover by itself.

use super::fixture::{CAPACITY, INVARIANT, Load, PAUSE, SharedNode, post};
use super::probe::Probe;
use crate::invariants::bounds;
use crate::scenarios::Settings;
use crate::world::{World, report::Checked};
use actors_channel::config::Config;
use actors_channel::overload::{BACKLOG_MIN, Shed};
use std::ops::Range;
use std::time::Duration;

/// Each heavy workspace's number of channels and posts per second.
const HEAVY: [(usize, u64); 3] = [(1, CAPACITY * 3 / 5), (8, CAPACITY * 4 / 5), (40, CAPACITY * 8 / 5)];
const LIGHT_PER_S: u64 = 10;
const OVERLOAD: Duration = Duration::from_secs(18);
/// The time in which the node begins to refuse sends, and clears the backlog that has built up until then.
const ONSET: Duration = Duration::from_secs(10);
const RECOVERED_WITHIN: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Runs the scenario.
pub async fn run(world: World, _: Settings) -> Checked {
    let config = Config { workspace_messages_per_s: 0, rate_per_s: 100, ..Config::default() };
    let node = SharedNode::start(&world, config.clone()).await;
    let observed = node.tenant(0, 2).await;
    let light = node.tenant(1, 1).await;
    let mut tenants = Vec::new();
    for (number, (channels, per_s)) in HEAVY.into_iter().enumerate() {
        tenants.push((node.tenant(2 + number, channels).await, per_s));
    }
    world.sleep(PAUSE).await;
    let probe = Probe::start(&node, &observed).await;
    world.sleep(Duration::from_secs(1)).await;
    let steady = world.now() + ONSET..world.now() + OVERLOAD;
    let heavy: Vec<Load> =
        tenants.iter().map(|(tenant, per_s)| node.offer(tenant, post, *per_s, OVERLOAD)).collect();
    let light = node.offer(&light, post, LIGHT_PER_S, OVERLOAD);
    check_shedding_order(&world).await?;
    world.sleep(steady.end - world.now()).await;
    check_shares(&world, &heavy, &steady)?;
    let served = Shed::ALL.into_iter().find(|work| probe.saw(*work, &steady));
    INVARIANT.check(served.is_none(), || format!("{served:?} was served while sends were refused"))?;
    INVARIANT
        .check(light.refused() == 0, || format!("the light workspace had {} refusals", light.refused()))?;

    let after: Vec<Load> =
        tenants.iter().map(|(tenant, _)| node.offer(tenant, post, CAPACITY / 10, PAUSE * 2)).collect();
    check_recovery(&node, &probe).await?;
    world.sleep(PAUSE * 2).await;
    heavy.iter().chain([&light]).chain(&after).try_for_each(Load::check_answers)?;
    bounds::queues(world.metrics(), &config)
}

/// Waits until sends are shed, and checks that each kind of work was first shed after the one before it.
async fn check_shedding_order(world: &World) -> Checked {
    let deadline = world.deadline(ONSET, POLL_INTERVAL);
    let is_shed = |work: &Shed| world.metrics().labelled("waggle_shed_total", work.name()) > 0;
    for (position, work) in Shed::ALL.iter().enumerate() {
        deadline.until(&|| INVARIANT.check(is_shed(work), || format!("{work:?} was never shed"))).await?;
        let early = Shed::ALL[position + 1..].iter().find(|later| is_shed(later));
        INVARIANT.check(early.is_none(), || format!("{early:?} was shed no later than {work:?}"))?;
    }
    Ok(())
}

fn check_shares(world: &World, heavy: &[Load], steady: &Range<Duration>) -> Checked {
    let shares: Vec<u64> = heavy.iter().map(|load| load.acked_in(steady)).collect();
    let total = shares.iter().sum::<u64>();
    let seconds = (steady.end - steady.start).as_secs();
    let percent = 100 * total / (CAPACITY * seconds);
    world.count("fairness.goodput_percent", percent);
    (0..).zip(&shares).for_each(|(number, share)| world.count(&format!("fairness.share_{number}"), *share));
    INVARIANT.check(percent >= 80, || format!("the goodput was {percent} % of the capacity"))?;
    let equal = total / shares.len() as u64;
    INVARIANT.check(shares.iter().all(|share| share.abs_diff(equal) <= equal / 4), || {
        format!("unequal shares: {shares:?}")
    })?;
    let backlog_at = |second| -> u64 {
        heavy.iter().map(|load| load.waiting_at(steady.start + Duration::from_secs(second))).sum()
    };
    let backlog = (0..seconds).map(backlog_at).max().unwrap_or_default();
    let peak = world.metrics().labelled("waggle_queue_peak", "backlog");
    world.count("fairness.backlog", backlog);
    world.count("fairness.backlog_peak", peak);
    // Without refusals the backlog would grow by twice the capacity each second.
    INVARIANT.check(backlog <= 2 * BACKLOG_MIN as u64 && peak <= 7 * CAPACITY, || {
        format!("the backlog was {backlog} commands, and {peak} at the onset")
    })
}

/// Waits until presence, typing and read marks are all served again.
async fn check_recovery(node: &SharedNode, probe: &Probe) -> Checked {
    let world = &node.world;
    let overload = node.node.context.router.overload();
    let period = world.now()..world.now() + RECOVERED_WITHIN;
    let is_served =
        || [Shed::Presence, Shed::Typing, Shed::Unread].iter().all(|work| probe.saw(*work, &period));
    let has_recovered = || {
        INVARIANT.check(overload.level() == 0 && is_served(), || {
            format!("no recovery; the level is {}", overload.level())
        })
    };
    world.deadline(RECOVERED_WITHIN, POLL_INTERVAL).until(&has_recovered).await?;
    world.count("fairness.recovery_ms", (world.now() - period.start).as_millis() as u64);
    Ok(())
}
