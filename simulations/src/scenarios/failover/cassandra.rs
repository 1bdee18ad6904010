//! The Cassandra scenario. Each node of a cluster runs the real engine on a simulated database, whose statements are
//! slow or time out. Users post, reply, edit, react and delete. Meanwhile an owner crashes between its conditional
//! write and its plain writes, an owner is paused until it is replaced, and the database is down for a while.
//!
//! The scenario checks that:
//! - every acknowledged command is in its log once, at its acknowledged seq, and in its sender's order;
//! - every tail that an engine reports has all its log rows, views and redactions;
//! - the views finally equal the log, and no row holds deleted text;
//! - a migration under load leaves complete indexes, and moves the logs to journals;
//! - engines that compete for one log keep the store's contract.

use super::fixture::{FailoverCluster, user};
use super::layout::{Backend, Layout};
use super::{AckedPost, CAUGHT_UP_WITHIN, POLL_INTERVAL, retry_until_acked};
use super::{
    cassandra_migration as migration, cassandra_reader as reader, cassandra_rivals as rivals,
    cassandra_writes as writes,
};
use crate::fold::ConversationFold;
use crate::fold::compare::{self, Effort};
use crate::harness::operations;
use crate::harness::sim_database::{Condition, LATE_MAX, SimDatabase};
use crate::invariants::{availability, deletion, durability, idempotency, liveness, log_integrity};
use crate::invariants::{send_order, views};
use crate::oracle::Logs;
use crate::scenarios::Settings;
use crate::world::World;
use crate::world::machine::Crash;
use crate::world::report::Checked;
use actors_channel::router::Router;
use actors_model::command::{Command, Operation};
use actors_store::{LogId, Store, StoreError};
use cluster::host::{Entropy, FaultPoint};
use parking_lot::Mutex;
use proto::v1::Event;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Default duration, in virtual hours.
const HOURS: f64 = 0.005;
/// Number of users. Each has one writer.
const USERS: usize = 3;
/// Number of channels that are written to.
const CHANNELS: usize = 2;
/// Maximum delay between a user's commands.
const COMMAND_GAP_MS_MAX: u64 = 200;
/// The time before each fault of a node or of the whole database.
const FAULT_GAP: Duration = Duration::from_secs(3);
/// The duration of an owner's pause, which is long enough for a takeover.
const PAUSE: Duration = Duration::from_secs(6);
/// The duration of an outage of the database, which is long enough to open circuit breakers.
const OUTAGE: Duration = Duration::from_millis(1500);

/// An acknowledged command.
pub(super) struct Ack {
    person: usize,
    key: String,
    pub(super) seq: u64,
    us: u64,
}

#[derive(Default)]
pub(super) struct History {
    /// The acknowledgements of each log, in the order in which they were received.
    pub(super) acks: BTreeMap<LogId, Vec<Ack>>,
    /// Whether each top-level message was deleted, by the text with which all its versions begin.
    texts: BTreeMap<String, bool>,
    writers_done: usize,
    pub(super) is_over: bool,
}

/// Runs the scenario for the configured time.
pub async fn run(world: World, settings: Settings) -> Checked {
    Box::pin(rivals::run(&world)).await?;
    Box::pin(writes::check_feed(&world)).await?;
    Box::pin(migration::run(&world)).await?;
    let database = SimDatabase::new(&world, "database");
    let layout = Layout::on(Backend::Database(database.clone()));
    let fixture = FailoverCluster::start(&world, layout, USERS).await;
    fixture.boot_at_once(0..fixture.node_count());
    let clients = &fixture.clients;
    let engine = || database.engine(clients, fixture.client_machine);
    let logs = fixture.logs()[..CHANNELS].to_vec();
    Box::pin(writes::count_statements(&fixture, &database)).await;
    database.set_condition(Condition::Faulty);
    let history = Arc::new(Mutex::new(History::default()));
    for person in 0..USERS {
        let fixture = fixture.clone();
        let history = history.clone();
        let log = logs[person % CHANNELS].clone();
        clients.spawn("writes", async move { write(&fixture, &history, &log, person).await });
    }
    for log in &logs {
        clients.spawn("reads", reader::run(world.clone(), engine(), history.clone(), log.clone()));
    }
    let cluster = fixture.clone();
    let store = engine();
    let shared = history.clone();
    clients.spawn("marks", async move {
        match writes::check_marks(&cluster, &store, &shared).await {
            Ok(()) => shared.lock().writers_done += 1,
            Err(violation) => cluster.world.violate(violation),
        }
    });
    fixture.start_subscriber(0);
    let operator = engine();
    let faults = inject_faults(&fixture, &database, &logs[0], settings.span_or(HOURS));
    let upgrade = async {
        // One seed in four stays on schema 2.
        while !world.seed().is_multiple_of(4)
            && reader::undamaged(operator.enable_journals().await)?.is_none()
        {}
        migration::migrate(&database, &operator).await
    };
    Box::pin(futures::future::join(upgrade, faults)).await.0?;
    database.set_condition(Condition::Healthy);
    history.lock().is_over = true;
    wait_until(&world, "every command is acknowledged", &|| history.lock().writers_done == USERS + 1).await?;
    world.sleep(LATE_MAX).await;
    let store = engine();
    for log in &logs {
        let tail = Box::pin(check_log(&world, &store, &history, log)).await?;
        wait_until(&world, "every event is delivered", &|| fixture.history().last_delivered(0, log) == tail)
            .await?;
    }
    check_stored_texts(&database, &history)
}

async fn wait_until(world: &World, what: &str, holds: &(dyn Fn() -> bool + Sync)) -> Checked {
    let check = || liveness::INVARIANT.check(holds(), || format!("timed out waiting until {what}"));
    world.deadline(CAUGHT_UP_WITHIN, POLL_INTERVAL).until(&check).await
}

/// Injects the three kinds of faults in turn, beginning with one that the seed selects.
async fn inject_faults(fixture: &FailoverCluster, database: &SimDatabase, log: &LogId, span: Duration) {
    let world = &fixture.world;
    let mut turn = fixture.world.seed() % 3;
    let until = world.now() + span;
    while world.now() < until {
        world.sleep(FAULT_GAP).await;
        let owns = |number: &usize| {
            fixture.node(*number).is_some_and(|(_, node)| {
                let table = node.context.router.table().now();
                table.owner(Router::slot(log)).is_some_and(|owner| *owner.node == *node.me)
            })
        };
        let Some(owner) = (0..fixture.nodes).find(owns) else { continue };
        match turn % 3 {
            0 => world.crash_at(fixture.machine(owner), FaultPoint::StoreCommitted, 1, Crash::Process),
            1 => {
                world.pause(fixture.machine(owner), PAUSE);
                world.sleep(PAUSE).await;
            }
            _ => {
                world.count("world.outage", 1);
                database.set_condition(Condition::Down);
                world.sleep(OUTAGE).await;
                database.set_condition(Condition::Faulty);
            }
        }
        turn += 1;
    }
}

/// Sends one command at a time, and retries each until it is acknowledged.
async fn write(fixture: &FailoverCluster, history: &Mutex<History>, log: &LogId, person: usize) {
    let world = &fixture.world;
    let rng = fixture.world.entropy(&format!("writer/{person}"));
    // The user's top-level messages that are not deleted.
    let mut messages: Vec<(u64, String)> = Vec::new();
    let mut number = 0;
    while !history.lock().is_over {
        world.sleep(Duration::from_millis(rng.below(COMMAND_GAP_MS_MAX))).await;
        number += 1;
        let key = format!("key-{person}-{number}");
        let text = format!("text-{person}-{number}.");
        let operation = next_operation(messages.last(), &text, number, &rng);
        let command = Command::by(&user(person), operation.clone()).keyed(key.clone());
        let AckedPost { seq, us, .. } = retry_until_acked(fixture, log, command, &key, &rng).await;
        world.count("messages", 1);
        let mut history = history.lock();
        history.acks.entry(log.clone()).or_default().push(Ack { person, key, seq, us });
        match operation {
            Operation::Post { thread_us: 0, .. } => {
                history.texts.insert(text.clone(), false);
                messages.push((us, text));
            }
            Operation::Delete { .. } => {
                history.texts.extend(messages.pop().map(|(_, text)| (text, true)));
                world.count("cassandra.deleted", 1);
            }
            _ => {}
        }
    }
    history.lock().writers_done += 1;
}

/// Chooses a post, or a change to the user's newest message. Delayed writes of that message may still be in flight.
pub(crate) fn next_operation(
    newest: Option<&(u64, String)>,
    text: &str,
    number: u64,
    rng: &Entropy,
) -> Operation {
    let post = |thread_us| operations::reply(text, thread_us);
    let Some(&(target_us, ref original)) = newest else { return post(0) };
    match rng.below(8) {
        0 | 1 => Operation::Delete { target_us },
        2 => Operation::Edit { target_us, content: operations::content(format!("{original} edit {number}")) },
        3 => Operation::React { target_us, name: format!("emoji{number}") },
        4 => post(target_us),
        _ => post(0),
    }
}

/// Reads a log's events up to a tail that the store reports during the call.
pub(crate) async fn read_log(store: &dyn Store, log: &LogId) -> Result<Vec<Event>, StoreError> {
    let mut events = Vec::new();
    loop {
        let page = store.log(log, events.len() as u64, usize::MAX).await?;
        events.extend(page.events);
        if events.len() as u64 >= page.tail {
            return Ok(events);
        }
    }
}

/// Compares an idle log with its acknowledgements and its views. Returns its tail.
async fn check_log(world: &World, store: &dyn Store, history: &Mutex<History>, log: &LogId) -> Checked<u64> {
    let events =
        read_log(store, log).await.map_err(|error| availability::failed("cannot read a log", error))?;
    let mut logs = Logs::default();
    logs.add(format!("{log:?}"), events.clone());
    log_integrity::check(&logs)?;
    deletion::check(&logs)?;
    check_acks(log, &events, history.lock().acks.get(log).map_or(&[][..], Vec::as_slice))?;
    check_views(store, log, &events, &world.entropy("views")).await
}

/// Compares an idle conversation's views with its events. Returns its tail.
pub(crate) async fn check_views(
    store: &dyn Store,
    log: &LogId,
    events: &[Event],
    rng: &Entropy,
) -> Checked<u64> {
    let differs = |difference: String| views::INVARIANT.violation(format!("{log:?}: {difference}"));
    let fold = ConversationFold::of(events).map_err(differs)?;
    Box::pin(compare::conversation(store, log, &fold, rng, Effort::Pass)).await.map_err(differs)?;
    Ok(fold.tail())
}

fn check_acks(log: &LogId, events: &[Event], acks: &[Ack]) -> Checked {
    let mut keys = BTreeSet::new();
    for Event { key, .. } in events.iter().filter(|event| !event.key.is_empty()) {
        idempotency::INVARIANT.check(keys.insert(key), || format!("{key} appears twice in {log:?}"))?;
    }
    let mut last_seqs = BTreeMap::new();
    for Ack { person, key, seq, us } in acks {
        let is_stored = events.iter().any(|event| (event.seq, event.us, &event.key) == (*seq, *us, key));
        durability::INVARIANT.check(is_stored, || format!("{key} is not at seq {seq} of {log:?}"))?;
        let last = last_seqs.insert(person, seq);
        send_order::INVARIANT
            .check(last < Some(seq), || format!("{key} precedes seq {last:?} in {log:?}"))?;
    }
    Ok(())
}

/// Checks that the database holds the texts of exactly those messages that were not deleted.
fn check_stored_texts(database: &SimDatabase, history: &Mutex<History>) -> Checked {
    let dump = database.dump();
    for (text, is_deleted) in &history.lock().texts {
        match (*is_deleted, dump.contains(text.as_str())) {
            (true, true) => return Err(deletion::INVARIANT.violation(format!("a row still holds {text:?}"))),
            (false, false) => return Err(durability::INVARIANT.violation(format!("no row holds {text:?}"))),
            _ => {}
        }
    }
    Ok(())
}
