//! Picks some of a store's files, to see whether a file storage has them.

use crate::blobs::{BlobError, BlobStore};
use crate::inventory;
use actors_context::{Context, Pages};
use actors_store::{LogId, READ_ROWS_MAX, StoreError};
use proto::v1::ItemKind;
use proto::v1::item_row::What;
use std::collections::BTreeSet;

/// The size of a sample, and the number of one user's newest files in it.
const BLOBS_MAX: usize = 32;
const FILES_PER_USER: usize = 8;
/// Maximum number of workspaces and users that are searched. A store without a file among them counts as having none.
const READS_MAX: usize = 2000;

/// Returns the names of some blobs that the file storage must have.
pub(super) async fn blobs(context: &Context) -> Result<BTreeSet<String>, StoreError> {
    let store = &context.store;
    let mut names = BTreeSet::new();
    let mut reads = 0;
    let mut is_enough = |names: &BTreeSet<String>| {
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
                names.extend(inventory::of_photo(&workspace, &user, &row).pop());

                let log = LogId::of_user(&workspace, &user);
                for (_, item) in store.items(&log, ItemKind::File, None, FILES_PER_USER).await?.rows {
                    let Some(What::KeptFile(kept)) = item.what else { continue };
                    names.extend(kept.file.and_then(|file| inventory::of_file(&workspace, &file).pop()));
                }
            }
        }
    }
    Ok(names)
}

/// Returns those of the blobs that a storage lacks.
pub(super) async fn missing(
    blobs: &dyn BlobStore,
    names: &BTreeSet<String>,
) -> Result<Vec<String>, BlobError> {
    let mut missing = Vec::new();
    for name in names {
        if blobs.read(name, Some(0..0)).await?.is_none() {
            missing.push(name.clone());
        }
    }
    Ok(missing)
}
