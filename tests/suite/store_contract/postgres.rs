//! Runs the PostgreSQL engine on real servers: the contract, batches, and commits that a standby lacks.

mod maintenance;
mod migration;
mod reports;
mod restores;
mod work;

use super::builders::LogBuilder;
use super::differential;
use crate::prelude::in_process::*;
use cells_machine::{Machine, Threads};
use cells_store_postgres::{Config, PostgresStore};
use std::sync::LazyLock;
use tests::harness::postgres::{Postgres, new_url, url_of};

static MACHINE: LazyLock<Machine> =
    LazyLock::new(|| Machine::start(Threads { shards: 1, workers: 1, blocking_max: 4 }).expect("threads"));

fn config(url: &str) -> Config {
    Config::default().with_url(url)
}

async fn open_with(url: &str, timeout_ms: u64) -> PostgresStore {
    let mut config = config(url);
    config.timeout_ms = timeout_ms;
    cells_store_postgres::connect(&MACHINE.host(), &config).await.expect("a schema")
}

async fn open(url: &str) -> PostgresStore {
    open_with(url, 60_000).await
}

pub(super) fn on_engine(test: impl AsyncFnOnce(PostgresStore)) {
    MACHINE.block_on(Box::pin(async { test(open(&new_url()).await).await }));
}

/// Starts a primary with a synchronous standby, and returns their URL too.
async fn pair() -> Result<(Postgres, Postgres, String)> {
    let primary = Postgres::start(None)?;
    let standby = Postgres::start(Some(&primary))?;
    primary.require_standby().await?;
    let url = url_of(&[&primary, &standby]);
    Ok((primary, standby, url))
}

#[tokio::test]
async fn two_processes_in_turn_agree_with_the_memory_engine() {
    for seed in 0..2 {
        let url = new_url();
        let turn = AtomicUsize::new(0);
        let both = join_all([open(&url), open(&url)]).await;
        Box::pin(differential::agrees_with_memory(seed, || both[turn.fetch_add(1, Relaxed) % 2].clone()))
            .await;
    }
}

#[tokio::test]
async fn logs_share_transactions_and_a_rejected_append_fails_alone() -> Result<()> {
    let server = Postgres::start(None)?;
    let store = open(&url_of(&[&server])).await;
    server.sql("ALTER TABLE waggle.history ADD CHECK (position('forbidden' IN value) = 0)").await?;
    let mut logs: Vec<LogBuilder> = (0..100).map(|n| LogBuilder::new(&format!("C{n}"))).collect();
    let text = |n| if n == 50 { "forbidden" } else { "zero \0 byte, 蜂" };
    // The appends queue up behind the first.
    server.signal("STOP").await?;
    let appends =
        join_all((0..).zip(&mut logs).map(|(n, log)| store.append(log.posts_with_rows(&[text(n)]))));
    let (mut outcomes, resumed) = join(appends, server.signal("CONT")).await;
    resumed?;
    assert!(matches!(outcomes.remove(50), Err(StoreError::Unavailable(_))));
    assert_eq!(outcomes, vec![Ok(Appended::Applied); 99]);
    assert_eq!(store.head(&logs[50].id).await?, None);
    assert_eq!(logs[51].logged(&store, 9).await, [text(51)]);
    let transactions: u32 =
        server.sql("SELECT count(DISTINCT xmin::text) FROM waggle.history").await?.parse()?;
    assert!(transactions <= 10, "{transactions} transactions");
    Ok(())
}

#[tokio::test]
async fn a_commit_that_is_visible_without_the_standby_is_never_reported_as_durable() -> Result<()> {
    let (primary, standby, url) = pair().await?;
    let store = open_with(&url, 4000).await;
    let other = open_with(&url, 4000).await;
    let mut log = LogBuilder::new("C1");
    log.post(&store, &["one"]).await;
    standby.control(&["stop", "-m", "immediate"]).await?;
    let append = log.posts_with_rows(&["two"]);
    let cancel =
        "SELECT count(pg_cancel_backend(pid)) < 0 FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
    let outcome = tokio::select! {
        outcome = store.append(append.clone()) => outcome,
        failed = primary.until(cancel) => return failed,
    };
    assert!(matches!(&outcome, Err(StoreError::Unknown(why)) if why.contains("cancelled")), "{outcome:?}");
    for restarts in [false, true] {
        if restarts {
            primary.control(&["restart", "-m", "immediate"]).await?;
        }
        assert_eq!(
            primary.sql("SELECT count(*) FROM waggle.history WHERE get_byte(key, 0) = 64").await?,
            "2"
        );
        let (resent, read) = join(store.append(append.clone()), other.activation_snapshot(&log.id)).await;
        assert!(resent.is_err() && read.is_err(), "{resent:?} {read:?}");
        let waiting =
            primary.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'").await?;
        assert!(waiting.parse::<u32>()? <= 2, "{waiting} commits of two processes are waiting");
    }
    primary.signal("KILL").await?;
    standby.control(&["start"]).await?;
    standby.control(&["promote"]).await?;
    let resent = eventually("the new primary", async || Ok(store.append(append.clone()).await.ok())).await?;
    assert_eq!(resent, Appended::Applied);
    assert_eq!(open(&url).await.went_back_at(), None);
    Ok(())
}

#[tokio::test]
async fn the_first_read_after_a_promotion_succeeds_in_every_process() -> Result<()> {
    let (primary, standby, url) = pair().await?;
    let writer = open(&url).await;
    let idle = open(&url).await;
    let refused = open(&url).await;
    let mut log = LogBuilder::new("C1");
    log.post(&writer, &["one"]).await;
    let head = writer.head(&log.id).await?;

    primary.signal("KILL").await?;
    assert!(refused.head(&log.id).await.is_err(), "there is no primary");
    standby.control(&["promote"]).await?;

    let heads = join_all([&writer, &idle, &refused].map(|store| store.head(&log.id))).await;
    assert_eq!(heads, vec![Ok(head); 3]);
    Ok(())
}

#[tokio::test]
async fn the_promotion_of_a_lagging_standby_stops_every_process() -> Result<()> {
    let (primary, lagging, url) = pair().await?;
    let store = open(&url).await;
    let other = open(&url).await;
    let mut log = LogBuilder::new("C1");
    log.post(&store, &["one"]).await;
    let _synchronous = Postgres::start(Some(&primary))?;
    lagging.control(&["stop"]).await?;
    log.post(&store, &["lost"]).await;
    primary.signal("KILL").await?;
    lagging.control(&["start"]).await?;
    lagging.control(&["promote"]).await?;
    step("both processes to notice", join(store.went_back(), other.went_back())).await?;
    assert!(other.head(&log.id).await.is_err());
    assert!(other.append(LogBuilder::new("C2").posts(&["late"])).await.is_err());
    let restarted = open(&url).await;
    assert!(restarted.went_back_at().is_some());
    assert_eq!(log.logged(&restarted, 9).await, ["one"]);
    Ok(())
}
