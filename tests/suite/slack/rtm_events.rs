//! RTM events other than messages and reactions: threads, user groups, bots, files, snoozes, pins and reconnect URLs.

use super::fixture::{SlackFixture, SlackSocket, SlackUser};
use actors_channel::config::Config;
use serde_json::{Value, json};

async fn file(fixture: &SlackFixture, person: &SlackUser, channel: &str) -> Value {
    let args = json!({ "content": "green tea", "filename": "menu.txt", "channels": channel });
    fixture.ok(person, "files.upload", args).await["file"]["id"].clone()
}

/// Returns the subtype, or else the type, of each of the next `COUNT` frames.
async fn next<const COUNT: usize>(rtm: &mut SlackSocket<'_>) -> [String; COUNT] {
    let mut received = [const { String::new() }; COUNT];
    for received in &mut received {
        let frame = rtm.next().await;
        let subtype = frame["subtype"].as_str().or(frame["type"].as_str());
        subtype.expect("every frame has a type").clone_into(received);
    }
    received
}

/// Waits for a `reconnect_url` frame and returns its URL.
async fn next_reconnect_url(rtm: &mut SlackSocket<'_>) -> String {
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
    let config = Config { ping_interval_ms: 10, ..SlackFixture::config() };
    SlackFixture::with(config, async |fixture| {
        let ann = fixture.person("ann").await;
        let channel = fixture.channel(&ann, "tea").await;
        let mut rtm = fixture.rtm(&ann).await;
        let url = next_reconnect_url(&mut rtm).await;
        drop(rtm);
        let mut again = fixture.rtm_at(&url).await;
        fixture.post(&ann, &channel, "hello").await;
        assert_eq!(again.until("message").await["text"], "hello");
        let url = next_reconnect_url(&mut again).await;
        fixture.ok(&ann, "auth.revoke", json!({})).await;
        let refused = fixture.connect_rtm(&url).await.next().await;
        assert_eq!((&refused["type"], &refused["error"]["code"]), (&json!("error"), &json!(1)));
    });
}

#[test]
fn pin_posts_a_notice_in_the_channel() {
    SlackFixture::run(async |fixture| {
        let ann = fixture.person("ann").await;
        let c = fixture.channel(&ann, "tea").await;
        let ts = fixture.post(&ann, &c, "menu").await;
        let mut rtm = fixture.rtm(&ann).await;
        fixture.ok(&ann, "pins.add", json!({ "channel": c, "timestamp": ts })).await;
        let line = rtm.next().await;
        assert_eq!((&line["subtype"], &line["user"]), (&json!("pinned_item"), &json!(ann.id)));
        assert_eq!(line["item"]["message"]["ts"], ts);
        assert_eq!(rtm.next().await["type"], "pin_added");
        let history = fixture.ok(&ann, "conversations.history", json!({ "channel": c })).await;
        let shown = &history["messages"][0];
        assert_eq!((&shown["subtype"], &shown["item"]), (&line["subtype"], &line["item"]));
        fixture.ok(&ann, "pins.remove", json!({ "channel": c, "timestamp": ts })).await;
        assert_eq!(next(&mut rtm).await, ["pin_removed"]);
    });
}

#[test]
fn channel_reminder_is_announced_and_posted_in_the_channel() {
    SlackFixture::run(async |fixture| {
        let (ann, bob) = (fixture.person("ann").await, fixture.person("bob").await);
        let c = fixture.channel(&ann, "tea").await;
        let remind = json!({ "text": "drink", "time": 1, "channel": c });
        assert_eq!(fixture.error(&bob, "reminders.add", remind.clone()).await, "not_in_channel");
        fixture.ok(&bob, "conversations.join", json!({ "channel": c })).await;
        let mute = fixture.scoped(&bob, &["reminders:write"]).await;
        assert_eq!(fixture.error(&mute, "reminders.add", remind.clone()).await, "missing_scope");
        let mut rtm = fixture.rtm(&bob).await;
        let made = fixture.ok(&ann, "reminders.add", remind).await;
        assert_eq!(made["reminder"]["channel"], *c);
        let received = rtm.until("message").await;
        let text = "set up a reminder to “drink” in this channel.";
        assert_eq!((&received["subtype"], &received["text"]), (&json!("reminder_add"), &json!(text)));
        let due = rtm.until("message").await;
        assert_eq!((&due["user"], &due["text"]), (&json!(ann.id), &json!("Reminder: drink")));
    });
}

#[test]
fn group_membership_changes_notify_everyone_and_the_affected_users() {
    SlackFixture::run(async |fixture| {
        let (ann, bob) = (fixture.person("ann").await, fixture.person("bob").await);
        let group = fixture.ok(&ann, "usergroups.create", json!({ "name": "Tea people" })).await;
        let id = group["usergroup"]["id"].clone();
        let (mut ann_socket, mut bob_socket) = (fixture.rtm(&ann).await, fixture.rtm(&bob).await);
        let users = |users: &str| json!({ "usergroup": id, "users": users });
        let both = users(&format!("{},{}", ann.id, bob.id));
        fixture.ok(&ann, "usergroups.users.update", both).await;
        assert_eq!(
            next(&mut bob_socket).await,
            ["subteam_updated", "subteam_members_changed", "subteam_self_added"]
        );
        fixture.ok(&ann, "usergroups.users.update", users(&ann.id)).await;
        let gone = bob_socket.until("subteam_members_changed").await;
        assert_eq!((&gone["added_users"], &gone["removed_users"]), (&json!([]), &json!([bob.id])));
        assert_eq!((&gone["removed_users_count"], &gone["subteam_id"]), (&json!(1), &id));
        assert_eq!(next(&mut bob_socket).await, ["subteam_self_removed"]);
        fixture.ok(&ann, "usergroups.update", json!({ "usergroup": id, "description": "green" })).await;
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
    SlackFixture::run(async |fixture| {
        let (ann, bob) = (fixture.person("ann").await, fixture.person("bob").await);
        let mut rtm = fixture.rtm(&bob).await;
        fixture.ok(&ann, "dnd.setSnooze", json!({ "num_minutes": 60 })).await;
        let mut received = vec![rtm.next().await];
        fixture.ok(&ann, "dnd.endSnooze", json!({})).await;
        received.push(rtm.next().await);
        // This snooze expires by itself.
        fixture.ok(&ann, "dnd.setSnooze", json!({ "num_minutes": 0 })).await;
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
    SlackFixture::run(async |fixture| {
        let (ann, bob) = (fixture.person("ann").await, fixture.person("bob").await);
        let c = fixture.channel(&ann, "tea").await;
        fixture.ok(&bob, "conversations.join", json!({ "channel": c })).await;
        let (mut ann_socket, mut bob_socket) = (fixture.rtm(&ann).await, fixture.rtm(&bob).await);
        let id = file(fixture, &ann, &c).await;
        let ts = bob_socket.until("message").await["ts"].clone();
        for method in ["files.sharedPublicURL", "files.revokePublicURL"] {
            fixture.ok(&ann, method, json!({ "file": id })).await;
        }
        ann_socket.until("file_public").await;
        assert_eq!(ann_socket.until("file_change").await["file_id"], id);
        fixture.ok(&ann, "chat.delete", json!({ "channel": c, "ts": ts })).await;
        let gone = bob_socket.until("file_unshared").await;
        assert_eq!((&gone["file_id"], &gone["channel_id"]), (&id, &json!(c)));
    });
}

#[test]
fn new_bot_also_sends_bot_added() {
    SlackFixture::run(async |fixture| {
        let ann = fixture.person("ann").await;
        let mut rtm = fixture.rtm(&ann).await;
        let bot = fixture.bot("helper").await;
        let joined = rtm.next().await;
        assert_eq!((&joined["type"], &joined["user"]["id"]), (&json!("team_join"), &json!(bot.id)));
        let added = rtm.next().await;
        assert_eq!((&added["type"], &added["bot"]["name"]), (&json!("bot_added"), &json!("helper")));
        fixture.ok(&bot, "users.profile.set", json!({ "name": "real_name", "value": "Helper" })).await;
        assert_eq!(rtm.until("bot_changed").await["bot"]["name"], "Helper");
        fixture.person("bob").await;
        fixture.person("cat").await;
        assert_eq!(
            next(&mut rtm).await,
            ["team_join", "team_join"],
            "a human user causes no bot_added event"
        );
    });
}

#[test]
fn reply_subscribes_its_author_and_the_parents_author_to_the_thread() {
    SlackFixture::run(async |fixture| {
        let (ann, bob) = (fixture.person("ann").await, fixture.person("bob").await);
        let c = fixture.channel(&ann, "tea").await;
        fixture.ok(&bob, "conversations.join", json!({ "channel": c })).await;
        let ts = fixture.post(&ann, &c, "which one?").await;
        let (mut ann_socket, mut bob_socket) = (fixture.rtm(&ann).await, fixture.rtm(&bob).await);
        let reply = json!({ "channel": c, "text": "green", "thread_ts": ts });
        let mut last = Value::Null;
        for _ in 0..2 {
            last = fixture.ok(&bob, "chat.postMessage", reply.clone()).await["ts"].clone();
        }
        let begins = bob_socket.until("thread_subscribed").await["subscription"].clone();
        assert_eq!((&begins["thread_ts"], &begins["active"]), (&json!(ts), &json!(true)));
        assert_eq!(bob_socket.until("thread_marked").await["subscription"]["last_read"], last);
        let of_ann = ann_socket.until("thread_subscribed").await["subscription"].clone();
        assert_eq!((&of_ann["last_read"], &of_ann["unread_count"]), (&json!(ts), &json!(1)));
        fixture.post(&ann, &c, "done").await;
        assert_eq!(
            next(&mut ann_socket).await,
            ["message", "message_replied", "message"],
            "thread_subscribed is sent only once"
        );
    });
}

#[test]
fn a_message_with_replies_changes_into_a_tombstone() {
    SlackFixture::run(async |fixture| {
        let ann = fixture.person("ann").await;
        let c = fixture.channel(&ann, "tea").await;
        let ts = fixture.post(&ann, &c, "which one?").await;
        fixture.ok(&ann, "chat.postMessage", json!({ "channel": c, "text": "green", "thread_ts": ts })).await;
        let mut rtm = fixture.rtm(&ann).await;
        fixture.ok(&ann, "chat.delete", json!({ "channel": c, "ts": ts })).await;
        let changed = rtm.until("message").await;
        assert_eq!((&changed["subtype"], &changed["message"]["ts"]), (&json!("message_changed"), &json!(ts)));
        assert_eq!(changed["message"]["subtype"], "tombstone");
        assert_eq!(changed["previous_message"]["text"], "which one?");
    });
}

#[test]
fn private_channels_use_group_events_and_rename_reports_the_old_name() {
    SlackFixture::run(async |fixture| {
        let ann = fixture.person("ann").await;
        let private = json!({ "name": "secret", "is_private": true });
        let private = fixture.ok(&ann, "conversations.create", private).await["channel"]["id"].clone();
        let public = fixture.channel(&ann, "tea").await;
        let mut rtm = fixture.rtm(&ann).await;
        for (channel, received) in [(private, "group_archive"), (json!(public), "channel_archive")] {
            fixture.ok(&ann, "conversations.archive", json!({ "channel": channel })).await;
            assert_eq!(rtm.find(|frame| frame["type"] != "message").await["type"], received);
            fixture.ok(&ann, "conversations.unarchive", json!({ "channel": channel })).await;
            rtm.find(|frame| frame["type"] == received.replace("archive", "unarchive")).await;
        }
        fixture.ok(&ann, "conversations.rename", json!({ "channel": public, "name": "coffee" })).await;
        let line = rtm.find(|frame| frame["subtype"] == "channel_name").await;
        assert_eq!((&line["old_name"], &line["name"]), (&json!("tea"), &json!("coffee")));
        assert_eq!(line["user"], ann.id);
        let history = fixture.ok(&ann, "conversations.history", json!({ "channel": public })).await;
        assert_eq!(history["messages"][0]["old_name"], "tea");
    });
}
