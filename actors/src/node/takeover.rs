//! Recovers slots that this node has acquired or whose actor has failed. It completes their channels' unfinished work
//! and announces appends that went unnoticed. The cost depends on those slots, not on the size of the cluster.

use super::clock::future_logs;
use actors_channel::channel::load;
use actors_channel::home;
use actors_channel::peer_client::Peers;
use actors_channel::relay_message::RelayMessage;
use actors_channel::router::Router;
use actors_channel::router::activation::{ACTIVATION_TASK, LATE_APPEND_CHECKS, backoffs};
use actors_context::Context;
use actors_store::{ACTIVE_ROWS_MAX, ListPage, LogId, READ_ROWS_MAX, StoreError};
use cluster::host::Host;
use cluster::jobs::JobError;
use cluster::node::Node as Me;
use cluster::ownership::claimant::{CellView, ClaimantError, Claimed, claim_slots};
use cluster::ownership::claims::Claims;
use cluster::ownership::slots::Slot;
use cluster::ownership::slots::changed::ChangedSlots;
use futures::FutureExt;
use proto::id::WorkspaceId;
use proto::v1::Head;
use std::collections::{BTreeMap, BTreeSet};
use tokio::sync::mpsc;

/// In a workspace that arrives, follow-ups are repeated at once in the logs with events this close to its last one, in
/// microseconds. Other logs repeat theirs when they are next used.
const RECENT_US: u64 = 3600 * 1_000_000;
/// The number of slots in one read of their active logs, if all of them have more than one page.
const SLOTS_PER_READ: usize = 128;

/// Claims a starting node's slots. A standalone node has no peers, so it also takes the slots that other nodes have
/// left in the store: after a restore, a copy or a change of its name. If one still runs, the fence protects the logs.
pub(super) async fn claim_at_start(
    claims: &dyn Claims,
    me: &Me,
    cell: CellView,
    is_standalone: bool,
    host: &Host,
) -> Result<Claimed, ClaimantError> {
    let own = claim_slots(claims, me, &cell, host).await?;
    if !is_standalone || own.denied.is_empty() {
        return Ok(own);
    }
    let owners = own.rows.iter().map(|(_, owner)| &owner.node.id).filter(|node| **node != me.id);
    let cell = CellView { gone: owners.map(|node| (node.clone(), true)).collect(), ..cell };
    tracing::info!(slots = own.denied.len(), "this standalone node takes over the slots of earlier nodes");
    let rest = Box::pin(claim_slots(claims, me, &cell, host)).await?;
    Ok(Claimed { claimed: own.claimed + rest.claimed, ..rest })
}

/// Starts the recovery of newly acquired slots: the previous owners' unfinished work, and the logs' schedules.
pub(super) fn take_over(context: &Context, slots: BTreeSet<Slot>, exclusive: bool) {
    context.host.spawn(ACTIVATION_TASK, recover_channels(context.clone(), slots.clone(), exclusive));
    context.host.spawn("due", super::timers::load_schedules(context.clone(), slots, exclusive));
}

/// Recovers the channels that previous owners wrote to most recently, whose follow-ups may be incomplete.
///
/// If another node may have owned them, their tails are checked again several times. A batch that was in flight, or
/// that a paused owner sends when it resumes, can commit after the first read. That is impossible once this owner has
/// written to the log.
async fn recover_channels(context: Context, slots: BTreeSet<Slot>, exclusive: bool) {
    let active = last_active(&context, &slots).await;
    let now_us = context.router.clock().estimate_us();
    if active.iter().any(|(_, head)| future_logs::is_future(head.last_us, now_us)) {
        context.host.spawn("future logs", reschedule_future_logs(context.clone(), slots.clone()));
    }
    // Consumers check after that read, and learn of later appends below.
    context.router.changes().record_takeover(&slots);
    let mut tails: BTreeMap<LogId, u64> = active.iter().map(|(log, head)| (log.clone(), head.tail)).collect();
    if !exclusive {
        // A subscriber may have read a tail before that read, and before a late append.
        tails.iter().for_each(|(log, tail)| context.router.tail_seen_local(log, *tail));
    }
    // Loading a channel repeats the follow-ups that its previous owner may not have finished.
    context.router.activate_all(seed_tails_and_select_pending(&context, active)).await;
    // Reading a head may complete an unfinished append, whose schedule was not visible before.
    if !exclusive {
        context.router.timers().request_load(tails.keys().map(Router::slot));
    }

    let delays = if exclusive { &[] } else { &LATE_APPEND_CHECKS[..] };
    for wait in delays {
        context.host.sleep(*wait).await;
        let mut moved = last_active(&context, &slots).await;
        moved.retain(|(log, head)| tails.insert(log.clone(), head.tail) != Some(head.tail));
        moved.iter().for_each(|(log, head)| context.router.tail_seen(log, head.tail));
        moved.iter().for_each(|(log, _)| context.router.changes().record(log));
        context.router.timers().request_load(moved.iter().map(|(log, _)| Router::slot(log)));
        // The follow-ups must run even if the channel has no subscribers.
        context.router.activate_all(seed_tails_and_select_pending(&context, moved)).await;
    }
}

/// Corrects the schedules that a previous owner has written by a clock that was ahead. Retries with backoff.
async fn reschedule_future_logs(context: Context, slots: BTreeSet<Slot>) {
    for backoff in backoffs() {
        let Err(error) = future_logs::reschedule(&context, &slots).await else { return };
        tracing::warn!(%error, "failed to reschedule the notifications of logs that lie in the future");
        context.host.sleep(backoff).await;
    }
}

/// Returns the channels that need an actor. The tails of the others are cached in their slots, so that a burst of
/// subscribers needs no store reads.
fn seed_tails_and_select_pending(context: &Context, active: Vec<(LogId, Head)>) -> Vec<LogId> {
    let (settled, unsettled): (Vec<_>, Vec<_>) =
        active.into_iter().partition(|(log, head)| load::is_settled(log, head));
    settled.iter().for_each(|(log, head)| context.router.seed_tail(log, head.tail));
    unsettled.into_iter().map(|(log, _)| log).collect()
}

/// Returns the recently active channels in those of `slots` that this node owns both before and after the read.
async fn active_logs(context: &Context, slots: &BTreeSet<Slot>) -> Result<Vec<(LogId, Head)>, StoreError> {
    let slots: BTreeSet<Slot> = slots.iter().copied().filter(|slot| context.router.is_local(*slot)).collect();
    if slots.is_empty() {
        return Ok(Vec::new());
    }

    let ListPage { rows: mut logs, more } = context.store.last_active(&slots, None, ACTIVE_ROWS_MAX).await?;
    if more {
        // An engine lists all logs of the slots for each page, so the other pages are read for a few slots at a time.
        let first_page_end = logs.last().map(|(log, _)| log.clone());
        for part in Vec::from_iter(&slots).chunks(SLOTS_PER_READ) {
            let part: BTreeSet<Slot> = part.iter().copied().copied().collect();
            let page = |after: Option<LogId>| {
                context.store.last_active(&part, after.or_else(|| first_page_end.clone()), ACTIVE_ROWS_MAX)
            };
            let rest = load::all_pages(page).await?;
            logs.extend(rest.into_iter().filter(|(log, _)| part.contains(&Router::slot(log))));
        }
    }

    // A slot may have moved meanwhile.
    logs.retain(|(log, _)| context.router.is_local(Router::slot(log)));
    Ok(logs)
}

/// Returns the recently active channels that this node has not written to. Retries the read with backoff.
async fn last_active(context: &Context, slots: &BTreeSet<Slot>) -> Vec<(LogId, Head)> {
    for backoff in backoffs() {
        let read = async { written_by_others(context, active_logs(context, slots).await?).await };
        match read.await {
            Ok(logs) => return logs,
            Err(error) => {
                tracing::warn!(%error, "failed to read the recently active channels");
                if matches!(error, StoreError::Damaged(_)) {
                    break;
                }
            }
        }
        context.host.sleep(backoff).await;
    }
    Vec::new()
}

/// Keeps the logs that this region serves, and whose last append came from an earlier owner or home.
async fn written_by_others(
    context: &Context,
    mut logs: Vec<(LogId, Head)>,
) -> Result<Vec<(LogId, Head)>, StoreError> {
    let mut standings = BTreeMap::new();
    if context.router.has_homes() {
        let workspaces = logs.iter().map(|(log, _)| log.workspace.clone()).collect();
        standings = context.router.standings(workspaces).await?;
    }
    let table = context.router.table().now().clone();
    logs.retain(|(log, head)| {
        let claim = table.owner(Router::slot(log)).map_or(0, |owner| owner.epoch);
        match standings.get(&log.workspace) {
            Some(standing) => standing.is_served() && head.epoch < home::epoch(standing.generation(), claim),
            None => home::slot_epoch(head.epoch) < claim,
        }
    });
    Ok(logs)
}

/// Loads the schedules and repeats the unfinished follow-ups of each workspace that this region begins to serve.
fn follow_homes(context: &Context) {
    let shared = context.clone();
    context.router.spawn_home_job("channel", move |workspace, standing| {
        recover_workspace(shared.clone(), workspace, standing).boxed()
    });
}

/// Lists the conversations, because the slots' recent activity is that of other workspaces after a long outage.
async fn recover_workspace(
    context: Context,
    workspace: WorkspaceId,
    standing: home::Standing,
) -> Result<(), JobError> {
    let Context { router, store, .. } = &context;
    let mut slots = home::slots(&workspace);
    slots.retain(|slot| router.is_local(*slot));
    if slots.is_empty() || !standing.is_served() {
        return Ok(());
    }
    router.timers().request_load(slots);

    let rows = load::all_pages(|after| store.conversations(&workspace, after, READ_ROWS_MAX)).await?;
    let mut logs: Vec<LogId> = rows.into_iter().map(|(id, _)| LogId::new(workspace.clone(), id)).collect();
    logs.push(LogId::of_workspace(&workspace));
    logs.retain(|log| router.is_local(Router::slot(log)));

    let mut found: Vec<(LogId, Head)> = Vec::new();
    for page in logs.chunks(READ_ROWS_MAX) {
        let heads = store.heads(page.to_vec()).await?;
        found.extend(page.iter().cloned().zip(heads.into_iter().map(Option::unwrap_or_default)));
    }

    let mut found = written_by_others(&context, found).await?;
    let last_us = found.iter().map(|(_, head)| head.last_us).max().unwrap_or(0);
    found.retain(|(log, head)| !load::is_settled(log, head) && head.last_us + RECENT_US >= last_us);
    let pending = found.into_iter().map(|(log, _)| log).collect();
    let failed = router.try_activate(pending).await;
    failed.first().map_or(Ok(()), |log| Err(format!("cannot activate {log:?}").into()))
}

/// Recovers slots whose actor has ended. The relays of this node and its peers resubscribe at the new actor, and the
/// recently active channels are activated. It also starts the recovery of workspaces that arrive from other regions.
pub(super) async fn recover_lost_slots(
    context: Context,
    root: ractor::ActorCell,
    lost: ChangedSlots,
    (relay, peers): (mpsc::Sender<RelayMessage>, Option<Peers>),
) {
    follow_homes(&context);
    loop {
        let slots = lost.next().await;
        peers.iter().for_each(|peers| peers.request_resubscribe(&slots));
        if relay.send(RelayMessage::Renew(slots.clone())).await.is_err() {
            return;
        }

        // The slots of a stopping node end with their supervisor, and have not failed.
        if root.get_status() >= ractor::ActorStatus::Stopping {
            continue;
        }
        match active_logs(&context, &slots).await {
            Ok(logs) => {
                // Try only once. A channel that fails again is activated on demand.
                context.router.try_activate(logs.into_iter().map(|(log, _)| log).collect()).await;
            }
            Err(error) => tracing::warn!(%error, "failed to read the active channels of a failed slot"),
        }
    }
}
