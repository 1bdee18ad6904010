//! Every entry of JSON refuses deep nesting and says why, and JSON at the limit comes back unchanged.

use super::apps::{app, manifest_named, next_envelope};
use crate::prelude::*;
use actors_api::webhook;
use actors_apps::response;
use actors_model::idempotency::Args;
use actors_model::nesting::DEPTH_MAX;

fn nested(depth: usize) -> Value {
    (0..depth).fold(json!(1), |inner, _| json!([inner]))
}

/// Returns attachments that have this depth in all.
fn attachments(depth: usize) -> Value {
    json!([{ "text": "t", "x": nested(depth - 2) }])
}

#[test]
fn every_entry_refuses_deep_json() {
    LocalNode::acme(async |node| {
        let (ann, channel) = node.person_in("ann", "tea").await;
        let mut manifest = manifest_named("deep");
        manifest["features"] =
            json!({ "slash_commands": [{ "command": "/deep" }], "unfurl_domains": ["example.org"] });
        let (bot, token) = app(node, manifest).await;
        let mut socket = node.app(&token).await;
        node.ok(&ann, "conversations.invite", json!({ "channel": channel, "users": bot.id })).await;
        let ts = node.post(&bot, &channel, "https://example.org/a").await;
        node.ok(&ann, "chat.command", json!({ "channel": channel, "command": "/deep" })).await;
        let command =
            next_envelope(&mut socket, |payload| payload["command"] == "/deep").await["payload"].clone();

        let (deep, list) = (nested(DEPTH_MAX + 1), attachments(DEPTH_MAX + 1));
        let blocks = json!([{ "type": "divider", "x": deep }]);
        let metadata = json!({ "event_type": "t", "event_payload": { "x": deep } });
        let task =
            json!({ "type": "task_update", "id": "1", "title": "t", "status": "pending", "sources": deep });
        let view = |kind: &str| json!({ "type": kind, "title": { "text": "t" }, "blocks": blocks });
        let cases = [
            ("chat.postMessage", json!({ "attachments": list }), "invalid_attachments"),
            ("chat.postMessage", json!({ "blocks": blocks.to_string() }), "invalid_blocks"),
            ("chat.postMessage", json!({ "metadata": metadata }), "invalid_metadata_format"),
            ("chat.update", json!({ "attachments": list }), "invalid_attachments"),
            ("chat.postEphemeral", json!({ "user": ann.id, "blocks": blocks }), "invalid_blocks"),
            ("chat.scheduleMessage", json!({ "post_at": 1, "blocks": blocks }), "invalid_blocks"),
            ("chat.startStream", json!({ "chunks": [task] }), "invalid_chunks"),
            (
                "chat.appendStream",
                json!({ "chunks": [{ "type": "blocks", "blocks": blocks }] }),
                "invalid_blocks",
            ),
            ("chat.stopStream", json!({ "metadata": metadata }), "invalid_metadata_format"),
            (
                "chat.unfurl",
                json!({ "unfurls": { "https://example.org/a": list[0] } }),
                "invalid_attachments",
            ),
            (
                "views.open",
                json!({ "trigger_id": command["trigger_id"], "view": view("modal") }),
                "invalid_arguments",
            ),
            ("views.publish", json!({ "user_id": ann.id, "view": view("home") }), "invalid_arguments"),
            ("views.submit", json!({ "view_id": "V1", "state": deep }), "invalid_arguments"),
            ("blocks.actions", json!({ "container": {}, "actions": deep }), "invalid_arguments"),
            ("users.prefs.set", json!({ "name": "deep", "value": deep }), "invalid_prefs"),
        ];
        for (method, mut args, code) in cases {
            (args["channel"], args["ts"], args["text"]) = (json!(channel), json!(ts), json!("t"));
            let is_of_user = ["views.submit", "blocks.actions", "users.prefs.set"].contains(&method);
            let answer =
                body(&node.call(method, Some(if is_of_user { &ann.token } else { &bot.token }), args).await);
            let why = answer["errors"][0].as_str().unwrap_or_default();
            assert!(answer["error"] == code && why.contains("no more than 56 levels"), "{method}: {answer}");
        }

        let args = Args::from([("attachments".to_owned(), list)]);
        let (_, path) = command["response_url"].as_str().unwrap().split_once("/respond/").unwrap();
        assert_eq!(response::call(&node.context, path, args.clone()).await.body, b"invalid_attachments");
        let hook = json!({ "workspace": "acme", "channel": channel, "user": bot.id });
        let hook = node.admin("webhook.create", hook).await;
        let (_, path) = hook["url"].as_str().unwrap().split_once("/services/").unwrap();
        assert_eq!(webhook::call(&node.context, path, args).await.body, b"invalid_attachments");
    });
}

#[test]
fn json_at_the_limit_reaches_history_rtm_and_apps_unchanged() {
    LocalNode::acme(async |node| {
        let (ann, channel) = node.person_in("ann", "tea").await;
        let (bot, token) = app(node, manifest_named("deep")).await;
        node.ok(&ann, "conversations.invite", json!({ "channel": channel, "users": bot.id })).await;
        let (mut socket, mut rtm) = (node.app(&token).await, node.rtm(&ann).await);
        let list = attachments(DEPTH_MAX);
        let args = json!({ "channel": channel, "text": "deep", "attachments": list });
        let posted = node.ok(&ann, "chat.postMessage", args).await;
        let page = node.ok(&ann, "conversations.history", json!({ "channel": channel })).await;
        let envelope = next_envelope(&mut socket, |payload| payload["event"]["text"] == "deep").await;
        let frame = rtm.find(|frame| frame["text"] == "deep").await;
        for message in [&posted["message"], &page["messages"][0], &envelope["payload"]["event"], &frame] {
            assert_eq!(message["attachments"], list);
        }
    });
}
