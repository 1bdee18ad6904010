//! `/web/unread`: its answers, and their cost in store calls.

use super::installation::{Installation, MINUTE};
use super::{create_channel, create_workspace};
use crate::prelude::in_process::*;
use actors_accounts::Accounts;

/// Returns the store calls of each kind of answer, for a user with unread messages in this many channels.
fn calls(channels: usize) -> Vec<(String, usize)> {
    let mut installation = Installation::default();
    installation.run("n1", async |node| {
        let ann = create_workspace(node, "acme").await;
        let accounts = Accounts::default();
        let mut cookie = String::new();
        node.ok("user.create", json!({ "workspace": "acme", "name": "bob" })).await;
        let bob =
            text(&node.ok("token.create", json!({ "workspace": "acme", "user": "bob" })).await["token"]);
        let post = async |token: &str, channel: &str| {
            node.api("chat.postMessage", token, json!({ "channel": channel, "text": "hello" })).await
        };
        for name in (0..channels).map(|number| format!("c{number}")) {
            create_channel(node, "acme", &name).await;
            node.ok("channel.join", json!({ "workspace": "acme", "channel": name, "user": "bob" })).await;
            post(&bob, &name).await;
        }
        let link = node.ok("user.link", json!({ "workspace": "acme", "user": "ann" })).await;
        let code = json!({ "code": link["url"].str().rsplit('/').next() });
        web_call(&accounts, &node.node.context, &mut cookie, "link/confirm", code).await.unwrap();
        let mut last = json!({});
        let mut ask = async |step: &str| {
            node.sleep(MINUTE).await;
            node.record("").await;
            let args = json!({ "version": text(&last["version"]) });
            last = web_call(&accounts, &node.node.context, &mut cookie, "unread", args).await.unwrap();
            node.record_now(step);
            last["has_unread"].clone()
        };
        assert_eq!(ask("unread").await, true);
        assert_eq!(ask("unchanged").await, Value::Null);
        node.api("conversations.markAll", &ann, json!({})).await;
        assert_eq!(ask("read").await, false);
        post(&ann, "c1").await;
        let posted = post(&bob, "c0").await;
        assert_eq!(ask("").await, true);
        node.api("chat.delete", &bob, json!({ "channel": posted["channel"], "ts": posted["ts"] })).await;
        assert_eq!(ask("").await, false, "a deleted message and an own one");
        node.api("users.prefs.set", &ann, json!({ "name": "muted_channels", "value": posted["channel"] }))
            .await;
        post(&bob, "c0").await;
        assert_eq!(ask("").await, false, "a muted channel");
    });
    let named = installation.costs().into_iter().filter(|(step, _)| !step.is_empty());
    named.map(|(step, counts)| (step, counts.values().map(|(calls, _)| calls).sum())).collect()
}

#[test]
fn the_store_calls_of_the_unread_sign_do_not_grow_with_the_channels() {
    let few = calls(2);
    println!("{few:?}");
    assert_eq!(few, calls(40));
}
