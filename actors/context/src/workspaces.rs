//! Finds workspaces without listing them.

use crate::Context;
use actors_store::StoreError;
use parking_lot::Mutex;
use proto::id::WorkspaceId;
use proto::v1::WorkspaceRow;
use std::sync::Arc;
use std::time::Duration;

/// With more workspaces than this, a node remembers for [`MANY_LIFETIME`] that there is no only one. Anonymous
/// requests ask, and all their reads would go to the same rows.
const FEW_MAX: usize = 4;
const MANY_LIFETIME: Duration = Duration::from_secs(5);

/// The time until which the installation is known to have many workspaces.
#[derive(Clone, Default)]
struct ManyUntil(Arc<Mutex<Duration>>);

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
    let ManyUntil(many_until) = context.router.extensions().get_or_default();
    let now = context.host.monotonic();
    if now < *many_until.lock() {
        return Ok(None);
    }
    let mut page = context.store.workspace_page(None, FEW_MAX + 1).await?;
    if page.rows.len() > FEW_MAX {
        *many_until.lock() = now + MANY_LIFETIME;
    }
    Ok(if page.rows.len() == 1 { page.rows.pop() } else { None })
}
