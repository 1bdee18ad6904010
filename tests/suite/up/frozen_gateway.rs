//! The Rust client leaves a gateway whose process is stopped.

use crate::prelude::*;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use tokio::net::TcpStream;

/// Relays each connection to the next of these servers, and all further ones to the last. It checks no server's health.
async fn balance(urls: [String; 3], count: Arc<AtomicUsize>) -> std::io::Result<MockServer> {
    MockServer::accepting(move |mut client, _, _| {
        let url = &urls[count.fetch_add(1, Relaxed).min(urls.len() - 1)];
        let address = http::address(url).to_owned();
        async move {
            let mut server = TcpStream::connect(address).await?;
            tokio::io::copy_bidirectional(&mut client, &mut server).await
        }
    })
    .await
}

#[tokio::test]
async fn a_waiting_command_leaves_a_stopped_gateway_even_if_the_balancer_picks_it_again() -> Result<()> {
    // With this interval, only the watchdog can end the first connection.
    let node = Node::up_healthy(3, &[("WAGGLE_ACTORS__PING_INTERVAL_MS", "3600000")]).await?;
    let (ada, channel) = node.person_in("ada", "general").await?;
    let urls = node.member_urls();
    let connections = Arc::new(AtomicUsize::new(0));
    let balancer = balance([0, 0, 1].map(|at| urls[at].clone()), connections.clone()).await?;
    let client = subscriber_at(&balancer.url, &ada).await?;
    step("the first post", client.post(&channel, "before", "before")).await??;

    node.signal_node("node-1", libc::SIGSTOP)?;
    let posts = ["one", "two", "three"].map(|text| client.post(&channel, text, text));
    step("posts at another gateway", try_join_all(posts)).await??;
    assert!(connections.load(Relaxed) >= 3 && client.stats().resent >= 3, "{:?}", client.stats());

    // The continued process still reads the posts on the abandoned connection.
    node.signal_node("node-1", libc::SIGCONT)?;
    metrics::until(&urls[0], "ws_connections_active", ..=0.0).await?;
    let last = step("the last post", client.post(&channel, "after", "after")).await??;
    step("the last event", client.applied(&channel, last.seq)).await?.context("the client ended")?;
    let received: Vec<String> = client.events(&channel).iter().filter_map(text_of).collect();
    assert_eq!(received, ["before", "one", "two", "three", "after"]);
    Ok(())
}
