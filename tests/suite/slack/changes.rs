//! Renaming, describing, archiving and unarchiving conversations, removing members, and looking up users and bots.

use crate::prelude::*;

#[test]
fn channel_is_renamed_described_archived_and_unarchived() {
    LocalNode::acme(async |node| {
        let (ann, bob, c) = node.pair_in(["ann", "bob"], "tea").await;
        let mut rtm = node.rtm(&bob).await;
        let renamed = node.ok(&ann, "conversations.rename", json!({ "channel": c, "name": "coffee" })).await;
        assert_eq!(renamed["channel"]["name"], "coffee");
        assert_eq!(rtm.until("channel_rename").await["channel"]["name"], "coffee");
        node.channel(&bob, "tea").await;
        let taken = json!({ "channel": c, "name": "tea" });
        node.refuses(&ann, "conversations.rename", taken, "name_taken").await;
        let topic = json!({ "channel": c, "topic": "beans" });
        let channel = node.ok(&bob, "conversations.setTopic", topic).await["channel"].clone();
        assert_fields(&channel["topic"], json!({ "value": "beans", "creator": bob.id }));
        let purpose = json!({ "channel": c, "purpose": "to wake up" });
        let channel = node.ok(&bob, "conversations.setPurpose", purpose).await["channel"].clone();
        assert_eq!(channel["purpose"]["value"], "to wake up");
        let long = json!({ "channel": c, "topic": "x".repeat(251) });
        node.refuses(&bob, "conversations.setTopic", long, "too_long").await;

        node.ok(&ann, "conversations.archive", json!({ "channel": c })).await;
        rtm.until("channel_archive").await;
        let post = json!({ "channel": c, "text": "anybody?" });
        node.refuses(&bob, "chat.postMessage", post.clone(), "is_archived").await;
        node.refuses(&ann, "conversations.archive", json!({ "channel": c }), "already_archived").await;
        node.ok(&ann, "conversations.unarchive", json!({ "channel": c })).await;
        node.ok(&bob, "chat.postMessage", post).await;
        node.refuses(&ann, "conversations.unarchive", json!({ "channel": c }), "not_archived").await;
    });
}

#[test]
fn kick_removes_a_member_except_from_general() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let c = node.channel(&ann, "tea").await;
        let general = node.channel(&ann, "general").await;
        node.invite(&ann, &c, &bob.id).await;
        let kick = |channel: &str, user: &str| json!({ "channel": channel, "user": user });
        node.ok(&ann, "conversations.kick", kick(&c, &bob.id)).await;
        let members =
            node.ok(&ann, "conversations.members", json!({ "channel": c })).await["members"].clone();
        assert_eq!(members, json!([ann.id]));
        for (channel, user, error) in [
            (&c, bob.id.as_str(), "not_in_channel"),
            (&c, "U000", "user_not_found"),
            (&c, ann.id.as_str(), "cant_kick_self"),
            (&general, bob.id.as_str(), "cant_kick_from_general"),
        ] {
            node.refuses(&ann, "conversations.kick", kick(channel, user), error).await;
        }
        let archive = json!({ "channel": general });
        node.refuses(&ann, "conversations.archive", archive, "cant_archive_general").await;
    });
}

#[test]
fn users_and_bots_can_be_looked_up() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let robo = node.bot("robo").await;
        let by = json!({ "email": "ROBO@example.org" });
        assert_eq!(node.ok(&ann, "users.lookupByEmail", by).await["user"]["id"], robo.id);
        let unknown_user = json!({ "email": "eve@example.org" });
        node.refuses(&ann, "users.lookupByEmail", unknown_user, "users_not_found").await;
        let bot = node.ok(&robo, "auth.test", json!({})).await["bot_id"].clone();
        assert_eq!(node.ok(&ann, "bots.info", json!({ "bot": bot })).await["bot"]["user_id"], robo.id);
        assert_eq!(node.ok(&robo, "bots.info", json!({})).await["bot"]["id"], bot);
        node.refuses(&ann, "bots.info", json!({ "bot": "B000" }), "bot_not_found").await;
        let profile = node.ok(&ann, "users.profile.get", json!({})).await["profile"].clone();
        assert_eq!(profile["email"], "ann@example.org");
        let teams = node.ok(&ann, "auth.teams.list", json!({})).await["teams"].clone();
        assert_fields(&teams[0], json!({ "id": ann.workspace, "name": "acme" }));
        assert_eq!(node.ok(&ann, "users.identity", json!({})).await["user"]["id"], ann.id);
        node.ok(&ann, "users.setActive", json!({})).await;
        node.ok(&ann, "team.profile.get", json!({})).await;
    });
}
