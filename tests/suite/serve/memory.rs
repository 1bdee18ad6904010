//! The memory budget of real processes.

use crate::prelude::*;

const MIB: u64 = 1 << 20;

async fn budgets(node: &Node) -> Result<Vec<Value>> {
    let status = node.cluster_json(&["status"]).await?;
    Ok(elements(&status["nodes"]).map(|node| node["memory"].clone()).collect())
}

fn limit_of(memory: &Value, share: &str) -> Option<u64> {
    elements(&memory["shares"]).find(|row| row["name"] == share)?["limit_bytes"].as_u64()
}

#[tokio::test]
async fn status_and_metrics_show_the_shares_and_a_given_setting_wins() -> Result<()> {
    let options = serve_options(&[]).set(&["node.memory_bytes=1GiB", "storage.cache_bytes=3MiB"]);
    let (node, ann, channel) = Node::with_channel(options).await?;
    node.post(&ann.token, &channel, "hello").await?;
    let memory = budgets(&node).await?.remove(0);
    assert_fields(&memory, json!({ "budget_bytes": 1024 * MIB, "is_full": false }));
    assert_eq!(["store", "logs"].map(|share| limit_of(&memory, share)), [Some(4 * MIB), Some(256 * MIB)]);
    node.cluster_exits("status", 0, "USED/BUDGET").await?;
    assert_eq!(node.metric("waggle_memory_budget_bytes").await?, (1024 * MIB) as f64);
    assert!(node.metric("waggle_memory_resident_bytes").await? > MIB as f64);
    assert!(node.metric("waggle_memory_share_used_bytes{share=\"logs\"}").await? > 0.0);
    Ok(())
}

#[tokio::test]
async fn the_processes_of_up_divide_the_budget() -> Result<()> {
    let cluster = Node::serve(serve_options(&[]).set(&["node.memory_bytes=2GiB"]).up(2)).await?;
    let all = budgets(&cluster).await?;
    assert_eq!(
        Vec::from_iter(all.iter().map(|memory| memory["budget_bytes"].as_u64())),
        [Some(512 * MIB); 3]
    );
    let stores: Vec<u64> = all.iter().filter_map(|memory| limit_of(memory, "store")).collect();
    assert_eq!(stores, [256 * MIB], "only the store node has that share");
    let refused = run_waggle("up --nodes 3 --set node.memory_bytes=256MiB").await?;
    refused.assert_error(1, &["too few for 5 processes", "640MiB"]);
    Ok(())
}

#[tokio::test]
async fn a_node_unloads_logs_to_stay_within_its_share_and_loses_no_post() -> Result<()> {
    let options = serve_options(&[]).set(&["node.memory_bytes=128MiB", "actors.api_rate_factor=0"]);
    let (node, ann, _) = Node::with_channel(options).await?;
    let mut channels = Vec::new();
    for number in 0..20 {
        let created =
            node.ok("conversations.create", &ann.token, json!({ "name": format!("c{number}") })).await?;
        channels.push(string(&created["channel"]["id"])?);
    }
    // Each post stays in memory twice, as an event and as a row. Together they exceed the share of 32 MiB.
    let text = "x".repeat(39_000);
    for channel in &channels {
        for _ in 0..24 {
            node.post(&ann.token, channel, &text).await?;
        }
    }
    node.until_metric("waggle_logs_unloaded_total", 1.0..).await?;
    node.until_metric("waggle_memory_share_used_bytes{share=\"logs\"}", ..=(32 * MIB) as f64).await?;
    for channel in &channels {
        node.post(&ann.token, channel, "last").await?;
        // A node that is short of memory returns shorter pages.
        assert_eq!(http::posts(&node.base_url, &ann.token, channel).await?.len(), 25);
    }
    Ok(())
}
