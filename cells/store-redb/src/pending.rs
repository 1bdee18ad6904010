//! Appends that are durable in the write-ahead log, but not yet applied to the database.
//!
//! Each commit copies every page that it changes, so many posts to a channel cost little more than one if they are
//! applied together. An append is *deferred* if it only adds new messages to the end of its log, or writes read marks
//! and inbox references, which readers mostly get from the log's owner. It is applied by the next checkpoint, or
//! earlier if a read or another write needs its rows. The log's size limits these appends.

mod apply;

use crate::append::{self, newest_minute};
use crate::engine::{EngineError, Result};
use crate::tables::{ReadTable, Tables, WriteTable, defs, read_table};
use actors_store::fence::{self, BucketAction};
use actors_store::keys::Key;
use actors_store::row_keys::kind_of;
use actors_store::view_rows::{View, for_each_row};
use actors_store::{Append, INLINE_BODY_MAX, LogId, ViewWrite};
use cluster::FastMap;
use cluster::ownership::slots::Slot;
use prost::Message;
use proto::v1::{Head, ItemKind};
use redb::{Database, ReadableDatabase, ReadableTable};
use std::cell::OnceCell;
use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};

/// Beyond this size, a log's appends are applied at once. That bounds the time for which a read waits for them.
const LOG_BYTES_MAX: usize = 256 * 1024;

/// The only kind of item that a deferred append writes.
const DEFERRED_ITEMS: ItemKind = ItemKind::Thread;

/// The logs whose deferred appends an operation needs in the database.
#[derive(Debug, Clone)]
pub enum Needs {
    /// None: it reads only rows that deferred appends do not write.
    Nothing,
    /// These logs.
    Logs(Vec<LogId>),
    /// All logs.
    All,
}

impl Needs {
    /// Returns what a read of a log's items of this kind needs.
    pub fn for_items(log: &LogId, kind: ItemKind) -> Self {
        if kind == DEFERRED_ITEMS { Self::Logs(vec![log.clone()]) } else { Self::Nothing }
    }
}

/// One log's deferred appends. They are all in its newest bucket.
#[derive(Debug, Clone, Default)]
pub struct PendingLog {
    bucket: u32,
    /// The head after the last of them.
    head: Head,
    /// The `active` rows that they need.
    active: Vec<(Slot, u64)>,
    /// The appends, encoded as in the write-ahead log.
    encoded: Vec<u8>,
    /// Each append's last seq and encoded size.
    sizes: Vec<(u64, usize)>,
}

/// The deferred appends of one database. An append leaves only after the database has committed it.
#[derive(Debug, Default)]
pub struct Pending {
    logs: FastMap<LogId, PendingLog>,
    /// A cache of each slot's newest minute in the `active` table.
    minutes: HashMap<Slot, Option<u64>>,
}

/// The tables that decide whether an append can be deferred.
pub struct CheckedTables<'a, T> {
    head: &'a T,
    log: &'a T,
    message: &'a T,
    active: &'a T,
    mark: &'a T,
    item: &'a T,
}

/// The same tables in a snapshot. It is opened only on demand, because a post after deferred ones needs none of them.
#[derive(Default)]
pub struct LazySnapshot(OnceCell<[ReadTable; 6]>);

impl LazySnapshot {
    /// Returns the tables as they were at the first call.
    pub fn checked(&self, database: &Database) -> Result<CheckedTables<'_, ReadTable>> {
        let [head, log, message, active, mark, item] = match self.0.get() {
            Some(tables) => tables,
            None => {
                let snapshot = database.begin_read()?;
                let open = |table| read_table(&snapshot, table);
                let tables = [
                    open(defs::head)?,
                    open(defs::log)?,
                    open(defs::message)?,
                    open(defs::active)?,
                    open(defs::mark)?,
                    open(defs::item)?,
                ];
                self.0.get_or_init(|| tables)
            }
        };
        Ok(CheckedTables { head, log, message, active, mark, item })
    }
}

impl<'t> Tables<'t> {
    /// Returns the tables that decide whether an append can be deferred.
    pub fn checked(&self) -> CheckedTables<'_, WriteTable<'t>> {
        let Self { head, log, message, active, mark, item, .. } = self;
        CheckedTables { head, log, message, active, mark, item }
    }
}

impl<T: ReadableTable<&'static [u8], &'static [u8]>> CheckedTables<'_, T> {
    /// Returns a log's head, unless the place of the append's rows is taken. This reads the pages that will get the
    /// rows, so that damage there is found before the append is acknowledged.
    fn head_if_free(&self, append: &Append) -> Result<Option<(u32, Head)>> {
        let log = Key::log(&append.log);
        let first_us = fence::first_us(append);
        let end = log.end();
        for (table, first) in [(self.log, append.tail + 1), (self.message, first_us)] {
            let first = log.clone().u64(first);
            if ReadableTable::range::<&[u8]>(table, first.bytes()..end.as_slice())?.next().is_some() {
                return Ok(None);
            }
        }
        append::newest_head(self.head, &log)
    }

    /// Reads the page of a mark or an item, for the same reason.
    fn check_page(&self, log: &LogId, write: &ViewWrite) -> Result<()> {
        for_each_row(write, |view, name, _| {
            let table = if matches!(view, View::Mark) { self.mark } else { self.item };
            ReadableTable::get(table, name.key(view.prefix(log)).bytes())?;
            Ok(())
        })
    }
}

/// Returns whether an append's only views are small messages that it posts itself, marks and references.
fn has_only_deferrable_views(append: &Append) -> bool {
    let is_deferrable = |view: &ViewWrite| match view {
        ViewWrite::Message(row) => row.us >= fence::first_us(append) && row.encoded_len() <= INLINE_BODY_MAX,
        ViewWrite::Mark { .. } => true,
        ViewWrite::Item { row, .. } => kind_of(row) == DEFERRED_ITEMS,
        ViewWrite::ItemGone { kind, .. } => *kind == DEFERRED_ITEMS,
        _ => false,
    };
    let marks = usize::from(actors_store::replica::has_outbox(append));
    append.views.iter().rev().skip(marks).all(is_deferrable)
}

impl PendingLog {
    /// Returns the number and the size of the appends that end at or before a seq.
    fn up_to(&self, seq: u64) -> (usize, usize) {
        let earlier = &self.sizes[..self.sizes.partition_point(|(last, _)| *last <= seq)];
        (earlier.len(), earlier.iter().map(|(_, bytes)| bytes).sum())
    }
}

impl Pending {
    /// Returns a log's tail, and its encoded appends that have events after a seq.
    pub fn after(&self, log: &LogId, seq: u64) -> Option<(u64, Vec<u8>)> {
        self.logs
            .get(log)
            .map(|pending| (pending.head.tail, pending.encoded[pending.up_to(seq).1..].to_vec()))
    }

    /// Returns the logs that have deferred appends, in key order.
    pub fn logs(&self) -> Vec<LogId> {
        let mut logs: Vec<LogId> = self.logs.keys().cloned().collect();
        logs.sort_unstable();
        logs
    }

    /// Returns the tails of the logs that have deferred appends.
    pub fn tails(&self) -> FastMap<LogId, u64> {
        self.logs.iter().map(|(log, pending)| (log.clone(), pending.head.tail)).collect()
    }

    /// Returns the size of a log's deferred appends.
    pub fn bytes(&self, log: &LogId) -> usize {
        self.logs.get(log).map_or(0, |pending| pending.encoded.len())
    }

    /// Returns whether any of the needed appends are deferred.
    pub fn has(&self, needs: &Needs) -> bool {
        match needs {
            Needs::Nothing => false,
            Needs::Logs(logs) => logs.iter().any(|log| self.logs.contains_key(log)),
            Needs::All => !self.logs.is_empty(),
        }
    }

    /// Copies the needed appends, to be applied.
    pub fn copy(&self, needs: &Needs) -> BTreeMap<LogId, PendingLog> {
        let copy = |(log, pending): (&LogId, &PendingLog)| (log.clone(), pending.clone());
        match needs {
            Needs::Nothing => BTreeMap::new(),
            Needs::Logs(logs) => {
                logs.iter().filter_map(|log| self.logs.get_key_value(log)).map(copy).collect()
            }
            Needs::All => self.logs.iter().map(copy).collect(),
        }
    }

    /// Removes the appends of a copy that the database has committed.
    pub fn remove(&mut self, applied: &BTreeMap<LogId, PendingLog>) {
        for (log, applied) in applied {
            let Some(pending) = self.logs.get_mut(log) else { continue };
            let (count, bytes) = pending.up_to(applied.head.tail);
            pending.sizes.drain(..count);
            pending.encoded.drain(..bytes);
            pending.active.drain(..applied.active.len() - 1);
            if pending.sizes.is_empty() {
                self.logs.swap_remove(log);
            }
        }
        self.logs.shrink_to(4 * self.logs.len());
    }

    /// Returns a log's newest bucket and its head, if it has deferred appends.
    pub fn head(&self, log: &LogId) -> Option<(u32, Head)> {
        self.logs.get(log).map(|pending| (pending.bucket, pending.head.clone()))
    }

    /// Checks that an append's condition holds and that it can be deferred. If so, returns the minute of its `active`
    /// row. An append that starts a bucket or a new minute of its slot is not deferred.
    pub fn admit<'a, T: ReadableTable<&'static [u8], &'static [u8]> + 'a>(
        &mut self,
        tables: impl Fn() -> Result<CheckedTables<'a, T>>,
        append: &Append,
    ) -> Result<Option<u64>> {
        if !has_only_deferrable_views(append) || self.bytes(&append.log) >= LOG_BYTES_MAX {
            return Ok(None);
        }
        let newest = match self.head(&append.log) {
            Some(head) => Some(head),
            None => tables()?.head_if_free(append)?,
        };
        if fence::check_condition(append, newest, || Ok::<_, EngineError>(None))?
            != Ok(BucketAction::Continues)
        {
            return Ok(None);
        }
        for write in &append.views {
            if !matches!(write, ViewWrite::Message(_)) && !actors_store::replica::is_mark(write) {
                tables()?.check_page(&append.log, write)?;
            }
        }
        let minute = match self.minutes.entry(append.slot) {
            Entry::Occupied(known) => *known.get(),
            Entry::Vacant(unknown) => *unknown.insert(newest_minute(tables()?.active, append.slot)?),
        };
        Ok(minute.filter(|newest| fence::minutes(append).iter().all(|minute| minute <= newest)))
    }

    /// Forgets a slot's newest minute, or those of all slots, before a write that may change it.
    pub fn forget_minute(&mut self, slot: Option<Slot>) {
        match slot {
            Some(slot) => _ = self.minutes.remove(&slot),
            None => self.minutes.clear(),
        }
    }

    /// Adds an admitted append, once it is durable.
    pub fn insert(&mut self, append: &Append, minute: u64, encoded: &[u8]) {
        let pending = self.logs.entry(append.log.clone()).or_default();
        pending.bucket = append.bucket;
        pending.head = fence::next_head(append);
        pending.sizes.push((pending.head.tail, encoded.len()));
        pending.encoded.extend_from_slice(encoded);
        if pending.active.last() != Some(&(append.slot, minute)) {
            pending.active.push((append.slot, minute));
        }
    }
}
