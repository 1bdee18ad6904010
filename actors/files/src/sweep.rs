//! Removes the leftovers of abandoned uploads and interrupted deletions, and expired archives.

use super::blobs::BlobError;
use super::{BlobNames, FileStore, UPLOADS_FOLDER, access, content};
use actors_context::Context;
use actors_store::StoreError;
use cluster::jobs::{Job, JobError, Next, Work};
use std::collections::BTreeSet;
use std::time::Duration;

/// An upload is swept after this multiple of the upload timeout, so that it cannot be completed during the sweep.
pub(super) const AGE_FACTOR: u64 = 2;

/// The reason a sweep stopped early. The next sweep continues its work.
#[derive(Debug, thiserror::Error)]
pub enum SweepError {
    /// The blob store failed.
    #[error(transparent)]
    Blobs(#[from] BlobError),
    /// The store that holds file metadata failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Sweeps at startup and then once per upload timeout.
pub(super) fn start(context: &Context, store: &FileStore) {
    let interval = Duration::from_millis(store.limits.upload_ms.max(1000));
    Job::every("file sweep", interval).spawn(&context.host, Sweep(context.clone(), store.clone()));
}

struct Sweep(Context, FileStore);

impl Work for Sweep {
    async fn run(&mut self) -> Result<Next, JobError> {
        let files = sweep(&self.0, &self.1).await?;
        if files > 0 {
            tracing::info!(files, "removed abandoned uploads");
        }
        Box::pin(super::archives::sweep(&self.0, &self.1)).await?;
        Ok(Next::AsScheduled)
    }
}

/// Runs one sweep. Returns the number of files that had leftovers.
pub async fn sweep(context: &Context, store: &FileStore) -> Result<usize, SweepError> {
    let (now_us, max_age_us) = (context.host.now_us(), store.limits.upload_ms * 1000 * AGE_FACTOR);
    let mut swept = BTreeSet::new();
    for name in store.blobs.list(UPLOADS_FOLDER).await? {
        let Some((workspace, id)) = BlobNames::parse(name.split(['.', '#']).next().unwrap_or_default())
        else {
            continue;
        };
        if id.created_us().saturating_add(max_age_us) > now_us {
            continue;
        }
        if swept.insert(id.clone()) {
            match access::stored_metadata(context, &workspace, &id).await? {
                // Either the content was moved but the file was never created, or a deletion was interrupted.
                None => Box::pin(content::release(context, store, &workspace, &id)).await?,
                Some(kept) => {
                    let file = kept.file.unwrap_or_default();
                    Box::pin(content::discard_duplicate(context, store, &workspace, &id, &file)).await?;
                }
            }
        }
        store.blobs.remove(&format!("{UPLOADS_FOLDER}/{name}")).await?;
    }
    Ok(swept.len())
}
