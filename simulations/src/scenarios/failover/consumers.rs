//! The consumers scenario. Users post, edit and delete while nodes crash and pause, and the store, the search index and
//! the broker fail. The seed chooses between a shared index and one per node, and whether there is a broker.
//!
//! The scenario checks that:
//! - a search right after an acknowledged change shows that change;
//! - every index ends up with exactly the messages that exist, in their latest version, without being searched;
//! - after changes of the workspace's language, every index has the stems of the last one;
//! - posts that only crashed nodes knew of reach every index from the slot cursors, without a sweep.

use super::consumer_services::Services;
use super::fixture::{FailoverCluster, user, workspace};
use super::layout::{Backend, Layout};
use super::{
    CAUGHT_UP_WITHIN, CLIENT_TIMEOUT, POLL_INTERVAL, POST_GAP_MS_MAX, USERS, post, retry_until_acked,
};
use crate::harness::operations;
use crate::invariants::Invariant;
use crate::scenarios::Settings;
use crate::world::World;
use crate::world::machine::Crash;
use crate::world::report::Checked;
use actors_model::command::{Command, Operation};
use actors_search::condition::Condition;
use actors_search::index::{HITS_MAX, Index, Order, Request};
use actors_search::service::{Search, Searchable};
use actors_search::words::language::Language;
use actors_store::identity::StoreIdentity;
use actors_store::{LogId, Store};
use cluster::host::Entropy;
use cluster::ownership::slots::Slot;
use parking_lot::Mutex;
use proto::ts::Micros;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

const INVARIANT: Invariant = Invariant::of_scenario("consumers");
/// Default duration, in virtual hours.
const HOURS: f64 = 0.03;
/// Maximum duration of a fault, and of the calm before it.
const FAULT_MS_MAX: u64 = 8000;
/// The word that only edited messages contain.
const EDITED: &str = "edited";
/// The tag of its English stem.
const EDITED_STEM: &str = "~english:edit";

#[derive(Default)]
struct History {
    /// Whether each existing message has been edited, by conversation and timestamp.
    messages: BTreeMap<(String, Micros), bool>,
    writing: usize,
    is_over: bool,
}

/// Runs the scenario for the configured time.
pub async fn run(world: World, settings: Settings) -> Checked {
    Box::pin(run_on(world, settings, None)).await
}

/// Runs the scenario on a restored store, with indexes from a later history that the nodes must rebuild.
pub(crate) async fn run_restored(world: World, settings: Settings) -> Checked {
    Box::pin(run_on(world, settings, Some(StoreIdentity::new(1, true)))).await
}

async fn run_on(world: World, settings: Settings, restored: Option<StoreIdentity>) -> Checked {
    // Every node may get an index of its own. Only gateways have one, so only they are notified of changes.
    let fixture = FailoverCluster::new(&world, Layout::on(Backend::Memory));
    let history = Arc::new(Mutex::new(History::default()));
    let services = Services::new(&world, restored);
    let clients = &fixture.clients;
    fixture.boot_at_once(0..fixture.node_count());
    let connect = |number| {
        let connected = fixture.clone();
        let services = services.clone();
        clients.spawn("indexes", async move { services.keep_connected(&connected, number).await });
    };
    for number in 0..fixture.node_count() {
        fixture.keep_up(number);
        if restored.is_none() {
            connect(number);
        }
    }
    fixture.populate(USERS).await;
    if restored.is_some() {
        services.fill_from_later_history(&fixture).await;
        (0..fixture.node_count()).for_each(connect);
    }
    for person in 0..USERS {
        let fixture = fixture.clone();
        let history = history.clone();
        history.lock().writing += 1;
        clients.spawn("writes", async move { write(&fixture, &history, person).await });
    }
    inject_faults(&fixture, &services, settings.span_or(HOURS)).await;
    Box::pin(set_language(&fixture, Language::ENGLISH, &world.entropy("language"))).await;
    history.lock().is_over = true;
    until_indexed(&world, &services, &history).await?;
    Box::pin(resume_from_cursors(&fixture, &services, &history)).await
}

/// Crashes all nodes after posts that no later event follows, and that the sinks have mostly refused.
async fn resume_from_cursors(
    fixture: &FailoverCluster,
    services: &Services,
    history: &Mutex<History>,
) -> Checked {
    let world = &fixture.world;
    let rng = fixture.world.entropy("resume");
    let swept = || world.metrics().sum("waggle_consumer_swept_slots_total");
    let all: BTreeSet<Slot> = Slot::all().collect();
    let used = fixture.store.newest_changes(&all).await.ok().flatten().map(|slots| slots.len());
    fixture.running().for_each(|(_, node)| node.context.router.changes().record_takeover(&all));
    until_checked(fixture).await?;
    let before = swept();
    let outage = Some(Duration::from_millis(FAULT_MS_MAX / 4));
    services.fail_for(outage, outage);
    for (number, log) in fixture.logs().into_iter().enumerate() {
        let us = Box::pin(post(fixture, &log, 0, &format!("last{number}"), &rng)).await.us;
        history.lock().messages.insert((log.channel.to_string(), us), false);
    }
    for number in 0..fixture.node_count() {
        world.crash(fixture.machine(number), Crash::Process);
    }
    let was_behind = check_indexes(services, history).await.is_err();
    until_indexed(world, services, history).await?;
    until_checked(fixture).await?;
    // A slot is swept once after its first append.
    if fixture.store.newest_changes(&all).await.ok().flatten().map(|slots| slots.len()) != used {
        return Ok(());
    }
    world.count("consumers.resumed", u64::from(was_behind));
    INVARIANT.check(swept() == before, || "a slot with a cursor was swept".to_owned())
}

/// Waits until all nodes run, and have completed their checks.
async fn until_checked(fixture: &FailoverCluster) -> Checked {
    let is_done = |search: Search| search.indexing().is_some_and(|own| !own.consumer.status().is_sweeping);
    let are_done = || fixture.running().all(|(_, node)| is_done(Search::of(&node.context)));
    let check =
        || INVARIANT.check(fixture.all_run() && are_done(), || "a consumer's check does not end".to_owned());
    fixture.world.deadline(CAUGHT_UP_WITHIN, 10 * POLL_INTERVAL).until(&check).await
}

async fn until_indexed(world: &World, services: &Services, history: &Mutex<History>) -> Checked {
    let deadline = world.deadline(CAUGHT_UP_WITHIN, 10 * POLL_INTERVAL);
    while let Err(reason) = check_indexes(services, history).await {
        deadline.retry(reason).await?;
    }
    Ok(())
}

async fn inject_faults(fixture: &FailoverCluster, services: &Services, span: Duration) {
    let world = &fixture.world;
    let rng = fixture.world.entropy("faults");
    let until = world.now() + span;
    while world.now() < until {
        world.sleep(Duration::from_millis(rng.below(FAULT_MS_MAX))).await;
        let duration = Duration::from_millis(rng.below(FAULT_MS_MAX));
        let machine = fixture.machine(rng.below(fixture.node_count() as u64) as usize);
        services.fail_for(rng.chance(1, 3).then_some(duration), rng.chance(1, 3).then_some(duration));
        match rng.below(6) {
            _ if !fixture.all_run() => {}
            0 | 1 => {
                world.crash(machine, if rng.chance(1, 2) { Crash::Process } else { Crash::Power });
                world.count("consumers.crashes", 1);
            }
            2 => world.pause(machine, duration),
            3 => fixture.restart_store(duration).await,
            4 => Box::pin(reindex(fixture)).await,
            _ => {
                let language = [Language::NONE, Language::ENGLISH][rng.below(2) as usize];
                Box::pin(set_language(fixture, language, &rng)).await;
            }
        }
        world.sleep(duration).await;
    }
}

/// Changes the workspace's language at any node, and repeats that until it succeeds.
async fn set_language(fixture: &FailoverCluster, language: Language, rng: &Entropy) {
    loop {
        let (_, incarnation, context) = fixture.any_node(rng).await;
        let workspace = workspace();
        let change = actors_search::language::set(&context, &workspace, language);
        if let Some(Ok(())) = fixture.with_timeout(incarnation, CLIENT_TIMEOUT, change).await {
            return fixture.world.count("consumers.languages", 1);
        }
        fixture.world.sleep(10 * POLL_INTERVAL).await;
    }
}

/// Rebuilds the index as an operator would, who repeats the command until it has reached every node.
async fn reindex(fixture: &FailoverCluster) {
    loop {
        if let Some(at) = fixture.node(0) {
            let reply = fixture.operate(&at, "search.reindex", Value::Null).await.unwrap_or_default();
            let nodes = reply["nodes"].as_array().into_iter().flatten();
            if nodes.filter(|node| node["state"] != "failed").count() == fixture.node_count() {
                return fixture.world.count("consumers.reindexed", 1);
            }
        }
        fixture.world.sleep(10 * POLL_INTERVAL).await;
    }
}

async fn write(fixture: &FailoverCluster, history: &Mutex<History>, person: usize) {
    let logs = fixture.logs();
    let rng = fixture.world.entropy(&format!("writer/{person}"));
    for number in (0..).take_while(|_| !history.lock().is_over) {
        fixture.world.sleep(Duration::from_millis(rng.below(2 * POST_GAP_MS_MAX))).await;
        let log = &logs[rng.below(logs.len() as u64) as usize];
        let word = format!("w{person}x{number}");
        let target_us = Box::pin(post(fixture, log, person, &word, &rng)).await.us;
        fixture.world.count("messages", 1);
        // A search makes the index catch up, which would hide lost notices. Only one conversation is searched.
        let is_searched = *log == logs[0];
        if is_searched {
            Box::pin(expect_matches(fixture, log, &word, 1, &rng)).await;
        }
        let content = operations::content(EDITED);
        let (change, is_edited) = match rng.below(5) {
            0 => (Some(Operation::Delete { target_us }), None),
            1 => (Some(Operation::Edit { target_us, content }), Some(true)),
            _ => (None, Some(false)),
        };
        if let Some(change) = change {
            let command = Command::by(&user(person), change).keyed(format!("change-{word}"));
            Box::pin(retry_until_acked(fixture, log, command, &word, &rng)).await;
            if is_searched {
                Box::pin(expect_matches(fixture, log, &word, 0, &rng)).await;
            }
        }
        history
            .lock()
            .messages
            .extend(is_edited.map(|edited| ((log.channel.to_string(), target_us), edited)));
    }
    history.lock().writing -= 1;
}

/// Searches at any node. The search may fail, but it must not be wrong.
async fn expect_matches(fixture: &FailoverCluster, log: &LogId, word: &str, total: usize, rng: &Entropy) {
    let (number, incarnation, context) = fixture.any_node(rng).await;
    let conversations = log.channel.conversation().cloned().into_iter().collect();
    let scope = Searchable { context: &context, workspace: &log.workspace, conversations: &conversations };
    let search = Search::of(&context);
    let condition = Condition::Phrase(vec![word.to_owned()]);
    let found = search.find(&scope, &condition, Order::Newest, HITS_MAX);
    let Some(Ok(found)) = fixture.with_timeout(incarnation, CLIENT_TIMEOUT, found).await else { return };
    fixture.world.count("consumers.searches", 1);
    if found.hits.total != total {
        let detail = format!("n{number} found {word} {} times instead of {total}", found.hits.total);
        fixture.world.violate(INVARIANT.violation(detail));
    }
}

async fn check_indexes(services: &Services, history: &Mutex<History>) -> Checked {
    INVARIANT.check(history.lock().writing == 0, || "a writer is still waiting".to_owned())?;
    let messages = history.lock().messages.clone();
    for (name, index) in services.indexes() {
        let edited =
            Condition::All(vec![Condition::Phrase(vec![EDITED.to_owned()]), Condition::tag(EDITED_STEM)]);
        for (condition, is_edited) in [(edited.clone(), true), (edited.negated(), false)] {
            let request =
                Request { workspace: workspace(), condition, order: Order::Oldest, limit: usize::MAX };
            let hits = index.search(request).await.unwrap_or_default().hits;
            let found: BTreeSet<_> = hits.iter().map(|hit| (hit.channel.to_string(), hit.us)).collect();
            let wanted = messages.iter().filter(|(_, edited)| **edited == is_edited);
            let wanted: BTreeSet<_> = wanted.map(|(message, _)| message.clone()).collect();
            let difference = found.symmetric_difference(&wanted).next();
            INVARIANT.check(difference.is_none(), || {
                format!("the index of node {name} is wrong about {difference:?}")
            })?;
        }
    }
    Ok(())
}
