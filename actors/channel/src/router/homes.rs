//! Answers whether this region serves a workspace, and tells the node's parts when that changes.

use super::Router;
use crate::home::{self, Homes, Standing};
use crate::slot::SlotMsg;
use actors_store::{LogId, StoreError};
use cluster::jobs::{Job, JobError, Next, Work};
use futures::future::{BoxFuture, join_all, try_join_all};
use parking_lot::{Mutex, RwLock};
use proto::id::WorkspaceId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

/// Maximum time for which an append waits for the end of a pause, and the interval at which it checks.
const PAUSE_WAIT_MAX: Duration = Duration::from_secs(10);
const PAUSE_POLL_INTERVAL: Duration = Duration::from_millis(25);
/// Interval at which workspaces are checked whose standby has not answered.
const UNCONFIRMED_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Delay of the work that follows a change. All nodes learn of it meanwhile, and waiting posts go first.
const JOB_DELAY: Duration = Duration::from_secs(1);
const JOB_BACKOFF_MAX: Duration = Duration::from_secs(10);
/// Number of workspaces that one such job works on at a time.
const JOB_WORKSPACES_MAX: usize = 4;
/// Maximum number of concurrent reads of home records.
const READS_MAX: usize = 16;

type Listener = Box<dyn Fn(&WorkspaceId, Standing) + Send + Sync>;
type Step = BoxFuture<'static, Result<(), JobError>>;

/// The state of a node with peer regions.
pub(crate) struct HomeState {
    homes: Arc<dyn Homes>,
    listeners: RwLock<Vec<Listener>>,
    /// The workspaces for which work may have been left out, because their standby has not answered.
    unconfirmed: Mutex<BTreeSet<WorkspaceId>>,
}

impl Router {
    /// Makes the node act for a workspace only in its home. Call it once, before anything else uses the router.
    pub fn set_homes(&self, homes: Arc<dyn Homes>) {
        let state = HomeState { homes, listeners: RwLock::default(), unconfirmed: Mutex::default() };
        assert!(self.extensions().homes.set(state).is_ok(), "a node has one source of home records");
    }

    fn home_state(&self) -> Option<&HomeState> {
        self.extensions().homes.get()
    }

    /// Returns whether the node has peer regions.
    pub fn has_homes(&self) -> bool {
        self.home_state().is_some()
    }

    /// See [`Homes::is_outdated`].
    pub fn has_outdated_homes(&self) -> bool {
        self.home_state().is_some_and(|state| state.homes.is_outdated())
    }

    /// See [`Homes::last_generation`].
    pub fn last_generation(&self, workspace: &WorkspaceId) -> u32 {
        self.home_state().map_or(0, |state| state.homes.last_generation(workspace))
    }

    /// Returns a workspace's standing if the node has peer regions, and knows it without a read.
    pub fn known_standing(&self, workspace: &WorkspaceId) -> Option<Standing> {
        self.home_state()?.homes.cached(workspace)
    }

    /// Returns whether the node knows, without a read, that another region is a workspace's home.
    pub fn is_known_elsewhere(&self, workspace: &WorkspaceId) -> bool {
        self.known_standing(workspace).is_some_and(Standing::is_elsewhere)
    }

    /// Returns what this region may do for a workspace.
    pub async fn home_standing(&self, workspace: &WorkspaceId) -> Result<Standing, StoreError> {
        let Some(state) = self.home_state() else { return Ok(Standing::Served { generation: 0 }) };
        let standing = match state.homes.cached(workspace) {
            Some(standing) => standing,
            None => state.homes.standing(workspace).await?,
        };
        if matches!(standing, Standing::Unconfirmed { .. }) {
            self.watch_unconfirmed(state, workspace);
        }
        Ok(standing)
    }

    /// Like [`Self::home_standing`], for many workspaces.
    pub async fn standings(
        &self,
        workspaces: BTreeSet<WorkspaceId>,
    ) -> Result<BTreeMap<WorkspaceId, Standing>, StoreError> {
        let workspaces = Vec::from_iter(workspaces);
        let mut standings = Vec::new();
        for some in workspaces.chunks(READS_MAX) {
            let reads: Vec<_> = some.iter().map(|workspace| self.home_standing(workspace)).collect();
            standings.extend(try_join_all(reads).await?);
        }
        Ok(workspaces.into_iter().zip(standings).collect())
    }

    /// Returns whether background work for a workspace may run now. If not, a change is announced when it may.
    #[cluster::boxed]
    pub async fn serves(&self, workspace: &WorkspaceId) -> Result<bool, StoreError> {
        Ok(self.home_standing(workspace).await?.is_served())
    }

    /// Returns a workspace's generation, or an error unless this region is its home.
    pub async fn require_home(&self, workspace: &WorkspaceId) -> Result<u32, StoreError> {
        let standing = self.home_standing(workspace).await?;
        standing.obstacle().map_or(Ok(standing.generation()), |why| Err(StoreError::Unavailable(why.into())))
    }

    /// Like [`Self::require_home`], after waiting for the end of a pause.
    pub async fn wait_until_writable(&self, workspace: &WorkspaceId) -> Result<u32, StoreError> {
        let mut waited = Duration::ZERO;
        while matches!(self.home_standing(workspace).await?, Standing::Paused { .. }) {
            if waited >= PAUSE_WAIT_MAX {
                return Err(home::paused());
            }
            self.host().sleep(PAUSE_POLL_INTERVAL).await;
            waited += PAUSE_POLL_INTERVAL;
        }
        self.require_home(workspace).await
    }

    /// Returns why no node of this region will serve a workspace, if that is known.
    pub(super) async fn obstacle(&self, workspace: &WorkspaceId) -> Option<&'static str> {
        self.home_standing(workspace).await.ok()?.obstacle()
    }

    /// See [`Homes::discards`].
    pub async fn discards(&self, workspace: &WorkspaceId) -> Result<u32, StoreError> {
        let Some(state) = self.home_state() else { return Ok(0) };
        state.homes.discards(workspace).await
    }

    /// Reports that a workspace's home record has changed. The standing may be the same as before.
    pub fn announce_home(&self, workspace: &WorkspaceId, standing: Standing) {
        let Some(state) = self.home_state() else { return };
        if standing.is_elsewhere() {
            for slot in home::slots(workspace) {
                if let Some(handle) = self.0.slots[usize::from(slot.number())].lock().as_ref() {
                    let _ = handle.actor.cast(SlotMsg::Recheck(LogId::of_workspace(workspace)));
                }
            }
        }
        self.history().forget(workspace);
        state.listeners.read().iter().for_each(|listener| listener(workspace, standing));
    }

    /// Calls `listener` for each announcement. It must not block.
    pub fn on_home_change(&self, listener: impl Fn(&WorkspaceId, Standing) + Send + Sync + 'static) {
        if let Some(state) = self.home_state() {
            state.listeners.write().push(Box::new(listener));
        }
    }

    /// Starts a job that runs `step` soon after each announcement, with the standing at that time, until it succeeds.
    pub fn spawn_home_job(
        &self,
        name: &str,
        step: impl Fn(WorkspaceId, Standing) -> Step + Send + Sync + 'static,
    ) {
        if self.has_homes() {
            HomeJob { router: self.clone(), queue: Arc::default(), step: Box::new(step) }.spawn(name);
        }
    }

    /// Announces a workspace once its standby has answered, which changes no record.
    fn watch_unconfirmed(&self, state: &HomeState, workspace: &WorkspaceId) {
        let mut unconfirmed = state.unconfirmed.lock();
        if unconfirmed.insert(workspace.clone()) && unconfirmed.len() == 1 {
            self.host().spawn("unconfirmed homes", self.clone().announce_confirmed());
        }
    }

    async fn announce_confirmed(self) {
        let Some(state) = self.home_state() else { return };
        loop {
            self.host().sleep(UNCONFIRMED_POLL_INTERVAL).await;
            let workspaces = state.unconfirmed.lock().clone();
            for workspace in workspaces {
                match state.homes.standing(&workspace).await {
                    Ok(Standing::Unconfirmed { .. }) | Err(_) => continue,
                    Ok(standing) => self.announce_home(&workspace, standing),
                }
                let mut unconfirmed = state.unconfirmed.lock();
                unconfirmed.remove(&workspace);
                if unconfirmed.is_empty() {
                    return;
                }
            }
        }
    }
}

/// The announced workspaces that a job has yet to visit. It has at most one entry for each home record.
#[derive(Default)]
struct Queue {
    workspaces: Mutex<BTreeSet<WorkspaceId>>,
    added: Notify,
}

struct HomeJob {
    router: Router,
    queue: Arc<Queue>,
    step: Box<dyn Fn(WorkspaceId, Standing) -> Step + Send + Sync>,
}

impl HomeJob {
    fn spawn(self, name: &str) {
        let router = self.router.clone();
        let queue = self.queue.clone();
        router.on_home_change(move |workspace, _| {
            queue.workspaces.lock().insert(workspace.clone());
            queue.added.notify_one();
        });
        Job::on_demand(format!("{name} homes"))
            .backoff(JOB_DELAY, JOB_BACKOFF_MAX)
            .spawn(router.host(), self);
    }

    async fn visit(&self, workspace: WorkspaceId) -> Result<(), JobError> {
        let standing = self.router.home_standing(&workspace).await?;
        (self.step)(workspace, standing).await
    }
}

impl Work for HomeJob {
    async fn wait_for_work(&mut self) {
        self.queue.added.notified().await;
        self.router.host().sleep(JOB_DELAY).await;
    }

    async fn run(&mut self) -> Result<Next, JobError> {
        let workspaces = Vec::from_iter(std::mem::take(&mut *self.queue.workspaces.lock()));
        let mut failure: Option<String> = None;
        for some in workspaces.chunks(JOB_WORKSPACES_MAX) {
            let visits: Vec<_> = some.iter().map(|workspace| self.visit(workspace.clone())).collect();
            let results = join_all(visits).await;
            for (workspace, result) in some.iter().zip(results) {
                if let Err(error) = result {
                    self.queue.workspaces.lock().insert(workspace.clone());
                    failure = Some(format!("cannot follow the change of {workspace}'s home: {error}"));
                }
            }
        }
        failure.map_or(Ok(Next::AsScheduled), |failure| Err(failure.into()))
    }
}
