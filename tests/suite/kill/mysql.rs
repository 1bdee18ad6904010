//! Three cells under load, while their MySQL fails over, and while Vitess splits a shard and changes primaries.

use super::on_database::LoadedCells;
use super::operation::LoadOp;
use crate::prelude::*;
use actors_store::LogId;
use cells_store_rows::shards::Place;
use proto::id::ConversationId;
use tests::harness::mysql::{MySql, Vitess};

const RESHARD: &str = "Reshard --workflow split --target-keyspace waggle";
/// The first place of the shard `80-`.
const SECOND_SHARD: u16 = 0x8000;
/// The time for which a shard stays down. Calls to it fail by then, and circuit breakers open.
const OUTAGE: Duration = Duration::from_secs(20);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restart_and_a_failover_of_one_server_lose_nothing() -> Result<()> {
    let primary = MySql::start()?;
    let replica = primary.replica(true).await?;
    let mut loaded = Box::pin(LoadedCells::start(&primary.url())).await?;
    loaded.back_up().await?;

    primary.restart().await?;
    loaded.served("the restart").await?;
    primary.fail_over_to(&replica).await?;
    loaded.served("the promotion").await?;
    loaded.kill_an_owner().await?;
    Box::pin(loaded.verify()).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_split_of_one_shard_loses_nothing() -> Result<()> {
    let vitess = Vitess::start("- -80 80-", 1)?;
    let mut loaded = Box::pin(LoadedCells::start(&vitess.url())).await?;

    vitess.control(&format!("{RESHARD} create --source-shards=- --target-shards=-80,80-")).await?;
    let is_copied =
        async || Ok(vitess.control(&format!("{RESHARD} status")).await?.matches("Running").count() == 2);
    eventually("the copy", async || is_copied().await.map(|is_copied: bool| is_copied.then_some(()))).await?;
    loaded.served("the copy").await?;
    vitess.control(&format!("{RESHARD} SwitchTraffic")).await?;
    loaded.served("the reshard").await?;

    // From here on, only the new shards can have served.
    vitess.kill_tablet(100).await?;
    loaded.back_up().await?;
    loaded.kill_an_owner().await?;
    Box::pin(loaded.verify()).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reparent_and_a_killed_primary_lose_nothing() -> Result<()> {
    let vitess = Vitess::start("-80 80-", 3)?;
    let loaded = Box::pin(LoadedCells::start(&vitess.url())).await?;
    vitess.control("PlannedReparentShard waggle/-80 --new-primary test-101").await?;
    loaded.served("the reparent").await?;

    let (client, channel) = channel_on_first_shard(&loaded)?;
    vitess.kill_tablet(200).await?;
    let began = loaded.recorder.now();
    let mut keys = KeyGenerator::default();
    let mut longest = Duration::ZERO;
    while loaded.recorder.now() < began + OUTAGE {
        let sent = loaded.recorder.now();
        let key = keys.make();
        let post = LoadOp::post(format!("meanwhile {key}"));
        step("a post to the other shard", loaded.recorder.send(&client, &channel, &post, &key)).await??;
        longest = longest.max(loaded.recorder.now() - sent);
    }
    println!("the other shard: the longest wait was {:.3} s", longest.as_secs_f64());

    // A new connection to the first shard needs no other.
    let check = run_waggle(&format!("admin store check --store {}", vitess.url())).await?;
    assert!(
        check.stderr.contains("shard 80- cannot") && !check.stderr.contains("shard -80"),
        "{}",
        check.stderr
    );

    vitess.control("EmergencyReparentShard waggle/80- --wait-replicas-timeout 5s").await?;
    loaded.served("the failover").await?;
    Box::pin(loaded.verify()).await
}

/// Returns a reader of the load, and one of its channels whose rows are on the first shard.
fn channel_on_first_shard(loaded: &LoadedCells) -> Result<(Client, String)> {
    let is_on_first = |channel: &&String| {
        let log =
            LogId::new(loaded.recorder.workspace.clone(), ConversationId::parse(channel).expect("an id"));
        Place::of_log(&log).number() < SECOND_SHARD
    };
    let channel =
        loaded.load.channels.iter().find(is_on_first).context("no channel is on the first shard")?;
    Ok((loaded.load.readers[0].clone(), channel.clone()))
}
