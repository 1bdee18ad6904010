//! The scenario's invariants. They read both regions' stores directly.

use super::fixture::{Fixture, NAMES};
use super::users::USERS;
use crate::harness::operations::workspace;
use crate::invariants::{
    availability, convergence, deletion, durability, idempotency, liveness, log_integrity,
};
use crate::oracle::Logs;
use crate::scenarios::failover::engine_load::{check_views, read_log};
use crate::world::report::{Checked, Violation};
use actors_channel::home::{self, generation};
use actors_store::bulk::Row;
use actors_store::{LogId, READ_ROWS_MAX, Store, StoreError, replica};
use proto::v1::Event;
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

const PREFIX_CHECK_INTERVAL: Duration = Duration::from_millis(700);
const COMPARISON_INTERVAL: Duration = Duration::from_secs(3);
/// The time within which every late request and every planned crash has happened.
const QUIET_AFTER: Duration = Duration::from_secs(9);

fn unreadable(error: StoreError) -> Violation {
    availability::failed("cannot read a store", error)
}

/// Keeps checking that a ready standby's logs are prefixes of the home's.
pub(super) async fn watch_prefixes(fixture: Arc<Fixture>, channels: Vec<LogId>) {
    for log in channels.iter().cycle() {
        fixture.world.sleep(PREFIX_CHECK_INTERVAL).await;
        if fixture.history.lock().is_over {
            return;
        }
        if let Some(Err(violation)) = Box::pin(check_prefix(&fixture, log)).await {
            fixture.world.violate(violation);
        }
    }
}

/// Returns `None` if there is no ready standby, or if a read fails.
async fn check_prefix(fixture: &Fixture, log: &LogId) -> Option<Checked> {
    let record = |region| fixture.try_order(region, "workspace.home", json!({}));
    let row = record(0).await.ok().filter(|row| row["state"] == "ready")?;
    let home = usize::from(row["home"] == NAMES[1]);
    let copy = read_log(&*fixture.regions[1 - home].store(), log).await.ok()?;
    let original = read_log(&*fixture.regions[home].store(), log).await.ok()?;
    for region in 0..2 {
        record(region).await.ok().filter(|now| *now == row)?;
    }
    fixture.world.count("homes.prefix_checks", 1);
    let is_same = |(one, other): &(&Event, &Event)| {
        (one.epoch, one.us, &one.key) == (other.epoch, other.us, &other.key)
    };
    let shared = copy.iter().zip(&original).take_while(is_same).count();
    // An unacknowledged append of the previous home may have committed there. Nothing may be shipped on top of it.
    let extra = copy[shared..].iter().find(|event| row["generation"] == generation(event.epoch));
    Some(convergence::INVARIANT.check(extra.is_none(), || {
        format!("the standby's {log:?} differs from the home's after seq {shared}, and has {extra:?}")
    }))
}

/// Returns the logs of which the lost region has more than the new home has inherited from that generation.
pub(super) async fn cut_logs(fixture: &Fixture, lost: usize, generation: u32) -> Checked<BTreeSet<LogId>> {
    let old = fixture.regions[lost].store();
    let new = fixture.regions[1 - lost].store();
    let deadline = fixture.deadline();
    loop {
        match compare_tails(&*old, &*new, generation).await {
            Ok(cut) => return Ok(cut),
            Err(error) => deadline.retry(unreadable(error)).await?,
        }
    }
}

async fn compare_tails(
    old: &dyn Store,
    new: &dyn Store,
    generation: u32,
) -> Result<BTreeSet<LogId>, StoreError> {
    let mut cut = BTreeSet::new();
    let mut cursor = Some(String::new());
    while let Some(after) = cursor {
        let (logs, next) = actors_regions::logs::page(old, &workspace(), &after).await?;
        for (log, head) in logs.iter().zip(old.heads(logs.clone()).await?) {
            if let Some(head) = head
                && home::cut(new, log, generation).await? < head.tail
            {
                cut.insert(log.clone());
            }
        }
        cursor = next;
    }
    Ok(cut)
}

/// Stops the users, and checks the final logs.
pub(super) async fn finish(fixture: &Fixture, home: usize, channels: &[LogId]) -> Checked {
    let world = &fixture.world;
    let store = fixture.regions[home].store();
    let store = &*store;
    let deadline = fixture.deadline();
    fixture.history.lock().is_over = true;
    while fixture.history.lock().users_done < USERS {
        deadline.retry(liveness::timed_out("a command gets no final response")).await?;
    }
    world.sleep(QUIET_AFTER).await;
    let mut all = fixture.history.lock().logs.clone();
    all.insert(actors_store::audit_log::of_workspace(&workspace()));
    for log in &all {
        while let Some(difference) = Box::pin(difference(fixture, log)).await.map_err(unreadable)? {
            deadline.retry(liveness::timed_out(&format!("{log:?}: {difference}"))).await?;
            world.sleep(COMPARISON_INTERVAL).await;
        }
    }
    fixture.wait_until_ready(home).await?;
    let context = fixture.any_node(home).expect("the faults have ended").node.context;
    let mut report = Vec::new();
    let mut after = Some(String::new());
    while after.is_some() {
        let page = actors_regions::recovery::report(&context, &workspace(), after, READ_ROWS_MAX).await;
        let (entries, next) = page.map_err(unreadable)?;
        report.extend(entries);
        after = next;
    }
    fixture.history.lock().report.clone_from(&report);
    world.narrate(|| format!("the recovery report: {}", json!(report)));
    let reported: BTreeSet<String> = report.into_iter().map(|entry| entry.key).collect();
    let mut logs = Logs::default();
    for log in &all {
        let events = read_log(store, log).await.map_err(unreadable)?;
        check_acks(fixture, log, &events, &reported)?;
        if channels.contains(log) {
            check_views(store, log, &events, &fixture.rng).await?;
        }
        // An audit entry keeps its first version, which announces the action.
        if *log != actors_store::audit_log::of_workspace(&workspace()) {
            logs.add(format!("{log:?}"), events);
        }
    }
    // Epochs include the generation, so this also finds an old home's event after a newer one.
    log_integrity::check(&logs)?;
    deletion::check(&logs)
}

async fn rows(store: &dyn Store, log: &LogId) -> Result<Vec<Row>, StoreError> {
    let (mut rows, mut cursor) = replica::export(store, log, None).await?;
    while cursor.is_some() {
        let (page, next) = replica::export(store, log, cursor).await?;
        rows.extend(page);
        cursor = next;
    }
    for row in &mut rows {
        // A follower joins appends, and then stores the id of the last.
        if let Row::Event(row) = row {
            row.batch.clear();
        }
    }
    Ok(rows)
}

/// Describes a row of a log that only one region has, or an append that is still in an outbox.
async fn difference(fixture: &Fixture, log: &LogId) -> Result<Option<String>, StoreError> {
    let copies =
        [rows(&*fixture.regions[0].store(), log).await?, rows(&*fixture.regions[1].store(), log).await?];
    for (at, region) in fixture.regions.iter().enumerate() {
        if let Some(row) = copies[at].iter().find(|row| !copies[1 - at].contains(row)) {
            let other = copies[1 - at].iter().find(|row| !copies[at].contains(row));
            return Ok(Some(format!("only {} has {row:?}; only the other has {other:?}", NAMES[at])));
        }
        if let Some(append) = replica::outbox(&*region.store(), log, 0, 1).await?.first() {
            return Ok(Some(format!("the outbox of {} keeps {:?}", NAMES[at], append.events)));
        }
    }
    Ok(None)
}

/// Checks that each acknowledged command is at its seq. Within a loss window, it may be recovered or reported instead.
fn check_acks(fixture: &Fixture, log: &LogId, events: &[Event], reported: &BTreeSet<String>) -> Checked {
    let mut keys = BTreeSet::new();
    for Event { key, .. } in events.iter().filter(|event| !event.key.is_empty()) {
        idempotency::INVARIANT.check(keys.insert(key), || format!("{key} appears twice in {log:?}"))?;
    }
    let history = fixture.history.lock();
    for ack in history.acks.iter().filter(|ack| ack.log == *log) {
        if events.iter().any(|event| (event.seq, event.us, &event.key) == (ack.seq, ack.us, &ack.key)) {
            continue;
        }
        let windows = &history.loss_windows;
        let may_move =
            windows.iter().any(|window| window.region == ack.region && window.during.contains(&ack.at));
        durability::INVARIANT
            .check(may_move, || format!("{ack:?} is not at its seq, and outside {windows:?}"))?;
        let is_recovered = keys.contains(&ack.key);
        durability::INVARIANT.check(is_recovered || reported.contains(&ack.key), || {
            format!("{ack:?} is neither recovered nor reported")
        })?;
        fixture.world.count(if is_recovered { "homes.recovered" } else { "homes.reported" }, 1);
    }
    Ok(())
}
