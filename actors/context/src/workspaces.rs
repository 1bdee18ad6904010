//! Finds workspaces without listing them.

use crate::Context;
use actors_store::StoreError;
use proto::id::WorkspaceId;
use proto::v1::WorkspaceRow;
use std::time::Duration;

/// With more workspaces than this, a node remembers for [`MANY_LIFETIME`] that there is no only one. Anonymous
/// requests ask, and all their reads would go to the same rows.
const FEW_MAX: usize = 4;
const MANY_LIFETIME: Duration = Duration::from_secs(5);

/// The time until which the installation is known to have many workspaces.
#[derive(Clone)]
struct ManyUntil(Duration);

/// Returns a workspace's row, unless the workspace is deleted.
#[cluster::boxed]
pub async fn row(context: &Context, workspace: &WorkspaceId) -> Result<Option<WorkspaceRow>, StoreError> {
    context.store.workspace(workspace).await
}

/// Returns the workspace whose id is this text.
pub async fn with_id(context: &Context, text: &str) -> Result<Option<WorkspaceId>, StoreError> {
    let Ok(id) = WorkspaceId::parse(text) else { return Ok(None) };
    Ok(row(context, &id).await?.map(|_| id))
}

/// Returns the installation's workspace, if it has exactly one.
pub async fn only(context: &Context) -> Result<Option<(WorkspaceId, WorkspaceRow)>, StoreError> {
    let extensions = context.router.extensions();
    let now = context.host.monotonic();
    if extensions.get::<ManyUntil>().is_some_and(|until| now < until.0) {
        return Ok(None);
    }
    let mut page = context.store.workspace_page(None, FEW_MAX + 1).await?;
    if page.rows.len() > FEW_MAX {
        extensions.insert(ManyUntil(now + MANY_LIFETIME));
    }
    Ok(page.rows.pop().filter(|_| page.rows.is_empty()))
}
