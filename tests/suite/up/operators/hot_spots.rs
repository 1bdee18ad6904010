//! Hot spots in `waggle cluster top` and `waggle cluster health`.

use crate::prelude::*;

#[tokio::test]
async fn a_busy_channel_is_named_by_every_node_and_a_quiet_cluster_has_no_hot_spot() -> Result<()> {
    let node = Node::up(2, &[]).await?;
    let ann = node.person("ann").await?;
    let busy = node.channel("busy", &[&ann]).await?;
    let quiet = node.channel("quiet", &[&ann]).await?;
    node.admin(&["workspace", "create", "other"]).await?;
    node.until_healthy().await?;
    let client = node.client(&ann).await?;
    burst(&client, &quiet, "hello", 1).await?;
    burst(&client, &busy, "hello", 30).await?;
    let sockets = [node.process("node-1")?.operator, node.process("node-2")?.operator];
    assert_eq!(run_at(&sockets[0], "cluster health").await?.assert_exit(0, &[]), "the cluster is healthy\n");

    let load = async {
        loop {
            if let Err(error) = burst(&client, &busy, "hello", 16).await {
                return error;
            }
        }
    };
    let observe = async {
        for socket in &sockets {
            let named = format!("hot spot: channel busy ({busy} in {WORKSPACE}, on node-");
            let is_named = |health: &Exited| health.stdout.contains(&named);
            let report = async || Ok(Some(run_at(socket, "cluster health").await?).filter(is_named));
            // A hot spot is not a fault.
            let health = eventually(&named, report).await?.assert_exit(0, &[]);
            assert_contains(&health, &["hot spot: workspace acme (T", "cluster spread"]);
            assert!(!health.contains(&quiet) && !health.contains("workspace other"), "{health}");
        }
        let top = "cluster top --every 1 --times 1";
        let report = run_at(&sockets[1], &format!("{top} --json")).await?.json()?;
        let placement =
            run_at(&sockets[0], "cluster placement busy --workspace acme --json").await?.json()?;
        let hot = &report["hot_spots"];
        let first = &hot["channels"][0];
        assert_eq!((&first["id"], &first["node"]), (&json!(busy), &placement["placement"]["owner"]), "{hot}");
        assert_eq!(hot["workspaces"][0]["name"], WORKSPACE);
        let calls = hot["store_calls"].as_array().context("store calls")?;
        assert!(calls.iter().any(|call| call["operation"] == "append" && call["per_s"].as_f64() > Some(0.0)));
        assert!(!hot.to_string().contains("AUDIT"), "{hot}");
        let printed = run_at(&sockets[0], top).await?.stdout;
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
