//! The nightly upgrade: one cell of the released build is upgraded node by node under load, and gains two more cells.
//!
//! `WAGGLE_RELEASED` names the released binary. `tests/run nightly` builds it.

use super::{Traffic, drain, undrain};
use crate::native::fixture;
use crate::native::fixture::NodeFixture;
use crate::serve::{text, waggle};
use crate::up::multi_cell::fixture::{CellsFixture, total};
use crate::up::wait_until_healthy;
use anyhow::{Context, Result, ensure};
use std::fs;
use tests::harness::{LaunchMode, ServeOptions};

const NODES: usize = 2;
/// A stopping node drains its sessions within 1 s.
const DRAIN_WINDOW: (&str, &str) = ("WAGGLE_NODE__DRAIN_WINDOW_MS", "1000");

/// Issues a certificate and writes a configuration for a node of a new cell.
async fn configure(cells: &CellsFixture, name: &str, cell: &str) -> Result<()> {
    let data = cells.fixture.node.data.path();
    let credentials = data.join("credentials").display().to_string();
    let cert = ["admin", "cluster", "cert", name, "--role", "gateway,channels", "--cell", cell];
    let issued = waggle(&[&cert[..], &["--credentials", &credentials]].concat(), &[]).await?;
    ensure!(issued.status.success(), "{}", text(&issued.stderr));
    let (folder, public_url) = (data.join(name), &cells.fixture.node.base_url);
    let seeds: Vec<String> = cells.members().into_iter().map(|member| member.address).collect();
    let roles = ["gateway", "channels"];
    let config = format!(
        r#"
        node = {{ name = "{name}", cell = "{cell}", roles = {roles:?}, data = {folder:?}, bootstrap = "none" }}
        cluster = {{ credentials = "{credentials}", seeds = {seeds:?}, store = "store" }}
        gateway = {{ listen = "127.0.0.1:0" }}
        actors = {{ public_url = "{public_url}", gateway_url = "own" }}
        "#
    );
    fs::create_dir_all(&folder)?;
    Ok(fs::write(folder.join("waggle.toml"), config)?)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn released_cell_is_upgraded_node_by_node_and_gains_two_cells() -> Result<()> {
    Box::pin(upgrade_and_grow(&[DRAIN_WINDOW])).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn released_nodes_work_with_nodes_that_connect_on_demand() -> Result<()> {
    Box::pin(upgrade_and_grow(&[DRAIN_WINDOW, ("WAGGLE_CLUSTER__FULL_MESH_NODES_MAX", "0")])).await
}

/// Runs the upgrade. The nodes of this build get `settings`.
#[allow(clippy::disallowed_methods, reason = "the released binary is named in the environment")]
async fn upgrade_and_grow(settings: &[(&str, &str)]) -> Result<()> {
    let program =
        std::env::var("WAGGLE_RELEASED").context("WAGGLE_RELEASED must name the released binary")?;
    let plain = fixture::serve_options(&[DRAIN_WINDOW]);
    let serve = ServeOptions { launch: LaunchMode::Up(NODES), program: Some(program.into()), ..plain };
    let env = fixture::serve_options(settings).env;
    let mut cells = CellsFixture::around(NodeFixture::open(serve).await?, env);
    // A released node keeps the text from before an edit, which the final check forbids.
    let traffic = Box::pin(Traffic::start(&cells.fixture, true)).await?;

    // Posts are refused while the store restarts, and native clients retry them.
    cells.stop_node("store").await?;
    cells.start_nodes(&["store".to_owned()]).await?;
    Box::pin(wait_until_healthy(&cells.fixture.node)).await?;
    traffic.served().await?;
    for (index, member) in cells.members().into_iter().enumerate() {
        if index > 0 {
            let upgraded = cells.members().remove(0).operator;
            let refusal =
                text(&waggle(&["cluster", "--node", &upgraded, "move", "calls"], &[]).await?.stderr);
            ensure!(refusal.contains(&format!("upgrade {}", member.name)), "{refusal}");
        }
        let upgrade = async {
            cells.stop_node(&member.name).await?;
            cells.start_nodes(std::slice::from_ref(&member.name)).await?;
            wait_until_healthy(&cells.fixture.node).await
        };
        traffic.during(&format!("upgrade of {}", member.name), Box::pin(upgrade)).await?;
    }

    traffic.recorder.holds_edits.store(false, std::sync::atomic::Ordering::Relaxed);
    let growth = async {
        let names: Vec<String> = (NODES..3 * NODES).map(|index| format!("node-{}", index + 1)).collect();
        for (index, name) in names.iter().enumerate() {
            configure(&cells, name, &format!("cell-{}", index / NODES + 2)).await?;
        }
        cells.start_nodes(&names).await?;
        cells.until_up().await?;
        let status = cells.json(&["rebalance"]).await.and(cells.json(&["status"]).await)?;
        ensure!(
            ["cell-1", "cell-2", "cell-3"].iter().all(|cell| total(&status, cell, "slots") > 0),
            "{status}"
        );
        Ok(())
    };
    traffic.during("two new cells", Box::pin(growth)).await?;
    // The load balancer knows only the first cell, whose certificates name no cell. So another one is drained.
    traffic.during("drain of a new cell", Box::pin(drain(&cells, "cell-2"))).await?;
    traffic.during("undrain of a new cell", Box::pin(undrain(&cells, "cell-2"))).await?;
    Box::pin(traffic.verify(cells)).await
}
