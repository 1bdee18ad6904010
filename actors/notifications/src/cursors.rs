//! The consumer's cursors and cached directories.
//!
//! Cursors move in memory, and are stored at intervals. After a failover, the next owner repeats the events since then,
//! which the queues recognise by their idempotency keys. Unused entries are freed.

mod slot_item;

use super::directory::Directory;
use super::{logs, run_all};
use actors_channel::channel::replay::NO_EVENTS;
use actors_channel::consumer::Batch;
use actors_channel::home::{self, Position};
use actors_channel::router::Router;
use actors_context::Context;
use actors_store::{BUCKET_ROWS, LogId, StoreError};
use cluster::cache::FastCache;
use cluster::ownership::slots::Slot;
use futures::FutureExt;
use futures::future::join_all;
use parking_lot::Mutex;
use proto::id::WorkspaceId;
use proto::refusal::Refusal;
use proto::ts::Micros;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Minimum interval between writes of a slot's cursors.
const SAVE_INTERVAL: Duration = Duration::from_secs(30);
/// All cursors that have moved are stored once in this many intervals, so that those of a workspace share appends.
const INTERVALS_PER_SAVE: u8 = 4;
/// A cursor is stored after the present interval if it has passed this many events. This bounds the repeats.
const UNSAVED_EVENTS_MAX: usize = 128;
/// Number of intervals for which an unused cursor stays in memory. It covers the consumer's next checkpoint.
const IDLE_INTERVALS_MAX: u8 = 20;
/// Time after which a directory's tail is read from the store instead of its owner's memory.
const OWNER_TIMEOUT: Duration = Duration::from_millis(250);
/// Maximum number of cursors in memory, and of directories. An evicted one is read from the store again.
const ENTRIES_MAX: usize = 100_000;
/// Number of a log's newest buckets in which its first recent event is looked for.
const BUCKETS_MAX: usize = 1000;

#[derive(Clone, Copy, Default)]
struct Cursor {
    seq: u64,
    /// The workspace's generation when the log was read.
    generation: u32,
    /// The seq that this node has stored last.
    saved: u64,
    unsaved_events: usize,
    idle_intervals: u8,
    /// Whether the conversation is a direct one, once that is known.
    is_direct: Option<bool>,
}

/// The cursors that are to be stored, by workspace and slot.
type Moved = BTreeMap<(WorkspaceId, Slot), Vec<(LogId, Position)>>;

struct State {
    cursors: BTreeMap<LogId, Cursor>,
    /// Each directory, and whether it was used in this interval.
    directories: FastCache<WorkspaceId, (Arc<Directory>, bool)>,
    is_saver_running: bool,
}

/// The consumer's state in memory. Cheap to clone.
#[derive(Clone)]
pub(super) struct Cursors {
    context: Context,
    state: Arc<Mutex<State>>,
}

impl Cursors {
    pub(super) fn new(context: &Context) -> Self {
        let cursors = BTreeMap::new();
        let directories = FastCache::new(ENTRIES_MAX);
        let state = Arc::new(Mutex::new(State { cursors, directories, is_saver_running: false }));
        let this = Self { context: context.clone(), state: state.clone() };
        context.router.on_home_change(move |workspace, standing| {
            let mut state = state.lock();
            state.directories.remove(workspace);
            for log in home::logs_in(&state.cursors, workspace) {
                if state.cursors[&log].generation != standing.generation() {
                    state.cursors.remove(&log);
                }
            }
        });
        this
    }

    /// Returns a log's cursor if it is in memory.
    pub(super) fn cached(&self, log: &LogId) -> Option<u64> {
        self.state.lock().cursors.get(log).map(|cursor| cursor.seq)
    }

    /// Returns whether a conversation is a direct one, if an earlier batch has shown that.
    pub(super) fn is_direct(&self, log: &LogId) -> Option<bool> {
        self.state.lock().cursors.get(log)?.is_direct
    }

    /// Reads a log's cursor. In a long log, it skips the buckets that ended before `floor_us`.
    pub(super) async fn read(&self, log: &LogId, tail: u64, floor_us: Micros) -> Result<u64, StoreError> {
        let stored = slot_item::read(&self.context, log).await?;
        let current = self.context.router.home_standing(&log.workspace).await?.generation();
        let stored = Position::decode(stored).seq_in(current, &*self.context.store, log).await?;
        if tail.saturating_sub(stored) <= BUCKET_ROWS {
            return Ok(stored);
        }
        let buckets = self.context.store.directory(log, BUCKETS_MAX).await?;
        let old = buckets.iter().filter(|(_, bucket)| bucket.first_us <= floor_us);
        Ok(old.map(|(_, bucket)| bucket.first_seq.saturating_sub(1)).fold(stored, u64::max))
    }

    /// Moves a cursor past a batch. It moves backwards only if the log does not reach it.
    pub(super) fn advance(&self, batch: &Batch, generation: u32, is_direct: Option<bool>) {
        let mut state = self.state.lock();
        if state.cursors.len() >= ENTRIES_MAX {
            state.cursors.pop_first();
        }
        let cursor = state.cursors.entry(batch.log.clone()).or_default();
        cursor.seq = if batch.has_gap { batch.end() } else { cursor.seq.max(batch.end()) };
        cursor.unsaved_events += batch.events.len();
        cursor.is_direct = is_direct.or(cursor.is_direct);
        cursor.generation = generation;
        cursor.idle_intervals = 0;
        self.start_saver(&mut state);
    }

    /// Asks the owner of a directory that is in use for its tail. For any other, reading the head is cheaper.
    async fn tail_at_owner(&self, workspace: WorkspaceId) -> Option<u64> {
        self.state.lock().directories.peek(&workspace)?;
        let log = logs::listeners(&workspace);
        let read = self.context.router.read(&log, NO_EVENTS, 1);
        let replay = self.context.host.timeout(OWNER_TIMEOUT, read).await.ok()?.ok()?;
        replay.stale_since.is_none().then_some(replay.tail)
    }

    /// Returns the current directories of these workspaces. That takes at most one read if none has changed.
    pub(super) async fn directories(
        &self,
        workspaces: BTreeSet<WorkspaceId>,
    ) -> Result<BTreeMap<WorkspaceId, Arc<Directory>>, StoreError> {
        let asked: Vec<_> =
            workspaces.iter().map(|workspace| self.tail_at_owner(workspace.clone())).collect();
        let tails = join_all(asked).await;
        let unknown: Vec<LogId> = workspaces
            .iter()
            .zip(&tails)
            .filter(|(_, tail)| tail.is_none())
            .map(|(id, _)| logs::listeners(id))
            .collect();
        let heads = if unknown.is_empty() { Vec::new() } else { self.context.store.heads(unknown).await? };
        let mut heads = heads.into_iter();

        let mut directories = BTreeMap::new();
        for (workspace, tail) in workspaces.into_iter().zip(tails) {
            let tail = tail.unwrap_or_else(|| heads.next().flatten().map_or(0, |head| head.tail));
            let cached =
                self.state.lock().directories.get(&workspace).map(|(directory, _)| directory.clone());
            let directory = match cached {
                _ if tail == 0 => Arc::default(),
                Some(directory) if directory.tail == tail => directory,
                _ => Arc::new(Directory::read(&self.context, &workspace, tail).await?),
            };
            self.cache(&workspace, &directory);
            directories.insert(workspace, directory);
        }
        Ok(directories)
    }

    fn cache(&self, workspace: &WorkspaceId, directory: &Arc<Directory>) {
        let mut state = self.state.lock();
        state.directories.insert(workspace.clone(), (directory.clone(), true));
        self.start_saver(&mut state);
    }

    fn start_saver(&self, state: &mut State) {
        if !std::mem::replace(&mut state.is_saver_running, true) {
            self.context.host.spawn("notification cursors", self.clone().save_until_idle());
        }
    }

    async fn save_until_idle(self) {
        for interval in (1..=INTERVALS_PER_SAVE).cycle() {
            self.context.host.sleep(SAVE_INTERVAL).await;
            let Some(moved) = self.end_interval(interval == INTERVALS_PER_SAVE) else { return };
            let mut saves = Vec::new();
            for ((workspace, slot), cursors) in moved {
                saves.push(self.save(workspace, slot, cursors).boxed());
            }
            if let Err(refusal) = run_all(saves).await {
                tracing::debug!(%refusal, "failed to store a notification cursor; retrying");
            }
        }
    }

    /// Frees the unused entries, and returns the cursors to store. Returns `None` if nothing is left.
    fn end_interval(&self, saves_all: bool) -> Option<Moved> {
        let mut state = self.state.lock();
        // With many cursors, the stored ones make room, so that no other one is evicted.
        let idle_max = if state.cursors.len() < ENTRIES_MAX / 2 { IDLE_INTERVALS_MAX } else { 0 };
        state.cursors.retain(|log, cursor| {
            cursor.idle_intervals = cursor.idle_intervals.saturating_add(1);
            cursor.seq != cursor.saved
                || (cursor.idle_intervals <= idle_max && self.context.router.is_local(Router::slot(log)))
        });
        state.directories.retain(|_, (_, is_used)| std::mem::take(is_used));
        state.is_saver_running = !state.cursors.is_empty() || !state.directories.is_empty();
        let mut moved = Moved::new();
        for (log, cursor) in state.cursors.iter().filter(|(_, cursor)| cursor.seq != cursor.saved) {
            if saves_all || idle_max == 0 || cursor.unsaved_events >= UNSAVED_EVENTS_MAX {
                let of_slot = moved.entry((log.workspace.clone(), Router::slot(log))).or_default();
                of_slot.push((log.clone(), Position::new(cursor.generation, cursor.seq)));
            }
        }
        state.is_saver_running.then_some(moved)
    }

    async fn save(
        &self,
        workspace: WorkspaceId,
        slot: Slot,
        mut moved: Vec<(LogId, Position)>,
    ) -> Result<(), Refusal> {
        let generation = self.context.router.home_standing(&workspace).await?.generation();
        for (log, _) in moved.extract_if(.., |(_, position)| position.generation != generation) {
            self.state.lock().cursors.remove(&log);
        }
        if !moved.is_empty() {
            slot_item::write(&self.context, &workspace, slot, &moved).await?;
        }
        for (log, position) in moved {
            if let Some(cursor) = self.state.lock().cursors.get_mut(&log) {
                cursor.saved = position.seq;
                cursor.unsaved_events = 0;
            }
        }
        Ok(())
    }
}
