//! OpenSearch's own limits and habits. The test in `servers` runs these checks on its server.

use super::contract::change;
use actors_search::index::Index;
use anyhow::Result;
use cells_search::opensearch::OpenSearchIndex;
use serde_json::json;
use tests::harness::http;

/// The server accepts requests of 256 KiB.
pub(super) async fn large_batches_are_split(url: &str) -> Result<()> {
    let index = OpenSearchIndex::new(url, "large", None)?;
    index.clear().await?;
    let text = |words: usize| format!("{} ", "w".repeat(59)).repeat(words);
    index.apply((1..=20).map(|us| change(us, 1, Some(&text(1000)))).collect(), Vec::new()).await?;
    assert_eq!(index.count().await?, 20);
    let error = index.apply(vec![change(21, 1, Some(&text(5000)))], Vec::new()).await.expect_err("too large");
    assert!(error.0.contains("http.max_content_length"), "{error}");
    Ok(())
}

pub(super) async fn the_alias_is_kept_or_repaired(url: &str) -> Result<()> {
    let index = OpenSearchIndex::new(url, "chat", None)?;
    let send = async |method: &str, path: &str, body: &str| {
        let headers = [("content-type", "application/json")];
        http::send(method, &format!("{url}/{path}"), &headers, body.into()).await?.json()
    };
    let is_repaired = async || {
        let error =
            index.apply(vec![change(1, 2, None)], Vec::new()).await.expect_err("the alias is missing");
        assert!(error.0.contains("is being rebuilt"), "{error}");
        assert_eq!(send("GET", "chat/_alias", "").await?, json!({ "chat-1": { "aliases": { "chat": {} } } }));
        index.apply(vec![change(1, 2, None)], Vec::new()).await?;
        anyhow::Ok(index.count().await? == 0)
    };
    assert!(is_repaired().await?, "a deletion arrives while the index is missing");
    send("DELETE", "chat-1/_alias/chat", "").await?;
    assert!(is_repaired().await?, "only the alias is missing");
    send("DELETE", "chat-1", "").await?;
    send("DELETE", "chat/_doc/1?version=1&version_type=external_gte", "").await?;
    assert!(send("GET", "chat", "").await?["chat"].is_object());
    assert!(is_repaired().await?, "an older build's deletion has created a plain index");

    send("DELETE", "chat-1", "").await?;
    send("PUT", "chat/_doc/1", r#"{"owner":"another program"}"#).await?;
    let error = index.clear().await.expect_err("the name is taken");
    assert!(error.0.contains("choose another search.index"), "{error}");
    assert_eq!(send("GET", "chat/_doc/1", "").await?["found"], true);
    Ok(())
}
