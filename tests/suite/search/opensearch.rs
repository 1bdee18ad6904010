//! The same checks on a real OpenSearch server, and what happens when it is unreachable.

use super::{SearchFixture, contract, language, recovery};
use crate::native::fixture::NodeFixture;
use anyhow::Result;
use cells_search::opensearch::OpenSearchIndex;
use tests::harness::http;

fn url() -> String {
    let url =
        std::env::var_os("SEARCH_URL").expect("SEARCH_URL must name an OpenSearch server; use tests/run");
    url.to_string_lossy().into_owned()
}

fn index_name(test: &str) -> String {
    format!("{test}-{}", std::process::id())
}

#[test]
fn meets_the_contract() {
    contract::check(|_| Box::new(OpenSearchIndex::new(&url(), &index_name("contract"), None).unwrap()));
}

#[tokio::test]
async fn answers_the_query_language_and_rebuilds_a_deleted_index() -> Result<()> {
    let (url, name) = (url(), index_name("language"));
    let server = NodeFixture::with(&[("WAGGLE_SEARCH__URL", &url), ("WAGGLE_SEARCH__INDEX", &name)]).await?;
    let fixture = SearchFixture::of(server).await?;
    Box::pin(language::populate(&fixture)).await?;
    fixture.until_indexed(1, language::MESSAGES).await?;
    language::check_cases(&fixture).await?;
    assert_eq!(fixture.server.metric("waggle_searches_total{source=\"store\"}").await?, 0.0);

    assert_eq!(http::send("DELETE", &format!("{url}/{name}-1"), &[], Vec::new()).await?.status, 200);
    language::check_cases(&fixture).await?;
    fixture.until_indexed(1, language::MESSAGES).await
}

#[tokio::test]
async fn new_owners_continue_indexing_after_a_failover() -> Result<()> {
    let (url, name) = (url(), index_name("failover"));
    Box::pin(recovery::check_failover(&[("WAGGLE_SEARCH__URL", &url), ("WAGGLE_SEARCH__INDEX", &name)])).await
}
