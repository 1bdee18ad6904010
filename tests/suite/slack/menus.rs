//! App interactions: shortcuts, external select menus and the App Home. Also covers updating an app's manifest.

use super::apps::{AppScene, app, manifest_named, next_event, next_payload, with_features};
use crate::prelude::in_process::*;

/// Returns a manifest with one message shortcut and one global shortcut.
fn shortcuts() -> Value {
    with_features(json!({ "shortcuts": [
        { "name": "Ship it", "callback_id": "ship", "type": "global" },
        { "name": "Blame", "callback_id": "blame", "type": "message", "description": "Who was it?" },
    ] }))
}

/// Returns the action ids of all shortcuts, by callback id.
async fn ids(node: &LocalNode, who: &SlackUser) -> Value {
    let listed = node.ok(who, "client.appCommands", json!({})).await;
    let actions = listed["app_actions"].array().iter().flat_map(|app| app["actions"].array());
    actions.map(|one| (one["callback_id"].str(), one["action_id"].clone())).collect()
}

#[test]
fn message_and_global_shortcuts_reach_their_app() {
    LocalNode::acme(async |node| {
        let AppScene { ann, token, tea, .. } = AppScene::new(node, shortcuts()).await;
        let mut socket = node.app(&token).await;
        let ts = node.post(&ann, &tea, "it broke").await;
        let ids = ids(node, &ann).await;
        node.ok(&ann, "apps.actions.v2.execute", json!({ "action_id": ids["ship"] })).await;
        let interaction = next_payload(&mut socket, "type", "shortcut").await;
        assert_eq!(interaction["callback_id"], "ship");
        assert_eq!(interaction["user"]["id"], ann.id);
        assert_eq!((interaction["trigger_id"].is_string(), interaction.get("response_url")), (true, None));
        let about = json!({ "channel_id": tea, "message_ts": ts });
        let blame = json!({ "action_id": ids["blame"], "context": about });
        node.ok(&ann, "apps.actions.v2.execute", blame).await;
        let interaction = next_payload(&mut socket, "type", "message_action").await;
        assert_fields(&interaction, json!({ "callback_id": "blame", "message_ts": ts }));
        assert_eq!(interaction["message"]["text"], "it broke");
        assert_eq!(interaction["channel"]["id"], tea);
        assert!(interaction["response_url"].is_string());
        let refused = async |args: Value| node.error(&ann, "apps.actions.v2.execute", args).await;
        assert_eq!(refused(json!({ "action_id": "Aa0" })).await, "action_not_found");
        assert_eq!(refused(json!({ "action_id": ids["blame"] })).await, "channel_not_found");
        let eve = node.person("eve").await;
        let about = json!({ "action_id": ids["blame"], "context": { "channel_id": tea, "message_ts": ts } });
        node.refuses(&eve, "apps.actions.v2.execute", about.clone(), "not_in_channel").await;
        let blind = node.scoped(&ann, &["chat:write"]).await;
        node.refuses(&blind, "apps.actions.v2.execute", about, "missing_scope").await;
        let word = json!({ "channel": tea, "command": ids["ship"] });
        node.refuses(&ann, "chat.command", word, "command_not_found").await;
    });
}

#[test]
fn external_select_gets_its_options_from_the_app() {
    LocalNode::acme(async |node| {
        let AppScene { ann, bot, token, tea } = AppScene::invited(node, manifest_named("deployer")).await;
        let menu = json!([{ "type": "actions", "block_id": "b", "elements": [
            { "type": "external_select", "action_id": "city", "placeholder": { "type": "plain_text", "text": "?" } },
            { "type": "button", "action_id": "go", "text": { "type": "plain_text", "text": "Go" } },
        ] }]);
        let post = json!({ "channel": tea, "text": "where?", "blocks": menu });
        let ts = node.ok(&bot, "chat.postMessage", post).await["ts"].clone();
        let typed = |menu: &str| {
            let container = json!({ "type": "message", "channel_id": tea, "message_ts": ts });
            json!({ "action_id": menu, "block_id": "b", "container": container, "value": "Ber" })
        };
        let mut socket = node.app(&token).await;
        let known = json!([{ "text": { "type": "plain_text", "text": "Berlin" }, "value": "10117" }]);
        let app_task = async {
            let frame = socket.find_unchecked(|frame| frame["payload"]["type"] == "block_suggestion").await;
            assert_fields(&frame["payload"], json!({ "value": "Ber", "action_id": "city" }));
            let response = json!({ "options": known, "text": "nobody asked for this" });
            socket.send(&json!({ "envelope_id": frame["envelope_id"], "payload": response })).await;
        };
        let (offered, ()) = futures::join!(node.ok(&ann, "blocks.suggestions", typed("city")), app_task);
        assert_eq!((&offered["options"], offered.get("text")), (&known, None));
        node.refuses(&ann, "blocks.suggestions", typed("go"), "action_not_found").await;
        drop(socket);
        node.refuses(&ann, "blocks.suggestions", typed("city"), "operation_timeout").await;
    });
}

#[test]
fn app_receives_app_home_opened_and_publishes_a_view() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let (bot, token) = app(node, manifest_named("deployer")).await;
        let mut socket = node.app(&token).await;
        let mut own = node.rtm(&ann).await;
        let direct = node.direct(&ann, &bot.id).await;
        node.ok(&ann, "apps.home.dispatchOpenEvent", json!({ "id": direct, "type": "home" })).await;
        let opened = next_event(&mut socket, "type", "app_home_opened").await;
        assert_fields(&opened, json!({ "user": ann.id, "tab": "home", "channel": direct }));
        assert_eq!(opened.get("view"), None);
        let page = json!({ "type": "home", "blocks": [{ "type": "divider", "block_id": "d" }] });
        node.ok(&bot, "views.publish", json!({ "user_id": ann.id, "view": page })).await;
        let shown = own.until("view_opened").await["view"].clone();
        let info = json!({ "channel": direct, "return_app_home": true });
        let home_view = node.ok(&ann, "conversations.info", info).await["home_view"].clone();
        assert_fields(&shown, json!({ "id": home_view["id"], "blocks": home_view["blocks"] }));
        assert_eq!((&home_view["blocks"], &home_view["bot_id"].is_string()), (&page["blocks"], &true));
        let bob = node.person("bob").await;
        let other = json!({ "id": node.direct(&ann, &bob.id).await });
        node.refuses(&ann, "apps.home.dispatchOpenEvent", other, "app_not_found").await;
    });
}

#[test]
fn manifest_update_changes_the_app_and_keeps_its_tokens() {
    LocalNode::acme(async |node| {
        let manifest = |second: &str| {
            with_features(json!({ "slash_commands": [{ "command": "/deploy" }, { "command": second }] }))
        };
        let AppScene { ann, bot, token, tea } = AppScene::new(node, manifest("/undo")).await;
        let mut socket = node.app(&token).await;
        let mut after = manifest("/redo");
        let args = |manifest: &Value| json!({ "user": "deployer", "manifest": manifest });
        assert_eq!(node.operate("app.change", args(&after)).await, json!({ "id": bot.id }));
        let command_args = |word: &str| json!({ "channel": tea, "command": word });
        node.refuses(&ann, "chat.command", command_args("/undo"), "command_not_found").await;
        node.ok(&ann, "chat.command", command_args("/redo")).await;
        next_payload(&mut socket, "command", "/redo").await;
        after["oauth_config"] = json!({ "scopes": { "bot": ["commands"] } });
        let changed = node.operate("app.change", args(&after)).await;
        let narrow = SlackUser::holding(&changed["environment"]["SLACK_BOT_TOKEN"]);
        let post = json!({ "channel": tea, "text": "hi" });
        node.refuses(&narrow, "chat.postMessage", post, "missing_scope").await;
        node.ok(&bot, "auth.test", json!({})).await;
    });
}
