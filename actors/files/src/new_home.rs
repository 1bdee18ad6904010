//! Continues the work on a workspace's files after a change of its home. Jobs and deletion records stay in their
//! region, so the new home derives them from the files.

use crate::blobs::BlobStore;
use crate::inventory::Inventory;
use crate::{BlobNames, FILES_FOLDER, content, pipeline};
use actors_context::Context;
use actors_slack::failure::Failure;
use bytes::Bytes;
use proto::id::WorkspaceId;
use proto::ts::Micros;
use proto::v1::FileScan;
use std::collections::BTreeSet;

/// Restarts the pending scans and the jobs of files since `since_us`, restores lost references to shared content, and
/// leaves unused content to the sweep. It can be repeated.
#[cluster::boxed]
pub async fn resume(
    context: &Context,
    blobs: &dyn BlobStore,
    workspace: &WorkspaceId,
    since_us: Micros,
) -> Result<(), Failure> {
    let stored = blobs.list(FILES_FOLDER, &format!("{workspace}-")).await?;
    let inventory = Inventory::read(&*context.store, workspace).await?;
    let mut used = BTreeSet::new();
    for (id, file) in &inventory.files {
        used.extend([id.as_str(), file.stored_under.as_str()]);
        content::restore_references(context, workspace, id, file).await?;
        if file.scan() == FileScan::Pending || id.created_us() >= since_us {
            Box::pin(pipeline::restart(context, workspace, id)).await?;
        }
    }
    for name in &stored {
        let Some((_, id)) = BlobNames::parse(name.split('/').next().unwrap_or_default()) else { continue };
        if !used.contains(id.as_str()) {
            blobs.keep(&BlobNames::new(workspace, &id).deletion_record(), Bytes::new()).await?;
        }
    }
    Ok(())
}
