//! Two engines append to one log at the same time, and readers share each engine. Channels hide many wrong results of
//! the store by retrying, so this part calls the store directly. It then repeats that with several logs, for which the
//! engines close each other's journals.

use super::cassandra::read_log;
use super::cassandra_reader::undamaged;
use super::fixture::workspace;
use crate::harness::sim_database::{Condition, LATE_MAX, SimDatabase};
use crate::invariants::{availability, durability, read_your_writes, refusal_not_applied, views};
use crate::world::World;
use crate::world::machine::Hardware;
use crate::world::report::Checked;
use actors_channel::router::Router;
use actors_store::{Append, Appended, BatchId, LogId, Store, StoreError};
use cluster::host::Entropy;
use futures::future::{try_join_all, try_join4};
use parking_lot::Mutex;
use proto::id::ConversationId;
use proto::v1::{Event, Posted, event::Body};
use std::collections::BTreeMap;
use std::time::Duration;

/// Number of logs that share the engines' journals.
const JOURNALED_LOGS: u32 = 2;
/// Number of times that each engine tries to append.
const ATTEMPTS: u64 = 40;
/// Maximum delay between reading the head and appending, in which the other engine may append.
const APPEND_DELAY_MS_MAX: u64 = 60;
/// Maximum delay between a reader's calls.
const READ_GAP_MS_MAX: u64 = 30;

#[derive(Default)]
struct Outcomes {
    /// The key of each acknowledged append, by seq.
    applied: BTreeMap<u64, String>,
    /// The keys of the appends that were reported as not written.
    not_applied: Vec<String>,
    appenders_done: usize,
}

struct Rivals {
    world: World,
    rng: Entropy,
    log: LogId,
    outcomes: Mutex<Outcomes>,
}

pub(super) async fn run(world: &World) -> Checked {
    let database = SimDatabase::new(world, "database of rivals");
    let machine = world.machine("rivals", Hardware::default());
    let host = world.boot(machine);
    let one = database.engine(&host, machine);
    let other = database.engine(&host, machine);
    for numbers in [0..=0, 1..=JOURNALED_LOGS] {
        let all: Vec<_> = numbers.map(|number| Rivals::new(world, number)).collect();
        database.set_condition(Condition::Faulty);
        try_join_all(all.iter().map(|rivals| rivals.compete(&one, &other)).collect::<Vec<_>>()).await?;
        database.set_condition(Condition::Healthy);
        world.sleep(LATE_MAX).await;
        let store = database.engine(&host, machine);
        for rivals in &all {
            rivals.check_outcomes(&store).await?;
        }
        store
            .enable_journals()
            .await
            .map_err(|error| availability::failed("cannot enable journals", error))?;
    }
    Ok(())
}

impl Rivals {
    fn new(world: &World, number: u32) -> Self {
        let log = LogId::new(workspace(), ConversationId::parse(&format!("C{number}")).expect("a valid ID"));
        let rng = world.entropy(&format!("rivals/{number}"));
        Self { world: world.clone(), rng, log, outcomes: Mutex::default() }
    }

    async fn compete(&self, one: &dyn Store, other: &dyn Store) -> Checked {
        try_join4(self.append(one, other), self.append(other, one), self.read(one), self.read(other))
            .await
            .map(drop)
    }

    async fn sleep(&self, ms_max: u64) {
        self.world.sleep(Duration::from_millis(self.rng.below(ms_max))).await;
    }

    fn acked_tail(&self) -> u64 {
        self.outcomes.lock().applied.keys().next_back().copied().unwrap_or(0)
    }

    /// Returns the log's tail, which must cover every append that was acknowledged before the call.
    async fn tail(&self, store: &dyn Store) -> Checked<Option<u64>> {
        let acked = self.acked_tail();
        let Some(head) = undamaged(store.head(&self.log).await)? else { return Ok(None) };
        let tail = head.map_or(0, |(_, head)| head.tail);
        read_your_writes::INVARIANT
            .check(tail >= acked, || format!("the tail is {tail}, although seq {acked} was acknowledged"))?;
        Ok(Some(tail))
    }

    /// Appends through one engine, and reads the tail through the other, right after the previous result.
    async fn append(&self, store: &dyn Store, other: &dyn Store) -> Checked {
        for _ in 0..ATTEMPTS {
            let tail = self.tail(other).await?;
            self.sleep(APPEND_DELAY_MS_MAX).await;
            let Some(tail) = tail else { continue };
            let append = self.append_after(tail);
            let key = append.events[0].key.clone();
            let result = store.append(append).await;
            let mut outcomes = self.outcomes.lock();
            let counter = match result {
                Ok(Appended::Applied | Appended::Already) => {
                    let earlier = outcomes.applied.insert(tail + 1, key);
                    durability::INVARIANT
                        .check(earlier.is_none(), || format!("seq {} was acknowledged twice", tail + 1))?;
                    "cassandra.rivals.applied"
                }
                Err(StoreError::Unknown(_)) => "cassandra.rivals.unknown",
                result => {
                    undamaged(result)?;
                    outcomes.not_applied.push(key);
                    "cassandra.rivals.not_applied"
                }
            };
            self.world.count(counter, 1);
        }
        self.outcomes.lock().appenders_done += 1;
        Ok(())
    }

    fn append_after(&self, tail: u64) -> Append {
        let mut batch = BatchId([0; 16]);
        self.rng.fill(&mut batch.0);
        let seq = tail + 1;
        let key = format!("key-{}", self.rng.next_u64());
        let body = Some(Body::Posted(Posted::default()));
        let events = vec![Event { seq, us: seq, epoch: 1, key, body, ..Event::default() }];
        let log = self.log.clone();
        let slot = Router::slot(&self.log);
        Append { log, slot, bucket: 0, tail, epoch: 1, batch, followed: tail, events, views: Vec::new() }
    }

    /// Reads until both engines have stopped appending. The engine reports a missing row below a tail as damage.
    async fn read(&self, store: &dyn Store) -> Checked {
        while self.outcomes.lock().appenders_done < 2 {
            self.sleep(READ_GAP_MS_MAX).await;
            if self.rng.chance(3, 4) {
                undamaged(store.log(&self.log, self.acked_tail().saturating_sub(2), usize::MAX).await)?;
            } else if let Some(snapshot) = undamaged(store.activation_snapshot(&self.log).await)? {
                let tail = snapshot.head.map_or(0, |(_, head)| head.tail);
                let seqs: Vec<u64> = snapshot.keys.iter().map(|key| key.seq).collect();
                views::INVARIANT.check(seqs.iter().copied().eq(1..=tail), || {
                    format!("a snapshot at tail {tail} has the keys of the seqs {seqs:?}")
                })?;
                self.world.count("cassandra.snapshots_checked", 1);
            }
        }
        Ok(())
    }

    async fn check_outcomes(&self, store: &dyn Store) -> Checked {
        let events = undamaged(read_log(store, &self.log).await)?;
        let events =
            events.ok_or_else(|| availability::INVARIANT.violation("cannot read the log of the rivals"))?;
        let outcomes = self.outcomes.lock();
        for (seq, key) in &outcomes.applied {
            let is_stored = events.iter().any(|event| event.seq == *seq && event.key == *key);
            durability::INVARIANT.check(is_stored, || format!("{key} is not at seq {seq}"))?;
        }
        for Event { seq, key, .. } in &events {
            refusal_not_applied::INVARIANT.check(!outcomes.not_applied.contains(key), || {
                format!("{key} is at seq {seq}, although its append was reported as not written")
            })?;
        }
        Ok(())
    }
}
