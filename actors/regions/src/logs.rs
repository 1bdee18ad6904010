//! Lists all logs of a workspace. A store has no such index.

use actors_store::live::with_deleted;
use actors_store::system_logs::SystemLog;
use actors_store::{LogId, Store, StoreError, audit_log};
use proto::id::{ConversationId, UserId, WorkspaceId};

/// Maximum number of logs in a page.
const PAGE_LOGS: usize = 256;
/// The start of a cursor among the users. Before them, it is a conversation's id.
const USERS: &str = "users:";

/// Returns a page of the logs that a workspace may have, and the next cursor. The first cursor is empty.
///
/// The workspace's own log names the others. It comes last, so a removal in this order can be resumed.
#[cluster::boxed]
pub async fn page(
    store: &dyn Store,
    workspace: &WorkspaceId,
    cursor: &str,
) -> Result<(Vec<LogId>, Option<String>), StoreError> {
    let store = with_deleted(store);
    let last = system_logs(workspace);
    let mut logs = Vec::new();
    // A page has room for this many conversations, and as many users with two logs each.
    let limit = (PAGE_LOGS - last.len()) / 3;

    let after_user = cursor.strip_prefix(USERS).and_then(|user| UserId::parse(user).ok());
    if after_user.is_none() {
        let page = store.conversations(workspace, ConversationId::parse(cursor).ok(), limit).await?;
        logs.extend(page.rows.iter().map(|(channel, _)| LogId::of_conversation(workspace, channel)));
        if page.more
            && let Some((channel, _)) = page.rows.last()
        {
            return Ok((logs, Some(channel.to_string())));
        }
    }

    let page = store.users(workspace, after_user, limit).await?;
    for (user, _) in &page.rows {
        logs.extend([LogId::of_user(workspace, user), actors_notifications::user_log(workspace, user)]);
    }
    if page.more
        && let Some((user, _)) = page.rows.last()
    {
        return Ok((logs, Some(format!("{USERS}{user}"))));
    }

    logs.extend(last);
    Ok((logs, None))
}

fn system_logs(workspace: &WorkspaceId) -> Vec<LogId> {
    let logs = SystemLog::ALL.iter().flat_map(|family| family.logs(workspace));
    logs.chain([audit_log::of_workspace(workspace), LogId::of_workspace(workspace)]).collect()
}
