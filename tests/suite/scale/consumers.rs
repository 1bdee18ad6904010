//! Search and notifications process a plain post without reading the store.

use super::create_workspace;
use super::installation::Installation;
use actors_search::service::Search;
use serde_json::json;

#[test]
fn a_plain_post_is_not_read_back() {
    let mut installation = Installation::default();
    installation.run("n1", async |node| {
        let token = create_workspace(node, "acme").await;
        for _ in 0..4 {
            node.api("chat.postMessage", &token, json!({ "channel": "tea", "text": "hello" })).await;
            node.record("a post").await;
        }
        let search = Search::of(&node.node.context);
        assert_eq!(search.indexing().unwrap().index.count().await, Ok(4));
    });
    let (_, counts) = installation.costs().pop().unwrap();
    assert!(["heads", "items", "message"].iter().all(|read| !counts.contains_key(read)), "{counts:?}");
    assert_eq!(counts.get("log").map_or(0, |(_, rows)| *rows), 0, "{counts:?}");
}
