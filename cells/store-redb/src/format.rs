//! Opens a database: validates the file, and checks and migrates its format version.

use crate::disk::Disk;
use crate::engine::{EngineError, Result, catch_panic, close};
use crate::overlay::{Overlay, OverlayHandle};
use crate::tables::{Tables, defs};
use crate::wal::{self, Wal};
use crate::{OpenError, slots};
use redb::{
    Database, DatabaseError, ReadableDatabase, StorageBackend, StorageError, TableError, WriteTransaction,
};
use std::io;

/// Version of tables, keys and rows that this build reads and writes.
pub const FORMAT: u32 = 6;
/// The format of a file that depends on its write-ahead log. A clean close returns it to [`FORMAT`].
pub const WITH_WAL: u32 = 7;
/// The same for a file that a clean close would have returned to format 4.
const OLDER_WITH_WAL: u32 = 5;
/// Cache size for the trial open. It is zero, so no cached pages remain for redb to close with after the overlay is
/// disconnected.
const TRIAL_CACHE_BYTES: usize = 0;
/// The key of the format's row.
pub const FORMAT_KEY: &[u8] = b"format";

/// Opens the database on this disk, or creates it on an empty one.
///
/// A trial open runs on an overlay first, so a file that fails to open is never written to. If `verify` is set, the
/// trial reads every page.
pub fn open(disk: &Disk, wal: Option<&Wal>, cache_bytes: usize, verify: bool) -> Result<Database, OpenError> {
    if disk.len().map_err(OpenError::Io)? > 0 && !disk.clear_unfinished().map_err(OpenError::Io)? {
        let (trial, overlay) = open_on_overlay(disk, wal, TRIAL_CACHE_BYTES, verify)?;
        close_on_overlay(trial, overlay)?;
    }
    let database = open_on(disk.clone(), cache_bytes, false)?;
    if let Err(error) = check_format(&database).and_then(|()| recover(&database, wal, true)) {
        // The trial found no damage, so the disk has failed. The next open recovers the file.
        let _ = close(database);
        return Err(error);
    }
    drop(disk.take_fault());
    Ok(database)
}

/// Opens the database read-only. Nothing is written to the disk.
pub fn open_read_only(disk: &Disk, wal: Option<&Wal>, cache_bytes: usize) -> Result<Database, OpenError> {
    Ok(open_on_overlay(disk, wal, cache_bytes, false)?.0)
}

fn open_on_overlay(
    disk: &Disk,
    wal: Option<&Wal>,
    cache_bytes: usize,
    verify: bool,
) -> Result<(Database, OverlayHandle), OpenError> {
    let overlay = Overlay::new(disk.clone()).map_err(OpenError::Io)?;
    let handle = overlay.leash();
    let database = open_on(overlay, cache_bytes, verify)?;
    match check_format(&database).and_then(|()| recover(&database, wal, false)) {
        Ok(()) => Ok((database, handle)),
        Err(error) => Err(close_on_overlay(database, handle).err().unwrap_or(error)),
    }
}

/// Closing writes. On damage that the open did not detect, redb would panic twice and abort the process. With the
/// overlay disconnected, closing just fails.
fn close_on_overlay(database: Database, overlay: OverlayHandle) -> Result<(), OpenError> {
    overlay.end();
    close(database).map_err(|engine_error| OpenError::Damaged(engine_error.refusal().to_string()))
}

/// Repeats the appends of the write-ahead log, if the database depends on it.
fn recover(database: &Database, wal: Option<&Wal>, make_durable: bool) -> Result<(), OpenError> {
    let replay = || match wal::generation(database)? {
        Some(generation) => wal.ok_or_else(wal::missing)?.replay(database, generation, make_durable),
        None => Ok(()),
    };
    catch_panic(replay).map_err(|engine_error| match engine_error {
        EngineError::Redb(redb::Error::Io(error)) => OpenError::Io(error),
        EngineError::Damaged(why) => OpenError::Damaged(why),
        other => OpenError::Damaged(other.refusal().to_string()),
    })
}

/// Writes the file's format version.
pub fn set(transaction: &WriteTransaction, format: u32) -> Result<()> {
    transaction.open_table(defs::format)?.insert(FORMAT_KEY, format.to_be_bytes().as_slice())?;
    Ok(())
}

fn open_on(backend: impl StorageBackend, cache_bytes: usize, verify: bool) -> Result<Database, OpenError> {
    let mut builder = redb::Builder::new();
    builder.set_cache_size(cache_bytes).set_check_integrity_on_open(verify);
    match catch_panic(|| Ok(builder.create_with_backend(backend))) {
        Ok(opened) => opened.map_err(open_error),
        Err(engine_error) => Err(OpenError::Damaged(engine_error.refusal().to_string())),
    }
}

/// After a failure, the caller closes the database. Dropping a damaged one may panic.
fn check_format(database: &Database) -> Result<(), OpenError> {
    match catch_panic(|| check_and_migrate(database)) {
        Ok(FORMAT) => Ok(()),
        Ok(found) => Err(OpenError::Format { found }),
        Err(EngineError::Redb(redb::Error::Io(error))) => Err(OpenError::Io(error)),
        Err(engine_error) => Err(OpenError::Damaged(engine_error.refusal().to_string())),
    }
}

/// Returns the file's format version, after initializing an empty database or migrating an older one.
///
/// Format 1 had one row per slot, format 2 had no items, format 3 had no schedules, and formats 4 and 5 had no indexes.
fn check_and_migrate(database: &Database) -> Result<u32> {
    let snapshot = database.begin_read()?;
    let found = match snapshot.open_table(defs::format) {
        Ok(table) => table.get(FORMAT_KEY)?.map(|row| row.value().try_into().map(u32::from_be_bytes)),
        Err(TableError::TableDoesNotExist(_)) if snapshot.list_tables()?.next().is_none() => None,
        Err(error) => return Err(error.into()),
    };
    let earlier = match found {
        Some(Ok(OLDER_WITH_WAL)) if wal::generation(database)?.is_none() => return Ok(OLDER_WITH_WAL),
        Some(Ok(earlier)) if (1..FORMAT).contains(&earlier) => earlier,
        Some(Ok(WITH_WAL)) if wal::generation(database)?.is_some() => return Ok(FORMAT),
        Some(Ok(format)) => return Ok(format),
        Some(Err(_)) => return Err(EngineError::Damaged("the format row is not a number".into())),
        None => 0,
    };

    let mut transaction = database.begin_write()?;
    transaction.set_quick_repair(true);
    if earlier == 1 {
        slots::migrate(&transaction)?;
    }
    Tables::open(&transaction)?.build_indexes()?;
    // The appends in the write-ahead log are indexed when they are replayed.
    set(&transaction, if earlier == OLDER_WITH_WAL { WITH_WAL } else { FORMAT })?;
    transaction.commit()?;
    Ok(FORMAT)
}

fn open_error(error: DatabaseError) -> OpenError {
    match error {
        DatabaseError::Storage(StorageError::Io(error)) => match error.kind() {
            io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof => {
                OpenError::Damaged(error.to_string())
            }
            _ => OpenError::Io(error),
        },
        DatabaseError::DatabaseAlreadyOpen => OpenError::Locked,
        other => OpenError::Damaged(other.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tables::{Definition, put};
    use actors_store::keys::Key;
    use cluster::ownership::claims::{Claim, ClaimOutcome};
    use cluster::ownership::slots::Slot;
    use proto::v1::SlotRow;

    fn row(epoch: u64) -> SlotRow {
        SlotRow { epoch, node: "n1".into(), boot: 7, cell: "a".into() }
    }

    fn slot(number: u16) -> Slot {
        Slot::new(number).expect("a slot")
    }

    #[test]
    fn migration_from_format_1_keeps_claims() {
        let builder = redb::Builder::new();
        let database = builder
            .create_with_backend(redb::backends::InMemoryBackend::new())
            .expect("the backend is empty");
        let old = database.begin_write().expect("there is no other writer");
        {
            let mut slots = old.open_table(Definition::new("slot")).expect("a table");
            for (number, epoch) in [(0, 3), (63, 4), (64, 5), (4095, 6)] {
                put(&mut slots, &Key::slot(slot(number)), &row(epoch)).expect("a row");
            }
            let mut format = old.open_table(defs::format).expect("a table");
            format.insert(FORMAT_KEY, 1u32.to_be_bytes().as_slice()).expect("a row");
        }
        old.commit().expect("an in-memory commit succeeds");

        assert_eq!(check_and_migrate(&database).expect("the migration succeeds"), FORMAT);
        let snapshot = database.begin_read().expect("a snapshot opens");
        assert_eq!(slots::read(&snapshot, 0).expect("rows"), [(slot(0), row(3)), (slot(63), row(4))]);
        assert_eq!(slots::read(&snapshot, 1).expect("rows"), [(slot(64), row(5))]);
        assert_eq!(slots::read_slot(&snapshot, slot(4095)).expect("a row"), row(6));
        assert_eq!(slots::read_slot(&snapshot, slot(100)).expect("a row"), SlotRow::default());
        assert!(snapshot.open_table(Definition::new("slot")).is_err(), "the old table is still there");

        // New claims are checked against the migrated rows.
        let transaction = database.begin_write().expect("there is no other writer");
        let claim = Claim { slot: slot(63), from_epoch: 3, to: row(9) };
        let outcomes = Tables::open(&transaction).expect("tables").claim(&[claim]).expect("outcomes");
        assert_eq!(outcomes, [ClaimOutcome::Refused(row(4))]);
    }
}
