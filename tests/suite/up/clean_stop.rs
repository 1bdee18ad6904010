//! A stop on request is no cause for a warning.

use crate::prelude::*;

#[tokio::test]
async fn a_clean_stop_logs_no_warning() -> Result<()> {
    let options = || serve_options(&[]).set(&["log.filter=info"]);
    for options in [options(), options().up(2), options().up(1).args(&["--storing-regions", "2"])] {
        let data = Arc::new(ScratchDir::new()?);
        let (node, ann, channel) = Node::with_channel(options.on(data.clone())).await?;
        node.post(&ann.token, &channel, "last words").await?;
        assert_eq!(node.stop().await?, 0);
        let log = data.log_tail(usize::MAX);
        let mut draining = BTreeSet::new();
        let mut warnings = Vec::new();
        for record in log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()) {
            let process = record["process"].to_string();
            if record["message"] == "draining" {
                draining.insert(process);
            } else if draining.contains(&process) && record["level"] != "INFO" {
                warnings.push(record);
            }
        }
        assert!(!draining.is_empty() && warnings.is_empty(), "{warnings:?} in {log}");
    }
    Ok(())
}

/// The node is frozen so that `up` learns of its death only during the stop, as it can when the two signals are close.
#[tokio::test]
async fn a_node_that_is_killed_does_not_fail_the_stop_of_the_others() -> Result<()> {
    let node = Node::serve(serve_options(&[]).set(&["log.filter=info"]).up(1)).await?;
    node.signal_node("node-1", libc::SIGSTOP)?;
    node.signal(libc::SIGTERM)?;
    node.until_logged("draining").await?;
    node.signal_node("node-1", libc::SIGKILL)?;
    assert_eq!(node.ended().await?, 0);
    Ok(())
}

#[tokio::test]
async fn a_start_after_a_clean_stop_loads_no_channel_whose_follow_ups_are_done() -> Result<()> {
    const CHANNELS: usize = 20;
    let data = Arc::new(ScratchDir::new()?);
    let options = || serve_options(&[]).set(&["actors.api_rate_factor=0"]).on(data.clone());
    let node = Node::open(options()).await?;
    let ann = node.person("ann").await?;
    for number in 0..CHANNELS {
        node.create_channel(&ann.token, &format!("new{number}"), false).await?;
    }
    let loads = async |node: &Node| metrics::read(&node.base_url, "waggle_channels_started_total", &[]).await;

    // A killed node has recorded nothing, as no earlier release has. Its successor repeats the follow-ups.
    let node = node.restart().await?;
    let has_loaded = async || {
        let loaded = metrics::read(&node.base_url, "waggle_channel_load_duration_seconds_count", &[]).await?;
        Ok(loaded > CHANNELS as f64)
    };
    eventually("the loads", has_loaded).await?;
    node.until_admin("search status", |status| status.contains("current")).await?;
    assert_eq!(node.stop().await?, 0);

    // The index's first check follows the takeover's choice of the logs to load.
    let node = Node::serve(options()).await?;
    node.until_admin("search status", |status| status.contains("current")).await?;
    let loads = loads(&node).await?;
    assert!(loads < CHANNELS as f64, "{loads} logs were loaded");
    Ok(())
}
