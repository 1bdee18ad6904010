//! Nodes report a store that went back in time to clients and to the operator.

use super::copies::copy;
use super::installation::Installation;
use super::{options, restore, scratch, start};
use crate::prelude::*;

/// What a client keeps while it is offline.
#[derive(Clone, Debug, PartialEq)]
struct Position {
    generation: Value,
    seq: u64,
}

/// Resumes the channel. Returns the client's new position, and whether it must read the history again.
async fn resume(
    node: &Node,
    installation: &Installation,
    from: Option<&Position>,
) -> Result<(Position, bool)> {
    let channel = installation.channel.as_str();
    let hello = from.map_or(json!({}), |from| {
        let cursors = json!([{ "channel": channel, "seq": from.seq }]);
        json!({ "cursors": cursors, "generation": from.generation, "knowsGeneration": true })
    });
    let url = http::socket_url(&node.base_url, "connect");
    let mut socket = RawSocket::json(&url, &installation.token).await?;
    let welcome = socket.ask(json!({ "id": "1", "hello": hello }), "welcome").await?;
    let cursor = elements(&welcome["following"]).find(|cursor| cursor["channel"] == channel);
    let mut seq = string(&cursor.context("the channel is followed")?["seq"])?.parse()?;
    socket.send_json(&json!({ "id": "2", "ping": {} })).await?;
    let is_last = |frame: &Value| frame["re"] == "2" || frame["skipTo"]["channel"] == channel;
    let is_skipped = socket.find("skip_to or pong", is_last).await?["skipTo"].is_object();
    seq += u64::from(is_skipped);
    Ok((Position { generation: welcome["generation"].as_u64().unwrap_or(0).into(), seq }, is_skipped))
}

/// Posts a message, and returns the position of a client that has received it.
async fn post(node: &Node, installation: &Installation) -> Result<Position> {
    installation.post(node, json!({ "text": "note" })).await?;
    Ok(resume(node, installation, None).await?.0)
}

/// Asserts that a client at a lost event gets one `skip_to`, and that the log, health and audit report the rollback.
async fn assert_told(
    node: &Node,
    installation: &Installation,
    lost: &Position,
    cause: &str,
) -> Result<Position> {
    let current = post(node, installation).await?;
    assert_eq!(current.seq, lost.seq, "the position is used again");
    assert_ne!(current.generation, lost.generation);
    assert_eq!(resume(node, installation, Some(lost)).await?, (current.clone(), true));
    assert_eq!(resume(node, installation, Some(&current)).await?, (current.clone(), false));

    let warning = "the store went back in time";
    node.until_logged(warning).await?;
    node.cluster_exits("health", 0, warning).await?;
    assert!(node.metric("waggle_store_rollback_timestamp_seconds").await? > 0.0);
    let audit = node.admin_json("audit").await?;
    let entries = elements(&audit["entries"]).filter(|entry| entry["verb"] == "store.went_back");
    assert_eq!(entries.map(|entry| &entry["args"]["reason"]).collect::<Vec<_>>(), [cause]);
    Ok(current)
}

#[tokio::test]
async fn each_restore_of_a_backup_starts_a_new_history_and_a_copy_continues_it() -> Result<()> {
    let (node, installation) = start(&scratch()?, &[]).await?;
    let backup = node.backup().await?;
    let mut position = post(&node, &installation).await?;
    assert_eq!(node.cluster(&["health"]).await?.1.trim(), "the cluster is healthy");

    let directories = [scratch()?, scratch()?];
    for (data, is_up) in directories.iter().zip([true, false]) {
        restore(&backup, &data.path(), if is_up { &["--up"] } else { &[] }).await?;
        let options = if is_up { options(data, &[]).up(1) } else { options(data, &[]) };
        let restored = Node::serve(options).await?;
        position = assert_told(&restored, &installation, &position, "restore").await?;
        restored.stop().await?;
    }

    let copied = scratch()?;
    copy(&arg(&directories[1].path()), &arg(&copied.path())).await?;
    let node = Node::serve(options(&copied, &[])).await?;
    assert_eq!(resume(&node, &installation, Some(&position)).await?, (position, false));
    Ok(())
}

#[tokio::test]
async fn an_operator_marks_a_store_whose_file_was_put_back() -> Result<()> {
    let data = scratch()?;
    let file = data.path().join("store.redb");
    let mark = format!("admin store mark-restored {}", arg(&data.path()));
    let (node, installation) = start(&data, &[]).await?;
    node.stop().await?;
    let snapshot = fs::read(&file)?;
    let node = Node::serve(options(&data, &[])).await?;
    let lost = post(&node, &installation).await?;
    run_waggle(&mark).await?.assert_error(1, &["not marked", "Stop all nodes"]);
    node.stop().await?;

    fs::write(&file, snapshot)?;
    run_waggle(&mark).await?.assert_exit(0, &[]);
    let node = Node::serve(options(&data, &[])).await?;
    assert_told(&node, &installation, &lost, "operator").await.map(drop)
}

/// A complete copy stands for a snapshot: neither shows in the database that it is older than what the node has used.
async fn assert_snapshot_is_noticed(setting: &str, [current, snapshot]: [String; 2]) -> Result<()> {
    let data = scratch()?;
    let on = |url: &str| options(&data, &[&format!("{setting}={url}"), super::PATIENT]);
    let node = Node::serve(on(&current)).await?;
    let installation = Installation::new(&node).await?;
    node.stop().await?;
    eventually("the database is unused", async || super::is_copied(copy(&current, &snapshot).await)).await?;

    let node = Node::serve(on(&current)).await?;
    let lost = post(&node, &installation).await?;
    assert_eq!(lost.generation, 0, "a restart is no rollback");
    node.stop().await?;
    let node = Node::serve(on(&snapshot)).await?;
    let position = assert_told(&node, &installation, &lost, "missing_writes").await?;
    node.stop().await?;
    let node = Node::serve(on(&snapshot)).await?;
    assert_eq!(resume(&node, &installation, Some(&position)).await?, (position, false));
    Ok(())
}

mod postgres {
    use tests::harness::postgres::new_url;

    #[tokio::test]
    async fn a_node_notices_a_snapshot() -> anyhow::Result<()> {
        Box::pin(super::assert_snapshot_is_noticed("postgres.url", [new_url(), new_url()])).await
    }
}

mod cassandra {
    use tests::harness::cassandra::{new_url, shared_contact};

    #[tokio::test]
    async fn a_node_notices_a_snapshot() -> anyhow::Result<()> {
        let urls = [new_url(&shared_contact()), new_url(&shared_contact())];
        Box::pin(super::assert_snapshot_is_noticed("cassandra.url", urls)).await
    }
}
