//! Finds the logs that a consumer has to read by comparing every conversation's head with its cursor. This covers data
//! that predates the consumer, and changes whose notices were lost.

use super::backlog::LOGS_MAX;
use super::{BACKOFF_MAX, Consumer, ConsumerError};
use actors_store::live::with_deleted;
use actors_store::{LogId, READ_ROWS_MAX};
use cluster::jobs::{JobError, Next, Work};
use proto::id::WorkspaceId;
use std::time::Duration;

/// Interval between the sweeps that run without a request.
const INTERVAL: Duration = Duration::from_secs(3600);
/// Minimum pause between sweeps. After a long sweep, the pause is as long as the sweep.
const PAUSE_MIN: Duration = Duration::from_secs(1);
/// Number of conversations that are compared at a time.
const PAGE: usize = READ_ROWS_MAX / 4;

/// Sweeps at the start, on request and periodically, for the lifetime of the node.
pub(super) fn start(consumer: &Consumer) {
    let job = consumer.job("sweep").backoff(PAUSE_MIN, BACKOFF_MAX);
    job.spawn(consumer.0.router.host(), Sweep(consumer.clone()));
}

struct Sweep(Consumer);

impl Work for Sweep {
    async fn wait_for_work(&mut self) {
        let _ = self.0.0.router.host().timeout(INTERVAL, self.0.backlog().wait_for_sweep_request()).await;
    }

    async fn run(&mut self) -> Result<Next, JobError> {
        let Self(consumer) = self;
        let (host, backlog) = (consumer.0.router.host(), consumer.backlog());
        backlog.set_sweep_running(true);
        let started = host.monotonic();
        let result = sweep(consumer).await;
        if let Err(error) = &result {
            consumer.0.error.send_replace(Some(error.clone()));
            backlog.request_sweep();
        } else if backlog.size_and_lag().0 == 0 {
            consumer.0.error.send_replace(None);
        }
        backlog.set_sweep_running(false);
        result?;
        Ok(Next::After(host.monotonic().saturating_sub(started).max(PAUSE_MIN)))
    }
}

async fn sweep(consumer: &Consumer) -> Result<(), ConsumerError> {
    // A sink that missed a deletion learns of it from the deleted conversation's log.
    for (workspace, _) in with_deleted(&*consumer.0.store).workspaces().await? {
        sweep_workspace(consumer, &workspace).await?;
    }
    Ok(())
}

pub(super) async fn sweep_workspace(
    consumer: &Consumer,
    workspace: &WorkspaceId,
) -> Result<(), ConsumerError> {
    let (shared, mut after) = (&consumer.0, None);
    loop {
        while shared.backlog.size_and_lag().0 > LOGS_MAX / 2 {
            shared.router.host().sleep(PAUSE_MIN).await;
        }
        let page = with_deleted(&*shared.store).conversations(workspace, after, PAGE).await?;
        let logs = page.rows.iter().map(|(channel, _)| LogId::of_conversation(workspace, channel));
        let logs: Vec<LogId> = logs.filter(|log| consumer.follows(log)).collect();
        let cursors = shared.sink.cursors(logs.clone()).await?;
        match shared.store.heads(logs.clone()).await {
            Ok(heads) => {
                for ((log, cursor), head) in logs.iter().zip(cursors).zip(heads) {
                    let head = head.unwrap_or_default();
                    if head.tail != cursor {
                        shared.backlog.add(log, head.last_us);
                    }
                }
            }
            // Reading each log by itself isolates the damaged one.
            Err(actors_store::StoreError::Damaged(_)) => {
                logs.iter().for_each(|log| shared.backlog.add(log, 0))
            }
            Err(error) => return Err(error.into()),
        }
        after = page.rows.into_iter().next_back().map(|(channel, _)| channel);
        if !page.more || after.is_none() {
            return Ok(());
        }
    }
}
