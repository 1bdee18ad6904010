//! A server that is locked or admits few connections.

use super::super::builders::LogBuilder;
use super::{MACHINE, config, open, open_with};
use crate::prelude::in_process::*;
use cells_store_postgres::{Database, PostgresStore};
use tests::harness::postgres::{Postgres, url_of};

const CONNECTIONS: &str = "FROM pg_stat_activity WHERE usename = 'waggle'";
/// The default of `postgres.connections_max`.
const POOL: usize = 5;

/// Reads and appends with more callers than the pool has connections. Every call must succeed.
async fn use_concurrently(store: &PostgresStore, round: usize) {
    let caller = async |number: usize| {
        let mut log = LogBuilder::new(&format!("C{round}N{number}"));
        log.post(store, &["one"]).await;
        assert_eq!(log.logged(store, 9).await, ["one"]);
    };
    join_all((0..POOL * 4).map(caller)).await;
}

#[tokio::test]
async fn few_connections_are_shared_and_the_loss_of_one_spares_the_others() -> Result<()> {
    let server = Postgres::start(None)?;
    server.sql("ALTER ROLE waggle CONNECTION LIMIT 1").await?;
    use_concurrently(&open(&url_of(&[&server])).await, 0).await;
    server.until(&format!("SELECT count(*) = 0 {CONNECTIONS}")).await?;

    server.sql("ALTER ROLE waggle CONNECTION LIMIT -1").await?;
    let store = open(&url_of(&[&server])).await;
    use_concurrently(&store, 1).await;
    // Those calls may all have shared one connection. A read beside a waiting heartbeat needs a second.
    let lock = server.lock("waggle.writer IN SHARE MODE").await?;
    server.until(&format!("SELECT true {CONNECTIONS} AND wait_event_type = 'Lock'")).await?;
    store.log(&LogBuilder::new("C1N0").id, 0, 9).await?;
    lock.release().await?;
    server.sql("ALTER ROLE waggle CONNECTION LIMIT 0").await?;
    // The writer's connection ends during a statement, which makes the writer search for the primary.
    let lock = server.lock("waggle.writer IN SHARE MODE").await?;
    server
        .until(&format!("SELECT pg_terminate_backend(pid, 60000) {CONNECTIONS} AND wait_event_type = 'Lock'"))
        .await?;
    let others = server.sql(&format!("SELECT pid {CONNECTIONS} ORDER BY pid")).await?;
    assert!(!others.trim().is_empty(), "the pool had only the writer's connection");
    lock.release().await?;
    use_concurrently(&store, 2).await;
    assert_eq!(server.sql(&format!("SELECT pid {CONNECTIONS} ORDER BY pid")).await?, others);
    Ok(())
}

#[tokio::test]
async fn a_start_waits_until_the_server_admits_a_connection_again() -> Result<()> {
    let server = Postgres::start(None)?;
    let mut config = config(&url_of(&[&server]));
    config.timeout_ms = 60_000;
    let database = Database::connect(&MACHINE.host(), &config).await?;
    server.sql("ALTER ROLE waggle CONNECTION LIMIT 0").await?;

    let admit_after_refusal = async {
        let is_refused = async || Ok(server.log()?.contains("too many connections").then_some(()));
        eventually("a refused login", is_refused).await?;
        server.sql("ALTER ROLE waggle CONNECTION LIMIT 1").await
    };
    let (store, admitted) = join(database.open(), admit_after_refusal).await;
    admitted?;
    use_concurrently(&store?, 0).await;
    Ok(())
}

#[tokio::test]
async fn reads_that_time_out_behind_a_lock_are_cancelled() -> Result<()> {
    let server = Postgres::start(None)?;
    let store = open_with(&url_of(&[&server]), 3000).await;
    let mut log = LogBuilder::new("C1");
    log.post(&store, &["one"]).await;
    let lock = server.lock("waggle.history").await?;
    let outcomes = join_all((0..POOL - 1).map(|_| store.log(&log.id, 0, 9))).await;
    assert!(outcomes.iter().all(Result::is_err));
    let waiting = format!("SELECT count(*) {CONNECTIONS} AND wait_event_type = 'Lock'");
    server.until(&format!("SELECT ({waiting}) = 0")).await?;

    // A caller may also give up before the time limit.
    let is_waiting = format!("SELECT ({waiting}) = 1");
    tokio::select! {
        _ = store.log(&log.id, 0, 9) => {}
        seen = server.until(&is_waiting) => seen?,
    }
    server.until(&format!("SELECT ({waiting}) = 0")).await?;
    lock.release().await?;
    assert_eq!(log.logged(&store, 9).await, ["one"]);
    Ok(())
}
