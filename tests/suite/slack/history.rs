//! Pagination of history and of threads.

use crate::prelude::in_process::*;

fn texts(page: &Value) -> Vec<&str> {
    page["messages"].array().iter().map(|message| message["text"].str()).collect()
}

async fn posts(node: &LocalNode, person: &SlackUser, channel: &str, count: usize) -> Vec<String> {
    let mut all = Vec::new();
    for number in 0..count {
        all.push(node.post(person, channel, &format!("m{number}")).await);
    }
    all
}

#[test]
fn pages_cover_the_whole_history_despite_concurrent_posts() {
    LocalNode::acme(async |node| {
        let (ann, channel) = node.person_in("ann", "tea").await;
        posts(node, &ann, &channel, 10).await;
        let mut all: Vec<String> = Vec::new();
        let mut cursor = String::new();
        let mut pages = 0;
        loop {
            let args = json!({ "channel": channel, "limit": 3, "cursor": cursor });
            let page = node.ok(&ann, "conversations.history", args).await;
            all.extend(texts(&page).iter().map(|text| (*text).to_owned()));
            pages += 1;
            node.post(&ann, &channel, "meanwhile").await;
            cursor = page["response_metadata"]["next_cursor"].as_str().unwrap_or_default().to_owned();
            assert_eq!(page["has_more"], !cursor.is_empty());
            if cursor.is_empty() {
                break;
            }
        }
        let expected: Vec<String> = (0..10).rev().map(|number| format!("m{number}")).collect();
        assert_eq!((all, pages), (expected, 4));
    });
}

#[test]
fn cursor_from_another_channel_is_only_a_timestamp() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let tea = node.channel(&bob, "tea").await;
        posts(node, &bob, &tea, 2).await;
        let hidden = node.private_channel(&ann, "hidden").await;
        posts(node, &ann, &hidden, 3).await;
        let page = node.ok(&ann, "conversations.history", json!({ "channel": hidden, "limit": 1 })).await;
        let cursor = &page["response_metadata"]["next_cursor"];
        let page = node.ok(&bob, "conversations.history", json!({ "channel": tea, "cursor": cursor })).await;
        assert_eq!(texts(&page)[..2], ["m1", "m0"], "the messages are from the requested channel");
        let args = json!({ "channel": hidden, "cursor": cursor });
        node.refuses(&bob, "conversations.history", args, "channel_not_found").await;
    });
}

#[test]
fn oldest_and_latest_are_exclusive_by_default() {
    LocalNode::acme(async |node| {
        let (ann, channel) = node.person_in("ann", "tea").await;
        let ts = posts(node, &ann, &channel, 6).await;
        let page = async |more: Value| {
            let page = node.ok(&ann, "conversations.history", more.with(json!({ "channel": channel }))).await;
            (texts(&page).join(" "), page["has_more"] == true)
        };
        for (args, expected, has_more) in [
            (json!({ "oldest": ts[1], "latest": ts[4] }), "m3 m2", false),
            (json!({ "oldest": ts[1], "latest": ts[4], "inclusive": true }), "m4 m3 m2 m1", false),
            (json!({ "latest": ts[3], "inclusive": "true", "limit": 1 }), "m3", true),
            (json!({ "oldest": "0", "latest": "now", "limit": 2 }), "m5 m4", true),
            (json!({ "oldest": ts[0], "limit": 2 }), "m2 m1", true),
            (json!({ "oldest": ts[5] }), "", false),
        ] {
            assert_eq!(page(args).await, (expected.into(), has_more));
        }
    });
}

#[test]
fn pages_cover_all_messages_since_oldest() {
    LocalNode::acme(async |node| {
        let (ann, channel) = node.person_in("ann", "tea").await;
        let ts = posts(node, &ann, &channel, 8).await;
        let mut all: Vec<String> = Vec::new();
        let mut cursor = String::new();
        loop {
            let args = json!({ "channel": channel, "oldest": ts[0], "limit": 3, "cursor": cursor });
            let page = node.ok(&ann, "conversations.history", args).await;
            all.extend(texts(&page).iter().map(|text| (*text).to_owned()));
            cursor = page["response_metadata"]["next_cursor"].as_str().unwrap_or_default().to_owned();
            if cursor.is_empty() {
                break;
            }
        }
        all.sort_unstable();
        assert_eq!(all, (1..8).map(|number| format!("m{number}")).collect::<Vec<_>>());
    });
}

#[test]
fn a_thread_is_a_parent_and_its_replies() {
    LocalNode::acme(async |node| {
        let (ann, bob, channel) = node.pair_in(["ann", "bob"], "tea").await;
        let parent = node.post(&ann, &channel, "root").await;
        let mut replies = Vec::new();
        for number in 0..5 {
            let to = replies.last().unwrap_or(&parent);
            let broadcast = number == 4;
            let args = json!({
                "channel": channel, "text": format!("r{number}"), "thread_ts": to, "reply_broadcast": broadcast,
            });
            let answer = node.ok(&bob, "chat.postMessage", args).await;
            assert_eq!(answer["message"]["thread_ts"], *parent, "a reply to a reply joins its thread");
            replies.push(answer["ts"].str().to_owned());
        }
        let history = node.ok(&ann, "conversations.history", json!({ "channel": channel, "limit": 2 })).await;
        assert_eq!(texts(&history), ["r4", "root"], "replies stay in their thread unless broadcast");
        assert_eq!(history["messages"][0]["subtype"], "thread_broadcast");
        let root = &history["messages"][1];
        assert_fields(root, json!({ "thread_ts": root["ts"], "reply_count": 5 }));
        assert_fields(root, json!({ "reply_users": [bob.id], "latest_reply": replies[4] }));
        let args = json!({ "channel": channel, "ts": parent });
        let thread = node.ok(&ann, "conversations.replies", args).await;
        assert_eq!(texts(&thread), ["root", "r0", "r1", "r2", "r3", "r4"]);
        assert_eq!(thread["messages"][1]["parent_user_id"], *ann.id);
        let args = json!({ "channel": channel, "ts": replies[2], "limit": 2 });
        let page = node.ok(&ann, "conversations.replies", args).await;
        assert_eq!((texts(&page), &page["messages"][0]["thread_ts"]), (vec!["r2"], &json!(parent)));
        let args = json!({ "channel": channel, "ts": parent, "limit": 2 });
        let page = node.ok(&ann, "conversations.replies", args).await;
        assert_eq!((texts(&page), &page["has_more"]), (vec!["root", "r0", "r1"], &json!(true)));
        let cursor = &page["response_metadata"]["next_cursor"];
        let args = json!({ "channel": channel, "ts": parent, "limit": 3, "cursor": cursor });
        let page = node.ok(&ann, "conversations.replies", args).await;
        assert_eq!((texts(&page), &page["has_more"]), (vec!["root", "r2", "r3", "r4"], &json!(false)));
        let alone = json!({ "channel": channel, "ts": node.post(&ann, &channel, "alone").await });
        assert_eq!(texts(&node.ok(&ann, "conversations.replies", alone).await), ["alone"]);
        let nothing = json!({ "channel": channel, "ts": "1.000001" });
        node.refuses(&ann, "conversations.replies", nothing, "thread_not_found").await;
    });
}

#[test]
fn deleted_parent_becomes_a_tombstone_and_keeps_its_replies() {
    LocalNode::acme(async |node| {
        let (ann, channel) = node.person_in("ann", "tea").await;
        let parent = node.post(&ann, &channel, "secret").await;
        node.reply(&ann, &channel, &parent, "re").await;
        node.ok(&ann, "chat.delete", json!({ "channel": channel, "ts": parent })).await;
        let thread =
            node.ok(&ann, "conversations.replies", json!({ "channel": channel, "ts": parent })).await;
        assert_eq!(thread["messages"][0]["subtype"], "tombstone");
        assert_eq!(thread["messages"][1]["text"], "re");
        assert!(!thread.to_string().contains("secret"));
    });
}
