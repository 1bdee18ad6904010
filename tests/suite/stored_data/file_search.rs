//! `search.files` among many files, and what it takes from a file's message.

use super::documents::until_processed;
use super::installation::Installation;
use super::{scratch, start};
use crate::prelude::*;

/// Shares files, given by name and content, in one message.
async fn share(
    installation: &Installation,
    node: &Node,
    files: &[(String, &str)],
    comment: &str,
) -> Result<Value> {
    let uploads = files.iter().map(async |(name, content)| {
        let (url, id) = installation.reserve(node, name, content.len()).await?;
        http::send("POST", &url, &[], content.as_bytes().to_vec()).await?;
        anyhow::Ok(json!({ "id": id }))
    });
    let files = try_join_all(uploads).await?;
    let args = json!({ "files": files, "channel_id": installation.channel, "initial_comment": comment });
    node.ok("files.completeUploadExternal", &installation.token, args).await
}

/// Returns the names on a page and the total, and checks that the result is complete.
async fn search(node: &Node, token: &str, args: Value) -> Result<(String, u64)> {
    let found = node.ok("search.files", token, args).await?["files"].take();
    assert_eq!(found["partial"], Value::Null);
    let names: Vec<String> =
        elements(&found["matches"]).map(|file| string(&file["name"])).collect::<Result<_>>()?;
    Ok((names.join(" "), found["total"].as_u64().unwrap_or_default()))
}

#[tokio::test]
async fn a_file_that_is_shared_later_is_found_by_its_text() -> Result<()> {
    let (node, installation) = start(&scratch()?, &[]).await?;
    let token = &installation.token;
    let uploaded = node.ok("files.upload", token, json!({ "filename": "own", "content": "quince" })).await?;
    until_processed(&node).await?;
    installation.call(&node, "chat.postMessage", json!({ "text": uploaded["file"]["permalink"] })).await?;
    eventually("the file in its channel", async || {
        Ok(search(&node, token, json!({ "query": "quince in:work" })).await?.0 == "own")
    })
    .await
}

#[tokio::test]
async fn the_oldest_of_more_than_a_thousand_files_is_found_with_few_reads() -> Result<()> {
    let (node, installation) = start(&scratch()?, &["files.deduplicate=false"]).await?;
    let token = &installation.token;
    node.ok("files.upload", token, json!({ "filename": "own", "content": "quince" })).await?;
    share(&installation, &node, &[("report first".into(), "quince")], "").await?;
    // The newest 210 messages have one file each, so that a first page does not check them all.
    let all: Vec<_> = (0..1010).map(|number| (format!("report {number}"), "\0")).collect();
    for files in all[..800].chunks(20).chain(all[800..].chunks(1)) {
        share(&installation, &node, files, "").await?;
    }
    until_processed(&node).await?;
    for (args, names, total) in [
        (json!({ "query": "quince" }), "report first own", 2..=2),
        (json!({ "query": "report", "count": 10, "page": 102 }), "report first", 1011..=1011),
        (json!({ "query": "in:work from:me", "count": 1, "sort_dir": "asc" }), "report first", 1011..=1011),
        (json!({ "query": "report", "count": 2 }), "report 1009 report 1008", 251..=1011),
    ] {
        let found = search(&node, token, args.clone()).await?;
        assert!(found.0 == names && total.contains(&found.1), "{args}: {found:?}");
    }
    eventually("a search that the index answers", async || {
        let before = node.metric("waggle_store_calls_total").await?;
        search(&node, token, json!({ "query": "quince" })).await?;
        Ok((1.0..60.0).contains(&(node.metric("waggle_store_calls_total").await? - before)))
    })
    .await
}

#[tokio::test]
async fn a_file_matches_by_its_own_words_while_the_caller_may_see_it() -> Result<()> {
    let (node, installation) = start(&scratch()?, &[]).await?;
    let eve = node.person("eve").await?.token;
    node.ok("conversations.join", &eve, json!({ "channel": installation.channel })).await?;
    share(&installation, &node, &[("one".into(), "apple pear"), ("two".into(), "apple plum")], "").await?;
    let shared = share(&installation, &node, &[("three".into(), "cherry fig")], "plum fig").await?;
    until_processed(&node).await?;
    let names =
        async |token: &str, query: &str| anyhow::Ok(search(&node, token, json!({ "query": query })).await?.0);
    for (query, expected) in [
        ("apple", "one two"),
        ("pear plum", ""),
        ("apple -pear", "two"),
        ("plum", "two"),
        ("fig", "three"),
        ("cherry -plum", "three"),
        ("cherry from:eve", ""),
    ] {
        let found = [names(&eve, query).await?, names(&installation.token, query).await?];
        assert_eq!(found, [expected; 2], "{query}");
    }
    let ts = &shared["files"][0]["shares"]["public"][&installation.channel][0]["ts"];
    installation.call(&node, "chat.delete", json!({ "ts": ts })).await?;
    assert_eq!([names(&eve, "three").await?, names(&installation.token, "three").await?], ["", "three"]);
    for token in [&eve, &installation.token] {
        node.ok("conversations.leave", token, json!({ "channel": installation.channel })).await?;
    }
    assert_eq!([names(&eve, "pear").await?, names(&installation.token, "pear").await?], ["", "one"]);
    Ok(())
}
