//! A cluster that connects on demand: idle connections close, posts reopen them, and a frozen owner is replaced.

use crate::prelude::*;

/// With this many nodes, some pairs are not neighbours.
const NODES: usize = 6;

/// Returns whether a node lacks a connection to a peer. A full mesh has one to each other node and to the store.
async fn has_closed_a_connection(node: &Node) -> Result<bool> {
    for url in node.member_urls() {
        if metrics::read(&url, "waggle_link_connections", &[]).await? < NODES as f64 {
            return Ok(true);
        }
    }
    Ok(false)
}

#[tokio::test]
async fn idle_connections_close_and_posts_reach_all_nodes_through_a_failover() -> Result<()> {
    let options = serve_options(&[("WAGGLE_CLUSTER__FULL_MESH_NODES_MAX", "0")]);
    let (node, ann, channel) = Node::with_channel(options.up(NODES)).await?;
    // This asks all nodes, and so connects to them.
    node.until_healthy().await?;
    let first_owner = node.owner(&channel).await?;
    let clients = subscribers(&node.members_except(&first_owner), &ann).await?;
    eventually("an idle connection to close", async || has_closed_a_connection(&node).await).await?;
    let mut seqs = Vec::new();
    // A frozen process refuses no connection, so only heartbeats and gossip reveal it.
    for signal in [libc::SIGSTOP, libc::SIGKILL] {
        for client in &clients {
            seqs.push(acked(client, &channel, "hello").await?.seq);
        }
        let last = *seqs.last().context("a post")?;
        delivered(&clients, &channel, last).await?;
        node.signal_node(&first_owner, signal)?;
    }
    assert!(seqs.windows(2).all(|pair| pair[1] == pair[0] + 1), "each post is stored once: {seqs:?}");
    Ok(())
}
