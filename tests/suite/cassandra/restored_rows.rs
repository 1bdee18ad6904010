//! A row that an operator has restored: the check of its timestamp, and the manual's remedy.

use super::{PATIENT, new_keyspace, on_database, store};
use crate::prelude::*;

#[tokio::test]
async fn a_foreign_timestamp_is_found_and_a_copy_removes_it() -> Result<()> {
    let (url, keyspace, session) = new_keyspace().await?;
    let node = Node::open(on_database(&url, &[PATIENT])).await?;
    let ann = node.person("ann").await?;
    node.kill().await?;
    let run = async |cql: String| Box::pin(session.query_unpaged(cql, ())).await;
    let table = format!("{keyspace}.access_token");
    let filter = "WHERE scope = 'all' ALLOW FILTERING";
    let (row,): (String,) =
        run(format!("SELECT JSON * FROM {table} {filter}")).await?.into_rows_result()?.single_row()?;
    let (stamp,): (i64,) = run(format!("SELECT WRITETIME(value) FROM {table} {filter}"))
        .await?
        .into_rows_result()?
        .single_row()?;

    run(format!("INSERT INTO {table} JSON '{row}' USING TIMESTAMP {stamp}")).await?;
    let (ok, _, error) = store(&["check", "--all-rows"], &url).await?;
    assert!(ok, "{error}");
    run(format!("INSERT INTO {table} JSON '{row}'")).await?;
    let (ok, report, error) = store(&["check", "--json"], &url).await?;
    assert!(!ok && error.contains("table access_token has 1 row(s)"), "{error}");
    assert_eq!(elements(&serde_json::from_str::<Value>(&report)?["problems"]).count(), 1);

    let (fresh, ..) = new_keyspace().await?;
    let copy = waggle(&["admin", "store", "copy", "--from", &url, "--to", &fresh], &[PATIENT]).await?;
    assert!(copy.status.success(), "{}", utf8(&copy.stderr));
    let node = Node::serve(on_database(&fresh, &[PATIENT])).await?;
    node.ok("auth.revoke", &ann.token, json!({})).await?;
    node.kill().await?;
    let node = Node::serve(on_database(&fresh, &[PATIENT])).await?;
    assert_eq!(node.api("auth.test", &ann.token, json!({})).await?["error"], "token_revoked");
    Ok(())
}
