//! Reads an untrusted ZIP archive, or the folder that it was unpacked to, one object at a time and within size limits.
//! The names in a ZIP archive are used only to classify entries, never as file system paths.

use super::{ArchiveError, encoding};
use serde::de::{DeserializeSeed, Deserializer, Error, SeqAccess, Visitor};
use serde_json::{Value, value::RawValue};
use std::{
    cell::Cell,
    ffi::OsStr,
    fmt,
    fs::{self, File},
    io::{self, BufRead, BufReader, Read},
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
};
use zip::ZipArchive;

/// Maximum number of files and directories in an unpacked archive.
const FOLDER_ENTRIES_MAX: usize = 10_000_000;
/// Maximum uncompressed size of an entry.
const ENTRY_BYTES_MAX: u64 = 4 << 30;
/// Maximum compression ratio of an entry larger than [`RATIO_FROM_BYTES`]. Text compresses about tenfold.
const RATIO_MAX: u64 = 200;
const RATIO_FROM_BYTES: u64 = 16 << 20;
/// Maximum size of one object: a message, or a channel with its members.
const OBJECT_BYTES_MAX: u64 = 16 << 20;

/// Maximum size of a file with one object per line, and of such a line: a post with all its replies.
const LINES_BYTES_MAX: u64 = 64 << 30;
const LINE_BYTES_MAX: usize = 64 << 20;

/// An open archive.
pub(super) struct ArchiveReader {
    container: Container,
    /// The path of each entry within the archive.
    pub(super) paths: Vec<Vec<u8>>,
}

enum Container {
    Zip(ZipArchive<BufReader<File>>),
    Folder(PathBuf),
}

impl ArchiveReader {
    pub(super) fn open(path: &Path) -> Result<Self, ArchiveError> {
        if path.is_dir() {
            return Ok(Self { container: Container::Folder(path.to_owned()), paths: list_folder(path)? });
        }
        let zip =
            ZipArchive::new(BufReader::new(File::open(path).map_err(|error| unreadable(path, &error))?))?;
        let paths = zip.file_names_raw().map(<[u8]>::to_vec).collect();
        Ok(Self { container: Container::Zip(zip), paths })
    }
    /// Opens a single file as an archive with one entry.
    pub(super) fn open_single(path: &Path) -> Result<Self, ArchiveError> {
        let path = fs::canonicalize(path).map_err(|error| unreadable(path, &error))?;
        let name = path.file_name().unwrap_or_default().as_bytes().to_vec();
        Ok(Self {
            container: Container::Folder(path.parent().unwrap_or(&path).to_owned()),
            paths: vec![name],
        })
    }
    /// Adds the files in a folder beside a single file, if that folder exists and is no symbolic link.
    pub(super) fn add_folder(&mut self, name: &str) -> Result<(), ArchiveError> {
        if let Container::Folder(root) = &self.container
            && fs::symlink_metadata(root.join(name)).is_ok_and(|metadata| metadata.is_dir())
        {
            let paths = list_folder(&root.join(name))?;
            self.paths.extend(paths.iter().map(|path| [name.as_bytes(), b"/", path].concat()));
        }
        Ok(())
    }
    /// Returns an entry's uncompressed size as the archive states it, or 0 if it is unreadable.
    pub(super) fn size(&mut self, entry: usize) -> u64 {
        match &mut self.container {
            Container::Zip(zip) => zip.by_index_raw(entry).map_or(0, |file| file.size()),
            Container::Folder(root) => fs::symlink_metadata(root.join(OsStr::from_bytes(&self.paths[entry])))
                .map_or(0, |metadata| metadata.len()),
        }
    }
    /// Returns the start of a text, as UTF-8.
    pub(super) fn text_start(&mut self, entry: usize, bytes_max: u64) -> io::Result<Vec<u8>> {
        let mut start = Vec::new();
        encoding::utf8_reader(self.open_entry(entry)?.0)?.take(bytes_max).read_to_end(&mut start)?;
        Ok(start)
    }
    /// Calls `take` for each line of a text, until it returns an error. A line that is too long is passed as `None`.
    /// Returns a description of the problem if the entry cannot be read to its end.
    pub(super) fn each_line(
        &mut self,
        entry: usize,
        mut take: impl FnMut(Option<&[u8]>) -> Result<(), ArchiveError>,
    ) -> Result<Option<String>, ArchiveError> {
        let opened =
            self.open_entry(entry).and_then(|(file, packed)| Ok((encoding::utf8_reader(file)?, packed)));
        let (inner, packed) = match opened {
            Ok(opened) => opened,
            Err(error) => return Ok(Some(error.to_string())),
        };
        let object = Cell::new(0);
        let limited =
            LimitedReader { inner, object: &object, packed, unpacked: 0, bytes_max: LINES_BYTES_MAX };
        let mut reader = BufReader::new(limited);

        let mut line = Vec::new();
        loop {
            // Lines have a limit of their own, and one that exceeds it does not end the file.
            object.set(0);
            let mut available = match reader.fill_buf() {
                Ok(available) => available,
                Err(error) => return Ok(Some(error.to_string())),
            };
            let is_end = available.is_empty();
            let before = line.len();
            let count = available.read_until(b'\n', &mut line)?;
            let is_complete = is_end || line[before..].ends_with(b"\n");
            reader.consume(count);

            // The one byte beyond the limit shows that the line is too long.
            line.truncate(LINE_BYTES_MAX + 1);
            if is_complete && !line.is_empty() {
                take((line.len() <= LINE_BYTES_MAX).then_some(line.as_slice()))?;
                line.clear();
            }
            if is_end {
                return Ok(None);
            }
        }
    }
    /// Returns an entry's path, for messages.
    pub(super) fn name(&self, entry: usize) -> String {
        String::from_utf8_lossy(&self.paths[entry]).into_owned()
    }
    /// Returns whether entries are hidden by others with the same path.
    pub(super) fn has_duplicate_names(&self) -> bool {
        matches!(&self.container, Container::Zip(zip) if zip.has_duplicate_names())
    }
    /// Opens an entry. Returns its content and its size in the archive.
    fn open_entry(&mut self, entry: usize) -> io::Result<(Box<dyn Read + '_>, u64)> {
        match &mut self.container {
            Container::Zip(zip) => {
                let file = zip.by_index(entry).map_err(io::Error::other)?;
                let packed = file.compressed_size();
                Ok((Box::new(file), packed))
            }
            Container::Folder(root) => {
                let path = root.join(OsStr::from_bytes(&self.paths[entry]));
                // A link could lead out of the folder, and a pipe could block forever.
                let metadata = fs::symlink_metadata(&path)?;
                if !metadata.is_file() {
                    return Err(io::Error::other("it is a symbolic link or a special file"));
                }
                Ok((Box::new(File::open(path)?), metadata.len()))
            }
        }
    }
    /// Calls `take` for each piece of an entry's bytes, until it returns false or an error. Returns a description of
    /// the problem if the entry cannot be read to its end.
    pub(super) fn each_piece(
        &mut self,
        entry: usize,
        piece_bytes: u64,
        mut take: impl FnMut(&[u8]) -> Result<bool, ArchiveError>,
    ) -> Result<Option<String>, ArchiveError> {
        let (inner, packed) = match self.open_entry(entry) {
            Ok(opened) => opened,
            Err(error) => return Ok(Some(error.to_string())),
        };
        let object = Cell::new(0);
        let mut piece = Vec::new();
        let mut reader =
            LimitedReader { inner, object: &object, packed, unpacked: 0, bytes_max: ENTRY_BYTES_MAX };
        loop {
            object.set(0);
            piece.clear();
            match reader.by_ref().take(piece_bytes).read_to_end(&mut piece) {
                Err(error) => return Ok(Some(error.to_string())),
                Ok(count) if count == 0 || !take(&piece)? => return Ok(None),
                Ok(_) => {}
            }
        }
    }
    /// Calls `take` for each object in an entry's array, until it returns an error.
    ///
    /// Returns a description of the problem if the entry is invalid. The objects before the problem have already been
    /// passed to `take`.
    pub(super) fn each(
        &mut self,
        entry: usize,
        mut take: impl FnMut(Value) -> Result<(), ArchiveError>,
    ) -> Result<Option<String>, ArchiveError> {
        let opened =
            self.open_entry(entry).and_then(|(file, packed)| Ok((encoding::utf8_reader(file)?, packed)));
        let (inner, packed) = match opened {
            Ok(opened) => opened,
            Err(error) => return Ok(Some(error.to_string())),
        };

        let object = Cell::new(0);
        let mut refused = None;
        let objects = ArrayVisitor {
            object: &object,
            take: |value| match take(value) {
                Ok(()) => true,
                Err(error) => {
                    refused = Some(error);
                    false
                }
            },
        };
        let mut json = serde_json::Deserializer::from_reader(LimitedReader {
            inner,
            object: &object,
            packed,
            unpacked: 0,
            bytes_max: ENTRY_BYTES_MAX,
        });
        let read = objects.deserialize(&mut json).and_then(|()| json.end());

        let describe = |error: serde_json::Error| {
            if error.is_io() {
                error.to_string()
            } else {
                format!("{error}; the file must be one JSON array in UTF-8 or UTF-16")
            }
        };
        refused.map_or(Ok(read.err().map(describe)), Err)
    }
}

fn unreadable(path: &Path, error: &io::Error) -> ArchiveError {
    ArchiveError::File(io::Error::new(error.kind(), format!("cannot read {}: {error}", path.display())))
}

/// Returns the sorted paths of the files under `root`, relative to it. Does not follow symbolic links.
fn list_folder(root: &Path) -> Result<Vec<Vec<u8>>, ArchiveError> {
    let mut paths = Vec::new();
    let mut directories = vec![PathBuf::new()];
    let mut count = 0;
    while let Some(directory) = directories.pop() {
        let failed = |error: io::Error| unreadable(&root.join(&directory), &error);
        for entry in fs::read_dir(root.join(&directory)).map_err(failed)? {
            count += 1;
            if count > FOLDER_ENTRIES_MAX {
                return Err(ArchiveError::unusable(format!(
                    "the folder has more than {FOLDER_ENTRIES_MAX} files"
                )));
            }
            let entry = entry.map_err(failed)?;
            let path = directory.join(entry.file_name());
            if entry.file_type().map_err(failed)?.is_dir() {
                directories.push(path);
            } else {
                paths.push(path.as_os_str().as_bytes().to_vec());
            }
        }
    }
    paths.sort_unstable();
    Ok(paths)
}

/// A reader that fails when a size limit is exceeded.
struct LimitedReader<'a, R> {
    inner: R,
    /// Bytes read so far of the current object.
    object: &'a Cell<u64>,
    packed: u64,
    unpacked: u64,
    bytes_max: u64,
}

impl<R: Read> Read for LimitedReader<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read(buffer)?;
        self.unpacked += count as u64;
        self.object.set(self.object.get() + count as u64);
        let is_bomb = self.unpacked > RATIO_FROM_BYTES && self.unpacked / RATIO_MAX > self.packed;
        if is_bomb || self.unpacked > self.bytes_max {
            return Err(io::Error::other(
                "the entry exceeds the limit on uncompressed size or compression ratio",
            ));
        }
        if self.object.get() > OBJECT_BYTES_MAX {
            return Err(io::Error::other("the entry contains an object larger than 16 MiB"));
        }
        Ok(count)
    }
}

/// Streams the items of a JSON array to a callback.
struct ArrayVisitor<'a, F> {
    object: &'a Cell<u64>,
    take: F,
}

impl<'de, F: FnMut(Value) -> bool> DeserializeSeed<'de> for ArrayVisitor<'_, F> {
    type Value = ();
    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_seq(self)
    }
}

impl<'de, F: FnMut(Value) -> bool> Visitor<'de> for ArrayVisitor<'_, F> {
    type Value = ();
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array of objects")
    }
    fn visit_seq<A: SeqAccess<'de>>(mut self, mut items: A) -> Result<(), A::Error> {
        while let Some(item) = items.next_element::<Box<RawValue>>()? {
            self.object.set(0);
            // An item that cannot be represented, such as a number out of range, is reported as not an object.
            let item = encoding::parse_item(item.get()).unwrap_or_default();
            if !(self.take)(item) {
                return Err(A::Error::custom("stopped by the caller"));
            }
        }
        Ok(())
    }
}
