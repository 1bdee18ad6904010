//! Runs the MySQL engine on real servers: the contract, batches, settings, and commits that a replica lacks.

mod any_server;

use super::builders::LogBuilder;
use crate::prelude::in_process::*;
use cells_machine::{Machine, Threads};
use cells_store_mysql::{Config, Database, MySqlStore};
use cells_store_rows::RowStore;
use std::sync::LazyLock;
use tests::harness::mysql::{MySql, new_url};

static MACHINE: LazyLock<Machine> =
    LazyLock::new(|| Machine::start(Threads { shards: 1, workers: 1, blocking_max: 4 }).expect("threads"));

fn config(url: &str) -> Config {
    Config::default().with_url(url)
}

async fn open_with(url: &str, timeout_ms: u64) -> MySqlStore {
    let mut config = config(url);
    config.timeout_ms = timeout_ms;
    cells_store_mysql::connect(&MACHINE.host(), &config).await.expect("a table")
}

async fn open(url: &str) -> MySqlStore {
    open_with(url, 60_000).await
}

pub(super) fn on_engine(test: impl AsyncFnOnce(RowStore)) {
    MACHINE.block_on(Box::pin(async { test(open(&new_url()).await.rows().clone()).await }));
}

#[tokio::test]
async fn logs_share_transactions_and_a_rejected_append_fails_alone() -> Result<()> {
    let server = MySql::start()?;
    let store = open(&server.url()).await.rows().clone();
    server.sql("ALTER TABLE waggle_rows ADD CHECK (LOCATE('forbidden', v) = 0)").await?;
    let mut logs: Vec<LogBuilder> = (0..100).map(|n| LogBuilder::new(&format!("C{n}"))).collect();
    let text = |n| if n == 50 { "forbidden" } else { "zero \0 byte, ' \\ 蜂" };

    let appends = (0..).zip(&mut logs).map(|(n, log)| store.append(log.posts_with_rows(&[text(n)])));
    let mut outcomes = join_all(appends).await;
    assert!(matches!(outcomes.remove(50), Err(StoreError::Unavailable(_))));
    assert_eq!(outcomes, vec![Ok(Appended::Applied); 99]);
    assert_eq!(store.head(&logs[50].id).await?, None);
    assert_eq!(logs[51].logged(&store, 9).await, [text(51)]);

    let transactions: u32 = server.sql("SELECT SUBSTRING_INDEX(@@gtid_executed, '-', -1)").await?.parse()?;
    assert!(transactions <= 50, "{transactions} transactions");
    Ok(())
}

#[tokio::test]
async fn a_write_that_the_server_cannot_take_is_refused_and_never_unknown() -> Result<()> {
    let server = MySql::start()?;
    server
        .sql("SET GLOBAL max_allowed_packet = 65536, GLOBAL sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES'")
        .await?;
    let store = open(&server.url()).await.rows().clone();
    let mut log = LogBuilder::new("C1");

    let large = store.append(log.posts_with_rows(&[&"x".repeat(40_000)])).await;
    assert!(
        matches!(&large, Err(StoreError::Unavailable(why)) if why.contains("max_allowed_packet")),
        "{large:?}"
    );
    log.post(&store, &["small"]).await;

    server.sql("SET GLOBAL super_read_only = 1").await?;
    let refused = store.append(log.posts_with_rows(&["refused"])).await;
    assert!(
        matches!(&refused, Err(StoreError::Unavailable(why)) if why.contains("read-only")),
        "{refused:?}"
    );
    assert_eq!(log.logged(&store, 9).await, ["small"]);
    Ok(())
}

#[tokio::test]
async fn a_commit_that_is_visible_without_the_replica_is_never_reported_as_durable() -> Result<()> {
    let primary = MySql::start()?;
    let replica = primary.replica(true).await?;
    let store = open_with(&primary.url(), 2000).await;
    let other = open_with(&primary.url(), 2000).await;
    let mut log = LogBuilder::new("C1");
    log.post(store.rows(), &["one"]).await;

    let append = log.posts_with_rows(&["two"]);
    let events = "SELECT COUNT(*) FROM waggle_rows WHERE LEFT(k, 1) = X'40'";
    replica.sql("STOP REPLICA IO_THREAD").await?;
    while primary.sql(events).await? != "2" {
        let outcome = store.rows().append(append.clone()).await;
        assert!(outcome.is_err(), "{outcome:?}");
        // A restart shows the commits that were waiting for the replica.
        primary.restart().await?;
    }

    let (resent, read) =
        join(store.rows().append(append.clone()), other.rows().activation_snapshot(&log.id)).await;
    assert!(resent.is_err() && read.is_err(), "{resent:?} {read:?}");

    primary.fail_over_to(&replica).await?;
    let resend = async || Ok(store.rows().append(append.clone()).await.ok());
    assert_eq!(eventually("the new primary", resend).await?, Appended::Applied);
    assert_eq!(open(&primary.url()).await.session().went_back_at(), None);
    Ok(())
}

#[tokio::test]
async fn the_promotion_of_a_lagging_replica_stops_every_process_and_a_restart_stops_none() -> Result<()> {
    let primary = MySql::start()?;
    let replica = primary.replica(false).await?;
    let writer = open(&primary.url()).await;
    let idle = open(&primary.url()).await;
    let mut log = LogBuilder::new("C1");
    log.post(writer.rows(), &["one"]).await;
    replica.until("SHOW TABLES", "waggle_rows").await?;
    replica.until("SELECT COUNT(*) FROM waggle_rows WHERE LEFT(k, 1) = X'40'", "1").await?;
    replica.sql("STOP REPLICA IO_THREAD").await?;

    primary.restart().await?;
    eventually("the restarted server", async || Ok(writer.rows().head(&log.id).await.ok())).await?;
    log.post(writer.rows(), &["lost"]).await;

    primary.fail_over_to(&replica).await?;
    assert!(writer.rows().head(&log.id).await.is_err());
    step("both processes to stop", join(writer.session().went_back(), idle.session().went_back())).await?;
    let restarted = open(&primary.url()).await;
    assert!(restarted.session().went_back_at().is_some());
    assert_eq!(log.logged(restarted.rows(), 9).await, ["one"]);
    Ok(())
}

#[tokio::test]
async fn each_setting_that_can_lose_a_commit_is_reported_until_it_is_accepted() -> Result<()> {
    let server = MySql::start()?;
    let mut config = config(&server.url());
    let report = async |config: &Config| Database::connect(&MACHINE.host(), config).await?.report().await;
    let unverified = report(&config).await?;
    assert!(
        unverified.issues.is_empty() && unverified.warnings()[0].contains("no replica"),
        "{unverified:?}"
    );

    let changes = [
        ("innodb_flush_log_at_trx_commit", "innodb_flush_log_at_trx_commit = 2"),
        ("innodb_doublewrite", "innodb_doublewrite = DETECT_ONLY"),
        ("sync_binlog", "sync_binlog = 0"),
        ("rpl_semi_sync", "rpl_semi_sync_source_timeout = 10, GLOBAL rpl_semi_sync_source_enabled = 1"),
    ];
    for (setting, change) in changes {
        server.sql(&format!("SET GLOBAL {change}")).await?;
        let issues = report(&config).await?.issues;
        assert!(issues.len() == 1 && issues[0].contains(setting), "{issues:?}");
        config.accepted_settings.push(setting.into());
    }
    let accepted = report(&config).await?;
    assert_eq!((accepted.issues.len(), accepted.warnings().len()), (0, changes.len()));

    server
        .sql("SET GLOBAL rpl_semi_sync_source_enabled = 0; GRANT REPLICATION SLAVE ON *.* TO waggle")
        .await?;
    config.accepted_settings.pop();
    let _replica = server.replica(false).await?;
    assert!(report(&config).await?.issues[0].contains("does not wait for its replicas"));
    Ok(())
}

#[tokio::test]
async fn a_table_that_is_damaged_newer_or_unchecked_is_refused() -> Result<()> {
    let server = MySql::start()?;
    let store = open(&server.url()).await;
    LogBuilder::new("C1").post(store.rows(), &["one"]).await;
    drop(store);
    let database = Database::connect(&MACHINE.host(), &config(&server.url())).await?;
    database.check_complete(true).await?;

    server.sql("DELETE FROM waggle_rows WHERE LEFT(k, 1) = X'40'").await?;
    assert!(database.check_complete(true).await.unwrap_err().to_string().contains("1 logs lack events"));
    for (change, error) in [
        ("ALTER TABLE waggle_rows ALTER CHECK waggle_rows_chk_1 NOT ENFORCED", "condition failed"),
        ("UPDATE waggle_rows SET v = X'02' WHERE k = X'ff'", "a newer Waggle"),
        ("DELETE FROM waggle_rows WHERE k = X'ff'", "restored only in part"),
    ] {
        server.sql(change).await?;
        let refusal = database.open().await.err().context(change)?.to_string();
        assert!(refusal.contains(error), "{refusal}");
    }
    Ok(())
}
