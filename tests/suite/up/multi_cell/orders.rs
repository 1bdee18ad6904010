//! The orders `drain`, `undrain` and `rebalance`: their effect on slots, their persistence, and their refusals.

use crate::prelude::*;

async fn until_drained(cells: &Node, percents: [u8; 3]) -> Result<()> {
    let holds = |status: &Value| column(&status["cells"], "drain_percent") == percents;
    cells.until_status(&format!("drains of {percents:?} %"), holds).await
}

#[tokio::test]
async fn drain_goes_in_steps_and_bad_orders_change_nothing() -> Result<()> {
    let cells = Node::cells(3, 1).await?;
    let share = cell_total(&cells.cluster_json(&["status"]).await?, "cell-2", "slots");
    let plan = cells.cluster_json(&["drain", "cell-2", "--dry-run"]).await?;
    assert_eq!(plan["order"]["slots"], share);
    assert_eq!(column(&plan["order"]["moves"], "to_cell"), ["cell-1", "cell-3"]);
    cells.cluster_exits("drain cell-9", 1, "cell-9").await?;
    cells.cluster_exits("undrain cell-2", 1, "no drain of cell-2").await?;
    cells.cluster_exits("drain node-2 --percent 50", 1, "node-2").await?;
    for percent in ["0", "101", "-1", "half"] {
        cells.cluster_exits(&format!("drain cell-2 --percent {percent}"), 2, "--percent").await?;
    }
    until_drained(&cells, [0, 0, 0]).await?;

    let step = cells.cluster_json(&["drain", "cell-2", "--percent", "1"]).await?;
    let moved = step["order"]["slots"].as_u64().context("slots")?;
    ensure!((16..=64).contains(&moved), "1 % is about one block: {step}");
    let half = cells.cluster_json(&["drain", "cell-2", "--percent", "50"]).await?;
    let left = half["cells"][1]["slots"].as_u64().context("slots")?;
    ensure!(left > share / 3 && left < share * 2 / 3, "{left} of {share} slots are left");
    assert_eq!(cells.members_of("cell-2")[0].readiness().await?, "ready");
    cells.cluster_exits("drain cell-2 --percent 50", 1, "already").await?;
    cells.cluster_exits("drain cell-2 --percent 10", 1, "conflicts").await?;
    cells.cluster_exits("health", 1, "cell-2 is 50 % drained").await?;
    until_drained(&cells, [0, 50, 0]).await?;

    cells.cluster_exits("drain cell-2", 0, &format!("cell-2 is drained: {left} slots moved")).await?;
    cells.cluster_exits("drain cell-2", 1, "already").await?;
    // Of two simultaneous drains that together would leave no cell, exactly one is stored.
    let (first, third) =
        tokio::try_join!(cells.cluster(&["drain", "cell-1"]), cells.cluster(&["drain", "cell-3"]))?;
    let (percents, last) = match (first.0, third.0) {
        (Some(0), Some(1)) => ([100, 100, 0], "cell-3"),
        (Some(1), Some(0)) => ([0, 100, 100], "cell-1"),
        _ => anyhow::bail!("{first:?} and {third:?}"),
    };
    cells.cluster_exits(&format!("drain {last}"), 1, last).await?;
    until_drained(&cells, percents).await?;
    cells.until_status("one cell to own everything", |status| cell_total(status, last, "slots") == 4096).await
}

#[tokio::test]
async fn drain_outlives_every_process_and_undrain_restores_the_ring() -> Result<()> {
    let mut cells = Node::cells(3, 2).await?;
    let before = column(&cells.cluster_json(&["status"]).await?["nodes"], "slots");
    let order = &cells.cluster_json(&["drain", "node-1"]).await?["order"];
    assert_eq!(column(&order["moves"], "to"), ["node-2"], "a node's slots stay in its cell");
    cells.cluster_json(&["drain", "cell-2"]).await?;

    for cell in ["cell-1", "cell-2", "cell-3"] {
        cells.kill_cell(cell).await?;
    }
    cells.stop_node("store").await?;
    let names = cells.members().into_iter().map(|member| member.name).chain(["store".to_owned()]);
    cells.restart_nodes(&names.collect::<Vec<_>>()).await?;
    let mut readiness = Vec::new();
    for member in cells.members() {
        readiness.push(member.readiness().await?);
    }
    assert_eq!(readiness, ["drained", "ready", "drained", "drained", "ready", "ready"]);
    cells.until_up().await?;
    cells.until_empty("cell-2").await?;

    cells.cluster_json(&["undrain", "cell-2"]).await?;
    cells.cluster_json(&["undrain", "node-1"]).await?;
    cells.until_status("the first placement", |status| column(&status["nodes"], "slots") == before).await?;
    assert_eq!(cells.cluster_json(&["rebalance", "--dry-run"]).await?["order"]["slots"], 0);
    Ok(())
}

#[tokio::test]
async fn rebalance_shows_and_makes_the_moves_to_a_cell_that_has_returned() -> Result<()> {
    let mut cells = Node::cells(3, 1).await?;
    let share = cell_total(&cells.cluster_json(&["status"]).await?, "cell-3", "slots");
    cells.kill_cell("cell-3").await?;
    cells.until_empty("cell-3").await?;
    cells.cluster_exits("health", 1, "cell-3 is down").await?;
    cells.restart_cell("cell-3").await?;
    cells.until_up().await?;
    // Slots also return by themselves after a while, so some may have moved already.
    let plan = cells.cluster_json(&["rebalance", "--dry-run"]).await?;
    let returned = plan["cells"][2]["slots"].as_u64().context("slots")?;
    ensure!(plan["order"]["slots"].as_u64() >= Some(share - returned), "{plan}");
    assert_eq!(cells.cluster_json(&["rebalance"]).await?["cells"][2]["slots"], share);
    Ok(())
}

#[tokio::test]
async fn standalone_node_refuses_to_be_drained() -> Result<()> {
    Node::start().await?.cluster_exits("drain cell-1", 1, "standalone").await
}
