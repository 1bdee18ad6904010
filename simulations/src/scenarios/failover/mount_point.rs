//! The folder in which one incarnation of a node expects the shared volume.

use actors_files::blobs::{BlobFuture, BlobReader, BlobStore, BlobWriter};
use actors_files::memory::MemoryBlobs;
use bytes::Bytes;
use cluster::host::Host;
use std::ops::Range;
use std::time::Duration;

/// Until the volume is mounted, the folder is an ordinary one on the machine's disk. The volume then hides its content.
pub(super) struct MountPoint {
    pub(super) host: Host,
    pub(super) volume: MemoryBlobs,
    pub(super) underneath: MemoryBlobs,
    /// By the host's monotonic clock.
    pub(super) mounted_at: Duration,
}

impl MountPoint {
    fn visible(&self) -> &MemoryBlobs {
        if self.host.monotonic() < self.mounted_at { &self.underneath } else { &self.volume }
    }
}

impl BlobStore for MountPoint {
    fn keep(&self, name: &str, bytes: Bytes) -> BlobFuture<bool> {
        self.visible().keep(name, bytes)
    }

    fn write(&self, name: &str) -> BlobFuture<Box<dyn BlobWriter>> {
        self.visible().write(name)
    }

    fn read(&self, name: &str, range: Option<Range<u64>>) -> BlobFuture<Option<BlobReader>> {
        self.visible().read(name, range)
    }

    fn rename(&self, from: &str, to: &str) -> BlobFuture<bool> {
        self.visible().rename(from, to)
    }

    fn remove(&self, name: &str) -> BlobFuture<()> {
        self.visible().remove(name)
    }

    fn list(&self, folder: &str, prefix: &str) -> BlobFuture<Vec<String>> {
        self.visible().list(folder, prefix)
    }
}
