//! Arguments that change how a message is shown: metadata, a late broadcast, literal text, and an upload's blocks.

use crate::prelude::in_process::*;

#[test]
fn update_keeps_metadata_and_literal_text_until_it_is_told_otherwise() {
    LocalNode::acme(async |node| {
        let (ann, c) = node.person_in("ann", "tea").await;
        let metadata = json!({ "event_type": "ticket", "event_payload": { "number": 3 } });
        let post = json!({ "channel": c, "text": "*a*", "mrkdwn": false, "metadata": metadata });
        let ts = node.answer(&ann, "chat.postMessage", post).await["ts"].take();
        let kept = node.answer(&ann, "chat.update", json!({ "channel": c, "ts": ts, "text": "*b*" })).await;
        assert_fields(&kept["message"], json!({ "mrkdwn": false, "metadata": metadata }));
        let update = json!({ "channel": c, "ts": ts, "metadata": {}, "mrkdwn": true });
        let cleared = node.ok(&ann, "chat.update", update).await;
        assert_fields(&cleared["message"], json!({ "text": "*b*", "mrkdwn": null, "metadata": null }));
    });
}

#[test]
fn update_broadcasts_a_reply_if_its_author_may_post_in_the_channel() {
    LocalNode::acme(async |node| {
        let (ann, bob, c) = node.pair_in(["ann", "bob"], "tea").await;
        let root = node.post(&bob, &c, "outage").await;
        let first = node.reply(&bob, &c, &root, "one").await;
        let second = node.reply(&bob, &c, &root, "two").await;
        let broadcast = |ts: &str| json!({ "channel": c, "ts": ts, "reply_broadcast": true });
        assert_eq!(node.history(&ann, &c).await[0]["ts"], root);
        node.refuses(&ann, "chat.update", broadcast(&first), "cant_update_message").await;
        node.refuses(&bob, "chat.update", broadcast(&root), "cant_broadcast_message").await;
        for args in [broadcast(&first), json!({ "channel": c, "ts": first, "text": "solved" })] {
            assert_eq!(node.answer(&bob, "chat.update", args).await["ok"], true);
            assert_fields(
                &node.history(&ann, &c).await[0],
                json!({ "ts": first, "subtype": "thread_broadcast" }),
            );
        }
        node.ok(&bob, "chat.delete", json!({ "channel": c, "ts": first })).await;
        assert_eq!(node.history(&ann, &c).await[0]["ts"], root);
        node.operate("channel.posting", json!({ "channel": c, "mode": "admins", "threads": true })).await;
        node.refuses(&bob, "chat.update", broadcast(&second), "restricted_action_read_only_channel").await;
    });
}

#[test]
fn the_public_scope_covers_ephemeral_messages_in_public_channels() {
    LocalNode::acme(async |node| {
        let (ann, c) = node.person_in("ann", "tea").await;
        let bot = node.bot("robo").await;
        let private = node.private_channel(&ann, "secret").await;
        let message = |channel: &str| json!({ "channel": channel, "user": ann.id, "text": "for you" });
        let narrow = node.scoped(&bot, &["chat:write"]).await;
        node.refuses(&narrow, "chat.postEphemeral", message(&c), "not_in_channel").await;
        let public = node.scoped(&bot, &["chat:write", "chat:write.public"]).await;
        node.ok(&public, "chat.postEphemeral", message(&c)).await;
        node.refuses(&public, "chat.postEphemeral", message(&private), "channel_not_found").await;
    });
}

#[test]
fn an_upload_takes_any_blocks_unless_it_has_a_comment() {
    LocalNode::acme(async |node| {
        let (ann, c) = node.person_in("ann", "tea").await;
        let blocks = json!([{ "type": "section", "text": { "type": "mrkdwn", "text": "ready" } }]);
        for (comment, text) in [("", "ready"), ("look", "look")] {
            let args = json!({ "content": "a", "channels": c, "blocks": blocks, "initial_comment": comment });
            assert_eq!(
                node.answer(&ann, "files.upload", args).await["warning"].is_null(),
                comment.is_empty()
            );
            let shown = node.history(&ann, &c).await[0].take();
            assert_eq!(
                (shown["text"].str(), shown["blocks"][0]["type"] == "section"),
                (text, comment.is_empty())
            );
        }
    });
}
