//! In-process tests of files: upload, sharing, search, listing, deletion and access control.

mod public_url;

use crate::prelude::in_process::*;
use actors_files::download::Download;
use actors_files::sweep::sweep;
use actors_files::upload::{FileUpload, FileUploadError};
use actors_slack::failure::Failure;

/// A green image of 8 by 4 pixels.
pub(super) const PNG: &str = "89504e470d0a1a0a0000000d49484452000000080000000408020000003cafe9a7000000114944\
                              415478da63506870c08a18a827010074af1c01cf8491400000000049454e44ae426082";

/// Uploads bytes to an upload URL.
async fn upload_to(node: &LocalNode, url: &str, bytes: impl AsRef<[u8]>) -> Result<u64, FileUploadError> {
    let address = url.strip_prefix("http://127.0.0.1:8065/upload/v1/").expect("an upload URL of this node");
    let mut intake = FileUpload::from_url(&node.context, address).await?;
    intake.write(bytes.as_ref().to_vec().into()).await?;
    Ok(intake.finish().await?.1)
}

/// Requests an upload URL and uploads the bytes. Returns the file's id.
async fn upload_file(node: &LocalNode, person: &SlackUser, name: &str, bytes: &str) -> String {
    let args = json!({ "filename": name, "length": bytes.len() });
    let upload = node.ok(person, "files.getUploadURLExternal", args).await;
    assert_eq!(upload_to(node, upload["upload_url"].str(), bytes).await, Ok(bytes.len() as u64));
    upload["file_id"].str().to_owned()
}

/// Uploads a file and shares it in a conversation.
async fn upload_and_share(node: &LocalNode, person: &SlackUser, name: &str, channel: &str) -> String {
    let id = upload_file(node, person, name, "some bytes").await;
    let args = json!({ "files": [{ "id": id }], "channel_id": channel });
    node.ok(person, "files.completeUploadExternal", args).await;
    id
}

/// Downloads a file as the given user. Returns its bytes or the error code.
pub(super) async fn download_as(
    node: &LocalNode,
    person: &SlackUser,
    url: &Value,
) -> Result<Vec<u8>, String> {
    let address = url.str().split_once("/files-pri/").expect("a file URL").1;
    let opened = Download::open(&node.context, &person.token, address).await;
    let file = opened.map_err(|failure: Failure| failure.code.into_owned())?;
    Ok(file.read(0..file.size).await.unwrap().read_to_end().await.unwrap())
}

async fn listed(node: &LocalNode, person: &SlackUser, args: Value) -> Vec<Value> {
    node.ok(person, "files.list", args).await["files"]
        .array()
        .iter()
        .map(|file| file["name"].clone())
        .collect()
}

#[test]
fn browser_media_are_served_with_their_types() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        for (name, kind) in [("a.webm", "video/webm"), ("a.opus", "audio/ogg"), ("a.flac", "audio/flac")] {
            let id = upload_file(node, &ann, name, "\u{1a}\0\0\u{1}").await;
            node.ok(&ann, "files.completeUploadExternal", json!({ "files": [{ "id": id }] })).await;
            let address = format!("{}-{id}/{name}", ann.workspace);
            assert_eq!(Download::open(&node.context, &ann.token, &address).await.unwrap().mimetype, kind);
        }
    });
}

#[test]
fn a_reply_with_a_file_also_goes_to_the_channel_if_its_author_may_post_there() {
    LocalNode::acme(async |node| {
        let (ann, bob, c) = node.pair_in(["ann", "bob"], "tea").await;
        let parent = node.post(&ann, &c, "which one?").await;
        let reply = async || {
            let files = json!([{ "id": upload_file(node, &bob, "a.txt", "green").await }]);
            json!({ "files": files, "channel_id": c, "thread_ts": parent, "reply_broadcast": true })
        };

        node.ok(&bob, "files.completeUploadExternal", reply().await).await;
        let shown = node.history(&ann, &c).await;
        assert_fields(&shown[0], json!({ "subtype": "thread_broadcast", "thread_ts": parent }));
        assert_eq!(column(&shown[0]["files"], "name"), ["a.txt"]);

        node.admin("channel.posting", json!({ "workspace": "acme", "channel": "tea", "mode": "admins" }))
            .await;
        let refusal = "restricted_action_read_only_channel";
        node.refuses(&bob, "files.completeUploadExternal", reply().await, refusal).await;
    });
}

#[test]
fn uploaded_files_are_shared_in_a_thread_once_despite_retries() {
    LocalNode::acme(async |node| {
        let (ann, bob, c) = node.pair_in(["ann", "bob"], "tea").await;
        let parent = node.post(&ann, &c, "which one?").await;
        let first = upload_file(node, &ann, "a.txt", "green\ntea").await;
        let second = upload_file(node, &ann, "b.bin", "\0").await;
        let mut rtm = node.rtm(&bob).await;
        let files = json!([{ "id": first, "title": "Green" }, { "id": second }]);
        let args = json!({
            "files": files.to_string(), "channel_id": c, "thread_ts": parent, "initial_comment": "these",
        });
        let done = node.ok(&ann, "files.completeUploadExternal", args.clone()).await;
        let frame = rtm.until("message").await;
        assert_fields(&frame, json!({ "subtype": "file_share", "thread_ts": parent }));
        assert_eq!(rtm.until("file_shared").await["file_id"], first);
        let share = &done["files"][0]["shares"]["public"][&c][0];
        assert_fields(share, json!({ "ts": frame["ts"], "thread_ts": parent }));
        assert_eq!(column(&done["files"], "title")[..2], ["Green", "b.bin"]);

        let again = node.ok(&ann, "files.completeUploadExternal", args).await;
        assert_eq!(
            again["files"][0]["shares"], done["files"][0]["shares"],
            "a retry does not share the files again"
        );
        let thread = node.ok(&bob, "conversations.replies", json!({ "channel": c, "ts": parent })).await;
        let messages = thread["messages"].array();
        assert_eq!(messages.len(), 2);
        assert_fields(&messages[1], json!({ "text": "these", "upload": true }));
        let shown = &messages[1]["files"];
        assert_eq!(column(shown, "id"), [json!(first), json!(second)]);
        assert_eq!(column(shown, "mode"), ["snippet", "hosted"]);
        // Messages do not include file contents.
        assert_fields(&shown[0], json!({ "lines": 2, "preview": null }));
        for url in ["url_private", "url_private_download"] {
            assert_eq!(download_as(node, &bob, &shown[0][url]).await, Ok(b"green\ntea".to_vec()));
        }
        let info = node.ok(&bob, "files.info", json!({ "file": first })).await;
        assert_eq!((&info["content"], &info["file"]["user"]), (&json!("green\ntea"), &json!(ann.id)));
        assert_fields(&info["file"], json!({ "preview": "green\ntea", "lines_more": 0 }));
        assert_eq!(node.incomplete_upload_blobs(), [""; 0]);
    });
}

#[test]
fn file_access_lasts_only_while_the_user_can_see_a_share() {
    LocalNode::acme(async |node| {
        let [ann, bob, eve] = node.people(["ann", "bob", "eve"]).await;
        let c = node.private_channel(&ann, "secret").await;
        node.invite(&ann, &c, &bob.id).await;
        let own = upload_file(node, &ann, "own.txt", "mine").await;
        let done = node.ok(&ann, "files.completeUploadExternal", json!({ "files": [{ "id": own }] })).await;
        let own_url = done["files"][0]["url_private"].clone();
        let id = upload_and_share(node, &ann, "plan.txt", &c).await;
        let info = node.ok(&bob, "files.info", json!({ "file": id })).await;
        assert_fields(&info["file"], json!({ "groups": [c], "is_public": false }));
        let url = info["file"]["url_private"].clone();
        assert_eq!(download_as(node, &bob, &url).await, Ok(b"some bytes".to_vec()));
        assert_eq!(download_as(node, &ann, &own_url).await, Ok(b"mine".to_vec()));
        for (who, url) in [(&eve, &url), (&eve, &own_url), (&bob, &own_url)] {
            assert_eq!(download_as(node, who, url).await, Err("file_not_found".into()));
        }
        node.refuses(&eve, "files.info", json!({ "file": id }), "file_not_found").await;
        node.ok(&ann, "conversations.kick", json!({ "channel": c, "user": bob.id })).await;
        assert_eq!(download_as(node, &bob, &url).await, Err("file_not_found".into()), "removed");
        let outsider = node.foreigner("ann").await;
        assert_eq!(download_as(node, &outsider, &url).await, Err("file_not_found".into()));
        let unknown_user = SlackUser { token: "xoxb-nobody".into(), ..ann.clone() };
        assert_eq!(download_as(node, &unknown_user, &url).await, Err("invalid_auth".into()));
        let modest = node.scoped(&ann, &["files:write"]).await;
        assert_eq!(download_as(node, &modest, &url).await, Err("missing_scope".into()));
    });
}

#[test]
fn deleted_file_leaves_a_tombstone_in_its_message() {
    LocalNode::acme(async |node| {
        let (ann, bob, c) = node.pair_in(["ann", "bob"], "tea").await;
        let id = upload_and_share(node, &ann, "a.txt", &c).await;
        let other = upload_and_share(node, &ann, "b.txt", &c).await;
        let url = node.ok(&bob, "files.info", json!({ "file": id })).await["file"]["url_private"].clone();
        node.refuses(&bob, "files.delete", json!({ "file": id }), "cant_delete_file").await;
        let mut rtm = node.rtm(&bob).await;
        node.ok(&ann, "files.delete", json!({ "file": id })).await;
        let changed = rtm.until("message").await;
        let tombstone = json!([{ "id": id, "mode": "tombstone" }]);
        assert_eq!(changed["subtype"], "message_changed");
        assert_eq!(changed["message"]["files"], tombstone);
        assert_eq!(rtm.until("file_deleted").await["file_id"], id);
        let page = node.ok(&bob, "conversations.history", json!({ "channel": c, "limit": 2 })).await;
        assert_eq!(page["messages"][1]["files"], tombstone);
        assert_eq!(download_as(node, &ann, &url).await, Err("file_not_found".into()));
        node.refuses(&ann, "files.delete", json!({ "file": id }), "file_not_found").await;
        assert_eq!(listed(node, &bob, json!({ "channel": c })).await, ["b.txt"]);

        // Deleting a message removes its file from the conversation, but the owner keeps the file.
        let ts = page["messages"][0]["ts"].clone();
        node.ok(&ann, "chat.update", json!({ "channel": c, "ts": ts, "text": "look" })).await;
        let page = node.ok(&bob, "conversations.history", json!({ "channel": c, "limit": 1 })).await;
        assert_eq!(page["messages"][0]["files"][0]["id"], other, "an edit keeps the file");
        node.ok(&ann, "chat.delete", json!({ "channel": c, "ts": ts })).await;
        node.refuses(&bob, "files.info", json!({ "file": other }), "file_not_found").await;
        assert_eq!(listed(node, &ann, json!({})).await, ["b.txt"]);
        assert!(node.blobs.names().iter().all(|name| name.contains(&other)), "{:?}", node.blobs.names());
    });
}

#[test]
fn files_are_listed_newest_first_by_page_number_and_by_cursor() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let c = node.channel(&ann, "tea").await;
        let d = node.channel(&bob, "own").await;
        for (who, name, channel) in
            [(&ann, "1.txt", &c), (&ann, "2.py", &c), (&bob, "3.txt", &d), (&ann, "4.txt", &c)]
        {
            let id = upload_and_share(node, who, name, channel).await;
            node.wait_past_creation(&id).await;
        }
        let all = ["4.txt", "2.py", "1.txt"];
        assert_eq!(listed(node, &ann, json!({})).await, all);
        assert_eq!(listed(node, &bob, json!({ "channel": c })).await, all, "it is public");
        assert_eq!(listed(node, &bob, json!({ "user": ann.id })).await, [""; 0], "bob is not a member");
        assert_eq!(listed(node, &ann, json!({ "count": 2, "page": 2 })).await, ["1.txt"]);
        assert_eq!(listed(node, &ann, json!({ "types": "images,zips" })).await, [""; 0]);
        node.refuses(&ann, "files.list", json!({ "types": "secrets" }), "unknown_type").await;
        let args = json!({ "limit": 1, "cursor": "" });
        assert_eq!(column(&node.list(&ann, "files.list", args, "files").await, "name"), all);
    });
}

#[test]
fn only_valid_images_get_thumbnails() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let contents: Vec<u8> = hex::decode(PNG).unwrap();
        for (bytes, is_image) in [(&contents[..], true), (&contents[..40], false)] {
            let args = json!({ "filename": "a.png", "length": bytes.len() });
            let upload = node.ok(&ann, "files.getUploadURLExternal", args).await;
            upload_to(node, upload["upload_url"].str(), bytes).await.unwrap();
            let complete = json!({ "files": [{ "id": upload["file_id"] }] });
            node.ok(&ann, "files.completeUploadExternal", complete).await;
            let info = node.ok(&ann, "files.info", json!({ "file": upload["file_id"] })).await;
            let file = &info["file"];
            let [width, height] = [8, 4].map(|pixels| is_image.then_some(pixels));
            assert_eq!([file["original_w"].as_u64(), file["thumb_360_h"].as_u64()], [width, height]);
            assert_eq!((file["mimetype"].str(), file["thumb_64"].is_string()), ("image/png", is_image));
            if is_image {
                let copy = download_as(node, &ann, &file["thumb_64"]).await.unwrap();
                assert!(copy.starts_with(b"\x89PNG") && copy != contents);
            }
        }
    });
}

#[test]
fn upload_url_accepts_one_file_within_the_size_limit() {
    LocalNode::acme(async |node| {
        let [ann, eve] = node.people(["ann", "eve"]).await;
        let request_upload = async |length: usize| {
            let args = json!({ "filename": "a", "length": length });
            node.answer(&ann, "files.getUploadURLExternal", args).await
        };
        let max = node.context.files.store().unwrap().limits.size_max;
        assert_eq!(request_upload(max as usize + 1).await["error"], "file_upload_size_restricted");
        assert_eq!(request_upload(0).await["error"], "file_upload_size_zero");
        let upload = request_upload(4).await;
        let url = upload["upload_url"].str();
        let id = &upload["file_id"];
        let complete = json!({ "files": [{ "id": id }] });
        node.refuses(&ann, "files.completeUploadExternal", complete.clone(), "file_not_found").await;
        let large = "x".repeat(max as usize + 1);
        let wrong_secret = format!("{url}0");
        assert_eq!(upload_to(node, url, large).await, Err(FileUploadError::TooLarge(max)));
        assert_eq!(upload_to(node, &wrong_secret, "text").await, Err(FileUploadError::Unknown));
        assert_eq!(upload_to(node, url, "text").await, Ok(4), "the failed attempts did not use up the URL");
        assert_eq!(upload_to(node, url, "evil").await, Err(FileUploadError::Unknown), "it works only once");
        node.refuses(&eve, "files.completeUploadExternal", complete.clone(), "file_not_found").await;
        let done = node.ok(&ann, "files.completeUploadExternal", complete).await;
        assert_eq!(download_as(node, &ann, &done["files"][0]["url_private"]).await, Ok(b"text".to_vec()));
    });
}

#[test]
fn text_uploads_in_one_call_and_is_discarded_if_sharing_fails() {
    LocalNode::acme(async |node| {
        let (ann, bob, c) = node.member_and_outsider(["ann", "bob"], "tea").await;
        let text = "print(1)";
        let upload = |channel: &str| json!({ "content": text, "filetype": "python", "channels": channel });
        let file = node.ok(&ann, "files.upload", upload(&c)).await["file"].clone();
        assert_fields(&file, json!({ "pretty_type": "Python", "channels": [c] }));
        node.refuses(&bob, "files.upload", upload(&c), "not_in_channel").await;
        node.refuses(&ann, "files.upload", json!({ "channels": c }), "no_file_data").await;
        assert_eq!(listed(node, &bob, json!({})).await, [""; 0]);
    });
}

#[test]
fn abandoned_uploads_are_swept_after_they_expire() {
    LocalNode::acme(async |node| {
        let (ann, c) = node.person_in("ann", "tea").await;
        let kept = upload_and_share(node, &ann, "kept.txt", &c).await;
        upload_file(node, &ann, "given up.txt", "text").await;
        let mut store = node.context.files.store().unwrap().clone();
        assert_eq!(node.incomplete_upload_blobs().len(), 3, "the upload request, its receipt and its bytes");
        assert_eq!(sweep(&node.context, &store).await.unwrap(), 0, "it may still be completed");
        store.limits.upload_ms = 0;
        node.wait_past_creation(&kept).await;
        assert_eq!(sweep(&node.context, &store).await.unwrap(), 1);
        assert_eq!(node.incomplete_upload_blobs(), [""; 0]);
        node.ok(&ann, "files.info", json!({ "file": kept })).await;
        assert_eq!(node.blobs.names().len(), 1);
    });
}

#[test]
fn public_url_works_until_the_owner_revokes_it() {
    LocalNode::acme(async |node| {
        let (ann, bob, c) = node.pair_in(["ann", "bob"], "tea").await;
        let file = json!({ "file": upload_and_share(node, &ann, "menu.txt", &c).await });
        node.refuses(&bob, "files.sharedPublicURL", file.clone(), "not_allowed").await;
        let mut rtm = node.rtm(&ann).await;
        let open = node.ok(&ann, "files.sharedPublicURL", file.clone()).await["file"].clone();
        assert_eq!(open["public_url_shared"], true);
        assert_eq!(rtm.until("file_public").await["file_id"], file["file"]);
        let address = open["permalink_public"].after("/files-pub/");
        let opened = async |address: &str| match Download::open_public(&node.context, address).await {
            Ok(file) => file.name,
            Err(failure) => failure.code.into_owned(),
        };
        assert_eq!(opened(address).await, "menu.txt");
        for wrong in [&address[..address.len() - 1], address.split('/').next().unwrap(), "T1-F1/x", "x", ""] {
            assert_eq!(opened(wrong).await, "file_not_found", "{wrong}");
        }
        node.refuses(&ann, "files.sharedPublicURL", file.clone(), "already_public").await;
        let closed = node.ok(&ann, "files.revokePublicURL", file).await["file"].clone();
        assert_eq!(closed["public_url_shared"], false);
        assert_eq!(opened(address).await.as_str(), "file_not_found");
    });
}

#[test]
fn search_finds_only_files_that_the_caller_can_access() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let tea = node.channel(&ann, "tea").await;
        let hidden = node.channel(&ann, "hidden").await;
        node.ok(&bob, "conversations.join", json!({ "channel": tea })).await;
        for (name, channel) in [("menu.txt", &tea), ("menu-2.txt", &hidden), ("map.txt", &tea)] {
            let id = upload_and_share(node, &ann, name, channel).await;
            node.wait_past_creation(&id).await;
        }
        node.post(&ann, &tea, "the menu is out").await;
        let found = async |person: &SlackUser, query: &str| {
            let answer = node.ok(person, "search.files", json!({ "query": query })).await;
            column(&answer["files"]["matches"], "name")
        };
        assert_eq!(found(&ann, "MENU").await, ["menu-2.txt", "menu.txt"]);
        assert_eq!(found(&bob, "menu").await, ["menu.txt"]);
        assert_eq!(found(&ann, "menu in:#hidden").await, ["menu-2.txt"]);
        let all = node.ok(&bob, "search.all", json!({ "query": "menu" })).await;
        assert_eq!((&all["messages"]["total"], &all["files"]["total"]), (&json!(2), &json!(1)));
    });
}
