//! Checks the last sync of each workspace's LDAP directory.

use actors::node::Node;
use actors::node::doctor::Finding;
use actors_sso::ldap::{self, sync::Status};
use proto::id::WorkspaceId;
use std::time::Duration;

const CHECK: &str = "directory";
/// Maximum time for reading the statuses.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Returns a finding for each directory.
pub(super) async fn check(node: &Node) -> Vec<Finding> {
    if node.is_rehearsal() {
        return Vec::new();
    }
    match node.context.host.timeout(TIMEOUT, ldap::statuses(&node.context)).await {
        Ok(Ok(statuses)) => statuses.iter().map(|(workspace, status)| judge(workspace, status)).collect(),
        _ => vec![Finding::skipped(CHECK, "the store has not said which workspaces have a directory")],
    }
}

fn judge(workspace: &WorkspaceId, status: &Status) -> Finding {
    let remedy = format!("Correct that, and run: waggle admin ldap sync --workspace {workspace}");
    if let Some(problem) = status.problem() {
        Finding::problem(CHECK, format!("{workspace}: {problem}"), remedy)
    } else if !status.gaps().is_empty() {
        Finding::problem(CHECK, format!("{workspace}: {}", status.gaps().join("; ")), remedy)
    } else if status.has_succeeded() {
        Finding::ok(CHECK, format!("{workspace}: the last sync was complete"))
    } else {
        Finding::skipped(CHECK, format!("{workspace}: no sync has run yet"))
    }
}
