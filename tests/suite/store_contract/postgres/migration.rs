//! The schema of 0.3.0, before and after its migration to version 2.

use super::super::builders::LogBuilder;
use super::{MACHINE, config, open};
use crate::prelude::in_process::*;
use cells_store_postgres::Database;
use tests::harness::postgres::{Postgres, url_of};

const KEY_ROWS: &str = "SELECT count(*) FROM waggle.history WHERE get_byte(key, 0) = 65";
/// The calls with which a node of 0.3.0 starts and shows that it is alive.
const OLD_START: &str = "SELECT * FROM \"waggle\".attach(7, NULL, NULL, 0, false)";
const OLD_WRITE: &str = "SELECT * FROM \"waggle\".write(7, 0, '{}', '{}', '{}', '{}', '{}')";

#[tokio::test]
async fn users_logs_have_key_rows_until_no_old_node_can_read_them() -> Result<()> {
    let server = Postgres::start(None)?;
    let url = url_of(&[&server]);
    server.create_released_schema().await?;
    server.sql(OLD_START).await?;
    let running = open(&url).await;
    let mut log = LogBuilder::new("user:U1");
    log.post(&running, &["before"]).await;
    assert_eq!(server.sql(KEY_ROWS).await?, "1");

    let database = Database::connect(&MACHINE.host(), &config(&url)).await?;
    server.sql(&format!("{OLD_WRITE}; UPDATE waggle.writer SET seen = now() + '1 h' WHERE id = 7")).await?;
    let refusal = database.migrate().await.expect_err("an old node runs");
    assert!(refusal.to_string().contains("Upgrade all nodes first"), "{refusal}");
    assert_eq!(database.schema_version().await?, 1);

    // The old node is frozen during the migration.
    server.sql("UPDATE waggle.writer SET seen = now() - interval '1 min' WHERE id = 7").await?;
    database.migrate().await?;
    assert_eq!((database.schema_version().await?, database.pending_script().await?), (2, None));
    let refusal = server.sql(OLD_WRITE).await.expect_err("it would miss keys");
    assert!(refusal.to_string().contains("Upgrade and restart"), "{refusal}");

    log.post(&running, &["without a restart"]).await;
    log.post(&open(&url).await, &["after"]).await;
    assert_eq!(server.sql(KEY_ROWS).await?, "2");
    let keys = running.keys(&log.id, 0).await?;
    assert_eq!(Vec::from_iter(keys.iter().map(|key| (key.seq, key.body))), [(1, 7), (2, 14), (3, 21)]);
    assert_eq!(running.activation_snapshot(&log.id).await?.keys, keys);
    database.check_complete(true).await?;
    Ok(())
}

#[tokio::test]
async fn a_user_that_may_not_replace_the_functions_works_with_the_old_and_then_the_new_ones() -> Result<()> {
    let server = Postgres::start(None)?;
    let url = url_of(&[&server]);
    server.create_released_schema().await?;
    server.sql("ALTER FUNCTION waggle.write OWNER TO postgres").await?;
    let store = open(&url).await;
    let mut log = LogBuilder::new("C1");
    // The row of a current node would have moved after so many commits.
    for _ in 0..300 {
        log.post(&store, &["one"]).await;
    }
    log.roll();
    log.post(&store, &["two"]).await;
    assert_eq!(store.retain_log(&log.id, u64::MAX, 1).await, Ok(1));

    server.sql("ALTER FUNCTION waggle.write OWNER TO waggle").await?;
    let other = open(&url).await;
    log.post(&store, &["three"]).await;
    assert_eq!(log.logged(&store, 9).await, ["two", "three"]);
    assert_eq!(other.went_back_at(), None);
    Ok(())
}
