//! Clusters of each release are upgraded under load, by the procedures in `docs/operating/upgrading.md`.
//!
//! Only `tests/run nightly upgrades` runs these tests. It builds the binaries, and names their folder in
//! `WAGGLE_RELEASES`. The tests need an otherwise idle machine: those binaries are not optimised, so beside other load
//! the upgraded nodes rightly mark them as degraded, and the cluster does not become healthy.

use super::{CELLS, Traffic, drain, undrain, upgrade_cell};
use crate::cassandra::PATIENT;
use crate::prelude::*;
use cells_machine::{Machine, Threads};
use cells_store_cassandra::Config;
use std::sync::atomic::Ordering::Relaxed;
use tests::harness::cassandra::{new_url, shared_contact};
use tests::harness::postgres::{Postgres, url_of};

/// This release has one cell and the embedded store.
const FIRST_RELEASE: &str = "ceaf4d3";
/// This release adds cells and Cassandra.
const SECOND_RELEASE: &str = "427d8617";
/// This release has Cassandra schema 2.
const THIRD_RELEASE: &str = "5e51ed64";
/// Version 0.2.0.
const FOURTH_RELEASE: &str = "9d918a5b";
/// Version 0.3.0, with PostgreSQL schema 1.
const FIFTH_RELEASE: &str = "c5b83990";
/// Version 0.4.0.
const SIXTH_RELEASE: &str = "c327551f";
const NODES: usize = 2;
/// A stopping node drains its sessions within 1 s.
const DRAIN_WINDOW: (&str, &str) = ("WAGGLE_NODE__DRAIN_WINDOW_MS", "1000");
/// Required while nodes of the first release run.
const NO_SHARED_FILES: (&str, &str) = ("WAGGLE_FILES__DEDUPLICATE", "false");
const LINKS_ON_DEMAND: (&str, &str) = ("WAGGLE_CLUSTER__FULL_MESH_NODES_MAX", "0");

#[allow(clippy::disallowed_methods, reason = "the released binaries are named in the environment")]
fn released_binary(commit: &str) -> Result<PathBuf> {
    let folder = std::env::var("WAGGLE_RELEASES")
        .context("WAGGLE_RELEASES must name the released binaries' folder")?;
    Ok(PathBuf::from(folder).join(format!("waggle-{commit}")))
}

/// Issues a certificate and writes a configuration for a node of a new cell.
async fn configure(cells: &Node, name: &str, cell: &str) -> Result<()> {
    let data = cells.data.path();
    let credentials = data.join("credentials").display().to_string();
    let cert = ["admin", "cluster", "cert", name, "--role", "gateway,channels", "--cell", cell];
    waggle_ok(&[&cert[..], &["--credentials", &credentials]].concat(), &[]).await?;
    let folder = data.join(name);
    let public_url = &cells.base_url;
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
async fn first_release_is_upgraded_node_by_node_and_gains_two_cells() -> Result<()> {
    Box::pin(upgrade_and_grow(FIRST_RELEASE, &[DRAIN_WINDOW, NO_SHARED_FILES])).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn first_release_works_with_nodes_that_connect_on_demand() -> Result<()> {
    Box::pin(upgrade_and_grow(FIRST_RELEASE, &[DRAIN_WINDOW, NO_SHARED_FILES, LINKS_ON_DEMAND])).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn second_release_is_upgraded_node_by_node_and_gains_two_cells() -> Result<()> {
    Box::pin(upgrade_and_grow(SECOND_RELEASE, &[DRAIN_WINDOW])).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn second_release_is_upgraded_cell_by_cell() -> Result<()> {
    Box::pin(upgrade_cells(SECOND_RELEASE)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fourth_release_is_upgraded_cell_by_cell() -> Result<()> {
    Box::pin(upgrade_cells(FOURTH_RELEASE)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fifth_release_is_upgraded_cell_by_cell() -> Result<()> {
    Box::pin(upgrade_cells(FIFTH_RELEASE)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sixth_release_is_upgraded_cell_by_cell() -> Result<()> {
    Box::pin(upgrade_cells(SIXTH_RELEASE)).await
}

async fn upgrade_cells(commit: &str) -> Result<()> {
    let mut cells = Node::balanced(released_cells(commit)?).await?;
    let holds_edits = ![FIFTH_RELEASE, SIXTH_RELEASE].contains(&commit);
    let traffic = Box::pin(Traffic::start(&cells, holds_edits)).await?;
    Box::pin(upgrade_store(&mut cells, &traffic)).await?;
    for cell in CELLS {
        traffic.during(&format!("upgrade of {cell}"), Box::pin(upgrade_cell(&mut cells, cell))).await?;
        cells.until_healthy().await?;
    }
    traffic.recorder.holds_edits.store(false, Relaxed);
    traffic.served().await?;
    Box::pin(traffic.verify(cells)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn second_release_on_cassandra_is_upgraded_cell_by_cell_and_migrated() -> Result<()> {
    Box::pin(upgrade_and_migrate(SECOND_RELEASE)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn third_release_on_cassandra_is_upgraded_cell_by_cell_and_migrated() -> Result<()> {
    Box::pin(upgrade_and_migrate(THIRD_RELEASE)).await
}

async fn upgrade_and_migrate(commit: &str) -> Result<()> {
    let config = Config { url: new_url(&shared_contact()), timeout_ms: 60_000, ..Config::default() };
    let migrate = ["admin", "store", "migrate", "--store", config.url.as_str()];
    let mut release = tokio::process::Command::new(released_binary(commit)?);
    let created = release.args(migrate).envs([PATIENT]).output().await?;
    ensure!(created.status.success(), "{}", utf8(&created.stderr));
    let serve = released_cells(commit)?.args(&["--store", &config.url]).env(&[PATIENT]);
    let mut cells = Node::balanced(serve).await?;
    let traffic = Box::pin(Traffic::start(&cells, true)).await?;
    for cell in CELLS {
        let early = waggle(&migrate, &[PATIENT]).await?;
        ensure!(!early.status.success() && utf8(&early.stderr).contains("of an older release"), "{early:?}");
        traffic.during(&format!("upgrade of {cell}"), Box::pin(upgrade_cell(&mut cells, cell))).await?;
        cells.until_healthy().await?;
    }
    traffic.recorder.holds_edits.store(false, Relaxed);
    let migration = async {
        let output = waggle(&migrate, &[PATIENT]).await?;
        ensure!(
            output.status.success() && utf8(&output.stdout).contains("migrated to version"),
            "{output:?}"
        );
        anyhow::Ok(())
    };
    traffic.during("migration of the schema", Box::pin(migration)).await?;
    let machine = Machine::start(Threads { shards: 1, workers: 1, blocking_max: 1 })?;
    let store = Box::pin(cells_store_cassandra::connect(&machine.host(), &config)).await?;
    Box::pin(traffic.verify_on(cells, Some(&store))).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fifth_release_on_postgres_is_upgraded_cell_by_cell_and_migrated() -> Result<()> {
    let server = Postgres::start(None)?;
    let url = url_of(&[&server]);
    let migrate = ["admin", "store", "migrate", "--store", url.as_str()];
    let mut cells = Node::balanced(released_cells(FIFTH_RELEASE)?.args(&["--store", &url])).await?;
    let traffic = Box::pin(Traffic::start(&cells, false)).await?;
    for cell in CELLS {
        assert_refused(waggle_ok(&migrate, &[]).await, &["Upgrade all nodes first"]);
        traffic.during(&format!("upgrade of {cell}"), Box::pin(upgrade_cell(&mut cells, cell))).await?;
        cells.until_healthy().await?;
    }
    let migration = eventually("the migration", async || Ok(waggle(&migrate, &[]).await?.status.success()));
    traffic.during("migration of the schema", Box::pin(migration)).await?;
    // A node uses the new version from its next start.
    traffic.during("restart of a cell", Box::pin(upgrade_cell(&mut cells, CELLS[0]))).await?;
    Box::pin(verify_on_postgres(traffic, cells, &url)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sixth_release_on_postgres_is_upgraded_cell_by_cell() -> Result<()> {
    let server = Postgres::start(None)?;
    let url = url_of(&[&server]);
    let mut cells = Node::balanced(released_cells(SIXTH_RELEASE)?.args(&["--store", &url])).await?;
    let traffic = Box::pin(Traffic::start(&cells, false)).await?;

    for cell in CELLS {
        traffic.during(&format!("upgrade of {cell}"), Box::pin(upgrade_cell(&mut cells, cell))).await?;
        cells.until_healthy().await?;
    }
    Box::pin(verify_on_postgres(traffic, cells, &url)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn upgraded_cluster_returns_to_the_sixth_release_with_its_data() -> Result<()> {
    let mut cells = Node::balanced(released_cells(SIXTH_RELEASE)?).await?;
    let traffic = Box::pin(Traffic::start(&cells, false)).await?;
    Box::pin(upgrade_store(&mut cells, &traffic)).await?;
    Box::pin(upgrade_and_return(&mut cells, &traffic)).await?;

    cells.stop_node("store").await?;
    start_sixth_release(&mut cells, "store").await?;
    cells.until_healthy().await?;
    traffic.served().await?;
    Box::pin(traffic.verify(cells)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn upgraded_cluster_on_postgres_returns_to_the_sixth_release_with_its_data() -> Result<()> {
    let server = Postgres::start(None)?;
    let url = url_of(&[&server]);
    let mut cells = Node::balanced(released_cells(SIXTH_RELEASE)?.args(&["--store", &url])).await?;
    let traffic = Box::pin(Traffic::start(&cells, false)).await?;

    Box::pin(upgrade_and_return(&mut cells, &traffic)).await?;
    Box::pin(verify_on_postgres(traffic, cells, &url)).await
}

/// Upgrades all cells, and then gives each of them the sixth release again.
async fn upgrade_and_return(cells: &mut Node, traffic: &Traffic) -> Result<()> {
    for cell in CELLS {
        traffic.during(&format!("upgrade of {cell}"), Box::pin(upgrade_cell(cells, cell))).await?;
        cells.until_healthy().await?;
    }

    for cell in CELLS {
        let rollback = async {
            drain(cells, cell).await?;
            for member in cells.members_of(cell) {
                cells.stop_node(&member.name).await?;
                start_sixth_release(cells, &member.name).await?;
            }
            undrain(cells, cell).await
        };
        traffic.during(&format!("rollback of {cell}"), Box::pin(rollback)).await?;
        cells.until_healthy().await?;
    }
    Ok(())
}

async fn start_sixth_release(cells: &mut Node, name: &str) -> Result<()> {
    let options = ServeOptions { program: Some(released_binary(SIXTH_RELEASE)?), ..cells.again(name) };
    cells.start_nodes(vec![options]).await
}

/// Verifies the traffic, and that no node took the upgrade for a store that went back in time.
async fn verify_on_postgres(traffic: Traffic, cells: Node, url: &str) -> Result<()> {
    let machine = Machine::start(Threads { shards: 1, workers: 1, blocking_max: 1 })?;
    let config = cells_store_postgres::Config::default().with_url(url);
    let store = cells_store_postgres::connect(&machine.host(), &config).await?;
    assert_eq!(store.went_back_at(), None);
    Box::pin(traffic.verify_on(cells, Some(&store))).await
}

/// Returns the options for three cells of a release, with one node each.
fn released_cells(commit: &str) -> Result<ServeOptions> {
    Ok(ServeOptions { program: Some(released_binary(commit)?), ..serve_options(&[]).cells(CELLS.len(), 1) })
}

/// Restarts the store node with this build. Posts are refused meanwhile, and native clients retry them.
async fn upgrade_store(cells: &mut Node, traffic: &Traffic) -> Result<()> {
    cells.stop_node("store").await?;
    cells.restart_nodes(&["store".to_owned()]).await?;
    cells.until_healthy().await?;
    traffic.served().await
}

/// Upgrades one cell of a release node by node, and adds two cells. The nodes of this build get `settings`.
async fn upgrade_and_grow(release: &str, settings: &[(&str, &str)]) -> Result<()> {
    let plain = serve_options(&[DRAIN_WINDOW]);
    let serve =
        ServeOptions { launch: LaunchMode::Up(NODES), program: Some(released_binary(release)?), ..plain };
    let mut cells = Node::open(serve).await?;
    cells.started_with.env = serve_options(settings).env;
    // A released node keeps the text from before an edit, which the final check forbids.
    let traffic = Box::pin(Traffic::start(&cells, true)).await?;

    Box::pin(upgrade_store(&mut cells, &traffic)).await?;
    for (index, member) in cells.members().into_iter().enumerate() {
        if index > 0 {
            let upgraded = cells.members().remove(0).operator;
            let refusal =
                utf8(&waggle(&["cluster", "--node", &upgraded, "move", "calls"], &[]).await?.stderr);
            ensure!(refusal.contains(&format!("upgrade {}", member.name)), "{refusal}");
        }
        let upgrade = async {
            cells.stop_node(&member.name).await?;
            cells.restart_nodes(std::slice::from_ref(&member.name)).await?;
            cells.until_healthy().await
        };
        traffic.during(&format!("upgrade of {}", member.name), Box::pin(upgrade)).await?;
    }

    traffic.recorder.holds_edits.store(false, Relaxed);
    let growth = async {
        let names: Vec<String> = (NODES..3 * NODES).map(|index| format!("node-{}", index + 1)).collect();
        for (index, name) in names.iter().enumerate() {
            configure(&cells, name, &format!("cell-{}", index / NODES + 2)).await?;
        }
        cells.restart_nodes(&names).await?;
        cells.until_up().await?;
        let status = cells.cluster_json(&["rebalance"]).await.and(cells.cluster_json(&["status"]).await)?;
        ensure!(CELLS.iter().all(|cell| cell_total(&status, cell, "slots") > 0), "{status}");
        Ok(())
    };
    traffic.during("two new cells", Box::pin(growth)).await?;
    // The load balancer knows only the first cell, so another one is drained.
    traffic.during("drain of a new cell", Box::pin(drain(&cells, "cell-2"))).await?;
    traffic.during("undrain of a new cell", Box::pin(undrain(&cells, "cell-2"))).await?;
    Box::pin(traffic.verify(cells)).await
}
