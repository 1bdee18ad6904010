//! Collects one day of a conversation on disk. Its threads arrive one after another, and must be written in time order.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

pub(super) struct Day {
    /// The messages' JSON texts, in the order of their arrival.
    file: File,
    end: u64,
    /// The offset and the size of each text, by the message's time.
    places: BTreeMap<u64, (u64, usize)>,
}

/// Creates a file and unlinks it at once, so that no exit leaves it behind.
pub(super) fn unlinked_file(path: &Path) -> io::Result<File> {
    let file = File::options().read(true).write(true).create_new(true).mode(0o600).open(path)?;
    std::fs::remove_file(path)?;
    Ok(file)
}

impl Day {
    pub(super) fn create(path: &Path) -> io::Result<Self> {
        Ok(Self { file: unlinked_file(path)?, end: 0, places: BTreeMap::new() })
    }

    /// Adds a message, or replaces the one with this time.
    pub(super) fn add(&mut self, us: u64, json: &str) -> io::Result<()> {
        self.file.write_all_at(json.as_bytes(), self.end)?;
        self.places.insert(us, (self.end, json.len()));
        self.end += json.len() as u64;
        Ok(())
    }

    pub(super) fn count(&self) -> usize {
        self.places.len()
    }

    /// Writes the messages, of which there must be at least one, as a JSON array. The day is empty afterwards.
    pub(super) fn drain(&mut self, to: &mut impl Write) -> io::Result<()> {
        let mut json = Vec::new();
        for (at, (offset, size)) in std::mem::take(&mut self.places).into_values().enumerate() {
            json.resize(size, 0);
            self.file.read_exact_at(&mut json, offset)?;
            to.write_all(if at == 0 { b"[" } else { b"," })?;
            to.write_all(&json)?;
        }
        self.end = 0;
        to.write_all(b"]")
    }
}
