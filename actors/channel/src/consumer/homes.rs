//! Leaves out the workspaces that this region does not serve, and catches up with one that arrives.

use super::{Consumer, ConsumerError};
use crate::home::{self, Standing};
use actors_store::LogId;
use futures::FutureExt;
use proto::id::WorkspaceId;
use std::collections::BTreeSet;

impl Consumer {
    fn reads(&self, standing: Standing) -> bool {
        standing.is_served() || (self.0.sink.reads_copies() && standing.has_logs())
    }

    /// Returns whether the sink gets a workspace's events now.
    pub(super) async fn reads_workspace(&self, workspace: &WorkspaceId) -> Result<bool, ConsumerError> {
        Ok(self.reads(self.0.router.home_standing(workspace).await?))
    }

    /// Returns the workspaces of those logs whose events the sink does not get now.
    pub(super) async fn left_out(&self, logs: &[LogId]) -> Result<BTreeSet<WorkspaceId>, ConsumerError> {
        if !self.0.router.has_homes() {
            return Ok(BTreeSet::new());
        }
        let workspaces = logs.iter().map(|log| log.workspace.clone()).collect();
        let mut standings = self.0.router.standings(workspaces).await?;
        standings.retain(|_, standing| !self.reads(*standing));
        Ok(standings.into_keys().collect())
    }

    pub(super) fn follow_homes(&self) {
        let this = self.clone();
        self.0.router.spawn_home_job(self.0.purpose, move |workspace, standing| {
            let this = this.clone();
            async move { Ok(this.follow_home(workspace, standing).await?) }.boxed()
        });
    }

    async fn follow_home(&self, workspace: WorkspaceId, standing: Standing) -> Result<(), ConsumerError> {
        if standing.is_elsewhere() {
            let _round = self.0.round.lock().await;
            self.0.sink.homed_elsewhere(workspace.clone()).await?;
        }
        let slots: BTreeSet<_> =
            home::slots(&workspace).into_iter().filter(|slot| self.follows(*slot)).collect();
        if !slots.is_empty() {
            Box::pin(super::sweep::sweep_workspace(self, &workspace, Some(&slots))).await?;
        }
        Ok(())
    }
}
