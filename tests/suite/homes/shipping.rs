//! Home records, shipping and copies.

use super::{ROUND_TRIP, SECOND, Team, World, region};
use crate::prelude::in_process::*;
use actors_replication::{HomeRecord, Stage};
use actors_store::replica;

fn calls(world: &World, service: &str) -> usize {
    world.network.lock().calls.iter().filter(|call| call.1 == service).count()
}

async fn until_the_outbox_is_empty(world: &World, team: &Team) {
    let is_empty = async || replica::outbox(&world.store("a"), &team.log(), 0, 1).await.unwrap().is_empty();
    world.until("an empty outbox", is_empty).await;
}

#[tokio::test(start_paused = true)]
async fn each_record_is_replaced_by_one_writer_and_reaches_the_other_region() {
    let world = World::start(2).await;
    let a = world.replication("a");
    let b = world.replication("b");
    let new =
        |number| (WorkspaceId::parse(&format!("T{number}")).unwrap(), None, HomeRecord::new(region("a")));
    let (first, second) =
        join(a.replace((0..300).map(new).collect()), a.replace((0..300).map(new).collect())).await;
    assert!(
        first.unwrap().iter().zip(second.unwrap()).all(|(first, second)| first.is_some() != second.is_some())
    );
    b.pull(&region("a")).await.unwrap();
    let adopted = b.records(None, 1000).await.unwrap();
    assert_eq!((adopted.rows.len(), &adopted), (300, &a.records(None, 1000).await.unwrap()));
}

#[tokio::test(start_paused = true)]
async fn a_copy_of_several_pages_meets_the_writes_that_go_on_and_leaves_other_workspaces_alone() {
    let world = World::start(2).await;
    let team = world.team("a", "acme").await;
    let other = world.team("a", "other").await;
    let mut earlier = Vec::new();
    for _ in 0..60 {
        earlier.push(world.post("a", &team, &"x".repeat(20_000)).await["ts"].clone());
    }
    let writes = async {
        for (ts, method) in earlier.iter().zip(["chat.update", "chat.delete", "reactions.add"].iter().cycle())
        {
            let channel = team.channel.as_str();
            let args = json!({ "channel": channel, "ts": ts, "timestamp": ts, "text": "new", "name": "bee" });
            world.ok("a", &team, method, args).await;
            sleep(ROUND_TRIP / 2).await;
        }
    };
    join(Box::pin(writes), Box::pin(world.add_standby("a", &team, "b", "async"))).await;
    world.assert_same("a", "b", &team.id).await;
    until_the_outbox_is_empty(&world, &team).await;
    assert!(world.rows("b", &other.id).await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_post_waits_for_one_round_trip_in_sync_and_for_none_in_async() {
    for (mode, round_trips) in [("async", 0), ("sync", 1)] {
        let (world, team) = World::with_standby(mode).await;
        let before = world.started.elapsed();
        world.post("a", &team, "hello").await;
        assert_eq!((world.started.elapsed() - before).as_millis() / ROUND_TRIP.as_millis(), round_trips);
        assert_eq!(world.texts("b", &team).await.len() as u128, round_trips);
        sleep(ROUND_TRIP).await;
        assert_eq!(world.texts("b", &team).await, ["hello"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_restarted_home_ships_its_outbox_and_its_prunings_without_a_copy() {
    let (world, team) = World::with_standby("async").await;
    world.post("a", &team, "expired").await;
    world.assert_same("a", "b", &team.id).await;
    let pages = calls(&world, "replication.pages");
    let cut_us = world.context("a").host.now_us();
    world.cut("a", "b");
    for number in 0..300 {
        world.post("a", &team, &format!("post {number}")).await;
    }
    assert!(world.context("a").store.retain_views(&team.log(), cut_us).await.unwrap() > 0);
    sleep(35 * SECOND).await;
    let complete_us = world.replication("b").complete_until(&region("a")).await.unwrap().unwrap();
    assert!((cut_us - 2_000_000..=cut_us).contains(&complete_us), "{complete_us} for a cut at {cut_us}");
    world.restart("a").await;
    let unheard = world.try_post("a", &team, "unheard").await;
    assert_eq!(unheard["ok"], false, "the standby may have been promoted");
    world.heal("a", "b");
    world.assert_same("a", "b", &team.id).await;
    assert_eq!((world.texts("b", &team).await.len(), calls(&world, "replication.pages")), (300, pages));
    until_the_outbox_is_empty(&world, &team).await;
}

#[tokio::test(start_paused = true)]
async fn sync_acknowledges_nothing_that_the_standby_lacks() {
    let (world, team) = World::with_standby("sync").await;
    world.cut("a", "b");
    assert_eq!(world.try_post("a", &team, "unconfirmed").await["ok"], false);
    assert!(
        world.context("a").store.activation_snapshot(&team.log()).await.is_err(),
        "a load would acknowledge a retry"
    );
    world.heal("a", "b");
    world.assert_same("a", "b", &team.id).await;
    assert_eq!(world.texts("b", &team).await, ["unconfirmed"]);
}

#[tokio::test(start_paused = true)]
async fn a_promoted_standby_confirms_nothing_of_a_home_that_has_not_noticed() {
    let (world, team) = World::with_standby("sync").await;
    let before = world.record("b", &team).await;
    let mut promoted = before.clone();
    promoted.generation = 1;
    promoted.failed_over = true;
    promoted.stage = Stage::Returning;
    promoted.home = region("b");
    promoted.standby = Some(region("a"));
    // Only the old home's calls get through, so nothing is recovered.
    world.network.lock().cuts.insert((region("b"), region("a")));
    world.replication("b").replace(vec![(team.id.clone(), Some(before), promoted)]).await.unwrap();
    assert_eq!(world.try_post("a", &team, "late").await["ok"], false);
    assert_eq!(world.texts("a", &team).await, ["late"]);
    assert!(world.texts("b", &team).await.is_empty());
    assert!(world.replication("a").remove_logs(&team.id, vec![team.log()]).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn the_lag_limit_refuses_writes_until_the_standby_has_caught_up() {
    let world = World::start_with(2, |_, peering| peering.lag_max = 3 * SECOND).await;
    let team = world.team("a", "acme").await;
    let other = world.team("a", "other").await;
    world.add_standby("a", &team, "b", "async").await;
    world.cut("a", "b");
    for is_accepted in [true, true, false] {
        assert_eq!(world.try_post("a", &team, "at risk").await["ok"], is_accepted);
        sleep(2 * SECOND).await;
    }
    world.post("a", &other, "without a standby").await;
    world.heal("a", "b");
    until_the_outbox_is_empty(&world, &team).await;
    world.post("a", &team, "again").await;
    assert_eq!(world.texts("a", &team).await, ["at risk", "at risk", "again"]);
}

#[tokio::test(start_paused = true)]
async fn a_missing_outbox_row_is_repaired_by_a_copy_of_that_log() {
    let (world, team) = World::with_standby("async").await;
    let pages = calls(&world, "replication.pages");
    world.cut("a", "b");
    world.post("a", &team, "only in the log").await;
    sleep(SECOND).await;
    replica::drop_outbox(&world.store("a"), vec![(team.log(), 1000)]).await.unwrap();
    world.heal("a", "b");
    world.assert_same("a", "b", &team.id).await;
    assert!(calls(&world, "replication.pages") > pages);
    world.until("a ready standby", async || world.record("b", &team).await.is_ready()).await;
}

#[tokio::test(start_paused = true)]
async fn repeated_requests_change_nothing_even_during_a_later_copy() {
    let (world, team) = World::with_standby("sync").await;
    let ts = world.post("a", &team, "secret").await["ts"].clone();
    world.api("a", &team.token, "chat.delete", json!({ "channel": team.channel.as_str(), "ts": ts })).await;
    world.assert_same("a", "b", &team.id).await;
    world.kill("a");
    let b = world.replication("b");
    let sent = world.network.lock().calls.clone();
    for stage in [Stage::Ready, Stage::Copying] {
        let before = world.record("b", &team).await;
        let mut after = before.clone();
        after.stage = stage;
        b.replace(vec![(team.id.clone(), Some(before), after)]).await.unwrap();
        let again = sent.iter().filter(|call| call.0 == region("a") && call.1.starts_with("replication."));
        join_all(
            again.map(|(from, service, request)| b.services().handle(from.clone(), service, request.clone())),
        )
        .await;
        assert_eq!(world.rows("b", &team.id).await, world.rows("a", &team.id).await, "{stage:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_home_that_has_lost_events_does_not_overwrite_its_standby() {
    let (world, team) = World::with_standby("sync").await;
    world.post("a", &team, "only in the standby").await;
    replica::reset(&world.store("a"), &team.log()).await.unwrap();
    let error = world.replication("a").confirm_logs(&team.id, vec![team.log()]).await.unwrap_err();
    assert!(error.to_string().contains("its home lacks"), "{error}");
    sleep(5 * SECOND).await;
    assert!(world.record("b", &team).await.is_ready());
    assert_eq!(world.texts("b", &team).await, ["only in the standby"]);
    let is_reported =
        async || world.operate("a", "cluster.health", json!({})).await.to_string().contains("its home lacks");
    assert!(is_reported().await);
    world.operate("b", "region.failover", json!({ "from": "a" })).await;
    world.assert_same("a", "b", &team.id).await;
    assert_eq!(world.texts("a", &team).await, ["only in the standby"]);
    assert!(!is_reported().await);
}
