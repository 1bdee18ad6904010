//! The store process is dead. Operations that need it are refused immediately, and the others keep working. Owners
//! serve reads from memory and mark them as possibly stale.

use super::readiness::until_unready;
use super::{NODES, cluster, processes, up, wait_until_healthy};
use crate::native::fixture::{NodeFixture, connected};
use anyhow::{Context, Result, ensure};
use proto::v1::server_frame::Frame as Say;
use serde_json::json;
use std::collections::BTreeSet;
use tests::client::{Client, ClientOptions, KeyGenerator};
use tests::harness::{LaunchMode, ServeOptions, StartingNode, http, send_signal, step, wait_for_exit};

/// The number of refused posts to collect at each node.
const REFUSED: usize = 5;

/// Reads a channel's last event until the page's staleness mark matches `is_marked`.
async fn read(client: &Client, channel: &str, last: u64, is_marked: bool) -> Result<()> {
    let reads = async {
        loop {
            let page = client.range(channel, last - 1, 10).await?;
            ensure!(page.events.first().is_some_and(|event| event.seq == last), "{page:?}");
            if (page.stale_since_us > 0) == is_marked {
                return Ok(());
            }
        }
    };
    step("a page with the expected staleness mark", reads).await?
}

/// Subscribes to a channel until the response is marked as stale. Owners mark pages themselves, but this mark depends
/// on what they have reported to other nodes.
async fn follow(client: &Client, channel: &str, last: u64) -> Result<()> {
    let follows = async {
        loop {
            let following = client.follow(&[(channel, last - 1)]).await?;
            ensure!(following.tails.len() == 1, "{following:?}");
            if following.stale_since_us > 0 {
                return Ok(());
            }
        }
    };
    step("a subscription marked as stale", follows).await?
}

/// Posts at each node until it has definitely refused `REFUSED` posts. Returns the refused texts.
async fn refused(nodes: &[String], token: &str, channel: &str) -> Result<BTreeSet<String>> {
    let (mut number, mut refused) = (0, BTreeSet::new());
    for url in nodes {
        let (api_url, mut left) = (format!("{url}api/"), REFUSED);
        while left > 0 {
            number += 1;
            let args = json!({ "channel": channel, "text": format!("without {number}") });
            let call = http::api(&api_url, "chat.postMessage", token, &args);
            let response = Box::pin(step("a response during the store outage", call)).await??;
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
    let fixture = NodeFixture::open(up()).await?;
    wait_until_healthy(&fixture.node).await?;
    let (ann, bob) = (fixture.person("ann").await?, fixture.person("bob").await?);
    let channel = fixture.channel("tea", &[&ann, &bob]).await?;
    let nodes: Vec<String> = processes(&fixture.node)?
        .into_iter()
        .filter(|(name, ..)| name != "store")
        .map(|(.., url)| url)
        .collect();
    let at = |url: &str, token: &str| ClientOptions::new(http::socket_url(url, "connect"), token.to_owned());
    let mouth = connected(at(&nodes[0], &ann.token)).await?;
    let subscriber = connected(at(&nodes[1], &bob.token)).await?;
    let ack = step("an ack", mouth.post(&channel, "before", &KeyGenerator::default().make())).await??;
    step("the other node to show it", subscriber.applied(&channel, ack.seq)).await??;

    let pid = fixture.node.pid_of("store")?;
    send_signal(pid, libc::SIGKILL)?;
    wait_for_exit(&[pid]).await?;
    let refused = refused(&nodes, &ann.token, &channel).await?;
    mouth.typing(&channel);
    let typed = |frame: &Say| matches!(frame, Say::Typed(_));
    step("typing at the other node", subscriber.notices(1, typed)).await??;
    for client in [&mouth, &subscriber] {
        read(client, &channel, ack.seq, true).await?;
        follow(client, &channel, ack.seq).await?;
    }
    let reported = async {
        while cluster(&fixture.node, &["health"]).await?.1.matches("cannot reach the store").count() < NODES {
        }
        anyhow::Ok(())
    };
    step("the health check to report every node", reported).await??;
    for url in &nodes {
        ensure!(until_unready(url, "store_unreachable").await?.contains("cannot reach the store"));
    }
    let pong = step("a pong", subscriber.ping("still here")).await??;
    ensure!(
        pong == "still here" && subscriber.events(&channel).last().is_some_and(|event| event.seq == ack.seq)
    );

    let launch = LaunchMode::Again("store/waggle.toml".to_owned());
    let again = ServeOptions { launch, data: Some(fixture.node.data.clone()), ..ServeOptions::default() };
    let store = StartingNode::spawn(again)?.ready().await?;
    let args = json!({ "channel": channel, "text": "after" });
    let post = async {
        while fixture.node.api("chat.postMessage", &ann.token, args.clone()).await?["ok"] == false {}
        anyhow::Ok(())
    };
    Box::pin(step("a post with the store back", post)).await??;
    for client in [&mouth, &subscriber] {
        read(client, &channel, ack.seq, false).await?;
    }
    wait_until_healthy(&fixture.node).await?;
    let page = fixture.node.ok("conversations.history", &bob.token, json!({ "channel": channel })).await?;
    let messages = page["messages"].as_array().context("messages")?;
    let texts: Vec<&str> = messages.iter().filter_map(|message| message["text"].as_str()).collect();
    ensure!(texts.first() == Some(&"after") && texts.contains(&"before"), "{texts:?}");
    let done: Vec<&&str> = texts.iter().filter(|text| refused.contains(**text)).collect();
    ensure!(done.is_empty(), "posts were refused as not applied, but were applied: {done:?}");
    assert_eq!(store.stop().await?, 0);
    Ok(())
}
