//! Retention as an operator sets it and users see it.

use super::installation::Installation;
use super::scans::clamd;
use super::{options, scratch, start};
use crate::prelude::*;

pub(super) const OFTEN: &str = "actors.retention_interval_ms=200";

/// Sets a period on a node that runs passes [`OFTEN`], and checks what disappears and what stays.
pub(super) async fn assert_expires(node: &Node, installation: &Installation) -> Result<()> {
    let set = async |period: &str| node.operate(&format!("workspace retention {period}")).await;
    let old = installation.import(node, 250).await?;
    installation.post(node, json!({ "channel": old, "text": "recent" })).await?;
    let parent = json!({ "channel": old, "ts": "1577836801.000100" });
    installation
        .post(node, json!({ "channel": old, "text": "recent reply", "thread_ts": parent["ts"] }))
        .await?;
    let file = installation.upload(node, "a.bin", sample_bytes(100)).await?;
    assert_contains(&node.operate("workspace retention").await?, &[r#""in_force":"forever""#]);
    assert_refused(set("6m").await, &["status: 2", "nothing was changed"]);
    assert_eq!(installation.history(node, &old).await?.len(), 252);

    set("1y").await?;
    eventually("old messages expire", async || Ok(installation.history(node, &old).await?.len() == 3))
        .await?;
    assert_eq!(installation.history(node, &old).await?[0]["text"], "recent");
    installation
        .post(node, json!({ "channel": old, "text": "late reply", "thread_ts": parent["ts"] }))
        .await?;
    let thread = installation.call(node, "conversations.replies", parent).await?["messages"].clone();
    assert_eq!((&thread[0]["subtype"], &thread[1]["text"]), (&json!("tombstone"), &json!("recent reply")));
    assert_eq!(thread[2]["text"], "late reply");
    installation.download(node, &file["url_private"]).await?;

    set("1s").await?;
    eventually("everything expires", async || {
        let files = node.ok("files.list", &installation.token, json!({})).await?;
        let messages = [
            installation.history(node, &old).await?,
            installation.history(node, &installation.channel).await?,
        ];
        Ok(elements(&files["files"]).count() == 0 && messages.concat().is_empty())
    })
    .await?;
    let stored = async || Ok(std::fs::read_dir(node.data.path().join("files/kept"))?.count() == 0);
    eventually("the file's content is removed", stored).await?;

    let mut client = ClientOptions::new(node.url(), &installation.token);
    client.cursors = vec![(old.clone(), 0)];
    client.keep_events = true;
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

#[tokio::test]
async fn a_new_default_period_reaches_existing_and_new_workspaces() -> Result<()> {
    let data = scratch()?;
    let (node, installation) = start(&data, &[OFTEN]).await?;
    let old = installation.import(&node, 5).await?;
    // The expiry shows that a pass has run under the earlier default.
    node.operate("workspace audit-retention 1s").await?;
    node.until_admin("audit --workspace demo", |entries| entries == "none").await?;
    node.operate("workspace audit-retention forever").await?;
    assert_eq!(installation.history(&node, &old).await?.len(), 6);
    node.stop().await?;

    let node = Node::serve(options(&data, &[OFTEN, "actors.retention_hours=24"])).await?;
    eventually("old messages expire", async || Ok(installation.history(&node, &old).await?.len() == 1))
        .await?;
    node.admin(&["workspace", "create", "later"]).await?;
    node.admin(&["import", &arg(&data.root().join("export")), "--workspace", "later"]).await?;
    node.until_metric("waggle_retention_deleted_total{kind=\"message\"}", 10.0..=10.0).await
}

/// `tests/golden/jobs/record.py` describes the backup.
#[tokio::test]
async fn a_released_backup_keeps_its_period_its_file_job_and_its_audit_entries() -> Result<()> {
    let data = scratch()?;
    let scanner = scratch()?;
    let port = stable_port()?;
    let backup = concat!(env!("CARGO_MANIFEST_DIR"), "/golden/jobs/backup.zip");
    waggle_ok(&["admin", "restore", backup, "--data", &arg(&data.path())], &[]).await?;
    let _clamd = clamd(&scanner, port, "yes").await?;
    let node = Node::serve(options(&data, &[OFTEN, &format!("files.scanner=127.0.0.1:{port}")])).await?;
    // The backup is older than any downtime that needs no confirmation, or will be.
    node.cluster_exits("confirm-clock", 0, "confirmed").await?;
    let token = node.admin(&["token", "create", "--user", "ada", "--workspace", "lasting"]).await?;
    eventually("the message expires and the file is scanned", async || {
        let files = node.ok("files.list", token.trim(), json!({})).await?;
        let deleted = node.metric("waggle_retention_deleted_total{kind=\"message\"}").await?;
        Ok(deleted == 1.0 && files["files"][0]["scan_status"] == "clean")
    })
    .await?;

    node.admin(&["user", "create", "bo", "--workspace", "fleeting"]).await?;
    let entries = node.admin(&["audit"]).await?;
    assert!(entries.contains("name=fleeting") && entries.contains("name=bo"), "{entries}");
    node.admin(&["workspace", "delete", "--workspace", "fleeting", "--confirm", "fleeting"]).await?;
    node.until_admin("audit", |entries| !entries.contains("fleeting")).await?;
    assert!(node.admin(&["audit"]).await?.contains("name=lasting"));
    Ok(())
}
