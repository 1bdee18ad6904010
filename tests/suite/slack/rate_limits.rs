//! API rate limits. These tests use Slack's own rates, without the multiplier that relaxes them by default.

use crate::prelude::in_process::*;

/// Runs a test with Slack's rates and capacity for `api_rates_max` counters.
fn run(api_rates_max: usize, test: impl AsyncFnOnce(&LocalNode)) {
    LocalNode::acme_with(Config { api_rate_factor: 1, api_rates_max, ..LocalNode::api_config() }, test);
}

/// Calls a method. Returns the `Retry-After` delay in seconds, or `None` if the call succeeded.
async fn retry_after(node: &LocalNode, person: &SlackUser, method: &str, args: Value) -> Option<u64> {
    let response = node.call(method, Some(&person.token), args).await;
    let answer = body(&response);
    if answer["ok"] == true {
        return None;
    }
    assert_eq!((response.status, &answer["error"]), (429, &json!("ratelimited")), "{answer}");
    let header = response.headers.iter().find(|(name, _)| *name == "Retry-After");
    Some(header.expect("clients obey this header").1.parse().expect("whole seconds"))
}

#[test]
fn limits_apply_per_app_and_method_and_set_retry_after() {
    run(1000, async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        assert_eq!(retry_after(node, &ann, "rtm.connect", json!({})).await, None);
        let waits = retry_after(node, &ann, "rtm.connect", json!({})).await.expect("one a minute");
        assert!((50..=60).contains(&waits), "{waits}");
        assert_eq!(retry_after(node, &ann, "users.list", json!({})).await, None, "another method");
        assert_eq!(retry_after(node, &bob, "rtm.connect", json!({})).await, None, "another app");
    });
}

/// Posts until a post is refused. Asserts that one minute's allowance passed, plus what was refilled meanwhile.
async fn exhaust_limit(node: &LocalNode, mut post: impl AsyncFnMut() -> bool) {
    let begun = node.context.host.monotonic();
    let mut passed = 0;
    while post().await {
        passed += 1;
    }
    let most = 61 + (node.context.host.monotonic() - begun).as_secs();
    assert!((60..=most).contains(&passed), "{passed} of at most {most}");
}

#[test]
fn posts_are_counted_by_conversation_also_those_of_webhooks() {
    run(1000, async |node| {
        let robo = node.bot("robo").await;
        let tea = node.channel(&robo, "tea").await;
        let coffee = node.channel(&robo, "coffee").await;
        let post = |channel: &str| {
            retry_after(node, &robo, "chat.postMessage", json!({ "channel": channel, "text": "x" }))
        };
        exhaust_limit(node, async || post(&tea).await.is_none()).await;
        assert_eq!(post(&coffee).await, None);
        let path = node.webhook("robo", "coffee").await;
        let hook = async || {
            let (status, text) = node.post_webhook(&path, json!({ "text": "x" })).await;
            assert!(matches!(status, 200 | 429), "{status}: {text}");
            status == 200
        };
        exhaust_limit(node, hook).await;
    });
}

#[test]
fn least_recently_used_counter_is_evicted_first() {
    run(4, async |node| {
        let ann = node.person("ann").await;
        assert_eq!(retry_after(node, &ann, "rtm.connect", json!({})).await, None);
        assert!(retry_after(node, &ann, "rtm.connect", json!({})).await.is_some());
        for method in ["users.list", "team.info", "emoji.list", "auth.test"] {
            assert_eq!(retry_after(node, &ann, method, json!({})).await, None);
        }
        assert_eq!(retry_after(node, &ann, "rtm.connect", json!({})).await, None, "the counter was evicted");
    });
}
