//! The store process is dead. Operations that need it are refused immediately, and the others keep working. Owners
//! serve reads from memory and mark them as possibly stale.

use super::NODES;
use crate::prelude::*;
use proto::v1::server_frame::Frame as Say;

/// The number of refused posts to collect at each node.
const REFUSED: usize = 5;

/// Reads a channel's last event until the page's staleness mark matches `is_marked`.
async fn read(client: &Client, channel: &str, last: u64, is_marked: bool) -> Result<()> {
    let reads = async || {
        let page = client.range(channel, last - 1, 10).await?;
        ensure!(page.events.first().is_some_and(|event| event.seq == last), "{page:?}");
        Ok((page.stale_since_us > 0) == is_marked)
    };
    eventually("a page with the expected staleness mark", reads).await
}

/// Subscribes to a channel until the response is marked as stale. Owners mark pages themselves, but this mark depends
/// on what they have reported to other nodes.
async fn follow(client: &Client, channel: &str, last: u64) -> Result<()> {
    let follows = async || {
        let following = client.follow(&[(channel, last - 1)]).await?;
        ensure!(following.tails.len() == 1, "{following:?}");
        Ok(following.stale_since_us > 0)
    };
    eventually("a subscription marked as stale", follows).await
}

/// Posts at each node until it has definitely refused `REFUSED` posts. Returns the refused texts.
async fn refused(nodes: &[String], token: &str, channel: &str) -> Result<BTreeSet<String>> {
    let mut number = 0;
    let mut refused = BTreeSet::new();
    for url in nodes {
        let mut left = REFUSED;
        while left > 0 {
            number += 1;
            let args = json!({ "channel": channel, "text": format!("without {number}") });
            let response = http::call(url, "chat.postMessage", token, args).await?;
            ensure!(response["ok"] == false, "{response}");
            // A post that was in flight when the store died has an unknown outcome.
            if response["error"] == "service_unavailable" {
                refused.insert(format!("without {number}"));
                left -= 1;
            }
        }
    }
    Ok(refused)
}

#[tokio::test]
async fn outage_refuses_posts_but_keeps_reads_sockets_and_typing_and_loses_nothing() -> Result<()> {
    let node = Node::up_healthy(NODES, &[]).await?;
    let (ann, bob, channel) = node.pair_in(["ann", "bob"], "tea").await?;
    let nodes = node.member_urls();
    let sender = client_at(&nodes[0], &ann.token).await?;
    let subscriber = client_at(&nodes[1], &bob.token).await?;
    let ack = acked(&sender, &channel, "before").await?;
    step("the other node to show it", subscriber.applied(&channel, ack.seq)).await??;

    node.kill_nodes(&["store"]).await?;
    let refused = refused(&nodes, &ann.token, &channel).await?;
    sender.typing(&channel);
    let typed = |frame: &Say| matches!(frame, Say::Typed(_));
    step("typing at the other node", subscriber.notices(1, typed)).await??;
    for client in [&sender, &subscriber] {
        read(client, &channel, ack.seq, true).await?;
        follow(client, &channel, ack.seq).await?;
    }
    node.until_health(|text| text.matches("cannot reach the store").count() >= NODES).await?;
    for url in &nodes {
        ensure!(until_unready(url, "store_unreachable").await?.contains("cannot reach the store"));
    }
    assert_eq!(step("a pong", subscriber.ping("still here")).await??, "still here");
    assert_eq!(subscriber.events(&channel).last().map(|event| event.seq), Some(ack.seq));

    let store = Node::serve(node.again("store")).await?;
    let args = json!({ "channel": channel, "text": "after" });
    let post = async || Ok(node.api("chat.postMessage", &ann.token, args.clone()).await?["ok"] != false);
    eventually("a post with the store back", post).await?;
    for client in [&sender, &subscriber] {
        read(client, &channel, ack.seq, false).await?;
    }
    node.until_healthy().await?;
    let texts = http::posts(&node.base_url, &bob.token, &channel).await?;
    ensure!(texts.ends_with(&["after".into()]) && texts.contains(&"before".into()), "{texts:?}");
    let done: Vec<&String> = texts.iter().filter(|text| refused.contains(*text)).collect();
    ensure!(done.is_empty(), "posts were refused as not applied, but were applied: {done:?}");
    assert_eq!(store.stop().await?, 0);
    Ok(())
}
