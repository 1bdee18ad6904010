//! Access rules that need a sequence of steps, or a special conversation. `access_matrix.rs` has all others.

use super::apps::{app, manifest_named, next_envelope};
use super::fixture::{SlackFixture, SlackUser};
use serde_json::{Value, json};

async fn set_active(fixture: &SlackFixture, user: &SlackUser, is_active: bool) {
    let verb = if is_active { "user.reactivate" } else { "user.deactivate" };
    fixture.admin(verb, json!({ "workspace": "acme", "user": user.id })).await;
}

/// Sends `hello` and one more frame, and returns the reply to the last frame that got one.
async fn native_reply(fixture: &SlackFixture, user: &SlackUser, frame: Value) -> Value {
    let (mut socket, mut reply) = (fixture.native(), Value::Null);
    for frame in [json!({ "hello": { "token": user.token } }), frame] {
        let id = socket.request(frame).await.to_string();
        while reply["re"] != *id {
            reply = socket.next_unchecked().await.unwrap();
        }
        if reply["refused"].is_object() {
            break;
        }
    }
    reply
}

#[test]
fn a_deactivated_user_cannot_be_added_to_anything_but_stays_in_a_group() {
    SlackFixture::run(async |fixture| {
        let (ann, bob) = (fixture.person("ann").await, fixture.person("bob").await);
        let tea = fixture.channel(&ann, "tea").await;
        let group = async |name| fixture.ok(&ann, "usergroups.create", json!({ "name": name })).await;
        let both = format!("{},{}", ann.id, bob.id);
        let members = |group: &Value| json!({ "usergroup": group["usergroup"]["id"], "users": both });
        let (old, new) = (group("old").await, group("new").await);
        fixture.ok(&ann, "usergroups.users.update", members(&old)).await;
        set_active(fixture, &bob, false).await;

        let invite = json!({ "channel": tea, "users": bob.id });
        assert_eq!(fixture.error(&ann, "conversations.invite", invite).await, "cant_invite");
        assert_eq!(
            fixture.error(&ann, "conversations.open", json!({ "users": bob.id })).await,
            "user_disabled"
        );
        assert_eq!(fixture.error(&ann, "usergroups.users.update", members(&new)).await, "invalid_users");
        fixture.ok(&ann, "usergroups.users.update", members(&old)).await;
        let target = json!({ "workspace": "acme", "channel": tea, "user": "bob" });
        for (verb, reason) in [("channel.join", "user_disabled"), ("token.create", "is deactivated")] {
            let error = actors_admin::run(&fixture.context, verb, &target).await.unwrap_err();
            assert!(error.to_string().contains(reason), "{error}");
        }
    });
}

#[test]
fn reactivation_restores_the_memberships_but_no_token_or_timer() {
    SlackFixture::run(async |fixture| {
        let ann = fixture.person("ann").await;
        let (tea, soon) =
            (fixture.channel(&ann, "tea").await, fixture.context.host.now_us() / 1_000_000 + 3600);
        fixture.ok(&ann, "reminders.add", json!({ "text": "x", "time": soon })).await;
        fixture
            .ok(&ann, "chat.scheduleMessage", json!({ "channel": tea, "text": "x", "post_at": soon }))
            .await;
        set_active(fixture, &ann, true).await;
        fixture.post(&ann, &tea, "reactivating an active user revokes nothing").await;

        set_active(fixture, &ann, false).await;
        set_active(fixture, &ann, true).await;
        assert_eq!(fixture.error(&ann, "auth.test", json!({})).await, "token_revoked");
        let back = fixture.scoped(&ann, &[]).await;
        fixture.post(&back, &tea, "I am back").await;
        fixture.ok(&back, "users.profile.set", json!({ "name": "title", "value": "x" })).await;
        assert_eq!(fixture.error(&ann, "auth.test", json!({})).await, "token_revoked");
        assert_eq!(fixture.ok(&back, "reminders.list", json!({})).await["reminders"], json!([]));
        let scheduled = fixture.ok(&back, "chat.scheduledMessages.list", json!({})).await;
        assert_eq!(scheduled["scheduled_messages"], json!([]));
        let tokens = fixture.admin("token.list", json!({ "workspace": "acme" })).await;
        let revoked = tokens["tokens"].as_array().unwrap().iter().filter(|token| token["revoked"] == true);
        assert_eq!(revoked.count(), 1, "{tokens}");
    });
}

#[test]
fn the_response_url_and_the_webhook_of_a_deactivated_bot_never_post_again() {
    SlackFixture::run(async |fixture| {
        let (ann, mut manifest) = (fixture.person("ann").await, manifest_named("deployer"));
        manifest["features"] = json!({ "slash_commands": [{ "command": "/deploy" }] });
        let ((bot, token), tea) = (app(fixture, manifest).await, fixture.channel(&ann, "tea").await);
        let hook = json!({ "workspace": "acme", "user": bot.id, "channel": tea });
        let (hook, mut socket) = (fixture.admin("webhook.create", hook).await, fixture.app(&token).await);
        fixture.ok(&ann, "chat.command", json!({ "channel": tea, "command": "/deploy" })).await;
        let asked = next_envelope(&mut socket, |payload| payload["command"] == "/deploy").await;
        let path = |url: &Value, route| url.as_str().unwrap().split_once(route).unwrap().1.to_owned();
        let response = path(&asked["payload"]["response_url"], "/respond/");
        let (hook, context) = (path(&hook["url"], "/services/"), &fixture.context);
        let statuses = async || {
            let message = || [("text".to_owned(), json!("x"))].into();
            let answered = Box::pin(actors_apps::response::call(context, &response, message())).await;
            [answered.status, Box::pin(actors_api::webhook::call(context, &hook, message())).await.status]
        };
        assert_eq!(statuses().await, [200, 200]);
        for is_active in [false, true] {
            set_active(fixture, &bot, is_active).await;
            assert_eq!(statuses().await, [404, 403]);
        }
    });
}

#[test]
fn a_cached_login_does_not_outlive_its_user() {
    SlackFixture::run(async |fixture| {
        for (name, is_reactivated) in [("ann", false), ("bob", true)] {
            let user = fixture.person(name).await;
            // This leaves the login in the resume cache, as a lost connection does.
            actors_access::auth::login_by_token(&fixture.context, &user.token).await.unwrap();
            set_active(fixture, &user, false).await;
            set_active(fixture, &user, is_reactivated).await;
            let reply = native_reply(fixture, &user, json!({ "ping": {} })).await;
            assert_eq!(reply["refused"]["code"], "token_revoked", "{reply}");
        }
    });
}

#[test]
fn general_cannot_be_left_by_any_means() {
    SlackFixture::run(async |fixture| {
        let ann = fixture.person("ann").await;
        let general = json!({ "channel": fixture.channel(&ann, "general").await });
        assert_eq!(fixture.error(&ann, "conversations.leave", general.clone()).await, "cant_leave_general");
        let reply = native_reply(fixture, &ann, json!({ "leave": general })).await;
        assert_eq!(reply["refused"]["code"], "cant_leave_general", "{reply}");
    });
}

#[test]
fn the_pages_of_another_users_conversations_do_not_reveal_hidden_ones() {
    SlackFixture::run(async |fixture| {
        let (ann, bob) = (fixture.person("ann").await, fixture.person("bob").await);
        for name in ["a", "b", "c"] {
            fixture.ok(&ann, "conversations.create", json!({ "name": name, "is_private": true })).await;
            fixture.channel(&ann, &format!("open-{name}")).await;
        }
        let (mut cursor, mut sizes) = (json!(""), Vec::new());
        while sizes.is_empty() || cursor != "" {
            let types = "public_channel,private_channel";
            let args = json!({ "user": ann.id, "types": types, "limit": 1, "cursor": cursor });
            let page = fixture.ok(&bob, "users.conversations", args).await;
            sizes.push(page["channels"].as_array().unwrap().len());
            cursor = page["response_metadata"]["next_cursor"].clone();
        }
        assert_eq!(sizes, [1, 1, 1]);
    });
}
