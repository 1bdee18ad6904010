//! Keyspaces that the releases 427d8617 and 5e51ed64 wrote are migrated while a node serves posts.

use super::{PATIENT, connect, history, new_keyspace, on_database, store};
use crate::prelude::*;
use scylla::client::SelfIdentity;
use std::cell::Cell;

const POSTS_MAX: u32 = 20_000;
/// The statement with which the release 427d8617 makes a log's first append.
const RELEASED_APPEND: &str =
    "INSERT INTO KEYSPACE_NAME.head (version, record, redo, log) VALUES (1, 0x, 0x, ?) IF NOT EXISTS";

#[tokio::test]
async fn a_keyspace_of_schema_1_is_migrated_under_load_and_locks_out_its_release() -> Result<()> {
    Box::pin(migrate_recorded(1, "keyspace", "older")).await
}

#[tokio::test]
async fn a_keyspace_of_schema_2_is_migrated_under_load() -> Result<()> {
    Box::pin(migrate_recorded(2, "keyspace-2", "older-indexing")).await
}

async fn migrate_recorded(version: u32, name: &str, client_id: &'static str) -> Result<()> {
    let (url, keyspace, session) = new_keyspace().await?;
    let file =
        std::fs::File::open(format!("{}/golden/schedules/{name}.json.gz", env!("CARGO_MANIFEST_DIR")))?;
    let recorded: Value = serde_json::from_reader(flate2::read::GzDecoder::new(file))?;
    for cql in elements(&recorded["statements"]).filter_map(Value::as_str) {
        Box::pin(session.query_unpaged(cql.replace("KEYSPACE_NAME", &keyspace), ())).await?;
    }
    let append = Box::pin(session.prepare(RELEASED_APPEND.replace("KEYSPACE_NAME", &keyspace))).await.ok();
    assert_eq!(append.is_some(), version == 1);

    let identity =
        SelfIdentity::new().with_application_name(format!("waggle/{keyspace}")).with_client_id(client_id);
    let older = connect(identity).await?;
    let (ok, _, error) = store(&["migrate"], &url).await?;
    assert!(!ok && error.contains("1 process(es) of an older release"), "{error}");
    drop(older);
    let (ok, _, warning) = store(&["check"], &url).await?;
    assert!(ok && warning.contains(&format!("has schema version {version}")), "{warning}");

    let node = Node::open(on_database(&url, &[PATIENT])).await?;
    let tokens = ["token", "list", "--workspace", "team", "--json"];
    let before = node.admin(&tokens).await?;
    Box::pin(migrate_under_load(&node, &url)).await?;
    assert_eq!(node.admin(&tokens).await?, before);
    if let Some(append) = append {
        let refused = Box::pin(session.execute_unpaged(&append, ("T1/0000/00000000/C1",))).await;
        assert!(refused.is_err(), "the release can still append");
    }

    // A migration that was interrupted before its last statement can be repeated.
    let undo = format!(
        "UPDATE {keyspace}.schema_version SET version = {version} WHERE name = 'waggle' IF version = 3"
    );
    Box::pin(session.query_unpaged(undo, ())).await?;
    assert!(store(&["migrate"], &url).await?.1.contains("migrated to version 3"));
    let token = recorded["token"].as_str().context("a token")?;
    assert_eq!(node.ok("reminders.list", token, json!({})).await?["reminders"][0]["text"], "tea");
    node.stop().await?;
    let found = std::thread::scope(|scope| {
        scope.spawn(|| crate::store_contract::assert_keyspace_indexed(&url)).join()
    });
    assert!(matches!(found, Ok([2, 2, schedules]) if schedules > 0), "{found:?}");
    Ok(())
}

/// Checks that every post succeeds, until the migration is over and the node has begun to use a journal.
async fn migrate_under_load(node: &Node, url: &str) -> Result<()> {
    let ann = node.person("ann").await?;
    let channel = node.channel("tea", &[&ann]).await?;
    let is_migrated = Cell::new(false);
    let migrate = async {
        let (ok, report, error) = store(&["migrate"], url).await?;
        assert!(ok && report.contains("migrated to version 3"), "{report}{error}");
        is_migrated.set(true);
        anyhow::Ok(())
    };
    let post = async {
        for number in 0..POSTS_MAX {
            let has_journal = node.metric("waggle_cassandra_journals_opened_total").await? > 0.0;
            let is_last = is_migrated.get() && has_journal;
            let text = number.to_string();
            node.ok("chat.postMessage", &ann.token, json!({ "channel": channel, "text": text })).await?;
            let newest: Vec<_> = (0..=number).rev().take(3).map(|number| number.to_string()).collect();
            assert!(history(node, &ann.token, &channel).await?.starts_with(&newest));
            if is_last {
                return Ok(());
            }
        }
        anyhow::bail!("the node uses no journal after {POSTS_MAX} posts")
    };
    tokio::try_join!(Box::pin(migrate), Box::pin(post)).map(drop)
}
