//! The contract for storing file content. Blob names are paths made of letters, digits, `-`, `.` and `/`.

use actors_slack::failure::Failure;
use bytes::Bytes;
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use proto::code;
use proto::refusal::Refusal;
use std::ops::Range;

/// The reason a blob operation failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BlobError {
    /// The storage is full. The partial write was discarded.
    #[error("file storage is full: {0}")]
    Full(String),
    /// The storage failed. The sweep removes any partial write.
    #[error("file storage failed: {0}")]
    Broken(String),
}

impl From<BlobError> for Failure {
    fn from(error: BlobError) -> Self {
        tracing::warn!(%error, "file storage operation failed");
        match error {
            BlobError::Full(_) => Self::named(code::STORAGE_LIMIT_REACHED),
            BlobError::Broken(why) => Refusal::Unavailable(why).into(),
        }
    }
}

/// The result of a blob operation. The future does not borrow the store.
pub type BlobFuture<T> = BoxFuture<'static, Result<T, BlobError>>;

/// A store for file content. Acknowledged writes survive a crash and are visible to every node that shares the store.
pub trait BlobStore: Send + Sync + 'static {
    /// Stores a small blob under an unused name. Returns false and changes nothing if the name exists.
    fn keep(&self, name: &str, bytes: Bytes) -> BlobFuture<bool>;
    /// Starts a streaming write. The blob is invisible until it is finished.
    fn write(&self, name: &str) -> BlobFuture<Box<dyn BlobWriter>>;
    /// Reads a range of a blob, or all of it. Returns `None` if it does not exist. The range must lie within the blob.
    fn read(&self, name: &str, range: Option<Range<u64>>) -> BlobFuture<Option<BlobReader>>;
    /// Renames a blob. Returns false if it does not exist.
    fn rename(&self, from: &str, to: &str) -> BlobFuture<bool>;
    /// Removes a blob, or a folder with its content. A missing name is not an error.
    fn remove(&self, name: &str) -> BlobFuture<()>;
    /// Lists the names in a folder that start with `prefix`, relative to the folder. They include leftovers of
    /// unfinished writes.
    fn list(&self, folder: &str, prefix: &str) -> BlobFuture<Vec<String>>;
}

/// A streaming write. If dropped before it finishes, it leaves either nothing or an entry that [`BlobStore::list`]
/// returns.
pub trait BlobWriter: Send {
    /// Appends bytes, with backpressure while earlier ones are being written.
    fn write(&mut self, bytes: Bytes) -> BoxFuture<'_, Result<(), BlobError>>;
    /// Finishes the write. Completes when the blob is durable.
    fn finish(self: Box<Self>) -> BlobFuture<()>;
}

/// A streaming read.
pub struct BlobReader {
    /// The size of the whole blob, in bytes.
    pub size: u64,
    /// The requested bytes, as a stream of chunks.
    pub pieces: BoxStream<'static, Result<Bytes, BlobError>>,
}

impl BlobReader {
    /// Collects all chunks. Use only for blobs known to be small.
    #[cluster::boxed]
    pub async fn read_to_end(mut self) -> Result<Vec<u8>, BlobError> {
        let mut contents = Vec::new();
        while let Some(piece) = self.pieces.next().await {
            contents.extend_from_slice(&piece?);
        }
        Ok(contents)
    }
}
