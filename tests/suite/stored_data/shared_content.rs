//! Identical content that is stored once, and downloads through signed URLs.

use super::copies::copy;
use super::documents::{stored_contents, until_processed};
use super::installation::Installation;
use super::{options, restore, scratch, start};
use crate::prelude::*;
use actors_files::BlobNames;
use actors_files::cdn::Cdn;

const SECRET: &str = "0123456789abcdef0123456789abcdef";

async fn delete(installation: &Installation, node: &Node, file: &Value) -> Result<()> {
    installation.call(node, "files.delete", json!({ "file": file["id"] })).await.map(drop)
}

#[tokio::test]
async fn content_is_stored_once_per_workspace_until_its_last_file_is_deleted() -> Result<()> {
    let first = scratch()?;
    let restored = scratch()?;
    let copied = scratch()?;
    let node = Node::serve(options(&first, &[])).await?;
    let installation = Installation::new(&node).await?;
    let content = b"the same words".to_vec();
    let original = installation.upload(&node, "original.txt", content.clone()).await?;
    let upload = |name| Box::pin(installation.upload(&node, name, content.clone()));
    let files = try_join_all(["a.txt", "b.txt", "c.txt"].map(upload)).await?;
    assert_eq!(stored_contents(&first.path()), 1);
    delete(&installation, &node, &original).await?;
    node.workspace_of("other", "zoe").await?;
    let zoe = node.admin(&["token", "create", "--workspace", "other", "--user", "zoe"]).await?;
    let foreign = node.ok("files.upload", &zoe, json!({ "content": "the same words" })).await?;
    assert_eq!(stored_contents(&first.path()), 2, "workspaces share nothing");
    node.ok("files.delete", &zoe, json!({ "file": foreign["file"]["id"] })).await?;
    until_processed(&node).await?;
    let backup = node.backup().await?;
    node.stop().await?;

    // The references and texts survive a restore and a copy of the store.
    restore(&backup, &restored.path(), &[]).await?;
    copy(&arg(&restored.path()), &arg(&copied.path())).await?;
    let folder = format!("files.folder={}", arg(&restored.path().join("files")));
    let node = Node::serve(options(&copied, &[&folder, "actors.retention_interval_ms=100"])).await?;
    installation.assert_found(&node, "same", &["a.txt", "b.txt", "c.txt"]).await?;
    let last = installation.upload(&node, "last.txt", content.clone()).await?;
    for file in &files {
        assert_eq!(installation.download(&node, &file["url_private"]).await?, content);
        delete(&installation, &node, file).await?;
    }
    assert_eq!(installation.download(&node, &last["url_private"]).await?, content);
    assert_eq!(stored_contents(&restored.path()), 1);
    node.operate("workspace retention 1s").await?;
    eventually("retention", async || Ok(fs::read_dir(restored.path().join("files/kept"))?.count() == 0)).await
}

#[tokio::test]
async fn concurrent_uploads_and_deletions_of_one_content_lose_nothing() -> Result<()> {
    let data = scratch()?;
    let (node, installation) = start(&data, &[]).await?;
    let churn = async || {
        for _ in 0..8 {
            let file = installation.upload(&node, "a.bin", sample_bytes(1000)).await?;
            assert_eq!(installation.download(&node, &file["url_private"]).await?, sample_bytes(1000));
            delete(&installation, &node, &file).await?;
        }
        anyhow::Ok(())
    };
    try_join_all([churn(), churn(), churn()].map(Box::pin)).await?;
    assert_eq!(elements(&node.ok("files.list", &installation.token, json!({})).await?["files"]).count(), 0);
    assert_eq!(stored_contents(&data.path()), 0);
    Ok(())
}

#[tokio::test]
async fn downloads_are_redirected_to_signed_urls_that_a_cdn_may_cache() -> Result<()> {
    let data = scratch()?;
    let secret = format!("files.cdn_secret={SECRET}");
    let cdn = "files.cdn_url=https://cdn.invalid/";
    assert_contains(&failed_start(&["serve", "--set", cdn], &[]).await?.stderr, &["files.cdn_secret"]);
    let (node, installation) = start(&data, &[cdn, &secret, "files.cdn_url_seconds=604800"]).await?;
    let file = installation.upload(&node, "a.bin", sample_bytes(1000)).await?;
    let redirect = installation.get(&node, &file["url_private"], &[]).await?;
    assert_eq!((redirect.status, redirect.header("cache-control")), (302, Some("private, no-store")));
    let again = installation.get(&node, &file["url_private_download"], &[]).await?;
    assert_eq!(again.header("location"), redirect.header("location"), "all callers get one URL");
    let anonymous = http::get(&string(&file["url_private"])?).await?;
    assert_eq!(anonymous.status, 401);

    // The test stands in for the CDN, which requests the same path without a token.
    let path = redirect.header("location").and_then(|url| url.strip_prefix("https://cdn.invalid/"));
    let path = path.context("a URL of the CDN")?;
    let reply = node.get(path).await?;
    assert_eq!((reply.status, reply.body.to_vec()), (200, sample_bytes(1000)));
    assert!(reply.header("cache-control").is_some_and(|value| value.starts_with("public, max-age=")));
    let names = path.split('/').nth(2).context("the ids")?;
    let (workspace, id) = BlobNames::parse(names).context("the ids")?;
    let other = installation.upload(&node, "b.bin", sample_bytes(10)).await?;
    let expired = Cdn::new("", SECRET, 2).sign(&BlobNames::new(&workspace, &id), None, 0);
    for (path, error) in [
        (path.replace(id.as_str(), &string(&other["id"])?), "invalid_signature"),
        (path.replace("/0/", "/0/9"), "invalid_signature"),
        (path[..path.len() - 1].to_owned(), "invalid_signature"),
        (expired, "url_expired"),
    ] {
        let reply = node.get(&path).await?;
        assert_eq!((reply.status, reply.json()?["error"].take()), (403, json!(error)), "{path}");
    }
    delete(&installation, &node, &file).await?;
    assert_eq!(node.get(path).await?.status, 404);
    Ok(())
}
