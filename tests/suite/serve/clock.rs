//! A process whose wall clock is wrong. `core/clock.rs` has the rules.

use crate::prelude::*;

/// A library that puts the wall clock two years ahead.
const SHIFT: &str = "#define _GNU_SOURCE
#include <dlfcn.h>
#include <time.h>
int clock_gettime(clockid_t id, struct timespec *time) {
    static int (*next)(clockid_t, struct timespec *);
    if (!next) next = dlsym(RTLD_NEXT, \"clock_gettime\");
    int status = next(id, time);
    if (id == CLOCK_REALTIME) time->tv_sec += 730L * 86400;
    return status;
}";

#[tokio::test]
async fn retention_waits_until_a_clock_that_is_years_ahead_is_confirmed() -> Result<()> {
    let options = || serve_options(&[]).set(&["actors.retention_interval_ms=100"]);
    let (node, ann, channel) = Node::with_channel(options()).await?;
    node.operate("workspace retention 1y").await?;
    node.post(&ann.token, &channel, "today").await?;
    let data = node.kill().await?;

    let source = data.root().join("shift.c");
    let library = arg(&data.root().join("shift.so"));
    fs::write(&source, SHIFT)?;
    let mut compiler = std::process::Command::new("cc");
    ensure!(compiler.args(["-shared", "-fPIC", "-o", &library, &arg(&source)]).status()?.success());
    let node = Node::serve(options().on(data).env(&[("LD_PRELOAD", &library)])).await?;
    node.until_metric("waggle_job_runs_total{name=\"retention\"}", 3.0..).await?;
    let posts = async || http::posts(&node.base_url, &ann.token, &channel).await;
    assert_eq!(posts().await?, ["today"]);
    assert!(node.metric("waggle_clock_jump_seconds").await? >= 730.0 * 86400.0);
    node.cluster_exits("health", 1, "waggle cluster confirm-clock").await?;

    node.cluster_exits("confirm-clock", 0, "confirmed the clock of node-1").await?;
    eventually("the message to expire", async || Ok(posts().await?.is_empty())).await?;
    assert_eq!(node.metric("waggle_clock_jump_seconds").await?, 0.0);
    node.cluster_exits("health", 0, "healthy").await
}
