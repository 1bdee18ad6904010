//! Retention as an operator sets it and users see it.

use super::installation::{Installation, bytes, list};
use super::{assert_refused, eventually, options, scratch};
use anyhow::Result;
use serde_json::json;
use tests::client::{Client, ClientOptions};
use tests::harness::{LaunchMode, Node, ServeOptions, http};

pub(super) const OFTEN: &str = "actors.retention_interval_ms=200";

/// Sets a period on a node that runs passes [`OFTEN`], and checks what disappears and what stays.
pub(super) async fn assert_expires(node: &Node, installation: &Installation) -> Result<()> {
    let set =
        async |period: &str| node.admin(&["workspace", "retention", period, "--workspace", "demo"]).await;
    let old = installation.import(node, 250).await?;
    installation.post(node, json!({ "channel": old, "text": "recent" })).await?;
    let parent = json!({ "channel": old, "ts": "1577836801.000100" });
    installation
        .post(node, json!({ "channel": old, "text": "recent reply", "thread_ts": parent["ts"] }))
        .await?;
    let file = installation.upload(node, "a.bin", bytes(100)).await?;
    let shown = node.admin(&["workspace", "retention", "--workspace", "demo"]).await?;
    assert!(shown.contains(r#""in_force":"forever""#), "{shown}");
    assert_refused(set("6m").await, &["status: 2", "nothing was changed"]);
    assert_eq!(installation.history(node, &old).await?.len(), 252);

    set("1y").await?;
    eventually("old messages expire", async || Ok(installation.history(node, &old).await?.len() == 3))
        .await?;
    assert_eq!(installation.history(node, &old).await?[0]["text"], "recent");
    let thread = installation.call(node, "conversations.replies", parent).await?["messages"].clone();
    assert_eq!((&thread[0]["subtype"], &thread[1]["text"]), (&json!("tombstone"), &json!("recent reply")));
    installation.download(node, &file["url_private"]).await?;

    set("1s").await?;
    eventually("everything expires", async || {
        let files = node.ok("files.list", &installation.token, json!({})).await?;
        let messages = [
            installation.history(node, &old).await?,
            installation.history(node, &installation.channel).await?,
        ];
        Ok(list(&files["files"]).count() == 0 && messages.concat().is_empty())
    })
    .await?;
    let stored = || Ok(std::fs::read_dir(node.data.path().join("files/kept"))?.count() == 0);
    tests::harness::until("the file's content is removed", stored).await?;

    let mut client = ClientOptions::new(http::socket_url(&node.base_url, "connect"), &installation.token);
    (client.cursors, client.keep_events) = (vec![(old.clone(), 0)], true);
    let client = Client::connect(client).await?;
    client.applied(&old, 500).await?;
    let replayed = format!("{:?}", client.events(&old));
    assert!(
        replayed.contains("redacted: true") && !replayed.contains("old 7") && !replayed.contains("recent")
    );
    Ok(())
}

#[tokio::test]
async fn a_period_removes_old_messages_and_files_on_a_node_and_in_a_cluster() -> Result<()> {
    for launch in [LaunchMode::Serve, LaunchMode::Up(2)] {
        let node = Node::serve(ServeOptions { launch, ..options(&scratch()?, &[OFTEN]) }).await?;
        Box::pin(assert_expires(&node, &Installation::new(&node).await?)).await?;
        node.stop().await?;
    }
    Ok(())
}
