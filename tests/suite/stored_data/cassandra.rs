//! Moving an installation to a real Cassandra and back, and retention there.

use super::copies::{assert_same_tables, copy, copy_partly};
use super::installation::Installation;
use super::retention::{OFTEN, assert_expires};
use super::{PATIENT, is_copied, options, scratch, start};
use crate::prelude::*;
use actors_store::bulk::{BulkStore, fingerprint};
use actors_store::{BUCKET_ROWS, Store};
use cells_machine::{Machine, Threads};
use cells_store_cassandra::Config;
use cells_store_redb::RedbBulk;
use cells_store_redb::dump::OfflineStore;
use tests::harness::cassandra::{new_url, shared_contact};

#[test]
fn an_installation_moves_to_cassandra_and_back() -> Result<()> {
    let machine = Machine::start(Threads::default())?;
    machine.block_on(Box::pin(async {
        let first = scratch()?;
        let url = new_url(&shared_contact());
        let from = arg(&first.path());
        let files = format!("files.folder={}", arg(&first.path().join("files")));
        let (node, installation) = start(&first, &[]).await?;
        installation.populate(&node).await?;
        installation.add_files(&node).await?;
        // Three buckets, of which the first has lost its events, and a thread and a reaction that span them.
        let old = installation.import(&node, 2 * BUCKET_ROWS + 10).await?;
        let oldest = "1577836801.000100";
        installation.post(&node, json!({ "channel": old, "text": "late", "thread_ts": oldest })).await?;
        let eyes = json!({ "channel": old, "timestamp": oldest, "name": "eyes" });
        installation.call(&node, "reactions.add", eyes.clone()).await?;
        let answers = installation.answers(&node).await?;
        node.stop().await?;

        waggle_ok(&["admin", "store", "migrate", "--store", &url, "--set", PATIENT], &[]).await?;
        let config = Config { url: url.clone(), timeout_ms: 20_000, ..Config::default() };
        let keyspace = Box::pin(cells_store_cassandra::connect(&machine.host(), &config)).await?;
        let source = RedbBulk::new(machine.host(), OfflineStore::open(&first.path().join("store.redb"))?);
        let heads = source.all_heads().await?;
        assert!(keyspace.begin_copy(fingerprint(&heads)).await?);
        copy_partly(&source, &keyspace).await?;
        source.into_inner().context("the store is idle")?.close()?;
        let on_keyspace = |url: &str| {
            anyhow::Ok(Node::serve(options(&scratch()?, &[&format!("cassandra.url={url}"), &files, PATIENT])))
        };
        assert_refused(on_keyspace(&url)?.await, &["unfinished copy", "waggle admin store copy"]);
        let copied = copy(&from, &url).await?;
        assert!((1..BUCKET_ROWS).contains(&copied["resumed_rows"].as_u64().context("a count")?), "{copied}");
        assert_refused(copy(&from, &url).await, &["not empty", "Name a new keyspace"]);
        let (long, _) = heads.iter().max_by_key(|(_, head)| head.tail).context("a log")?;
        assert_eq!(keyspace.log(long, 0, 1).await?.first, BUCKET_ROWS + 1);

        let second = scratch()?;
        let third = scratch()?;
        assert_refused(copy(&url, &arg(&second.path())).await, &["in use by", "Stop all nodes"]);
        drop(keyspace);
        copy_when_unused(&url, &arg(&second.path())).await?;
        assert_same_tables(&first.path(), &second.path())?;

        let node = on_keyspace(&url)?.await?;
        installation.assert_answers(&node, &answers).await?;
        installation.assert_writable(&node, "on Cassandra").await?;
        installation.call(&node, "reactions.remove", eyes).await?;
        let newest = installation.history(&node, &old).await?[1]["ts"].clone();
        installation.post(&node, json!({ "channel": old, "text": "gone", "thread_ts": newest })).await?;
        let changed = installation.answers(&node).await?;
        let history = &changed[&format!("history {old}")];
        assert!(history.contains("reply_count") && !history.contains("eyes"));
        assert_refused(copy(&url, &arg(&third.path())).await, &["in use", "Stop all nodes"]);
        node.stop().await?;

        copy_when_unused(&url, &arg(&third.path())).await?;
        let node = Node::serve(options(&third, &[&files])).await?;
        installation.assert_answers(&node, &changed).await?;
        installation.assert_audited(&node, &["store.migrate", "store.copy"]).await?;
        installation.assert_writable(&node, "embedded again").await
    }))
}

/// Copies a keyspace once the database has noticed that its last user's connections are closed.
async fn copy_when_unused(url: &str, to: &str) -> Result<()> {
    eventually("the keyspace is unused", async || is_copied(copy(url, to).await)).await
}

#[tokio::test]
async fn retention_works_on_cassandra() -> Result<()> {
    let url = new_url(&shared_contact());
    let data = scratch()?;
    assert_refused(copy(&url, &arg(&data.path())).await, &["holds no data"]);
    let node = Node::serve(options(&data, &[&format!("cassandra.url={url}"), OFTEN, PATIENT])).await?;
    Box::pin(assert_expires(&node, &Installation::new(&node).await?)).await
}
