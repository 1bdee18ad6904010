//! RTM events other than messages and reactions: threads, user groups, bots, files, snoozes, pins and reconnect URLs.

use crate::prelude::*;
use actors_channel::config::Config;

async fn file(node: &LocalNode, person: &SlackUser, channel: &str) -> Value {
    let args = json!({ "content": "green tea", "filename": "menu.txt", "channels": channel });
    node.ok(person, "files.upload", args).await["file"]["id"].clone()
}

/// Returns the subtype, or else the type, of each of the next `COUNT` frames.
async fn next<const COUNT: usize>(rtm: &mut SlackSocket) -> [String; COUNT] {
    let mut received = [const { String::new() }; COUNT];
    for received in &mut received {
        let frame = rtm.next().await;
        let subtype = frame["subtype"].as_str().or(frame["type"].as_str());
        subtype.expect("every frame has a type").clone_into(received);
    }
    received
}

/// Waits for a `reconnect_url` frame and returns its URL.
async fn next_reconnect_url(rtm: &mut SlackSocket) -> String {
    loop {
        // The server closes silent connections.
        rtm.request(json!({ "type": "ping" })).await;
        let frame = rtm.next().await;
        if frame["type"] == "reconnect_url" {
            return frame["url"].as_str().unwrap().to_owned();
        }
    }
}

#[test]
fn reconnect_url_works_while_the_token_is_valid() {
    let config = Config { ping_interval_ms: 10, ..LocalNode::api_config() };
    LocalNode::acme_with(config, async |node| {
        let (ann, channel) = node.person_in("ann", "tea").await;
        let mut rtm = node.rtm(&ann).await;
        let url = next_reconnect_url(&mut rtm).await;
        drop(rtm);
        let mut again = node.rtm_at(&url).await;
        node.post(&ann, &channel, "hello").await;
        assert_eq!(again.until("message").await["text"], "hello");
        let url = next_reconnect_url(&mut again).await;
        node.ok(&ann, "auth.revoke", json!({})).await;
        let refused = node.connect_rtm(&url).await.next().await;
        assert_eq!((&refused["type"], &refused["error"]["code"]), (&json!("error"), &json!(1)));
    });
}

#[test]
fn pin_posts_a_notice_in_the_channel() {
    LocalNode::acme(async |node| {
        let (ann, c) = node.person_in("ann", "tea").await;
        let ts = node.post(&ann, &c, "menu").await;
        let mut rtm = node.rtm(&ann).await;
        node.ok(&ann, "pins.add", json!({ "channel": c, "timestamp": ts })).await;
        let line = rtm.next().await;
        assert_fields(&line, json!({ "subtype": "pinned_item", "user": ann.id }));
        assert_eq!(line["item"]["message"]["ts"], ts);
        assert_eq!(rtm.next().await["type"], "pin_added");
        let history = node.ok(&ann, "conversations.history", json!({ "channel": c })).await;
        let shown = &history["messages"][0];
        assert_fields(shown, json!({ "subtype": line["subtype"], "item": line["item"] }));
        node.ok(&ann, "pins.remove", json!({ "channel": c, "timestamp": ts })).await;
        assert_eq!(next(&mut rtm).await, ["pin_removed"]);
    });
}

#[test]
fn channel_reminder_is_announced_and_posted_in_the_channel() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let c = node.channel(&ann, "tea").await;
        let remind = json!({ "text": "drink", "time": 1, "channel": c });
        node.refuses(&bob, "reminders.add", remind.clone(), "not_in_channel").await;
        node.ok(&bob, "conversations.join", json!({ "channel": c })).await;
        let mute = node.scoped(&bob, &["reminders:write"]).await;
        node.refuses(&mute, "reminders.add", remind.clone(), "missing_scope").await;
        let mut rtm = node.rtm(&bob).await;
        let made = node.ok(&ann, "reminders.add", remind).await;
        assert_eq!(made["reminder"]["channel"], *c);
        let received = rtm.until("message").await;
        let text = "set up a reminder to “drink” in this channel.";
        assert_fields(&received, json!({ "subtype": "reminder_add", "text": text }));
        let due = rtm.until("message").await;
        assert_fields(&due, json!({ "user": ann.id, "text": "Reminder: drink" }));
    });
}

#[test]
fn group_membership_changes_notify_everyone_and_the_affected_users() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let group = node.ok(&ann, "usergroups.create", json!({ "name": "Tea people" })).await;
        let id = group["usergroup"]["id"].clone();
        let (mut ann_socket, mut bob_socket) = (node.rtm(&ann).await, node.rtm(&bob).await);
        let users = |users: &str| json!({ "usergroup": id, "users": users });
        let both = users(&format!("{},{}", ann.id, bob.id));
        node.ok(&ann, "usergroups.users.update", both).await;
        assert_eq!(
            next(&mut bob_socket).await,
            ["subteam_updated", "subteam_members_changed", "subteam_self_added"]
        );
        node.ok(&ann, "usergroups.users.update", users(&ann.id)).await;
        let gone = bob_socket.until("subteam_members_changed").await;
        assert_fields(&gone, json!({ "added_users": [], "removed_users": [bob.id] }));
        assert_fields(&gone, json!({ "removed_users_count": 1, "subteam_id": id }));
        assert_eq!(next(&mut bob_socket).await, ["subteam_self_removed"]);
        node.ok(&ann, "usergroups.update", json!({ "usergroup": id, "description": "green" })).await;
        let all = ["subteam_updated", "subteam_members_changed"];
        assert_eq!(next(&mut ann_socket).await, [all[0], all[1], "subteam_self_added"]);
        assert_eq!(
            next(&mut ann_socket).await,
            [all[0], all[1], "subteam_updated"],
            "the last event is for the new description"
        );
    });
}

#[test]
fn do_not_disturb_changes_are_broadcast() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let mut rtm = node.rtm(&bob).await;
        node.ok(&ann, "dnd.setSnooze", json!({ "num_minutes": 60 })).await;
        let mut received = vec![rtm.next().await];
        node.ok(&ann, "dnd.endSnooze", json!({})).await;
        received.push(rtm.next().await);
        // This snooze expires by itself.
        node.ok(&ann, "dnd.setSnooze", json!({ "num_minutes": 0 })).await;
        received.extend([rtm.next().await, rtm.next().await]);
        let received = received
            .iter()
            .map(|frame| (&frame["type"], &frame["user"], &frame["dnd_status"]["dnd_enabled"]));
        let expected =
            [true, false, true, false].map(|is_on| (json!("dnd_updated_user"), json!(ann.id), json!(is_on)));
        let expected = expected.iter().map(|(received, user, is_on)| (received, user, is_on));
        assert_eq!(received.collect::<Vec<_>>(), expected.collect::<Vec<_>>());
    });
}

#[test]
fn changing_and_unsharing_a_file_send_events() {
    LocalNode::acme(async |node| {
        let (ann, bob, c) = node.pair_in(["ann", "bob"], "tea").await;
        let (mut ann_socket, mut bob_socket) = (node.rtm(&ann).await, node.rtm(&bob).await);
        let id = file(node, &ann, &c).await;
        let ts = bob_socket.until("message").await["ts"].clone();
        for method in ["files.sharedPublicURL", "files.revokePublicURL"] {
            node.ok(&ann, method, json!({ "file": id })).await;
        }
        ann_socket.until("file_public").await;
        assert_eq!(ann_socket.until("file_change").await["file_id"], id);
        node.ok(&ann, "chat.delete", json!({ "channel": c, "ts": ts })).await;
        let gone = bob_socket.until("file_unshared").await;
        assert_fields(&gone, json!({ "file_id": id, "channel_id": c }));
    });
}

#[test]
fn new_bot_also_sends_bot_added() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let mut rtm = node.rtm(&ann).await;
        let bot = node.bot("helper").await;
        let joined = rtm.next().await;
        assert_eq!((&joined["type"], &joined["user"]["id"]), (&json!("team_join"), &json!(bot.id)));
        let added = rtm.next().await;
        assert_eq!((&added["type"], &added["bot"]["name"]), (&json!("bot_added"), &json!("helper")));
        node.ok(&bot, "users.profile.set", json!({ "name": "real_name", "value": "Helper" })).await;
        assert_eq!(rtm.until("bot_changed").await["bot"]["name"], "Helper");
        node.person("bob").await;
        node.person("cat").await;
        assert_eq!(
            next(&mut rtm).await,
            ["team_join", "team_join"],
            "a human user causes no bot_added event"
        );
    });
}

#[test]
fn reply_subscribes_its_author_and_the_parents_author_to_the_thread() {
    LocalNode::acme(async |node| {
        let (ann, bob, c) = node.pair_in(["ann", "bob"], "tea").await;
        let ts = node.post(&ann, &c, "which one?").await;
        let (mut ann_socket, mut bob_socket) = (node.rtm(&ann).await, node.rtm(&bob).await);
        let reply = json!({ "channel": c, "text": "green", "thread_ts": ts });
        let mut last = Value::Null;
        for _ in 0..2 {
            last = node.ok(&bob, "chat.postMessage", reply.clone()).await["ts"].clone();
        }
        let begins = bob_socket.until("thread_subscribed").await["subscription"].clone();
        assert_fields(&begins, json!({ "thread_ts": ts, "active": true }));
        assert_eq!(bob_socket.until("thread_marked").await["subscription"]["last_read"], last);
        let of_ann = ann_socket.until("thread_subscribed").await["subscription"].clone();
        assert_fields(&of_ann, json!({ "last_read": ts, "unread_count": 1 }));
        node.post(&ann, &c, "done").await;
        assert_eq!(
            next(&mut ann_socket).await,
            ["message", "message_replied", "message"],
            "thread_subscribed is sent only once"
        );
    });
}

#[test]
fn a_message_with_replies_changes_into_a_tombstone() {
    LocalNode::acme(async |node| {
        let (ann, c) = node.person_in("ann", "tea").await;
        let ts = node.post(&ann, &c, "which one?").await;
        node.ok(&ann, "chat.postMessage", json!({ "channel": c, "text": "green", "thread_ts": ts })).await;
        let mut rtm = node.rtm(&ann).await;
        node.ok(&ann, "chat.delete", json!({ "channel": c, "ts": ts })).await;
        let changed = rtm.until("message").await;
        assert_eq!((&changed["subtype"], &changed["message"]["ts"]), (&json!("message_changed"), &json!(ts)));
        assert_eq!(changed["message"]["subtype"], "tombstone");
        assert_eq!(changed["previous_message"]["text"], "which one?");
    });
}

#[test]
fn private_channels_use_group_events_and_rename_reports_the_old_name() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let private = json!({ "name": "secret", "is_private": true });
        let private = node.ok(&ann, "conversations.create", private).await["channel"]["id"].clone();
        let public = node.channel(&ann, "tea").await;
        let mut rtm = node.rtm(&ann).await;
        for (channel, received) in [(private, "group_archive"), (json!(public), "channel_archive")] {
            node.ok(&ann, "conversations.archive", json!({ "channel": channel })).await;
            assert_eq!(rtm.find(|frame| frame["type"] != "message").await["type"], received);
            node.ok(&ann, "conversations.unarchive", json!({ "channel": channel })).await;
            rtm.find(|frame| frame["type"] == received.replace("archive", "unarchive")).await;
        }
        node.ok(&ann, "conversations.rename", json!({ "channel": public, "name": "coffee" })).await;
        let line = rtm.find(|frame| frame["subtype"] == "channel_name").await;
        assert_fields(&line, json!({ "old_name": "tea", "name": "coffee" }));
        assert_eq!(line["user"], ann.id);
        let history = node.ok(&ann, "conversations.history", json!({ "channel": public })).await;
        assert_eq!(history["messages"][0]["old_name"], "tea");
    });
}
