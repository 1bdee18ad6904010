//! Shedding and recovery on a real node.

use super::wait_for_zero;
use crate::native::fixture::NodeFixture;
use crate::native::raw::{RawSocket, Received};
use anyhow::{Result, bail};
use futures::future::try_join_all;
use serde_json::json;
use std::cell::Cell;
use tests::client::KeyGenerator;
use tests::harness::step;

const SOCKETS: usize = 32;
const IN_FLIGHT: usize = 32;

/// Keeps a socket's window of posts full until one is refused. Returns the number of acknowledged posts.
async fn post_until_refused(socket: &mut RawSocket, channel: &str, is_over: &Cell<bool>) -> Result<u64> {
    let post = json!({ "id": "2", "post": { "channel": channel, "content": { "text": "more" } } });
    let (mut waiting, mut acked) = (0, 0);
    while waiting > 0 || !is_over.get() {
        while waiting < IN_FLIGHT && !is_over.get() {
            socket.send_json(&post).await?;
            waiting += 1;
        }
        let Received::Frame(frame) = socket.receive().await? else { bail!("the connection ended") };
        waiting -= usize::from(frame["re"] == "2");
        acked += u64::from(!frame["ack"].is_null());
        if let Some(refused) = frame.get("refused") {
            assert_eq!((&refused["code"], &refused["state"]), (&json!("ratelimited"), &json!("not_applied")));
            is_over.set(true);
        }
    }
    Ok(acked)
}

#[tokio::test]
async fn an_overloaded_node_refuses_sends_without_applying_them_and_recovers() -> Result<()> {
    let fixture = NodeFixture::with(&[("WAGGLE_ACTORS__OVERLOAD_DELAY_MS", "1")]).await?;
    let ann = fixture.person("ann").await?;
    let channel = fixture.channel("tea", &[&ann]).await?;
    let (client, mut keys) = (fixture.client(&ann).await?, KeyGenerator::default());
    let first = step("a post", client.post(&channel, "before", &keys.make())).await??.seq;
    let mut sockets = Vec::new();
    for _ in 0..SOCKETS {
        let mut socket = RawSocket::json(&fixture.url(), &ann.token).await?;
        socket.send_json(&json!({ "id": "1", "hello": { "manual": true } })).await?;
        socket.until("welcome").await?;
        sockets.push(socket);
    }
    let is_over = Cell::new(false);
    let posting = sockets.iter_mut().map(|socket| Box::pin(post_until_refused(socket, &channel, &is_over)));
    let acked: u64 = step("a refusal", try_join_all(posting)).await??.into_iter().sum();
    assert!(fixture.metric("waggle_shed_total").await? > 0.0);
    wait_for_zero(&fixture, "waggle_overload_level").await?;
    let last = step("a post", client.post(&channel, "after", &keys.make())).await??.seq;
    assert_eq!(last - first - 1, acked, "the log has exactly the acknowledged posts");
    Ok(())
}
