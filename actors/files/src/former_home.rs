//! Removes the archives and unfinished uploads of a workspace that has left this region. They are not replicated, so
//! nobody can use them any more, and a deletion in the new home would not find them.

use crate::{UPLOADS_FOLDER, archives};
use actors_context::Context;
use actors_slack::failure::Failure;
use proto::id::WorkspaceId;

/// Removes a workspace's archives and unfinished uploads if another region is its home. It can be repeated.
pub async fn forget_if_elsewhere(context: &Context, workspace: &WorkspaceId) -> Result<(), Failure> {
    if !context.router.home_standing(workspace).await?.is_elsewhere() {
        return Ok(());
    }
    if let Some(store) = context.files.store() {
        for name in store.blobs.list(UPLOADS_FOLDER, &format!("{workspace}-")).await? {
            store.blobs.remove(&format!("{UPLOADS_FOLDER}/{name}")).await?;
        }
    }
    archives::forget(context, workspace).await
}
