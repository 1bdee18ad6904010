//! Finds the changes that a consumer was not told of, by reading the store's feed of changed logs from each slot's
//! cursor. A slot without a usable cursor is swept. A cursor moves only after the sink has all events before it.

use super::changes::is_consumed;
use super::slot_cursor::SlotCursor;
use super::unused_slots::UnusedSlots;
use super::{BACKOFF_MAX, Consumer, ConsumerError, sweep};
use actors_store::indexes::ChangeKey;
use actors_store::{LogId, READ_ROWS_MAX, StoreError};
use cluster::jobs::{JobError, Next, Work};
use cluster::ownership::slots::Slot;
use proto::id::{ChannelId, WorkspaceId};
use proto::v1::Head;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Interval between checkpoints, which check the slots that have had events. It bounds the work after a takeover.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(300);
/// Every checkpoint whose number is a multiple of this checks all slots.
const ALL_SLOTS_EVERY: u32 = 12;
/// Minimum pause between checks.
const PAUSE_MIN: Duration = Duration::from_secs(1);
/// A check of fewer logs and workspaces leaves its appends to the next checkpoint. It is cheap to repeat.
const RECORDED_ITEMS_MIN: usize = 32;

/// Checks at the start, on request and periodically, for the lifetime of the node.
pub(super) fn start(consumer: &Consumer) {
    let host = consumer.0.router.host();
    let checkpoint_at = host.monotonic() + CHECKPOINT_INTERVAL;
    let checks = Checks {
        consumer: consumer.clone(),
        checkpoint_at,
        checkpoints: 0,
        current: None,
        sweep: None,
        unused: UnusedSlots::default(),
    };
    consumer.job("sweep").backoff(PAUSE_MIN, BACKOFF_MAX).spawn(host, checks);
}

struct Checks {
    consumer: Consumer,
    checkpoint_at: Duration,
    checkpoints: u32,
    /// The check that has failed, and continues where it stopped.
    current: Option<Check>,
    /// The check that is sweeping. Other checks run between its pages, and leave out the slots without a cursor.
    sweep: Option<Check>,
    unused: UnusedSlots,
}

impl Work for Checks {
    async fn wait_for_work(&mut self) {
        if self.sweep.is_some() {
            return;
        }
        let host = self.consumer.0.router.host();
        let wait = self.checkpoint_at.saturating_sub(host.monotonic());
        let _ = host.timeout(wait, self.consumer.backlog().wait_for_check_request()).await;
        self.consumer.0.router.changes().wait_for_expected_takeover().await;
    }

    async fn run(&mut self) -> Result<Next, JobError> {
        let consumer = self.consumer.clone();
        let started = self.consumer.0.router.host().monotonic();
        if self.current.is_none() {
            self.current = self.next_check(started);
        }
        if let Err(error) = self.advance(&consumer).await {
            consumer.0.error.send_replace(Some(error.clone()));
            // The sink may have lost its cursors.
            consumer.backlog().request_check([]);
            return Err(error.into());
        }
        if consumer.backlog().size_and_lag().0 == 0 {
            consumer.0.error.send_replace(None);
        }
        if self.sweep.is_some() {
            return Ok(Next::AsScheduled);
        }
        consumer.backlog().end_check();
        let took = consumer.0.router.host().monotonic().saturating_sub(started);
        Ok(Next::After(took.clamp(PAUSE_MIN, BACKOFF_MAX)))
    }
}

impl Checks {
    /// Runs the current check, and one page of the sweep.
    #[cluster::boxed]
    async fn advance(&mut self, consumer: &Consumer) -> Result<(), ConsumerError> {
        if let Some(check) = &mut self.current {
            if check.unplanned.is_some() {
                check.plan(consumer, &mut self.unused).await?;
            }
            check.compare_feed(consumer).await?;
            if let Some(sweep) = &mut self.sweep {
                sweep.has_postponed |= check.is_requested;
                check.slots.retain(|slot, _| !check.to_sweep.contains(slot));
                check.to_sweep.clear();
            }

            if check.to_sweep.is_empty() {
                // Cursors that cannot be stored must not delay the next check.
                let finished = check.finish(consumer).await;
                if finished.is_err() {
                    consumer.backlog().touch(check.slots.keys().copied());
                }
                self.current = None;
                finished?;
            } else {
                metrics::counter!("waggle_consumer_swept_slots_total", "consumer" => consumer.0.purpose)
                    .increment(check.to_sweep.len() as u64);
                self.sweep = self.current.take();
            }
        }

        let Some(sweep) = &mut self.sweep else { return Ok(()) };
        sweep.sweep_page(consumer).await?;
        if sweep.to_sweep.is_empty() {
            sweep.finish(consumer).await?;
            if sweep.has_postponed {
                consumer.backlog().request_sweep();
            }
            self.sweep = None;
        }
        Ok(())
    }

    fn next_check(&mut self, now: Duration) -> Option<Check> {
        let backlog = self.consumer.backlog();
        let is_checkpoint = now >= self.checkpoint_at;
        let mut slots = BTreeSet::new();
        if is_checkpoint {
            self.checkpoint_at = now + CHECKPOINT_INTERVAL;
            self.checkpoints += 1;
            if self.checkpoints == ALL_SLOTS_EVERY {
                self.checkpoints = 0;
                backlog.request_sweep();
            }
            slots = backlog.take_touched();
            // Other members of the group receive the events of this node's slots.
            if self.consumer.0.broker.get().is_some() {
                slots.extend(Slot::all());
            }
        }

        let requested = backlog.begin_check();
        let is_requested = requested.is_some();
        if !is_requested && slots.is_empty() {
            return None;
        }

        backlog.retry_damaged();
        slots.extend(requested.into_iter().flatten());
        Some(Check {
            unplanned: Some(slots),
            is_requested,
            is_checkpoint,
            may_sweep: self.sweep.is_none(),
            ..Check::default()
        })
    }
}

/// The progress of a check in one slot.
struct Progress {
    /// The number that the sink holds.
    stored: u64,
    /// The stored cursor, as computed again from the rows so far. `None` if it is not usable.
    again: Option<SlotCursor>,
    next: SlotCursor,
    is_changed: bool,
}

#[derive(Default)]
struct Check {
    /// The slots to check, until their cursors have been read.
    unplanned: Option<BTreeSet<Slot>>,
    is_requested: bool,
    is_checkpoint: bool,
    may_sweep: bool,
    /// Whether another check has left out slots because this one was sweeping.
    has_postponed: bool,
    slots: BTreeMap<Slot, Progress>,
    /// The first minute to read of each slot. It is empty once the feed has been read.
    from: BTreeMap<Slot, u64>,
    after: Option<(ChangeKey, LogId)>,
    /// The logs that were read from the feed and not yet compared.
    listed: BTreeMap<Slot, BTreeMap<LogId, Option<Head>>>,
    to_sweep: BTreeSet<Slot>,
    swept_to: Option<WorkspaceId>,
    /// The number of logs and workspaces that were compared.
    items: usize,
}

impl Check {
    async fn compare_feed(&mut self, consumer: &Consumer) -> Result<(), ConsumerError> {
        self.compare_listed(consumer).await?;
        while !self.from.is_empty() {
            self.read_feed(consumer).await?;
            self.compare_listed(consumer).await?;
        }
        Ok(())
    }

    /// Sweeps a page of workspaces, and gives up the slots that have moved to another node.
    async fn sweep_page(&mut self, consumer: &Consumer) -> Result<(), ConsumerError> {
        if !self.to_sweep.is_empty() {
            let (items, has_more) = sweep::next_page(consumer, &self.to_sweep, &mut self.swept_to).await?;
            self.items += items;
            self.slots.retain(|slot, _| !has_more || consumer.follows(*slot));
            self.to_sweep
                .retain(|slot| has_more && (self.slots.contains_key(slot) || consumer.follows(*slot)));
        }
        Ok(())
    }

    /// Chooses the slots: the requested ones, and all that have no usable cursor.
    async fn plan(&mut self, consumer: &Consumer, unused: &mut UnusedSlots) -> Result<(), ConsumerError> {
        let shared = &*consumer.0;
        let followed: BTreeSet<Slot> = Slot::all().filter(|slot| consumer.follows(*slot)).collect();
        if followed.is_empty() {
            self.unplanned = None;
            return Ok(());
        }

        let candidates = UnusedSlots::candidates(&shared.router);
        if let Some(newest) = shared.store.newest_changes(&followed).await? {
            unused.record(candidates, |slot| followed.contains(slot) && !newest.contains_key(slot));
            let cursors = shared.sink.slot_cursors(newest.keys().copied().collect()).await?;

            let mut slots = BTreeMap::new();
            let mut marks = Vec::new();
            for ((slot, minute), mut stored) in newest.into_iter().zip(cursors) {
                let resumed = SlotCursor::resume(stored, minute);
                let again = resumed.or_else(|| unused.start(&shared.router, slot, minute));
                if again.is_none() && !self.may_sweep {
                    continue;
                }
                if stored == 0 && !shared.sink.appends_slot_cursors() {
                    stored = SlotCursor::sweep_mark(shared.router.host().entropy().next_u64());
                    marks.push((slot, 0, stored));
                }
                if resumed.is_none() || self.unplanned.as_ref().is_some_and(|wanted| wanted.contains(&slot)) {
                    let next = SlotCursor::at(minute);
                    slots.insert(slot, Progress { stored, again, next, is_changed: resumed.is_none() });
                }
            }

            if !marks.is_empty() {
                shared.sink.move_slot_cursors(marks).await?;
            }
            for (slot, progress) in &slots {
                self.from.insert(*slot, progress.again.unwrap_or(progress.next).first_minute());
                if progress.again.is_none() {
                    self.to_sweep.insert(*slot);
                }
            }
            self.slots = slots;
        } else if self.is_requested {
            self.to_sweep = followed;
        }

        self.unplanned = None;
        Ok(())
    }

    /// Reads a page of the feed, and the heads of its logs.
    async fn read_feed(&mut self, consumer: &Consumer) -> Result<(), ConsumerError> {
        let page = match consumer.0.store.changed_logs(&self.from, self.after.clone(), READ_ROWS_MAX).await {
            Err(error @ StoreError::Damaged(_)) => {
                tracing::error!(%error, "cannot read the changed logs; comparing all conversations instead");
                self.to_sweep = std::mem::take(&mut self.from).into_keys().collect();
                self.slots.clear();
                return Ok(());
            }
            page => page?,
        };

        let matters = |log: &LogId| is_consumed(log) || matches!(log.channel, ChannelId::Workspace(_));
        let logs: BTreeSet<LogId> = page.rows.iter().map(|(_, log)| log.clone()).filter(matters).collect();
        let mut logs = Vec::from_iter(logs);
        // These logs are not in the slot's sum, so it differs once their workspace has arrived.
        let left_out = consumer.left_out(&logs).await?;
        logs.retain(|log| !left_out.contains(&log.workspace));
        let heads = sweep::heads(consumer, logs).await?;

        self.after = if page.more { page.rows.last().cloned() } else { None };
        if self.after.is_none() {
            self.from.clear();
        }

        for ((slot, minute), log) in page.rows {
            let (Some(progress), Some(head)) = (self.slots.get_mut(&slot), heads.get(&log)) else { continue };
            let tail = head.as_ref().map_or(0, |head| head.tail);
            progress.is_changed |= head.is_none();
            progress.next.add(minute, tail);
            if let Some(again) = &mut progress.again {
                again.add(minute, tail);
                self.listed.entry(slot).or_default().insert(log, head.clone());
            }
        }
        Ok(())
    }

    /// Compares the listed logs with the sink's cursors, unless their slot is unchanged.
    async fn compare_listed(&mut self, consumer: &Consumer) -> Result<(), ConsumerError> {
        let unfinished = self.after.as_ref().map(|((slot, _), _)| *slot);
        let held =
            unfinished.filter(|slot| self.listed.get(slot).is_some_and(|logs| logs.len() < READ_ROWS_MAX));
        let mut changed = BTreeMap::new();
        for (slot, logs) in &self.listed {
            if Some(*slot) == held {
                continue;
            }
            let Some(progress) = self.slots.get_mut(slot) else { continue };
            progress.is_changed |=
                Some(*slot) == unfinished || progress.again.map(SlotCursor::encode) != Some(progress.stored);
            if progress.is_changed {
                changed.extend(logs.clone());
            }
        }
        self.items += changed.len();
        let workspaces =
            changed.keys().filter(|log| !is_consumed(log)).map(|log| log.workspace.clone()).collect();
        sweep::complete_restarts(consumer, workspaces).await?;
        changed.retain(|log, _| is_consumed(log));
        sweep::compare(consumer, changed).await?;
        self.listed.retain(|slot, _| Some(*slot) == held);
        Ok(())
    }

    /// Waits until the sink has the events that were found, and moves the cursors.
    async fn finish(&self, consumer: &Consumer) -> Result<(), ConsumerError> {
        consumer.backlog().wait_for_required().await;
        let sink = &consumer.0.sink;
        let damaged = consumer.backlog().damaged_slots();
        let mut moves = Vec::new();
        for (slot, Progress { stored, again, next, is_changed }) in &self.slots {
            let is_due = *is_changed || again.is_some_and(|again| again.is_long_before(*next));
            if is_due && *stored != next.encode() && !damaged.contains(slot) {
                moves.push((*slot, *stored, next.encode()));
            }
        }
        if moves.is_empty() {
            return Ok(());
        }
        if sink.appends_slot_cursors() {
            if !self.is_checkpoint && self.items < RECORDED_ITEMS_MIN {
                consumer.backlog().touch(moves.iter().map(|(slot, ..)| *slot));
                return Ok(());
            }
            // These appends may be the first in their own slot, which the next checkpoint then gives a cursor.
            consumer.backlog().touch([moves[0].0]);
        }
        sink.move_slot_cursors(moves).await
    }
}
