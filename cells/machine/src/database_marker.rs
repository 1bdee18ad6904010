//! The file by which a data directory remembers that its store is a database. Without it, a start that forgets the
//! database's URL would accept messages in an embedded store that is empty or out of date.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// The file's name in the data directory. It holds the database's URL, without a password.
const FILE: &str = "uses-database";
const FIRST_NODE_OF_UP: &str = "node-1";

/// The marker that a node has left in its data directory.
#[derive(Debug)]
pub struct DatabaseMarker {
    file: PathBuf,
    url: String,
}

impl DatabaseMarker {
    /// Records that the directory's node uses this database.
    pub fn write(directory: &Path, url: &str) -> io::Result<()> {
        if Self::read(directory).is_some_and(|marker| marker.url == url) {
            return Ok(());
        }
        let mut file = File::create(directory.join(FILE))?;
        writeln!(file, "{url}")?;
        file.sync_all()?;
        File::open(directory)?.sync_all()
    }

    /// Returns the directory's marker. One that is empty or unreadable counts too.
    pub fn read(directory: &Path) -> Option<Self> {
        let file = Some(directory.join(FILE)).filter(|file| file.is_file())?;
        let url = fs::read_to_string(&file).unwrap_or_default().trim().to_owned();
        Some(Self { file, url })
    }

    /// Like [`Self::read`], and also looks where the first node of `waggle up` has its own.
    pub fn find(directory: &Path) -> Option<Self> {
        Self::read(directory).or_else(|| Self::read(&directory.join(FIRST_NODE_OF_UP)))
    }

    /// Returns the database's URL.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Returns the reason why no embedded store is opened in the directory.
    pub fn refusal(&self) -> io::Error {
        io::Error::other(format!(
            "its data is in the database {}, but no database is set, so no store was opened. Pass --store URL or \
             --config FILE. To use an embedded store instead, delete {}",
            self.url,
            self.file.display()
        ))
    }

    /// Forgets the database, because the directory has got a store of its own.
    pub fn remove_all(directory: &Path) -> io::Result<()> {
        while let Some(marker) = Self::find(directory) {
            fs::remove_file(marker.file)?;
        }
        Ok(())
    }
}
