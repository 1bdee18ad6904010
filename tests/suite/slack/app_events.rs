//! The events that only apps receive, links and their unfurls, and the warnings about a manifest.

mod links;

use super::apps::{AppScene, next_envelope, next_event, next_payload, with_events, with_features};
use super::event_scopes::replay;
use super::method_table::is_write_mode;
use crate::prelude::in_process::*;

const LINK: &str = "https://wiki.example/a";

fn manifest(events: &[&str]) -> Value {
    let scopes = [
        "app_mentions:read",
        "channels:history",
        "chat:write",
        "links:read",
        "links:write",
        "metadata.message:read",
        "users:read",
    ];
    let metadata = json!([{ "app_id": "*", "event_type": "order" }]);
    with_events(json!({ "bot_events": events, "metadata_subscriptions": metadata })).with(json!({
        "features": { "unfurl_domains": ["wiki.example"] },
        "oauth_config": { "scopes": { "bot": scopes } },
    }))
}

async fn next(socket: &mut SlackSocket) -> Value {
    next_envelope(socket, |_| true).await["payload"]["event"].take()
}

async fn edit(node: &LocalNode, who: &SlackUser, channel: &str, ts: &str, text: &str) {
    node.ok(who, "chat.update", json!({ "channel": channel, "ts": ts, "text": text })).await;
}

#[test]
fn a_deletion_names_its_message_without_the_text_also_in_a_replay() {
    LocalNode::acme(async |node| {
        let AppScene { ann, bot, token, tea } = AppScene::invited(node, manifest(&["message"])).await;
        let mut socket = node.app(&token).await;
        let parent = node.post(&ann, &tea, "help").await;
        let reply = json!({ "channel": tea, "thread_ts": parent, "text": "secret" });
        let ts = node.ok(&ann, "chat.postMessage", reply).await["ts"].take();
        next_event(&mut socket, "text", "secret").await;
        node.ok(&ann, "chat.delete", json!({ "channel": tea, "ts": ts })).await;
        let live = next_event(&mut socket, "subtype", "message_deleted").await;
        assert_fields(
            &live["previous_message"],
            json!({ "ts": ts, "user": ann.id, "thread_ts": parent, "text": "" }),
        );
        assert!(!live.to_string().contains("secret"), "{live}");
        assert_eq!(replay(node, &ann.workspace, &bot.id, &[tea]).await.last(), Some(&live));
    });
}

#[test]
fn an_edit_announces_what_it_adds_and_the_apps_own_message_nothing() {
    LocalNode::acme(async |node| {
        let AppScene { ann, bot, token, tea } =
            AppScene::invited(node, manifest(&["app_mention", "link_shared"])).await;
        let mut socket = node.app(&token).await;
        let mention = format!("<@{}>", bot.id);
        node.post(&bot, &tea, &format!("{mention} {LINK}")).await;
        node.post(&ann, &tea, &format!("<@{}1>", bot.id)).await;
        let ts = node.post(&ann, &tea, LINK).await;
        assert_fields(&next(&mut socket).await, json!({ "type": "link_shared", "message_ts": ts }));
        edit(node, &ann, &tea, &ts, &format!("{mention} {LINK}")).await;
        let mentioned = next(&mut socket).await;
        assert_fields(&mentioned, json!({ "type": "app_mention", "ts": ts, "channel": tea }));
        assert_eq!(mentioned["edited"]["user"], *ann.id);
        edit(node, &ann, &tea, &ts, &format!("{mention} {LINK} {LINK}2")).await;
        assert_eq!(
            next(&mut socket).await["links"],
            json!([{ "url": format!("{LINK}2"), "domain": "wiki.example" }])
        );
        let alert = json!({ "channel": tea, "text": "Alert", "attachments": [{ "text": mention }] });
        node.ok(&ann, "chat.postMessage", alert).await;
        assert_fields(&next(&mut socket).await, json!({ "type": "app_mention", "text": "Alert" }));
    });
}

#[test]
fn an_app_unfurls_without_its_bot_only_in_public_channels() {
    LocalNode::acme(async |node| {
        start_notifier(&node.context, None, Duration::ZERO);
        let AppScene { ann, bot, token, tea } = AppScene::new(node, manifest(&["link_shared"])).await;
        let private =
            node.ok(&ann, "conversations.create", json!({ "name": "plans", "is_private": true })).await;
        let private = private["channel"]["id"].str();
        let mut socket = node.app(&token).await;
        let hidden = json!({ "channel": private, "ts": node.post(&ann, private, LINK).await });
        let ts = node.post(&ann, &tea, &format!("{LINK} secret")).await;
        let event = next(&mut socket).await;
        assert_fields(&event, json!({ "channel": tea, "message_ts": ts, "is_bot_user_member": false }));
        let by_id = json!({
            "unfurl_id": event["unfurl_id"], "source": event["source"], "unfurls": { LINK: { "text": "A" } },
        });
        node.ok(&bot, "chat.unfurl", by_id.clone()).await;
        let history = node.ok(&ann, "conversations.history", json!({ "channel": tea })).await;
        assert_eq!(history["messages"][0]["attachments"][0]["text"], "A");
        for (change, error) in [
            (hidden, "cannot_unfurl_url"),
            (json!({ "unfurls": { "https://wiki.example/a> sec": { "text": "A" } } }), "cannot_unfurl_url"),
            (json!({ "unfurl_id": "x" }), "invalid_unfurl_id"),
            (json!({ "source": "" }), "missing_source"),
            (json!({ "source": "composer" }), "invalid_source"),
        ] {
            node.refuses(&bot, "chat.unfurl", by_id.with(change), error).await;
        }
        let second = node.post(&ann, &tea, LINK).await;
        assert_eq!(next(&mut socket).await["message_ts"], *second, "the unfurl causes no event");
        node.ok(&ann, "chat.delete", json!({ "channel": tea, "ts": second })).await;
        assert_eq!(
            replay(node, &ann.workspace, &bot.id, &[]).await.len(),
            1,
            "a deleted link is not replayed"
        );
        node.operate("channel.make_private", json!({ "channel": tea })).await;
        assert!(replay(node, &ann.workspace, &bot.id, &[]).await.is_empty());
    });
}

#[test]
fn an_app_asks_the_author_of_a_link_to_sign_in() {
    LocalNode::acme(async |node| {
        let AppScene { ann, bot, tea, .. } = AppScene::new(node, manifest(&[])).await;
        let ts = node.post(&ann, &tea, LINK).await;
        let prompt =
            json!({ "channel": tea, "ts": ts, "user_auth_message": "Connect.", "user_auth_url": LINK });
        let mut rtm = node.rtm(&ann).await;
        node.ok(&bot, "chat.unfurl", prompt.clone()).await;
        let shown = rtm.find(|frame| frame["is_ephemeral"] == true).await;
        assert_fields(&shown, json!({ "user": bot.id, "text": format!("Connect. <{LINK}|Sign in>") }));
        for (change, error) in [
            (json!({ "ts": node.post(&ann, &tea, "no link").await }), "cannot_unfurl_url"),
            (json!({ "user_auth_url": "ftp://wiki.example/" }), "invalid_arguments"),
        ] {
            node.refuses(&bot, "chat.unfurl", prompt.with(change), error).await;
        }
    });
}

#[test]
fn metadata_events_follow_the_subscriptions_and_need_their_scope() {
    LocalNode::acme(async |node| {
        let types = ["message_metadata_posted", "message_metadata_updated", "message_metadata_deleted"];
        let AppScene { ann, bot, token, tea } = AppScene::invited(node, manifest(&types)).await;
        let mut socket = node.app(&token).await;
        let data = |kind: &str, step: u8| json!({ "event_type": kind, "event_payload": { "step": step } });
        let post = |metadata: Value| json!({ "channel": tea, "text": "x", "metadata": metadata });
        node.ok(&bot, "chat.postMessage", post(data("other", 1))).await;
        let ts = node.ok(&bot, "chat.postMessage", post(data("order", 1))).await["ts"].take();
        assert_fields(&next(&mut socket).await, json!({ "type": types[0], "message_ts": ts }));
        edit(node, &bot, &tea, ts.str(), "the same metadata").await;
        node.ok(&bot, "chat.update", post(data("order", 2)).with(json!({ "ts": ts }))).await;
        let updated =
            json!({ "type": types[1], "previous_metadata": data("order", 1), "metadata": data("order", 2) });
        assert_fields(&next(&mut socket).await, updated);
        node.ok(&bot, "chat.delete", json!({ "channel": tea, "ts": ts })).await;
        let deleted = next(&mut socket).await;
        assert_eq!(deleted["type"], types[2]);
        assert_eq!(deleted["previous_metadata"], json!({ "event_type": "order", "event_payload": {} }));
        node.ok(&bot, "chat.postMessage", post(data("order", 3))).await;
        let unscoped = manifest(&types).with(json!({ "oauth_config": {} }));
        node.operate("app.change", json!({ "user": "deployer", "manifest": unscoped })).await;
        assert!(replay(node, &ann.workspace, &bot.id, &[tea]).await.is_empty());
    });
}

#[test]
fn only_a_new_status_gives_user_status_changed() {
    LocalNode::acme(async |node| {
        let [profile, status] = ["user_profile_changed", "user_status_changed"];
        let AppScene { ann, bot, .. } = AppScene::new(node, manifest(&[profile, status])).await;
        for field in ["title", "status_text", "phone"] {
            node.ok(&ann, "users.profile.set", json!({ "profile": { field: "1" } })).await;
        }
        let events = replay(node, &ann.workspace, &bot.id, &[]).await;
        assert_eq!(
            Vec::from_iter(events.iter().map(|event| event["type"].str())),
            [profile, profile, status, profile]
        );
    });
}

#[test]
fn a_command_escapes_the_names_that_its_bot_may_see() {
    LocalNode::acme(async |node| {
        let commands = json!([{ "command": "/raw" }, { "command": "/kudos", "should_escape": true }]);
        let AppScene { ann, token, tea, .. } =
            AppScene::new(node, with_features(json!({ "slash_commands": commands }))).await;
        node.ok(&ann, "conversations.create", json!({ "name": "plans", "is_private": true })).await;
        let mut socket = node.app(&token).await;
        let typed = format!("@ann & @nobody #tea #plans {LINK}");
        let escaped = format!("<@{}|ann> &amp; @nobody <#{tea}|tea> #plans <{LINK}>", ann.id);
        for (command, text) in [("/raw", &typed), ("/kudos", &escaped)] {
            node.ok(&ann, "chat.command", json!({ "channel": tea, "command": command, "text": typed })).await;
            assert_eq!(next_payload(&mut socket, "command", command).await["text"], *text);
        }
    });
}

#[test]
fn a_manifest_is_told_what_has_no_effect_and_keeps_the_rest() {
    LocalNode::acme(async |node| {
        let mut manifest =
            manifest(&["app_uninstalled", "function_executed", "message.chanels", "link_shared"]);
        manifest["features"] = json!({
            "agent_view": { "agent_description": "Helps" },
            "app_home": { "home_tab_enabled": true, "messages_tab_enabled": false },
            "slash_commands": [{ "command": "/go", "should_escape": true, "hint": "x" }],
        });
        manifest["settings"]["org_deploy_enabled"] = false.into();
        manifest["settings"]["token_rotation_enabled"] = true.into();
        let created = node.operate("app.create", json!({ "manifest": manifest })).await;
        let changed = node.operate("app.change", json!({ "user": "deployer", "manifest": manifest })).await;
        assert_eq!(created["warnings"], changed["warnings"]);
        let named = [
            "messages_tab",
            "slash_commands.hint",
            "token_rotation",
            "no workflows",
            "chanels",
            "unfurl_domains",
        ];
        assert_eq!(created["warnings"].array().len(), named.len(), "{created}");
        for (warning, part) in created["warnings"].array().iter().zip(named) {
            assert!(warning.str().contains(part), "{warning}");
        }
        node.admin("workspace.create", json!({ "name": "other" })).await;
        let client_id = node.operate("app.list", json!({})).await["apps"][0]["client_id"].take();
        node.admin("app.install", json!({ "workspace": "other", "client_id": client_id })).await;
        let shown = node.admin("app.show", json!({ "workspace": "other", "user": "deployer" })).await;
        assert_eq!(shown["warnings"].array()[..], created["warnings"].array()[3..]);
        for path in [
            "/features/agent_view/agent_description",
            "/features/slash_commands/0/should_escape",
            "/settings/event_subscriptions/metadata_subscriptions",
        ] {
            assert_eq!(shown["manifest"].pointer(path), manifest.pointer(path), "{path}");
        }
    });
}

#[test]
fn the_manifests_reference_is_up_to_date() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/app-manifest.md");
    let text = std::fs::read_to_string(path).unwrap();
    let page =
        format!("{}\n{}", text.split_once("\n## ").unwrap().0, actors_apps::manifest::support::reference());
    if is_write_mode() {
        return std::fs::write(path, page).unwrap();
    }
    assert_eq!(text, page, "rerun this test with WAGGLE_TABLE=write");
}

#[test]
fn a_replay_announces_an_edited_messages_mention_and_link_once() {
    LocalNode::acme(async |node| {
        let AppScene { ann, bot, tea, .. } =
            AppScene::invited(node, manifest(&["app_mention", "link_shared"])).await;
        let text = format!("<@{}> {LINK}", bot.id);
        for first in [text.as_str(), "nothing yet"] {
            let ts = node.post(&ann, &tea, first).await;
            edit(node, &ann, &tea, &ts, &format!("{text} now")).await;
        }
        let events = json!(replay(node, &ann.workspace, &bot.id, &[tea]).await);
        assert_eq!(column(&events, "type"), ["app_mention", "link_shared", "app_mention", "link_shared"]);
    });
}

#[test]
fn a_manifest_is_warned_of_unserved_scopes_and_a_second_view() {
    let served: Vec<_> = actors::methods::METHODS.iter().flat_map(|method| method.scopes).collect();
    let manifest = json!({
        "features": { "agent_view": {}, "assistant_view": {} },
        "oauth_config": { "scopes": { "bot": ["canvases:write", "chat:wirte"], "user": served } },
    });
    let warnings = actors_apps::manifest::support::warnings(manifest.as_object().unwrap());
    assert_eq!(warnings.len(), 3, "{warnings:?}");
    for (warning, part) in warnings.iter().zip(["assistant_view", "canvases:write", "chat:wirte"]) {
        assert!(warning.contains(part), "{warning}");
    }
}
