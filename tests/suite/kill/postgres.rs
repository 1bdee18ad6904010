//! Three cells under load, while their PostgreSQL is backed up and fails over. No node restarts, no acknowledged
//! command is lost, duplicated or moved, and the views equal the log. Each test prints the longest wait of a post.

use super::large_channel::LargeChannel;
use super::load::{LANES, Load, SENDERS};
use super::recorder::Recorder;
use super::verify;
use crate::prelude::*;
use cells_machine::{Machine, Threads};
use cells_store_redb::RedbStore;
use cluster::host::Entropy;
use tests::harness::postgres::{Postgres, url_of};

/// Waits until every sender has an ack for a command that it sent after this call.
async fn served(recorder: &Recorder, after: &str) -> Result<()> {
    for round in ["an ack", "a second ack"] {
        let everyone = recorder.wait_for_all_lanes(SENDERS * LANES, recorder.acks());
        step(&format!("{round} for every sender after {after}"), everyone).await??;
    }
    println!("{after}: the longest wait was {:.3} s", recorder.longest_wait().as_secs_f64());
    Ok(())
}

/// Checks that a backup that was taken under load is of one moment.
async fn check_backup(machine: &Machine, folder: &ScratchDir) -> Result<()> {
    let data = folder.file("restored");
    waggle_ok(&["admin", "restore", &folder.file("backup.zip"), "--data", &data], &[]).await?;
    let store = RedbStore::open_file_briefly(machine.host(), &Path::new(&data).join("store.redb"))?;
    let logs = Box::pin(verify::check_views(&store)).await?;
    store.close().await;
    ensure!(logs.events() > 2 * SENDERS * LANES, "the backup lacks the load");
    Ok(())
}

async fn fails_over(signal: &str) -> Result<()> {
    let primary = Postgres::start(None)?;
    let standby = Postgres::start(Some(&primary))?;
    primary.require_standby().await?;
    let url = url_of(&[&primary, &standby]);
    let mut cells = Node::balanced(serve_options(&[]).cells(3, 1).args(&["--store", &url])).await?;
    let recorder = Arc::new(Recorder::open(&cells).await?);
    let large_channel = Box::pin(LargeChannel::start(&cells, &recorder)).await?;
    let load = Box::pin(Load::start(&cells, recorder.clone(), &Entropy::from_u64(1))).await?;
    served(&recorder, "the start").await?;

    let backups = ScratchDir::new()?;
    if signal == "KILL" {
        cells.admin(&["backup", &backups.file("backup.zip")]).await?;
        served(&recorder, "the backup").await?;
    }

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

    println!("{:?}", large_channel.verify().await?);
    let readers = verify::collect_deliveries(&cells, load, &recorder).await?;
    cells.stop_all().await?;
    let machine = Machine::start(Threads { shards: 1, workers: 1, blocking_max: 1 })?;
    let config = cells_store_postgres::Config::default().with_url(&url);
    let store = cells_store_postgres::connect(&machine.host(), &config).await?;
    assert_eq!(store.went_back_at(), None);
    println!("{:?}", Box::pin(verify::check_store(&store, &recorder, &readers)).await?);
    if signal == "KILL" {
        Box::pin(check_backup(&machine, &backups)).await?;
    }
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
