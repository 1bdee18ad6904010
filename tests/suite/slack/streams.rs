//! Streamed messages: `chat.startStream`, `chat.appendStream` and `chat.stopStream`.

use super::block_kit::call_twice;
use crate::prelude::in_process::*;

/// Starts an empty stream in a thread of a direct conversation. Returns the user, the bot and the stream's arguments.
async fn start(node: &LocalNode) -> (SlackUser, SlackUser, Value) {
    let ann = node.person("ann").await;
    let bot = node.bot("helper").await;
    let asked = node.ok(&ann, "chat.postMessage", json!({ "channel": bot.id, "text": "hi" })).await;
    let thread = json!({ "channel": asked["channel"], "thread_ts": asked["ts"] });
    let started = node.ok(&bot, "chat.startStream", thread).await;
    (ann, bot, json!({ "channel": started["channel"], "ts": started["ts"] }))
}

fn with(stream: &Value, name: &str, value: impl Into<Value>) -> Value {
    stream.with(json!({ name: value.into() }))
}

#[test]
fn members_watch_a_stream_grow_until_it_stops() {
    LocalNode::acme(async |node| {
        let (ann, bot, stream) = start(node).await;
        let mut rtm = node.rtm(&ann).await;
        node.ok(&bot, "chat.appendStream", with(&stream, "markdown_text", "**gre")).await;
        let changed = rtm.find(|frame| frame["subtype"] == "message_changed").await;
        assert_eq!(changed["message"]["streaming_state"], "in_progress");
        let task = |status| json!({ "type": "task_update", "id": "t", "title": "Brew", "status": status });
        let chunks = json!([{ "type": "markdown_text", "text": "en**" }, task("pending"), task("complete")]);
        call_twice(node, &bot, "chat.appendStream", with(&stream, "chunks", chunks)).await;
        let stop = with(&stream, "blocks", json!([{ "type": "divider" }]));
        let message = call_twice(node, &bot, "chat.stopStream", stop).await["message"].clone();
        assert_fields(&message, json!({ "text": "*green*", "streaming_state": "completed" }));
        assert_eq!(column(&message["blocks"], "type"), ["markdown", "task_card", "divider"]);
        assert_eq!(message["blocks"][1]["status"], "complete");
        for method in ["chat.appendStream", "chat.stopStream"] {
            let late = with(&stream, "markdown_text", "late");
            node.refuses(&bot, method, late, "message_not_in_streaming_state").await;
        }
    });
}

#[test]
fn concurrent_pieces_are_all_kept() {
    LocalNode::acme(async |node| {
        let (_, bot, stream) = start(node).await;
        join_all((0..10).map(|_| node.ok(&bot, "chat.appendStream", with(&stream, "markdown_text", "a"))))
            .await;
        assert_eq!(node.ok(&bot, "chat.stopStream", stream).await["message"]["text"], "a".repeat(10));
    });
}

#[test]
fn a_refused_piece_changes_nothing_and_the_stream_can_still_stop() {
    LocalNode::acme_with(Config { message_edits_max: 1, ..LocalNode::api_config() }, async |node| {
        let (ann, bot, stream) = start(node).await;
        let append = with(&stream, "markdown_text", "a");
        node.refuses(&ann, "chat.appendStream", append.clone(), "message_not_owned_by_app").await;
        for (args, error) in [
            (with(&stream, "chunks", json!([{ "type": "song" }])), "invalid_chunks"),
            (with(&stream, "chunks", json!([{ "type": "blocks", "blocks": [1] }])), "invalid_blocks"),
            (with(&stream, "markdown_text", "a".repeat(1001)), "msg_too_long"),
            (with(&append, "ts", "1.5"), "message_not_found"),
        ] {
            node.refuses(&bot, "chat.appendStream", args, error).await;
        }
        node.ok(&bot, "chat.appendStream", append.clone()).await;
        node.refuses(&bot, "chat.appendStream", append, "edit_window_closed").await;
        assert_eq!(node.ok(&bot, "chat.stopStream", stream).await["message"]["text"], "a");
    });
}

#[test]
fn an_update_replaces_the_message_and_ends_its_stream() {
    LocalNode::acme(async |node| {
        let (_, bot, stream) = start(node).await;
        let append = with(&stream, "markdown_text", "old");
        node.ok(&bot, "chat.appendStream", append.clone()).await;
        assert_eq!(node.ok(&bot, "chat.update", with(&stream, "text", "new")).await["text"], "new");
        node.refuses(&bot, "chat.appendStream", append, "message_not_in_streaming_state").await;
    });
}

#[test]
fn a_tasks_texts_are_appended_and_a_plan_without_tasks_is_dropped() {
    LocalNode::acme(async |node| {
        let (_, bot, stream) = start(node).await;
        let blocks = async |chunks: Value| {
            let start = json!({ "channel": stream["channel"], "thread_ts": stream["ts"], "task_display_mode": "plan" });
            let ts = node.ok(&bot, "chat.startStream", start).await["ts"].take();
            let stop = stream.with(json!({ "ts": ts, "markdown_text": "so", "chunks": chunks }));
            node.ok(&bot, "chat.stopStream", stop).await["message"]["blocks"].take()
        };
        assert_eq!(column(&blocks(json!([])).await, "type"), ["markdown"]);
        let task = json!({ "type": "task_update", "id": "t", "title": "Brew", "status": "complete" });
        let pieces = ["a", "b"].map(|text| task.with(json!({ "details": text, "output": text })));
        let planned = blocks(json!(pieces)).await;
        assert_eq!(column(&planned, "type"), ["markdown", "plan"]);
        for field in ["details", "output"] {
            assert_eq!(planned[1]["tasks"][0][field]["elements"][0]["elements"][0]["text"], "ab");
        }
    });
}
