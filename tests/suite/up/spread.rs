//! Placement of a workspace's channels: on one block of slots, on several, or on a block that the operator chooses.

use crate::prelude::*;
use cluster::ownership::slots::{BLOCKS, SLOTS};

const CHANNELS: usize = 12;

/// Creates a workspace with some channels, and returns the blocks on which they are placed.
async fn blocks(node: &Node, name: &str, how: &[&str]) -> Result<BTreeSet<u64>> {
    node.admin(&[&["workspace", "create", name], how].concat()).await?;
    let mut blocks = BTreeSet::new();
    for channel in (0..CHANNELS).map(|number| format!("c{number}")) {
        node.admin(&["channel", "create", "--workspace", name, &channel]).await?;
        let placement = node.cluster_json(&["placement", &channel, "--workspace", name]).await?;
        let slot = placement["placement"]["slot"].as_u64().context("a slot")?;
        blocks.insert(slot / u64::from(SLOTS / BLOCKS));
    }
    Ok(blocks)
}

#[tokio::test]
async fn channels_are_placed_on_the_blocks_configured_for_their_workspace() -> Result<()> {
    let node = Node::serve(serve_options(&[])).await?;
    assert_eq!(blocks(&node, "small", &[]).await?.len(), 1);
    assert_eq!(blocks(&node, "pinned", &["--block", "201"]).await?, [201].into());
    let whale = blocks(&node, "whale", &["--spread", "16"]).await?;
    assert!(whale.len() > 1, "{whale:?}");
    Ok(())
}
