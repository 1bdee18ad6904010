//! Nodes that use different stores do not form a cluster. `stored_data/restores.rs` has the case of a wrong keyspace.

use crate::prelude::*;

/// Starts a stopped process of the cluster again, with these settings.
async fn start(cells: &Node, name: &str, settings: &[&str]) -> Result<Node> {
    Node::serve(cells.again(name).set(settings)).await
}

#[tokio::test]
async fn nodes_that_ran_on_a_store_must_restart_to_use_its_restored_backup() -> Result<()> {
    let (mut cells, ann, channel) = Node::with_channel(serve_options(&[]).up(2)).await?;
    let post = json!({ "channel": channel, "text": "hello" });
    let backup = cells.backup().await?;
    let root = cells.data.path().join("store");
    cells.stop_node("store").await?;
    fs::remove_file(root.join("store.redb"))?;
    cells.admin(&["restore", &arg(&backup), "--data", &arg(&root)]).await?;

    assert_refused(start(&cells, "store", &[]).await, &["cannot join the cluster: this node uses the store"]);

    // Without seeds, the store node cannot know that the others are running.
    let _store = start(&cells, "store", &["cluster.seeds="]).await?;
    for member in cells.members() {
        let cause = until_unready(&member.url, "other_store").await?;
        assert!(cause.contains("no link to store, because they use different stores"), "{cause}");
    }
    cells.cluster_exits("health", 1, "they use different stores").await?;
    assert_eq!(cells.api("chat.postMessage", &ann.token, post.clone()).await?["ok"], false);

    cells.kill_cell("cell-1").await?;
    cells.restart_cell("cell-1").await?;
    cells.until_healthy().await?;
    cells.ok("chat.postMessage", &ann.token, post).await.map(drop)
}

#[tokio::test]
async fn a_node_that_started_unnoticed_on_another_store_exits() -> Result<()> {
    let mut cells = Node::up(2, &[]).await?;
    let roles = "gateway,channels,store";
    cells.stop_node("node-2").await?;
    cells.remove_certificate("node-2")?;
    cells.issue("node-2", roles).await?;

    let settings = [&format!("node.roles={roles}"), "cluster.store=", "cluster.seeds=", "cluster.members="];
    assert_eq!(start(&cells, "node-2", &settings).await?.ended().await?, 1);
    assert_contains(&cells.log(), &["most nodes use another store: node-2 has no link to node-1, store"]);
    let (ann, channel) = cells.person_in("ann", "tea").await?;
    cells.post(&ann.token, &channel, "hello").await.map(drop)
}
