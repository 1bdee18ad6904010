//! The automatic drain of a gateway that loses many clients.

use super::{cluster, processes, wait_until_healthy};
use crate::native::fixture::{NodeFixture, metric, serve_options};
use crate::native::raw::RawSocket;
use anyhow::Result;
use serde_json::json;
use tests::harness::{LaunchMode, ServeOptions, http, step};

const LIMIT: usize = 5;

/// Opens one connection more than the limit and drops them all. Returns when the gateway has decided about its drain.
async fn lose_clients(url: &str, token: &str) -> Result<()> {
    let mut sockets = Vec::new();
    for _ in 0..=LIMIT {
        sockets.push(RawSocket::welcomed(&http::socket_url(url, "connect"), token, json!([])).await?);
    }
    drop(sockets);
    let decided = async {
        while Box::pin(metric(url, "waggle_mass_disconnects_total")).await? < 1.0 {}
        anyhow::Ok(())
    };
    step("the gateway to notice", decided).await?
}

async fn wait_for_readiness(url: &str, status: u16) -> Result<()> {
    let probe = format!("{url}readyz");
    let reached = async {
        while Box::pin(http::send("GET", &probe, &[], Vec::new())).await?.status != status {}
        anyhow::Ok(())
    };
    step(&format!("{probe} to answer {status}"), reached).await?
}

#[tokio::test]
async fn mass_disconnect_drains_one_gateway_and_never_the_last_two() -> Result<()> {
    let limit = LIMIT.to_string();
    let env = [
        ("WAGGLE_ACTORS__GATEWAY_AUTO_DRAIN", "true"),
        ("WAGGLE_ACTORS__GATEWAY_AUTO_DRAIN_DISCONNECTS", limit.as_str()),
    ];
    let fixture =
        NodeFixture::open(ServeOptions { launch: LaunchMode::Up(3), ..serve_options(&env) }).await?;
    let (node, ann) = (&fixture.node, fixture.person("ann").await?);
    wait_until_healthy(node).await?;
    let urls: Vec<String> = processes(node)?.into_iter().map(|(_, _, url)| url).collect();

    Box::pin(lose_clients(&urls[0], &ann.token)).await?;
    wait_for_readiness(&urls[0], 503).await?;
    Box::pin(lose_clients(&urls[1], &ann.token)).await?;
    let (_, health) = cluster(node, &["health"]).await?;
    assert!(health.contains("node-1 is drained automatically (more than 5 clients disconnected"), "{health}");
    assert!(!health.contains("node-2 is drained"), "{health}");
    let audit = node.admin(&["audit"]).await?;
    assert_eq!(audit.matches("automatic drain").count(), 1, "{audit}");

    assert_eq!(cluster(node, &["undrain", "node-1"]).await?.0, Some(0));
    wait_for_readiness(&urls[0], 200).await
}
