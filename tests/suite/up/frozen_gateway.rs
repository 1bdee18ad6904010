//! The Rust client leaves a gateway whose process is stopped.

use super::multi_cell::fixture::Frozen;
use super::{processes, wait_until_healthy};
use crate::core::rig::text_of;
use crate::native::fixture::{self, NodeFixture, connected};
use anyhow::{Context, Result};
use futures::future::try_join_all;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use tests::client::ClientOptions;
use tests::harness::{LaunchMode, ServeOptions, send_signal, step};
use tokio::net::{TcpListener, TcpStream};

/// Relays each connection to the next of these servers, and all further ones to the last. It checks no server's health.
#[allow(clippy::disallowed_methods, reason = "the balancer runs outside the server and has no Host")]
async fn balance(listener: TcpListener, urls: [String; 3], count: Arc<AtomicUsize>) {
    while let Ok((mut client, _)) = listener.accept().await {
        let url = &urls[count.fetch_add(1, Relaxed).min(urls.len() - 1)];
        let address = url.trim_start_matches("http://").trim_end_matches('/').to_owned();
        tokio::spawn(async move {
            let mut server = TcpStream::connect(address).await?;
            tokio::io::copy_bidirectional(&mut client, &mut server).await
        });
    }
}

#[tokio::test]
#[allow(clippy::disallowed_methods, reason = "the balancer runs outside the server and has no Host")]
async fn a_waiting_command_leaves_a_stopped_gateway_even_if_the_balancer_picks_it_again() -> Result<()> {
    // With this interval, only the watchdog can end the first connection.
    let options = fixture::serve_options(&[("WAGGLE_ACTORS__PING_INTERVAL_MS", "3600000")]);
    let fixture = NodeFixture::open(ServeOptions { launch: LaunchMode::Up(3), ..options }).await?;
    wait_until_healthy(&fixture.node).await?;
    let ada = fixture.person("ada").await?;
    let channel = fixture.channel("general", &[&ada]).await?;
    let nodes = processes(&fixture.node)?;
    let ((_, pid, stopped_url), (_, _, healthy_url)) = (&nodes[0], &nodes[1]);
    let (listener, connections) = (TcpListener::bind("127.0.0.1:0").await?, Arc::new(AtomicUsize::new(0)));
    let url = format!("ws://{}/connect", listener.local_addr()?);
    let urls = [stopped_url, stopped_url, healthy_url].map(String::clone);
    tokio::spawn(balance(listener, urls, connections.clone()));
    let client = connected(ClientOptions::new(url, ada.token.clone())).await?;
    step("the subscription", client.following(1)).await??;
    step("the first post", client.post(&channel, "before", "before")).await??;

    let frozen = Frozen(parking_lot::Mutex::new([*pid].into()));
    send_signal(*pid, libc::SIGSTOP)?;
    let posts = ["one", "two", "three"].map(|text| client.post(&channel, text, text));
    Box::pin(step("posts at another gateway", try_join_all(posts))).await??;
    assert!(connections.load(Relaxed) >= 3 && client.stats().resent >= 3, "{:?}", client.stats());

    // The continued process still reads the posts on the abandoned connection.
    drop(frozen);
    let abandoned = async {
        while Box::pin(fixture::metric(stopped_url, "ws_connections_active")).await? > 0.0 {}
        anyhow::Ok(())
    };
    step("the abandoned connections to end", abandoned).await??;
    let last = step("the last post", client.post(&channel, "after", "after")).await??;
    step("the last event", client.applied(&channel, last.seq)).await?.context("the client ended")?;
    let received: Vec<String> = client.events(&channel).iter().filter_map(text_of).collect();
    assert_eq!(received, ["before", "one", "two", "three", "after"]);
    Ok(())
}
