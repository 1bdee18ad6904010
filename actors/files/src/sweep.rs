//! Removes the leftovers of abandoned uploads and interrupted deletions, and expired archives.

use super::blobs::BlobError;
use super::records::Rows;
use super::{BlobNames, FileStore, UPLOADS_FOLDER, access, content, deletion};
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_store::StoreError;
use cluster::jobs::{Job, JobError, Next, Work};
use proto::refusal::Refusal;
use proto::v1::FileRecord;
use std::collections::BTreeSet;
use std::time::Duration;

/// An upload is swept after this multiple of the upload timeout, so that it cannot be completed during the sweep.
pub(super) const AGE_FACTOR: u64 = 2;
/// Maximum delay of a gateway's first sweep in a cluster, whose slots may have no owners yet.
const FIRST_DELAY_MAX: Duration = Duration::from_secs(600);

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

/// Sweeps once per upload timeout. In a cluster, the first gateway to claim an interval does that for all.
pub(super) fn start(context: &Context, store: &FileStore) {
    let interval = Duration::from_millis(store.limits.upload_ms.max(1000));
    let delay = if context.placement.is_clustered() { interval.min(FIRST_DELAY_MAX) } else { Duration::ZERO };
    let sweep = Sweep { context: context.clone(), store: store.clone(), interval, is_unfinished: false };
    Job::every("file sweep", interval).first_after(delay).spawn(&context.host, sweep);
}

struct Sweep {
    context: Context,
    store: FileStore,
    interval: Duration,
    /// Whether this node's last sweep has failed. Its retry needs no new claim.
    is_unfinished: bool,
}

impl Sweep {
    /// Claims the current interval, and removes the earlier claims. Returns false if another gateway has it.
    #[cluster::boxed]
    async fn claim(&self) -> Result<bool, Refusal> {
        let context = &self.context;
        let rows = Rows::sweeps();
        let now_us = self.context.host.now_us();
        let start = format!("{:020}", now_us - now_us % self.interval.as_micros() as u64);
        if !rows.put(context, &start, FileRecord::default(), PutCondition::Absent).await? {
            return Ok(false);
        }
        for (other, _) in rows.all(&*context.store).await? {
            if other < start {
                rows.remove(context, &other).await?;
            }
        }
        Ok(true)
    }
}

impl Work for Sweep {
    async fn run(&mut self) -> Result<Next, JobError> {
        // The claim of an interval that is years ahead would never be removed.
        if self.context.router.clock().is_paused() {
            return Ok(Next::AsScheduled);
        }
        // If the claim fails, the disk may be full. The sweep then makes room, and a second one does no harm.
        let needs_claim = self.context.placement.is_clustered() && !self.is_unfinished;
        if needs_claim && matches!(self.claim().await, Ok(false)) {
            return Ok(Next::AsScheduled);
        }
        self.is_unfinished = true;
        let files = sweep(&self.context, &self.store).await?;
        if files > 0 {
            tracing::info!(files, "removed abandoned uploads");
        }
        Box::pin(super::archives::sweep(&self.context, &self.store)).await?;
        self.is_unfinished = false;
        Ok(Next::AsScheduled)
    }
}

/// Runs one sweep. Returns the number of files that had leftovers.
pub async fn sweep(context: &Context, store: &FileStore) -> Result<usize, SweepError> {
    let now_us = context.router.clock().trusted_us();
    let max_age_us = store.limits.upload_ms * 1000 * AGE_FACTOR;
    let mut swept = BTreeSet::new();

    for name in store.blobs.list(UPLOADS_FOLDER, "").await? {
        let Some((workspace, id)) = BlobNames::parse(name.split(['.', '#']).next().unwrap_or_default())
        else {
            continue;
        };
        if id.created_us().saturating_add(max_age_us) > now_us {
            continue;
        }
        // Only the home decides about completed content.
        let standing = context.router.home_standing(&workspace).await?;
        if !standing.is_served() && !standing.is_elsewhere() {
            continue;
        }

        if !swept.contains(&id) && standing.is_served() {
            let began_us = deletion::began_us(context, &workspace, &id).await?;
            match (access::stored_metadata(context, &workspace, &id).await?, began_us) {
                // Either the content was moved but the file was never created, or a deletion was interrupted.
                (None, _) => deletion::remove_remains(context, store, &workspace, &id).await?,
                // The deletion may still be running.
                (Some(_), Some(began_us)) if began_us.saturating_add(max_age_us) > now_us => continue,
                (Some(_), Some(_)) => {
                    let deleted = deletion::delete(context, store, &workspace, &id, None).await;
                    deleted.map_err(content::unfinished)?;
                }
                (Some(kept), None) => {
                    let file = kept.file.unwrap_or_default();
                    content::discard_duplicate(context, store, &workspace, &id, &file).await?;
                }
            }
        }

        swept.insert(id);
        store.blobs.remove(&format!("{UPLOADS_FOLDER}/{name}")).await?;
    }
    Ok(swept.len())
}
