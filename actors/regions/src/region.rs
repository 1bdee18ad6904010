//! A node's access to its own region's home records.

use crate::plan::{Home, Protection};
use actors_admin::AdminError;
use actors_admin::audit::{Action, AuditLog, Caller, Outcome};
use actors_context::Context;
use actors_replication::{HomeRecord, Mode, Replication};
use actors_store::{READ_ROWS_MAX, StoreError};
use cluster::node::RegionId;
use cluster::ownership::slots::Slot;
use futures::future::try_join_all;
use proto::id::WorkspaceId;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Number of workspaces that a command reads or changes at a time.
pub(crate) const PAGE_WORKSPACES: usize = 128;
/// Maximum number of attempts to change a record that others change at the same time.
const UPDATE_ATTEMPTS_MAX: usize = 8;
/// The key of the note with the standby of new workspaces.
const DEFAULT_NOTE: &str = "default-standby";

/// Workspaces with their stored records.
pub(crate) type Records = Vec<(WorkspaceId, Option<HomeRecord>)>;

/// The standby of new workspaces.
#[derive(Serialize, Deserialize)]
pub(crate) struct DefaultProtection {
    #[serde(flatten)]
    pub(crate) wanted: Protection,
    /// See [`crate::plan::Plan::overridden`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) overridden: Option<Mode>,
}

#[derive(Clone)]
pub(crate) struct Region {
    pub(crate) context: Context,
    pub(crate) replication: Replication,
}

impl Region {
    pub(crate) fn of(context: &Context) -> Option<Self> {
        Some(Self { replication: Replication::of(context)?, context: context.clone() })
    }

    pub(crate) fn required(context: &Context) -> Result<Self, AdminError> {
        Self::of(context).ok_or_else(actors_admin::regions::no_peers)
    }

    pub(crate) fn id(&self) -> &RegionId {
        self.replication.region()
    }

    /// Returns whether this node runs the region's jobs. Two at a time do no harm.
    pub(crate) fn is_leader(&self) -> bool {
        self.context.router.is_local(Slot::new(0).expect("there is a first slot"))
    }

    /// Finds another storing region by its name.
    pub(crate) fn peer(&self, name: &str) -> Result<RegionId, AdminError> {
        let peers = self.replication.peers();
        peers.iter().find(|peer| peer.as_str() == name).cloned().ok_or_else(|| {
            let own = self.id();
            let others = peers.iter().map(RegionId::as_str).collect::<Vec<_>>().join(", ");
            AdminError::Usage(format!(
                "{name:?} is not another storing region: this is {own}, with the peers {others}"
            ))
        })
    }

    /// Decodes a record. A workspace without one is homed here.
    pub(crate) fn decode(&self, record: Option<HomeRecord>) -> Home {
        Home::of(record.unwrap_or_else(|| HomeRecord::new(self.id().clone())))
    }

    pub(crate) async fn record(&self, id: &WorkspaceId) -> Result<Option<HomeRecord>, StoreError> {
        Ok(self.replication.fresh_record(id).await?.as_deref().cloned())
    }

    pub(crate) async fn home(&self, id: &WorkspaceId) -> Result<Home, StoreError> {
        Ok(self.decode(self.record(id).await?))
    }

    pub(crate) async fn records_of(&self, ids: Vec<WorkspaceId>) -> Result<Records, StoreError> {
        let reads: Vec<_> = ids.iter().map(|id| self.record(id)).collect();
        let records = try_join_all(reads).await?;
        Ok(ids.into_iter().zip(records).collect())
    }

    /// Calls `visit` with every record.
    pub(crate) async fn scan(
        &self,
        visit: &mut (dyn FnMut(WorkspaceId, Home) + Send),
    ) -> Result<(), StoreError> {
        let mut after = None;
        let mut more = true;
        while more {
            let page = self.replication.records(after, READ_ROWS_MAX).await?;
            after = page.rows.last().map(|(id, _)| id.clone());
            more = page.more;
            page.rows.into_iter().for_each(|(id, record)| visit(id, Home::of(record)));
        }
        Ok(())
    }

    /// Applies `change` to the records of the workspaces that are still homed in `home`. Returns those that it
    /// changed, as they were before.
    pub(crate) async fn update(
        &self,
        home: &RegionId,
        mut records: Records,
        change: &(dyn Fn(&mut Home) + Sync),
    ) -> Result<Vec<(WorkspaceId, Home)>, StoreError> {
        let mut changed = Vec::new();
        for _ in 0..UPDATE_ATTEMPTS_MAX {
            let mut writes = Vec::new();
            for (id, stored) in records {
                let before = self.decode(stored.clone());
                let mut after = before.clone();
                change(&mut after);
                let after = after.into_record();
                if before.record.home == *home && after != before.record {
                    writes.push((id, stored, after));
                }
            }
            if writes.is_empty() {
                return Ok(changed);
            }

            let results = self.replication.replace(writes.clone()).await?;
            let mut lost = Vec::new();
            for ((id, before, _), result) in writes.into_iter().zip(results) {
                match result {
                    Some(_) => changed.push((id, self.decode(before))),
                    None => lost.push(id),
                }
            }
            // Another change came first, so these are decided again from their current records.
            records = self.records_of(lost).await?;
        }
        Err(StoreError::Unknown("other nodes keep changing the home records".to_owned()))
    }

    /// Returns the standby of new workspaces.
    pub(crate) async fn default_protection(&self) -> Result<DefaultProtection, StoreError> {
        let Some(note) = self.replication.note(DEFAULT_NOTE).await? else {
            return Ok(DefaultProtection { wanted: Protection::NONE, overridden: None });
        };
        serde_json::from_str(&note).map_err(|error| StoreError::Damaged(format!("{DEFAULT_NOTE}: {error}")))
    }

    pub(crate) async fn set_default_protection(
        &self,
        wanted: Protection,
        overridden: Option<Mode>,
    ) -> Result<(), StoreError> {
        let default =
            DefaultProtection { overridden: overridden.filter(|mode| !wanted.covers(*mode)), wanted };
        Box::pin(self.replication.set_note(DEFAULT_NOTE, Some(serde_json::json!(default).to_string()))).await
    }

    /// Adds something that happened without a request to this region to the operators' audit log.
    pub(crate) async fn audit(&self, verb: &str, args: Value) {
        let Context { host, store, router, .. } = &self.context;
        let action = Action::new(Caller::system("regions"), router.me().as_str(), verb, &args);
        let log = AuditLog::new(host.clone(), store.clone());
        if let Err(error) = log.record(action, Outcome::Done).await {
            actors_audit::report_failure(verb, &error);
        }
    }
}
