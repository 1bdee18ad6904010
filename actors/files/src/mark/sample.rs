//! Picks some of a store's files, to see whether a file storage has them.

use crate::blobs::{BlobError, BlobStore};
use crate::inventory::{self, Recorded};
use actors_context::{Context, Pages};
use actors_store::{LogId, READ_ROWS_MAX, StoreError};
use proto::v1::ItemKind;
use proto::v1::item_row::What;
use std::collections::BTreeMap;

/// The size of a sample, and the number of one user's files in it.
const BLOBS_MAX: usize = 64;
const FILES_PER_USER: usize = 16;
/// Maximum number of workspaces and users that are searched. A store without a file among them counts as having none.
const READS_MAX: usize = 2000;

/// The names of blobs, each with its size if that is known.
pub(super) type Sample = BTreeMap<String, Option<u64>>;

/// Returns some blobs that the file storage must have.
pub(super) async fn blobs(context: &Context) -> Result<Sample, StoreError> {
    let store = &context.store;
    let mut names = Sample::new();
    let mut reads = 0;
    let mut is_enough = |names: &Sample| {
        reads += 1;
        names.len() >= BLOBS_MAX || reads > READS_MAX
    };

    for (workspace, _) in store.workspaces().await? {
        if is_enough(&names) {
            break;
        }
        // A standby may not have received its copies yet.
        if !context.router.serves(&workspace).await? {
            continue;
        }

        let mut pages = Pages::new(|after| store.users(&workspace, after, READ_ROWS_MAX));
        while let Some(users) = pages.next_rows().await? {
            for (user, row) in users {
                if is_enough(&names) {
                    return Ok(names);
                }
                names.extend(inventory::of_photo(&workspace, &user, &row).pop().map(|name| (name, None)));

                let log = LogId::of_user(&workspace, &user);
                let files = store.items(&log, ItemKind::File, None, READ_ROWS_MAX).await?.rows;
                // A loss often concerns one period, so the sample is spread over time.
                let step = files.len().div_ceil(FILES_PER_USER).max(1);
                let oldest = files.len().saturating_sub(1);
                for (at, (_, item)) in files.into_iter().enumerate() {
                    if at % step != 0 && at != oldest {
                        continue;
                    }
                    let Some(What::KeptFile(kept)) = item.what else { continue };
                    let recorded = kept.file.and_then(|file| Recorded::of(&workspace, &file));
                    names.extend(recorded.map(|(name, recorded)| (name, Some(recorded.size))));
                }
            }
        }
    }
    Ok(names)
}

/// Returns those of the blobs that a storage lacks, or has with another size.
pub(super) async fn missing(blobs: &dyn BlobStore, names: &Sample) -> Result<Vec<String>, BlobError> {
    let mut missing = Vec::new();
    for (name, size) in names {
        let found = blobs.read(name, Some(0..0)).await?;
        if found.is_none_or(|found| size.is_some_and(|size| size != found.size)) {
            missing.push(name.clone());
        }
    }
    Ok(missing)
}
