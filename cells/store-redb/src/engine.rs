//! The database's lifecycle: opening, reopening after a disk fault, snapshot reads, and one write transaction at a
//! time.
//!
//! Owns the `redb::Database`. If [`Engine::transact`] returns `Ok`, the write is durable. If it returns `NotApplied`,
//! the write left no trace. Every other outcome is `Unknown`. The engine never writes to a file that it could not read.

use crate::disk::Disk;
use crate::tables::Tables;
use crate::wal::{self, Position, Wal};
use crate::{StorageConfig, format};
use actors_store::StoreError;
use cluster::host::Host;
use redb::{Database, ReadTransaction, ReadableDatabase, WriteTransaction};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::time::Duration;

/// After a failed attempt to reopen the database, requests are refused for this long.
const REOPEN_INTERVAL: Duration = Duration::from_millis(100);
/// A read that hits a disk fault is retried once, on a reopened database.
const READ_ATTEMPTS: usize = 2;
/// Maximum number of database handles that an engine may leak after panics. Each keeps its cached pages in memory,
/// though a recently opened one has few. At the limit, all requests are refused until the node restarts.
const ABANDONED_MAX: u32 = 32;

/// An error during a database operation.
#[derive(Debug)]
pub enum EngineError {
    /// A row failed validation.
    Damaged(String),
    /// The database or the disk returned an error.
    Redb(redb::Error),
    /// The database panicked on unexpected data.
    Panicked(String),
}

macro_rules! from_redb {
    ($($error:ident),+) => {
        $(impl From<redb::$error> for EngineError {
            fn from(error: redb::$error) -> Self {
                Self::Redb(error.into())
            }
        })+
    };
}
from_redb!(StorageError, TableError, TransactionError, CommitError);

impl EngineError {
    /// Returns whether the file is corrupt, in which case closing the database may also panic.
    pub fn is_damage(&self) -> bool {
        matches!(self, Self::Damaged(_) | Self::Panicked(_) | Self::Redb(redb::Error::Corrupted(_)))
    }

    /// Converts to the error for a call that changed nothing.
    pub fn refusal(self) -> StoreError {
        match self {
            Self::Damaged(text) => StoreError::Damaged(text),
            Self::Redb(redb::Error::Corrupted(text)) => StoreError::Damaged(text),
            Self::Redb(error) => StoreError::Unavailable(error.to_string()),
            Self::Panicked(text) => StoreError::Damaged(format!("the database panicked: {text}")),
        }
    }
}

/// What a transaction has written.
#[derive(Debug)]
pub enum Written {
    /// Nothing.
    Nothing,
    /// Only appends, which are given as a payload for the write-ahead log.
    Appends(Vec<u8>),
    /// Something that needs a checkpoint.
    Other,
}

/// The outcome of a write that is not known to have succeeded.
#[derive(Debug)]
pub enum TransactionFailure {
    /// Nothing was written.
    NotApplied(StoreError),
    /// It may or may not have been written.
    Unknown(String),
}

impl State {
    fn serves(&self, write: bool) -> bool {
        self.database.is_some() && (self.writable || !write)
    }

    /// Closes or abandons the current database.
    fn drop_database(&mut self) {
        if let Some(database) = self.database.take() {
            self.close_or_abandon(database, self.damaged);
        }
    }

    /// Closes a database, or leaks it if the file is damaged.
    ///
    /// Closing a damaged file makes redb panic, then panic again during cleanup, which aborts the process. Leaking
    /// loses no data: commits are already synced, and the next open recovers the file as after a crash. After a plain
    /// disk error, closing writes nothing.
    fn close_or_abandon(&mut self, database: Database, damaged: bool) {
        if damaged {
            self.abandoned += 1;
            metrics::counter!("waggle_store_abandoned_total").increment(1);
            std::mem::forget(database);
        } else {
            // Closing fails if the disk does. The next open recovers the file.
            let _ = close(database);
        }
    }
}

impl Drop for State {
    /// Leaks a database that was not closed explicitly, which leaves the file as a crash would. Closing writes to the
    /// file, and undetected damage could make redb abort the process.
    fn drop(&mut self) {
        self.database.take().into_iter().for_each(std::mem::forget);
    }
}

/// A database and the disk that it is stored on.
pub struct Engine {
    host: Host,
    disk: Disk,
    wal: Option<Wal>,
    /// The place for the next record of the log, with the number of the database that made the last checkpoint. The
    /// first write to each database is a checkpoint.
    wal_position: Mutex<Option<(u64, Position)>>,
    config: StorageConfig,
    state: RwLock<State>,
}

struct State {
    database: Option<Database>,
    /// False while the disk rejects writes and the database is read-only.
    writable: bool,
    /// Whether a failed commit may be in the file without being durable. Reads are refused until its outcome is known.
    unsettled: bool,
    /// The number of databases opened so far. It prevents a fault in an older one from discarding the current one.
    opened: u64,
    /// The time and cause of the last failure to open the database.
    failed: Option<(Duration, StoreError)>,
    /// Whether corruption has been detected in the file.
    damaged: bool,
    /// The number of leaked databases. See [`ABANDONED_MAX`].
    abandoned: u32,
    closed: bool,
}

impl Engine {
    /// Opens, or creates, the database on this disk.
    pub fn open(
        host: Host,
        disk: Disk,
        wal: Option<Wal>,
        config: StorageConfig,
    ) -> Result<Self, crate::OpenError> {
        let database = format::open(&disk, wal.as_ref(), config.cache_bytes, config.verify_on_open)?;
        let database = Some(database);
        let state = State {
            database,
            writable: true,
            unsettled: false,
            opened: 1,
            failed: None,
            damaged: false,
            abandoned: 0,
            closed: false,
        };
        Ok(Self { host, disk, wal, wal_position: Mutex::default(), config, state: RwLock::new(state) })
    }

    /// Runs `work` on a snapshot.
    pub fn read<T>(
        &self,
        work: impl Fn(&ReadTransaction) -> Result<T, EngineError>,
    ) -> Result<T, StoreError> {
        let mut refusal = StoreError::Busy;
        for _ in 0..READ_ATTEMPTS {
            let state = self.usable(false)?;
            let Some(database) = &state.database else { continue };
            let engine_error = match catch_panic(|| work(&database.begin_read()?)) {
                Ok(answer) => return Ok(answer),
                Err(engine_error) => engine_error,
            };
            let opened = state.opened;
            drop(state);
            self.discard(opened, &engine_error);
            if let EngineError::Damaged(text) = engine_error {
                return Err(StoreError::Damaged(text));
            }
            refusal = engine_error.refusal();
        }
        Err(refusal)
    }

    /// Opens a snapshot that outlives this call, and returns it with the number of its database.
    pub fn long_snapshot(&self) -> Result<(ReadTransaction, u64), StoreError> {
        let state = self.usable(false)?;
        let database = state.database.as_ref().ok_or(StoreError::Busy)?;
        let snapshot = catch_panic(|| Ok(database.begin_read()?)).map_err(EngineError::refusal)?;
        Ok((snapshot, state.opened))
    }

    /// Returns whether this database is still the current one. A later one may reuse the pages of its snapshots.
    pub fn is_current(&self, opened: u64) -> bool {
        let state = self.state.read().unwrap_or_else(PoisonError::into_inner);
        state.opened == opened && !state.closed
    }

    /// Runs `work` in a write transaction. `work` also returns what it wrote. If the commit fails,
    /// `was_applied` checks on a snapshot whether it was applied anyway, and returns `None` if it cannot tell.
    pub fn transact<T>(
        &self,
        work: impl FnOnce(&mut Tables) -> Result<(T, Written), EngineError>,
        was_applied: impl Fn(&ReadTransaction, &T) -> Result<Option<bool>, EngineError>,
    ) -> Result<T, TransactionFailure> {
        let state = self.usable(true).map_err(TransactionFailure::NotApplied)?;
        let Some(database) = &state.database else {
            return Err(TransactionFailure::NotApplied(StoreError::Busy));
        };
        let mut outcome = None;
        let result = catch_panic(|| {
            let transaction = database.begin_write()?;
            let (answer, written) = work(&mut Tables::open(&transaction)?)?;
            if let Written::Nothing = written {
                transaction.abort()?;
                return Ok(Some(answer));
            }
            outcome = Some(answer);
            self.commit(transaction, &written, state.opened).map(|()| None)
        });
        let engine_error = match result {
            Ok(answer) => return Ok(answer.or(outcome).expect("one of the two was just set")),
            Err(engine_error) => engine_error,
        };
        let opened = state.opened;
        drop(state);
        self.discard(opened, &engine_error);
        if let EngineError::Damaged(_) = engine_error {
            return Err(TransactionFailure::NotApplied(engine_error.refusal()));
        }
        let refusal = self.explain(engine_error);
        let known = outcome.filter(|_| !cluster::planted!(FailedCommitNotSettled));
        let Some(outcome) = known else { return Err(TransactionFailure::NotApplied(refusal)) };
        match self.resolve_commit(|snapshot| was_applied(snapshot, &outcome)) {
            Some(true) => Ok(outcome),
            Some(false) => Err(TransactionFailure::NotApplied(refusal)),
            None => Err(TransactionFailure::Unknown(refusal.to_string())),
        }
    }

    /// Makes a transaction durable, through the write-ahead log if possible.
    fn commit(
        &self,
        mut transaction: WriteTransaction,
        written: &Written,
        opened: u64,
    ) -> Result<(), EngineError> {
        let wal = self.wal.as_ref().filter(|wal| wal.is_enabled());
        let last = self.wal_position().take();
        let position = last.filter(|(database, _)| *database == opened).map(|(_, position)| position);
        let next = match (wal.zip(position), written) {
            (Some((wal, at)), Written::Appends(payload)) if wal.fits(at, payload) => {
                wal::commit_in_memory(&mut transaction);
                Some(wal.write(at, payload)?)
            }
            _ => {
                let next = wal.map(|wal| wal.begin(self.host.entropy().next_u64())).transpose()?;
                if self.wal.is_some() {
                    wal::set_generation(&transaction, next.map(|position| position.generation))?;
                }
                transaction.set_quick_repair(true);
                crate::injected_bugs::lazy_commit(&mut transaction);
                metrics::counter!("waggle_store_checkpoints_total").increment(1);
                next
            }
        };
        transaction.commit()?;
        *self.wal_position() = next.map(|position| (opened, position));
        Ok(())
    }

    fn wal_position(&self) -> MutexGuard<'_, Option<(u64, Position)>> {
        self.wal_position.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether the write-ahead log holds appends that this engine wrote since its last checkpoint.
    pub fn needs_checkpoint(&self) -> bool {
        self.wal_position().is_some_and(|(_, position)| !position.is_at_start())
    }

    /// Determines whether a failed commit was applied.
    ///
    /// Opening the file for writing syncs its header, so whatever is found then is durable. If the disk rejects writes,
    /// the file can still show that the commit is *not* in it. In that case, reads continue on a read-only database.
    fn resolve_commit(
        &self,
        was_applied: impl Fn(&ReadTransaction) -> Result<Option<bool>, EngineError>,
    ) -> Option<bool> {
        if self.usable(true).is_ok() {
            return self.read(was_applied).ok().flatten();
        }
        let read_only = format::open_read_only(&self.disk, self.wal.as_ref(), self.config.cache_bytes).ok();
        let mut state = self.write_state();
        let found = read_only.as_ref().map(|database| catch_panic(|| was_applied(&database.begin_read()?)));
        if let Some(Ok(Some(false))) = found {
            state.drop_database();
            (state.database, state.writable) = (read_only, false);
            state.opened += 1;
            return Some(false);
        }
        state.damaged |= matches!(&found, Some(Err(trouble)) if trouble.is_damage());
        if let Some(read_only) = read_only {
            let damaged = state.damaged;
            state.close_or_abandon(read_only, damaged);
        }
        state.unsettled = true;
        None
    }

    /// Closes the database. Later calls are refused.
    pub fn close(&self) {
        let mut state = self.write_state();
        if !state.closed {
            state.closed = true;
            let usable = state.database.as_ref().filter(|_| state.writable && !state.damaged);
            if let Some((wal, database)) = self.wal.as_ref().zip(usable) {
                // After a failure, the next open recovers from the log.
                let detached = catch_panic(|| wal::detach(database).and_then(|()| Ok(wal.clear()?)));
                state.damaged |= detached.is_err_and(|error| error.is_damage());
            }
            state.drop_database();
            self.wal.iter().for_each(Wal::release);
            self.disk.release();
        }
    }

    /// Returns the current database. Reopens it first if a fault discarded it, or if it is read-only and `write` is
    /// set.
    fn usable(&self, write: bool) -> Result<RwLockReadGuard<'_, State>, StoreError> {
        let state = self.state.read().unwrap_or_else(PoisonError::into_inner);
        if state.serves(write) {
            return Ok(state);
        }
        drop(state);
        self.reopen(&mut self.write_state(), write)?;
        Ok(self.state.read().unwrap_or_else(PoisonError::into_inner))
    }

    fn reopen(&self, state: &mut State, write: bool) -> Result<(), StoreError> {
        if state.closed {
            return Err(StoreError::Unavailable("the database has been closed".into()));
        }
        if state.serves(write) {
            return Ok(());
        }
        if state.abandoned >= ABANDONED_MAX {
            let text = format!(
                "the database failed {} times on damaged data; restore a backup or restart the node",
                state.abandoned
            );
            return Err(StoreError::Damaged(text));
        }
        let now = self.host.monotonic();
        if state.failed.as_ref().is_none_or(|(at, _)| now >= *at + REOPEN_INTERVAL) {
            match format::open(&self.disk, self.wal.as_ref(), self.config.cache_bytes, false) {
                Ok(database) => {
                    state.drop_database();
                    (state.database, state.writable, state.unsettled) = (Some(database), true, false);
                    state.failed = None;
                    state.opened += 1;
                    metrics::counter!("waggle_store_reopened_total").increment(1);
                    return Ok(());
                }
                Err(error) => state.failed = Some((now, self.reason(&error))),
            }
        }
        if !write
            && !state.unsettled
            && let Ok(database) =
                format::open_read_only(&self.disk, self.wal.as_ref(), self.config.cache_bytes)
        {
            state.drop_database();
            (state.database, state.writable) = (Some(database), false);
            state.opened += 1;
            return Ok(());
        }
        Err(state.failed.as_ref().map_or(StoreError::Busy, |(_, why)| why.clone()))
    }

    fn reason(&self, error: &crate::OpenError) -> StoreError {
        match self.disk.take_fault() {
            Some(fault) if fault.full => StoreError::Full(fault.text),
            _ => StoreError::Unavailable(error.to_string()),
        }
    }

    /// Records a fault and discards the database in which it occurred, unless that one was already replaced. A database
    /// that merely read a damaged row stays in use.
    fn discard(&self, opened: u64, engine_error: &EngineError) {
        let mut state = self.write_state();
        state.damaged |= engine_error.is_damage();
        if state.opened == opened
            && !matches!(engine_error, EngineError::Damaged(_))
            && let Some(database) = state.database.take()
        {
            state.close_or_abandon(database, engine_error.is_damage());
        }
    }

    /// Returns the disk's own error where there is one, because redb only knows that the operation failed.
    fn explain(&self, engine_error: EngineError) -> StoreError {
        match self.disk.take_fault() {
            Some(fault) if fault.full => StoreError::Full(fault.text),
            Some(fault) => StoreError::Unavailable(fault.text),
            None => engine_error.refusal(),
        }
    }

    fn write_state(&self) -> RwLockWriteGuard<'_, State> {
        self.state.write().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Closes a database, which writes and may panic.
pub fn close(database: Database) -> Result<(), EngineError> {
    catch_panic(|| {
        drop(database);
        Ok(())
    })
}

/// Converts a panic into an error, because redb may panic on a damaged file.
pub fn catch_panic<T>(work: impl FnOnce() -> Result<T, EngineError>) -> Result<T, EngineError> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().cloned();
        let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
        Err(EngineError::Panicked(text.unwrap_or_default()))
    })
}
