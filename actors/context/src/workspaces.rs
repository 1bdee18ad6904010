//! Reads one workspace's row without listing all workspaces.

use crate::Context;
use actors_store::StoreError;
use proto::id::WorkspaceId;
use proto::v1::event::Body;
use proto::v1::{Event, WorkspaceCreated, WorkspaceRow};

/// Returns a workspace's row. The row never changes, so it equals the first event of the workspace's log. The list of
/// workspaces is read only if the log does not have that event, for example after retention.
pub async fn row(context: &Context, workspace: &WorkspaceId) -> Result<Option<WorkspaceRow>, StoreError> {
    let first =
        context.store.log(&Context::workspace(workspace), 0, 1).await.map(|mut page| page.events.pop());
    if let Ok(Some(Event { us, body: Some(Body::WorkspaceCreated(created)), .. })) = first {
        let WorkspaceCreated { name, domain } = created;
        return Ok(Some(WorkspaceRow { name, domain, created_us: us }));
    }
    Ok(context.store.workspaces().await?.into_iter().find(|(id, _)| id == workspace).map(|(_, row)| row))
}
