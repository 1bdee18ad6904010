//! Released Web API methods and HTTP routes.

use super::recorded_lines;
use crate::prelude::*;

#[tokio::test]
async fn released_api_methods_exist() -> Result<()> {
    let node = Node::start().await?;
    // With an invalid token, an existing method fails authentication and has no effect.
    let token = "invalid";
    assert_eq!(node.api("no.such.method", token, json!({})).await?["error"], "unknown_method");
    for method in recorded_lines("methods.txt")? {
        let reply = node.api(&method, token, json!({})).await?;
        assert_ne!(reply["error"], "unknown_method", "{method} no longer exists");
    }
    Ok(())
}

#[tokio::test]
async fn released_routes_exist() -> Result<()> {
    let node = Node::start().await?;
    for line in recorded_lines("routes.txt")? {
        let words: Vec<&str> = line.split(' ').collect();
        let [method, path, status] = words[..] else {
            bail!("expected a method, a path and a status: {line}")
        };
        let url = format!("{}{path}", node.base_url.trim_end_matches('/'));
        let reply = http::send(method, &url, &[], Vec::new()).await?;
        assert_eq!(reply.status, status.parse::<u16>()?, "{method} {path}: {}", reply.text());
    }
    // Some routes return 404 for a missing object. The request counter distinguishes that from a missing route.
    let unknown = "route=\"unknown\"";
    assert!(!node.get("/metrics").await?.text().contains(unknown), "a released route no longer exists");
    node.get("/no-such-route").await?;
    assert!(node.get("/metrics").await?.text().contains(unknown), "unknown routes are no longer counted");
    Ok(())
}
