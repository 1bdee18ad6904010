//! A sender that ignores its limit is slowed down, instead of being refused as fast as it sends.

use super::limits::limit;
use crate::prelude::*;

const READ_IN_VAIN: &str = "waggle_session_window_full_total";
const POSTS: usize = 300;
/// A small window and burst, so that the flood is throttled at once.
const SETTINGS: [(&str, &str); 2] =
    [("WAGGLE_ACTORS__WORKSPACE_BURST_MS", "10"), ("WAGGLE_ACTORS__POSTS_IN_FLIGHT_MAX", "8")];

/// Sends posts without waiting, and returns the number that were acknowledged.
async fn flood(socket: &mut RawSocket, count: usize, post: impl Fn(usize) -> Value) -> Result<usize> {
    for id in 1..=count {
        socket.feed(&post(id)).await?;
    }
    socket.flush().await?;

    let is_reply =
        |frame: &Value| ["ack", "refused", "reply_to"].iter().any(|field| frame.get(field).is_some());
    let mut acknowledged = 0;
    for _ in 0..count {
        let reply = socket.find("a reply", is_reply).await?;
        acknowledged += usize::from(reply.get("ack").is_some() || reply["ok"] == true);
    }
    Ok(acknowledged)
}

/// Floods until the limit applies. From then on, a socket is read only as fast as its posts are acknowledged.
async fn assert_nothing_is_read_in_vain(
    base_url: &str,
    socket: &mut RawSocket,
    post: impl Fn(usize) -> Value + Copy,
) -> Result<()> {
    eventually("the limit to apply", async || Ok(Box::pin(flood(socket, 40, post)).await? == 40)).await?;

    let before = metrics::read(base_url, READ_IN_VAIN, &[]).await?;
    let acknowledged = flood(socket, POSTS, post).await?;
    let in_vain = metrics::read(base_url, READ_IN_VAIN, &[]).await? - before;

    // A reply that takes over a second lets a few frames through.
    assert!(in_vain <= POSTS as f64 / 10.0, "{in_vain} frames were read only to be refused");
    assert_eq!(acknowledged + in_vain as usize, POSTS);
    Ok(())
}

fn native(channel: &str) -> impl Fn(usize) -> Value + Copy {
    move |id| json!({ "id": id, "post": { "channel": channel, "content": { "text": "x" } } })
}

#[tokio::test]
async fn a_throttled_socket_is_read_as_fast_as_it_is_answered() -> Result<()> {
    let (node, ann, channel) = Node::with_channel(serve_options(&SETTINGS)).await?;
    limit(&node, "--messages 200").await?;

    let mut socket = RawSocket::at(&node.base_url, &ann.token).await?;
    assert_nothing_is_read_in_vain(&node.base_url, &mut socket, native(&channel)).await?;

    let rtm = node.ok("rtm.connect", &ann.token, json!({})).await?;
    let mut socket = RawSocket::greeted(rtm["url"].as_str().context("a URL")?).await?;
    let post = |id| json!({ "id": id, "type": "message", "channel": channel, "text": "x" });
    assert_nothing_is_read_in_vain(&node.base_url, &mut socket, post).await
}

#[tokio::test]
async fn the_same_holds_at_a_gateway_that_does_not_own_the_channel() -> Result<()> {
    let node = Node::up_healthy(2, &SETTINGS).await?;
    let ann = node.person("ann").await?;
    let channel = node.channel("tea", &[&ann]).await?;
    limit(&node, "--messages 200").await?;

    let owner = node.owner(&channel).await?;
    let members = node.members();
    let gateway = members.iter().find(|member| member.name != owner).context("another node")?;
    let mut socket = RawSocket::at(&gateway.url, &ann.token).await?;
    assert_nothing_is_read_in_vain(&gateway.url, &mut socket, native(&channel)).await
}

#[tokio::test]
async fn a_call_that_ignores_its_retry_time_is_refused_only_a_few_times_for_each_accepted_one() -> Result<()>
{
    let settings =
        [SETTINGS[0], ("WAGGLE_ACTORS__WORKSPACE_DELAY_MS", "0"), ("WAGGLE_ACTORS__API_RATE_FACTOR", "0")];
    let (node, ann, channel) = Node::with_channel(serve_options(&settings)).await?;
    limit(&node, "--messages 2").await?;
    let args = json!({ "channel": channel, "text": "x" });
    let is_accepted = async || -> Result<bool> {
        Ok(http::call(&node.base_url, "chat.postMessage", &ann.token, args.clone()).await?["ok"] == true)
    };
    eventually("the limit to apply", async || Ok(!is_accepted().await?)).await?;

    let mut accepted = 0;
    for _ in 0..12 {
        accepted += usize::from(is_accepted().await?);
    }
    assert!(accepted >= 2, "only {accepted} of 12 calls were accepted");
    Ok(())
}
