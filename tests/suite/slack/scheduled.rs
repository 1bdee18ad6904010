//! Timers: scheduled messages, reminders and the end of a snooze. The tests wait for each as an RTM frame.

use crate::prelude::in_process::*;
use actors_model::item_table::PutCondition;
use proto::v1::ItemKind;

/// Returns the timestamp `ms` milliseconds from now, by the node's clock.
fn ts_after(node: &LocalNode, ms: u64) -> String {
    proto::ts::format(node.context.host.now_us() + ms * 1000)
}

async fn schedule(node: &LocalNode, person: &SlackUser, channel: &str, text: &str, ms: u64) -> Value {
    let args = json!({ "channel": channel, "text": text, "post_at": ts_after(node, ms) });
    node.ok(person, "chat.scheduleMessage", args).await
}

async fn list_scheduled(node: &LocalNode, person: &SlackUser, args: Value) -> (Vec<String>, String) {
    let page = node.ok(person, "chat.scheduledMessages.list", args).await;
    let texts = page["scheduled_messages"].array().iter();
    let texts = texts.map(|message| message["text"].str().to_owned()).collect();
    (texts, page["response_metadata"]["next_cursor"].str().to_owned())
}

#[test]
fn scheduled_message_is_visible_only_to_its_author_until_posted() {
    LocalNode::acme(async |node| {
        let bot = node.bot("helper").await;
        let bob = node.person("bob").await;
        let channel = node.channel(&bot, "tea").await;
        node.ok(&bob, "conversations.join", json!({ "channel": channel })).await;
        let mut rtm = node.rtm(&bob).await;
        let made = schedule(node, &bot, &channel, "soup", 800).await;
        assert!(made["scheduled_message_id"].str().starts_with('Q'), "{made}");
        assert_eq!(list_scheduled(node, &bot, json!({})).await.0, ["soup"]);
        assert_eq!(list_scheduled(node, &bob, json!({})).await.0, Vec::<String>::new());
        let frame = rtm.until("message").await;
        assert_fields(&frame, json!({ "text": "soup", "user": bot.id }));
        let identity = node.ok(&bot, "auth.test", json!({})).await;
        assert_eq!(frame["bot_id"], identity["bot_id"]);
        let at = proto::ts::parse(frame["ts"].str()).unwrap() / 1_000_000;
        assert!(at >= made["post_at"].as_u64().unwrap(), "not before its time");
        assert_eq!(list_scheduled(node, &bot, json!({})).await.0, Vec::<String>::new());
        let gone = json!({ "channel": channel, "scheduled_message_id": made["scheduled_message_id"] });
        node.refuses(&bot, "chat.deleteScheduledMessage", gone, "invalid_scheduled_message_id").await;
    });
}

#[test]
fn deleted_scheduled_message_is_never_posted() {
    LocalNode::acme(async |node| {
        let (ann, channel) = node.person_in("ann", "tea").await;
        let mut rtm = node.rtm(&ann).await;
        let regretted = schedule(node, &ann, &channel, "regretted", 2000).await;
        schedule(node, &ann, &channel, "meant", 2200).await;
        let id = &regretted["scheduled_message_id"];
        let wrong_channel = json!({ "channel": "C0000000001", "scheduled_message_id": id });
        let refused = node.error(&ann, "chat.deleteScheduledMessage", wrong_channel).await;
        assert_eq!(refused, "invalid_scheduled_message_id");
        let back = json!({ "channel": channel, "scheduled_message_id": id });
        node.ok(&ann, "chat.deleteScheduledMessage", back).await;
        assert_eq!(rtm.until("message").await["text"], "meant");
        assert_eq!(node.history(&ann, &channel).await.array().len(), 1);
    });
}

#[test]
fn author_is_notified_if_a_scheduled_message_cannot_be_posted() {
    LocalNode::acme(async |node| {
        let (ann, channel) = node.person_in("ann", "tea").await;
        let mut rtm = node.rtm(&ann).await;
        schedule(node, &ann, &channel, "too late", 1500).await;
        node.ok(&ann, "conversations.archive", json!({ "channel": channel })).await;
        let frame = rtm.find(|frame| frame["type"] == "message" && frame["user"] == "USLACKBOT").await;
        let text = format!("Your message for <#{channel}> was not posted (is_archived): too late");
        assert_eq!(frame["text"], text);
        let history = node.history(&ann, frame["channel"].str()).await;
        assert_eq!(history[0]["text"], text, "the notice is also in the history");
    });
}

#[test]
fn a_message_that_falls_due_during_the_deletion_of_its_channel_is_not_quoted() {
    LocalNode::paused(MemoryStore::new(), async |node| {
        node.admin("workspace.create", json!({ "name": "acme" })).await;
        let (ann, channel) = node.person_in("ann", "tea").await;
        schedule(node, &ann, &channel, "secret", 60_000).await;
        let log = Context::user(&ann.ids().0, &ann.ids().1);
        let scheduled = async || node.context.all_items(&log, ItemKind::Scheduled).await.unwrap();
        let (id, row) = scheduled().await.remove(0);

        // The message is put back, as if the deletion had not reached it yet.
        node.operate("channel.delete", json!({ "channel": "tea", "confirm": "tea" })).await;
        node.until("the deletion removes the message", async || scheduled().await.is_empty()).await;
        node.context.host.sleep(Duration::from_secs(10)).await;
        node.context.put_item(&log, &id, row.what.unwrap(), PutCondition::Absent).await.unwrap();
        node.context.host.sleep(Duration::from_secs(90)).await;

        assert_eq!(scheduled().await, []);
        let own = node.ok(&ann, "conversations.open", json!({ "users": ann.id })).await;
        assert_eq!(node.history(&ann, own["channel"]["id"].str()).await, json!([]));
    });
}

#[test]
fn author_is_notified_if_a_channel_reminder_cannot_be_posted() {
    LocalNode::paused(MemoryStore::new(), async |node| {
        node.admin("workspace.create", json!({ "name": "acme" })).await;
        let (ann, channel) = node.person_in("ann", "tea").await;
        node.ok(&ann, "reminders.add", json!({ "channel": channel, "text": "drink", "time": 30 })).await;
        node.ok(&ann, "conversations.archive", json!({ "channel": channel })).await;
        node.context.host.sleep(Duration::from_secs(90)).await;
        let own = node.ok(&ann, "conversations.open", json!({ "users": ann.id })).await;
        let text = format!("Your message for <#{channel}> was not posted (is_archived): Reminder: drink");
        assert_eq!(node.history(&ann, own["channel"]["id"].str()).await[0]["text"], text);
    });
}

#[test]
fn rejects_invalid_times_and_channels() {
    LocalNode::acme(async |node| {
        let (ann, bob, channel) = node.member_and_outsider(["ann", "bob"], "tea").await;
        let at =
            |channel: &str, post_at: &str| json!({ "channel": channel, "text": "x", "post_at": post_at });
        let day_ms = 24 * 3600 * 1000;
        let cases = [
            (&ann, at(&channel, "1"), "time_in_past"),
            (&ann, at(&channel, &ts_after(node, 121 * day_ms)), "time_too_far"),
            (&ann, at(&channel, "soon"), "invalid_time"),
            (&ann, at("C0000000001", &ts_after(node, day_ms)), "channel_not_found"),
            (&bob, at(&channel, &ts_after(node, day_ms)), "not_in_channel"),
            (&ann, json!({ "channel": channel, "post_at": ts_after(node, day_ms) }), "no_text"),
        ];
        for (person, args, error) in cases {
            node.refuses(person, "chat.scheduleMessage", args.clone(), error).await;
        }
    });
}

#[test]
fn scheduled_messages_are_filtered_paginated_and_limited() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let tea = node.channel(&ann, "tea").await;
        let soup = node.channel(&ann, "soup").await;
        let hour_ms = 3600 * 1000;
        for (channel, text, hours) in [(&tea, "three", 3), (&soup, "two", 2), (&tea, "one", 1)] {
            schedule(node, &ann, channel, text, hours * hour_ms).await;
        }
        let (texts, cursor) = list_scheduled(node, &ann, json!({ "limit": 2 })).await;
        assert_eq!(texts, ["one", "two"]);
        let rest = list_scheduled(node, &ann, json!({ "limit": 2, "cursor": cursor })).await;
        assert_eq!(rest, (vec!["three".to_owned()], String::new()));
        assert_eq!(list_scheduled(node, &ann, json!({ "channel": soup })).await.0, ["two"]);
        let oldest = ts_after(node, hour_ms + 1000);
        let latest = ts_after(node, 3 * hour_ms - 1000);
        let between = json!({ "oldest": oldest, "latest": latest });
        assert_eq!(list_scheduled(node, &ann, between).await.0, ["two"]);
        for _ in 0..29 {
            schedule(node, &ann, &tea, "more", hour_ms).await;
        }
        let one_more = json!({ "channel": tea, "text": "x", "post_at": ts_after(node, hour_ms) });
        node.refuses(&ann, "chat.scheduleMessage", one_more, "restricted_too_many").await;
    });
}

#[test]
fn a_reminder_is_in_the_language_of_its_author() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        node.ok(&ann, "users.prefs.set", json!({ "name": "locale", "value": "de-DE" })).await;
        let mut rtm = node.rtm(&ann).await;
        node.ok(&ann, "reminders.add", json!({ "text": "Tee {text}", "time": 1 })).await;
        assert_eq!(rtm.until("message").await["text"], "Erinnerung: Tee {text}");
    });
}

#[test]
fn reminder_is_posted_to_the_users_own_direct_conversation() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let mut rtm = node.rtm(&ann).await;
        let made = node.ok(&ann, "reminders.add", json!({ "text": "drink tea", "time": 1 })).await;
        let id = made["reminder"]["id"].clone();
        assert!(id.str().starts_with("Rm"), "{made}");
        let frame = rtm.until("message").await;
        assert_fields(&frame, json!({ "text": "Reminder: drink tea", "user": "USLACKBOT" }));
        let info = node.ok(&ann, "reminders.info", json!({ "reminder": id })).await;
        assert_fields(&info["reminder"], json!({ "complete_ts": 0, "time": made["reminder"]["time"] }));
        node.ok(&ann, "reminders.complete", json!({ "reminder": id })).await;
        let all = node.ok(&ann, "reminders.list", json!({})).await;
        assert!(all["reminders"][0]["complete_ts"].as_u64().unwrap() > 0, "{all}");
        node.ok(&ann, "reminders.delete", json!({ "reminder": id })).await;
        node.refuses(&ann, "reminders.info", json!({ "reminder": id }), "not_found").await;

        let weekly =
            node.ok(&ann, "reminders.add", json!({ "text": "rest", "time": "every Thursday" })).await;
        assert_eq!(weekly["reminder"]["recurring"], true);
        let done =
            node.error(&ann, "reminders.complete", json!({ "reminder": weekly["reminder"]["id"] })).await;
        assert_eq!(done, "cannot_complete_recurring");
        let add = |time: &str| json!({ "text": "x", "time": time });
        node.refuses(&ann, "reminders.add", add("when the cows come home"), "cannot_parse").await;
        let bob = node.person("bob").await;
        let bot = node.bot("helper").await;
        let others = json!({ "text": "x", "time": 5, "user": bob.id });
        node.refuses(&ann, "reminders.add", others, "cannot_add_others").await;
        node.refuses(&bot, "reminders.add", add("5"), "cannot_add_bot").await;
    });
}

#[test]
fn snooze_expires_and_sends_an_event() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let mut rtm = node.rtm(&ann).await;
        node.ok(&ann, "dnd.setSnooze", json!({ "num_minutes": 0 })).await;
        for is_on in [true, false] {
            let frame = rtm.until("dnd_updated").await;
            assert_eq!(frame["user"], ann.id);
            assert_eq!(frame["dnd_status"]["dnd_enabled"], is_on);
        }
    });
}
