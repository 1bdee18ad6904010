//! Runs the steps of one workspace in its home. A step ends with a compare-and-set on the record that it started from,
//! so its work counts only if no order, failover or other node has intervened.

use crate::peer::{Request, Returned};
use crate::plan::{Home, Step};
use crate::region::Region;
use crate::{files, logs, recovery};
use actors_replication::{Divergence, HomeRecord, Stage};
use actors_store::{StoreError, audit_log};
use cluster::jobs::JobError;
use cluster::node::RegionId;
use futures::FutureExt;
use futures::future::{BoxFuture, join};
use parking_lot::Mutex;
use proto::id::WorkspaceId;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// The pause between two attempts to reach a region.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// A step stores its progress after this much work.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// The regions that did not answer. One task probes each, in place of all the workspaces that wait for it.
#[derive(Clone, Default)]
pub(crate) struct Unreachable(Arc<Mutex<BTreeSet<RegionId>>>);

impl Unreachable {
    pub(crate) fn contains(&self, peer: &RegionId) -> bool {
        self.0.lock().contains(peer)
    }

    async fn check(&self, region: &Region, peer: &RegionId) -> Result<(), JobError> {
        if !self.contains(peer) && region.reaches(peer).await {
            return Ok(());
        }
        if self.0.lock().insert(peer.clone()) {
            region.context.host.spawn("region probe", self.clone().probe(region.clone(), peer.clone()));
        }
        Err(format!("the region {peer} is unreachable").into())
    }

    async fn probe(self, region: Region, peer: RegionId) {
        while !region.reaches(&peer).await {
            region.context.host.sleep(PROBE_INTERVAL).await;
        }
        self.0.lock().remove(&peer);
    }
}

/// One walk through a workspace's logs.
#[derive(Clone, Copy)]
enum Pass {
    /// Checks that the standby's logs have nothing that the home has lost.
    Check,
    /// Replaces the logs that the standby has, which may include some that the home never had.
    Replace,
    Copy,
    Confirm,
    Remove,
}

/// The position within a step.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Progress {
    /// The generation and version of the record that the step started from.
    record: (u32, u64),
    /// The id of the standby's store when the step started.
    store: Option<u64>,
    pass: usize,
    cursor: String,
    pub(crate) logs: usize,
}

impl Progress {
    fn key(id: &WorkspaceId) -> String {
        format!("progress-{id}")
    }

    pub(crate) async fn read(
        region: &Region,
        id: &WorkspaceId,
        record: &HomeRecord,
    ) -> Result<Self, StoreError> {
        let note = region.replication.note(&Self::key(id)).await?;
        let start = Self { record: (record.generation, record.version), ..Self::default() };
        let stored = note.and_then(|note| serde_json::from_str::<Self>(&note).ok());
        Ok(stored.filter(|stored| stored.record == start.record).unwrap_or(start))
    }
}

/// The result of a step's work.
enum Done {
    /// The step is complete.
    Step,
    /// The same, and the standby's store with this id holds nothing that is unaccounted for.
    Proved(Option<u64>),
    /// Logs must be copied again.
    NeedsCopy,
}

pub(crate) struct Driver {
    pub(crate) region: Region,
    pub(crate) unreachable: Unreachable,
    pub(crate) id: WorkspaceId,
}

impl Driver {
    /// Runs steps until none is left, or returns the unreachable region that the next one needs.
    pub(crate) fn run(&self) -> BoxFuture<'_, Result<Option<RegionId>, JobError>> {
        Box::pin(async move {
            let mut has_confirmed = false;
            loop {
                let home = self.region.home(&self.id).await?;
                if home.record.home != *self.region.id() {
                    return Ok(None);
                }
                if self.check_stores(&home).boxed().await? {
                    continue;
                }

                let step = match home.next_step() {
                    // An earlier run's confirmation does not count: the target may have been restored from a snapshot
                    // since, and would become the home without the last events. Step back, and confirm again.
                    Some(Step::Pause | Step::HandOver) if !has_confirmed => Step::Resume,
                    Some(step) => step,
                    None => return Ok(None),
                };
                let result = self.advance(&home, step).boxed().await;
                has_confirmed = result.is_ok() && (has_confirmed || step == Step::Confirm);

                let Err(error) = result else { continue };
                // If the record has changed, the failed step may no longer be the next one.
                if self.region.home(&self.id).await? != home {
                    continue;
                }
                // A move that cannot go on must not keep writes waiting.
                if home.record.paused || home.plan.is_sync_temporary {
                    self.advance(&home, Step::Resume).boxed().await?;
                }
                return match home
                    .peer()
                    .filter(|peer| step != Step::Settle && self.unreachable.contains(peer))
                {
                    Some(peer) => Ok(Some(peer.clone())),
                    None => Err(format!(
                        "cannot {}, and will retry: {error}",
                        home.describe().unwrap_or_default()
                    )
                    .into()),
                };
            }
        })
    }

    /// Updates a record whose stores have changed. Returns whether they have.
    async fn check_stores(&self, home: &Home) -> Result<bool, StoreError> {
        let replication = &self.region.replication;
        let mut next = home.clone();
        if !home.clone().check_stores(&replication.store_ids().await?) {
            return Ok(false);
        }
        if let Some(peer) = home.peer().filter(|peer| !self.unreachable.contains(peer)) {
            // The record may be newer than the last contact. If the peer does not answer, that contact counts.
            let _ = replication.pull(peer).await;
        }
        let has_changed = next.check_stores(&replication.store_ids().await?);
        if has_changed {
            replication
                .replace(vec![(self.id.clone(), Some(home.record.clone()), next.into_record())])
                .await?;
        }
        Ok(has_changed)
    }

    async fn advance(&self, home: &Home, step: Step) -> Result<(), JobError> {
        let Self { region, id, .. } = self;
        let mut next = home.clone();
        if step == Step::Compare {
            next.record.stores.insert(region.id().clone(), region.replication.store_id().await?);
        }

        let done = self.work(home, step).boxed().await?;
        if let Done::Proved(store) = done {
            next.record.stores.extend(home.peer().cloned().zip(store));
        }
        let is_done = !matches!(done, Done::NeedsCopy);
        if is_done {
            next.complete(step);
        } else {
            next.record.stage = Stage::Copying;
        }

        let write = (id.clone(), Some(home.record.clone()), next.into_record());
        let Some(stored) = region.replication.replace(vec![write]).await?.pop().flatten() else {
            return Ok(());
        };
        tracing::debug!(workspace = %id, ?step, "finished a step between regions");

        let is_last = step == Step::HandOver || Home::of(stored).next_step().is_none();
        if let Some(peer) = home.peer().filter(|peer| is_last && !self.unreachable.contains(peer)) {
            // If this fails, the other region reads the record by itself.
            let _ = self.publish(peer).await;
        }
        if step == Step::HandOver && is_done {
            region.audit("workspace.moved", json!({ "workspace": id.as_str(), "target": home.peer() })).await;
        }
        Ok(())
    }

    async fn publish(&self, peer: &RegionId) -> Result<(), StoreError> {
        self.region.replication.publish(peer, std::slice::from_ref(&self.id)).await
    }

    /// Makes sure that a region has the current record.
    async fn agree(&self, peer: &RegionId) -> Result<(), JobError> {
        self.unreachable.check(&self.region, peer).await?;
        Ok(self.publish(peer).await?)
    }

    async fn work(&self, home: &Home, step: Step) -> Result<Done, JobError> {
        let Region { context, replication } = &self.region;
        let id = &self.id;
        let lost = home.record.generation.saturating_sub(1);
        match (step, home.peer()) {
            (Step::Settle, _) => {
                replication.wait_out_lease().await;
                if home.record.failed_over {
                    recovery::check_cuts(context, id, lost).boxed().await?;
                }
                files::resume(context, id).boxed().await?;
            }
            (Step::Resume | Step::Demote, _) | (_, None) => {}
            (Step::SetMode(_) | Step::Pause, Some(peer)) => self.agree(peer).await?,
            (Step::Compare, Some(peer)) => _ = self.walk(home, peer, &[Pass::Check]).await?,
            (Step::Detach, Some(peer)) if home.record.divergence == Divergence::Discarded => {
                return self.walk(home, peer, &[]).await;
            }
            (Step::Detach, Some(peer)) => {
                let done = self.walk(home, peer, &[Pass::Check]).await?;
                files::take_over(context, id).boxed().await?;
                return Ok(done);
            }
            (Step::HandOver, Some(peer)) => {
                join(self.agree(peer), replication.wait_out_lease()).await.0?;
                // Gateways append to this log too, and do not ship.
                if !replication.confirm_logs(id, vec![audit_log::of_workspace(id)]).await? {
                    return Ok(Done::NeedsCopy);
                }
            }
            (Step::Recover, Some(peer)) => {
                let done = self.walk(home, peer, &[]).await?;
                let old = Returned(self.region.clone(), peer.clone());
                let summary = recovery::recover(context, &old, id, lost).boxed().await?;
                files::take_over(context, id).boxed().await?;
                files::resume(context, id).boxed().await?;
                let mut args = json!(summary);
                args["workspace"] = id.as_str().into();
                self.region.audit("workspace.recovered", args).await;
                // Without the id of its store, the old home's tails are not replaced.
                return Ok(if summary.is_incomplete {
                    Done::Proved(Some(HomeRecord::LOST_STORE))
                } else {
                    done
                });
            }
            (Step::Copy, Some(peer)) => {
                actors_notifications::prepare_copy(context, id).await?;
                actors_deletion::prepare_copy(context, id).await?;
                self.walk(home, peer, &[Pass::Replace, Pass::Copy]).await?;
            }
            (Step::Confirm, Some(peer)) => {
                let done = self.walk(home, peer, &[Pass::Confirm]).await?;
                if !matches!(done, Done::NeedsCopy) {
                    files::copy(context, id).boxed().await?;
                }
                return Ok(done);
            }
            (Step::RemoveCopy, Some(peer)) => _ = self.walk(home, peer, &[Pass::Remove]).await?,
        }
        Ok(Done::Step)
    }

    /// Runs passes from the stored position, once all nodes of both regions act on the record.
    async fn walk(&self, home: &Home, peer: &RegionId, passes: &[Pass]) -> Result<Done, JobError> {
        let Region { context, replication } = &self.region;
        let id = &self.id;
        self.agree(peer).await?;
        replication.wait_out_lease().await;

        let mut progress = Progress::read(&self.region, id, &home.record).await?;
        let store = match home.record.standby {
            Some(_) => replication.check_standby(id, Vec::new()).await?,
            None => None,
        };
        if progress.store != store {
            progress = Progress { record: progress.record, store, ..Progress::default() };
        }

        // The calls above may have been the first contact since this region started. If the peer remembered a later
        // state of this store, the store is an older snapshot and now has a new id. The passes would treat its logs as
        // complete, although the peer may have the only copy of their last events. The next run compares them first.
        if home.clone().check_stores(&replication.store_ids().await?) {
            return Err("the store of a region has changed".into());
        }

        let mut stored_at = context.host.monotonic();
        while let Some(pass) = passes.get(progress.pass) {
            if replication.record(id).await?.as_deref() != Some(&home.record) {
                return Err("the home record has changed".into());
            }
            if !self.visit_page(peer, *pass, &mut progress).boxed().await? {
                return Ok(Done::NeedsCopy);
            }
            if context.host.monotonic() >= stored_at + PROGRESS_INTERVAL {
                replication.set_note(&Progress::key(id), Some(json!(progress).to_string())).boxed().await?;
                stored_at = context.host.monotonic();
            }
        }
        Ok(Done::Proved(store))
    }

    async fn visit_page(
        &self,
        peer: &RegionId,
        pass: Pass,
        progress: &mut Progress,
    ) -> Result<bool, JobError> {
        let Self { region, id, .. } = self;
        let cursor = progress.cursor.clone();
        let (page, next) = match pass {
            Pass::Check | Pass::Replace => region.logs_in(peer, id, &cursor).await?,
            Pass::Copy | Pass::Confirm => logs::page(&**region.replication.store(), id, &cursor).await?,
            Pass::Remove => {
                (Vec::new(), region.ask(peer, Request::Remove { workspace: id.to_string(), cursor }).await?)
            }
        };
        progress.logs += page.len();
        progress.pass += usize::from(next.is_none());
        progress.cursor = next.unwrap_or_default();
        Ok(match pass {
            _ if page.is_empty() => true,
            Pass::Check => region.replication.check_standby(id, page).await.map(|_| true)?,
            Pass::Confirm => region.replication.confirm_logs(id, page).await?,
            _ => region.replication.copy_logs(id, page).await.map(|_| true)?,
        })
    }
}
