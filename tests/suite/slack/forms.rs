//! Files and rich text in modals, and the buttons and menus of legacy attachments.

use super::apps::{deploy, next_payload};
use super::block_actions::deployer;
use super::files::download_as;
use crate::prelude::in_process::*;

#[test]
fn an_app_reads_the_submitters_own_files_and_no_others() {
    LocalNode::acme(async |node| {
        let bob = node.person("bob").await;
        let other = node.bot("other").await;
        let (ann, bot, tea, mut socket) = deployer(node).await;
        let label = json!({ "type": "plain_text", "text": "x" });
        let input = json!({ "type": "file_input", "action_id": "a", "filetypes": ["txt"], "max_files": 1 });
        let view = json!({ "type": "modal", "title": label, "blocks": [
            { "type": "input", "block_id": "f", "label": label, "element": input },
            { "type": "input", "block_id": "r", "label": label, "element": { "type": "rich_text_input" } },
        ] });
        let open =
            json!({ "trigger_id": deploy(node, &ann, &tea, &mut socket).await["trigger_id"], "view": view });
        let id = node.answer(&bot, "views.open", open).await["view"]["id"].take();
        let upload = async |user: &SlackUser, name: &str| {
            let made = node.ok(user, "files.upload", json!({ "content": "tea", "filename": name })).await;
            json!({ "id": made["file"]["id"], "url_private": "https://elsewhere.example/" })
        };
        let own = upload(&ann, "a.txt").await;
        let rich = json!({ "type": "rich_text", "elements": [] });
        let with = |files: Value| {
            let values =
                json!({ "f": { "a": { "files": files } }, "r": { "a": { "rich_text_value": rich } } });
            json!({ "view_id": id, "state": { "values": values } })
        };
        for (files, code) in [
            (json!([upload(&bob, "b.txt").await]), "file_not_found"),
            (json!([upload(&ann, "a.csv").await]), "invalid_file_type"),
            (json!([own, own]), "too_many_files"),
        ] {
            node.refuses(&ann, "views.submit", with(files), code).await;
        }
        node.refuses(&bot, "files.info", json!({ "file": own["id"] }), "file_not_found").await;
        node.ok(&ann, "views.submit", with(json!([own]))).await;
        let sent = next_payload(&mut socket, "type", "view_submission").await;
        let values = &sent["view"]["state"]["values"];
        assert_eq!(values["r"]["a"]["rich_text_value"], rich);
        let url = &values["f"]["a"]["files"][0]["url_private"];
        assert_eq!(download_as(node, &bot, url).await.unwrap(), b"tea");
        assert_eq!(download_as(node, &other, url).await.unwrap_err(), "file_not_found");
        node.ok(&ann, "files.delete", json!({ "file": own["id"] })).await;
        assert_eq!(download_as(node, &bot, url).await.unwrap_err(), "file_not_found");
    });
}

#[test]
fn legacy_buttons_and_menus_reach_the_app_whose_response_replaces_the_message() {
    LocalNode::acme(async |node| {
        let (ann, bot, tea, mut socket) = deployer(node).await;
        node.invite(&ann, &tea, &bot.id).await;
        let attachments = json!([{ "callback_id": "order", "actions": [
            { "type": "button", "name": "tea", "text": "Green", "value": "green" },
            { "type": "button", "name": "tea", "text": "Black", "value": "black" },
            { "type": "select", "name": "size", "options": [{ "text": "Pot", "value": "pot" }] },
            { "type": "select", "name": "shop", "data_source": "external" },
        ] }]);
        let post = json!({ "channel": tea, "text": "Which?", "attachments": attachments });
        let ts = node.ok(&bot, "chat.postMessage", post).await["ts"].take();
        let container = json!({ "channel_id": tea, "message_ts": ts });
        let input =
            |name, value| json!({ "container": container, "attachment_id": 1, "name": name, "value": value });
        for forged in [input("tea", "white"), input("size", "barrel")] {
            node.refuses(&ann, "chat.attachmentAction", forged, "action_not_found").await;
        }
        let mut act = async |input| {
            node.ok(&ann, "chat.attachmentAction", input).await;
            next_payload(&mut socket, "type", "interactive_message").await
        };
        let chosen = act(input("size", "pot")).await;
        assert_eq!(chosen["actions"][0]["selected_options"], json!([{ "value": "pot" }]));
        let sent = act(input("tea", "black")).await;
        assert_eq!(sent["actions"], json!([{ "type": "button", "name": "tea", "value": "black" }]));
        assert_eq!([&sent["callback_id"], &sent["original_message"]["text"]], ["order", "Which?"]);

        let options = json!([{ "text": "Corner", "value": "1" }]);
        let answer = async {
            let frame = socket.find_unchecked(|frame| frame["payload"]["value"] == "Co").await;
            socket
                .send(&json!({ "envelope_id": frame["envelope_id"], "payload": { "options": options } }))
                .await;
        };
        let (offered, ()) =
            futures::join!(node.ok(&ann, "chat.attachmentSuggestion", input("shop", "Co")), answer);
        assert_eq!(offered["options"], options);

        node.respond(sent["response_url"].after("/respond/"), json!({ "text": "Black" })).await;
        let history = node.history(&ann, &tea).await;
        assert_fields(&history[0], json!({ "ts": ts, "text": "Black", "attachments": null }));
    });
}
