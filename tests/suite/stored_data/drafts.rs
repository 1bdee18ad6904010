//! Drafts are private, bounded and durable, one of several concurrent saves wins, and old text leaves the disk.

use super::erasure::{SECRET, files_with_secrets};
use super::options;
use crate::fixtures::browser::member;
use crate::prelude::*;

async fn save(browser: &Browser, id: &str, version: &Value, content: &str) -> Result<Value> {
    let body = json!({ "id": id, "version": version, "content": content, "saves": ["a:1"] });
    Ok(browser.clone().ok("drafts/save", body).await?["drafts"][0].clone())
}

#[tokio::test]
async fn drafts_are_private_and_durable_and_their_old_text_is_erased() -> Result<()> {
    let node = Node::start().await?;
    let mut ann = member(&node, "ann").await?;
    let mut bob = member(&node, "bob").await?;
    let new = json!(0);
    let created = node.ok("conversations.create", &ann.token().await?, json!({ "name": "gone" })).await?;
    save(&ann, &format!("{}/0", text(&created["channel"]["id"])), &new, SECRET).await?;
    let first = save(&ann, "C1/0", &new, &SECRET.repeat(1000)).await?;
    let second = save(&ann, "C1/0", &first["version"], SECRET).await?;
    let sent = save(&ann, "C1/0", &second["version"], "").await?;
    for late in [&new, &second["version"]] {
        assert_eq!(save(&ann, "C1/0", late, SECRET).await?, sent);
    }
    let kept = save(&ann, "C1/7", &new, "kept").await?;
    assert_eq!(bob.ok("drafts/list", json!({})).await?["drafts"], json!([]));
    save(&bob, "C1/0", &new, SECRET).await?;
    let socket = ann.socket().await?;
    let page = step("the user's log", socket.range(&format!("user:{}", socket.user()), 0, 100)).await??;
    let seen = format!("{page:?}");
    assert!(seen.contains("draft:C1:7") && !seen.contains(SECRET), "{seen}");
    let is_stored = async || Ok(!files_with_secrets(&node.data.path()).is_empty());
    eventually("the drafts to reach the disk", is_stored).await?;

    node.operate("channel delete gone --confirm gone").await?;
    node.operate("user erase bob --confirm bob").await?;
    node.until_admin("workspace deletions", |list| !list.contains("running")).await?;
    let data = node.kill().await?;
    let node =
        Node::serve(options(&data, &["storage.reserve_bytes=0", "storage.erase_interval_ms=300"])).await?;
    let mut ann = Browser::signed_in(&node, "ann").await?;
    assert_eq!(ann.ok("drafts/list", json!({})).await?["drafts"], json!([sent, kept]));
    eventually("the disk to be cleared", async || Ok(files_with_secrets(&data.path()).is_empty())).await
}

#[tokio::test]
async fn one_concurrent_save_wins_and_only_empty_drafts_make_room() -> Result<()> {
    let node = Node::serve(ServeOptions::default().up(2)).await?;
    let mut ann = member(&node, "ann").await?;
    let new = json!(0);
    let racing = (0..6).map(async |at| {
        let browser = ann.moved_to(&text(&node.ready["nodes"][at % 2]["base_url"]));
        save(&browser, "C1/0", &new, &at.to_string()).await
    });
    let answers = try_join_all(racing).await?;
    assert!(answers.iter().all(|answer| *answer == answers[0]), "{answers:?}");

    for thread in 1..100 {
        save(&ann, &format!("C1/{thread}"), &new, "text").await?;
    }
    for (id, bytes, code) in
        [("C2/0", 1, "too_many_drafts"), ("C1/1", 50_000, "draft_too_long"), ("C1", 1, "invalid_arguments")]
    {
        let body = json!({ "id": id, "version": 0, "content": "x".repeat(bytes) });
        assert_eq!(ann.error("drafts/save", body).await?, format!("400 {code}"));
    }
    save(&ann, "C1/0", &answers[0]["version"], "").await?;
    assert_eq!(save(&ann, "C2/0", &new, "fits").await?["content"], "fits");
    assert_eq!(ann.count("drafts").await?, 100);
    assert_eq!(node.stop().await?, 0);
    Ok(())
}
