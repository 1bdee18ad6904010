//! `assistant.threads.*`: a thread's title, prompts and status.

use crate::prelude::in_process::*;

#[test]
fn members_see_the_state_and_a_reply_ends_the_status() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let bot = node.bot("helper").await;
        let asked = node.ok(&ann, "chat.postMessage", json!({ "channel": bot.id, "text": "hi" })).await;
        let channel = &asked["channel"];
        let ts = &asked["ts"];
        let mut rtm = node.rtm(&ann).await;
        let prompts = json!([{ "title": "Brew", "message": "How long?" }]);
        let mut args = json!({
            "channel_id": channel, "thread_ts": ts, "title": "Tea", "status": "is thinking", "prompts": prompts,
        });
        for (method, frame, field) in [
            ("setTitle", "title", "title"),
            ("setSuggestedPrompts", "prompts", "prompts"),
            ("setStatus", "status", "status"),
        ] {
            node.ok(&bot, &format!("assistant.threads.{method}"), args.clone()).await;
            let frame = rtm.until(&format!("ai_assistant_{frame}")).await;
            assert_fields(&frame, json!({ field: args[field], "thread_ts": ts, "bot_user_id": bot.id }));
        }
        let state = async || {
            let thread =
                node.ok(&ann, "conversations.replies", json!({ "channel": channel, "ts": ts })).await;
            thread["messages"][0]["assistant_app_thread"].clone()
        };
        let shown = state().await;
        assert_eq!((&shown["status"], &shown["suggested_prompts"]["prompts"]), (&args["status"], &prompts));
        node.ok(&bot, "chat.postMessage", json!({ "channel": channel, "thread_ts": ts, "text": "so" })).await;
        let shown = state().await;
        assert_eq!((shown.get("status"), &shown["title"]), (None, &args["title"]));
        for (status, expected) in [("is brewing", Some(json!("is brewing"))), ("", None)] {
            args["status"] = status.into();
            node.ok(&bot, "assistant.threads.setStatus", args.clone()).await;
            assert_eq!(state().await.get("status"), expected.as_ref());
        }
    });
}

#[test]
fn only_a_bot_in_the_conversation_sets_the_state_of_an_existing_thread() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let bot = node.bot("helper").await;
        let other = node.bot("other").await;
        let asked = node.ok(&ann, "chat.postMessage", json!({ "channel": bot.id, "text": "hi" })).await;
        let ts = asked["ts"].str();
        for method in ["setTitle", "setSuggestedPrompts", "setStatus"] {
            for (caller, ts, error) in [
                (&ann, ts, "not_allowed_token_type"),
                (&other, ts, "channel_not_found"),
                (&bot, "1.5", "invalid_thread_ts"),
            ] {
                let args =
                    json!({ "channel_id": asked["channel"], "thread_ts": ts, "title": "x", "prompts": [] });
                node.refuses(caller, &format!("assistant.threads.{method}"), args, error).await;
            }
        }
    });
}

#[test]
fn deletion_expiry_and_erasure_remove_every_version_of_the_state() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let bot = node.bot("helper").await;
        let asked = node.ok(&ann, "chat.postMessage", json!({ "channel": bot.id, "text": "hi" })).await;
        let channel = asked["channel"].str();
        let log = Context::conversation(&ann.ids().0, &channel.parse().unwrap());
        let set = async |ts: &str, text: &str| {
            let args = json!({ "channel_id": channel, "thread_ts": ts, "title": text, "status": text });
            for method in ["assistant.threads.setTitle", "assistant.threads.setStatus"] {
                node.ok(&bot, method, args.clone()).await;
            }
        };
        let words = ["assam", "sencha", "oolong", "matcha"];
        let mut threads = Vec::new();
        let people = [(&ann, &bot), (&ann, &bot), (&bot, &ann), (&bot, &bot)];
        for (word, (author, replier)) in words.into_iter().zip(people) {
            let ts = node.post(author, channel, "hi").await;
            let reply = json!({ "channel": channel, "thread_ts": ts, "text": "so" });
            let reply = node.ok(replier, "chat.postMessage", reply).await;
            set(&ts, word).await;
            set(&ts, &format!("more {word}")).await;
            threads.push((ts, reply));
        }
        let left = async || {
            let items = node.store.items(&log, proto::v1::ItemKind::Preference, None, 99).await.unwrap().rows;
            let events = node.store.log(&log, 0, 1000).await.unwrap().events;
            let stored = format!("{items:?} {events:?}");
            words.map(|word| stored.matches(word).count())
        };

        let (ts, reply) = &threads[0];
        node.ok(&ann, "chat.delete", json!({ "channel": channel, "ts": ts })).await;
        set(reply["ts"].str(), "late assam").await;
        set(ts, "later assam").await;
        assert_eq!(left().await, [0, 6, 6, 6], "the other threads keep two items and four events");

        node.operate("user.erase", json!({ "user": "ann", "confirm": "ann", "messages": true })).await;
        node.until("ann's threads lose their state", async || left().await == [0, 0, 0, 6]).await;

        // A retention pass sends this command.
        let target_us = proto::ts::parse(&threads[3].0).unwrap();
        node.system(log.clone(), Operation::Delete { target_us }).await.unwrap();
        assert_eq!(left().await, [0; 4]);
    });
}
