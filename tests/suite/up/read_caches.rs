//! Cached tokens, history and views follow the writes of other nodes, also after an owner dies.

use super::{owner, processes, wait_until_healthy};
use crate::native::fixture::{self, NodeFixture, metric};
use crate::stored_data::eventually;
use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tests::harness::{LaunchMode, ServeOptions, http, send_signal, step, wait_for_exit};

async fn call(url: &str, token: &str, method: &str, args: Value) -> Result<Value> {
    Box::pin(http::api(&format!("{url}api/"), method, token, &args)).await
}

/// Repeats a call at `url` until the node at `counter_url` counts a cache hit.
async fn until_cached(
    url: &str,
    token: &str,
    channel: &str,
    (counter_url, name): (&str, &str),
) -> Result<()> {
    let series = format!("{name}{{source=\"cache\"}}");
    let calls = async {
        let before = metric(counter_url, &series).await?;
        while metric(counter_url, &series).await? == before {
            call(url, token, "conversations.history", json!({ "channel": channel })).await?;
        }
        anyhow::Ok(())
    };
    step("a cache hit", Box::pin(calls)).await?
}

#[tokio::test]
async fn caches_follow_revocations_and_deletions_at_other_nodes_across_a_failover() -> Result<()> {
    let fixture =
        NodeFixture::open(ServeOptions { launch: LaunchMode::Up(3), ..fixture::serve_options(&[]) }).await?;
    wait_until_healthy(&fixture.node).await?;
    let (ann, bob) = (fixture.person("ann").await?.token, fixture.person("bob").await?.token);
    let created = fixture.node.ok("conversations.create", &ann, json!({ "name": "cached" })).await?;
    let channel = created["channel"]["id"].as_str().context("a channel")?;
    let log_owner = owner(&fixture.node, channel).await?;
    let mut nodes = processes(&fixture.node)?;
    nodes.retain(|(name, ..)| name.starts_with("node-"));
    nodes.sort_by_key(|(name, ..)| *name == log_owner);
    let [reader, writer, owner_url] = [0, 1, 2].map(|number| nodes[number].2.as_str());

    for url in [reader, writer, owner_url] {
        until_cached(url, &bob, channel, (url, "waggle_identity_lookups_total")).await?;
    }
    ensure!(call(writer, &bob, "auth.revoke", json!({})).await?["revoked"] == true);
    for url in [reader, writer, owner_url] {
        assert_eq!(call(url, &bob, "auth.test", json!({})).await?["error"], "token_revoked");
    }

    until_cached(reader, &ann, channel, (owner_url, "waggle_history_pages_total")).await?;
    let newest = async || {
        let page = call(reader, &ann, "conversations.history", json!({ "channel": channel })).await?;
        ensure!(page["ok"] == true, "{page}");
        anyhow::Ok(page["messages"][0]["text"].clone())
    };
    for round in 0..3 {
        let before = newest().await?;
        let posted =
            call(writer, &ann, "chat.postMessage", json!({ "channel": channel, "text": "draft" })).await?;
        if round == 1 {
            send_signal(nodes[2].1, libc::SIGKILL)?;
            wait_for_exit(&[nodes[2].1]).await?;
        }
        assert_eq!(newest().await?, "draft");
        let args = json!({ "channel": channel, "ts": posted["ts"], "text": "final" });
        for (method, expected) in [("chat.update", json!("final")), ("chat.delete", before)] {
            let response = call(writer, &ann, method, args.clone()).await?;
            assert_eq!(newest().await?, expected, "{method}: {response}");
        }
    }
    Ok(())
}

#[tokio::test]
async fn marks_and_removals_hold_at_all_nodes_after_the_owner_is_killed() -> Result<()> {
    let fixture =
        NodeFixture::open(ServeOptions { launch: LaunchMode::Up(3), ..fixture::serve_options(&[]) }).await?;
    wait_until_healthy(&fixture.node).await?;
    let (ann, bob) = (fixture.person("ann").await?, fixture.person("bob").await?);
    let created = fixture
        .node
        .ok("conversations.create", &ann.token, json!({ "name": "read", "is_private": true }))
        .await?;
    let channel = created["channel"]["id"].as_str().context("a channel")?;
    let log_owner = owner(&fixture.node, channel).await?;
    let mut nodes = processes(&fixture.node)?;
    nodes.retain(|(name, ..)| name.starts_with("node-"));
    nodes.sort_by_key(|(name, ..)| *name == log_owner);
    let at = async |node: usize, token: &str, method: &str, mut args: Value| {
        args["channel"] = channel.into();
        call(&nodes[node].2, token, method, args).await
    };
    let has_activity =
        async || Ok(at(0, &bob.token, "activity.list", json!({})).await?["items"][0]["is_unread"] == true);
    for round in 0..3 {
        at(1, &ann.token, "conversations.invite", json!({ "users": bob.id })).await?;
        let posted =
            at(1, &ann.token, "chat.postMessage", json!({ "text": format!("<@{}>", bob.id) })).await?;
        if round == 1 {
            ensure!(metric(&nodes[2].2, "waggle_view_reads_total{source=\"cache\"}").await? > 0.0);
            send_signal(nodes[2].1, libc::SIGKILL)?;
            wait_for_exit(&[nodes[2].1]).await?;
        }
        eventually("the mention", has_activity).await?;
        let mark = json!({ "ts": posted["ts"] });
        assert_eq!(at(0, &bob.token, "conversations.mark", mark.clone()).await?["ok"], true);
        let receipts = at(1, &ann.token, "conversations.receipts", json!({})).await?;
        assert_eq!(receipts["receipts"], json!([{ "user": bob.id, "ts": posted["ts"] }]));
        assert_eq!(call(&nodes[1].2, &bob.token, "inbox.counts", json!({})).await?["activity"], json!([]));
        at(1, &ann.token, "conversations.kick", json!({ "user": bob.id })).await?;
        for method in ["conversations.mark", "conversations.receipts", "conversations.history"] {
            assert_eq!(
                at(0, &bob.token, method, mark.clone()).await?["error"],
                "channel_not_found",
                "{method}"
            );
        }
    }
    Ok(())
}
