//! Nodes that use different stores do not form a cluster. `stored_data/restores.rs` has the case of a wrong keyspace.

use crate::prelude::*;

/// Starts a stopped process of the cluster again, with these settings.
async fn start(cells: &Node, name: &str, settings: &[&str]) -> Result<Node> {
    Node::serve(cells.again(name).set(settings)).await
}

#[tokio::test]
async fn nodes_that_ran_on_a_store_must_restart_to_use_its_restored_backup() -> Result<()> {
    let mut cells = Node::up(2, &[]).await?;
    let (ann, data) = (cells.person("ann").await?, cells.data.clone());
    let post = json!({ "channel": cells.channel("tea", &[&ann]).await?, "text": "hello" });
    let [backup, root] = [data.root().join("backup.zip"), data.path().join("store")];
    let (backup, folder) = (backup.display().to_string(), root.display().to_string());
    cells.admin(&["backup", &backup]).await?;
    cells.stop_node("store").await?;
    fs::remove_file(root.join("store.redb"))?;
    cells.admin(&["restore", &backup, "--data", &folder]).await?;

    let refusal =
        format!("{:#}", start(&cells, "store", &[]).await.expect_err("the seeds use another store"));
    assert!(refusal.contains("cannot join the cluster: this node uses the store"), "{refusal}");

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
    let (data, roles) = (cells.data.clone(), "gateway,channels,store");
    cells.stop_node("node-2").await?;
    let credentials = data.path().join("credentials");
    ["node-2.pem", "node-2.key"].iter().try_for_each(|file| fs::remove_file(credentials.join(file)))?;
    let credentials = credentials.display().to_string();
    let cert = ["cluster", "cert", "node-2", "--role", roles, "--credentials", &credentials];
    cells.admin(&cert).await?;

    let settings = [&format!("node.roles={roles}"), "cluster.store=", "cluster.seeds=", "cluster.members="];
    assert_eq!(start(&cells, "node-2", &settings).await?.ended().await?, 1);
    let log = data.log_tail(usize::MAX);
    assert!(log.contains("most nodes use another store: node-2 has no link to node-1, store"), "{log}");
    let ann = cells.person("ann").await?;
    let post = json!({ "channel": cells.channel("tea", &[&ann]).await?, "text": "hello" });
    cells.ok("chat.postMessage", &ann.token, post).await.map(drop)
}
