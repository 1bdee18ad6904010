//! Retention: deletes the messages and files that are older than their workspace's period.
//!
//! A workspace with a period has a due row, which says when its oldest data expires. A pass reads the due rows of the
//! node's slots, and visits only the workspaces whose time has come. Every step can be repeated, so a pass that fails
//! or runs twice does no harm.

mod due;
mod files;
mod messages;
mod period;
mod scan;
pub mod unrecovered;
mod visit;

pub use due::{change_period, create_workspace, record_import};
pub use period::{ITEM_ID, Period, PeriodError};

use actors_context::Context;
use actors_store::READ_ROWS_MAX;
use actors_store::row_keys::is_retention_log;
use cluster::jobs::{Job, JobError, Next, Work};
use cluster::ownership::slots::Slot;
use futures::{FutureExt, StreamExt, stream};
use messages::ImportedTails;
use proto::id::WorkspaceId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use visit::Visit;

/// Maximum number of workspaces that a node visits concurrently.
const VISITS_MAX: usize = 8;
/// Maximum delay before the first pass, so that a node which restarts often still runs one.
const FIRST_DELAY_MAX: Duration = Duration::from_secs(60);
/// Minimum interval between passes.
const INTERVAL_MIN: Duration = Duration::from_millis(100);

/// The result of a part of a pass. The next pass continues one that has failed.
type PassResult<T = ()> = Result<T, JobError>;

/// The last failure of work that continues after a failure.
#[derive(Default)]
struct LastFailure(Option<JobError>);

impl LastFailure {
    fn check<T>(&mut self, subject: &impl std::fmt::Debug, result: PassResult<T>) -> Option<T> {
        let record = |error: JobError| {
            metrics::counter!("waggle_retention_failures_total").increment(1);
            tracing::warn!(?subject, %error, "cannot delete expired data; the next pass will retry");
            self.0 = Some(error);
        };
        result.map_err(record).ok()
    }
}

/// Runs a pass at every `retention_interval_ms`, for the lifetime of the node.
pub async fn run_periodically(context: Context) {
    let interval = Duration::from_millis(context.config.retention_interval_ms).max(INTERVAL_MIN);
    scan::follow_homes(&context);
    // A failure does not shorten the interval, for which an import must have been still.
    let job = Job::every("retention", interval).first_after(interval.min(FIRST_DELAY_MAX));
    job.backoff(interval, interval).run(context.host.clone(), Retention::new(context)).await;
}

/// One node's retention work.
pub struct Retention {
    context: Context,
    /// The imports that the previous pass found.
    imported: BTreeMap<WorkspaceId, ImportedTails>,
    failure: LastFailure,
}

impl Work for Retention {
    async fn run(&mut self) -> Result<Next, JobError> {
        self.pass().await;
        self.failure.0.take().map_or(Ok(Next::AsScheduled), Err)
    }
}

impl Retention {
    /// Creates the state before the first pass.
    pub fn new(context: Context) -> Self {
        Self { context, imported: BTreeMap::new(), failure: LastFailure::default() }
    }

    /// Deletes what has expired in this node's workspaces. Logs failures, and continues with the next conversation or
    /// user. Does nothing after an unexplained jump of the clock, or during the first day after a long downtime.
    pub async fn pass(&mut self) {
        let clock = self.context.router.clock();
        if clock.is_paused() || clock.retention_held_until_us().is_some() {
            return;
        }

        let scanned = scan::run_if_needed(&self.context).boxed().await;
        self.failure.check(&"the scan", scanned);
        let visited = self.visit_due().boxed().await;
        self.failure.check(&"the due rows", visited);
        files::serve_requests(&self.context, &mut self.failure).boxed().await;
    }

    async fn visit_due(&mut self) -> PassResult {
        let context = &self.context;
        let mut imported = std::mem::take(&mut self.imported);
        let slots: BTreeSet<Slot> = Slot::all().filter(|slot| context.router.is_local(*slot)).collect();
        let now_us = context.router.clock().trusted_us();

        let mut visits = Vec::new();
        let mut after = None;
        let mut more = !slots.is_empty();
        while more {
            let page = context.store.due_in(&slots, now_us, after, READ_ROWS_MAX).await?;
            after = page.rows.last().map(|(log, _)| log.clone());
            more = page.more;
            for (log, _) in page.rows.into_iter().filter(|(log, _)| is_retention_log(log)) {
                let imported = imported.remove(&log.workspace).unwrap_or_default();
                let context = context.clone();
                let failure = LastFailure::default();
                visits.push(Visit { context, workspace: log.workspace, imported, failure });
            }
        }

        let mut running = stream::iter(visits).map(Visit::run).buffer_unordered(VISITS_MAX).boxed();
        while let Some(Visit { workspace, imported, failure, .. }) = running.next().await {
            self.failure.0 = failure.0.or(self.failure.0.take());
            if !imported.is_empty() {
                self.imported.insert(workspace, imported);
            }
        }
        Ok(())
    }
}
