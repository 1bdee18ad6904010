//! Regions that come back on empty disks or on older snapshots.

use super::orders::{self, home, refusal, shows};
use super::{SECOND, Team, World};
use crate::prelude::in_process::*;

/// Starts two regions. The workspace has one message, its home is `a`, and its standby `b`.
async fn start(mode: &str) -> (World, Team) {
    let (world, team) = orders::start(2).await;
    world.add_standby("a", &team, "b", mode).await;
    (world, team)
}

async fn troubles(world: &World, region: &str) -> String {
    world.operate(region, "cluster.health", json!({})).await["troubles"].to_string()
}

async fn move_to(world: &World, from: &str, to: &str, team: &Team) {
    world.on_acme(from, "workspace.move", json!({ "to": to })).await;
    for region in [to, from] {
        shows(world, region, team, json!({ "home": to, "state": "ready" })).await;
    }
}

/// Checks that a home which has lost data serves nothing and erases nothing, and follows the advice of `health`.
async fn fail_over_as_advised(world: &World, from: &str, to: &str, team: &Team, texts: &[&str]) {
    shows(world, to, team, json!({ "state": "diverged" })).await;
    sleep(20 * SECOND).await;
    assert_eq!(world.try_post(from, team, "refused").await["ok"], false);
    assert_eq!(world.texts(to, team).await, texts);
    let advice = format!("`waggle admin region failover --from {from} --workspace {}` in {to}", team.id);
    for region in [from, to] {
        assert!(troubles(world, region).await.contains(&advice), "{}", troubles(world, region).await);
    }
    assert_eq!(world.operate(to, "region.failover", json!({ "from": from })).await["promoted"], 1);
    shows(world, to, team, json!({ "home": to, "state": "ready" })).await;
    world.assert_same("a", "b", &team.id).await;
    assert_eq!(world.texts(from, team).await, texts);
    assert_eq!([troubles(world, "a").await, troubles(world, "b").await], ["[]", "[]"]);
}

#[tokio::test(start_paused = true)]
async fn an_emptied_standby_is_not_promoted_and_is_filled_again() {
    let (world, team) = start("sync").await;
    world.kill("a");
    world.restart_on("b", &MemoryStore::new()).await;
    // Only the standby's own calls get through, so it learns the record and the home learns nothing.
    world.network.lock().cuts.insert((super::region("a"), super::region("b")));
    world.restart("a").await;
    sleep(5 * SECOND).await;
    world.kill("a");
    assert_eq!(home(&world, "b", &team).await["state"], "copying");
    assert!(troubles(&world, "b").await.contains("the store of b was replaced or restored"));
    for incomplete in [false, true] {
        let report =
            world.operate("b", "region.failover", json!({ "from": "a", "incomplete": incomplete })).await;
        assert!(report["promoted"] == 0 && report["not_ready"] == 1, "{report}");
    }
    world.heal("a", "b");
    world.restart("a").await;
    world.assert_same("a", "b", &team.id).await;
    shows(&world, "b", &team, json!({ "state": "ready", "mode": "sync" })).await;
    world.kill("a");
    assert_eq!(world.operate("b", "region.failover", json!({ "from": "a" })).await["promoted"], 1);
    assert_eq!(world.texts("b", &team).await, ["one"]);
}

#[tokio::test(start_paused = true)]
async fn a_standby_on_a_snapshot_gets_its_idle_logs_back() {
    let (world, team) = start("sync").await;
    let snapshot = world.store("b").snapshot();
    world.post("a", &team, "two").await;
    sleep(90 * SECOND).await;
    world.restart_on("b", &snapshot).await;
    world.assert_same("a", "b", &team.id).await;
    shows(&world, "b", &team, json!({ "state": "ready" })).await;
    assert_eq!(world.texts("b", &team).await, ["one", "two"]);
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_that_takes_over_promises_no_zero_loss_and_recovers_the_rest() {
    let (world, team) = start("sync").await;
    let snapshot = world.store("b").snapshot();
    world.post("a", &team, "two").await;
    sleep(10 * SECOND).await;
    world.kill("a");
    world.restart_on("b", &snapshot).await;
    let report = world.operate("b", "region.failover", json!({ "from": "a" })).await;
    assert!(report["workspaces"][0]["loss_ms_max"].as_u64() >= Some(10_000), "{report}");
    world.restart("a").await;
    shows(&world, "b", &team, json!({ "state": "ready" })).await;
    assert_eq!(world.texts("a", &team).await, ["one", "two"]);
}

#[tokio::test(start_paused = true)]
async fn an_emptied_home_leaves_its_standby_alone_in_any_generation() {
    for has_moved in [false, true] {
        let (world, team) = start("async").await;
        let (from, to) = if has_moved { ("b", "a") } else { ("a", "b") };
        if has_moved {
            Box::pin(move_to(&world, "a", "b", &team)).await;
        }
        world.restart_on(from, &MemoryStore::new()).await;
        assert_eq!(Box::pin(actors_admin::bootstrap(&world.context(from))).await, Ok(None));
        Box::pin(fail_over_as_advised(&world, from, to, &team, &["one"])).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_home_that_bootstraps_a_twin_on_empty_disks_does_not_copy_it_over_the_standby() {
    let world = Box::pin(World::start(2)).await;
    let id = Box::pin(actors_admin::bootstrap(&world.context("a"))).await.unwrap().unwrap().workspace;
    let order = json!({ "workspace": id.as_str(), "region": "b" });
    world.operate("a", "workspace.standby", order.clone()).await;
    let state = async || world.operate("b", "workspace.home", order.clone()).await["state"].clone();
    world.until("a ready standby", async || state().await == "ready").await;
    world.assert_same("a", "b", &id).await;
    let before = world.rows("b", &id).await;
    world.cut("a", "b");
    world.restart_on("a", &MemoryStore::new()).await;
    assert_eq!(Box::pin(actors_admin::bootstrap(&world.context("a"))).await.unwrap().unwrap().workspace, id);
    world.heal("a", "b");
    world.until("the report", async || state().await == "diverged").await;
    sleep(60 * SECOND).await;
    assert_eq!(world.rows("b", &id).await, before);
}

#[tokio::test(start_paused = true)]
async fn a_home_on_a_snapshot_is_noticed_without_a_write_in_any_generation() {
    for has_moved in [false, true] {
        let (world, team) = start("sync").await;
        let snapshot = world.store("a").snapshot();
        world.post("a", &team, "two").await;
        if has_moved {
            Box::pin(move_to(&world, "a", "b", &team)).await;
            Box::pin(move_to(&world, "b", "a", &team)).await;
        }
        sleep(5 * SECOND).await;
        world.restart_on("a", &snapshot).await;
        Box::pin(fail_over_as_advised(&world, "a", "b", &team, &["one", "two"])).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_home_that_has_lost_nothing_or_gets_its_disks_back_needs_no_command() {
    let (world, team) = start("sync").await;
    sleep(5 * SECOND).await;
    let disks = world.store("a").snapshot();
    world.restart_on("a", &MemoryStore::new()).await;
    shows(&world, "b", &team, json!({ "state": "diverged" })).await;
    world.restart_on("a", &disks).await;
    shows(&world, "b", &team, json!({ "home": "a", "state": "ready" })).await;
    world.post("a", &team, "two").await;
    assert_eq!(world.texts("b", &team).await, ["one", "two"]);
}

#[tokio::test(start_paused = true)]
async fn only_an_informed_removal_deletes_a_standby_that_is_ahead() {
    let (world, team) = start("async").await;
    let snapshot = world.store("a").snapshot();
    // The snapshot is too recent for the count of contacts to show it.
    world.post("a", &team, "two").await;
    world.assert_same("a", "b", &team.id).await;
    world.restart_on("a", &snapshot).await;
    let removal = json!({ "workspace": "acme", "remove": true });
    assert!(world.operate("a", "workspace.standby", removal.clone()).await["warnings"].is_null());
    shows(&world, "a", &team, json!({ "state": "diverged" })).await;
    sleep(20 * SECOND).await;
    assert_eq!(world.texts("b", &team).await, ["one", "two"]);
    assert!(world.operate("a", "workspace.standby", removal).await["warnings"].is_array());
    shows(&world, "a", &team, json!({ "state": "none" })).await;
    assert!(world.rows("b", &team.id).await.is_empty());
    world.post("a", &team, "three").await;
    assert_eq!(troubles(&world, "a").await, "[]");
}

#[tokio::test(start_paused = true)]
async fn a_move_keeps_the_old_copy_if_the_new_home_loses_its_disks() {
    for step in ["stop shipping to a", "remove the copy in a"] {
        let (world, team) = orders::start(2).await;
        world.on_acme("a", "workspace.move", json!({ "to": "b" })).await;
        shows(&world, "b", &team, json!({ "step": step })).await;
        world.replication("a").pull(&super::region("b")).await.unwrap();
        world.restart_on("b", &MemoryStore::new()).await;
        shows(&world, "a", &team, json!({ "state": "diverged" })).await;
        assert!(troubles(&world, "a").await.contains("--incomplete"));
        assert_eq!(world.operate("a", "region.failover", json!({ "from": "b" })).await["not_ready"], 1);
        world.operate("a", "region.failover", json!({ "from": "b", "incomplete": true })).await;
        world.post("a", &team, "two").await;
        shows(&world, "a", &team, json!({ "home": "a", "state": "none" })).await;
        assert_eq!(world.texts("a", &team).await, ["one", "two"]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_override_serves_a_restored_home_and_still_protects_the_standby() {
    let (world, team) = start("async").await;
    let snapshot = world.store("a").snapshot();
    world.post("a", &team, "two").await;
    sleep(5 * SECOND).await;
    world.cut("a", "b");
    world.restart_on("a", &snapshot).await;
    world.replication("a").renew_store_id("a restore").await.unwrap();
    assert!(actors_regions::blocked_writes(&world.context("a")).await.unwrap().is_some());
    assert_eq!(world.operate("a", "region.override", json!({ "lost": "b" })).await["changed"], 1);
    world.post("a", &team, "three").await;
    world.heal("a", "b");
    shows(&world, "b", &team, json!({ "state": "diverged" })).await;
    world.operate("b", "region.failover", json!({ "from": "a" })).await;
    shows(&world, "b", &team, json!({ "state": "ready" })).await;
    assert_eq!(world.texts("a", &team).await, ["one", "two", "three"]);
    let error = refusal(&world, "b", "region.failover", json!({ "from": "a" })).await;
    assert!(error.contains("the standby of no workspace of a"), "{error}");
}
