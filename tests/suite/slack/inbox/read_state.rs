//! The counts of conversations, marking them as read or unread, and read receipts.

use super::{Role, Team};
use crate::prelude::in_process::*;
use actors_conversations::receipts::MEMBERS_MAX;
use actors_conversations::unread::COUNTED_MAX;

/// Returns Bob's numbers of unread messages and mentions.
async fn counts(team: &Team<'_>) -> [u64; 2] {
    let answer = team.call(&team.bob, "conversations.counts", json!({ "channels": team.tea })).await;
    ["unread_count", "mention_count"].map(|name| answer["channels"][0][name].as_u64().unwrap())
}

#[test]
fn counts_leave_out_deleted_messages() {
    LocalNode::acme(async |node| {
        let team = Team::new(node).await;
        let posts =
            [team.say("@bob").await, team.say("<!channel>").await, team.say(&team.group().await).await];
        let plain = team.say("plain").await;
        team.reply(&team.ann, &posts[0], "@bob in a thread").await;
        team.settle().await;
        assert_eq!(counts(&team).await, [4, 3]);
        for (ts, expected) in posts.iter().zip([[3, 2], [2, 1], [1, 0]]) {
            team.delete(ts).await;
            assert_eq!(counts(&team).await, expected);
        }
        let own = team.reply(&team.bob, &Value::Null, "own").await;
        assert_eq!(counts(&team).await, [0, 0]);
        for (ts, expected) in [(&own, [1, 0]), (&plain, [2, 0]), (&team.marker, [3, 1])] {
            team.call(&team.bob, "conversations.markUnread", json!({ "ts": ts })).await;
            assert_eq!(counts(&team).await, expected);
        }
        team.call(&team.bob, "conversations.markAll", json!({ "ts": plain })).await;
        assert_eq!(counts(&team).await, [1, 0]);

        let old = [team.say("@bob").await, team.say("<!channel>").await];
        for _ in 0..COUNTED_MAX {
            team.say("more").await;
        }
        team.settle().await;
        for (ts, expected) in old.iter().zip([1, 0]) {
            team.delete(ts).await;
            assert_eq!(counts(&team).await[1], expected, "behind many unread messages");
        }
    });
}

#[test]
fn a_reply_that_an_edit_broadcasts_changes_no_count() {
    LocalNode::acme(async |node| {
        let team = Team::new(node).await;
        let parent = team.say("parent").await;
        for (author, text) in [(&team.bob, "own"), (&team.ann, "@bob")] {
            let ts = team.reply(author, &parent, text).await;
            team.call(author, "chat.update", json!({ "ts": ts, "reply_broadcast": true })).await;
            team.settle().await;
            assert_eq!(counts(&team).await, [1, 0], "{text}");
        }
        let later = team.say("later").await;
        assert_eq!(counts(&team).await, [2, 0]);
        team.delete(&later).await;
        assert_eq!(counts(&team).await, [1, 0]);
    });
}

#[test]
fn one_call_marks_500_conversations() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let mut channels = Vec::new();
        for number in 0..500 {
            let channel = node.channel(&bob, &format!("c{number}")).await;
            node.ok(&ann, "conversations.join", json!({ "channel": channel })).await;
            node.post(&ann, &channel, "news").await;
            channels.push(channel);
        }
        for expected in [500, 0] {
            let counts = node.ok(&bob, "conversations.counts", json!({ "channels": channels })).await;
            let all = counts["channels"].array();
            assert_eq!(all.iter().filter(|one| one["unread_count"] != 0).count(), expected);
            node.ok(&bob, "conversations.markAll", json!({})).await;
        }
    });
}

#[test]
fn receipts_are_mutual_and_only_for_small_conversations() {
    LocalNode::acme(async |node| {
        let team = Team::new(node).await;
        let Team { ann, bob, .. } = &team;
        let seen = async || {
            let answer = team.call(ann, "conversations.receipts", json!({})).await;
            json!([answer["is_available"], answer["receipts"]])
        };
        let allow = async |user: &SlackUser, value: Value| {
            team.call(user, "users.prefs.set", json!({ "name": "read_receipts", "value": value })).await;
        };
        // Bob reads a new message. Returns its `ts`, and whether Ann's clients were told.
        let read = async || {
            let before = team.stored(ann, Role::Receipt).await;
            let ts = team.say("news").await;
            team.call(bob, "conversations.mark", json!({ "ts": ts })).await;
            (ts, team.stored(ann, Role::Receipt).await != before)
        };
        let (ts, is_told) = read().await;
        assert_eq!((is_told, seen().await), (true, json!([true, [{ "user": bob.id, "ts": ts }]])));
        allow(bob, json!("false")).await;
        assert_eq!((read().await.1, seen().await), (false, json!([true, []])));
        allow(bob, json!(true)).await;
        allow(ann, json!(false)).await;
        assert_eq!((read().await.1, seen().await), (false, json!([false, []])));
        allow(ann, json!(true)).await;
        for members in 3..=MEMBERS_MAX {
            assert!(read().await.1, "with {members} members");
            team.invite(&node.person(&format!("p{members}")).await).await;
        }
        assert_eq!((read().await.1, seen().await), (false, json!([false, []])));
    });
}

#[test]
fn posts_in_a_users_name_read_nothing_and_do_not_count() {
    LocalNode::paused(MemoryStore::new(), async |node| {
        node.admin("workspace.create", json!({ "name": "acme" })).await;
        let team = Team::new(node).await;
        let bob = &team.bob;
        let host = &node.context.host;
        let mention = team.say("@bob").await;
        for expected in [1, 1 + 3 + COUNTED_MAX as u64] {
            let soon = host.now_us() / 1_000_000 + 5;
            team.call(bob, "reminders.add", json!({ "text": "tea", "time": soon.to_string() })).await;
            host.sleep(Duration::from_secs(60)).await;
            let history = team.call(bob, "conversations.history", json!({ "limit": 1 })).await;
            let last = &history["messages"][0];
            assert_eq!((last["text"].str(), last.get("client_msg_id")), ("Reminder: tea", None));
            let content = Content { written_us: 1, ..text_content("recovered") };
            let post = Operation::Post {
                content,
                thread_us: 0,
                reply_broadcast: false,
                client_msg_id: String::new(),
            };
            let log = Context::conversation(&bob.ids().0, &team.tea.parse().unwrap());
            node.context.execute(log, Command::by(&bob.ids().1, post)).await.unwrap();
            // The first round's three posts are beyond the counted messages in the second.
            assert_eq!(counts(&team).await, [expected, 1]);
            for _ in 0..COUNTED_MAX {
                team.say("more").await;
            }
        }
        team.call(&team.ann, "chat.update", json!({ "ts": mention, "text": "never mind" })).await;
        assert_eq!(counts(&team).await[1], 0, "behind many unread messages");
        team.reply(bob, &Value::Null, "back").await;
        team.say("welcome").await;
        assert_eq!(counts(&team).await, [1, 0]);
    });
}

#[test]
fn rtm_counts_follow_the_same_rule() {
    LocalNode::acme(async |node| {
        let team = Team::new(node).await;
        let bob = &team.bob;
        let first = team.say("first").await;
        let mut socket = node.rtm(bob).await;
        team.reply(bob, &Value::Null, "own").await;
        team.say("second").await;
        team.call(bob, "conversations.mark", json!({ "ts": first })).await;
        assert_eq!(socket.until("group_marked").await["unread_count"], 1);
        team.call(bob, "conversations.leave", json!({})).await;
        team.say("missed").await;
        team.invite(bob).await;
        team.say("third").await;
        team.settle().await;
        assert_eq!(node.ok(bob, "rtm.start", json!({})).await["groups"][0]["unread_count"], 1);
    });
}
