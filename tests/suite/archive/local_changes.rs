//! An import keeps what administrators have done before it, and since an earlier one.

use super::fixtures::message;
use crate::prelude::in_process::*;

const OLD: &str = "1500000000.000000";

/// Sends the requests that import one channel. Returns the local channel's id and name.
async fn import(node: &LocalNode, source: &Value, messages: &[Value]) -> Value {
    let args = json!({ "list": "channels", "conversation": source, "first": messages[0]["ts"] });
    let local = node.operate("archive.conversation", args).await;
    for verb in ["archive.messages", "archive.reactions"] {
        node.operate(verb, json!({ "channel": local["id"], "messages": messages })).await;
    }
    let source = source.with(json!({ "is_archived": source["is_archived"] == true }));
    node.operate("archive.settle", json!({ "channel": local["id"], "conversation": source })).await;
    local
}

/// Returns a time that follows all events so far, and is not in the future.
async fn later(node: &LocalNode) -> String {
    let us = node.context.host.now_us() + 2000;
    node.until("the clock advances", async || node.context.host.now_us() > us).await;
    proto::ts::format(us)
}

fn log(user: &SlackUser, channel: &str) -> LogId {
    Context::conversation(&user.ids().0, &channel.parse().unwrap())
}

async fn row(node: &LocalNode, user: &SlackUser, channel: &str) -> proto::v1::ConversationRow {
    node.store.conversation(&user.ids().0, &channel.parse().unwrap()).await.unwrap().unwrap()
}

async fn is_member(node: &LocalNode, channel: &str, user: &SlackUser) -> bool {
    node.store.member(&log(user, channel), &user.ids().1).await.unwrap().is_some()
}

#[test]
fn a_prepared_channel_is_not_replaced() {
    LocalNode::acme_with(LocalNode::unthrottled_config(), async |node| {
        let ann = node.person("ann").await;
        let bot = node.bot("bot").await;
        node.operate("usergroup.create", json!({ "name": "crew", "handle": "crew" })).await;
        for (name, verb, args) in [
            ("unused", "channel.join", json!({ "channel": "unused", "user": "bot" })),
            ("rule", "channel.posting", json!({ "channel": "rule", "mode": "admins" })),
            ("first", "settings.set", json!({ "setting": "default_channels", "value": "first" })),
            ("invited", "invitation.create", json!({ "channel": ["invited"] })),
            ("grouped", "usergroup.add", json!({ "usergroup": "crew", "channel": ["grouped"] })),
            ("hooked", "webhook.create", json!({ "channel": "hooked", "user": bot.id })),
            ("closed", "channel.archive", json!({ "channel": "closed" })),
            ("kicked", "channel.kick", json!({ "channel": "kicked", "user": "ann" })),
            ("before", "channel.rename", json!({ "channel": "before", "name": "after" })),
        ] {
            let own = node.channel(&ann, name).await;
            node.operate(verb, args).await;
            let before = row(node, &ann, &own).await;
            let source = json!({ "id": format!("C0{}", name.to_uppercase()), "name": before.name });
            let local = import(node, &source, &[message(OLD, &ann.id, "old")]).await;
            if name == "unused" {
                assert_eq!(local["name"], name);
            } else {
                assert_eq!(local["name"], format!("{}-imported", before.name));
                assert_eq!(row(node, &ann, &own).await, before);
            }
        }
    });
}

#[test]
fn a_newer_archive_adds_its_news_and_restores_nothing() {
    LocalNode::acme(async |node| {
        let [ann, bob, cat] = node.people(["ann", "bob", "cat"]).await;
        let id = "C0PLANS";
        let source =
            json!({ "id": id, "name": "plans", "members": [ann.id, bob.id], "pins": [{ "id": OLD }] });
        let liked = |ts: &str| {
            message(ts, &ann.id, "hi").with(json!({ "reactions": [{ "name": "bee", "users": [ann.id] }] }))
        };
        import(node, &source, &[liked(OLD)]).await;
        let joined = async || node.context.all_joined(&ann.ids().0, &bob.ids().1).await.unwrap();
        node.until("the membership is listed", async || !joined().await.is_empty()).await;
        for method in ["pins.remove", "reactions.remove"] {
            node.ok(&ann, method, json!({ "channel": id, "timestamp": OLD, "name": "bee" })).await;
        }
        node.operate("channel.kick", json!({ "channel": id, "user": "bob" })).await;
        node.operate("channel.posting", json!({ "channel": id, "mode": "admins" })).await;
        node.operate("channel.archive", json!({ "channel": id })).await;

        let new = later(node).await;
        let source = source.with(json!({ "members": [ann.id, bob.id, cat.id] }));
        for _ in 0..2 {
            import(node, &source, &[liked(OLD), liked(&new)]).await;
            let row = row(node, &ann, id).await;
            assert!(row.archived && row.posting.is_some(), "{row:?}");
            assert_eq!([is_member(node, id, &bob).await, is_member(node, id, &cat).await], [false, true]);
            assert_eq!(node.ok(&ann, "pins.list", json!({ "channel": id })).await["items"], json!([]));
            for (ts, has_reaction) in [(OLD, false), (new.as_str(), true)] {
                let got = node.ok(&ann, "reactions.get", json!({ "channel": id, "timestamp": ts })).await;
                assert_eq!(got["message"]["reactions"].is_array(), has_reaction, "{got}");
            }
        }
    });
}

#[test]
fn a_private_channel_gains_no_reader_and_a_default_channel_stays_open() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let own = node.private_channel(&ann, "board").await;
        node.post(&ann, &own, "secret").await;
        let source =
            json!({ "id": "G0BOARD", "name": "board", "is_private": true, "members": [ann.id, bob.id] });
        assert_eq!(import(node, &source, &[message(&later(node).await, &bob.id, "hi")]).await["id"], own);
        assert!(!is_member(node, &own, &bob).await);

        let source = json!({ "id": "C0NEWS", "name": "news" });
        let messages = [message(OLD, &ann.id, "hi")];
        import(node, &source, &messages).await;
        for (value, archived) in [("news", false), ("none", true)] {
            node.operate("settings.set", json!({ "setting": "default_channels", "value": value })).await;
            import(node, &source.with(json!({ "is_archived": true })), &messages).await;
            assert_eq!(row(node, &ann, "C0NEWS").await.archived, archived);
        }
    });
}

#[test]
fn people_keep_their_erasure_role_and_deactivation() {
    LocalNode::acme(async |node| {
        let [ann, bob, cat] = node.people(["ann", "bob", "cat"]).await;
        let users = json!({ "users": [
            { "id": "U0ANN", "name": "ann" }, { "id": "U0BOB", "name": "bob" },
            { "id": "U0DAN", "name": "dan", "is_admin": true }, { "id": "U0EVE", "name": "eve" },
        ] });
        let ids = node.operate("archive.users", users.clone()).await["ids"].take();
        node.operate("user.erase", json!({ "user": "ann", "confirm": "ann", "messages": true })).await;
        node.operate("user.erase", json!({ "user": "bob", "confirm": "bob", "files": true })).await;
        node.operate("user.role", json!({ "user": "dan", "role": "member" })).await;
        node.operate("user.deactivate", json!({ "user": "eve" })).await;
        let is_done =
            async || !node.operate("deletion.list", json!({})).await.to_string().contains("running");
        node.until("the erasures end", is_done).await;
        let before = node.context.all_users(&ann.ids().0).await.unwrap();
        assert_eq!(node.operate("archive.users", users).await["ids"], ids);
        assert_eq!(node.context.all_users(&ann.ids().0).await.unwrap(), before);

        let topic = json!({ "value": "zqerased", "creator": ann.id, "last_set": 1_500_000_000 });
        let source =
            json!({ "id": "C0NEW", "name": "new", "members": [ann.id, bob.id, cat.id], "topic": topic });
        let reply = json!({ "thread_ts": OLD, "files": [{ "id": "F0OLD", "name": "zqerased" }] });
        let messages = [
            message(OLD, &ann.id, "zqerased").with(json!({ "reply_count": 1 })),
            message("1500000001.000000", &ann.id, "zqerased"),
            message("1500000002.000000", &bob.id, "kept").with(reply),
        ];
        import(node, &source, &messages).await;
        assert_eq!(row(node, &ann, "C0NEW").await.members, 1);
        assert!(!format!("{:?}", node.events(&log(&ann, "C0NEW")).await).contains("zqerased"));
        let thread =
            node.answer(&cat, "conversations.replies", json!({ "channel": "C0NEW", "ts": OLD })).await;
        assert_eq!(thread["messages"][1]["text"], "kept");
    });
}

#[test]
fn private_history_stays_apart_from_a_namesake_with_an_unlisted_member() {
    LocalNode::acme(async |node| {
        let [ann, cy] = node.people(["ann", "cy"]).await;
        for (id, name) in [("G0OLDER", "older"), ("G0NEWER", "newer")] {
            node.private_channel(&cy, name).await;
            let ts = if name == "older" { OLD.to_owned() } else { later(node).await };
            let source = json!({ "id": id, "name": name, "is_private": true, "members": [ann.id] });
            let local = import(node, &source, &[message(&ts, &ann.id, "secret")]).await;
            assert_eq!(local["name"], format!("{name}-imported"));
            assert_eq!([is_member(node, id, &ann).await, is_member(node, id, &cy).await], [true, false]);
        }
    });
}

#[test]
fn a_channel_with_a_scheduled_message_is_not_replaced() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let own = node.channel(&ann, "news").await;
        let at = node.context.host.now_us() / 1_000_000 + 3600;
        node.ok(&ann, "chat.scheduleMessage", json!({ "channel": own, "text": "hi", "post_at": at })).await;
        let source = json!({ "id": "C0NEWS", "name": "news" });
        assert_eq!(import(node, &source, &[message(OLD, &ann.id, "old")]).await["name"], "news-imported");
    });
}
