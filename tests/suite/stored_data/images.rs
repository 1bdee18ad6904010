//! Thumbnails in each image format, with and without the converters.

use super::documents::{sample, until_processed};
use super::installation::Installation;
use super::{options, scratch, start};
use crate::prelude::*;

/// Uploads an image, and returns it as its message shows it in the end.
async fn shown(installation: &Installation, node: &Node, content: Vec<u8>) -> Result<Value> {
    installation.upload(node, "image", content).await?;
    until_processed(node).await?;
    let mut history = installation.call(node, "conversations.history", json!({ "limit": 1 })).await?;
    Ok(history["messages"][0]["files"][0].take())
}

/// Asserts that a browser can show the image at a URL, and that only its top right quarter is white.
async fn assert_upright(installation: &Installation, node: &Node, url: &Value, name: &str) -> Result<()> {
    let reply = installation.get(node, url, &[]).await?;
    let mimetype = image::guess_format(&reply.body)?.to_mime_type();
    assert!(
        ["image/jpeg", "image/png"].contains(&mimetype) && reply.header("content-type") == Some(mimetype)
    );
    let quarters = image::load_from_memory(&reply.body)?.thumbnail_exact(2, 2).to_luma8();
    let is_white = Vec::from_iter(quarters.iter().map(|shade| *shade > 128));
    assert_eq!(is_white, [false, true, false, false], "{name}");
    Ok(())
}

async fn assert_thumbnails_and_photos(names: &[&str]) -> Result<()> {
    let (node, installation) = start(&scratch()?, &[]).await?;
    for name in names {
        let content = sample(name)?;
        let file = shown(&installation, &node, content.clone()).await?;
        assert_eq!(file["filetype"].as_str(), name.rsplit('.').next());
        assert_eq!([&file["original_w"], &file["original_h"]], [64, 96], "{name}");
        let largest =
            if name.ends_with("heic") || name.ends_with("tiff") { "thumb_1024" } else { "thumb_480" };
        for thumb in ["thumb_64", largest] {
            assert_upright(&installation, &node, &file[thumb], name).await?;
        }
        assert!(shown(&installation, &node, content[..50].to_vec()).await?["thumb_64"].is_null(), "{name}");

        let (url, id) = installation.reserve(&node, name, content.len()).await?;
        http::send("POST", &url, &[], content).await?;
        let set = node.ok("users.setPhoto", &installation.token, json!({ "file": id })).await?;
        assert_upright(&installation, &node, &set["profile"]["image_48"], name).await?;
    }
    let listed = installation.call(&node, "files.list", json!({ "types": "images" })).await?;
    assert_eq!(listed["paging"]["total"], 2 * names.len());
    Ok(())
}

#[tokio::test]
async fn built_in_formats_are_shown_upright() -> Result<()> {
    assert_thumbnails_and_photos(&["turned.png", "turned.webp", "turned.tiff", "fax.tiff", "upright.bmp"])
        .await
}

#[tokio::test]
async fn converted_formats_are_turned_once() -> Result<()> {
    assert_thumbnails_and_photos(&["turned.heic", "exif.heic", "turned.avif", "upright.avif"]).await
}

#[tokio::test]
async fn converters_are_reported_missing_and_found_without_a_restart() -> Result<()> {
    let data = scratch()?;
    let folder = tempfile::tempdir()?;
    let env = ["PATH", "TMPDIR"].map(|name| (name.to_owned(), arg(folder.path()))).to_vec();
    let node = Node::serve(ServeOptions { env, ..options(&data, &[]) }).await?;
    let installation = Installation::new(&node).await?;
    let file = shown(&installation, &node, sample("upright.avif")?).await?;
    assert!(file["thumb_64"].is_null());
    assert_eq!(installation.download(&node, &file["url_private"]).await?, sample("upright.avif")?);
    let advises = |line: &str| line.contains("cannot convert an image") && line.contains("libheif-examples");
    eventually("the warning", async || Ok(data.log_tail(1 << 16).lines().any(advises))).await?;

    let path = std::env::var_os("PATH").unwrap_or_default();
    let program =
        std::env::split_paths(&path).map(|folder| folder.join("avifdec")).find(|file| file.exists());
    std::os::unix::fs::symlink(program.context("avifdec is not installed")?, folder.path().join("avifdec"))?;
    let file = shown(&installation, &node, sample("upright.avif")?).await?;
    assert_upright(&installation, &node, &file["thumb_360"], "avifdec").await?;
    assert_eq!(std::fs::read_dir(folder.path())?.count(), 1, "no temporary file is left");
    Ok(())
}
