//! The operators' commands on storing regions, and the job that carries them out.

use super::{Team, World};
use crate::prelude::in_process::*;

pub(super) async fn home(world: &World, region: &str, team: &Team) -> Value {
    world.operate(region, "workspace.home", json!({ "workspace": team.id.as_str() })).await
}

/// Waits until a region shows the workspace with all these fields.
pub(super) async fn shows(world: &World, region: &str, team: &Team, fields: Value) {
    let mut row = Value::Null;
    for _ in 0..3000 {
        row = home(world, region, team).await;
        if fields.as_object().unwrap().iter().all(|(name, value)| row[name] == *value) {
            return;
        }
        sleep(Duration::from_millis(40)).await;
    }
    panic!("{region} shows {row}, not {fields}; jobs: {:?}", world.context(region).host.jobs());
}

pub(super) async fn refusal(world: &World, region: &str, verb: &str, args: Value) -> String {
    world.try_operate(region, verb, args).await.unwrap_err().to_string()
}

async fn start_move(world: &World, from: &str, to: &str) -> Value {
    world.on_acme(from, "workspace.move", json!({ "to": to })).await
}

async fn assert_no_copy(world: &World, region: &str, team: &Team) {
    assert_eq!(world.store(region).workspace(&team.id).await.unwrap(), None);
    assert!(world.rows(region, &team.id).await.is_empty());
    assert_eq!(world.store(region).heads(vec![team.log()]).await.unwrap(), [None]);
}

/// Starts regions, with a workspace in `a` that has one message.
pub(super) async fn start(regions: usize) -> (World, Team) {
    let (world, team) = World::with_team(regions).await;
    world.post("a", &team, "one").await;
    (world, team)
}

#[tokio::test(start_paused = true)]
async fn a_workspace_is_created_anywhere_and_managed_only_in_its_home() {
    let (world, team) = start(2).await;
    world.operate("a", "workspace.create_in", json!({ "name": "far", "region": "b" })).await;
    assert!(world.store("a").workspaces_named("far").await.unwrap().is_empty());
    assert_eq!(world.operate("a", "workspace.home", json!({ "workspace": "far" })).await["home"], "b");
    world.add_standby("a", &team, "b", "async").await;
    let acme = |args: Value| args.with(json!({ "workspace": "acme" }));
    for (region, verb, args, expected) in [
        ("a", "workspace.create", json!({ "name": "far" }), "name_taken"),
        ("a", "workspace.create", json!({ "name": "Far" }), "name_taken"),
        ("a", "workspace.create_in", json!({ "name": "acme", "region": "b" }), "name_taken"),
        ("a", "workspace.rename", acme(json!({ "name": "far" })), "name_taken"),
        ("a", "workspace.create_in", json!({ "name": "x", "region": "z" }), "not another storing region"),
        ("a", "workspace.standby", acme(json!({ "region": "a" })), "not another storing region"),
        ("a", "workspace.standby", acme(json!({ "region": "b", "mode": "x" })), "async or sync"),
        ("a", "user.create", json!({ "workspace": "far", "name": "bob" }), "homed in the region b"),
        ("b", "user.create", acme(json!({ "name": "bob" })), "homed in the region a"),
        ("b", "workspace.move", acme(json!({ "to": "b" })), "homed in the region a"),
        ("a", "region.failover", json!({ "workspace": "far", "from": "b" }), "its standby none"),
        ("a", "region.override", json!({ "lost": "b" }), "the region b answers"),
        ("a", "region.failover", json!({ "from": "a" }), "this is a; give the command in its standby"),
        ("a", "region.failover", json!({ "from": "b" }), "b is a standby of a"),
        ("a", "region.failover", acme(json!({ "from": "b" })), "its home is a"),
        ("b", "token.revoke", json!({ "token": team.token }), "homed in the region a"),
        ("b", "token.revoke", json!({ "token": "xoxp-unknown" }), "token"),
    ] {
        let error = refusal(&world, region, verb, args).await;
        assert!(error.contains(expected), "{verb}: {error}");
    }
    world.cut("a", "b");
    let error = refusal(&world, "a", "workspace.create_in", json!({ "name": "x", "region": "b" })).await;
    assert!(error.contains("b is unreachable"), "{error}");
    world.operate("a", "workspace.create", json!({ "name": "x" })).await;
}

#[tokio::test(start_paused = true)]
async fn a_name_that_leads_to_two_workspaces_is_refused_until_one_is_renamed() {
    let (world, team) = start(2).await;
    let twin = crate::slack::admin::create_twin_of_acme(&world.context("a")).await;
    let bob = json!({ "workspace": "acme", "name": "bob" });
    let error = refusal(&world, "a", "user.create", bob.clone()).await;
    assert!(error.contains("several workspaces"), "{error}");

    world.operate("a", "workspace.rename", json!({ "workspace": twin.as_str(), "name": "other" })).await;
    let created = world.operate("a", "user.create", bob).await;
    let user = UserId::parse(created["id"].str()).unwrap();
    assert!(world.store("a").user(&team.id, &user).await.unwrap().is_some());
}

#[tokio::test(start_paused = true)]
async fn a_workspace_is_never_copied_over_another_with_its_id() {
    let (world, team) = start(2).await;
    Box::pin(actors_admin::regions::create_here(&world.context("b"), "twin", &team.id)).await.unwrap();
    for verb in ["workspace.standby", "region.standby", "workspace.move"] {
        let error =
            refusal(&world, "a", verb, json!({ "workspace": "acme", "region": "b", "to": "b" })).await;
        assert!(error.contains("another one with that id"), "{verb}: {error}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_regions_standby_covers_later_workspaces_and_can_be_removed() {
    let (world, team) = start(2).await;
    let set = world.operate("a", "region.standby", json!({ "region": "b", "mode": "sync" })).await;
    assert_eq!(set["changed"], 1);
    let later = world.team("a", "later").await;
    for team in [&team, &later] {
        shows(&world, "b", team, json!({ "state": "ready", "mode": "sync" })).await;
        world.assert_same("a", "b", &team.id).await;
    }
    let health = world.operate("a", "cluster.health", json!({})).await;
    assert_eq!((&health["troubles"], &health["storing_regions"][0]["sync"]), (&json!([]), &json!(2)));
    let listed = world.operate("b", "region.workspaces", json!({})).await;
    assert_eq!(listed["workspaces"][1]["home"], "a");
    world.operate("a", "region.standby", json!({ "remove": true })).await;
    for team in [&team, &later] {
        shows(&world, "a", team, json!({ "state": "none" })).await;
        assert_no_copy(&world, "b", team).await;
    }
    assert_eq!(world.texts("a", &team).await, ["one"]);
}

#[tokio::test(start_paused = true)]
async fn a_move_resumes_after_either_region_dies_in_any_step() {
    for (driver, step) in [
        ("a", "copy the logs to b"),
        ("a", "confirm all logs and files in b"),
        ("a", "switch to sync"),
        ("a", "pause writes"),
        ("a", "make b the home"),
        ("a", "return to the usual mode"),
        ("b", "stop shipping to a"),
        ("b", "remove the copy in a"),
    ] {
        for victim in ["a", "b"] {
            println!("{victim} dies at: {step}");
            let (world, team) = start(2).await;
            start_move(&world, "a", "b").await;
            shows(&world, driver, &team, json!({ "step": step })).await;
            world.kill(victim);
            sleep(Duration::from_secs(4)).await;
            world.restart(victim).await;
            shows(&world, "b", &team, json!({ "home": "b", "state": "none", "generation": 1 })).await;
            world.post("b", &team, "two").await;
            assert_eq!(world.texts("b", &team).await, ["one", "two"]);
            assert_no_copy(&world, "a", &team).await;
            assert_eq!(Box::pin(actors_admin::bootstrap(&world.context("a"))).await, Ok(None));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn moves_to_a_third_region_and_to_the_standby_keep_the_mode() {
    let (world, team) = start(3).await;
    world.add_standby("a", &team, "b", "sync").await;
    let before = home(&world, "a", &team).await;
    let plan = world.on_acme("a", "workspace.move", json!({ "to": "c", "dry_run": true })).await;
    assert!(plan["steps"].array().contains(&json!("make c the home")) && plan["warnings"].is_array());
    assert_eq!(home(&world, "a", &team).await, before);
    for (from, to, standby) in [("a", "c", "b"), ("c", "b", "c")] {
        start_move(&world, from, to).await;
        shows(&world, to, &team, json!({ "home": to, "standby": standby, "mode": "sync", "state": "ready" }))
            .await;
        assert_eq!(start_move(&world, from, to).await["home"], to);
        world.post(to, &team, to).await;
        world.assert_same(to, standby, &team.id).await;
    }
    assert_eq!(world.texts("b", &team).await, ["one", "c", "b"]);
    assert_no_copy(&world, "a", &team).await;
    assert_eq!(world.operate("a", "audit.list", json!({})).await["entries"][0]["verb"], "workspace.moved");
}

#[tokio::test(start_paused = true)]
async fn a_move_whose_target_is_lost_frees_writes_and_can_be_cancelled() {
    let (world, team) = start(2).await;
    start_move(&world, "a", "b").await;
    shows(&world, "a", &team, json!({ "state": "paused" })).await;
    world.cut("a", "b");
    shows(&world, "a", &team, json!({ "home": "a", "state": "moving", "mode": "async" })).await;
    world.post("a", &team, "two").await;
    start_move(&world, "a", "a").await;
    world.heal("a", "b");
    shows(&world, "a", &team, json!({ "home": "a", "state": "none", "generation": 0 })).await;
    assert_no_copy(&world, "b", &team).await;
}

#[tokio::test(start_paused = true)]
async fn a_failover_reports_each_workspace_and_the_old_home_becomes_the_standby() {
    let (world, team) = start(2).await;
    let safe = world.team("a", "safe").await;
    let late = world.team("a", "late").await;
    world.add_standby("a", &team, "b", "async").await;
    world.add_standby("a", &safe, "b", "sync").await;
    world.operate("a", "workspace.standby", json!({ "workspace": "late", "region": "b" })).await;
    shows(&world, "b", &late, json!({ "state": "copying" })).await;
    world.cut("a", "b");
    world.post("a", &team, "orphan").await;
    world.kill("a");
    sleep(Duration::from_secs(5)).await;
    for dry_run in [true, false] {
        let report = world.operate("b", "region.failover", json!({ "from": "a", "dry_run": dry_run })).await;
        let rows = report["workspaces"].array();
        let row = |team: &Team| rows.iter().find(|row| row["workspace"] == team.id.as_str()).unwrap();
        assert!(report["promoted"] == 2 && row(&late)["outcome"] == "not_ready", "{report}");
        assert!(
            row(&safe)["loss_ms_max"] == 0 && row(&team)["loss_ms_max"].as_u64() >= Some(5000),
            "{report}"
        );
    }
    assert_eq!(world.operate("b", "region.failover", json!({ "from": "a" })).await["promoted"], 0);
    world.post("b", &safe, "alone").await;
    world.post("b", &team, "two").await;
    world.heal("a", "b");
    world.restart("a").await;
    for (team, mode) in [(&team, "async"), (&safe, "sync")] {
        shows(&world, "b", team, json!({ "home": "b", "standby": "a", "mode": mode, "state": "ready" }))
            .await;
        world.assert_same("b", "a", &team.id).await;
    }
    assert_eq!(world.texts("a", &team).await, ["one", "two", "orphan"]);
    assert_eq!(world.on_acme("b", "workspace.recovery", json!({})).await["entries"], json!([]));
}

#[tokio::test(start_paused = true)]
async fn a_failover_of_more_workspaces_than_a_page_promotes_all() {
    let (world, team) = start(2).await;
    for number in 1..130 {
        world.operate("a", "workspace.create", json!({ "name": format!("w{number}") })).await;
    }
    world.operate("a", "region.standby", json!({ "region": "b" })).await;
    world
        .until("all copies", async || world.operate("a", "region.status", json!({})).await["unfinished"] == 0)
        .await;
    world.replication("b").pull(&super::region("a")).await.unwrap();
    world.kill("a");
    assert_eq!(world.operate("b", "region.failover", json!({ "from": "a" })).await["promoted"], 130);
    world.post("b", &team, "two").await;
}

#[tokio::test(start_paused = true)]
async fn an_override_serves_without_the_standby_and_replaces_a_destroyed_one() {
    let (world, team) = start(3).await;
    world.add_standby("a", &team, "b", "sync").await;
    world.kill("b");
    world.kill("a");
    world.restart("a").await;
    assert_eq!(world.api("a", &team.token, "auth.test", json!({})).await["ok"], false);
    let health = world.operate("a", "cluster.health", json!({})).await;
    assert!(health["troubles"].to_string().contains("the storing region b is unreachable"), "{health}");
    assert_eq!(world.operate("a", "region.override", json!({ "lost": "b" })).await["changed"], 1);
    world.post("a", &team, "two").await;
    world.operate("a", "region.override", json!({ "lost": "b", "destroyed": true })).await;
    world.add_standby("a", &team, "c", "async").await;
    assert_eq!(world.texts("c", &team).await, ["one", "two"]);
}

#[tokio::test(start_paused = true)]
async fn deleting_a_workspace_deletes_it_in_a_standby_that_was_cut_off() {
    let (world, team) = start(2).await;
    actors_deletion::attach_file_storage(&world.context("a"));
    world.add_standby("a", &team, "b", "async").await;
    world.cut("a", "b");
    world.on_acme("a", "workspace.delete", json!({ "confirm": "acme" })).await;
    sleep(Duration::from_secs(20)).await;
    world.heal("a", "b");
    let is_done =
        async || world.operate("a", "deletion.list", json!({})).await["deletions"][0]["state"] == "done";
    world.until("the deletion", is_done).await;
    world.assert_same("a", "b", &team.id).await;
    assert!(world.texts("b", &team).await.is_empty());
    world.operate("b", "workspace.create", json!({ "name": "acme" })).await;
}

#[tokio::test(start_paused = true)]
async fn a_third_region_names_the_place_for_a_failover_and_for_a_revocation() {
    let (world, team) = start(3).await;
    world.add_standby("a", &team, "b", "async").await;
    world.replication("c").pull(&super::region("a")).await.unwrap();
    let error = refusal(&world, "c", "region.failover", json!({ "from": "a" })).await;
    assert!(error.contains("b is a standby of a: give this command there"), "{error}");
    let error = refusal(&world, "c", "token.revoke", json!({ "token": team.token })).await;
    assert!(error.contains("homed in the region a"), "{error}");
    world.kill("a");
    let error = refusal(&world, "c", "token.revoke", json!({ "token": team.token })).await;
    assert!(error.contains("cannot ask a"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_standby_keeps_its_mode_unless_another_is_given() {
    let (world, team) = start(3).await;
    world.add_standby("a", &team, "b", "sync").await;
    for (verb, to) in [("workspace.standby", "b"), ("workspace.standby", "c"), ("region.standby", "b")] {
        world.on_acme("a", verb, json!({ "region": to })).await;
        shows(&world, "a", &team, json!({ "standby": to, "mode": "sync", "state": "ready" })).await;
    }
    world.operate("a", "region.standby", json!({ "region": "b", "mode": "sync" })).await;
    assert_eq!(world.operate("a", "region.standby", json!({ "region": "b" })).await["mode"], "sync");
    world.operate("a", "region.standby", json!({ "region": "b", "mode": "async" })).await;
    shows(&world, "a", &team, json!({ "mode": "async", "state": "ready" })).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_is_unready_while_a_lost_standby_blocks_every_write_and_an_override_counts_what_it_frees() {
    for mode in ["sync", "async"] {
        let (world, team) = start(2).await;
        world.add_standby("a", &team, "b", mode).await;
        world.kill("b");
        if mode == "async" {
            world.restart("a").await;
        }
        world.node("a").watch_readiness();
        let reason = || world.node("a").unready().map(|obstacle| obstacle.reason());
        world.until("an unready node", async || reason() == Some("standby_lost")).await;
        world.operate("a", "workspace.create", json!({ "name": "unprotected" })).await;
        world.until("a ready node", async || reason().is_none()).await;
        for changed in [1, 0] {
            let report = world.operate("a", "region.override", json!({ "lost": "b" })).await;
            assert_eq!(report["changed"], changed);
        }
        world.post("a", &team, "two").await;
    }
}

#[tokio::test(start_paused = true)]
async fn health_reports_what_an_override_took_until_an_operator_restores_or_accepts_it() {
    let again = json!({ "region": "b" });
    let remove = json!({ "remove": true });
    let in_mode = |mode| json!({ "region": "b", "mode": mode });
    for (mode, destroyed, order, expected) in [
        ("sync", false, in_mode("sync"), [2, 0]),
        ("sync", false, in_mode("async"), [2, 0]),
        ("sync", true, again.clone(), [2, 2]),
        ("sync", true, remove, [2, 0]),
        ("async", true, again.clone(), [2, 0]),
        ("async", false, again, [0, 0]),
    ] {
        let (world, team) = start(2).await;
        world.operate("a", "region.standby", in_mode(mode)).await;
        shows(&world, "a", &team, json!({ "mode": mode, "state": "ready" })).await;
        world.cut("a", "b");
        world.operate("a", "region.override", json!({ "lost": "b", "destroyed": destroyed })).await;
        world.heal("a", "b");
        world.operate("a", "workspace.create", json!({ "name": "later" })).await;
        let later = world.operate("a", "workspace.home", json!({ "workspace": "later" })).await;
        assert_eq!(later["overridden"], json!((expected[0] > 0).then_some(mode)));
        // One issue is about the workspaces, and one about the default.
        let issues = async || {
            world
                .operate("a", "cluster.health", json!({}))
                .await
                .to_string()
                .matches("an override has")
                .count()
        };
        let before = issues().await;
        world.operate("a", "region.standby", order.clone()).await;
        assert_eq!([before, issues().await], expected, "{mode} {destroyed} {order}");
    }
}
