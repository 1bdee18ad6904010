//! A cluster of several cells, tested from the point of view of an operator and of clients.

pub(super) mod clients;
mod orders;
mod waiting;

use crate::prelude::*;

#[tokio::test]
async fn cells_appear_in_every_view_and_a_workspace_stays_in_one() -> Result<()> {
    let cells = Node::cells(3, 2).await?;
    let expected = ["cell-1", "cell-1", "cell-2", "cell-2", "cell-3", "cell-3", "store"];
    assert_eq!(column(&cells.ready["nodes"], "cell"), expected);
    let status = cells.cluster_json(&["status"]).await?;
    assert_eq!(column(&status["nodes"], "cell"), expected);
    assert_eq!(column(&status["cells"], "up"), [2, 2, 2]);
    for cell in status["cells"].as_array().context("cells")? {
        let blocks = cell["blocks"].as_u64().context("blocks")?;
        ensure!(blocks > 60 && cell["slots"] == 16 * blocks, "a cell owns exactly its blocks: {cell}");
    }
    assert_eq!(column(&cells.cluster_json(&["ring"]).await?["nodes"], "cell"), expected[..6]);

    let mut places = BTreeSet::new();
    for number in 0..8 {
        let channel = cells.channel(&format!("tea{number}"), &[]).await?;
        let placement = &cells.cluster_json(&["placement", &channel]).await?["placement"];
        places.extend([placement["cell"].to_string(), placement["home"].to_string()]);
    }
    let home = cells.home_of("tea0").await?;
    assert_eq!(places, [json!(home).to_string()].into());
    for line in ["status", "ring", "placement tea0", "why tea0", "top --every 1 --times 1"] {
        let shown = cells.run(&format!("cluster {line}")).await?;
        ensure!(shown.code == Some(0) && shown.stdout.contains(&home), "{line}: {shown:?}");
    }

    // The certificate names the cell, so the node cannot join another one.
    let file = cells.data.path().join("node-1/waggle.toml").display().to_string();
    let moved = failed_start(&["serve", "--config", &file], &[("WAGGLE_NODE__CELL", "cell-2")]).await?;
    moved.assert_error(1, &["certificate", "cell-1", "cell-2"]);
    Ok(())
}

#[tokio::test]
async fn restarted_node_knows_every_cell_as_soon_as_it_is_ready() -> Result<()> {
    // A node's start falls at a random point between two ticks of its ring manager, so it is repeated.
    const RESTARTS: usize = 5;
    let mut cells = Node::cells(3, 1).await?;
    for _ in 0..RESTARTS {
        cells.kill_cell("cell-3").await?;
        cells.restart_cell("cell-3").await?;
        let operator = cells.members_of("cell-3").remove(0).operator;
        let ring = run_at(&operator, "cluster ring --json").await?.json()?;
        assert_eq!(column(&ring["cells"], "cell"), ["cell-1", "cell-2", "cell-3"], "{ring}");
    }
    Ok(())
}

#[tokio::test]
async fn a_fourth_node_in_three_cells_is_a_warning_and_no_issue() -> Result<()> {
    let cells = Node::cells(3, 2).await?;
    for name in ["node-4", "node-6"] {
        cells.kill_nodes(&[name]).await?;
        eventually("the node to be forgotten", async || {
            Ok(cells.cluster(&["forget", name]).await?.0 == Some(0))
        })
        .await?;
    }
    // The node learns of the removal at its next read of the members. Only then is the risk a warning.
    let risk = "if cell-1 is lost, the remaining cells cannot form a majority";
    let is_warning = |text: &str| text.starts_with("the cluster is healthy\n") && text.contains(risk);
    assert_eq!(cells.until_health(is_warning).await?.0, Some(0));
    Ok(())
}

#[tokio::test]
async fn up_refuses_an_impossible_number_of_cells() -> Result<()> {
    for (cells, expected) in [("0", "--cells"), ("11", "cannot start 33 nodes")] {
        run_waggle(&format!("up --cells {cells} --nodes 3")).await?.assert_error(2, &[expected]);
    }
    Ok(())
}
