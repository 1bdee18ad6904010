//! Finds the logs that were written under a clock that was ahead. Timestamps only increase, so such a log dates its new
//! events in the future until the clock has caught up.

use super::record::ClockRecord;
use actors_context::Context;
use actors_model::calendar::format_day;
use actors_store::system_logs::SystemLog;
use actors_store::{LogId, READ_ROWS_MAX, StoreError, audit_log};
use cluster::jobs::JobError;
use cluster::ownership::slots::Slot;
use proto::ts::MINUTE_US;
use proto::ts::Micros;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// A time that is further ahead than this is in the future. Less is the usual difference between two clocks.
const AHEAD_MAX_US: Micros = MINUTE_US;
/// Maximum number of logs that a warning names.
const NAMED_MAX: usize = 5;

pub(in crate::node) fn is_future(us: Micros, now_us: Micros) -> bool {
    us > now_us.saturating_add(AHEAD_MAX_US)
}

/// Returns the slots' logs whose last event is in the future of `now_us`, with that event's time. It takes one read if
/// there are none.
async fn find(
    context: &Context,
    slots: &BTreeSet<Slot>,
    now_us: Micros,
) -> Result<Vec<(LogId, Micros)>, StoreError> {
    let store = &context.store;
    let first_minute = (now_us + AHEAD_MAX_US) / MINUTE_US;
    let mut from = store.newest_changes(slots).await?.unwrap_or_default();
    from.retain(|_, newest| *newest >= first_minute);
    from.values_mut().for_each(|minute| *minute = first_minute);
    if from.is_empty() {
        return Ok(Vec::new());
    }

    // A slot's minutes never decrease, so these rows also list the logs that were written since the correction.
    let mut listed = BTreeSet::new();
    let mut after = None;
    loop {
        let page = store.changed_logs(&from, after, READ_ROWS_MAX).await?;
        after = if page.more { page.rows.last().cloned() } else { None };
        listed.extend(page.rows.into_iter().map(|(_, log)| log));
        if after.is_none() {
            break;
        }
    }

    let mut found = Vec::new();
    for logs in Vec::from_iter(listed).chunks(READ_ROWS_MAX) {
        let heads = store.heads(logs.to_vec()).await?;
        let times = heads.into_iter().map(|head| head.map_or(0, |head| head.last_us));
        found.extend(logs.iter().cloned().zip(times).filter(|(_, last_us)| is_future(*last_us, now_us)));
    }
    Ok(found)
}

/// Moves the notifications of these slots that were scheduled by a clock that was ahead to the present.
#[cluster::boxed]
pub(in crate::node) async fn reschedule(context: &Context, slots: &BTreeSet<Slot>) -> Result<(), JobError> {
    for (log, _) in find(context, slots, context.router.clock().estimate_us()).await? {
        if SystemLog::of(&log) == Some(SystemLog::NOTIFICATIONS)
            && context.router.serves(&log.workspace).await?
        {
            actors_notifications::reschedule(context, &log).await?;
        }
    }
    Ok(())
}

/// Names the logs of conversations, users and workspaces that lie in the future, unless an operator knows of them.
#[cluster::boxed]
pub(super) async fn warning(context: &Context) -> Result<Option<String>, StoreError> {
    let record = ClockRecord::read(&*context.store).await?.unwrap_or_default();
    let known_us = context.host.now_us().max(record.acknowledged_us);
    let mut logs = find(context, &Slot::all().collect(), known_us).await?;
    logs.retain(|(log, _)| SystemLog::of(log).is_none() && log.workspace.as_str() != audit_log::WORKSPACE);
    // Conversations come first, because users see their dates.
    logs.sort_by_key(|(log, last_us)| (log.channel.conversation().is_none(), Reverse(*last_us)));
    let Some(latest_us) = logs.iter().map(|(_, last_us)| *last_us).max() else { return Ok(None) };
    let name = |(log, _): &(LogId, Micros)| format!("{}/{}", log.workspace, log.channel);
    let mut names: Vec<String> = logs.iter().take(NAMED_MAX).map(name).collect();
    if logs.len() > NAMED_MAX {
        names.push(format!("and {} more", logs.len() - NAMED_MAX));
    }
    Ok(Some(format!(
        "logs lie in the future of the clock of {}, up to {}: {}; their new messages get dates in the future too. If \
         the clock is right now, run: waggle cluster confirm-clock",
        context.router.me(),
        format_day(latest_us),
        names.join(", "),
    )))
}
