//! Lists of large entries come in shorter pages, whose cursors lead to every entry once and in order.

use crate::prelude::in_process::*;

/// The size of a large message. Two are more than a page of history, and seven more than any other page.
const LARGE_BYTES: usize = 600_000;
const MESSAGES: usize = 9;

fn config() -> Config {
    Config { json_bytes_max: 2 * LARGE_BYTES, text_chars_max: 130_000, ..LocalNode::api_config() }
}

fn attachments() -> Value {
    json!([{ "data": "x".repeat(LARGE_BYTES) }])
}

/// Follows a method's cursors. Returns the entries at `list`, a JSON pointer, and the number of pages.
async fn read_all(
    node: &LocalNode,
    user: &SlackUser,
    (method, list): (&str, &str),
    mut args: Value,
) -> (Vec<Value>, usize) {
    let mut entries = Vec::new();
    for pages in 1..=2 * MESSAGES {
        let page = node.answer(user, method, args.clone()).await;
        entries.extend(page.pointer(list).and_then(Value::as_array).expect(method).iter().cloned());
        match page["response_metadata"]["next_cursor"].as_str() {
            None | Some("") => return (entries, pages),
            Some(cursor) => args["cursor"] = cursor.into(),
        }
        assert!(
            page["has_more"] == true || page["warning"].is_string() || method.starts_with("chat."),
            "{method}"
        );
    }
    panic!("{method} does not end");
}

async fn post_large(node: &LocalNode, user: &SlackUser, channel: &str, thread: Option<&str>) -> Value {
    let args =
        json!({ "channel": channel, "text": "large", "attachments": attachments(), "thread_ts": thread });
    node.ok(user, "chat.postMessage", args).await["ts"].clone()
}

#[test]
fn every_list_of_messages_is_shortened_and_continues() {
    LocalNode::acme_with(config(), async |node| {
        let (ann, channel) = node.person_in("ann", "tea").await;
        let mut newest_first = Vec::new();
        for _ in 0..MESSAGES {
            let ts = post_large(node, &ann, &channel, None).await;
            for method in ["pins.add", "stars.add", "reactions.add"] {
                node.ok(&ann, method, json!({ "channel": channel, "timestamp": ts, "name": "tada" })).await;
            }
            newest_first.insert(0, ts);
        }
        let cases = [
            (("conversations.history", "/messages"), json!({ "channel": channel }), MESSAGES),
            (("pins.list", "/items"), json!({ "channel": channel }), 2),
            (("stars.list", "/items"), json!({}), 2),
            (("reactions.list", "/items"), json!({}), 2),
            (("reactions.list", "/items"), json!({ "limit": 100 }), 2),
            (("search.messages", "/messages/matches"), json!({ "query": "large" }), 2),
            (("search.all", "/messages/matches"), json!({ "query": "large", "cursor": "*" }), 2),
        ];
        for (method, args, expected_pages) in cases {
            let (entries, pages) = read_all(node, &ann, method, args).await;
            let messages = entries.iter().map(|entry| entry.get("message").unwrap_or(entry));
            let whole = messages.filter(|message| message["attachments"] == attachments());
            let times: Vec<Value> = whole.map(|message| message["ts"].clone()).collect();
            assert_eq!((&times, pages), (&newest_first, expected_pages), "{method:?}");
        }
        let first_page = json!({ "query": "large", "count": MESSAGES - 1 });
        let (found, pages) = read_all(node, &ann, ("search.messages", "/messages/matches"), first_page).await;
        assert_eq!((found.len(), pages), (MESSAGES - 1, 2), "a cursor stays within its numbered page");
        let forwards = json!({ "channel": channel, "oldest": "1" });
        let (entries, _) = read_all(node, &ann, ("conversations.history", "/messages"), forwards).await;
        let large = entries.iter().filter(|message| message["text"] == "large");
        assert!(large.map(|message| &message["ts"]).eq(newest_first.iter().rev()));
    });
}

#[test]
fn every_page_of_a_thread_has_the_parent_and_a_reply() {
    LocalNode::acme_with(config(), async |node| {
        let (ann, channel) = node.person_in("ann", "tea").await;
        let parent = post_large(node, &ann, &channel, None).await;
        let mut expected = Vec::new();
        for _ in 0..3 {
            expected.extend([parent.clone(), post_large(node, &ann, &channel, parent.as_str()).await]);
        }
        let args = json!({ "channel": channel, "ts": parent });
        let (entries, _) = read_all(node, &ann, ("conversations.replies", "/messages"), args).await;
        assert_eq!(Vec::from_iter(entries.iter().map(|message| message["ts"].clone())), expected);
    });
}

#[test]
fn rtm_start_omits_latest_messages_beyond_its_limit() {
    LocalNode::acme_with(config(), async |node| {
        let ann = node.person("ann").await;
        for number in 0..MESSAGES {
            post_large(node, &ann, &node.channel(&ann, &format!("c{number}")).await, None).await;
        }
        let start = node.answer(&ann, "rtm.start", json!({})).await;
        let channels = start["channels"].array();
        let whole = channels.iter().filter(|channel| channel["latest"]["attachments"] == attachments());
        assert_eq!((whole.count(), &start["warning"]), (7, &json!("latest_omitted")));
        assert!(channels.len() >= MESSAGES);
    });
}

#[test]
fn lists_of_large_items_are_shortened_and_continue() {
    LocalNode::acme_with(config(), async |node| {
        let (ann, channel) = node.person_in("ann", "tea").await;
        let texts = Vec::from_iter((0..72).map(|number| format!("{number} {}", "x".repeat(60_000))));
        let now_s = node.context.host.now_us() / 1_000_000;
        for (number, text) in (1..).zip(&texts) {
            let time = now_s + 3600 * number;
            let args = json!({
                "channel_id": channel, "text": text, "emoji": text, "description": text, "time": time,
                "name": format!("g{number}"), "title": "t", "type": "link", "link": "https://example.org",
            });
            for method in ["reminders.add", "bookmarks.add", "usergroups.create"] {
                node.ok(&ann, method, args.clone()).await;
            }
            let later = json!({ "channel": channel, "text": text, "post_at": time });
            node.ok(&ann, "chat.scheduleMessage", later).await;
        }
        let cases = [
            (("reminders.list", "/reminders"), "text"),
            (("bookmarks.list", "/bookmarks"), "emoji"),
            (("usergroups.list", "/usergroups"), "description"),
            (("chat.scheduledMessages.list", "/scheduled_messages"), "text"),
        ];
        for (method, field) in cases {
            let (entries, pages) = read_all(node, &ann, method, json!({ "channel_id": channel })).await;
            let mut listed = Vec::from_iter(entries.iter().filter_map(|entry| entry[field].as_str()));
            // User groups are listed by id.
            if field == "description" {
                listed.sort_by_key(|listed| texts.iter().position(|text| text == listed));
            }
            assert!(listed == texts && pages == 2, "{method:?}: {} entries in {pages} pages", listed.len());
        }
    });
}

#[test]
fn settings_cannot_grow_beyond_a_mebibyte_but_can_shrink() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let large = json!(["x".repeat(60_000)]);
        let prefs: Value = (0..17).map(|number| (format!("p{number}"), large.clone())).collect();
        node.ok(&ann, "users.prefs.set", json!({ "prefs": prefs })).await;
        let more = json!({ "name": "more", "value": large });
        node.refuses(&ann, "users.prefs.set", more.clone(), "limit_reached").await;
        node.ok(&ann, "users.prefs.set", json!({ "name": "p0", "value": "" })).await;
        assert!(node.ok(&ann, "users.prefs.set", more).await["prefs"]["more"] == large);
    });
}
