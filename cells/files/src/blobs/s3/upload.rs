//! A streaming write to a bucket. A small blob takes one request, and a large one is sent in parts.

use super::S3Blobs;
use super::diagnosis::blob_error;
use actors_files::blobs::{BlobError, BlobFuture, BlobWriter};
use bytes::Bytes;
use futures::{FutureExt, future::BoxFuture};
use object_store::{MultipartUpload, ObjectStoreExt, path::Path as Name};

/// Size of every part but the last, and of the memory buffer per upload. S3 allows no smaller parts, and some services
/// require equal ones.
const PART_BYTES: usize = 5 * 1024 * 1024;

/// An upload in progress. It buffers one part, then accepts no more data until that part is written.
pub(super) struct S3Upload {
    blobs: S3Blobs,
    name: Name,
    part: Vec<u8>,
    /// The multipart upload, from the first full part until it is completed.
    parts: Option<Box<dyn MultipartUpload>>,
}

impl S3Upload {
    pub(super) fn new(blobs: S3Blobs, name: Name) -> Self {
        Self { blobs, name, part: Vec::new(), parts: None }
    }

    async fn write_part(&mut self) -> Result<(), BlobError> {
        let parts = match self.parts.take() {
            Some(parts) => parts,
            None => self.blobs.store.put_multipart(&self.name).await.map_err(blob_error)?,
        };
        self.parts.insert(parts).put_part(std::mem::take(&mut self.part).into()).await.map_err(blob_error)
    }
}

impl BlobWriter for S3Upload {
    fn write(&mut self, mut bytes: Bytes) -> BoxFuture<'_, Result<(), BlobError>> {
        async move {
            while !bytes.is_empty() {
                if self.part.len() == PART_BYTES {
                    self.write_part().await?;
                }
                let fits = bytes.len().min(PART_BYTES - self.part.len());
                self.part.extend_from_slice(&bytes.split_to(fits));
            }
            Ok(())
        }
        .boxed()
    }
    fn finish(mut self: Box<Self>) -> BlobFuture<()> {
        self.blobs.clone().guarded(async move {
            let last = std::mem::take(&mut self.part).into();
            let Some(parts) = &mut self.parts else {
                return self.blobs.store.put(&self.name, last).await.map(drop).map_err(blob_error);
            };
            parts.put_part(last).await.map_err(blob_error)?;
            parts.complete().await.map_err(blob_error)?;
            self.parts = None;
            Ok(())
        })
    }
}

impl Drop for S3Upload {
    /// Discards the parts of an unfinished upload. No listing shows them, so the sweep cannot.
    fn drop(&mut self) {
        let Some(mut parts) = self.parts.take() else { return };
        self.blobs.host.spawn("abort upload", async move {
            if let Err(error) = parts.abort().await {
                tracing::warn!(%error, "cannot discard the parts of an unfinished upload");
            }
        });
    }
}
