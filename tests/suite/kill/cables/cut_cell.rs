//! The drain of a cell that is cut off from the other cells and the store, while clients can still reach it.

use super::{Cluster, NODES, STORE, socket_url, url, wait_for_fresh_acks};
use crate::kill::large_channel::LargeChannel;
use crate::kill::load::Load;
use crate::kill::recorder::Recorder;
use crate::kill::verify;
use crate::prelude::*;
use cluster::host::Entropy;
use tests::harness::lan;

/// A block whose home is `cell-2`, and the machines of that cell.
pub(super) const BLOCK: &str = "5";
const CUT_OFF: [usize; 2] = [3, 4];

/// Returns the cell of a machine. The store's machine is in none.
pub(super) fn cell(machine: usize) -> Option<String> {
    (machine != STORE).then(|| format!("cell-{}", machine.div_ceil(2)))
}

/// Waits until the nodes of the cut-off cell are not ready, for this reason.
async fn until_unready(reason: &str) -> Result<()> {
    for machine in CUT_OFF {
        eventually(reason, async || Ok(readiness(&url(machine)).await?["reason"] == reason)).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cut_off_cell_is_drained_and_sends_its_clients_away() -> Result<()> {
    if !lan::is_inside() {
        return lan::run_inside("kill::cables::cut_cell::cut_off_cell_is_drained_and_sends_its_clients_away")
            .await;
    }
    let cluster = Box::pin(Cluster::start(true)).await?;
    let first = &cluster.first;
    first.until_healthy().await?;
    first.cluster_json(&["rebalance"]).await?;
    let recorder = Arc::new(Recorder::open(first).await?);
    let large_channel = Box::pin(LargeChannel::start(first, &recorder)).await?;
    let load = Box::pin(Load::start(first, recorder.clone(), &Entropy::from_u64(1))).await?;
    assert_eq!(first.cluster_json(&["placement", "square"]).await?["placement"]["cell"], "cell-2");
    large_channel.move_to(&CUT_OFF.map(socket_url));
    load.move_to(&(1..=NODES).map(socket_url).collect::<Vec<_>>(), &socket_url(CUT_OFF[0]));
    wait_for_fresh_acks(&recorder, "an ack for every sender at its new node").await?;
    large_channel.post_and_wait().await?;
    load.fall_back_to(&socket_url(1));
    large_channel.fall_back_to(&socket_url(NODES));
    ensure!(
        cell_total(&first.cluster_json(&["status"]).await?, "cell-2", "sessions") > 0,
        "no client is in the cell"
    );

    for (inside, outside) in
        CUT_OFF.into_iter().flat_map(|inside| (1..=STORE).map(move |other| (inside, other)))
    {
        if !CUT_OFF.contains(&outside) {
            cluster.lan.drop_traffic(inside, outside).await?;
            cluster.lan.drop_traffic(outside, inside).await?;
        }
    }
    first.cluster_json(&["drain", "cell-2"]).await?;
    assert_eq!(cell_total(&first.cluster_json(&["status"]).await?, "cell-2", "slots"), 0);
    until_unready("cut_off").await?;
    wait_for_fresh_acks(&recorder, "an ack for every sender without cell-2").await?;
    large_channel.post_and_wait().await?;

    for machine in 1..=STORE {
        cluster.lan.restore_traffic(machine).await?;
    }
    until_unready("drained").await?;
    assert_eq!(
        cell_total(&first.cluster_json(&["status"]).await?, "cell-2", "slots"),
        0,
        "the cell takes nothing back"
    );
    let summary = large_channel.verify().await?;
    let readers = verify::collect_deliveries(first, load, &recorder).await?;
    let data = cluster.stop().await?;
    let verdict = verify::check_run(&data.path().join("store"), &recorder, &readers).await?;
    println!("{verdict:?}\n{summary:?}");
    Ok(())
}
