//! The episodes of the regions scenario, in the order in which each seed runs them.

use super::region_users::USER_COUNT;
use super::regions::{INVARIANT, MARGIN, REGIONS, Regions, SETTLED_WITHIN, nodes_of};
use super::{USERS, check_logs};
use crate::harness::operations;
use crate::invariants::{cell_isolation, fan_out};
use crate::world::machine::Crash;
use crate::world::report::Checked;
use futures::future::try_join_all;
use serde_json::json;
use std::time::Duration;

const COPIES: &str = "waggle_cell_event_copies_total";
const BREAKER_OPENED: &str = "waggle_bridge_breaker_opened_total";
const EVERYBODY: [usize; USER_COUNT] = [0, 1, 2, 3, 4];
/// Longer than the windows in which links and cells are judged.
const OBSERVED_FOR: Duration = Duration::from_secs(25);
/// The number and size of the posts that overfill a link's queue.
const FLOOD: (u64, usize) = (300, 39_000);
/// The one-way delay that limits the throughput of a flooded path.
const CONGESTED: Duration = Duration::from_millis(400);
/// The number of channels that miss an event in the brief outage. Each owner has more than it may repair at once.
const BUSY_CHANNELS: usize = 100;

pub(super) async fn run(regions: &Regions) -> Checked {
    INVARIANT.check(regions.users.know_each_other(), || {
        "some users have not learned each other's presence".to_owned()
    })?;
    Box::pin(calm(regions)).await?;
    Box::pin(flood(regions)).await?;
    Box::pin(brief_outage(regions)).await?;
    (0..USERS).for_each(|person| regions.fixture.start_writer(person));
    Box::pin(packet_loss(regions)).await?;
    Box::pin(drains(regions)).await?;
    Box::pin(loss_of_a_region(regions)).await?;
    regions.fixture.history().over = true;
    regions.until("all posts are acknowledged", &|| regions.fixture.history().writing == 0).await?;
    regions.world.sleep(SETTLED_WITHIN).await;
    check_logs(&regions.fixture, &regions.fixture.logs()).await?;
    for region in 0..REGIONS.len() {
        regions.check_delivery_time(region).await?;
    }
    INVARIANT
        .check(regions.users.know_each_other(), || "some users have lost each other's presence".to_owned())
}

/// Distance alone is no fault: posts arrive on time, cross to each cell once, and nothing is reported.
async fn calm(regions: &Regions) -> Checked {
    let world = &regions.world;
    let faults = || {
        ["waggle_links_down_total", "waggle_gray_total", "waggle_relay_gaps_total"]
            .map(|name| world.metrics().sum(name))
    };
    let before = cell_isolation::between_cells(world, COPIES);
    let faults_before = faults();
    let until = world.now() + OBSERVED_FOR;
    let mut posts = 0;
    while world.now() < until {
        regions.check_delivery_time(posts % REGIONS.len()).await?;
        posts += 1;
    }
    let issues = regions.health_issues().await;
    INVARIANT.check(issues == "[]", || format!("a cluster without faults has the health issues {issues}"))?;
    INVARIANT.check(faults() == faults_before, || {
        format!("lost links, degraded nodes and repairs rose from {faults_before:?} to {:?}", faults())
    })?;
    let crossed = cell_isolation::increase(&before, &cell_isolation::between_cells(world, COPIES));
    let cells = EVERYBODY
        .map(|person| regions.node(regions.users.gateway_of(person).unwrap_or_default()).me.cell.to_string());
    fan_out::one_per_cell(&crossed, posts as u64, &cells[0], &cells.each_ref().map(String::as_str))
}

/// A region that cannot keep up opens the breaker, delays no other region, and catches up.
async fn flood(regions: &Regions) -> Checked {
    let world = &regions.world;
    let log = &regions.fixture.logs()[0];
    let (posts, bytes) = FLOOD;
    for (from, to) in regions.paths(0, 2) {
        world.set_stream_delay(from, to, Some((CONGESTED, CONGESTED)));
    }
    let mut last = 0;
    for _ in 0..posts {
        last = regions.post(0, log, bytes).await?;
    }
    INVARIANT.check(world.metrics().sum(BREAKER_OPENED) > 0, || {
        "a flood did not open the bridge's breaker".to_owned()
    })?;
    let to_third = |crossings: cell_isolation::Crossings| -> u64 {
        let cell = regions.node(nodes_of(2)[0]).me.cell.to_string();
        crossings.into_iter().filter(|((_, to), _)| *to == cell).map(|(_, copies)| copies).sum()
    };
    let before = to_third(cell_isolation::between_cells(world, COPIES));
    last = last.max(regions.post(0, log, 0).await?);
    regions.check_delivery_time(0).await?;
    let sent = to_third(cell_isolation::between_cells(world, COPIES)) - before;
    // The second post may have gone to a channel of another owner, whose own breaker is closed.
    INVARIANT.check(sent <= 1, || format!("{sent} events were sent through an open breaker"))?;
    regions.until("the second region has the flood", &|| regions.lacks(&[1, 2], log, last).is_none()).await?;
    regions.world.sleep(SETTLED_WITHIN).await;
    regions.check_delivery_time(1).await?;
    regions.heal();
    regions.until("all users have the flood", &|| regions.lacks(&EVERYBODY, log, last).is_none()).await?;
    regions.world.sleep(SETTLED_WITHIN).await;
    let seq = regions.post(0, log, 0).await?;
    regions.world.sleep(regions.round_trips[2] / 2 + MARGIN).await;
    INVARIANT
        .check(regions.lacks(&[3, 4], log, seq).is_none(), || "the breaker has not closed again".to_owned())
}

/// A region whose links return has missed events in many logs. It reads them a limited number at a time.
async fn brief_outage(regions: &Regions) -> Checked {
    let context = regions.node(0).context;
    let mut logs = Vec::new();
    for number in 0..BUSY_CHANNELS {
        let log = operations::mint_log(&context);
        logs.push(operations::create_channel(&context, log, format!("busy-{number}"), &[0, 3]).await);
    }
    regions.world.sleep(2 * SETTLED_WITHIN).await;
    let waits = || regions.world.metrics().labelled("waggle_region_catch_up_waits_total", "repair");
    let before = waits();
    for (from, to) in regions.paths(0, 2) {
        regions.world.reset(from, to);
    }
    let posts: Vec<_> = logs.iter().map(|log| regions.post(0, log, 0)).collect();
    let seqs = try_join_all(posts).await?;
    let has_all = || logs.iter().zip(&seqs).all(|(log, seq)| regions.lacks(&[3], log, *seq).is_none());
    regions.until("the returning region has caught up", &has_all).await?;
    INVARIANT.check(waits() > before, || format!("{BUSY_CHANNELS} logs were repaired without a limit"))
}

/// Retransmissions between regions make no node degraded and no cell gray.
async fn packet_loss(regions: &Regions) -> Checked {
    let degraded = || regions.world.metrics().sum("waggle_gray_total");
    let before = degraded();
    for (from, to) in [regions.paths(0, 1), regions.paths(0, 2)].concat() {
        regions.world.set_loss(from, to, Some((2, 100)));
    }
    regions.world.sleep(OBSERVED_FOR).await;
    let issues = regions.health_issues().await;
    regions.heal();
    INVARIANT.check(issues == "[]" && degraded() == before, || {
        format!("packet loss between regions was reported: {issues}")
    })
}

/// Waits until exactly these users are connected in a region, and have subscribed.
async fn until_in(regions: &Regions, region: usize, users: &[usize]) -> Checked {
    let what = format!("the users {users:?} are in {}", REGIONS[region]);
    regions.until(&what, &|| regions.users.in_region(region) == users).await?;
    regions.world.sleep(SETTLED_WITHIN).await;
    Ok(())
}

/// Each drain sends a region's users to the next region, and the last region cannot be drained.
async fn drains(regions: &Regions) -> Checked {
    for (drained, next, users) in [(1, 2, &EVERYBODY[1..]), (0, 2, &EVERYBODY[..])] {
        let answer = regions.operate("cluster.drain", json!({ "target": REGIONS[drained] })).await;
        let is_right = answer.as_ref().is_ok_and(|answer| answer["order"]["next"] == REGIONS[next]);
        INVARIANT
            .check(is_right, || format!("the drain of {} was answered with {answer:?}", REGIONS[drained]))?;
        until_in(regions, next, users).await?;
    }
    for target in [REGIONS[2], "region-9"] {
        let answer = regions.operate("cluster.drain", json!({ "target": target })).await;
        INVARIANT.check(answer.is_err(), || format!("the drain of {target} was not refused"))?;
    }
    for target in &REGIONS[..2] {
        let answer = regions.operate("cluster.undrain", json!({ "target": target })).await;
        INVARIANT.check(answer.is_ok(), || format!("the undrain of {target} failed: {answer:?}"))?;
    }
    regions.world.sleep(SETTLED_WITHIN).await;
    regions.users.reconnect();
    until_in(regions, 1, &[1, 2]).await
}

/// A region is cut off or loses power. Its users move to the home region, and return when it does.
async fn loss_of_a_region(regions: &Regions) -> Checked {
    let (lost, other) = if regions.rng.chance(1, 2) { (1, 2) } else { (2, 1) };
    let users = regions.users.in_region(lost);
    let is_cut = regions.world.seed() % 4 < 2;
    regions.world.count_of("episode", if is_cut { "RegionCutOff" } else { "RegionWithoutPower" });
    if is_cut {
        let paths = [regions.paths(lost, 0), regions.paths(lost, other)].concat();
        paths.into_iter().for_each(|(from, to)| regions.world.cut(from, to));
    } else {
        regions.machines(lost).into_iter().for_each(|machine| regions.world.crash(machine, Crash::Power));
    }
    until_in(regions, 0, &[vec![0], users.clone()].concat()).await?;
    let issues = regions.health_issues().await;
    INVARIANT.check(issues.contains(&format!("{} is down", REGIONS[lost])), || {
        format!("a lost region is not among {issues}")
    })?;
    regions.heal();
    let is_back =
        |number: &usize| regions.fixture.node(*number).is_some_and(|(_, node)| !node.gateway.is_draining());
    regions.until("the region accepts clients again", &|| nodes_of(lost).iter().all(is_back)).await?;
    regions.world.sleep(SETTLED_WITHIN).await;
    regions.users.reconnect();
    until_in(regions, lost, &users).await
}
