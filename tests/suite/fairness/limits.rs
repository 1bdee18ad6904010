//! `waggle admin workspace limit` on a real node.

use crate::native::fixture::{NodeFixture, TestUser, WORKSPACE};
use crate::native::raw::{RawSocket, Received};
use anyhow::{Result, bail};
use futures::future::try_join_all;
use serde_json::{Value, json};
use tests::client::KeyGenerator;
use tests::harness::step;

pub(super) async fn limit(fixture: &NodeFixture, options: &str) -> Result<Value> {
    let line = format!("workspace limit --json --workspace {WORKSPACE} {options}");
    Ok(serde_json::from_str(&fixture.node.admin(&line.split_whitespace().collect::<Vec<_>>()).await?)?)
}

/// Sends 30 posts of 100 bytes at once. Returns the number that were refused, each with a retry time.
async fn refusals(fixture: &NodeFixture, user: &TestUser, channel: &str) -> Result<usize> {
    let (mut socket, _) = RawSocket::welcomed(&fixture.url(), &user.token, json!([])).await?;
    let post = json!({ "channel": channel, "content": { "text": "x".repeat(100) } });
    for id in 1..=30 {
        socket.feed(&json!({ "id": id, "post": post })).await?;
    }
    socket.flush().await?;
    let (mut acked, mut refused) = (0, 0);
    while acked + refused < 30 {
        let Received::Frame(frame) = socket.receive().await? else { bail!("the connection ended") };
        acked += usize::from(!frame["ack"].is_null());
        if let Some(refusal) = frame.get("refused") {
            assert_eq!((&refusal["code"], &refusal["state"]), (&json!("ratelimited"), &json!("not_applied")));
            assert!(refusal["retryAfterMs"].as_u64() > Some(0), "{refusal}");
            refused += 1;
        }
    }
    Ok(refused)
}

#[tokio::test]
async fn each_override_limits_a_lone_workspace_and_the_defaults_do_not() -> Result<()> {
    let settings =
        [("WAGGLE_ACTORS__WORKSPACE_MESSAGES_PER_S", "1"), ("WAGGLE_ACTORS__WORKSPACE_DELAY_MS", "0")];
    let fixture = NodeFixture::with(&settings).await?;
    let (ann, bob) = (fixture.person("ann").await?, fixture.person("bob").await?);
    let channel = fixture.channel("tea", &[&ann, &bob]).await?;
    assert_eq!(refusals(&fixture, &ann, &channel).await?, 0);
    for (name, rate) in [("messages", 1), ("bytes", 110), ("fan-out", 2)] {
        limit(&fixture, &format!("--{name} {rate}")).await?;
        assert!((15..=27).contains(&refusals(&fixture, &ann, &channel).await?), "{name}");
        limit(&fixture, &format!("--{name} default")).await?;
        assert_eq!(refusals(&fixture, &ann, &channel).await?, 0, "{name}");
    }

    limit(&fixture, "--messages 1").await?;
    let fixture = fixture.restart().await?;
    wait_for_refusals(&fixture, &ann, &channel).await
}

/// Posts until a limit applies. The first commands pass while the channel's owner reads the limits.
pub(super) async fn wait_for_refusals(fixture: &NodeFixture, user: &TestUser, channel: &str) -> Result<()> {
    let posting = async {
        while Box::pin(refusals(fixture, user, channel)).await? == 0 {}
        anyhow::Ok(())
    };
    step("the limit to apply", posting).await?
}

#[tokio::test]
async fn the_client_gets_every_post_through_a_limit_once() -> Result<()> {
    let settings =
        [("WAGGLE_ACTORS__WORKSPACE_BURST_MS", "100"), ("WAGGLE_ACTORS__WORKSPACE_DELAY_MS", "200")];
    let fixture = NodeFixture::with(&settings).await?;
    let ann = fixture.person("ann").await?;
    let channel = fixture.channel("tea", &[&ann]).await?;
    limit(&fixture, "--messages 20").await?;
    let (client, mut generator) = (fixture.client(&ann).await?, KeyGenerator::default());
    let keys: Vec<String> = (0..20).map(|_| generator.make()).collect();
    let acks =
        step("posts", try_join_all(keys.iter().map(|key| client.post(&channel, "hello", key)))).await??;
    let mut seqs: Vec<u64> = acks.iter().map(|ack| ack.seq).collect();
    seqs.sort_unstable();
    assert_eq!(seqs, (seqs[0]..seqs[0] + 20).collect::<Vec<_>>());
    assert!(fixture.metric("waggle_workspace_delayed_total").await? > 0.0);
    assert!(fixture.metric("waggle_workspace_refused_total").await? > 0.0);
    Ok(())
}

#[tokio::test]
async fn a_bad_rate_changes_no_limit() -> Result<()> {
    let fixture = NodeFixture::start().await?;
    limit(&fixture, "--messages 50").await?;
    let set = limit(&fixture, "--bytes unlimited").await?;
    let rates = ["messages_per_s", "bytes_per_s", "fan_out_per_s"].map(|name| set[name].clone());
    assert_eq!(rates, [json!(50), json!("unlimited"), json!("default")]);
    for bad in ["0", "-1", "1.5", "fast", "", "1000000000001"] {
        let error = limit(&fixture, &format!("--messages 7 --fan-out={bad}")).await.unwrap_err();
        assert!(format!("{error:#}").contains("fan-out must be a rate"), "{bad}: {error:#}");
    }
    assert!(
        fixture.node.admin(&["workspace", "limit", "--workspace", "none", "--messages", "1"]).await.is_err()
    );
    assert_eq!(limit(&fixture, "").await?, set);
    Ok(())
}
