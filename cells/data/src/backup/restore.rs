//! Verifies a backup, and restores it into a data directory that has no store, or into an empty database.
//!
//! Nothing is written until the whole archive has been verified. The store file gets its name last, so an interrupted
//! restore leaves no store and can be run again. No node starts in the directory meanwhile.

mod files;

use super::work_folder::WorkFolder;
use super::{FILES_PREFIX, LAYOUT, MANIFEST_ENTRY, Manifest, ROWS_ENTRY, Summary, up_store_folder};
use crate::store_copy::{self, CopyRequest, Location};
use crate::store_identity;
use actors_admin::store_identity::{Renewal, RestoredBackup};
use actors_files::inventory::is_blob_name;
use actors_files::mark::Claim;
use anyhow::{Context, Result, anyhow, bail, ensure};
use cells_config::Config;
use cells_machine::data_directory::{DataDirectory, LOCK_FILE, RESTORING_FILE, STORE_FILE};
use cells_machine::database_marker::DatabaseMarker;
use cells_machine::rehearsal_marker::RehearsalMarker;
use cells_operator::caller::this_process;
use cells_store_redb::dump::{FORMAT, OfflineStore, RawRow};
use cluster::host::Host;
use indicatif::{ProgressBar, ProgressStyle};
use std::fs::{self, File};
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};
use zip::ZipArchive;

/// Number of bytes of rows in one transaction.
const TRANSACTION_BYTES: usize = 16 * 1024 * 1024;
/// Maximum size of the manifest, in bytes. It names about ten million files.
const MANIFEST_BYTES_MAX: u64 = 1 << 30;

/// A backup whose checksums are all correct.
pub struct Verified {
    zip: ZipArchive<BufReader<File>>,
    manifest: Manifest,
    is_rehearsal: bool,
}

impl Verified {
    /// Returns what the backup contains.
    pub fn summary(&self) -> &Summary {
        &self.manifest.summary
    }

    /// Makes its restore a rehearsal. The store then acts on nothing that the installation uses.
    #[must_use]
    pub fn for_rehearsal(self) -> Self {
        Self { is_rehearsal: true, ..self }
    }

    fn restored_with(&self, claim: Option<Claim>) -> RestoredBackup {
        RestoredBackup {
            lost_since_us: self.summary().lost_period_start(),
            is_rehearsal: self.is_rehearsal,
            claim,
        }
    }

    /// Records in the directory whether it holds a rehearsal, and that rehearsal's database. A rehearsal needs a
    /// directory of its own, because it writes and deletes files there.
    fn mark_directory(&self, directory: &Path, database: &str) -> Result<()> {
        if !self.is_rehearsal {
            return Ok(RehearsalMarker::remove(directory)?);
        }

        let is_own =
            |entry: fs::DirEntry| entry.file_name() == LOCK_FILE || entry.file_name() == "lost+found";
        ensure!(
            RehearsalMarker::read(directory).is_some() || fs::read_dir(directory)?.flatten().all(is_own),
            "a rehearsal needs an empty data directory, but {} is not; nothing was written. Name another with --data",
            directory.display()
        );
        Ok(RehearsalMarker::write(directory, database)?)
    }
}

fn damaged(path: &Path, why: &dyn std::fmt::Display) -> anyhow::Error {
    let shown = path.display();
    anyhow!("{shown} is damaged, truncated or not a backup ({why}). Copy it again, or use another backup")
}

/// Returns an archive's summary, without verifying the rest. If the summary does not name the store, as up to version
/// 0.4.0, the store's identity is read from the rows.
pub fn describe(path: &Path) -> Result<Summary> {
    let (mut zip, Manifest { mut summary, .. }) = open(path)?;
    if summary.store.is_some() {
        return Ok(summary);
    }

    let mut rows = BufReader::new(zip.by_name(ROWS_ENTRY)?);
    for _ in 0..summary.rows {
        let row = RawRow::decode(&mut rows)?;
        if row.is_past_identity() {
            break;
        }
        summary.store = row.identity().map(|identity| identity.to_string()).or(summary.store);
    }
    Ok(summary)
}

/// Opens an archive, and reads its manifest.
fn open(path: &Path) -> Result<(ZipArchive<BufReader<File>>, Manifest)> {
    let shown = path.display();
    ensure!(!path.is_dir(), "{shown} is a folder; name the file that `waggle admin backup` wrote");
    let file = File::open(path).with_context(|| format!("cannot open {shown}"))?;
    let damaged = |why: &dyn std::fmt::Display| damaged(path, why);
    let mut zip = ZipArchive::new(BufReader::new(file)).map_err(|error| damaged(&error))?;
    if zip.index_for_name(MANIFEST_ENTRY).is_none() && zip.index_for_name("users.json").is_some() {
        bail!("{shown} is a Slack export, not a backup; use `waggle admin import`");
    }
    let mut text = Vec::new();
    let entry = zip.by_name(MANIFEST_ENTRY).map_err(|_| damaged(&format!("it has no {MANIFEST_ENTRY}")))?;
    entry.take(MANIFEST_BYTES_MAX).read_to_end(&mut text).map_err(|error| damaged(&error))?;
    let manifest: Manifest = serde_json::from_slice(&text).map_err(|error| damaged(&error))?;
    if manifest.layout > LAYOUT || manifest.summary.store_format > FORMAT {
        bail!("{shown} was written by a newer version of Waggle; restore it with that version");
    }
    Ok((zip, manifest))
}

/// Reads a whole backup and verifies its checksums.
pub fn verify(path: &Path, progress: &ProgressBar) -> Result<Verified> {
    let (mut zip, manifest) = open(path)?;
    let damaged = |why: &dyn std::fmt::Display| damaged(path, why);

    if let Some(name) = manifest.blobs.iter().find(|name| !is_blob_name(name)) {
        return Err(damaged(&format!("{name:?} is not the name of a stored file")));
    }
    for name in manifest.blobs.iter().map(|name| format!("{FILES_PREFIX}{name}")) {
        let read = zip.by_name(&name).map_err(io::Error::from);
        read.and_then(|entry| io::copy(&mut progress.wrap_read(entry), &mut io::sink()))
            .map_err(|error| damaged(&format!("{name}: {error}")))?;
    }
    let mut backup = Verified { zip, manifest, is_rehearsal: false };
    backup.read_rows(progress, |_| Ok(())).map_err(|error| damaged(&format!("{ROWS_ENTRY}: {error}")))?;
    Ok(backup)
}

/// A locked data directory that has no store.
pub struct Destination {
    directory: DataDirectory,
    /// The folder that receives the store file.
    store_folder: PathBuf,
}

impl Destination {
    /// Creates and locks the directory. With `is_for_up`, the store goes where `waggle up` expects it.
    pub fn lock(data: &Path, is_for_up: bool) -> Result<Self> {
        let directory = lock(data)?;
        let root = directory.path().to_owned();
        let of_up = up_store_folder(directory.path());
        for file in [root.join(STORE_FILE), of_up.join(STORE_FILE)] {
            ensure!(
                file.symlink_metadata().is_err(),
                "the data directory is not empty: {} exists and was left unchanged. Move the directory away, or \
                 choose another",
                file.display()
            );
        }
        Ok(Self { directory, store_folder: if is_for_up { of_up } else { root } })
    }

    /// Returns the path of a file in the directory.
    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Gives a complete, closed file an identity of its own, makes it the directory's store, and returns its new path.
    pub(crate) async fn install(&self, host: &Host, file: &Path, renewal: Renewal) -> Result<PathBuf> {
        Box::pin(store_identity::renew_file(host, file, renewal)).await?;
        let installed = self.store_folder.join(STORE_FILE);
        fs::create_dir_all(&self.store_folder)?;
        fs::rename(file, &installed)?;
        DatabaseMarker::remove_all(self.directory.path())?;
        File::open(&self.store_folder)?.sync_all()?;
        File::open(self.directory.path())?.sync_all()?;
        Ok(installed)
    }
}

/// The file that keeps a node from starting after a restore was interrupted. A restore that reports its end removes it.
struct Unfinished(PathBuf);

impl Unfinished {
    fn begin(directory: &Path) -> Result<Self> {
        let path = directory.join(RESTORING_FILE);
        File::create(&path).with_context(|| format!("cannot create {}", path.display()))?;
        File::open(directory)?.sync_all()?;
        Ok(Self(path))
    }
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0); // it may have become the store's file
    }
}

/// Writes the files to the configured file storage, and then the store.
#[cluster::boxed]
pub async fn restore(
    host: &Host,
    backup: &mut Verified,
    (destination, config): (&Destination, &Config),
    progress: &ProgressBar,
) -> Result<()> {
    let data = destination.directory.path();
    backup.mark_directory(data, "")?;
    let partial = Unfinished::begin(data)?;
    let claim = Box::pin(files::restore(host, backup, (data, config), progress)).await?;

    // The file has the log of its identity, and so its last rollback.
    let renewal = Renewal::complete(None).after_restore(this_process(), backup.restored_with(claim));
    let written = match backup.write_store(&partial.0, progress) {
        Ok(()) => destination.install(host, &partial.0, renewal).await,
        Err(error) => Err(error),
    };
    let file = written.context("cannot write the store; check the free space and run the command again")?;
    Box::pin(store_copy::audit::record_in_file(host, &file, "store.restore")).await;
    Ok(())
}

/// Like [`restore`], into a database. It copies a temporary store in the data directory, so it can be resumed.
pub async fn restore_to_database(
    host: &Host,
    backup: &mut Verified,
    (to, config): (Location, &cells_config::Config),
    progress: &ProgressBar,
) -> Result<()> {
    let directory = lock(&config.node.data)?;
    backup.mark_directory(directory.path(), &to.to_string())?;
    let _unfinished = Unfinished::begin(directory.path())?;
    let claim = Box::pin(files::restore(host, backup, (directory.path(), config), progress)).await?;

    let folder = WorkFolder::create(directory.path())?;
    backup.write_store(&folder.path().join(STORE_FILE), progress).with_context(|| {
        format!(
            "cannot unpack the store in {}; check the free space, or pass another --data",
            folder.path().display()
        )
    })?;
    let request = CopyRequest::new(Location::Directory(folder.path().to_owned()), to, config, false);
    progress.set_style(ProgressStyle::with_template("{msg} {wide_bar} {human_pos}/{human_len}")?);
    Box::pin(store_copy::copy(host, &request, Some(backup.restored_with(claim)), progress)).await?;
    // A directory with a store of its own has only lent its space.
    let stores = [directory.path().join(STORE_FILE), up_store_folder(directory.path()).join(STORE_FILE)];
    if !stores.iter().any(|file| file.exists())
        && let Err(error) = DatabaseMarker::write(directory.path(), &request.to.to_string())
    {
        eprintln!(
            "waggle: warning: the data is restored, but its directory has no note of the database: {error}"
        );
    }
    Ok(())
}

fn lock(data: &Path) -> Result<DataDirectory> {
    DataDirectory::lock(data)
        .map_err(|error| anyhow!("{error}; stop that process, or choose another directory"))
}

impl Verified {
    /// Passes all rows to `write`, a transaction's worth at a time.
    fn read_rows(
        &mut self,
        progress: &ProgressBar,
        mut write: impl FnMut(&[RawRow]) -> Result<()>,
    ) -> Result<()> {
        let mut entry = BufReader::new(progress.wrap_read(self.zip.by_name(ROWS_ENTRY)?));
        let mut rows = Vec::new();
        let mut bytes = 0;
        for _ in 0..self.manifest.summary.rows {
            let row = RawRow::decode(&mut entry)?;
            bytes += row.size();
            rows.push(row);
            if bytes >= TRANSACTION_BYTES {
                write(&std::mem::take(&mut rows))?;
                bytes = 0;
            }
        }
        // The read that reaches the end verifies the entry's checksum.
        ensure!(entry.read(&mut [0])? == 0, "it has more rows than the manifest says");
        write(&rows)
    }

    fn write_store(&mut self, path: &Path, progress: &ProgressBar) -> Result<()> {
        if path.exists() {
            fs::remove_file(path)?;
        }
        let store = OfflineStore::open(path)?;
        self.read_rows(progress, |rows| Ok(store.insert(rows)?))?;
        Ok(store.close()?)
    }
}
