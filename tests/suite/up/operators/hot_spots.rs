//! Hot spots in `waggle cluster top` and `waggle cluster health`.

use crate::prelude::*;

#[tokio::test]
async fn a_busy_channel_is_named_by_every_node_and_a_quiet_cluster_has_no_hot_spot() -> Result<()> {
    let node = Node::up(2, &[]).await?;
    let ann = node.person("ann").await?;
    let (busy, quiet) = (node.channel("busy", &[&ann]).await?, node.channel("quiet", &[&ann]).await?);
    node.admin(&["workspace", "create", "other"]).await?;
    node.until_healthy().await?;
    let (client, mut keys) = (node.client(&ann).await?, KeyGenerator::default());
    let mut post = async |channel: &str, count: usize| -> Result<()> {
        let keys: Vec<_> = (0..count).map(|_| keys.make()).collect();
        step("acks", try_join_all(keys.iter().map(|key| client.post(channel, "hello", key)))).await??;
        Ok(())
    };
    post(&quiet, 1).await?;
    post(&busy, 30).await?;
    let sockets = [node.process("node-1")?.operator, node.process("node-2")?.operator];
    let cluster =
        async |at: usize, words: &[&str]| run_waggle(&[&["cluster", "--node", &sockets[at]], words]).await;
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
            let named = format!("hot spot: channel busy ({busy} in {WORKSPACE}, on node-");
            let report =
                async || Ok(Some(cluster(at, &["health"]).await?).filter(|(_, text)| text.contains(&named)));
            let (code, health) = eventually(&named, report).await?;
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
