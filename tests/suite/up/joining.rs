//! A new node joins a running cluster with only a certificate, one seed address and the store's name. It receives its
//! share of the slots, and can be forgotten once it is permanently dead.

use super::{cluster, processes, up};
use crate::native::fixture::NodeFixture;
use anyhow::{Context, Result};
use serde_json::{Value, json};
use tests::harness::{LaunchMode, ServeOptions, StartingNode, step};

const NAME: &str = "node-new";

/// Returns a node's entry in `waggle cluster status`.
async fn node_status(fixture: &NodeFixture, name: &str) -> Result<Value> {
    let output = cluster(&fixture.node, &["status", "--json"]).await?.1;
    let output: Value = serde_json::from_str(&output)?;
    let all = output["nodes"].as_array().context("nodes")?.iter();
    Ok(all.into_iter().find(|node| node["node"] == *name).cloned().unwrap_or_default())
}

#[tokio::test]
async fn a_node_joins_by_a_certificate_and_one_address_and_is_forgotten_when_it_is_gone() -> Result<()> {
    let fixture = NodeFixture::open(up()).await?;
    let data = fixture.node.data.clone();
    let credentials = data.path().join("credentials").display().to_string();
    let args = ["cluster", "cert", NAME, "--role", "gateway,channels", "--credentials", &credentials];
    fixture.node.admin(&args).await?;
    let first = processes(&fixture.node)?.remove(0).0;
    let seed = node_status(&fixture, &first).await?["address"].as_str().context("an address")?.to_owned();
    let status = cluster(&fixture.node, &["status"]).await?.1;
    let nodes = processes(&fixture.node)?.iter().filter(|(name, ..)| name != "store").count().to_string();
    for job in ["timers", "retention", "file sweep", "search consumer", "dormancy"] {
        let line = status.lines().find(|line| line.starts_with(job)).context(job)?;
        assert!(line.split("  ").any(|cell| cell.trim() == nodes), "each node reports the job: {status}");
    }
    let folder = data.path().join(NAME);
    std::fs::create_dir_all(&folder)?;
    let text = format!(
        "[node]\nname = \"{NAME}\"\nroles = [\"gateway\", \"channels\"]\nbootstrap = \"none\"\ndata = {folder:?}\n\
         [cluster]\ncredentials = {credentials:?}\nseeds = [\"{seed}\"]\nstore = \"store\"\n\
         [gateway]\nlisten = \"127.0.0.1:0\"\n[files]\nfolder = {:?}\n",
        data.path().join("files")
    );
    std::fs::write(folder.join("waggle.toml"), text)?;
    let launch = LaunchMode::Again(format!("{NAME}/waggle.toml"));
    let node = StartingNode::spawn(ServeOptions { launch, data: Some(data), ..ServeOptions::default() })?
        .ready()
        .await?;
    let has = async |state: &str, fits: fn(u64) -> bool| {
        loop {
            let line = node_status(&fixture, NAME).await?;
            if line["state"] == *state && line["slots"].as_u64().is_some_and(fits) {
                return anyhow::Ok(line["is_member"].clone());
            }
        }
    };
    let share = step("the new node to have a share", has("up", |slots| slots > 1000)).await??;
    assert_eq!(share, json!(true));
    let (code, output) = cluster(&fixture.node, &["forget", NAME]).await?;
    assert_ne!(code, Some(0), "a running node cannot be forgotten: {output}");
    node.kill().await?;
    step("its slots to move to other nodes", has("gone", |slots| slots == 0)).await??;
    let (code, left) = cluster(&fixture.node, &["forget", NAME]).await?;
    assert_eq!((code, left.as_str()), (Some(0), "node-1\nnode-2\n"));
    let well = async {
        while cluster(&fixture.node, &["health"]).await?.0 != Some(0) {}
        anyhow::Ok(())
    };
    step("the cluster to become healthy", well).await?
}
