//! The background job that advances the unfinished home records of this region.
//!
//! Owns: nothing durable. The records have the orders and the progress.
//! Promises: the owner of one fixed slot runs it, with one task per workspace.
//! May lose: the work since the last stored progress, which is then repeated.
//! Never does: let a failing workspace or an unreachable region hold up the others.

use crate::plan::Home;
use crate::region::Region;
use crate::steps::{Driver, Unreachable};
use actors_replication::{HomeRecord, StoreIds};
use cluster::jobs::{Job, JobError, Next, Work};
use cluster::node::RegionId;
use futures::future::RemoteHandle;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use proto::id::WorkspaceId;
use std::collections::{BTreeMap, BTreeSet};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::broadcast::Receiver;

/// Maximum number of workspaces that advance at a time. Most of a step is spent waiting for the other region.
const RUNNING_MAX: usize = 64;
/// Interval at which a node checks whether the job is its own, and whether a store has changed.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The pause before a workspace's failed step is repeated.
const RETRY_DELAY: Duration = Duration::from_secs(2);
/// The job's pause while any workspace fails. It delays the start of the others.
const BACKOFF: Duration = Duration::from_millis(250);

/// The end of a workspace's task. A region is the unreachable one for which the workspace waits.
type Ended = (WorkspaceId, Result<Option<RegionId>, JobError>);

enum Wait {
    Turn,
    Region(RegionId),
}

struct Runner {
    region: Region,
    unreachable: Unreachable,
    changes: Receiver<(WorkspaceId, Arc<HomeRecord>)>,
    /// Whether `queue` and `running` have all unfinished workspaces.
    has_listed: bool,
    /// The stores by which the records were listed, and when to read their ids again.
    stores: (StoreIds, Duration),
    queue: BTreeMap<WorkspaceId, Wait>,
    running: BTreeSet<WorkspaceId>,
    /// Dropping a handle cancels its task.
    tasks: FuturesUnordered<RemoteHandle<Ended>>,
    /// The last error of each failing workspace, and the time of its next attempt.
    failures: BTreeMap<WorkspaceId, (String, Duration)>,
}

pub(crate) fn spawn(region: Region) {
    let host = region.context.host.clone();
    let runner = Runner {
        changes: region.replication.changes(),
        region,
        unreachable: Unreachable::default(),
        has_listed: false,
        stores: Default::default(),
        queue: BTreeMap::new(),
        running: BTreeSet::new(),
        tasks: FuturesUnordered::new(),
        failures: BTreeMap::new(),
    };
    Job::on_demand("regions").backoff(BACKOFF, BACKOFF).spawn(&host, runner);
}

impl Runner {
    /// Waits for a changed record or an ended task, and notes it. Safe to cancel.
    async fn next_event(&mut self) {
        tokio::select! {
            biased;
            Some((id, result)) = self.tasks.next() => self.note_end(id, result),
            change = self.changes.recv() => match change {
                Ok((id, record)) => self.note_record(id, &Home::of((*record).clone())),
                Err(_) => self.has_listed = false,
            },
        }
    }

    fn note_record(&mut self, id: WorkspaceId, home: &Home) {
        let is_unfinished = home.record.home == *self.region.id()
            && (home.next_step().is_some() || home.clone().check_stores(&self.stores.0));
        if is_unfinished || self.queue.contains_key(&id) {
            self.queue.insert(id, Wait::Turn);
        }
    }

    fn note_end(&mut self, id: WorkspaceId, result: Result<Option<RegionId>, JobError>) {
        self.running.remove(&id);
        self.failures.remove(&id);
        match result {
            Ok(None) => {}
            Ok(Some(peer)) => _ = self.queue.entry(id).or_insert(Wait::Region(peer)),
            Err(error) => {
                let retry_at = self.region.context.host.monotonic() + RETRY_DELAY;
                self.failures.insert(id.clone(), (error.to_string(), retry_at));
                self.queue.insert(id, Wait::Turn);
            }
        }
    }

    fn start_tasks(&mut self) {
        let host = &self.region.context.host;
        let now = host.monotonic();
        let mut due = Vec::new();
        for (id, wait) in &self.queue {
            let retry_at = self.failures.get(id).map_or(Duration::ZERO, |(_, at)| *at);
            let is_blocked = matches!(wait, Wait::Region(peer) if self.unreachable.contains(peer));
            if retry_at <= now && !is_blocked && !self.running.contains(id) {
                due.push((retry_at, id.clone()));
            }
        }
        due.sort();

        for (_, id) in due.into_iter().take(RUNNING_MAX - self.running.len()) {
            self.queue.remove(&id);
            self.running.insert(id.clone());
            let driver = Driver { region: self.region.clone(), unreachable: self.unreachable.clone(), id };
            let (task, handle) = async move {
                let result = AssertUnwindSafe(driver.run()).catch_unwind().await;
                (
                    driver.id,
                    result.unwrap_or_else(|_| Err("it panicked; the node's log has the place".into())),
                )
            }
            .remote_handle();
            host.spawn("home record", task);
            self.tasks.push(handle);
        }
    }
}

impl Work for Runner {
    async fn wait_for_work(&mut self) {
        let host = self.region.context.host.clone();
        let _ = host.timeout(CHECK_INTERVAL, self.next_event()).await;
    }

    async fn run(&mut self) -> Result<Next, JobError> {
        while self.next_event().now_or_never().is_some() {}
        let region = self.region.clone();
        if !region.is_leader() {
            (self.has_listed, self.queue, self.running, self.tasks, self.failures) = Default::default();
        } else if !self.has_listed || region.context.host.monotonic() >= self.stores.1 {
            let ids = region.replication.store_ids().await?;
            self.has_listed &= ids == self.stores.0;
            self.stores = (ids, region.context.host.monotonic() + CHECK_INTERVAL);
            if !self.has_listed {
                region.scan(&mut |id, home| self.note_record(id, &home)).await?;
                self.has_listed = true;
            }
        }
        self.start_tasks();
        let waiting = self.queue.keys().filter(|id| !self.running.contains(*id)).count();
        metrics::gauge!("waggle_regions_unfinished_workspaces").set((waiting + self.running.len()) as f64);
        match self.failures.first_key_value() {
            Some((id, (error, _))) => Err(format!("workspace {id}: {error}").into()),
            None => Ok(Next::AsScheduled),
        }
    }
}
