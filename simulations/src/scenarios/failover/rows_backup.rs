//! A backup's cut is one moment in all logs, although they are on several shards whose servers change.
//!
//! One writer appends to the logs in turn, so every cut must hold a prefix of its appends.

use super::fixture::workspace;
use super::rows::{change_servers, new_database};
use super::rows_losses::append;
use crate::harness::sim_database::LATE_MAX;
use crate::invariants::{availability, durability};
use crate::world::World;
use crate::world::machine::{Crash, Hardware};
use crate::world::report::Checked;
use actors_store::capture::{Capture, Cut};
use actors_store::{LogId, Store, StoreError, fence};
use cells_store_rows::RowStore;
use futures::future::join3;
use proto::id::ConversationId;
use proto::v1::Head;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

const LOGS: u64 = 5;
const APPENDS: u64 = 60;
const CUT_GAP: Duration = Duration::from_millis(100);
const FAULT_GAP: Duration = Duration::from_millis(300);
const RETRY_DELAY: Duration = Duration::from_millis(50);

fn log(number: u64) -> LogId {
    LogId::new(workspace(), ConversationId::parse(&format!("C{number}")).expect("a valid ID"))
}

#[cluster::boxed]
pub(super) async fn run(world: &World) -> Checked {
    let database = new_database(world, "database of a backup");
    let machine = world.machine("backup", Hardware::default());
    let host = world.boot(machine);
    let writer = database.engine(&host, machine).await;
    let reader = database.engine(&host, machine).await;
    host.spawn("captures", writer.clone().watch_captures());

    let failed = |error| availability::failed("cannot make a backup", error);
    let capture = Capture::begin(Arc::new(reader.clone())).await.map_err(failed)?;
    let capture = capture.expect("no other backup runs");

    database.set_faulty(true);
    let stored = AtomicU64::new(0);
    let faults = async {
        let rng = world.entropy("faults of a backup");
        while stored.load(Relaxed) < APPENDS {
            world.sleep(FAULT_GAP).await;
            change_servers(world, &database, &rng).await;
        }
    };
    let ((), cuts, ()) =
        join3(write(world, &writer, &stored), make_cuts(world, &capture, &stored), faults).await;

    database.set_faulty(false);
    world.sleep(LATE_MAX).await;
    for (stored_before, cut) in cuts {
        let tails = tails_at(&reader, &capture, cut).await.map_err(failed)?;
        let total: u64 = tails.iter().sum();
        let prefix = Vec::from_iter((0..LOGS).map(|number| (total + LOGS - 1 - number) / LOGS));
        durability::INVARIANT.check(total >= stored_before && tails == prefix, || {
            format!("a cut after {stored_before} appends has the tails {tails:?}")
        })?;
        world.count("rows.backup_cuts", 1);
    }

    capture.end().await;
    world.crash(machine, Crash::Process);
    Ok(())
}

/// Makes each append once the one before it is stored.
async fn write(world: &World, store: &RowStore, stored: &AtomicU64) {
    for number in 0..APPENDS {
        let log = log(number % LOGS);
        let tail = number / LOGS;
        while append(store, &log, tail).await.is_err() {
            world.sleep(RETRY_DELAY).await;
        }
        stored.fetch_add(1, Relaxed);
    }
}

/// Returns each cut with the number of appends that were stored before it.
async fn make_cuts(world: &World, capture: &Capture, stored: &AtomicU64) -> Vec<(u64, Cut)> {
    let mut cuts = Vec::new();
    while stored.load(Relaxed) < APPENDS {
        world.sleep(CUT_GAP).await;
        let stored_before = stored.load(Relaxed);
        if let Ok(cut) = capture.cut().await {
            cuts.push((stored_before, cut));
        }
    }
    cuts
}

/// Returns the tails that a copy reaches when it repeats the captured appends.
async fn tails_at(store: &RowStore, capture: &Capture, cut: Cut) -> Result<Vec<u64>, StoreError> {
    let mut tails = Vec::new();
    for log in (0..LOGS).map(log) {
        let end = store.head(&log).await?.map_or(0, |(_, head)| head.tail);
        let mut head = Head::default();
        while head.tail < end {
            let page = capture.appends(&log, &head, end, cut).await?;
            let page =
                page.ok_or_else(|| StoreError::Damaged(format!("an append of {log:?} was not captured")))?;
            let Some(last) = page.last() else { break };
            head = fence::next_head(last);
        }
        tails.push(head.tail);
    }
    Ok(tails)
}
