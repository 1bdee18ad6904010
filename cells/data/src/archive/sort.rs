//! Sorts records that do not fit in memory. Sorted runs go to one temporary file, and are merged as they are read.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::ops::Range;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::rc::Rc;

/// Size of the records that are sorted in memory.
const RUN_BYTES_MAX: usize = 8 << 20;
/// Maximum number of runs, which limits the temporary file to about 64 GiB.
const RUNS_MAX: usize = 8192;
/// Size of each run's read buffer.
const BUFFER_BYTES: usize = 8 << 10;
/// Maximum number of names to try for the temporary file.
const NAME_ATTEMPTS_MAX: usize = 100;

/// The position of a record in the order. Records with equal keys keep the order of their arrival.
pub(super) type Key = u128;

/// Collects records.
pub(super) struct Sorter {
    folder: PathBuf,
    run_bytes_max: usize,
    /// The records of the unfinished run, and the key and place of each.
    bytes: Vec<u8>,
    places: Vec<(Key, Range<usize>)>,
    file: Option<File>,
    runs: Vec<Range<u64>>,
}

impl Sorter {
    /// The temporary file is created in `folder` when the first run is full.
    pub(super) fn new(folder: &Path) -> Self {
        Self {
            folder: folder.to_owned(),
            run_bytes_max: RUN_BYTES_MAX,
            bytes: Vec::new(),
            places: Vec::new(),
            file: None,
            runs: Vec::new(),
        }
    }

    pub(super) fn push(&mut self, key: Key, record: &impl serde::Serialize) -> io::Result<()> {
        let start = self.bytes.len();
        serde_json::to_writer(&mut self.bytes, record)?;
        self.places.push((key, start..self.bytes.len()));
        if self.bytes.len() + size_of_val(self.places.as_slice()) >= self.run_bytes_max {
            self.spill()?;
        }
        Ok(())
    }

    /// Writes the records in memory in order, each after its key and size. Returns the number of bytes.
    fn write_run(&mut self, to: &mut impl Write) -> io::Result<u64> {
        self.places.sort_by_key(|(key, _)| *key);
        let size = self.bytes.len() + self.places.len() * (size_of::<Key>() + size_of::<u64>());
        for (key, place) in self.places.drain(..) {
            to.write_all(&key.to_le_bytes())?;
            to.write_all(&(place.len() as u64).to_le_bytes())?;
            to.write_all(&self.bytes[place])?;
        }
        self.bytes.clear();
        to.flush()?;
        Ok(size as u64)
    }

    fn spill(&mut self) -> io::Result<()> {
        if self.runs.len() == RUNS_MAX {
            return Err(io::Error::other("cannot sort the export's messages: they exceed 64 GiB"));
        }
        let file = self.file.take().map_or_else(|| create_unlinked(&self.folder), Ok);
        let file = file.map_err(|error| self.failed(&error))?;
        let size = self.write_run(&mut BufWriter::new(&file)).map_err(|error| self.failed(&error))?;
        let start = self.runs.last().map_or(0, |run| run.end);
        self.runs.push(start..start + size);
        self.file = Some(file);
        Ok(())
    }

    fn failed(&self, error: &io::Error) -> io::Error {
        let message = format!(
            "cannot sort the export's messages in a temporary file: {error}. Free some disk space, or set TMPDIR to a \
             folder with room for the JSONL file"
        );
        io::Error::new(error.kind(), message)
    }

    /// Returns the records in order.
    pub(super) fn finish(mut self) -> io::Result<Sorted> {
        let mut runs: Vec<Box<dyn Read>> = Vec::new();
        if self.file.is_some() {
            self.spill()?;
        }
        if let Some(file) = self.file.take().map(Rc::new) {
            for rest in self.runs {
                runs.push(Box::new(BufReader::with_capacity(
                    BUFFER_BYTES,
                    Section { file: file.clone(), rest },
                )));
            }
        } else {
            let mut run = Vec::new();
            self.write_run(&mut run)?;
            runs.push(Box::new(io::Cursor::new(run)));
        }
        let mut sorted = Sorted { heads: BinaryHeap::new(), runs };
        (0..sorted.runs.len()).try_for_each(|run| sorted.read_key(run))?;
        Ok(sorted)
    }
}

/// Creates a file and unlinks it at once, so that no exit leaves private messages behind.
fn create_unlinked(folder: &Path) -> io::Result<File> {
    let mut attempt = 0;
    loop {
        let path = folder.join(format!("waggle-import-{}-{attempt}", std::process::id()));
        match File::options().read(true).write(true).create_new(true).mode(0o600).open(&path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists && attempt < NAME_ATTEMPTS_MAX => {
                attempt += 1
            }
            created => return created.and_then(|file| fs::remove_file(&path).map(|()| file)),
        }
    }
}

/// The unread part of a run.
struct Section {
    file: Rc<File>,
    rest: Range<u64>,
}

impl Read for Section {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let wanted = (self.rest.end - self.rest.start).min(buffer.len() as u64) as usize;
        let count = self.file.read_at(&mut buffer[..wanted], self.rest.start)?;
        self.rest.start += count as u64;
        Ok(count)
    }
}

/// Records in order.
pub(super) struct Sorted {
    /// The next key of each run that has records left.
    heads: BinaryHeap<Reverse<(Key, usize)>>,
    runs: Vec<Box<dyn Read>>,
}

impl Sorted {
    fn read_key(&mut self, run: usize) -> io::Result<()> {
        let mut key = [0; size_of::<Key>()];
        if self.runs[run].read(&mut key[..1])? == 1 {
            self.runs[run].read_exact(&mut key[1..])?;
            self.heads.push(Reverse((Key::from_le_bytes(key), run)));
        }
        Ok(())
    }

    /// Returns the next record if its key is less than `end`.
    pub(super) fn next_before<T: serde::de::DeserializeOwned>(&mut self, end: Key) -> io::Result<Option<T>> {
        let Some(Reverse((_, run))) = self.heads.peek().copied().filter(|Reverse((key, _))| *key < end)
        else {
            return Ok(None);
        };
        self.heads.pop();
        let mut size = [0; size_of::<u64>()];
        self.runs[run].read_exact(&mut size)?;
        let mut record = vec![0; u64::from_le_bytes(size) as usize];
        self.runs[run].read_exact(&mut record)?;
        self.read_key(run)?;
        Ok(Some(serde_json::from_slice(&record)?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sorts_stably_in_memory_and_on_disk() {
        for run_bytes_max in [RUN_BYTES_MAX, 500] {
            let mut sorter = Sorter { run_bytes_max, ..Sorter::new(&std::env::temp_dir()) };
            let mut records: Vec<(u32, u32)> = (0..1000).map(|at| (at * 7 % 13, at)).collect();
            records.iter().for_each(|record| sorter.push(record.0.into(), record).unwrap());
            let mut sorted = sorter.finish().unwrap();
            assert_eq!(sorted.next_before::<(u32, u32)>(0).unwrap(), None);
            let read: Vec<(u32, u32)> =
                std::iter::from_fn(|| sorted.next_before(Key::MAX).unwrap()).collect();
            records.sort_unstable();
            assert_eq!(read, records);
        }
    }
}
