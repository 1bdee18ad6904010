//! The users of the scenarios in which each node runs a database's engine. They post, reply, edit, react and delete.

use super::engine_reader as reader;
use super::fixture::{FailoverCluster, user};
use super::{AckedPost, CAUGHT_UP_WITHIN, POLL_INTERVAL, retry_until_acked};
use crate::fold::ConversationFold;
use crate::fold::compare::{self, Effort};
use crate::harness::operations;
use crate::invariants::{availability, deletion, durability, idempotency, liveness, log_integrity};
use crate::invariants::{send_order, views};
use crate::oracle::Logs;
use crate::world::World;
use crate::world::machine::{Crash, MachineId};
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

/// Number of users. Each has one writer.
pub(super) const USERS: usize = 3;
/// Number of channels that are written to.
const CHANNELS: usize = 2;
/// Maximum delay between a user's commands.
const COMMAND_GAP_MS_MAX: u64 = 200;
/// The duration of an owner's pause, which is long enough for a takeover.
const PAUSE: Duration = Duration::from_secs(6);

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
    pub(super) writers_left: usize,
    pub(super) is_over: bool,
}

/// The writers and readers of some channels.
#[derive(Clone)]
pub(super) struct Load {
    /// The prefix of its counts.
    name: &'static str,
    fixture: Arc<FailoverCluster>,
    logs: Vec<LogId>,
    pub(super) history: Arc<Mutex<History>>,
}

impl Load {
    /// Starts the writers, and for each channel a reader with its own engine.
    pub(super) fn start(
        name: &'static str,
        fixture: &Arc<FailoverCluster>,
        engine: &dyn Fn() -> Arc<dyn Store>,
    ) -> Self {
        let history = Arc::new(Mutex::new(History { writers_left: USERS, ..History::default() }));
        let load =
            Self { name, fixture: fixture.clone(), logs: fixture.logs()[..CHANNELS].to_vec(), history };

        for person in 0..USERS {
            let load = load.clone();
            fixture
                .clients
                .spawn("writes", async move { write(&load, &load.logs[person % CHANNELS], person).await });
        }
        for log in &load.logs {
            let reads = reader::run(name, fixture.world.clone(), engine(), load.history.clone(), log.clone());
            fixture.clients.spawn("reads", reads);
        }
        load
    }

    /// Returns the machine that owns the first channel.
    pub(super) fn owner(&self) -> Option<MachineId> {
        let owns = |number: &usize| {
            self.fixture.node(*number).is_some_and(|(_, node)| {
                let table = node.context.router.table().now();
                table.owner(Router::slot(&self.logs[0])).is_some_and(|owner| *owner.node == *node.me)
            })
        };
        (0..self.fixture.nodes).find(owns).map(|number| self.fixture.machine(number))
    }

    /// Crashes an owner after its next commit.
    pub(super) fn crash(&self, owner: MachineId) {
        self.fixture.world.crash_at(owner, FaultPoint::StoreCommitted, 1, Crash::Process);
    }

    /// Pauses an owner until it is replaced.
    pub(super) async fn pause(&self, owner: MachineId) {
        self.fixture.world.pause(owner, PAUSE);
        self.fixture.world.sleep(PAUSE).await;
    }

    /// Lets each writer finish its command.
    pub(super) async fn stop(&self) -> Checked {
        self.history.lock().is_over = true;
        let has_ended = || self.history.lock().writers_left == 0;
        wait_until(&self.fixture.world, "every command is acknowledged", &has_ended).await
    }

    /// Checks the idle channels, what the first subscriber has received, and the text of all the database's rows.
    pub(super) async fn check(&self, store: &dyn Store, dump: &(dyn Fn() -> String + Sync)) -> Checked {
        let world = &self.fixture.world;
        for log in &self.logs {
            let tail = Box::pin(check_log(world, store, &self.history, log)).await?;
            let is_delivered = || self.fixture.history().last_delivered(0, log) == tail;
            wait_until(world, "every event is delivered", &is_delivered).await?;
        }
        check_stored_texts(&dump(), &self.history)
    }
}

async fn wait_until(world: &World, what: &str, holds: &(dyn Fn() -> bool + Sync)) -> Checked {
    let check = || liveness::INVARIANT.check(holds(), || format!("timed out waiting until {what}"));
    world.deadline(CAUGHT_UP_WITHIN, POLL_INTERVAL).until(&check).await
}

/// Sends one command at a time, and retries each until it is acknowledged.
async fn write(load: &Load, log: &LogId, person: usize) {
    let Load { fixture, history, name, .. } = load;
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
                world.count(&format!("{name}.deleted"), 1);
            }
            _ => {}
        }
    }
    history.lock().writers_left -= 1;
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
fn check_stored_texts(dump: &str, history: &Mutex<History>) -> Checked {
    for (text, is_deleted) in &history.lock().texts {
        match (*is_deleted, dump.contains(text.as_str())) {
            (true, true) => return Err(deletion::INVARIANT.violation(format!("a row still holds {text:?}"))),
            (false, false) => return Err(durability::INVARIANT.violation(format!("no row holds {text:?}"))),
            _ => {}
        }
    }
    Ok(())
}
