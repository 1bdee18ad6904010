//! Every entry of JSON refuses deep nesting and says why, and JSON at the limit comes back unchanged.

use super::apps::{AppScene, deploy, deploy_manifest, manifest_named, next_event};
use crate::prelude::in_process::*;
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
        let mut manifest = deploy_manifest();
        manifest["features"]["unfurl_domains"] = json!(["example.org"]);
        let AppScene { ann, bot, token, tea: channel } = AppScene::invited(node, manifest).await;
        let mut socket = node.app(&token).await;
        let ts = node.post(&bot, &channel, "https://example.org/a").await;
        let command = deploy(node, &ann, &channel, &mut socket).await;

        let deep = nested(DEPTH_MAX + 1);
        let list = attachments(DEPTH_MAX + 1);
        let blocks = json!([{ "type": "divider", "x": deep }]);
        let metadata = json!({ "event_type": "t", "event_payload": { "x": deep } });
        let task =
            json!({ "type": "task_update", "id": "1", "title": "t", "status": "pending", "sources": deep });
        let view = |kind: &str| json!({ "type": kind, "title": { "text": "t" }, "blocks": blocks });
        let chunk = json!({ "type": "blocks", "blocks": blocks });
        let trigger = &command["trigger_id"];
        let unfurls = json!({ "https://example.org/a": list[0] });
        let cases = [
            ("chat.postMessage", json!({ "attachments": list }), "invalid_attachments"),
            ("chat.postMessage", json!({ "blocks": blocks.to_string() }), "invalid_blocks"),
            ("chat.postMessage", json!({ "metadata": metadata }), "invalid_metadata_format"),
            ("chat.update", json!({ "attachments": list }), "invalid_attachments"),
            ("chat.postEphemeral", json!({ "user": ann.id, "blocks": blocks }), "invalid_blocks"),
            ("chat.scheduleMessage", json!({ "post_at": 1, "blocks": blocks }), "invalid_blocks"),
            ("chat.startStream", json!({ "chunks": [task] }), "invalid_chunks"),
            ("chat.appendStream", json!({ "chunks": [chunk] }), "invalid_blocks"),
            ("chat.stopStream", json!({ "metadata": metadata }), "invalid_metadata_format"),
            ("chat.unfurl", json!({ "unfurls": unfurls }), "invalid_attachments"),
            ("views.open", json!({ "trigger_id": trigger, "view": view("modal") }), "invalid_arguments"),
            ("views.publish", json!({ "user_id": ann.id, "view": view("home") }), "invalid_arguments"),
            ("views.submit", json!({ "view_id": "V1", "state": deep }), "invalid_arguments"),
            ("blocks.actions", json!({ "container": {}, "actions": deep }), "invalid_arguments"),
            ("users.prefs.set", json!({ "name": "deep", "value": deep }), "invalid_prefs"),
        ];
        for (method, mut args, code) in cases {
            args["channel"] = json!(channel);
            args["ts"] = json!(ts);
            args["text"] = json!("t");
            let is_of_user = ["views.submit", "blocks.actions", "users.prefs.set"].contains(&method);
            let answer = node.answer(if is_of_user { &ann } else { &bot }, method, args).await;
            let why = answer["errors"][0].as_str().unwrap_or_default();
            assert!(answer["error"] == code && why.contains("no more than 56 levels"), "{method}: {answer}");
        }

        let message = json!({ "attachments": list });
        let path = command["response_url"].after("/respond/");
        assert_eq!(node.respond(path, message.clone()).await.1, "invalid_attachments");
        let hook = node.webhook(&bot.id, &channel).await;
        assert_eq!(node.post_webhook(&hook, message).await.1, "invalid_attachments");
    });
}

#[test]
fn json_at_the_limit_reaches_history_rtm_and_apps_unchanged() {
    LocalNode::acme(async |node| {
        let AppScene { ann, token, tea: channel, .. } = AppScene::invited(node, manifest_named("deep")).await;
        let mut socket = node.app(&token).await;
        let mut rtm = node.rtm(&ann).await;
        let list = attachments(DEPTH_MAX);
        let args = json!({ "channel": channel, "text": "deep", "attachments": list });
        let posted = node.ok(&ann, "chat.postMessage", args).await;
        let history = node.history(&ann, &channel).await;
        let event = next_event(&mut socket, "text", "deep").await;
        let frame = rtm.find(|frame| frame["text"] == "deep").await;
        for message in [&posted["message"], &history[0], &event, &frame] {
            assert_eq!(message["attachments"], list);
        }
    });
}
