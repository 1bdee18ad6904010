//! OpenSearch's own limits and habits. The test in `servers` runs these checks on its server.

use super::analysis;
use super::contract::change;
use crate::stored_data::eventually;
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

/// Runs a cluster beside an index with the mapping and the alias that the previous release creates.
pub(super) async fn the_previous_format_is_replaced(url: &str) -> Result<()> {
    let send = async |method: &str, path: &str, body: String| {
        let headers = [("content-type", "application/json")];
        anyhow::Ok(http::send(method, &format!("{url}/{path}"), &headers, body.into()).await?.status)
    };
    let (keyword, words) =
        (json!({ "type": "keyword" }), json!({ "type": "text", "analyzer": "whitespace" }));
    let fields = json!({ "workspace": keyword, "tags": keyword, "words": words, "us": { "type": "long" } });
    let old = json!({ "aliases": { "old": {} }, "mappings": { "dynamic": false, "properties": fields } });
    assert_eq!(send("PUT", "old-1", old.to_string()).await?, 200);
    assert_eq!(
        send("PUT", "old/_doc/1", json!({ "workspace": "T1", "words": "erased" }).to_string()).await?,
        201
    );
    let _cluster = Box::pin(analysis::check_change_of_language(&[
        ("WAGGLE_SEARCH__URL", url),
        ("WAGGLE_SEARCH__INDEX", "old"),
    ]))
    .await?;
    eventually("the old index to be removed", async || Ok(send("GET", "old-1", String::new()).await? == 404))
        .await?;

    assert_eq!(send("PUT", "other-1/_doc/1", json!({ "owner": "another program" }).to_string()).await?, 201);
    assert!(!OpenSearchIndex::new(url, "other", None)?.has_previous_format().await?);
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
        assert_eq!(
            send("GET", "chat-2.alias/_alias", "").await?,
            json!({ "chat-2": { "aliases": { "chat-2.alias": {} } } })
        );
        index.apply(vec![change(1, 2, None)], Vec::new()).await?;
        anyhow::Ok(index.count().await? == 0)
    };
    assert!(is_repaired().await?, "a deletion arrives while the index is missing");
    send("DELETE", "chat-2/_alias/chat-2.alias", "").await?;
    assert!(is_repaired().await?, "only the alias is missing");
    send("DELETE", "chat-2", "").await?;
    send("DELETE", "chat-2.alias/_doc/1?version=1&version_type=external_gte", "").await?;
    assert!(send("GET", "chat-2.alias", "").await?["chat-2.alias"].is_object());
    assert!(is_repaired().await?, "a stray deletion has created a plain index");

    send("DELETE", "chat-2", "").await?;
    send("PUT", "chat-2.alias/_doc/1", r#"{"owner":"another program"}"#).await?;
    let error = index.clear().await.expect_err("the name is taken");
    assert!(error.0.contains("choose another search.index"), "{error}");
    assert_eq!(send("GET", "chat-2.alias/_doc/1", "").await?["found"], true);
    Ok(())
}
