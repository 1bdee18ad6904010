//! RTM events other than messages and reactions: threads, user groups, bots, files, snoozes, pins and reconnect URLs.

use crate::prelude::in_process::*;

/// Asserts the subtype, or else the type, of each of the next frames.
async fn expect(rtm: &mut SlackSocket, kinds: &[&str]) {
    for kind in kinds {
        let frame = rtm.next().await;
        assert_eq!(frame["subtype"].as_str().or(frame["type"].as_str()), Some(*kind), "{frame}");
    }
}

/// Waits for a `reconnect_url` frame and returns its URL.
async fn next_reconnect_url(rtm: &mut SlackSocket) -> String {
    loop {
        // The server closes silent connections.
        rtm.request(json!({ "type": "ping" })).await;
        let frame = rtm.next().await;
        if frame["type"] == "reconnect_url" {
            return frame["url"].str().to_owned();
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
        let history = node.history(&ann, &c).await;
        assert_fields(&history[0], json!({ "subtype": line["subtype"], "item": line["item"] }));
        node.ok(&ann, "pins.remove", json!({ "channel": c, "timestamp": ts })).await;
        expect(&mut rtm, &["pin_removed"]).await;
    });
}

#[test]
fn channel_reminder_is_announced_and_posted_in_the_channel() {
    LocalNode::acme(async |node| {
        let (ann, bob, c) = node.member_and_outsider(["ann", "bob"], "tea").await;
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
        let mut ann_socket = node.rtm(&ann).await;
        let mut bob_socket = node.rtm(&bob).await;
        let users = |users: &str| json!({ "usergroup": id, "users": users });
        let both = users(&format!("{},{}", ann.id, bob.id));
        node.ok(&ann, "usergroups.users.update", both).await;
        let updated = "subteam_updated";
        let changed = "subteam_members_changed";
        expect(&mut bob_socket, &[updated, changed, "subteam_self_added"]).await;
        node.ok(&ann, "usergroups.users.update", users(&ann.id)).await;
        let gone = bob_socket.until("subteam_members_changed").await;
        assert_fields(&gone, json!({ "added_users": [], "removed_users": [bob.id] }));
        assert_fields(&gone, json!({ "removed_users_count": 1, "subteam_id": id }));
        expect(&mut bob_socket, &["subteam_self_removed"]).await;
        node.ok(&ann, "usergroups.update", json!({ "usergroup": id, "description": "green" })).await;
        // The last event is for the new description.
        expect(&mut ann_socket, &[updated, changed, "subteam_self_added", updated, changed, updated]).await;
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
        for (frame, is_on) in received.iter().zip([true, false, true, false]) {
            assert_fields(frame, json!({ "type": "dnd_updated_user", "user": ann.id }));
            assert_eq!(frame["dnd_status"]["dnd_enabled"], is_on);
        }
    });
}

#[test]
fn changing_and_unsharing_a_file_send_events() {
    LocalNode::acme(async |node| {
        let (ann, bob, c) = node.pair_in(["ann", "bob"], "tea").await;
        let mut ann_socket = node.rtm(&ann).await;
        let mut bob_socket = node.rtm(&bob).await;
        let upload = json!({ "content": "green tea", "filename": "menu.txt", "channels": c });
        let id = node.ok(&ann, "files.upload", upload).await["file"]["id"].take();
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
        node.people(["bob", "cat"]).await;
        // A human user causes no bot_added event.
        expect(&mut rtm, &["team_join", "team_join"]).await;
    });
}

#[test]
fn reply_subscribes_its_author_and_the_parents_author_to_the_thread() {
    LocalNode::acme(async |node| {
        let (ann, bob, c) = node.pair_in(["ann", "bob"], "tea").await;
        let ts = node.post(&ann, &c, "which one?").await;
        let mut ann_socket = node.rtm(&ann).await;
        let mut bob_socket = node.rtm(&bob).await;
        node.reply(&bob, &c, &ts, "green").await;
        let last = node.reply(&bob, &c, &ts, "green").await;
        let begins = bob_socket.until("thread_subscribed").await["subscription"].clone();
        assert_fields(&begins, json!({ "thread_ts": ts, "active": true }));
        assert_eq!(bob_socket.until("thread_marked").await["subscription"]["last_read"], last);
        let of_ann = ann_socket.until("thread_subscribed").await["subscription"].clone();
        assert_fields(&of_ann, json!({ "last_read": ts, "unread_count": 1 }));
        node.post(&ann, &c, "done").await;
        // thread_subscribed is sent only once.
        expect(&mut ann_socket, &["message", "message_replied", "message"]).await;
    });
}

#[test]
fn a_message_with_replies_changes_into_a_tombstone() {
    LocalNode::acme(async |node| {
        let (ann, c) = node.person_in("ann", "tea").await;
        let ts = node.post(&ann, &c, "which one?").await;
        node.reply(&ann, &c, &ts, "green").await;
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
        let private = node.private_channel(&ann, "secret").await;
        let public = node.channel(&ann, "tea").await;
        let mut rtm = node.rtm(&ann).await;
        for (channel, received) in [(&private, "group_archive"), (&public, "channel_archive")] {
            node.ok(&ann, "conversations.archive", json!({ "channel": channel })).await;
            assert_eq!(rtm.find(|frame| frame["type"] != "message").await["type"], received);
            node.ok(&ann, "conversations.unarchive", json!({ "channel": channel })).await;
            rtm.find(|frame| frame["type"] == received.replace("archive", "unarchive")).await;
        }
        node.ok(&ann, "conversations.rename", json!({ "channel": public, "name": "coffee" })).await;
        let line = rtm.find(|frame| frame["subtype"] == "channel_name").await;
        assert_fields(&line, json!({ "old_name": "tea", "name": "coffee", "user": ann.id }));
        assert_eq!(node.history(&ann, &public).await[0]["old_name"], "tea");
    });
}
