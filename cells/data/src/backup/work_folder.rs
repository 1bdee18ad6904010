//! The folder for the temporary store file through which a database is saved or restored.

use anyhow::{Context, Result, ensure};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Name of the folder in the data directory.
const NAME: &str = "store.redb.staging";
/// A backup stops rather than leave less free space, in bytes. The node's journal and search index share the disk.
const FREE_BYTES_MIN: u64 = 256 * 1024 * 1024;

/// A private folder that is removed when it is dropped. Its user holds the data directory's lock.
pub(super) struct WorkFolder(PathBuf);

impl WorkFolder {
    pub(super) fn create(data: &Path) -> Result<Self> {
        Self::remove_leftover(data);
        let path = data.join(NAME);
        let created = fs::DirBuilder::new().mode(0o700).create(&path);
        created.with_context(|| format!("cannot create the temporary folder {}", path.display()))?;
        Ok(Self(path))
    }

    /// Removes the folder that a crash has left.
    pub(super) fn remove_leftover(data: &Path) {
        remove(&data.join(NAME));
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    /// Fails if the disk is nearly full.
    pub(super) fn check_space(&self) -> Result<()> {
        let stats = rustix::fs::statvfs(&self.0).ok().filter(|stats| stats.f_blocks > 0);
        ensure!(
            stats.is_none_or(|stats| stats.f_bavail.saturating_mul(stats.f_frsize) >= FREE_BYTES_MIN),
            "{} has no room for a temporary copy of the database. Grow the volume, or use another node",
            self.0.display()
        );
        Ok(())
    }
}

impl Drop for WorkFolder {
    fn drop(&mut self) {
        remove(&self.0);
    }
}

fn remove(folder: &Path) {
    if let Err(error) = fs::remove_dir_all(folder)
        && error.kind() != io::ErrorKind::NotFound
    {
        tracing::warn!(?folder, %error, "cannot remove a temporary copy of the database; remove it by hand");
    }
}
