//! Permissions of tokens and guests. They depend on the kind of conversation as well as on the method.

use crate::prelude::*;

/// Asserts that a call fails with `missing_scope`, and returns the scope that it needs.
async fn missing_scope(node: &LocalNode, person: &SlackUser, method: &str, args: Value) -> Value {
    let answer = node.answer(person, method, args.clone()).await;
    assert_eq!(answer["error"], "missing_scope", "{method} {args}: {answer}");
    answer["needed"].clone()
}

#[test]
fn a_token_changes_conversations_of_the_kinds_that_its_scopes_name() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let bot = node.bot("helper").await;
        let hidden = node.private_channel(&ann, "hidden").await;
        node.invite(&ann, &hidden, &bot.id).await;
        let im = node.direct(&bot, &ann.id).await;
        let modest = node.scoped(&bot, &["channels:manage"]).await;
        let more = json!({ "name": "more", "is_private": true });
        assert_eq!(missing_scope(node, &modest, "conversations.create", more).await, "groups:write");
        let args = json!({
            "channel": hidden, "name": "shown", "users": ann.id, "user": ann.id,
            "topic": "x", "purpose": "x", "ts": "1.5",
        });
        for method in
            ["rename", "archive", "unarchive", "invite", "kick", "setTopic", "setPurpose", "leave", "mark"]
        {
            let method = format!("conversations.{method}");
            assert_eq!(missing_scope(node, &modest, &method, args.clone()).await, "groups:write", "{method}");
        }
        for args in [json!({ "users": ann.id }), json!({ "channel": im })] {
            assert_eq!(missing_scope(node, &modest, "conversations.open", args).await, "im:write");
        }
        let needed = missing_scope(node, &modest, "conversations.close", json!({ "channel": im })).await;
        assert_eq!(needed, "im:write");
        let several = json!({ "users": [ann.id, node.person("bob").await.id] });
        assert_eq!(missing_scope(node, &modest, "conversations.open", several).await, "mpim:write");
        let open = node.channel(&modest, "open").await;
        let closed = node.scoped(&bot, &["groups:write"]).await;
        let topic = json!({ "channel": open, "topic": "x" });
        assert_eq!(missing_scope(node, &closed, "conversations.setTopic", topic).await, "channels:manage");
        node.ok(&closed, "conversations.rename", json!({ "channel": hidden, "name": "shown" })).await;
    });
}

#[test]
fn a_narrow_scope_is_enough_for_what_it_names() {
    LocalNode::acme(async |node| {
        let (ann, bob, tea) = node.member_and_outsider(["ann", "bob"], "tea").await;
        let topic = json!({ "channel": tea, "topic": "x" });
        let invite = json!({ "channel": tea, "users": bob.id });
        let describes = node.scoped(&ann, &["channels:write.topic"]).await;
        node.ok(&describes, "conversations.setTopic", topic.clone()).await;
        node.ok(&describes, "conversations.setPurpose", json!({ "channel": tea, "purpose": "x" })).await;
        missing_scope(node, &describes, "conversations.invite", invite.clone()).await;
        let invites = node.scoped(&ann, &["channels:write.invites"]).await;
        node.ok(&invites, "conversations.invite", invite).await;
        missing_scope(node, &invites, "conversations.setTopic", topic).await;
    });
}

#[test]
fn chat_write_public_allows_posting_without_membership() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let bot = node.bot("helper").await;
        let tea = node.channel(&ann, "tea").await;
        let hidden = node.private_channel(&ann, "hidden").await;
        let post_args = |channel: &str| json!({ "channel": channel, "text": "x" });
        node.refuses(&bot, "chat.postMessage", post_args(&tea), "not_in_channel").await;
        let loud = node.scoped(&bot, &["chat:write", "chat:write.public"]).await;
        let ts = node.post(&loud, &tea, "news").await;
        let better = json!({ "channel": tea, "ts": ts, "text": "better news" });
        node.ok(&loud, "chat.update", better).await;
        let theirs = node.post(&ann, &tea, "mine").await;
        let theirs = json!({ "channel": tea, "ts": theirs, "text": "yours" });
        node.refuses(&loud, "chat.update", theirs, "cant_update_message").await;
        let members = node.ok(&ann, "conversations.members", json!({ "channel": tea })).await;
        assert_eq!(members["members"], json!([ann.id]), "the bot has not joined the channel");
        node.ok(&loud, "chat.delete", json!({ "channel": tea, "ts": ts })).await;
        node.refuses(&loud, "chat.postMessage", post_args(&hidden), "channel_not_found").await;
        let guest = node.member("acme", "guest", json!({ "guest": true })).await;
        let guest = node.scoped(&guest, &["chat:write", "chat:write.public"]).await;
        node.refuses(&guest, "chat.postMessage", post_args(&tea), "not_in_channel").await;
    });
}

#[test]
fn guests_cannot_administer_and_can_message_only_users_they_can_see() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let guest = node.member("acme", "guest", json!({ "guest": true })).await;
        let group =
            node.ok(&ann, "usergroups.create", json!({ "name": "Friends", "handle": "friends" })).await;
        let args = json!({ "usergroup": group["usergroup"]["id"], "name": "Foes", "users": guest.id });
        for method in ["create", "update", "enable", "disable", "users.update"] {
            let method = format!("usergroups.{method}");
            node.refuses(&guest, &method, args.clone(), "user_is_restricted").await;
        }
        let tea = node.channel(&ann, "tea").await;
        node.invite(&ann, &tea, &guest.id).await;
        let args = json!({ "channel": tea, "name": "theirs", "user": ann.id, "users": bob.id });
        for method in ["archive", "unarchive", "rename", "kick", "invite"] {
            let method = format!("conversations.{method}");
            node.refuses(&guest, &method, args.clone(), "user_is_restricted").await;
        }
        node.ok(&guest, "conversations.open", json!({ "users": ann.id })).await;
        node.direct(&guest, &guest.id).await;
        for users in [json!(bob.id), json!([ann.id, bob.id])] {
            node.refuses(&guest, "conversations.open", json!({ "users": users }), "user_not_visible").await;
        }
        let hello = json!({ "channel": bob.id, "text": "hello" });
        node.refuses(&guest, "chat.postMessage", hello.clone(), "channel_not_found").await;
        node.direct(&bob, &guest.id).await;
        node.ok(&guest, "chat.postMessage", hello).await;
    });
}
