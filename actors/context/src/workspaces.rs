//! Reads one workspace's row without listing all workspaces.

use crate::Context;
use actors_model::deletion::{WORKSPACE_NAME_ITEM_ID, renamed_workspace};
use actors_store::StoreError;
use proto::id::WorkspaceId;
use proto::v1::event::Body;
use proto::v1::{Event, ItemKind, WorkspaceCreated, WorkspaceRow};

/// Returns a workspace's row. It equals the first event of the workspace's log until a rename or a deletion redacts
/// that. The list of workspaces is read only if the log does not have that event, for example after retention.
pub async fn row(context: &Context, workspace: &WorkspaceId) -> Result<Option<WorkspaceRow>, StoreError> {
    let first =
        context.store.log(&Context::workspace(workspace), 0, 1).await.map(|mut page| page.events.pop());
    if let Ok(Some(Event { us, body: Some(Body::WorkspaceCreated(created)), .. })) = first {
        let WorkspaceCreated { name, domain } = created;
        if name.is_empty() {
            let item = context.store.item(
                &Context::workspace(workspace),
                ItemKind::Preference,
                WORKSPACE_NAME_ITEM_ID,
            );
            return Ok(item.await?.and_then(|item| renamed_workspace(&item, us)));
        }
        return Ok(Some(WorkspaceRow { name, domain, created_us: us, deleted: false }));
    }
    Ok(context.store.workspaces().await?.into_iter().find(|(id, _)| id == workspace).map(|(_, row)| row))
}
