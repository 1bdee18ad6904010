//! The edge cache scenario. Each user renames themselves and a channel at one node, and then queries another. Meanwhile
//! the owner of the workspace's log crashes or pauses, and the store restarts. Then all users leave.
//!
//! The scenario checks that:
//! - a query shows the caller's last acknowledged writes, and no earlier name;
//! - a connection keeps the workspace awake at its node only;
//! - a dormant workspace leaves no cached directory, actor or tail on any node;
//! - its scheduled message is posted on time, and the next query brings it back.

use super::fixture::{FailoverCluster, user, workspace};
use super::layout::{Backend, Layout};
use super::{ANSWERED_WITHIN, USERS, text_of};
use crate::harness::operations;
use crate::invariants::Invariant;
use crate::scenarios::Settings;
use crate::world::World;
use crate::world::hooked_store::ReadCounter;
use crate::world::machine::Crash;
use crate::world::report::Checked;
use actors_channel::config::Config;
use actors_context::Context;
use actors_context::dormancy::Dormancy;
use actors_edge::edge_cache::EdgeCache;
use actors_model::command::{Command, Operation};
use actors_model::item_table::PutCondition;
use actors_model::login::Login;
use actors_store::LogId;
use futures::future::{try_join, try_join_all};
use proto::v1::item_row::What;
use proto::v1::{DirectoryQuery, DirectoryResults, ItemRow, Scheduled, UserRow};
use std::time::Duration;

const INVARIANT: Invariant = Invariant::of_scenario("edge-cache");
/// Default duration of the faults, in virtual hours.
const HOURS: f64 = 0.01;
/// The product's five minutes and one minute, scaled down alike.
const DORMANT_AFTER: Duration = Duration::from_secs(10);
const CHANNEL_IDLE: Duration = Duration::from_secs(2);
/// Time by which a sweep or a timer may be late.
const SLACK: Duration = Duration::from_secs(1);
/// Time in which a cluster settles after the last fault.
const SETTLED_WITHIN: Duration = Duration::from_secs(15);
/// Maximum delay between a user's writes, and maximum duration of a fault.
const WRITE_GAP_MS_MAX: u64 = 600;
const FAULT_MS_MAX: u64 = 5000;
/// The tasks that run for as long as a node has a channel's actor or a cached tail.
const HOLDING_TASKS: [&str; 2] = ["channel idleness", "idle tails"];

/// Runs the scenario for the configured time.
pub async fn run(world: World, settings: Settings) -> Checked {
    let dormant_after_ms = DORMANT_AFTER.as_millis() as u64;
    let channel_idle_ms = CHANNEL_IDLE.as_millis() as u64;
    let config = Config { dormant_after_ms, channel_idle_ms, ..Config::default() };
    let layout = Layout { config, ..Layout::on(Backend::Counted(ReadCounter::default())) };
    let fixture = FailoverCluster::start(&world, layout, USERS).await;
    fixture.boot_at_once(0..fixture.node_count());
    let logs = fixture.logs();
    let until = world.now() + settings.span_or(HOURS);
    let writers: Vec<_> =
        (0..USERS).map(|person| Box::pin(write_and_query(&fixture, person, &logs[person], until))).collect();
    try_join(try_join_all(writers), Box::pin(inject_faults(&fixture, until))).await?;
    world.sleep(SETTLED_WITHIN).await;
    Box::pin(check_dormancy(&fixture, &logs[0])).await
}

async fn inject_faults(fixture: &FailoverCluster, until: Duration) -> Checked {
    let world = &fixture.world;
    let rng = fixture.world.entropy("faults");
    for round in 0.. {
        world.sleep(Duration::from_millis(FAULT_MS_MAX + rng.below(FAULT_MS_MAX))).await;
        if world.now() >= until {
            break;
        }
        let (_, _, context) = fixture.any_node(&rng).await;
        let log = Context::workspace(&workspace());
        let Some(owner) = fixture.owner_known_to(&context.router, &log) else { continue };
        let span = Duration::from_millis(rng.below(FAULT_MS_MAX));
        match if round == 0 { 0 } else { rng.below(3) } {
            0 => {
                world.crash(fixture.machine(owner), Crash::Power);
                world.count("edge_cache.failovers", 1);
            }
            1 => world.pause(fixture.machine(owner), span),
            _ => fixture.restart_store(span).await,
        }
    }
    Ok(())
}

/// Queries a node for a user and for channels by name. Returns `None` if the node or the store fails.
async fn query(
    fixture: &FailoverCluster,
    number: usize,
    person: usize,
    names: &[&str],
) -> Option<DirectoryResults> {
    let (incarnation, node) = fixture.node(number)?;
    let login = Login::of_bot(&workspace(), &user(person), &UserRow::default());
    let names = names.iter().map(|name| format!("#{name}")).collect();
    let query = DirectoryQuery { ids: vec![user(person).to_string()], names, ..DirectoryQuery::default() };
    let cache = EdgeCache::of(&node.context);
    fixture.with_timeout(incarnation, ANSWERED_WITHIN, cache.query(&login, &query)).await?.ok()
}

async fn write_and_query(fixture: &FailoverCluster, person: usize, log: &LogId, until: Duration) -> Checked {
    let world = &fixture.world;
    let rng = fixture.world.entropy(&format!("writer/{person}"));
    let channel = log.channel.conversation().expect("the logs are conversations");
    let mut round = 0;
    while world.now() < until {
        round += 1;
        let [old, name] = [round - 1, round].map(|round| format!("p{person}-{round}"));
        let change =
            Operation::ChangeUser { user: user(person), fields: vec![("display_name".into(), name.clone())] };
        let rename = Operation::RenameConversation { channel: channel.clone(), name: name.clone() };
        for (kind, verb) in [("user", change), ("channel", rename)] {
            let command = Command::system(format!("{kind}-{name}"), verb);
            fixture.execute(&rng, &Context::workspace(&workspace()), command).await;
        }
        let number = rng.below(fixture.node_count() as u64) as usize;
        for (asked, expected) in [(name.as_str(), 1), (old.as_str(), 0)] {
            let Some(results) = query(fixture, number, person, &[asked]).await else { continue };
            let is_current = results.users.first().is_some_and(|user| user.display_name == name);
            INVARIANT.check(is_current && results.channels.len() == expected, || {
                format!(
                    "after the renames to {name}, node {number} answered a query for #{asked} with {results:?}"
                )
            })?;
            world.count("edge_cache.checked", 1);
        }
        world.sleep(Duration::from_millis(rng.below(WRITE_GAP_MS_MAX))).await;
    }
    Ok(())
}

/// Returns the nodes on which the workspace is awake or cached.
fn awake_nodes(fixture: &FailoverCluster) -> Vec<usize> {
    let is_awake = |context: &Context| {
        Dormancy::of(context).is_awake(&workspace()) || EdgeCache::of(context).bytes() > 0
    };
    let nodes = 0..fixture.node_count();
    nodes.filter(|number| fixture.node(*number).is_none_or(|(_, node)| is_awake(&node.context))).collect()
}

async fn check_dormancy(fixture: &FailoverCluster, log: &LogId) -> Checked {
    let world = &fixture.world;
    let rng = fixture.world.entropy("dormancy");
    let gateway = fixture.nodes;
    for number in 0..fixture.node_count() {
        let is_answered = query(fixture, number, 0, &[]).await.is_some();
        INVARIANT.check(is_answered, || format!("node {number} does not answer after the faults"))?;
    }
    let node = fixture.expect_node(gateway);
    let mut connection =
        node.gateway.try_admit().map_err(|refusal| INVARIANT.violation(refusal.to_string()))?;
    connection.watch_home(&workspace());
    world.sleep(DORMANT_AFTER + SLACK).await;
    let awake = awake_nodes(fixture);
    INVARIANT.check(awake == [gateway], || format!("one node has a connection, but {awake:?} are awake"))?;

    let post_at_us = node.context.host.now_us() + 2 * DORMANT_AFTER.as_micros() as u64;
    let content = Some(operations::content("later"));
    let scheduled =
        Scheduled { channel: log.channel.to_string(), post_at_us, content, ..Scheduled::default() };
    let item = ItemRow { what: Some(What::Scheduled(scheduled)), ..ItemRow::default() };
    let keep = Command::by(&user(0), Operation::Keep { id: "Q1".into(), item, when: PutCondition::Either });
    fixture.execute(&rng, &Context::user(&workspace(), &user(0)), keep.keyed("schedule")).await;
    drop(connection);
    world.sleep(DORMANT_AFTER + SLACK).await;
    let awake = awake_nodes(fixture);
    let tasks = fixture.machines().map(|machine| world.tasks(machine));
    let holding: Vec<_> =
        tasks.flatten().filter(|(label, count)| *count > 0 && HOLDING_TASKS.contains(label)).collect();
    INVARIANT.check(awake.is_empty() && holding.is_empty(), || {
        format!("the workspace should be dormant, but nodes {awake:?} are awake and {holding:?} are running")
    })?;

    world.sleep(DORMANT_AFTER + SLACK).await;
    let events = fixture.read_log(log).await;
    let times: Vec<u64> =
        events.iter().filter(|event| text_of(event) == "later").map(|event| event.us).collect();
    let is_on_time = matches!(times[..], [us] if us.abs_diff(post_at_us) <= SLACK.as_micros() as u64);
    INVARIANT.check(is_on_time, || format!("a message for {post_at_us} was posted at {times:?}"))?;
    let is_woken = query(fixture, gateway, 0, &[]).await.is_some_and(|results| results.users.len() == 1);
    world.count("edge_cache.woken", 1);
    INVARIANT.check(is_woken && awake_nodes(fixture) == [gateway], || {
        "a query did not wake the workspace at exactly its node".to_owned()
    })
}
