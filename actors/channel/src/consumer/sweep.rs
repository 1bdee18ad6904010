//! Compares logs' heads with a sink's cursors. A sweep does so for every conversation of the slots without a cursor.

use super::backlog::LOGS_MAX;
use super::{Consumer, ConsumerError, READS_MAX, ROUND_INTERVAL};
use crate::router::Router;
use actors_store::live::with_deleted;
use actors_store::{LogId, READ_ROWS_MAX, StoreError};
use cluster::ownership::slots::Slot;
use futures::future::try_join_all;
use proto::id::{Spread, WorkspaceId};
use proto::v1::Head;
use std::collections::{BTreeMap, BTreeSet};

/// Number of conversations that are compared at a time.
const PAGE: usize = READ_ROWS_MAX / 4;

/// Each log's head, or `None` if one of them is damaged.
type Heads = BTreeMap<LogId, Option<Head>>;

/// Sweeps the next page of workspaces, and moves `after` past each completed one. Returns the number of workspaces and
/// conversations, and whether more follow.
pub(super) async fn next_page(
    consumer: &Consumer,
    slots: &BTreeSet<Slot>,
    after: &mut Option<WorkspaceId>,
) -> Result<(usize, bool), ConsumerError> {
    // A sink that missed a deletion learns of it from the deleted conversation's log.
    let page = with_deleted(&*consumer.0.store).workspace_page(after.clone(), READ_ROWS_MAX).await?;

    let blocks: BTreeSet<u16> = slots.iter().map(|slot| slot.block()).collect();
    let mut own = Vec::new();
    let mut concerned = Vec::new();
    let mut items = page.rows.len();
    for (workspace, _) in &page.rows {
        let slot = Router::slot(&LogId::of_workspace(workspace));
        if slots.contains(&slot) && consumer.reads_workspace(workspace).await? {
            own.push(workspace.clone());
        }
        if blocks.contains(&slot.block()) || matches!(workspace.spread(), Spread::Blocks(1..)) {
            concerned.push(workspace.clone());
        }
    }

    complete_restarts(consumer, own).await?;
    for workspaces in concerned.chunks(READS_MAX) {
        let mut sweeps = Vec::new();
        for workspace in workspaces {
            sweeps.push(sweep_workspace(consumer, workspace, Some(slots)));
        }
        items += try_join_all(sweeps).await?.into_iter().sum::<usize>();
        *after = workspaces.last().cloned();
    }

    *after = page.rows.last().map(|(workspace, _)| workspace.clone());
    Ok((items, page.more && after.is_some()))
}

/// Compares a workspace's conversations in some slots, or in all. Returns the number of its conversations.
pub(super) async fn sweep_workspace(
    consumer: &Consumer,
    workspace: &WorkspaceId,
    slots: Option<&BTreeSet<Slot>>,
) -> Result<usize, ConsumerError> {
    if !consumer.reads_workspace(workspace).await? {
        return Ok(0);
    }
    let mut after = None;
    let mut count = 0;
    loop {
        let page = with_deleted(&*consumer.0.store).conversations(workspace, after, PAGE).await?;
        let mut logs: Vec<LogId> =
            page.rows.iter().map(|(channel, _)| LogId::of_conversation(workspace, channel)).collect();
        logs.retain(|log| slots.is_none_or(|slots| slots.contains(&Router::slot(log))));
        compare(consumer, heads(consumer, logs).await?).await?;
        count += page.rows.len();
        after = page.rows.into_iter().next_back().map(|(channel, _)| channel);
        if !page.more || after.is_none() {
            return Ok(count);
        }
    }
}

/// Delivers all conversations of those workspaces whose cursors the sink has reset.
pub(super) async fn complete_restarts(
    consumer: &Consumer,
    workspaces: Vec<WorkspaceId>,
) -> Result<(), ConsumerError> {
    if workspaces.is_empty() {
        return Ok(());
    }
    let restarts = consumer.0.sink.restarts(workspaces).await?;
    if restarts.is_empty() {
        return Ok(());
    }
    for (workspace, ..) in &restarts {
        sweep_workspace(consumer, workspace, None).await?;
    }
    consumer.backlog().wait_for_required().await;
    consumer.0.sink.finish_restarts(restarts).await
}

pub(super) async fn heads(consumer: &Consumer, logs: Vec<LogId>) -> Result<Heads, ConsumerError> {
    if logs.is_empty() {
        return Ok(Heads::new());
    }
    match consumer.0.store.heads(logs.clone()).await {
        Ok(heads) => {
            Ok(logs.into_iter().zip(heads).map(|(log, head)| (log, Some(head.unwrap_or_default()))).collect())
        }
        // Reading each log by itself isolates the damaged one.
        Err(StoreError::Damaged(_)) => Ok(logs.into_iter().map(|log| (log, None)).collect()),
        Err(error) => Err(error.into()),
    }
}

/// Adds the logs whose tails differ from the sink's cursors to the backlog.
pub(super) async fn compare(consumer: &Consumer, heads: Heads) -> Result<(), ConsumerError> {
    let shared = &*consumer.0;
    let heads = Vec::from_iter(heads);
    for page in heads.chunks(READ_ROWS_MAX) {
        while shared.backlog.required() > LOGS_MAX / 2 {
            shared.router.host().sleep(ROUND_INTERVAL).await;
        }
        let logs: Vec<LogId> = page.iter().map(|(log, _)| log.clone()).collect();
        let cursors = shared.sink.cursors(logs).await?;
        for ((log, head), cursor) in page.iter().zip(cursors) {
            if head.as_ref().is_none_or(|head| head.tail != cursor) {
                shared.backlog.require(log, head.as_ref().map_or(0, |head| head.last_us));
            }
        }
    }
    Ok(())
}
