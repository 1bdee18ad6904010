//! A process whose wall clock is wrong. `core/clock.rs` has the rules.

use crate::prelude::*;

const CLOCK_AHEAD: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/servers/clock_ahead.c");

#[tokio::test]
async fn retention_waits_until_a_clock_that_is_years_ahead_is_confirmed() -> Result<()> {
    let options = || serve_options(&[]).set(&["actors.retention_interval_ms=100"]);
    let (node, ann, channel) = Node::with_channel(options()).await?;
    node.operate("workspace retention 1y").await?;
    node.post(&ann.token, &channel, "today").await?;
    let data = node.kill().await?;

    let library = arg(&data.root().join("shift.so"));
    let mut compiler = std::process::Command::new("cc");
    ensure!(compiler.args(["-shared", "-fPIC", "-o", &library, CLOCK_AHEAD]).status()?.success());
    let node = Node::serve(options().on(data).env(&[("LD_PRELOAD", &library)])).await?;
    node.until_metric("waggle_job_runs_total{name=\"retention\"}", 3.0..).await?;
    let posts = async || http::posts(&node.base_url, &ann.token, &channel).await;
    assert_eq!(posts().await?, ["today"]);
    assert!(node.metric("waggle_clock_jump_seconds").await? >= 730.0 * 86400.0);
    node.cluster_exits("health", 1, "waggle cluster confirm-clock").await?;
    // This is the image's health check. A restart would not end the pause.
    node.cluster_exits("status", 0, "node-1").await?;

    node.cluster_exits("confirm-clock", 0, "confirmed the clock of node-1").await?;
    eventually("the message to expire", async || Ok(posts().await?.is_empty())).await?;
    assert_eq!(node.metric("waggle_clock_jump_seconds").await?, 0.0);
    node.cluster_exits("health", 0, "healthy").await
}
