//! Reports the protection that `region override` has taken away.
//!
//! It does not return by itself, because `sync` with an unreliable standby would stop the writes again.

use crate::plan::{Home, Protection};
use crate::region::Region;
use actors_replication::Mode;
use actors_store::StoreError;
use cluster::node::RegionId;
use proto::id::WorkspaceId;

/// Says what is missing, and how `command` restores it or gives it up.
fn describe(subject: &str, command: &str, present: &Protection, before: Mode) -> String {
    let mode = if before == Mode::Sync { "sync" } else { "async" };
    let (state, acceptance) = match present.standby {
        Some(_) => ("in async instead of sync, so a failover can lose acknowledged writes", "--mode async"),
        None => ("without a standby", "only --remove"),
    };
    let standby = present.standby.as_ref().map_or("REGION", RegionId::as_str);
    format!(
        "an override has left {subject} {state}. Once the standby's region answers, run `waggle admin {command} \
         --region {standby} --mode {mode}`. To accept the change, run it with {acceptance}"
    )
}

impl Region {
    /// Returns whether a workspace is homed here, and has less protection than before an override.
    async fn is_overridden(&self, id: &WorkspaceId, home: &Home) -> Result<bool, StoreError> {
        let is_marked = home.record.home == *self.id() && home.plan.overridden.is_some();
        // A deleted workspace keeps its record.
        Ok(is_marked && self.context.store.workspace(id).await?.is_some())
    }

    /// Returns at most one sentence about the workspaces, and one about the default for new ones.
    #[cluster::boxed]
    pub(crate) async fn lost_protection(&self) -> Vec<String> {
        let described = self.describe_overridden().await;
        described
            .unwrap_or_else(|error| vec![format!("the workspaces' protection cannot be checked: {error}")])
    }

    async fn describe_overridden(&self) -> Result<Vec<String>, StoreError> {
        let mut marked = Vec::new();
        let mut issues = Vec::new();
        self.scan(&mut |id, home| marked.extend(home.plan.overridden.map(|mode| (id, home, mode)))).await?;
        for (id, home, mode) in &marked {
            if self.is_overridden(id, home).await? {
                let command = format!("workspace standby --workspace {id}");
                let others =
                    if marked.len() > 1 { ". For others, see `waggle admin region workspaces`" } else { "" };
                issues.push(describe(id.as_str(), &command, &home.wanted(), *mode) + others);
                break;
            }
        }
        let default = self.default_protection().await?;
        issues.extend(
            default
                .overridden
                .map(|mode| describe("new workspaces", "region standby", &default.wanted, mode)),
        );
        Ok(issues)
    }
}
