//! A new node joins a running cluster with only a certificate, one seed address and the store's name. It receives its
//! share of the slots, and can be forgotten once it is permanently dead.

use crate::prelude::*;

const NAME: &str = "node-new";

/// Returns a node's entry in `waggle cluster status`.
async fn node_status(node: &Node, name: &str) -> Result<Value> {
    let status = node.cluster_json(&["status"]).await?;
    Ok(elements(&status["nodes"]).find(|node| node["node"] == *name).cloned().unwrap_or_default())
}

#[tokio::test]
async fn a_node_joins_by_a_certificate_and_one_address_and_is_forgotten_when_it_is_gone() -> Result<()> {
    let node = Node::up(2, &[]).await?;
    let credentials = node.credentials();
    node.issue(NAME, "gateway,channels").await?;
    let first = node.processes().remove(0).name;
    let seed = node_status(&node, &first).await?["address"].as_str().context("an address")?.to_owned();
    let status = node.cluster(&["status"]).await?.1;
    let nodes = node.members().len().to_string();
    for job in ["timers", "retention", "file sweep", "search consumer", "dormancy"] {
        let line = status.lines().find(|line| line.starts_with(job)).context(job)?;
        assert!(line.split("  ").any(|cell| cell.trim() == nodes), "each node reports the job: {status}");
    }
    let folder = node.data.path().join(NAME);
    let text = format!(
        "[node]\nname = \"{NAME}\"\nroles = [\"gateway\", \"channels\"]\nbootstrap = \"none\"\ndata = {folder:?}\n\
         [cluster]\ncredentials = {credentials:?}\nseeds = [\"{seed}\"]\nstore = \"store\"\n\
         [gateway]\nlisten = \"127.0.0.1:0\"\n[files]\nfolder = {:?}\n",
        node.data.path().join("files")
    );
    node.data.write(&format!("data/{NAME}/waggle.toml"), &text)?;
    let joined = Node::serve(node.again(NAME)).await?;
    let has = async |state: &str, fits: fn(u64) -> bool| {
        let line = node_status(&node, NAME).await?;
        anyhow::Ok((line["state"] == *state && line["slots"].as_u64().is_some_and(fits)).then_some(line))
    };
    let share = eventually("the new node's share", async || has("up", |slots| slots > 1000).await).await?;
    assert_eq!(share["is_member"], true);
    let (code, output) = node.cluster(&["forget", NAME]).await?;
    assert_ne!(code, Some(0), "a running node cannot be forgotten: {output}");
    joined.kill().await?;
    eventually("its slots to move to other nodes", async || has("gone", |slots| slots == 0).await).await?;
    assert_eq!(node.cluster(&["forget", NAME]).await?, (Some(0), "node-1\nnode-2\n".to_owned()));
    node.until_healthy().await
}
