//! Lists all logs of a workspace. A store has no such index, so a new kind of system log must be added here.

use actors_store::live::with_deleted;
use actors_store::row_keys::RETENTION_USER;
use actors_store::{LogId, Store, StoreError, audit_log};
use proto::id::{ConversationId, UserId, WorkspaceId};

/// Maximum number of logs in a page.
const PAGE_LOGS: usize = 256;
/// The user parts of the system logs that their crates do not list.
const SYSTEM_USERS: [&str; 4] = [RETENTION_USER, "UNOTIFYCURSORS", "WDELETIONS", "WRECOVERY"];
/// The start of a cursor among the users. Before them, it is a conversation's id.
const USERS: &str = "users:";

/// Returns a page of the logs that a workspace may have, and the next cursor. The first cursor is empty.
///
/// The workspace's own log names the others. It comes last, so a removal in this order can be resumed.
pub async fn page(
    store: &dyn Store,
    workspace: &WorkspaceId,
    cursor: &str,
) -> Result<(Vec<LogId>, Option<String>), StoreError> {
    let (store, last, mut logs) = (with_deleted(store), system_logs(workspace), Vec::new());
    // A page has room for this many conversations, and as many users with two logs each.
    let limit = (PAGE_LOGS - last.len()) / 3;
    let after_user = cursor.strip_prefix(USERS).and_then(|user| UserId::parse(user).ok());
    if after_user.is_none() {
        let page = store.conversations(workspace, ConversationId::parse(cursor).ok(), limit).await?;
        logs.extend(page.rows.iter().map(|(channel, _)| LogId::of_conversation(workspace, channel)));
        if let Some((channel, _)) = page.rows.last().filter(|_| page.more) {
            return Ok((logs, Some(channel.to_string())));
        }
    }
    let page = store.users(workspace, after_user, limit).await?;
    for (user, _) in &page.rows {
        logs.extend([LogId::of_user(workspace, user), actors_notifications::user_log(workspace, user)]);
    }
    if let Some((user, _)) = page.rows.last().filter(|_| page.more) {
        return Ok((logs, Some(format!("{USERS}{user}"))));
    }
    logs.extend(last);
    Ok((logs, None))
}

fn system_logs(workspace: &WorkspaceId) -> Vec<LogId> {
    let named = |user| LogId::of_user(workspace, &UserId::parse(user).expect("the constant is a valid id"));
    let mut logs = actors_files::record_logs(workspace);
    logs.extend(SYSTEM_USERS.map(named));
    logs.extend(actors_notifications::shared_logs(workspace));
    logs.push(actors_channel::consumer::stored::shared_log(workspace));
    logs.extend([audit_log::of_workspace(workspace), LogId::of_workspace(workspace)]);
    logs
}
