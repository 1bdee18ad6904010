//! Shards without synchronous replicas lose acknowledged commits. No process may go on as if they had not.

use super::fixture::workspace;
use crate::harness::sim_shards::SimShards;
use crate::invariants::{availability, durability};
use crate::world::World;
use crate::world::machine::{Crash, Hardware};
use crate::world::report::Checked;
use actors_channel::router::Router;
use actors_store::{Append, Appended, BatchId, LogId, Store, StoreError};
use cells_store_rows::shards::Place;
use proto::id::ConversationId;
use proto::v1::{Event, Posted, event::Body};
use std::time::Duration;

/// Time within which every running process notices a loss.
const NOTICED_WITHIN: Duration = Duration::from_secs(5);
/// Time within which every running process uses new shards.
const RESHARDED_WITHIN: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Loss {
    /// A replica that lags is promoted.
    Failover,
    /// The same server gets earlier rows.
    Restore,
    /// The same on a shard that a split has created.
    RestoreAfterSplit,
    /// A replica that lags is promoted while no process runs.
    FailoverUnseen,
}

pub(super) async fn run(world: &World) -> Checked {
    for loss in [Loss::Failover, Loss::Restore, Loss::RestoreAfterSplit, Loss::FailoverUnseen] {
        check(world, loss).await?;
        world.count("rows.losses_noticed", 1);
    }
    Ok(())
}

pub(super) async fn append(store: &dyn Store, log: &LogId, tail: u64) -> Result<Appended, StoreError> {
    let seq = tail + 1;
    let events = vec![Event {
        seq,
        us: seq,
        epoch: 1,
        body: Some(Body::Posted(Posted::default())),
        ..Event::default()
    }];
    let slot = Router::slot(log);
    let batch = BatchId([seq as u8; 16]);
    let views = Vec::new();
    store
        .append(Append {
            log: log.clone(),
            slot,
            bucket: 0,
            tail,
            epoch: 1,
            batch,
            followed: tail,
            events,
            views,
        })
        .await
}

async fn check(world: &World, loss: Loss) -> Checked {
    let rng = world.entropy(&format!("{loss:?}"));
    let log =
        LogId::new(workspace(), ConversationId::parse(&format!("C{}", rng.below(100))).expect("a valid ID"));
    let place = Place::of_log(&log);
    let database = SimShards::new(world, &format!("database of {loss:?}"), 1 + rng.below(2) as usize, false);
    let machine = world.machine(format!("{loss:?}"), Hardware::default());
    let host = world.boot(machine);
    let writer = database.session(&host, machine).await;
    let idle = database.session(&host, machine).await;
    let store = database.store(&writer);
    let failed = |error| availability::failed("cannot append", error);

    append(&store, &log, 0).await.map_err(failed)?;
    if loss == Loss::RestoreAfterSplit {
        database.reshard(4);
        world.sleep(RESHARDED_WITHIN).await;
    }
    database.cut_off_replica(place);
    append(&store, &log, 1).await.map_err(failed)?;

    if loss == Loss::FailoverUnseen {
        world.crash(machine, Crash::Process);
    }
    match loss {
        Loss::Failover | Loss::FailoverUnseen => database.fail_over(place),
        Loss::Restore | Loss::RestoreAfterSplit => database.restore(place),
    }

    if loss != Loss::FailoverUnseen {
        let again = append(&store, &log, 1).await;
        let head = store.head(&log).await;
        durability::INVARIANT.check(again.is_err() && head.is_err(), || {
            format!("after a {loss:?}, an append returns {again:?} and a read {head:?}")
        })?;
        for session in [writer, idle] {
            let is_noticed = host.timeout(NOTICED_WITHIN, session.went_back()).await.is_ok();
            durability::INVARIANT
                .check(is_noticed, || format!("a running process has not noticed a {loss:?}"))?;
        }
        world.crash(machine, Crash::Process);
    }

    let restarted = database.session(&world.boot(machine), machine).await;
    durability::INVARIANT
        .check(restarted.went_back_at().is_some(), || format!("a new process knows of no {loss:?}"))?;
    append(&database.store(&restarted), &log, 1).await.map_err(failed)?;
    world.crash(machine, Crash::Process);
    Ok(())
}
