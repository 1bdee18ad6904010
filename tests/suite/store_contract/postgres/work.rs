//! Bounds on the work that the engine asks of the server, and on what a slow call holds up.

use super::super::builders::{LogBuilder, STEP_US, user};
use super::{MACHINE, config, open};
use crate::prelude::in_process::*;
use cells_store_postgres::{PreparedStatements, connect};
use tests::harness::postgres::{Postgres, url_of};

const MINUTE_US: u64 = 60_000_000;

/// Returns the number of logged calls of `read`, and how many of them were not prepared.
fn read_calls(server: &Postgres) -> Result<(usize, usize)> {
    let log = server.log()?;
    let calls = log.lines().filter(|line| line.contains(" execute ") && line.contains(".read($1"));
    Ok((calls.clone().count(), calls.filter(|line| line.contains("<unnamed>")).count()))
}

#[tokio::test]
async fn waiting_reads_share_prepared_calls_and_each_gets_its_own_rows() -> Result<()> {
    let server = Postgres::start(None)?;
    server.set("log_statement", "all").await?;
    let store = open(&url_of(&[&server])).await;
    let mut logs: Vec<LogBuilder> = (0..50).map(|n| LogBuilder::new(&format!("C{n}"))).collect();
    for (number, log) in logs.iter_mut().enumerate() {
        // The first log is too long for a shared call.
        log.fill(&store, if number == 0 { 300 } else { number }).await;
    }
    let (before, _) = read_calls(&server)?;
    let reads = logs.iter().map(|log| join(log.logged(&store, 1000), log.stored_tail(&store)));
    for (log, (texts, tail)) in logs.iter().zip(join_all(reads).await) {
        assert_eq!((texts.len() as u64, tail), (log.tail, log.tail));
    }
    let (calls, unprepared) = read_calls(&server)?;
    assert!((2..=25).contains(&(calls - before)), "100 reads took {} calls", calls - before);
    assert_eq!(unprepared, 0);

    let mut config = config(&url_of(&[&server]));
    config.prepared_statements = PreparedStatements::Never;
    assert_eq!(logs[1].stored_tail(&connect(&MACHINE.host(), &config).await?).await, 1);
    assert_eq!(read_calls(&server)?.1, 2, "the check for an unfinished copy, and the head");
    Ok(())
}

#[tokio::test]
async fn a_read_that_waits_for_a_lock_holds_up_no_later_one() -> Result<()> {
    let server = Postgres::start(None)?;
    let store = open(&url_of(&[&server])).await;
    let mut log = LogBuilder::new("C1");
    log.post(&store, &["one"]).await;
    let lock = server.lock("waggle.history").await?;
    let others = async {
        server.until("SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock'").await?;
        assert_eq!(step("a small read", store.member(&log.id, &user("U1"))).await??, None);
        lock.release().await
    };
    let (texts, released) = join(log.logged(&store, 9), Box::pin(others)).await;
    assert_eq!(texts, ["one"]);
    released
}

#[tokio::test]
async fn appends_go_on_while_a_bucket_is_dropped() -> Result<()> {
    let server = Postgres::start(None)?;
    let store = open(&url_of(&[&server])).await;
    let mut log = LogBuilder::new("C1");
    log.post(&store, &["expired"]).await;
    log.roll();
    log.post(&store, &["kept"]).await;
    let slow_deletes = "CREATE TABLE public.go (); GRANT SELECT ON public.go TO waggle;
        CREATE FUNCTION public.wait() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
          WHILE NOT EXISTS (SELECT FROM public.go) LOOP PERFORM pg_sleep(0.02); END LOOP; RETURN OLD;
        END $$;
        CREATE TRIGGER wait BEFORE DELETE ON waggle.history FOR EACH ROW EXECUTE FUNCTION public.wait()";
    server.sql(slow_deletes).await?;
    let dropping = store.retain_log(&log.id, u64::MAX, 1);
    let others = async {
        server.until("SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'").await?;
        step("an append", log.post(&store, &["meanwhile"])).await?;
        server.sql("INSERT INTO public.go DEFAULT VALUES").await
    };
    let (dropped, appended) = join(dropping, Box::pin(others)).await;
    appended?;
    assert_eq!(dropped, Ok(1));
    assert_eq!(log.logged(&store, 9).await, ["kept", "meanwhile"]);
    Ok(())
}

#[tokio::test]
async fn an_open_snapshot_does_not_lengthen_the_check_of_a_call() -> Result<()> {
    let server = Postgres::start(None)?;
    server.set("fsync", "off").await?;
    let store = open(&url_of(&[&server])).await;
    let snapshot = store.snapshot().await?;
    let mut log = LogBuilder::new("C1");
    for _ in 0..2000 {
        log.post(&store, &["one"]).await;
    }
    let row = server.sql("SELECT id >> 32 << 32 || ', ' || commits FROM waggle.writer").await?;
    let count = "SELECT pg_stat_get_xact_blocks_fetched('waggle.writer'::regclass)";
    let call =
        format!("SELECT count(*) FROM \"waggle\".read({row}, '{{}}', '{{}}', '{{}}', NULL, NULL); {count}");
    let pages: u32 = server.sql(&call).await?.lines().last().unwrap_or_default().parse()?;
    let kept: u32 = server.sql("SELECT pg_relation_size('waggle.writer') / 8192").await?.parse()?;
    assert!(kept >= 12 && (1..=5).contains(&pages), "the check read {pages} of {kept} pages");
    assert_eq!(snapshot.all_heads().await?, []);

    // The row has moved, and is still found after a restart of the server.
    server.control(&["restart"]).await?;
    eventually("the server's return", async || Ok(store.head(&log.id).await.is_ok())).await?;
    assert_eq!(server.sql("SELECT went_back_s FROM waggle.store").await?, "0");
    Ok(())
}

#[tokio::test]
async fn a_log_is_listed_as_active_once_for_each_minute_and_claim() -> Result<()> {
    let server = Postgres::start(None)?;
    let store = open(&url_of(&[&server])).await;
    let is_listed_by = async |log: &mut LogBuilder| {
        log.post(&store, &["one"]).await;
        let removal = "DELETE FROM waggle.state WHERE get_byte(key, 0) = 17 RETURNING true";
        anyhow::Ok(server.sql(removal).await? == "t")
    };
    let mut log = LogBuilder::new("C1");
    log.last_us = (MACHINE.host().now_us() / MINUTE_US + 60) * MINUTE_US;
    assert!(is_listed_by(&mut log).await?);
    assert!(!is_listed_by(&mut log).await?);
    log.epoch += 1;
    assert!(is_listed_by(&mut log).await?);
    log.last_us += MINUTE_US;
    assert!(is_listed_by(&mut log).await?);
    assert!(!is_listed_by(&mut log).await?);

    // Another node may have advanced the slot beyond the minute of a replicated append.
    let mut replicated = LogBuilder::new("C2");
    replicated.last_us = 60 * STEP_US;
    assert!(is_listed_by(&mut replicated).await? && is_listed_by(&mut replicated).await?);
    Ok(())
}
