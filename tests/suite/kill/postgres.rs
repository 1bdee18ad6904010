//! Three cells under load, while their PostgreSQL is backed up and fails over.

use super::on_database::LoadedCells;
use crate::prelude::*;
use tests::harness::postgres::{Postgres, url_of};

async fn fails_over(signal: &str) -> Result<()> {
    let primary = Postgres::start(None)?;
    let standby = Postgres::start(Some(&primary))?;
    primary.require_standby().await?;
    let mut loaded = Box::pin(LoadedCells::start(&url_of(&[&primary, &standby]))).await?;
    if signal == "KILL" {
        loaded.back_up().await?;
    }

    primary.signal(signal).await?;
    standby.control(&["promote"]).await?;
    loaded.served("the promotion").await?;
    if signal == "STOP" {
        primary.signal("CONT").await?;
        loaded.served("the old primary's return").await?;
    } else {
        loaded.kill_an_owner().await?;
    }
    Box::pin(loaded.verify()).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_killed_primary_loses_nothing() -> Result<()> {
    Box::pin(fails_over("KILL")).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_frozen_primary_loses_nothing() -> Result<()> {
    Box::pin(fails_over("STOP")).await
}
