//! `/readyz` and `waggle cluster health` fail while posts do. The tests of the outages of the store and of a majority
//! check their own causes.

use super::multi_cell::fixture::CellsFixture;
use super::{up, wait_until_healthy};
use crate::native::fixture::{self, NodeFixture};
use crate::serve::{text, waggle};
use crate::stored_data::eventually;
use anyhow::{Context, Result};
use serde_json::{Value, json};
use tests::harness::{LaunchMode, ServeOptions, http, send_signal, wait_for_exit};

/// Returns the body of a node's `/readyz`, which must agree with its status.
pub(crate) async fn readiness(base_url: &str) -> Result<Value> {
    let reply = http::send("GET", &format!("{base_url}readyz"), &[], Vec::new()).await?;
    let body = reply.json()?;
    assert_eq!(reply.status, if body["ready"] == true { 200 } else { 503 }, "{body}");
    Ok(body)
}

/// Waits until a node is not ready for this reason, and returns the cause that it gives.
pub(crate) async fn until_unready(base_url: &str, reason: &str) -> Result<String> {
    let mut last = Value::Null;
    let waiting = eventually(reason, async || {
        last = readiness(base_url).await?;
        Ok(last["reason"] == reason)
    });
    Box::pin(waiting).await.with_context(|| format!("/readyz says {last}"))?;
    Ok(last["cause"].as_str().context("a cause")?.to_owned())
}

#[tokio::test]
async fn the_survivor_stays_ready_during_a_failover() -> Result<()> {
    let fixture = NodeFixture::open(up()).await?;
    wait_until_healthy(&fixture.node).await?;
    let (.., url) = super::processes(&fixture.node)?.remove(0);
    let pid = fixture.node.pid_of("node-2")?;
    send_signal(pid, libc::SIGKILL)?;
    wait_for_exit(&[pid]).await?;
    eventually("the failover", async || {
        assert_eq!(readiness(&url).await?, json!({ "ready": true }));
        Ok(super::cluster(&fixture.node, &["health"]).await?.1.contains("node-2 is dead and owns 0 slots"))
    })
    .await
}

#[tokio::test]
async fn a_remote_gateway_reports_the_loss_of_the_home_region_and_its_return() -> Result<()> {
    let mut serve = ServeOptions { launch: LaunchMode::Up(1), ..fixture::serve_options(&[]) };
    serve.args.extend(["--regions", "2"].map(String::from));
    let mut cells = CellsFixture::around(NodeFixture::open(serve).await?, Vec::new());
    let (remote, home) = (cells.members_of("cell-2").remove(0), ["store", "node-1"].map(String::from));
    for name in &home {
        let pid = cells.fixture.node.pid_of(name)?;
        send_signal(pid, libc::SIGKILL)?;
        wait_for_exit(&[pid]).await?;
    }
    let cause = "the home region region-1 is down or cut off";
    eventually("the gateway to report it", async || {
        Ok(readiness(&remote.base_url).await?["cause"].to_string().contains(cause))
    })
    .await?;
    let health = waggle(&["cluster", "--node", &remote.operator, "health"], &[]).await?;
    assert!(health.status.code() == Some(1) && text(&health.stdout).contains(cause), "{health:?}");

    cells.start_nodes(&home).await?;
    eventually("the gateway to be ready", async || Ok(remote.readiness().await? == "ready")).await
}
