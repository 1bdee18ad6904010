//! The automatic drain of a gateway that loses many clients.

use crate::prelude::*;

const LIMIT: usize = 5;

/// Opens one connection more than the limit and drops them all. Returns when the gateway has decided about its drain.
async fn lose_clients(url: &str, token: &str) -> Result<()> {
    let mut sockets = Vec::new();
    for _ in 0..=LIMIT {
        sockets.push(RawSocket::welcomed(&http::socket_url(url, "connect"), token, json!([])).await?);
    }
    drop(sockets);
    metrics::until(url, "waggle_mass_disconnects_total", 1.0..).await
}

async fn wait_for_readiness(url: &str, status: u16) -> Result<()> {
    let probe = format!("{url}readyz");
    let reached = async || Ok(http::get(&probe).await?.status == status);
    eventually(&format!("{probe} to answer {status}"), reached).await
}

#[tokio::test]
async fn mass_disconnect_drains_one_gateway_and_never_the_last_two() -> Result<()> {
    let limit = LIMIT.to_string();
    let env = [
        ("WAGGLE_ACTORS__GATEWAY_AUTO_DRAIN", "true"),
        ("WAGGLE_ACTORS__GATEWAY_AUTO_DRAIN_DISCONNECTS", limit.as_str()),
    ];
    let node = Node::up(3, &env).await?;
    let ann = node.person("ann").await?;
    node.until_healthy().await?;
    let urls = node.member_urls();

    Box::pin(lose_clients(&urls[0], &ann.token)).await?;
    wait_for_readiness(&urls[0], 503).await?;
    Box::pin(lose_clients(&urls[1], &ann.token)).await?;
    let (_, health) = node.cluster(&["health"]).await?;
    assert!(health.contains("node-1 is drained automatically (more than 5 clients disconnected"), "{health}");
    assert!(!health.contains("node-2 is drained"), "{health}");
    let audit = node.admin(&["audit"]).await?;
    assert_eq!(audit.matches("automatic drain").count(), 1, "{audit}");

    assert_eq!(node.cluster(&["undrain", "node-1"]).await?.0, Some(0));
    wait_for_readiness(&urls[0], 200).await
}
