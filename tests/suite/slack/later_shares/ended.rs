//! The end of a file's share by an edit or a deletion, and what a message keeps of the file.

use super::{can_read, image, post_scheduled_now, send, upload};
use crate::prelude::in_process::*;
use crate::slack::apps::{AppScene, with_events};
use crate::slack::event_scopes::replay;
use actors_files::BlobNames;
use actors_store::erasure::deletion_mark_id;
use proto::v1::ItemKind;

async fn has_name(node: &LocalNode, owner: &SlackUser, channel: &str) -> bool {
    let events = node.events(&Context::conversation(&owner.ids().0, &channel.parse().unwrap())).await;
    let history = send(node, owner, "conversations.history", channel, json!({})).await;
    format!("{events:?} {history}").contains("chart.txt")
}

#[test]
fn an_id_in_code_or_in_an_apps_data_neither_keeps_nor_prevents_a_share() {
    LocalNode::acme_with(LocalNode::unthrottled_config(), async |node| {
        let (ann, bob, c) = node.pair_in(["ann", "bob"], "tea").await;
        let file = upload(node, &ann).await;
        let link = file["permalink"].str();
        let button = |value| {
            let text = json!({ "type": "plain_text", "text": "Go" });
            json!([{ "type": "actions", "elements": [{ "type": "button", "text": text, "value": value }] }])
        };
        let code =
            json!({ "type": "rich_text_preformatted", "elements": [{ "type": "text", "text": link }] });
        for rest in [
            json!({ "text": "a", "blocks": button(file["id"].str()) }),
            json!({ "text": "a", "blocks": button(link) }),
            json!({ "text": "a", "blocks": [{ "type": "divider", "block_id": file["id"] }] }),
            json!({ "text": file["id"] }),
            json!({ "text": format!("`{link}`") }),
            json!({ "text": link, "blocks": [{ "type": "rich_text", "elements": [code] }] }),
        ] {
            let ts = send(node, &ann, "chat.postMessage", &c, rest.clone()).await["ts"].take();
            send(node, &ann, "chat.update", &c, json!({ "ts": ts, "text": "a", "blocks": image(&file) }))
                .await;
            assert!(can_read(node, &bob, &file).await, "{rest}");
            send(node, &ann, "chat.update", &c, rest.with(json!({ "ts": ts }))).await;
            assert!(!can_read(node, &bob, &file).await, "{rest}");
        }
    });
}

#[test]
fn a_deleted_file_leaves_no_name_in_the_links_to_it() {
    LocalNode::acme_with(LocalNode::unthrottled_config(), async |node| {
        let (ann, c) = node.person_in("ann", "tea").await;
        let file = upload(node, &ann).await;
        let link = file["permalink"].str();
        let text = format!("See {link}, _{}_.", file["url_private_download"].str());
        let blocks = json!([{ "type": "image", "alt_text": "a", "slack_file": { "url": link } }]);
        let parts = json!({ "text": text, "blocks": blocks, "attachments": [{ "title_link": link }] });
        let ts = send(node, &ann, "chat.postMessage", &c, parts.clone()).await["ts"].take();
        let later = json!({ "text": link, "post_at": node.context.host.now_us() / 1_000_000 + 3600 });
        let scheduled = send(node, &ann, "chat.scheduleMessage", &c, later).await;
        assert!(has_name(node, &ann, &c).await);

        node.ok(&ann, "files.delete", json!({ "file": file["id"] })).await;
        post_scheduled_now(node, &ann, &scheduled).await;
        let folder = link.strip_suffix("chart.txt").unwrap();
        let texts =
            json!([format!("<{folder}file>"), format!("See <{folder}file>, _<{folder}download/file>_.")]);
        let history = async || send(node, &ann, "conversations.history", &c, json!({ "limit": 2 })).await;
        node.until("the post", async || json!(column(&history().await["messages"], "text")) == texts).await;
        assert!(!has_name(node, &ann, &c).await);
        send(node, &ann, "chat.update", &c, parts.with(json!({ "ts": ts }))).await;
        assert!(!has_name(node, &ann, &c).await, "an edit of an earlier copy restores no name");
    });
}

#[test]
fn no_message_gets_a_file_during_its_deletion_and_the_sweep_completes_that() {
    let private = AppendBlocker::new(|log| log.channel.to_string().starts_with('G'));
    LocalNode::acme_with_hook(&private, async |node| {
        let (ann, c) = node.person_in("ann", "tea").await;
        let file = upload(node, &ann).await;
        let message = json!({ "text": "chart", "blocks": image(&file) });
        let own = node.private_channel(&ann, "own").await;
        send(node, &ann, "chat.postMessage", &own, message.clone()).await;
        let later = message.with(json!({ "post_at": node.context.host.now_us() / 1_000_000 + 3600 }));
        let scheduled = send(node, &ann, "chat.scheduleMessage", &c, later).await;

        private.set_mode(AppendMode::Fail);
        assert_eq!(node.answer(&ann, "files.delete", json!({ "file": file["id"] })).await["ok"], false);
        private.set_mode(AppendMode::Pass);
        // A full file storage takes no record of the deletion, and an unreachable one shows none.
        let mut store = node.context.files.store().unwrap().clone();
        let names = BlobNames::new(&ann.ids().0, &file["id"].str().parse().unwrap());
        store.blobs.remove(&names.deletion_record()).await.unwrap();
        assert_eq!(send(node, &ann, "chat.postMessage", &c, message).await["warning"], "file_not_shared");
        post_scheduled_now(node, &ann, &scheduled).await;
        let history = async || send(node, &ann, "conversations.history", &c, json!({})).await;
        node.until("the post", async || history().await["messages"][1]["text"] == "chart").await;
        assert!(!has_name(node, &ann, &c).await);

        store.record_deletion(&names).await.unwrap();
        store.limits.upload_ms = 0;
        node.wait_past_creation(file["id"].str()).await;
        actors_files::sweep::sweep(&node.context, &store).await.unwrap();
        assert!(!can_read(node, &ann, &file).await && !has_name(node, &ann, &own).await);
        let mark = deletion_mark_id(file["id"].str());
        assert_eq!(node.context.item(&ann.log(), ItemKind::FileRecord, &mark).await, Ok(None));
    });
}

#[test]
fn an_app_hears_once_of_a_deleted_file() {
    LocalNode::acme_with(LocalNode::unthrottled_config(), async |node| {
        let manifest = with_events(json!({ "bot_events": ["file_deleted"] }));
        let AppScene { ann, bot, tea, .. } = AppScene::invited(node, manifest).await;
        let cake = node.channel(&ann, "cake").await;
        node.invite(&ann, &cake, &bot.id).await;
        let files = [upload(node, &ann).await, upload(node, &ann).await];
        for file in &files {
            for channel in [&tea, &tea, &cake] {
                send(node, &ann, "chat.postMessage", channel, json!({ "blocks": image(file) })).await;
            }
            node.ok(&ann, "files.delete", json!({ "file": file["id"] })).await;
        }
        let events = json!(replay(node, &ann.workspace, &bot.id, &[tea, cake]).await);
        assert_eq!(json!(column(&events, "file_id")), json!([files[0]["id"], files[1]["id"]]));
    });
}
