//! Calls: who starts, sees, joins and ends them, and how their messages follow.

use super::Team;
use crate::prelude::in_process::*;

const PATTERN: &str = "https://meet.example/{room}";

impl Team<'_> {
    async fn newest(&self) -> Value {
        let args = json!({ "channel": self.tea, "limit": 1 });
        self.node.answer(&self.owner, "conversations.history", args).await["messages"][0].take()
    }

    async fn shown_call(&self) -> Value {
        self.newest().await["blocks"][0]["call"]["v1"].take()
    }

    async fn start_call(&self, user: &SlackUser) -> Value {
        self.node.ok(user, "calls.start", json!({ "channel": self.tea })).await
    }
}

#[test]
fn a_call_gets_a_new_room_and_its_message_follows_it() {
    Team::test(async |team| {
        let node = team.node;
        let here = json!({ "channel": team.tea });
        assert_eq!(team.method(&team.guest, "calls.start", here.clone()).await, "calls_not_configured");
        for value in ["https://meet.example/", "javascript:{room}", "https://meet.example/{room}><!here"] {
            let change = json!({ "setting": "call_url", "value": value });
            assert_eq!(team.command(&team.admin, "settings.set", change).await, "invalid_arguments");
        }
        team.set("call_url", PATTERN).await;
        team.set("edit_window", "never").await;
        let earlier = team.start_call(&team.guest).await;
        let started = team.start_call(&team.guest).await;
        let id = &started["call"]["id"];
        let url = started["call"]["join_url"].str();
        assert_eq!(url.strip_prefix("https://meet.example/").map(str::len), Some(32));
        assert_ne!(earlier["call"]["join_url"], url);

        let of = |user: &SlackUser| json!({ "id": id, "users": [{ "slack_id": user.id }] });
        let others = [&team.owner, &team.admin, &team.member];
        join_all(others.map(|user| Box::pin(node.ok(user, "calls.participants.add", of(user))))).await;
        assert_eq!(team.shown_call().await["active_participants"].array().len(), 4);
        for method in ["calls.participants.remove", "calls.update", "calls.end"] {
            assert_eq!(team.method(&team.member, method, of(&team.admin)).await, "not_allowed");
        }
        node.ok(&team.guest, "calls.end", json!({ "id": id, "duration": 60 })).await;
        let message = team.newest().await;
        let call = team.shown_call().await;
        assert_fields(&message, json!({ "text": format!("Started a call: <{url}>"), "edited": null }));
        assert_eq!(json!([call["has_ended"], call["active_participants"]]), json!([true, []]));
        assert_eq!(call["date_end"], call["date_start"].as_u64().unwrap() + 60);
        node.refuses(&team.member, "calls.participants.add", of(&team.member), "inactive_call").await;

        node.ok(&team.guest, "chat.delete", json!({ "channel": team.tea, "ts": started["ts"] })).await;
        assert_eq!(team.method(&team.member, "calls.info", json!({ "id": id })).await, "not_found");
        team.set("call_url", "off").await;
        assert_eq!(team.method(&team.guest, "calls.start", here).await, "calls_not_configured");
    });
}

#[test]
fn only_its_owner_shows_a_call_and_a_retried_post_stays_one() {
    Team::test(async |team| {
        let node = team.node;
        let users = json!([{ "external_id": "7", "display_name": "Kim" }]);
        let add = |url: &str| json!({ "external_unique_id": "x", "join_url": url, "users": users });
        assert_eq!(team.method(&team.bot, "calls.add", add("javascript:1")).await, "invalid_arguments");
        let id = node.ok(&team.bot, "calls.add", add("https://meet.example/x")).await["call"]["id"].take();
        let post = json!({ "channel": team.tea, "client_msg_id": "k", "blocks": [{ "type": "call", "call_id": id }] });
        assert_eq!(team.method(&team.member, "chat.postMessage", post.clone()).await, "ok");
        assert_eq!(team.shown_call().await, Value::Null);
        assert_eq!(team.method(&team.member, "calls.info", json!({ "id": id })).await, "not_found");

        assert_eq!(team.method(&team.bot, "chat.postMessage", post.clone()).await, "ok");
        let ts = team.newest().await["ts"].take();
        assert_eq!(team.shown_call().await["active_participants"], users);
        node.ok(&team.bot, "calls.update", json!({ "id": id, "title": "Tasting" })).await;
        let leave = json!({ "id": id, "users": [{ "external_id": "7" }] });
        node.ok(&team.bot, "calls.participants.remove", leave).await;
        assert_eq!(team.method(&team.bot, "chat.postMessage", post).await, "ok");
        let call = team.shown_call().await;
        assert_eq!(json!([call["name"], call["active_participants"]]), json!(["Tasting", []]));
        assert_eq!(json!([team.newest().await["ts"], call["all_participants"]]), json!([ts, users]));
    });
}

#[test]
fn erasing_a_person_ends_and_erases_their_calls() {
    Team::test(async |team| {
        team.set("call_url", PATTERN).await;
        let context = &team.node.context;
        let id = team.start_call(&team.member).await["call"]["id"].take();
        let log = team.member.log();
        let has_room =
            async || format!("{:?}", context.store.log(&log, 0, 100).await).contains("meet.example");
        assert!(has_room().await);
        team.node.operate("user.erase", json!({ "user": "member", "confirm": "member" })).await;
        eventually("the erasure", async || Ok(!has_room().await)).await.unwrap();
        let page =
            team.node.answer(&team.owner, "conversations.history", json!({ "channel": team.tea })).await;
        let shown = page["messages"].array().iter().find_map(|message| message.pointer("/blocks/0/call/v1"));
        assert_fields(shown.unwrap(), json!({ "has_ended": true, "active_participants": [] }));
        assert_eq!(team.method(&team.owner, "calls.info", json!({ "id": id })).await, "not_found");
    });
}

#[test]
fn people_leave_and_end_a_call_after_leaving_its_public_channel() {
    Team::test(async |team| {
        team.set("call_url", PATTERN).await;
        let node = team.node;
        let id = team.start_call(&team.member).await["call"]["id"].take();
        let admin = json!({ "id": id, "users": [{ "slack_id": team.admin.id }] });
        node.ok(&team.admin, "calls.participants.add", admin.clone()).await;
        for user in [&team.member, &team.admin] {
            node.ok(user, "conversations.leave", json!({ "channel": team.tea })).await;
        }
        let left = node.ok(&team.admin, "calls.participants.remove", admin.clone()).await;
        assert_eq!(left["call"]["users"], json!([{ "slack_id": team.member.id }]));
        assert_eq!(team.method(&team.admin, "calls.participants.add", admin).await, "not_found");
        assert!(node.ok(&team.member, "calls.end", json!({ "id": id })).await["call"]["date_end"].is_u64());
    });
}

#[test]
fn a_call_goes_with_the_last_channel_that_shows_it() {
    Team::test(async |team| {
        let node = team.node;
        let bot = &team.bot;
        let add = json!({ "external_unique_id": "x", "join_url": "https://meet.example/merger", "title": "merger" });
        let id = node.ok(bot, "calls.add", add).await["call"]["id"].take();
        for channel in [&team.tea, &node.channel(bot, "plans").await] {
            let post = json!({ "channel": channel, "blocks": [{ "type": "call", "call_id": id }] });
            assert_eq!(team.method(bot, "chat.postMessage", post).await, "ok");
        }
        for (name, code) in [("tea", "ok"), ("plans", "not_found")] {
            team.delete_channel(name).await;
            assert_eq!(team.method(bot, "calls.info", json!({ "id": id })).await, code);
            assert_eq!(format!("{:?}", node.events(&bot.log()).await).contains("merger"), code == "ok");
        }
    });
}
