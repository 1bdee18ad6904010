//! Ships each log's appends in order: from memory while the standby keeps up, and otherwise from the outbox.
//!
//! A log with unconfirmed appends has a task, which works in rounds. Each round takes all that was requested before it.

use crate::follower::Shipment;
use crate::position::Position;
use crate::{HomeRecord, Replication, Result, Stage};
use actors_store::{Append, LogId, READ_ROWS_MAX, StoreError, replica};
use cluster::backoff::Backoff;
use cluster::node::RegionId;
use parking_lot::Mutex;
use proto::id::WorkspaceId;
use proto::ts::Micros;
use std::collections::BTreeMap;
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, oneshot};

/// Maximum number of logs with a task. The sweep finds the others.
const LOGS_MAX: usize = 65_536;
/// Maximum size of all appends that wait in memory.
const MEMORY_BYTES_MAX: usize = 64 * 1024 * 1024;
/// A shipment ends at this number of appends, or at this size in bytes.
const SHIPMENT_APPENDS: usize = 256;
const SHIPMENT_BYTES: usize = 1024 * 1024;
/// Maximum number of logs that are shipped from the outbox at a time.
const REPLAYS_MAX: usize = 128;
/// A task ends after this time without work.
const IDLE_TIME: Duration = Duration::from_secs(3);
/// The first and the longest pause after a failed round.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(2));
/// A caller waits at most this long for a confirmation.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(3);
/// After this lag, the standby needs a comparison of all logs: the feed that the sweep reads ends after seven days.
const OUTAGE_US_MAX: Micros = 3 * 24 * 3_600_000_000;
/// Minimum time between two warnings.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

/// How a round ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The standby had everything while it followed this generation.
    Confirmed(u32),
    /// The standby's log has diverged, or the outbox lacks an append.
    NeedsCopy,
    /// The record no longer asks this region to ship.
    NotShipped,
}

/// The reason for a round.
pub(crate) enum Cause<'a> {
    /// This append is in the log.
    Appended(&'a Append),
    /// The log may have unconfirmed appends from this time on.
    Unconfirmed(Micros),
    /// A caller wants to know that the standby has the present head.
    Asked,
}

pub(crate) struct Shipper {
    pub(crate) state: Mutex<State>,
    memory: Arc<Semaphore>,
    replays: Semaphore,
}

#[derive(Default)]
pub(crate) struct State {
    pub(crate) logs: BTreeMap<LogId, Progress>,
    /// The outbox rows to remove: those up to each seq.
    pub(crate) droppable: BTreeMap<LogId, u64>,
    /// The time of each workspace's oldest unconfirmed append, as last measured.
    pub(crate) behind_since: BTreeMap<WorkspaceId, Micros>,
    /// Number of requests that [`LOGS_MAX`] has refused.
    pub(crate) overflows: u64,
    quiet_until: Duration,
}

pub(crate) struct Progress {
    pub(crate) workspace: WorkspaceId,
    /// The record of the latest request.
    pub(crate) record: Arc<HomeRecord>,
    pub(crate) confirmed: Option<Position>,
    pub(crate) is_failing: bool,
    /// The time of the running round's oldest unconfirmed append.
    running_since: Option<Micros>,
    next: Round,
    wake: Arc<Notify>,
}

#[derive(Default)]
struct Round {
    /// Consecutive appends of one generation, encoded, with the tail before them and the position after them.
    appends: Vec<Vec<u8>>,
    span: Option<(u64, Position)>,
    bytes: usize,
    memory: Vec<OwnedSemaphorePermit>,
    /// Whether the log may have other appends to ship.
    reads_head: bool,
    since: Option<Micros>,
    waiters: Vec<oneshot::Sender<Result<Outcome>>>,
}

fn earliest(one: Option<Micros>, other: Option<Micros>) -> Option<Micros> {
    one.into_iter().chain(other).min()
}

/// Returns when an append was written, unless its events are imported ones.
pub(crate) fn written_us(append: &Append) -> Option<Micros> {
    append.events.first().filter(|event| !event.past).map(|event| event.us)
}

impl Progress {
    /// Returns the time of the oldest unconfirmed append.
    pub(crate) fn since(&self) -> Option<Micros> {
        earliest(self.running_since, self.next.since)
    }
}

impl Round {
    /// Keeps an append in memory, if it continues the others and there is room.
    fn push(&mut self, append: &Append, bytes: Vec<u8>, memory: &Arc<Semaphore>) -> bool {
        let end = Position::after(append);
        let continues =
            self.span.is_none_or(|(_, last)| (last.tail, last.generation) == (append.tail, end.generation));
        if !continues || self.appends.len() >= SHIPMENT_APPENDS || self.bytes >= SHIPMENT_BYTES {
            return false;
        }
        let Ok(permit) = memory.clone().try_acquire_many_owned(bytes.len() as u32) else { return false };
        self.span = Some((self.span.map_or(append.tail, |(start, _)| start), end));
        self.bytes += bytes.len();
        self.memory.push(permit);
        self.appends.push(bytes);
        true
    }

    fn is_empty(&self) -> bool {
        self.span.is_none() && !self.reads_head
    }
}

impl Shipper {
    pub(crate) fn new() -> Self {
        let memory = Arc::new(Semaphore::new(MEMORY_BYTES_MAX));
        Self { state: Mutex::default(), memory, replays: Semaphore::new(REPLAYS_MAX) }
    }

    /// Changes the progress of a log whose task is the caller.
    fn with<T>(&self, log: &LogId, change: impl FnOnce(&mut Progress) -> T) -> T {
        change(self.state.lock().logs.get_mut(log).expect("only a log's task removes its progress"))
    }
}

impl Replication {
    /// Requests a round. The caller need not wait for its outcome.
    pub(crate) fn ship(
        &self,
        log: &LogId,
        record: &Arc<HomeRecord>,
        cause: Cause<'_>,
    ) -> oneshot::Receiver<Result<Outcome>> {
        let (append, since) = match cause {
            Cause::Appended(append) => {
                (Some((append, replica::encode_append(append))), Some(self.0.host.now_us()))
            }
            Cause::Unconfirmed(since) => (None, Some(since)),
            Cause::Asked => (None, None),
        };
        let (waiter, outcome) = oneshot::channel();

        let mut state = self.0.shipper.state.lock();
        let is_new = !state.logs.contains_key(log);
        if is_new && state.logs.len() >= LOGS_MAX {
            state.overflows += 1;
            return outcome;
        }
        let progress = state.logs.entry(log.clone()).or_insert_with(|| Progress {
            workspace: crate::workspace_of(log).expect("a log with a record has a workspace"),
            record: record.clone(),
            confirmed: None,
            is_failing: false,
            running_since: None,
            next: Round::default(),
            wake: Arc::default(),
        });

        progress.record = record.clone();
        let next = &mut progress.next;
        let is_kept = append.is_some_and(|(append, bytes)| next.push(append, bytes, &self.0.shipper.memory));
        next.reads_head |= !is_kept;
        next.since = earliest(next.since, since);
        next.waiters.retain(|waiter| !waiter.is_closed());
        next.waiters.push(waiter);
        progress.wake.notify_one();
        drop(state);

        if is_new {
            self.0.host.spawn_critical("replication of a log", self.clone().run_rounds(log.clone()));
        }
        outcome
    }

    /// Ships a log, and waits until the standby confirms it at the record's generation.
    pub(crate) async fn confirm(
        &self,
        log: &LogId,
        record: &Arc<HomeRecord>,
        cause: Cause<'_>,
    ) -> Result<()> {
        let why = match self.0.host.timeout(CONFIRMATION_TIMEOUT, self.ship(log, record, cause)).await {
            Ok(Ok(Ok(Outcome::Confirmed(generation)))) if generation == record.generation => return Ok(()),
            Ok(Ok(Ok(_))) => "the workspace's home or standby is changing".to_owned(),
            Ok(Ok(Err(error))) => crate::reason(error),
            Ok(Err(_)) => "too many logs are waiting for it".to_owned(),
            Err(_) => "it did not respond in time".to_owned(),
        };
        Err(StoreError::Unavailable(format!("the standby region has not confirmed {log:?}: {why}")))
    }

    async fn run_rounds(self, log: LogId) {
        let shipper = &self.0.shipper;
        let mut backoff = BACKOFF;
        let (workspace, wake) =
            shipper.with(&log, |progress| (progress.workspace.clone(), progress.wake.clone()));

        loop {
            let mut round = shipper.with(&log, |progress| {
                progress.running_since = progress.next.since;
                take(&mut progress.next)
            });
            if round.is_empty() {
                let is_idle = self.0.host.timeout(IDLE_TIME, wake.notified()).await.is_err();
                // `ship` may have requested a round since the timeout, so this is checked under its lock.
                let mut state = shipper.state.lock();
                if is_idle && state.logs[&log].next.is_empty() {
                    state.logs.remove(&log);
                    return;
                }
                continue;
            }

            let waiters = take(&mut round.waiters);
            let confirmed = shipper.with(&log, |progress| progress.confirmed);
            let outcome = self.run_round(&workspace, &log, round).await;
            let is_done = self.end_round(&workspace, &log, &outcome);
            waiters.into_iter().for_each(|waiter| _ = waiter.send(outcome.clone()));

            if is_done || shipper.with(&log, |progress| progress.confirmed) != confirmed {
                backoff = BACKOFF;
            }
            if !is_done {
                self.0.host.sleep(backoff.next_delay()).await;
            }
        }
    }

    /// Returns whether the round has done its work. If not, the next one takes it over.
    fn end_round(&self, workspace: &WorkspaceId, log: &LogId, outcome: &Result<Outcome>) -> bool {
        let is_done = matches!(outcome, Ok(Outcome::Confirmed(_) | Outcome::NotShipped));
        let since = self.0.shipper.with(log, |progress| {
            let since = progress.running_since.take();
            progress.is_failing = outcome.is_err();
            if !is_done {
                progress.next.reads_head |= since.is_some();
                progress.next.since = earliest(progress.next.since, since);
            }
            since
        });
        let mut state = self.0.shipper.state.lock();
        let now = self.0.host.monotonic();
        if is_done && state.behind_since.get(workspace) == since.as_ref() {
            state.behind_since.remove(workspace);
        }
        if let Err(error) = outcome
            && now >= state.quiet_until
        {
            state.quiet_until = now + WARNING_INTERVAL;
            tracing::warn!(?log, %error, "failed to ship a log to its standby; its appends stay in the outbox");
        }
        is_done
    }

    #[cluster::boxed]
    async fn run_round(&self, workspace: &WorkspaceId, log: &LogId, round: Round) -> Result<Outcome> {
        let Some(record) = self.record(workspace).await? else { return Ok(Outcome::NotShipped) };
        let Some(standby) = self.ships_to(&record) else { return Ok(Outcome::NotShipped) };
        let is_old = round.since.is_some_and(|since| since + OUTAGE_US_MAX < self.0.host.now_us());
        let outcome = self.catch_up(standby, &record, log, round).await;
        if record.is_ready() && outcome.as_ref().map_or(is_old, |outcome| *outcome == Outcome::NeedsCopy) {
            tracing::warn!(?log, %standby, "the standby is not ready until the workspace's logs have been compared");
            let unready = HomeRecord { stage: Stage::Following, ..(*record).clone() };
            self.replace(vec![(workspace.clone(), Some((*record).clone()), unready)]).await?;
        }
        outcome
    }

    async fn catch_up(
        &self,
        to: &RegionId,
        record: &HomeRecord,
        log: &LogId,
        round: Round,
    ) -> Result<Outcome> {
        let shipper = &self.0.shipper;
        let generation = record.generation;
        // What this node remembers of another generation may have been orphaned since.
        let span = round.span.filter(|(_, end)| end.generation == generation);
        let goal = match span {
            Some((_, end)) if !round.reads_head => end,
            _ => self.position(log).await?,
        };

        let mut previous = None;
        let mut appends = Vec::new();
        let mut end = goal;
        if let Some((start, last)) = span {
            previous = match shipper.with(log, |progress| progress.confirmed) {
                Some(known) if (known.tail, known.generation) == (start, generation) => Some(known),
                _ => self.position_at(log, start).await?,
            };
            appends = round.appends;
            end = last;
        }

        let mut replayed_from = None;
        let mut turn = None;
        loop {
            metrics::counter!("waggle_replication_appends_total").increment(appends.len() as u64);
            let theirs = self
                .send(to, Shipment { log: log.into(), generation, previous, appends, pruning: None })
                .await?;
            if replayed_from == Some(theirs)
                || (theirs != end
                    && !self.is_prefix(log, theirs, record, self.has_settled_past(record)).await?)
            {
                return Ok(Outcome::NeedsCopy);
            }

            shipper.with(log, |progress| progress.confirmed = Some(theirs));
            shipper.state.lock().droppable.insert(log.clone(), theirs.tail);
            if theirs.tail >= goal.tail {
                return Ok(Outcome::Confirmed(generation));
            }

            if turn.is_none() {
                turn = Some(shipper.replays.acquire().await);
            }
            // Without rows, the next shipment only asks again: another node may have shipped and dropped them.
            let stored = self.outbox_from(log, theirs.tail).await?;
            let since = stored.first().and_then(written_us);
            shipper.with(log, |progress| progress.running_since = earliest(progress.running_since, since));
            previous = Some(theirs);
            replayed_from = Some(theirs);
            end = stored.last().map_or(theirs, Position::after);
            appends = stored.iter().map(replica::encode_append).collect();
        }
    }

    /// Returns a page of the outbox that continues a tail without a gap.
    pub(crate) async fn outbox_from(&self, log: &LogId, mut tail: u64) -> Result<Vec<Append>> {
        let stored = replica::outbox(&*self.0.store, log, tail, SHIPMENT_APPENDS).await?;
        let continues =
            |append: &Append| std::mem::replace(&mut tail, Position::after(append).tail) == append.tail;
        Ok(stored.into_iter().take_while(continues).collect())
    }

    /// Removes the confirmed outbox rows. After a failure, the sweep finds them again.
    pub(crate) async fn drop_confirmed(self) -> Result<()> {
        let droppable: Vec<_> = take(&mut self.0.shipper.state.lock().droppable).into_iter().collect();
        if cluster::planted!(OutboxKept) {
            return Ok(());
        }
        for logs in droppable.chunks(READ_ROWS_MAX) {
            replica::drop_outbox(&*self.0.store, logs.to_vec()).await?;
        }
        Ok(())
    }
}
