//! A cluster that connects on demand: idle connections close, posts reopen them, and a frozen owner is replaced.

use super::{owner, processes, wait_until_healthy};
use crate::native::fixture::{NodeFixture, connected, metric, serve_options};
use anyhow::{Context, Result};
use tests::client::{ClientOptions, KeyGenerator};
use tests::harness::{LaunchMode, ServeOptions, http, send_signal, step};

/// With this many nodes, some pairs are not neighbours.
const NODES: usize = 6;

/// Waits until a node lacks a connection to some peer. A full mesh has one to each other node and to the store.
async fn until_a_connection_closes(nodes: &[(String, u32, String)]) -> Result<()> {
    loop {
        for (_, _, url) in nodes {
            if metric(url, "waggle_link_connections").await? < NODES as f64 {
                return Ok(());
            }
        }
    }
}

#[tokio::test]
async fn idle_connections_close_and_posts_reach_all_nodes_through_a_failover() -> Result<()> {
    let options = serve_options(&[("WAGGLE_CLUSTER__FULL_MESH_NODES_MAX", "0")]);
    let fixture = NodeFixture::open(ServeOptions { launch: LaunchMode::Up(NODES), ..options }).await?;
    let ann = fixture.person("ann").await?;
    let channel = fixture.channel("tea", &[&ann]).await?;
    // This asks all nodes, and so connects to them.
    wait_until_healthy(&fixture.node).await?;
    let mut nodes = processes(&fixture.node)?;
    nodes.retain(|(name, ..)| name != "store");
    let first_owner = owner(&fixture.node, &channel).await?;
    let mut clients = Vec::new();
    for (_, _, url) in nodes.iter().filter(|(name, ..)| *name != first_owner) {
        let client =
            connected(ClientOptions::new(http::socket_url(url, "connect"), ann.token.clone())).await?;
        step("a client to follow the channel", client.following(1)).await??;
        clients.push(client);
    }
    step("an idle connection to close", Box::pin(until_a_connection_closes(&nodes))).await??;
    let (mut keys, mut seqs) = (KeyGenerator::default(), Vec::new());
    let pid = fixture.node.pid_of(&first_owner)?;
    // A frozen process refuses no connection, so only heartbeats and gossip reveal it.
    for signal in [libc::SIGSTOP, libc::SIGKILL] {
        for client in &clients {
            seqs.push(step("an ack", client.post(&channel, "hello", &keys.make())).await??.seq);
        }
        let last = *seqs.last().context("a post")?;
        for client in &clients {
            step("each node to deliver the posts", client.applied(&channel, last)).await??;
        }
        send_signal(pid, signal)?;
    }
    assert!(seqs.windows(2).all(|pair| pair[1] == pair[0] + 1), "each post is stored once: {seqs:?}");
    Ok(())
}
