//! Unread counts of direct conversations, and renames of private channels.

use crate::prelude::*;

#[test]
fn info_of_a_direct_conversation_has_unread_counts_and_the_latest_message() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let direct = &node.direct(&ann, &bob.id).await;
        let info = async |user: &SlackUser, channel: &str| {
            node.ok(user, "conversations.info", json!({ "channel": channel })).await["channel"].clone()
        };
        let empty = info(&bob, direct).await;
        assert_eq!((&empty["unread_count"], empty.get("latest")), (&json!(0), Some(&Value::Null)));
        let first = node.post(&ann, direct, "one").await;
        let second = node.post(&ann, direct, "two").await;
        for (mark, unread) in [(None, 2), (Some(&first), 1), (Some(&second), 0)] {
            if let Some(ts) = mark {
                node.ok(&bob, "conversations.mark", json!({ "channel": direct, "ts": ts })).await;
            }
            let channel = info(&bob, direct).await;
            assert_eq!([&channel["unread_count"], &channel["unread_count_display"]], [&json!(unread); 2]);
            assert_fields(&channel["latest"], json!({ "text": "two", "ts": second }));
        }
        let without_history = info(&node.scoped(&bob, &["im:read"]).await, direct).await;
        assert_eq!((&without_history["unread_count"], without_history.get("latest")), (&json!(0), None));
        let public = info(&ann, &node.channel(&ann, "tea").await).await;
        assert_eq!((public.get("unread_count"), public.get("latest")), (None, None));
    });
}

#[test]
fn only_members_receive_group_rename() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let created =
            node.ok(&ann, "conversations.create", json!({ "name": "plans", "is_private": true })).await;
        let private = &created["channel"];
        let public = node.channel(&ann, "tea").await;
        let mut member = node.rtm(&ann).await;
        let mut outsider = node.rtm(&bob).await;
        let is_rename = |frame: &Value| frame["type"] == "group_rename" || frame["type"] == "channel_rename";
        node.ok(&ann, "conversations.rename", json!({ "channel": private["id"], "name": "takeover" })).await;
        let renamed = member.find(is_rename).await;
        assert_eq!(renamed["type"], "group_rename");
        assert_eq!(renamed["channel"]["name"], "takeover");
        assert_fields(&renamed["channel"], json!({ "id": private["id"], "created": private["created"] }));
        node.ok(&ann, "conversations.rename", json!({ "channel": public, "name": "coffee" })).await;
        for rtm in [&mut member, &mut outsider] {
            let next = rtm.find(is_rename).await;
            assert_eq!(next["type"], "channel_rename");
            assert_eq!(next["channel"]["name"], "coffee");
        }
    });
}
