//! Hot spots in `waggle cluster top` and `waggle cluster health`.

use super::{field_of, run};
use crate::native::fixture::{NodeFixture, WORKSPACE};
use crate::up::{up, wait_until_healthy};
use anyhow::{Context, Result};
use futures::future::try_join_all;
use serde_json::{Value, json};
use tests::client::KeyGenerator;
use tests::harness::step;

#[tokio::test]
async fn a_busy_channel_is_named_by_every_node_and_a_quiet_cluster_has_no_hot_spot() -> Result<()> {
    let fixture = NodeFixture::open(up()).await?;
    let (node, ann) = (&fixture.node, fixture.person("ann").await?);
    let (busy, quiet) = (fixture.channel("busy", &[&ann]).await?, fixture.channel("quiet", &[&ann]).await?);
    node.admin(&["workspace", "create", "other"]).await?;
    wait_until_healthy(node).await?;
    let (client, mut keys) = (fixture.client(&ann).await?, KeyGenerator::default());
    let mut post = async |channel: &str, count: usize| -> Result<()> {
        let keys: Vec<_> = (0..count).map(|_| keys.make()).collect();
        step("acks", try_join_all(keys.iter().map(|key| client.post(channel, "hello", key)))).await??;
        Ok(())
    };
    post(&quiet, 1).await?;
    post(&busy, 30).await?;
    let sockets = [field_of(node, "node-1", "operator")?, field_of(node, "node-2", "operator")?];
    let cluster = async |at: usize, words: &[&str]| run(&[&["cluster", "--node", &sockets[at]], words]).await;
    assert_eq!(cluster(0, &["health"]).await?, (Some(0), "the cluster is healthy\n".to_owned()));

    let load = async {
        loop {
            if let Err(error) = post(&busy, 16).await {
                return error;
            }
        }
    };
    let observe = async {
        for at in 0..sockets.len() {
            let (code, health) = loop {
                let (code, health) = cluster(at, &["health"]).await?;
                if health.contains(&format!("hot spot: channel busy ({busy} in {WORKSPACE}, on node-")) {
                    break (code, health);
                }
            };
            assert_eq!(code, Some(0), "a hot spot is not a fault: {health}");
            assert!(
                health.contains("hot spot: workspace acme (T") && health.contains("cluster spread"),
                "{health}"
            );
            assert!(!health.contains(&quiet) && !health.contains("workspace other"), "{health}");
        }
        let top = ["top", "--every", "1", "--times", "1"];
        let report: Value = serde_json::from_str(&cluster(1, &[&top[..], &["--json"]].concat()).await?.1)?;
        let placement: Value = serde_json::from_str(
            &cluster(0, &["placement", "busy", "--workspace", WORKSPACE, "--json"]).await?.1,
        )?;
        let hot = &report["hot_spots"];
        let first = &hot["channels"][0];
        assert_eq!((&first["id"], &first["node"]), (&json!(busy), &placement["placement"]["owner"]), "{hot}");
        assert_eq!(hot["workspaces"][0]["name"], WORKSPACE);
        let calls = hot["store_calls"].as_array().context("store calls")?;
        assert!(calls.iter().any(|call| call["operation"] == "append" && call["per_s"].as_f64() > Some(0.0)));
        assert!(!hot.to_string().contains("AUDIT"), "{hot}");
        let (_, printed) = cluster(0, &top).await?;
        for start in ["CHANNEL ", "busy ", "WORKSPACE ", "acme ", "STORE CALL ", "append "] {
            assert!(printed.lines().any(|line| line.starts_with(start)), "{start}: {printed}");
        }
        Ok(())
    };
    tokio::select! {
        error = load => Err(error),
        observed = step("hot spots to be reported", Box::pin(observe)) => observed?,
    }
}
