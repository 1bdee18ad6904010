//! Three cells under load, while their PostgreSQL fails over. No node restarts, no acknowledged command is lost,
//! duplicated or moved, and the views equal the log. Each test prints how long posts waited after the promotion.

use super::load::{LANES, Load, SENDERS};
use super::recorder::Recorder;
use super::verify;
use crate::prelude::*;
use cells_machine::{Machine, Threads};
use cluster::host::Entropy;
use tests::harness::postgres::{Postgres, url_of};

/// Waits until every sender has an ack for a command that it sent after this call.
async fn served(recorder: &Recorder, after: &str) -> Result<()> {
    let since = recorder.now();
    for round in ["an ack", "a second ack"] {
        let everyone = recorder.wait_for_all_lanes(SENDERS * LANES, recorder.acks());
        step(&format!("{round} for every sender after {after}"), everyone).await??;
        println!("{:?} after {after}, every sender had {round}", recorder.now() - since);
    }
    Ok(())
}

async fn fails_over(signal: &str) -> Result<()> {
    let primary = Postgres::start(None)?;
    let standby = Postgres::start(Some(&primary))?;
    primary.require_standby().await?;
    let url = url_of(&[&primary, &standby]);
    let mut cells = Node::balanced(serve_options(&[]).cells(3, 1).args(&["--store", &url])).await?;
    let recorder = Arc::new(Recorder::open(&cells).await?);
    let load = Box::pin(Load::start(&cells, recorder.clone(), &Entropy::from_u64(1))).await?;
    served(&recorder, "the start").await?;

    primary.signal(signal).await?;
    standby.control(&["promote"]).await?;
    served(&recorder, "the promotion").await?;
    if signal == "STOP" {
        primary.signal("CONT").await?;
        served(&recorder, "the old primary's return").await?;
    } else {
        let home = cells.home_of(&load.channels[0]).await?;
        cells.kill_cell(&home).await?;
        served(&recorder, "the kill of an owner").await?;
    }

    let readers = verify::collect_deliveries(&cells, load, &recorder).await?;
    cells.stop_all().await?;
    let machine = Machine::start(Threads { shards: 1, workers: 1, blocking_max: 1 })?;
    let config = cells_store_postgres::Config::default().with_url(&url);
    let store = cells_store_postgres::connect(&machine.host(), &config).await?;
    assert_eq!(store.went_back_at(), None);
    println!("{:?}", Box::pin(verify::check_store(&store, &recorder, &readers)).await?);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_killed_primary_loses_nothing() -> Result<()> {
    Box::pin(fails_over("KILL")).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_frozen_primary_loses_nothing() -> Result<()> {
    Box::pin(fails_over("STOP")).await
}
