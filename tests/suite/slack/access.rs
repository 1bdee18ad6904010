//! Access rules that need a sequence of steps, or a special conversation. `access_matrix.rs` has all others.

use super::apps::{app, deploy, deploy_manifest};
use crate::prelude::in_process::*;

async fn set_active(node: &LocalNode, user: &SlackUser, is_active: bool) {
    let verb = if is_active { "user.reactivate" } else { "user.deactivate" };
    node.admin(verb, json!({ "workspace": "acme", "user": user.id })).await;
}

/// Sends `hello` and one more frame, and returns the reply to the last frame that got one.
async fn native_reply(node: &LocalNode, user: &SlackUser, frame: Value) -> Value {
    let mut socket = node.native();
    let mut reply = Value::Null;
    for frame in [json!({ "hello": { "token": user.token } }), frame] {
        reply = socket.call(frame).await;
        if reply["refused"].is_object() {
            break;
        }
    }
    reply
}

#[test]
fn a_deactivated_user_cannot_be_added_to_anything_but_stays_in_a_group() {
    LocalNode::acme(async |node| {
        let (ann, bob, tea) = node.member_and_outsider(["ann", "bob"], "tea").await;
        let group = async |name| node.ok(&ann, "usergroups.create", json!({ "name": name })).await;
        let both = format!("{},{}", ann.id, bob.id);
        let members = |group: &Value| json!({ "usergroup": group["usergroup"]["id"], "users": both });
        let old = group("old").await;
        let new = group("new").await;
        node.ok(&ann, "usergroups.users.update", members(&old)).await;
        set_active(node, &bob, false).await;

        let invite = json!({ "channel": tea, "users": bob.id });
        node.refuses(&ann, "conversations.invite", invite, "cant_invite").await;
        node.refuses(&ann, "conversations.open", json!({ "users": bob.id }), "user_disabled").await;
        node.refuses(&ann, "usergroups.users.update", members(&new), "invalid_users").await;
        node.ok(&ann, "usergroups.users.update", members(&old)).await;
        let target = json!({ "workspace": "acme", "channel": tea, "user": "bob" });
        for (verb, reason) in [("channel.join", "user_disabled"), ("token.create", "is deactivated")] {
            let error = actors_admin::run(&node.context, verb, &target).await.unwrap_err();
            assert!(error.to_string().contains(reason), "{error}");
        }
    });
}

#[test]
fn reactivation_restores_the_memberships_but_no_token_or_timer() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let tea = node.channel(&ann, "tea").await;
        let soon = node.context.host.now_us() / 1_000_000 + 3600;
        node.ok(&ann, "reminders.add", json!({ "text": "x", "time": soon })).await;
        node.ok(&ann, "chat.scheduleMessage", json!({ "channel": tea, "text": "x", "post_at": soon })).await;
        set_active(node, &ann, true).await;
        node.post(&ann, &tea, "reactivating an active user revokes nothing").await;

        set_active(node, &ann, false).await;
        set_active(node, &ann, true).await;
        node.refuses(&ann, "auth.test", json!({}), "token_revoked").await;
        let back = node.scoped(&ann, &[]).await;
        node.post(&back, &tea, "I am back").await;
        node.ok(&back, "users.profile.set", json!({ "name": "title", "value": "x" })).await;
        node.refuses(&ann, "auth.test", json!({}), "token_revoked").await;
        assert_eq!(node.ok(&back, "reminders.list", json!({})).await["reminders"], json!([]));
        let scheduled = node.ok(&back, "chat.scheduledMessages.list", json!({})).await;
        assert_eq!(scheduled["scheduled_messages"], json!([]));
        let tokens = node.operate("token.list", json!({})).await;
        let revoked = tokens["tokens"].array().iter().filter(|token| token["revoked"] == true);
        assert_eq!(revoked.count(), 1, "{tokens}");
    });
}

#[test]
fn the_response_url_and_the_webhook_of_a_deactivated_bot_never_post_again() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let (bot, token) = app(node, deploy_manifest()).await;
        let tea = node.channel(&ann, "tea").await;
        let hook = node.webhook(&bot.id, &tea).await;
        let mut socket = node.app(&token).await;
        let asked = deploy(node, &ann, &tea, &mut socket).await;
        let response = asked["response_url"].after("/respond/");
        let message = || json!({ "text": "x" });
        let statuses =
            async || [node.respond(response, message()).await.0, node.post_webhook(&hook, message()).await.0];
        assert_eq!(statuses().await, [200, 200]);
        for is_active in [false, true] {
            set_active(node, &bot, is_active).await;
            assert_eq!(statuses().await, [404, 403]);
        }
    });
}

#[test]
fn a_cached_login_does_not_outlive_its_user() {
    LocalNode::acme(async |node| {
        for (name, is_reactivated) in [("ann", false), ("bob", true)] {
            let user = node.person(name).await;
            // This leaves the login in the resume cache, as a lost connection does.
            actors_access::auth::login_by_token(&node.context, &user.token).await.unwrap();
            set_active(node, &user, false).await;
            set_active(node, &user, is_reactivated).await;
            let reply = native_reply(node, &user, json!({ "ping": {} })).await;
            assert_eq!(reply["refused"]["code"], "token_revoked", "{reply}");
        }
    });
}

#[test]
fn general_cannot_be_left_by_any_means() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let general = json!({ "channel": node.channel(&ann, "general").await });
        node.refuses(&ann, "conversations.leave", general.clone(), "cant_leave_general").await;
        let reply = native_reply(node, &ann, json!({ "leave": general })).await;
        assert_eq!(reply["refused"]["code"], "cant_leave_general", "{reply}");
    });
}

#[test]
fn the_pages_of_another_users_conversations_do_not_reveal_hidden_ones() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        for name in ["a", "b", "c"] {
            node.private_channel(&ann, name).await;
            node.channel(&ann, &format!("open-{name}")).await;
        }
        let mut cursor = json!("");
        let mut sizes = Vec::new();
        while sizes.is_empty() || cursor != "" {
            let types = "public_channel,private_channel";
            let args = json!({ "user": ann.id, "types": types, "limit": 1, "cursor": cursor });
            let page = node.ok(&bob, "users.conversations", args).await;
            sizes.push(page["channels"].array().len());
            cursor = page["response_metadata"]["next_cursor"].clone();
        }
        assert_eq!(sizes, [1, 1, 1]);
    });
}

#[test]
fn a_forced_invitation_skips_and_names_the_invalid_users() {
    LocalNode::acme(async |node| {
        let (ann, bob, tea) = node.member_and_outsider(["ann", "bob"], "tea").await;
        let cat = node.person("cat").await;
        let zoe = node.foreigner("zoe").await;
        set_active(node, &cat, false).await;
        let invalid = [
            (cat.id.as_str(), "cant_invite"),
            (zoe.id.as_str(), "user_not_found"),
            ("nobody", "user_not_found"),
            (ann.id.as_str(), "cant_invite_self"),
        ];
        let errors = json!(invalid.map(|(user, code)| json!({ "user": user, "ok": false, "error": code })));
        let invalid = invalid.map(|(user, _)| user).join(",");
        let all = format!("{invalid},{}", bob.id);
        for (users, force, error, count) in [
            (&all, false, Some("cant_invite"), 1),
            (&invalid, true, Some("cant_invite"), 1),
            (&all, true, None, 2),
            (&all, true, Some("already_in_channel"), 2),
        ] {
            let args = json!({ "channel": tea, "users": users, "force": force });
            let answer = node.answer(&ann, "conversations.invite", args).await;
            assert_eq!((answer["error"].as_str(), &answer["errors"]), (error, &errors));
            let listed = node.ok(&ann, "conversations.members", json!({ "channel": tea })).await;
            assert_eq!(listed["members"].array().len(), count);
        }
    });
}
