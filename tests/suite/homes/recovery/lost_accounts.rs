//! An account whose own log has reached the standby, although its creation has not.

use super::erasure::{delete, open_files};
use super::{isolate, promote, reasons, replicated, report_after_return, run};
use crate::homes::{Team, World};
use crate::prelude::in_process::*;
use actors_files::blobs::BlobStore;
use actors_files::memory::MemoryBlobs;
use actors_store::replica;
use proto::v1::FileRecord;

/// The title of the account's file, its draft and its reminder.
const TEXTS: [&str; 3] = ["quince", "medlar", "damson"];

/// Cuts the regions apart, and creates the account in `a`. With `join_arrives`, `b` also gets its channel's log.
async fn lose_account(join_arrives: bool) -> (World, Team, [MemoryBlobs; 2]) {
    let (world, team) = Box::pin(replicated()).await;
    let a = world.context("a");
    let blobs = open_files(&world);
    isolate(&world, &team).await;
    let user = world.on_acme("a", "user.create", json!({ "name": "kim" })).await;
    world.on_acme("a", "channel.join", json!({ "channel": "talk", "user": "kim" })).await;
    let token = world.on_acme("a", "token.create", json!({ "user": "kim" })).await;
    let user = user["id"].str().parse().unwrap();
    let token = token["token"].str().into();
    let kim = Team { user, token, ..team };
    let own = LogId::of_user(&kim.id, &kim.user);
    world.upload(&kim, b"content", json!({ "title": TEXTS[0] })).await;
    world.ok("a", &kim, "reminders.add", json!({ "text": TEXTS[2], "time": "in 5 hours" })).await;
    let draft = What::FileRecord(FileRecord { text: TEXTS[1].into(), ..FileRecord::default() });
    let keep = keep_op(&format!("draft:{}:0", kim.channel), draft, PutCondition::Either);
    run(&a, &own, Command::by(&kim.user, keep)).await;

    for (log, rows) in world.rows("a", &kim.id).await {
        if log == own || (join_arrives && log == kim.log()) {
            replica::reset(&world.store("b"), &log).await.unwrap();
            replica::import(&world.store("b"), &log, rows, a.host.now_us()).await.unwrap();
        }
    }
    for name in names_in(&blobs[0], "kept/") {
        blobs[1].keep(&name, "content".into()).await.unwrap();
    }
    assert_eq!(stored(&world, "b", &kim).await, TEXTS);
    (world, kim, blobs)
}

/// Returns those of the texts that are in any row of a region.
async fn stored(world: &World, region: &str, team: &Team) -> Vec<&'static str> {
    let rows = format!("{:?}", world.rows(region, &team.id).await);
    TEXTS.into_iter().filter(|text| rows.contains(text)).collect()
}

#[tokio::test(start_paused = true)]
async fn a_lost_account_leaves_both_regions_whenever_its_workspace_is_deleted() {
    let order = json!({ "workspace": "acme", "confirm": "acme" });
    for when in ["after the return", "before the return", "in the old home"] {
        let (world, kim, blobs) = Box::pin(lose_account(false)).await;
        if when == "in the old home" {
            world.operate("a", "workspace.delete", order.clone()).await;
        }
        promote(&world).await;
        if when == "before the return" {
            delete(&world, "workspace.delete", order.clone()).await;
        }
        report_after_return(&world, &kim).await;
        if when == "after the return" {
            delete(&world, "workspace.delete", order.clone()).await;
        }
        sleep(Duration::from_secs(60)).await;
        for (region, blobs) in ["a", "b"].into_iter().zip(&blobs) {
            assert_eq!(stored(&world, region, &kim).await, [""; 0], "in {region}, deleted {when}");
            assert_eq!(names_in(blobs, "kept/"), [""; 0], "in {region}, deleted {when}");
        }
        world.assert_same("a", "b", &kim.id).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_deletion_finds_a_lost_member_whose_old_home_never_returns() {
    let (world, kim, blobs) = Box::pin(lose_account(true)).await;
    promote(&world).await;
    delete(&world, "workspace.delete", json!({ "confirm": "acme" })).await;
    assert_eq!(stored(&world, "b", &kim).await, [""; 0]);
    assert_eq!(names_in(&blobs[1], "kept/"), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_file_that_a_message_shows_stays_until_the_workspace_is_deleted() {
    let (world, kim, blobs) = Box::pin(lose_account(true)).await;
    promote(&world).await;
    report_after_return(&world, &kim).await;
    assert_eq!(stored(&world, "b", &kim).await, TEXTS[..1]);
    assert!(!names_in(&blobs[1], "kept/").is_empty());
    delete(&world, "workspace.delete", json!({ "confirm": "acme" })).await;
    assert_eq!(stored(&world, "b", &kim).await, [""; 0]);
    assert_eq!(names_in(&blobs[1], "kept/"), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_member_whose_account_is_lost_is_reported_before_the_old_home_returns() {
    let (world, kim, _blobs) = Box::pin(lose_account(true)).await;
    promote(&world).await;
    world.until("the report", async || reasons(&world, &kim).await == ["inconsistency user_lost"]).await;
}
