//! What Waggle adds to a message on arrival: ids, fallback text, links and warnings.

use super::apps::{app, manifest_named, next_payload};
use crate::prelude::*;
use actors_api::Request;

fn section(text: &str) -> Value {
    json!({ "type": "section", "text": { "type": "mrkdwn", "text": text } })
}

fn buttons() -> Value {
    let button =
        |value| json!({ "type": "button", "value": value, "text": { "type": "plain_text", "text": value } });
    json!([{ "type": "actions", "elements": [button("yes"), button("no")] }])
}

/// Calls a method twice under one idempotency key. Returns the response, which must be the same both times.
pub(super) async fn call_twice(node: &LocalNode, user: &SlackUser, method: &str, args: Value) -> Value {
    let request =
        Request { key: Some(node.context.mint('K')), ..api_request(method, Some(&user.token), args) };
    let first = api_call(&node.context, request.clone()).await;
    assert_eq!(first["ok"], true, "{method}: {first}");
    assert_eq!(api_call(&node.context, request).await, first);
    first
}

#[test]
fn a_button_without_ids_can_be_pressed_in_messages_attachments_and_views() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let (bot, token) = app(node, manifest_named("poll")).await;
        let mut socket = node.app(&token).await;
        let post =
            json!({ "channel": ann.id, "blocks": buttons(), "attachments": [{ "blocks": buttons() }] });
        let posted = node.ok(&bot, "chat.postMessage", post).await;
        let message =
            json!({ "type": "message", "channel_id": posted["channel"], "message_ts": posted["ts"] });
        let home = json!({ "user_id": ann.id, "view": { "type": "home", "blocks": buttons() } });
        let view = node.ok(&bot, "views.publish", home).await["view"].clone();
        let block = &posted["message"]["blocks"][0];
        let attached = &posted["message"]["attachments"][0]["blocks"][0];
        assert_ne!(block["block_id"], attached["block_id"]);
        let in_view = json!({ "type": "view", "view_id": view["id"] });
        for (container, block) in [(&message, block), (&message, attached), (&in_view, &view["blocks"][0])] {
            let action =
                json!({ "block_id": block["block_id"], "action_id": block["elements"][1]["action_id"] });
            node.ok(&ann, "blocks.actions", json!({ "container": container, "actions": [action] })).await;
            assert_eq!(next_payload(&mut socket, "type", "block_actions").await["actions"][0]["value"], "no");
        }
    });
}

#[test]
fn a_retried_post_with_generated_ids_takes_effect_once() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let post = json!({ "channel": node.channel(&ann, "tea").await, "blocks": buttons() });
        call_twice(node, &ann, "chat.postMessage", post.clone()).await;
        let mut keyed = post;
        keyed["client_msg_id"] = "once".into();
        let first = node.ok(&ann, "chat.postMessage", keyed.clone()).await;
        assert_eq!(node.ok(&ann, "chat.postMessage", keyed).await, first);
    });
}

#[test]
fn current_types_pass_and_unknown_ones_pass_with_a_warning() {
    LocalNode::acme(async |node| {
        let (ann, tea) = node.person_in("ann", "tea").await;
        let post = async |name: &str, list: Value| {
            node.answer(&ann, "chat.postMessage", json!({ "channel": tea, name: list })).await
        };
        let current = json!([
            { "type": "data_table", "caption": "Stock", "rows": [[{ "type": "raw_text", "text": "green" }]] },
            { "type": "data_visualization", "title": "Sales", "chart": { "type": "pie", "segments": [] } },
        ]);
        let response = post("blocks", current).await;
        assert_eq!(response["message"]["text"], "Stock green\nSales");
        assert_eq!(response.get("warning"), None);
        let unknown = json!([{ "type": "hologram", "block_id": "h", "depth": 3 }]);
        let response = post("blocks", unknown.clone()).await;
        assert_eq!(response["message"]["blocks"], unknown);
        assert_eq!(response["warning"], "unknown_block_type");
        let response = post("attachments", json!([{ "blocks": unknown }])).await;
        let message =
            "[WARN] unknown type was not validated: hologram [json-pointer:/attachments/0/blocks/0/type]";
        assert_eq!(response["response_metadata"]["messages"], json!([message]));
    });
}

#[test]
fn fallback_text_follows_the_blocks_until_the_author_writes_a_text() {
    LocalNode::acme(async |node| {
        let (ann, tea) = node.person_in("ann", "tea").await;
        let posted =
            node.ok(&ann, "chat.postMessage", json!({ "channel": tea, "blocks": [section("one")] })).await;
        assert_eq!(posted["message"]["text"], "one");
        for (text, block, expected) in [("", "two", "two"), ("mine", "three", "mine"), ("", "four", "mine")] {
            let update =
                json!({ "channel": tea, "ts": posted["ts"], "text": text, "blocks": [section(block)] });
            assert_eq!(node.ok(&ann, "chat.update", update).await["text"], expected);
        }
    });
}

#[test]
fn bare_urls_are_linked_wherever_markup_arrives() {
    LocalNode::acme(async |node| {
        let (ann, tea) = node.person_in("ann", "tea").await;
        let bare = "see https://tea.example/a.";
        let linked = "see <https://tea.example/a>.";
        let mut verbatim = section(bare);
        verbatim["text"]["verbatim"] = true.into();
        let post = json!({ "channel": tea, "text": bare, "blocks": [section(bare), verbatim] });
        let message = node.ok(&ann, "chat.postMessage", post).await["message"].clone();
        let texts =
            ["/text", "/blocks/0/text/text", "/blocks/1/text/text"].map(|at| message.pointer(at).unwrap());
        assert_eq!(texts, [linked, linked, bare]);
        node.ok(&ann, "chat.postMessage", json!({ "channel": tea, "markdown_text": bare })).await;
        node.ok(&ann, "files.upload", json!({ "channels": tea, "content": "x", "initial_comment": bare }))
            .await;
        let mut rtm = node.rtm(&ann).await;
        let id = rtm.request(json!({ "type": "message", "channel": tea, "text": bare })).await;
        rtm.find(|frame| frame["reply_to"] == id).await;
        let history = node.ok(&ann, "conversations.history", json!({ "channel": tea, "limit": 3 })).await;
        assert_eq!([0, 1, 2].map(|at| &history["messages"][at]["text"]), [linked; 3]);
    });
}

#[test]
fn a_hash_replaces_a_view_only_once() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let (bot, _) = app(node, manifest_named("poll")).await;
        let home = |text: &str, hash: &Value| {
            let view = json!({ "type": "home", "blocks": [section(text)] });
            json!({ "user_id": ann.id, "hash": hash, "view": view })
        };
        let first = node.ok(&bot, "views.publish", home("first", &Value::Null)).await["view"]["hash"].take();
        let second = call_twice(node, &bot, "views.publish", home("second", &first)).await;
        node.refuses(&bot, "views.publish", home("stale", &first), "hash_conflict").await;
        let calls = ["a", "b", "c"]
            .map(|text| node.answer(&bot, "views.publish", home(text, &second["view"]["hash"])));
        let answers = futures::future::join_all(calls).await;
        let errors: Vec<&str> = answers.iter().filter_map(|answer| answer["error"].as_str()).collect();
        assert_eq!(errors, ["hash_conflict"; 2]);
    });
}
