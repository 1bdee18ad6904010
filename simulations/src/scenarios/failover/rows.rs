//! The rows scenario. Each node of a cluster runs the engine of the SQL databases on simulated shards, whose calls are
//! slow or have unknown outcomes. Meanwhile primaries show commits that no replica has, fail over or are killed, the
//! shards are split and merged, and owners crash or pause. One seed in four has PostgreSQL's rows, on one shard.
//!
//! The scenario checks that:
//! - every acknowledged command is in its log once, at its acknowledged seq, and in its sender's order;
//! - no head that a read has returned is lost;
//! - the views finally equal the log, and no row holds deleted text;
//! - a backup's cut is one moment in the logs of all shards;
//! - every process notices a shard that has lost commits, and none reports a loss otherwise.

use super::engine_load::{Load, USERS};
use super::engine_rivals::Rivals;
use super::fixture::FailoverCluster;
use super::layout::{Backend, Layout};
use super::{rows_backup as backup, rows_losses as losses};
use crate::harness::sim_database::LATE_MAX;
use crate::harness::sim_shards::SimShards;
use crate::scenarios::Settings;
use crate::world::World;
use crate::world::machine::{Crash, Hardware};
use crate::world::report::Checked;
use cells_store_rows::shards::Place;
use cluster::host::Entropy;
use futures::future::{join, try_join_all};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

/// The prefix of the scenario's counts.
const NAME: &str = "rows";
/// Default duration, in virtual hours.
const HOURS: f64 = 0.008;
const SHARDS_MAX: u64 = 4;
/// Number of logs for which two engines compete.
const CONTESTED_LOGS: u32 = 4;
/// The time before each fault, while engines compete and in the cluster.
const RIVALS_FAULT_GAP: Duration = Duration::from_millis(300);
const FAULT_GAP: Duration = Duration::from_secs(2);
/// Maximum time for which a replica lacks visible commits.
const CUT_MS_MAX: u64 = 150;
/// The time for which a killed primary has no successor. Calls then fail, and circuit breakers open.
const OUTAGE: Duration = Duration::from_secs(5);

/// Runs the scenario for the configured time.
pub(crate) async fn run(world: World, settings: Settings) -> Checked {
    Box::pin(compete(&world)).await?;
    Box::pin(losses::run(&world)).await?;
    backup::run(&world).await?;

    let database = new_database(&world, "database");
    let fixture = FailoverCluster::start(&world, Layout::on(Backend::Shards(database.clone())), USERS).await;
    fixture.boot_at_once(0..fixture.node_count());
    let store = database.engine(&fixture.clients, fixture.client_machine).await;

    database.set_faulty(true);
    let load = Load::start(NAME, &fixture, &|| Arc::new(store.clone()));
    fixture.start_subscriber(0);
    inject_faults(&world, &load, &database, settings.span_or(HOURS)).await;

    database.set_faulty(false);
    load.stop().await?;
    world.sleep(LATE_MAX).await;
    load.check(&store, &|| database.dump()).await
}

pub(super) fn new_database(world: &World, label: &str) -> SimShards {
    let shards = (world.seed() % SHARDS_MAX) as usize;
    let mut database = SimShards::new(world, label, shards.max(1), true);
    database.has_layout = shards > 0;
    database
}

/// Two engines compete for some logs, while the servers change far more often than a cluster could bear.
async fn compete(world: &World) -> Checked {
    let database = new_database(world, "database of rivals");
    let machine = world.machine("rivals", Hardware::default());
    let host = world.boot(machine);
    let one = database.engine(&host, machine).await;
    let other = database.engine(&host, machine).await;

    database.set_faulty(true);
    let all = Vec::from_iter((0..CONTESTED_LOGS).map(|number| Rivals::new(NAME, world, number)));
    let is_over = AtomicBool::new(false);
    let contest = async {
        let outcome =
            try_join_all(Vec::from_iter(all.iter().map(|rivals| rivals.compete(&one, &other)))).await;
        is_over.store(true, Relaxed);
        outcome
    };
    let faults = async {
        let rng = world.entropy("faults of rivals");
        while !is_over.load(Relaxed) {
            world.sleep(RIVALS_FAULT_GAP).await;
            change_servers(world, &database, &rng).await;
        }
    };
    join(contest, faults).await.0?;

    database.set_faulty(false);
    world.sleep(LATE_MAX).await;
    for rivals in &all {
        rivals.check_outcomes(&one).await?;
    }
    world.crash(machine, Crash::Process);
    Ok(())
}

fn any_place(rng: &Entropy) -> Place {
    Place::new(rng.next_u64() as u16)
}

/// Changes the shards, or cuts a replica off and then reconnects or promotes it.
pub(super) async fn change_servers(world: &World, database: &SimShards, rng: &Entropy) {
    if database.has_layout && rng.chance(1, 5) {
        // Each number of shards has its own names, so this always differs from the present one.
        let others = Vec::from_iter((1..=SHARDS_MAX as usize).filter(|count| *count != database.shards()));
        return database.reshard(others[rng.below(others.len() as u64) as usize]);
    }

    let place = any_place(rng);
    database.cut_off_replica(place);
    world.sleep(Duration::from_millis(rng.below(CUT_MS_MAX))).await;
    if rng.chance(1, 4) { database.reconnect_replica(place) } else { database.fail_over(place) }
}

/// Injects the kinds of faults in turn, beginning with one that the seed selects.
async fn inject_faults(world: &World, load: &Load, database: &SimShards, span: Duration) {
    let rng = world.entropy("faults");
    let mut turn = world.seed() % 6;
    let until = world.now() + span;
    while world.now() < until {
        world.sleep(FAULT_GAP).await;
        let Some(owner) = load.owner() else { continue };
        match turn % 6 {
            0 => load.crash(owner),
            2 => drop(join(load.pause(owner), change_servers(world, database, &rng)).await),
            4 => {
                let place = any_place(&rng);
                database.kill_primary(place);
                world.sleep(OUTAGE).await;
                database.fail_over(place);
            }
            _ => change_servers(world, database, &rng).await,
        }
        turn += 1;
    }
}
