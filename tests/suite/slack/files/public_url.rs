//! Stored files, photos and emoji after a change of `actors.public_url`.

use crate::fixtures::local_api::URL;
use crate::prelude::in_process::*;
use crate::slack::apps::{AppScene, manifest_named};
use crate::slack::event_scopes::replay;
use crate::slack::photos::png;
use actors_files::upload::{FileUpload, UploadMetadata};
use base64::prelude::{BASE64_STANDARD, Engine};
use proto::v1::File;

const OLD: &str = "http://old.example/";

/// What a node has stored under the old URL.
struct Stored {
    scene: AppScene,
    /// The timestamp of a message that shares a file by its link.
    ts: String,
    file: Value,
}

async fn fill(node: &LocalNode) -> Stored {
    node.admin("workspace.create", json!({ "name": "acme" })).await;
    let scene = AppScene::invited(node, manifest_named("deployer")).await;
    let AppScene { ann, tea, .. } = &scene;
    let file = node.ok(ann, "files.upload", json!({ "content": "sales" })).await["file"].take();
    let post = json!({ "channel": tea, "text": format!("figures: {}.", file["permalink"].str()) });
    let ts = node.answer(ann, "chat.postMessage", post).await["ts"].str().to_owned();
    node.answer(ann, "pins.add", json!({ "channel": tea, "timestamp": ts })).await;
    let photo = FileUpload::by_token(&node.context, &ann.token, UploadMetadata::default()).await.unwrap();
    node.ok(ann, "users.setPhoto", json!({ "file": finish_upload(photo, &png()).await })).await;
    node.operate("emoji.add", json!({ "name": "logo", "image": BASE64_STANDARD.encode(png()) })).await;
    Stored { scene, ts, file }
}

fn after_the_change(test: impl AsyncFnOnce(&LocalNode, Stored)) {
    let store = MemoryStore::new();
    let mut stored = None;
    let old = Config { public_url: OLD.to_owned(), ..LocalNode::unthrottled_config() };
    LocalNode::bare(store.clone(), old, async |node| stored = Some(fill(node).await));
    LocalNode::bare(store, LocalNode::unthrottled_config(), async |node| test(node, stored.unwrap()).await);
}

#[track_caller]
fn assert_current(shown: &Value, path: &str) {
    let text = shown.to_string();
    assert!(text.contains(&format!("{URL}{path}")) && !text.contains(OLD), "{text}");
}

#[test]
fn replies_and_exports_have_the_current_url() {
    after_the_change(async |node, Stored { scene: AppScene { ann, tea, .. }, ts, file }| {
        let args = json!({
            "channel": tea, "ts": ts, "timestamp": ts, "query": "figures", "user": ann.id, "file": file["id"],
        });
        for (methods, path) in [
            ("conversations.history conversations.replies pins.list reactions.get", "files-pri/"),
            ("search.messages files.info files.list", "files-pri/"),
            ("users.info users.list users.profile.get rtm.start", "files-pub/photos/"),
            ("emoji.list", "files-pub/emoji/"),
        ] {
            for method in methods.split(' ') {
                let mut args = args.clone();
                args.as_object_mut().unwrap().retain(|name, _| method != "reactions.get" || name != "file");
                assert_current(&node.answer(&ann, method, args).await, path);
            }
        }
        assert_current(&node.operate("archive.history", json!({ "channel": tea })).await, "files-pri/");
        assert_current(&node.operate("archive.list_users", json!({})).await, "files-pub/photos/");
        assert_current(&node.operate("emoji.list", json!({})).await, "files-pub/emoji/");
    });
}

#[test]
fn events_have_the_current_url_and_an_edit_keeps_the_share() {
    after_the_change(async |node, Stored { scene: AppScene { ann, tea, .. }, ts, file }| {
        let mut rtm = node.rtm(&ann).await;
        let text = format!("still {}", file["permalink"].str());
        let edited =
            node.answer(&ann, "chat.update", json!({ "channel": tea, "ts": ts, "text": text })).await;
        assert_eq!(edited["message"]["files"][0]["id"], file["id"]);
        assert_current(&edited, "files-pri/");
        assert_current(
            &rtm.find_unchecked(|frame| frame["subtype"] == "message_changed").await,
            "files-pri/",
        );

        let mut native = node.native();
        native.call(json!({ "hello": { "token": ann.token } })).await;
        let workspace = format!("ws:{}", ann.workspace);
        for (log, path) in [(&tea, "files-pri/"), (&workspace, "files-pub/photos/")] {
            assert_current(&native.call(json!({ "range": { "channel": log, "limit": 100 } })).await, path);
        }
        assert_current(&native.call(json!({ "query": { "ids": [ann.id] } })).await, "files-pub/photos/");
        let mut resumed = node.native();
        resumed.send(&json!({ "hello": { "token": ann.token, "cursors": [{ "channel": tea }] } })).await;
        let post = resumed.find_unchecked(|frame| frame.to_string().contains("files-pri")).await;
        assert_current(&post, "files-pri/");
    });
}

#[test]
fn an_app_that_catches_up_gets_the_current_url() {
    after_the_change(async |node, Stored { scene: AppScene { ann, bot, tea, .. }, .. }| {
        let replayed = json!(replay(node, &ann.workspace, &bot.id, &[tea]).await);
        for path in ["files-pri/", "files-pub/photos/", "files-pub/emoji/"] {
            assert_current(&replayed, path);
        }
    });
}

#[test]
fn a_file_that_an_archive_left_on_another_server_keeps_its_url() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let own = node.ok(&ann, "files.upload", json!({ "content": "sales" })).await["file"]["id"].take();
        for (workspace, id) in [("TOTHER", own.str()), (ann.workspace.as_str(), "F0SLACK001")] {
            let url = format!("https://files.example/files-pri/{workspace}-{id}/a.txt");
            let file = File { id: id.to_owned(), url, ..File::default() };
            assert_eq!(*node.context.public_url(&ann.ids().0).file(&file), file);
        }
    });
}
