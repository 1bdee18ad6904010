//! Incoming webhooks: accepted payloads, and the status and text of each response.

use crate::prelude::*;

#[test]
fn webhook_accepts_both_payload_forms_and_returns_error_codes() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let robo = node.bot("robo").await;
        let tea = node.channel(&ann, "tea").await;
        node.invite(&ann, &tea, &robo.id).await;
        let path = node.webhook("robo", &tea).await;
        let post = async |path: &str, message: Value| node.post_webhook(path, message).await;
        let expected = |status: u16, text: &str| (status, text.to_owned());
        assert_eq!(post(&path, json!({ "text": "one" })).await, expected(200, "ok"));
        let old = json!({ "payload": json!({ "text": "two" }).to_string() });
        assert_eq!(post(&path, old).await, expected(200, "ok"));
        let shown = node.ok(&ann, "conversations.history", json!({ "channel": tea, "limit": 2 })).await;
        assert_fields(&shown["messages"][0], json!({ "text": "two", "user": robo.id }));
        assert_eq!(post(&path, json!({ "payload": "{" })).await, expected(400, "invalid_payload"));
        assert_eq!(post(&path, json!({})).await, expected(400, "no_text"));
        assert_eq!(post("T1/B1", json!({ "text": "x" })).await, expected(404, "no_service"));
        let other = path.rsplit_once('/').unwrap().0;
        assert_eq!(post(&format!("{other}/x"), json!({ "text": "x" })).await, expected(403, "invalid_token"));
        node.ok(&ann, "conversations.archive", json!({ "channel": tea })).await;
        assert_eq!(post(&path, json!({ "text": "x" })).await, expected(410, "channel_is_archived"));
    });
}
