//! `/readyz` and `waggle cluster health` fail while posts do. The tests of the outages of the store and of a majority
//! check their own causes.

use crate::prelude::*;

#[tokio::test]
async fn the_survivor_stays_ready_during_a_failover() -> Result<()> {
    let node = Node::up_healthy(2, &[]).await?;
    let url = node.process("node-1")?.url;
    node.kill_nodes(&["node-2"]).await?;
    eventually("the failover", async || {
        assert_eq!(readiness(&url).await?, json!({ "ready": true }));
        Ok(node.cluster(&["health"]).await?.1.contains("node-2 is dead and owns 0 slots"))
    })
    .await
}

#[tokio::test]
async fn a_remote_gateway_reports_the_loss_of_the_home_region_and_its_return() -> Result<()> {
    let mut cells = Node::open(serve_options(&[]).up(1).args(&["--regions", "2"])).await?;
    let remote = cells.members_of("cell-2").remove(0);
    let home = ["store", "node-1"].map(String::from);
    for name in &home {
        cells.kill_nodes(&[name]).await?;
    }
    let cause = "the home region region-1 is down or cut off";
    eventually("the gateway to report it", async || {
        Ok(readiness(&remote.url).await?["cause"].to_string().contains(cause))
    })
    .await?;
    let health = run_at(&remote.operator, "cluster health").await?;
    assert!(health.code == Some(1) && health.stdout.contains(cause), "{health:?}");

    cells.restart_nodes(&home).await?;
    eventually("the gateway to be ready", async || Ok(remote.readiness().await? == "ready")).await
}
