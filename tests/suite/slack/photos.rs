//! Profile photos. `tests/sdk/test_slack_sdk.py` uploads one over HTTP.

use super::files::PNG;
use crate::prelude::in_process::*;
use actors_files::download::Download;
use actors_files::upload::{FileUpload, UploadMetadata};

/// Uploads an image as the HTTP layer does, and returns the arguments that the method then receives.
async fn upload(node: &LocalNode, user: &SlackUser, bytes: &[u8]) -> Value {
    let upload = FileUpload::by_token(&node.context, &user.token, UploadMetadata::default()).await.unwrap();
    json!({ "file": finish_upload(upload, bytes).await })
}

pub(crate) fn png() -> Vec<u8> {
    hex::decode(PNG).unwrap()
}

async fn is_served(node: &LocalNode, url: &Value) -> bool {
    Download::open_public(&node.context, url.after("/files-pub/")).await.is_ok()
}

#[test]
fn a_photo_is_served_until_it_is_replaced_or_deleted() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let narrow = node.scoped(&ann, &["users.profile:write"]).await;
        let mut args = upload(node, &narrow, &png()).await;
        let set = async |args: &Value| {
            node.ok(&narrow, "users.setPhoto", args.clone()).await["profile"]["image_72"].clone()
        };
        let shown = async || {
            node.ok(&bob, "users.info", json!({ "user": ann.id })).await["user"]["profile"]["image_72"]
                .clone()
        };
        let first = set(&args).await;
        assert_eq!(set(&args).await, first, "the same photo keeps its URL");
        node.ok(&ann, "users.profile.set", json!({ "profile": { "title": "Cook", "photo_url": "x/y" } }))
            .await;
        assert_eq!((is_served(node, &first).await, &shown().await), (true, &first));
        args["crop_w"] = 2.into();
        let second = set(&args).await;
        assert_eq!((is_served(node, &first).await, is_served(node, &second).await), (false, true));
        assert!(node.blobs.names().iter().any(|name| name.starts_with("kept/")));
        node.ok(&narrow, "users.deletePhoto", json!({})).await;
        assert_eq!((is_served(node, &second).await, shown().await), (false, Value::Null));
        assert!(node.blobs.names().iter().all(|name| !name.starts_with("kept/")), "no image is left");
    });
}

#[test]
fn a_photo_must_be_an_image_that_the_caller_uploaded() {
    LocalNode::acme(async |node| {
        let [ann, bob] = node.people(["ann", "bob"]).await;
        for args in [json!({}), upload(node, &ann, &png()[..40]).await, upload(node, &bob, &png()).await] {
            node.refuses(&ann, "users.setPhoto", args, "bad_image").await;
        }
    });
}
