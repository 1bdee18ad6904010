//! Holds posts in flight, which random faults rarely do for long enough: first between the owner and the store, and
//! then between the owner and the gateway. One post also loses its actor before the fan-out.

use super::fixture::{FailoverCluster, NODES_MIN, user};
use super::layout::Layout;
use super::{CLIENT_TIMEOUT, post, text_of};
use crate::harness::operations;
use crate::invariants::{convergence, fan_out, idempotency, refusal_not_applied};
use crate::scenarios::Settings;
use crate::world::{World, report::Checked};
use actors_model::command::Command;
use actors_store::LogId;
use cluster::host::{Entropy, FaultPoint};
use futures::future::join;
use proto::refusal::Refusal;
use std::time::Duration;

/// The first gateway-only node. It owns nothing, so its faults move no slots.
const GATEWAY: usize = NODES_MIN;
/// Time within which all links are up, a session has subscribed, and all beacons have been sent.
const SETTLED_WITHIN: Duration = Duration::from_secs(4);
/// The one-way delay of a slow path.
const SLOW: Duration = Duration::from_millis(150);
/// The number of slow appends. Together they span several beacons.
const SLOW_POSTS: usize = 30;

/// Runs the scenario.
pub async fn run(world: World, _: Settings) -> Checked {
    let fixture = FailoverCluster::start(&world, Layout::of_seed(&world), 1).await;
    let log = fixture.logs().remove(0);
    let rng = world.entropy("posts");
    world.sleep(SETTLED_WITHIN).await;
    fixture.start_session(0, GATEWAY);
    world.sleep(SETTLED_WITHIN).await;
    check_slow_appends(&fixture, &log, &rng).await?;
    check_lost_fan_out(&fixture, &log, &rng).await?;
    check_lost_response(&fixture, &log, &rng).await
}

/// Checks that a pending append is not announced: the gateway would ask for an event that does not exist yet.
async fn check_slow_appends(fixture: &FailoverCluster, log: &LogId, rng: &Entropy) -> Checked {
    let world = &fixture.world;
    let repairs = || world.metrics().sum("waggle_relay_gaps_total");
    let repairs_before = repairs();
    let mut tail = 0;
    for owner in 0..NODES_MIN {
        world.set_stream_delay(fixture.machine(owner), fixture.store_machine, Some((SLOW, SLOW)));
    }
    for number in 0..SLOW_POSTS {
        tail = post(fixture, log, 0, &format!("slow-{number}"), rng).await.seq;
        world.count("messages", 1);
    }
    world.heal_all();
    world.sleep(SETTLED_WITHIN).await;
    let last = fixture.history().last_delivered(0, log);
    let repairs = repairs() - repairs_before;
    convergence::INVARIANT.check(last == tail, || format!("the subscriber is at seq {last} of {tail}"))?;
    fan_out::INVARIANT
        .check(repairs == 0, || format!("{repairs} repairs asked for events, although none was lost"))
}

/// Makes the actor panic after it has acknowledged a post. The post must be delivered although nothing follows it.
async fn check_lost_fan_out(fixture: &FailoverCluster, log: &LogId, rng: &Entropy) -> Checked {
    let world = &fixture.world;
    let owners = || (0..NODES_MIN).map(|owner| fixture.machine(owner));
    owners().for_each(|owner| world.panic_at(owner, FaultPoint::BetweenAckAndFanOut, 1));
    let tail = post(fixture, log, 0, "last", rng).await.seq;
    world.count("messages", 1);
    owners().for_each(|owner| world.disarm(owner));
    world.sleep(SETTLED_WITHIN).await;
    let last = fixture.history().last_delivered(0, log);
    convergence::INVARIANT
        .check(last == tail, || format!("after a panic, the subscriber is at seq {last} of {tail}"))
}

/// Cuts the gateway off after the owner has stored a post and before its response arrives. The gateway must report an
/// unknown outcome, and the client's retry must not store the post again.
async fn check_lost_response(fixture: &FailoverCluster, log: &LogId, rng: &Entropy) -> Checked {
    const TEXT: &str = "cut";
    let world = &fixture.world;
    let gateway = fixture.machine(GATEWAY);
    let owners = || (0..NODES_MIN).map(|owner| fixture.machine(owner));
    let copies = async || fixture.read_log(log).await.iter().filter(|event| text_of(event) == TEXT).count();
    owners().for_each(|owner| world.set_stream_delay(owner, gateway, Some((SLOW, SLOW))));

    let command = Command::by(&user(0), operations::post(TEXT)).keyed(TEXT);
    let (incarnation, node) = fixture.node(GATEWAY).expect("no fault has ended this node");
    let posting = node.context.execute(log.clone(), command.clone());
    let cutting = async {
        world.sleep(SLOW / 2).await;
        owners().for_each(|owner| world.partition(owner, gateway));
    };
    let (result, ()) = join(fixture.with_timeout(incarnation, CLIENT_TIMEOUT, posting), cutting).await;
    let result = result.map(|result| result.map(|done| done.seq));
    let stored = copies().await;
    refusal_not_applied::INVARIANT.check(stored == 1 && result == Some(Err(Refusal::Unknown)), || {
        format!("a post whose response was lost is in the log {stored} times and ended with {result:?}")
    })?;

    world.heal_all();
    super::retry_until_acked(fixture, log, Command { attempt: 1, ..command }, TEXT, rng).await;
    world.count("messages", 1);
    let stored = copies().await;
    idempotency::INVARIANT.check(stored == 1, || format!("a retried post is in the log {stored} times"))
}
