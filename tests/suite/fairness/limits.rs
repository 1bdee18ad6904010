//! `waggle admin workspace limit` on a real node.

use crate::prelude::*;

pub(super) async fn limit(node: &Node, options: &str) -> Result<Value> {
    node.admin_json(&format!("workspace limit --workspace {WORKSPACE} {options}")).await
}

/// Sends 30 posts of 100 bytes at once. Returns the number that were refused, each with a retry time.
async fn refusals(node: &Node, user: &TestUser, channel: &str) -> Result<usize> {
    let mut socket = RawSocket::at(&node.base_url, &user.token).await?;
    let post = json!({ "channel": channel, "content": { "text": "x".repeat(100) } });
    for id in 1..=30 {
        socket.feed(&json!({ "id": id, "post": post })).await?;
    }
    socket.flush().await?;
    let mut acked = 0;
    let mut refused = 0;
    while acked + refused < 30 {
        let frame = socket.frame().await?;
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
    let node = Node::acme(&settings).await?;
    let (ann, _, channel) = node.pair_in(["ann", "bob"], "tea").await?;
    assert_eq!(refusals(&node, &ann, &channel).await?, 0);
    for (name, rate) in [("messages", 1), ("bytes", 110), ("fan-out", 2)] {
        limit(&node, &format!("--{name} {rate}")).await?;
        assert!((15..=27).contains(&refusals(&node, &ann, &channel).await?), "{name}");
        limit(&node, &format!("--{name} default")).await?;
        assert_eq!(refusals(&node, &ann, &channel).await?, 0, "{name}");
    }

    limit(&node, "--messages 1").await?;
    let node = node.restart().await?;
    wait_for_refusals(&node, &ann, &channel).await
}

/// Posts until a limit applies. The first commands pass while the channel's owner reads the limits.
pub(super) async fn wait_for_refusals(node: &Node, user: &TestUser, channel: &str) -> Result<()> {
    let posting = async || Ok(Box::pin(refusals(node, user, channel)).await? != 0);
    eventually("the limit to apply", posting).await
}

#[tokio::test]
async fn the_client_gets_every_post_through_a_limit_once() -> Result<()> {
    let settings =
        [("WAGGLE_ACTORS__WORKSPACE_BURST_MS", "100"), ("WAGGLE_ACTORS__WORKSPACE_DELAY_MS", "200")];
    let (node, ann, channel) = Node::with_channel(serve_options(&settings)).await?;
    limit(&node, "--messages 20").await?;
    let seqs = burst(&node.client(&ann).await?, &channel, "hello", 20).await?;
    assert_eq!(seqs, (seqs[0]..seqs[0] + 20).collect::<Vec<_>>());
    assert!(node.metric("waggle_workspace_delayed_total").await? > 0.0);
    assert!(node.metric("waggle_workspace_refused_total").await? > 0.0);
    Ok(())
}

#[tokio::test]
async fn a_limit_does_not_keep_anyone_from_ending_access() -> Result<()> {
    let node = Node::acme(&[("WAGGLE_ACTORS__WORKSPACE_DELAY_MS", "0")]).await?;
    let (ann, bob, channel) = node.pair_in(["ann", "bob"], "tea").await?;
    node.admin(&["user", "role", "--workspace", WORKSPACE, "ann", "owner"]).await?;
    let scope =
        ["token", "create", "--workspace", WORKSPACE, "--user", "ann", "--scope", "admin.users:write"];
    let administration = node.admin_json(&scope.join(" ")).await?;
    let administration = administration["token"].as_str().context("a token")?;
    // One post then uses up the limit of two minutes.
    limit(&node, "--bytes 1").await?;
    wait_for_refusals(&node, &bob, &channel).await?;

    node.ok("conversations.kick", &ann.token, json!({ "channel": channel, "user": bob.id })).await?;
    let team = node.ok("auth.test", &ann.token, json!({})).await?["team_id"].take();
    node.ok("admin.users.remove", administration, json!({ "team_id": team, "user_id": bob.id })).await?;
    node.ok("auth.revoke", &ann.token, json!({})).await?;
    for token in [&ann.token, &bob.token] {
        assert!(node.ok("auth.test", token, json!({})).await.is_err());
    }
    Ok(())
}

#[tokio::test]
async fn a_bad_rate_changes_no_limit() -> Result<()> {
    let node = Node::acme(&[]).await?;
    limit(&node, "--messages 50").await?;
    let set = limit(&node, "--bytes unlimited").await?;
    let rates = ["messages_per_s", "bytes_per_s", "fan_out_per_s"].map(|name| set[name].clone());
    assert_eq!(rates, [json!(50), json!("unlimited"), json!("default")]);
    for bad in ["0", "-1", "1.5", "fast", "", "1000000000001"] {
        let refused = limit(&node, &format!("--messages 7 --fan-out={bad}")).await;
        assert_refused(refused, &["fan-out must be a rate"]);
    }
    assert!(node.admin(&["workspace", "limit", "--workspace", "none", "--messages", "1"]).await.is_err());
    assert_eq!(limit(&node, "").await?, set);
    Ok(())
}
