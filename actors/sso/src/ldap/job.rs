//! The job that syncs each directory when it is due.
//!
//! One shared log lists the workspaces that have a directory, so the others cost nothing. The node that owns a
//! workspace's log syncs it. A lock covers changes of owner, and syncs that a command has started.

use super::sync::{self, Options};
use super::{Error, settings};
use crate::records::Records;
use crate::scim::Tenant;
use actors_channel::router::Router;
use actors_context::Context;
use actors_store::system_logs::SystemLog;
use cluster::jobs::{Job, JobError, Next, Work};
use cluster::ownership::slots::Slot;
use futures::{FutureExt, StreamExt, stream};
use proto::id::WorkspaceId;
use proto::refusal::Refusal;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

/// The longest time between two looks at the list, which other nodes change.
const POLL_INTERVAL: Duration = Duration::from_secs(5 * 60);
/// The shortest time between two looks at the list.
const PAUSE_MIN: Duration = Duration::from_secs(1);
/// The pause after another sync was found running.
const LOCKED_PAUSE: Duration = Duration::from_secs(60);
/// Maximum number of workspaces that the job syncs concurrently.
const SYNCS_MAX: usize = 4;

/// Tells this node's job that settings or a status have changed.
#[derive(Clone, Default)]
struct Changed(Arc<Notify>);

/// The list has an item for each workspace. No workspace has the log's id, because generated ids are longer.
fn list(context: &Context) -> Records<'_, ()> {
    let nobody = WorkspaceId::parse("TLDAP").expect("the id is valid");
    Records::new(context, SystemLog::CURSORS.log(&nobody, "LDAP"), "ldap-workspace:")
}

pub(super) fn wake(context: &Context) {
    context.router.extensions().get_or_default::<Changed>().0.notify_one();
}

/// Adds a workspace to the list. Its settings must have been stored, or the job removes it again.
pub(super) async fn register(tenant: Tenant<'_>) -> Result<(), Refusal> {
    list(tenant.context).put(tenant.workspace.as_str(), &()).await?;
    wake(tenant.context);
    Ok(())
}

async fn register_if_configured(tenant: Tenant<'_>) -> Result<(), Refusal> {
    match settings::read(tenant.context, tenant.workspace).await? {
        Some(_) => register(tenant).await,
        None => Ok(()),
    }
}

/// Returns the status of each directory of this region's workspaces.
#[cluster::boxed]
pub async fn statuses(context: &Context) -> Result<Vec<(WorkspaceId, sync::Status)>, Error> {
    let mut statuses = Vec::new();
    for workspace in list(context).all().await?.into_keys().filter_map(|id| WorkspaceId::parse(&id).ok()) {
        if context.router.serves(&workspace).await? && settings::read(context, &workspace).await?.is_some() {
            let status = sync::status(context, &workspace).await?;
            statuses.push((workspace, status));
        }
    }
    Ok(statuses)
}

fn is_local(context: &Context, workspace: &WorkspaceId) -> bool {
    context.router.is_local(Router::slot(&Context::workspace(workspace)))
}

pub(super) fn start(context: &Context) {
    let changed = context.router.extensions().get_or_default();
    let syncs = Syncs { context: context.clone(), changed, pause: Duration::ZERO };
    Job::on_demand("ldap sync").spawn(&context.host, syncs);
    // Each storing region has its own list, which lacks a workspace that has just arrived.
    let shared = context.clone();
    context.router.spawn_home_job("ldap", move |workspace, _| {
        let context = shared.clone();
        let step = async move {
            if is_local(&context, &workspace) && context.router.serves(&workspace).await? {
                register_if_configured(Tenant { context: &context, workspace: &workspace }).await?;
            }
            Ok::<(), JobError>(())
        };
        step.boxed()
    });
}

struct Syncs {
    context: Context,
    changed: Changed,
    /// The time until the next workspace is due.
    pause: Duration,
}

/// The state of a workspace after a visit.
struct Visited {
    due_in: Duration,
    is_failing: bool,
}

/// Syncs a workspace if it is due. Returns `None` if this region has nothing to sync for it.
async fn visit(context: Context, workspace: WorkspaceId) -> Result<Option<Visited>, Error> {
    let tenant = Tenant { context: &context, workspace: &workspace };
    if !context.router.serves(&workspace).await? {
        return Ok(None);
    }
    let Some(settings) = settings::read(&context, &workspace).await? else {
        list(&context).remove(workspace.as_str()).await?;
        // Settings may have been stored since the read.
        register_if_configured(tenant).await?;
        return Ok(None);
    };
    if settings.sync_seconds == 0 {
        return Ok(None);
    }

    let mut status = sync::status(&context, &workspace).await?;
    if status.due_in(&settings, context.host.now_us()).is_zero() {
        match sync::run_locked(tenant, Options::default()).await {
            // The status has the directory's problem. It is not the job's, which goes on with the other workspaces.
            Ok(_) | Err(Error::Directory(_)) => status = sync::status(&context, &workspace).await?,
            Err(error) => return Err(error),
        }
    }

    let due_in = status.due_in(&settings, context.host.now_us());
    // It is still due if another sync holds the lock.
    let due_in =
        if due_in.is_zero() { LOCKED_PAUSE.min(Duration::from_secs(settings.sync_seconds)) } else { due_in };
    Ok(Some(Visited { due_in, is_failing: status.problem.is_some() || !status.gaps().is_empty() }))
}

impl Work for Syncs {
    async fn wait_for_work(&mut self) {
        // The timeout only means that the next workspace is due.
        let _ = self.context.host.timeout(self.pause, self.changed.0.notified()).await;
    }

    async fn run(&mut self) -> Result<Next, JobError> {
        let context = &self.context;
        self.pause = POLL_INTERVAL;
        let mut visits = Vec::new();
        if Slot::all().any(|slot| context.router.is_local(slot)) {
            let listed = list(context).all().await?.into_keys().filter_map(|id| WorkspaceId::parse(&id).ok());
            visits.extend(
                listed.filter(|id| is_local(context, id)).map(|id| visit(context.clone(), id).boxed()),
            );
        }

        let mut running = stream::iter(visits).buffer_unordered(SYNCS_MAX).boxed();
        let mut failing = 0_u32;
        let mut last_error = None;
        while let Some(result) = running.next().await {
            match result {
                Ok(Some(visited)) => {
                    self.pause = self.pause.min(visited.due_in.max(PAUSE_MIN));
                    failing += u32::from(visited.is_failing);
                }
                Ok(None) => {}
                Err(error) => {
                    failing += 1;
                    last_error = Some(error);
                }
            }
        }

        metrics::gauge!("waggle_ldap_syncs_failing").set(failing);
        last_error.map_or(Ok(Next::AsScheduled), |error| Err(error.into()))
    }
}
