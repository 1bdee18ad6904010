//! The write-ahead log, which makes a group of appends durable with one sequential write and one sync.
//!
//! The database commits such a group in memory only. A *checkpoint* is a durable commit, which writes all changed pages
//! and starts the log again at its beginning, under a new random *generation*. Opening the database repeats the appends
//! of the generation that it names.
//!
//! A record starts at a sector boundary, so that a torn write cannot damage an earlier one. It consists of the
//! generation, the checksum and the length of the payload as little-endian `u64`s, and the payload: length-delimited
//! `StoreAppend` messages.

use crate::disk::{Disk, DiskFile};
use crate::engine::EngineError;
use crate::format;
use crate::tables::{Definition, Tables};
use actors_store::{Append, Appended};
use prost::Message;
use proto::v1::StoreAppend;
use redb::{Database, Durability, ReadableDatabase, StorageBackend, TableError, WriteTransaction};
use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The table that names the current generation. It exists only while the database depends on its log.
const TABLE: Definition = Definition::new(TABLE_NAME);
/// The name of [`TABLE`].
pub const TABLE_NAME: &str = "wal";
/// The key of the only row of [`TABLE`].
const GENERATION_KEY: &[u8] = b"generation";
/// Maximum size of the log, whatever is configured. Recovery reads it into memory.
const BYTES_MAX: u64 = 256 * 1024 * 1024;
/// The unit that a drive writes atomically.
const SECTOR_BYTES: usize = 512;
/// The file grows in steps of this size, because a sync that changes its size takes longer.
const GROWTH_BYTES: u64 = 256 * 1024;
const HEADER_BYTES: usize = 24;

/// A write-ahead log.
#[derive(Debug, Clone)]
pub struct Wal {
    disk: Disk,
    capacity: u64,
}

/// The place for the next record.
#[derive(Debug, Clone, Copy)]
pub struct Position {
    /// The generation that the last checkpoint started.
    pub generation: u64,
    offset: u64,
    file_len: u64,
}

impl Position {
    /// Returns whether the generation has no record yet.
    pub fn is_at_start(self) -> bool {
        self.offset == 0
    }
}

/// Adds an append to the payload of a record.
pub fn encode(append: &Append, payload: &mut Vec<u8>) {
    StoreAppend::from(append.clone()).encode_length_delimited(payload).expect("a vector grows");
}

fn record_len(payload_len: usize) -> usize {
    (HEADER_BYTES + payload_len).next_multiple_of(SECTOR_BYTES)
}

fn damaged(why: impl std::fmt::Display) -> EngineError {
    EngineError::Damaged(format!("the write-ahead log {why}"))
}

impl From<io::Error> for EngineError {
    fn from(error: io::Error) -> Self {
        Self::Redb(redb::Error::Io(error))
    }
}

impl Wal {
    /// Uses at most `capacity` bytes of this disk.
    pub fn new(disk: Disk, capacity: u64) -> Self {
        Self { disk, capacity: capacity.min(BYTES_MAX) }
    }

    /// Returns whether new writes use the log. Otherwise it is only read, for recovery.
    pub fn is_enabled(&self) -> bool {
        self.capacity > 0
    }

    /// Prepares a generation, which a checkpoint must then record. A log in use is never empty, so its loss is noticed.
    pub fn begin(&self, generation: u64) -> io::Result<Position> {
        if self.disk.len()? == 0 {
            self.disk.write(0, &[0; SECTOR_BYTES])?;
            self.disk.sync_data()?;
        }
        Ok(Position { generation, offset: 0, file_len: self.disk.len()? })
    }

    /// Returns whether there is room for this payload.
    pub fn fits(&self, at: Position, payload: &[u8]) -> bool {
        at.offset + record_len(payload.len()) as u64 <= self.capacity
    }

    /// Makes a record durable, and returns the position after it.
    pub fn write(&self, at: Position, payload: &[u8]) -> io::Result<Position> {
        let end = at.offset + record_len(payload.len()) as u64;
        let written_end =
            if end > at.file_len { end.next_multiple_of(GROWTH_BYTES).min(self.capacity) } else { end };
        let mut record = Vec::with_capacity((written_end - at.offset) as usize);
        for word in
            [at.generation, xxh3_64_with_seed(payload, at.generation ^ at.offset), payload.len() as u64]
        {
            record.extend_from_slice(&word.to_le_bytes());
        }
        record.extend_from_slice(payload);
        record.resize((written_end - at.offset) as usize, 0);
        self.disk.write(at.offset, &record)?;
        self.disk.sync_data()?;
        Ok(Position { offset: end, file_len: at.file_len.max(written_end), ..at })
    }

    /// Empties the log, once the database no longer depends on it.
    pub fn clear(&self) -> io::Result<()> {
        self.disk.set_len(0)
    }

    /// Releases the file. Nothing may be read or written afterwards.
    pub fn release(&self) {
        self.disk.release();
    }

    /// Repeats the appends of the database's generation, and commits them in memory. If `make_durable` is set, it also
    /// writes them to the log again, because the last record may never have been synced.
    pub fn replay(
        &self,
        database: &Database,
        generation: u64,
        make_durable: bool,
    ) -> Result<(), EngineError> {
        let mut bytes = vec![0; self.disk.len()?.min(BYTES_MAX) as usize];
        self.disk.read(0, &mut bytes)?;
        if bytes.is_empty() {
            return Err(missing());
        }
        let (mut transaction, mut end) = (database.begin_write()?, 0);
        let mut tables = Tables::open(&transaction)?;
        while let Some(payload) = record_at(&bytes, end, generation) {
            apply(&mut tables, payload)?;
            end += record_len(payload.len());
        }
        drop(tables);
        // Only the last record can be torn, because each is synced before the next is written.
        if (end..bytes.len())
            .step_by(SECTOR_BYTES)
            .any(|later| record_at(&bytes, later, generation).is_some())
        {
            return Err(damaged(format_args!("has an invalid record at byte {end}")));
        }
        if make_durable && end > 0 {
            self.disk.write(0, &bytes[..end.min(bytes.len())])?;
            self.disk.sync_data()?;
        }
        commit_in_memory(&mut transaction);
        Ok(transaction.commit()?)
    }
}

/// Writes the appends of the log to the database, and makes the database independent of it.
pub fn detach(database: &Database) -> Result<(), EngineError> {
    if generation(database)?.is_some() {
        let mut transaction = database.begin_write()?;
        transaction.set_quick_repair(true);
        set_generation(&transaction, None)?;
        transaction.commit()?;
    }
    Ok(())
}

/// Makes a transaction's commit visible without writing it to the disk.
pub fn commit_in_memory(transaction: &mut WriteTransaction) {
    transaction.set_durability(Durability::None).expect("only one process has the file open");
}

/// Returns the error for a database that depends on a log which is not there.
pub fn missing() -> EngineError {
    damaged(
        "(the file beside it that ends in .wal) is missing or empty, and may hold acknowledged writes. \
         Put it back, or restore a backup",
    )
}

/// Returns the generation that the database depends on, if any.
pub fn generation(database: &Database) -> Result<Option<u64>, EngineError> {
    let table = match database.begin_read()?.open_table(TABLE) {
        Err(TableError::TableDoesNotExist(_)) => return Ok(None),
        table => table?,
    };
    let row = table.get(GENERATION_KEY)?.map(|row| row.value().to_vec()).unwrap_or_default();
    let generation = row.first_chunk().map(|bytes| u64::from_le_bytes(*bytes));
    let generation = generation.filter(|generation| generation_row(*generation) == row);
    generation.map(Some).ok_or_else(|| damaged("has no valid generation in the database"))
}

/// Makes the database depend on this generation of its log, or on no log.
pub fn set_generation(transaction: &WriteTransaction, generation: Option<u64>) -> Result<(), EngineError> {
    match generation {
        Some(generation) => {
            _ = transaction.open_table(TABLE)?.insert(GENERATION_KEY, &*generation_row(generation))?
        }
        None => _ = transaction.delete_table(TABLE)?,
    }
    format::set(transaction, if generation.is_some() { format::WITH_WAL } else { format::FORMAT })
}

/// Encodes a generation, followed by its complement as a check.
fn generation_row(generation: u64) -> Vec<u8> {
    [generation.to_le_bytes(), (!generation).to_le_bytes()].concat()
}

/// Returns the payload of a valid record of this generation.
fn record_at(bytes: &[u8], offset: usize, generation: u64) -> Option<&[u8]> {
    let (header, rest) = bytes.get(offset..)?.split_at_checked(HEADER_BYTES)?;
    let words = header.as_chunks().0;
    let [own_generation, checksum, len] = [0, 1, 2].map(|word| u64::from_le_bytes(words[word]));
    let payload = rest.get(..usize::try_from(len).ok()?).filter(|_| own_generation == generation)?;
    (xxh3_64_with_seed(payload, generation ^ offset as u64) == checksum).then_some(payload)
}

fn apply(tables: &mut Tables, mut payload: &[u8]) -> Result<(), EngineError> {
    while !payload.is_empty() {
        let append = StoreAppend::decode_length_delimited(&mut payload).map_err(damaged)?;
        let append = Append::try_from(append).map_err(damaged)?;
        match tables.append(&append)? {
            Appended::Applied | Appended::Already => {}
            // redb writes its pages when it is closed after a fault, so they may hold appends of the log.
            Appended::Refused(Some(head)) if head.tail > append.tail => {}
            Appended::Refused(_) => {
                return Err(damaged(format_args!(
                    "does not continue {:?} at seq {}",
                    append.log, append.tail
                )));
            }
        }
    }
    Ok(())
}

/// The log's file, which is removed when it is released empty.
#[derive(Debug)]
pub struct WalFile {
    file: DiskFile,
    path: PathBuf,
}

impl WalFile {
    /// Opens or creates the log of a store that the caller has locked. The caller syncs the folder.
    pub fn open(store: &Path) -> io::Result<Self> {
        let (path, mut options) = (store.with_added_extension("wal"), OpenOptions::new());
        options.read(true).write(true).create(true).truncate(false).mode(0o600);
        Ok(Self { file: DiskFile(options.open(&path)?), path })
    }
}

impl StorageBackend for WalFile {
    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }
    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.file.read(offset, out)
    }
    fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }
    fn sync_data(&self) -> io::Result<()> {
        self.file.sync_data()
    }
    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.file.write(offset, data)
    }
    fn close(&self) -> io::Result<()> {
        if self.len()? == 0 { fs::remove_file(&self.path) } else { Ok(()) }
    }
}
