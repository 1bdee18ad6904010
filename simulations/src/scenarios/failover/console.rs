//! The console scenario. While nodes crash and pause, every node tries the same sign-in link, and posts are traced.
//!
//! The scenario checks that:
//! - a link opens at most one session, and exactly one while no fault is active, which every node then accepts;
//! - an acknowledged post gets exactly one trace, whichever other node is dead or paused;
//! - while no fault is active, the trace is complete and counts every subscriber.

use super::fixture::{FailoverCluster, RunningNode, user};
use super::layout::Layout;
use super::{CLIENT_TIMEOUT, USERS};
use crate::harness::operations;
use crate::invariants::Invariant;
use crate::scenarios::Settings;
use crate::world::World;
use crate::world::report::Checked;
use actors::node::trace::sampled::Trace;
use actors_admin::audit::Caller;
use actors_admin::audit::console::ConsoleAccess;
use actors_model::command::Command;
use futures::future::join_all;
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::mpsc;

const INVARIANT: Invariant = Invariant::of_scenario("console");
/// Default duration, in virtual hours.
const HOURS: f64 = 0.05;
/// Maximum duration of a pause.
const PAUSE_MS_MAX: u64 = 8000;
/// Time after a fault within which subscribers have reconnected.
const CALM_AFTER: Duration = Duration::from_secs(20);
/// Maximum number of posts that a node traces per second.
const TRACES_MAX: usize = 10;

/// The queue of finished traces of each incarnation that has started to trace.
type Exporters = BTreeMap<u64, mpsc::Receiver<Vec<Trace>>>;

/// Runs the scenario for the configured time.
pub async fn run(world: World, settings: Settings) -> Checked {
    let fixture = FailoverCluster::start(&world, Layout::of_seed(&world), USERS).await;
    fixture.boot_at_once(0..fixture.node_count());
    (0..USERS).for_each(|person| fixture.start_subscriber(person));
    let rng = world.entropy("console");
    let mut exporters = Exporters::new();
    let until = world.now() + settings.span_or(HOURS);
    while world.now() < until {
        fixture.wait_until_all_run().await;
        world.sleep(CALM_AFTER).await;
        let count = fixture.node_count();
        let number = rng.below(count as u64) as usize;
        let Some(at) = fixture.node(number) else { continue };
        Box::pin(race_for_link(&fixture, &at, true)).await?;
        Box::pin(trace_post(&fixture, &at, &mut exporters, true)).await?;
        let victim = fixture.machine((number + 1 + rng.below(count as u64 - 1) as usize) % count);
        let pause = Duration::from_millis(rng.below(PAUSE_MS_MAX));
        let delay = Duration::from_micros(rng.below(20_000));
        fixture.disturb_after(delay, victim, (!rng.chance(1, 2)).then_some(pause));
        Box::pin(race_for_link(&fixture, &at, false)).await?;
        Box::pin(trace_post(&fixture, &at, &mut exporters, false)).await?;
        world.sleep(pause).await;
    }
    Ok(())
}

/// Creates a link at one node, and uses it at all nodes at once.
async fn race_for_link(
    fixture: &FailoverCluster,
    (incarnation, node): &RunningNode,
    is_calm: bool,
) -> Checked {
    let access = ConsoleAccess::new(node.context.clone());
    let caller = Caller::system("ada");
    let link = fixture.with_timeout(*incarnation, CLIENT_TIMEOUT, access.link(&caller, &Value::Null)).await;
    let link = link.and_then(Result::ok).unwrap_or_default();
    let key = link["url"].as_str().and_then(|url| url.rsplit('/').next()).unwrap_or_default();
    let nodes = fixture.running().collect::<Vec<_>>();
    let mut attempts = Vec::new();
    for (incarnation, node) in &nodes {
        let incarnation = *incarnation;
        let access = ConsoleAccess::new(node.context.clone());
        let signing_in = async move { access.sign_in(key, "").await };
        attempts.push(Box::pin(fixture.with_timeout(incarnation, CLIENT_TIMEOUT, signing_in)));
    }
    let sessions: Vec<String> = join_all(attempts).await.into_iter().flatten().flatten().flatten().collect();
    INVARIANT.check(sessions.len() == 1 || (sessions.is_empty() && !is_calm), || {
        format!("one link opened {} sessions", sessions.len())
    })?;
    fixture.world.count("console.sessions", sessions.len() as u64);
    let (true, Some(session)) = (is_calm, sessions.first()) else { return Ok(()) };
    for (incarnation, node) in &nodes {
        let access = ConsoleAccess::new(node.context.clone());
        let found = fixture.with_timeout(*incarnation, CLIENT_TIMEOUT, access.session(session)).await;
        INVARIANT.check(matches!(found, Some(Ok(Some(_)))), || {
            format!("{} does not accept a session: {found:?}", node.me.id)
        })?;
    }
    Ok(())
}

/// Posts at a node that no fault targets, and checks the post's trace.
async fn trace_post(
    fixture: &FailoverCluster,
    (incarnation, node): &RunningNode,
    exporters: &mut Exporters,
    is_calm: bool,
) -> Checked {
    let traces = exporters.entry(node.me.boot.0).or_insert_with(|| node.start_tracing(1, TRACES_MAX));
    let posting =
        node.context.execute(fixture.logs()[0].clone(), Command::by(&user(0), operations::post("traced")));
    let Some(Ok(done)) = fixture.with_timeout(*incarnation, CLIENT_TIMEOUT, posting).await else {
        return INVARIANT.check(!is_calm, || "a post failed while no fault was active".to_owned());
    };
    fixture.world.count("messages", 1);
    let batch =
        fixture.with_timeout(*incarnation, CLIENT_TIMEOUT, traces.recv()).await.flatten().unwrap_or_default();
    let is_right = |trace: &Trace| {
        let sessions: u32 = trace.spans.iter().filter_map(|span| span.counts.get("sessions")).sum();
        let is_whole = trace.is_complete && sessions as usize == USERS && trace.spans[1].name == "append";
        trace.post.us == done.us && trace.spans[0].name == "post" && (is_whole || !is_calm)
    };
    INVARIANT.check(matches!(&batch[..], [trace] if is_right(trace)), || {
        format!("the post at {} got these traces: {batch:?}", done.us)
    })?;
    fixture.world.count(if is_calm { "console.traces" } else { "console.traces_during_faults" }, 1);
    Ok(())
}
