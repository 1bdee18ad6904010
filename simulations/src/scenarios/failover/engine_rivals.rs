//! Two engines append to one log at the same time, and readers share each engine. Channels hide many wrong results of
//! the store by retrying, so this part calls the store directly.

use super::engine_load::read_log;
use super::engine_reader::undamaged;
use super::fixture::workspace;
use crate::invariants::{availability, durability, read_your_writes, refusal_not_applied, views};
use crate::world::World;
use crate::world::report::Checked;
use actors_channel::router::Router;
use actors_store::{Append, Appended, BatchId, LogId, Store, StoreError};
use cluster::host::Entropy;
use futures::future::try_join4;
use parking_lot::Mutex;
use proto::id::ConversationId;
use proto::v1::{Event, Posted, event::Body};
use std::collections::BTreeMap;
use std::time::Duration;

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
    /// The batch of each head that a read has returned, by tail.
    heads: BTreeMap<u64, Vec<u8>>,
    appenders_done: usize,
}

pub(super) struct Rivals {
    /// The prefix of its counts.
    name: &'static str,
    world: World,
    rng: Entropy,
    log: LogId,
    outcomes: Mutex<Outcomes>,
}

impl Rivals {
    pub(super) fn new(name: &'static str, world: &World, number: u32) -> Self {
        let log = LogId::new(workspace(), ConversationId::parse(&format!("C{number}")).expect("a valid ID"));
        let rng = world.entropy(&format!("rivals/{number}"));
        Self { name, world: world.clone(), rng, log, outcomes: Mutex::default() }
    }

    pub(super) async fn compete(&self, one: &dyn Store, other: &dyn Store) -> Checked {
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

    /// Returns the log's tail, which must cover every append that was acknowledged or read before the call.
    async fn tail(&self, store: &dyn Store) -> Checked<Option<u64>> {
        let acked = self.acked_tail();
        let read = self.outcomes.lock().heads.keys().next_back().copied().unwrap_or(0);
        let Some(head) = undamaged(store.head(&self.log).await)? else { return Ok(None) };
        let tail = head.as_ref().map_or(0, |(_, head)| head.tail);
        read_your_writes::INVARIANT
            .check(tail >= acked, || format!("the tail is {tail}, although seq {acked} was acknowledged"))?;
        durability::INVARIANT
            .check(tail >= read, || format!("the tail is {tail}, although a read returned {read}"))?;

        if let Some((_, head)) = head {
            let earlier = self.outcomes.lock().heads.insert(tail, head.batch.clone());
            durability::INVARIANT.check(earlier.is_none_or(|batch| batch == head.batch), || {
                format!("reads have returned two different appends that end at seq {tail}")
            })?;
        }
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
                    "applied"
                }
                Err(StoreError::Unknown(_)) => "unknown",
                result => {
                    undamaged(result)?;
                    outcomes.not_applied.push(key);
                    "not_applied"
                }
            };
            self.world.count(&format!("{}.rivals.{counter}", self.name), 1);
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
                self.world.count(&format!("{}.snapshots_checked", self.name), 1);
            }
        }
        Ok(())
    }

    pub(super) async fn check_outcomes(&self, store: &dyn Store) -> Checked {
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
