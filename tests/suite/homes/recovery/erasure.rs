//! Deletions reach unrecovered text, recovered files and former homes, and nothing else removes a last copy.

use super::decisions::actions;
use super::{isolate, promote, replicated, report_after_return, run};
use crate::homes::World;
use crate::prelude::in_process::*;
use actors_admin::audit::{Action, AuditLog, Caller, Outcome};
use actors_files::FileLimits;
use actors_files::archives::{Job, Kind};
use actors_files::blobs::BlobStore;
use actors_files::memory::MemoryBlobs;
use actors_files::pipeline::PipelineOptions;
use actors_store::audit_log;

pub(super) fn open_files(world: &World) -> [MemoryBlobs; 2] {
    ["a", "b"].map(|region| {
        let blobs = MemoryBlobs::default();
        let limits = FileLimits { size_max: 1024, upload_ms: 3_600_000 };
        let options = PipelineOptions { deduplicate: true, ..PipelineOptions::default() };
        world.open_files(region, &blobs, limits, options);
        blobs
    })
}

pub(super) async fn delete(world: &World, verb: &str, args: Value) {
    world.on_acme("b", verb, args).await;
    let b = world.context("b");
    let is_done = async || actors_deletion::list(&b, None).await.unwrap().iter().all(|it| it.finished_us > 0);
    world.until("the deletion", is_done).await;
}

async fn events(world: &World, region: &str, log: &LogId) -> String {
    format!("{:?}", world.store(region).log(log, 0, 1000).await.unwrap().events)
}

/// Returns the first words of the unrecovered texts that an export gets.
async fn exported(world: &World, args: Value) -> Vec<String> {
    let page = world.on_acme("b", "archive.unrecovered", args).await;
    let word = |message: &Value| message["text"].str().split(' ').next().unwrap().to_owned();
    let mut words: Vec<_> = page["messages"].array().iter().map(word).collect();
    words.sort();
    words
}

#[tokio::test(start_paused = true)]
async fn unrecovered_text_goes_to_those_who_may_read_it_until_it_is_erased_or_expires() {
    let (world, team) = Box::pin(replicated()).await;
    let a = world.context("a");
    let b = world.context("b");
    let bob = user_id("bob");
    let eve = user_id("eve");
    open_files(&world);
    let private = world.on_acme("a", "channel.create", json!({ "name": "board", "private": true })).await;
    let private = LogId::of_conversation(&team.id, &ConversationId::parse(private["id"].str()).unwrap());
    world.on_acme("a", "channel.join", json!({ "channel": "board", "user": "eve" })).await;
    world.on_acme("a", "user.create", json!({ "name": "kim", "role": "admin" })).await;
    isolate(&world, &team).await;
    let long = format!("quince {}", "é\"".repeat(18_000));
    for (log, user, text) in
        [(&team.log(), &bob, long.as_str()), (&team.log(), &eve, "medlar"), (&private, &eve, "sloe")]
    {
        run(&a, log, Command::by(user, post_op(text))).await;
    }
    promote(&world).await;
    for channel in ["talk", "board"] {
        world.on_acme("b", "channel.archive", json!({ "channel": channel })).await;
    }
    report_after_return(&world, &team).await;

    assert_eq!(world.on_acme("b", "archive.unrecovered", json!({})).await["messages"][0]["text"], long);
    for (args, words) in [
        (json!({ "all": true }), &["medlar", "quince", "sloe"][..]),
        (json!({}), &["medlar", "quince"]),
        (json!({ "all": true, "user": "ann" }), &["medlar", "quince"]),
        (json!({ "all": true, "user": "kim" }), &[]),
        (json!({ "all": true, "user": "eve", "own": true }), &["medlar", "sloe"]),
    ] {
        assert_eq!(exported(&world, args.clone()).await, words, "{args}");
    }
    delete(&world, "user.erase", json!({ "user": "bob", "messages": true, "confirm": "bob" })).await;
    delete(&world, "channel.delete", json!({ "channel": "board", "confirm": "board" })).await;
    assert_eq!(actions(&world).await, ["#talk | a message | @eve | is_archived"]);
    let stored = async || {
        world.assert_same("a", "b", &team.id).await;
        let events = events(&world, "a", &actors_retention::unrecovered::log(&team.id)).await;
        ["medlar", "quince", "sloe"].map(|word| events.contains(word))
    };
    assert_eq!(stored().await, [true, false, false]);

    world.on_acme("b", "retention.set", json!({ "period": "1s" })).await;
    assert!(exported(&world, json!({ "all": true })).await.is_empty());
    Box::pin(actors_retention::Retention::new(b).pass()).await;
    assert_eq!(stored().await, [false; 3]);
}

#[tokio::test(start_paused = true)]
async fn a_file_of_a_channel_that_the_new_home_has_deleted_stays_deleted() {
    let (world, team) = Box::pin(replicated()).await;
    let blobs = open_files(&world);
    isolate(&world, &team).await;
    let file = world.upload(&team, b"salaries", json!({})).await;
    assert!(!names_in(&blobs[0], "kept/").is_empty());
    promote(&world).await;
    delete(&world, "channel.delete", json!({ "channel": "talk", "confirm": "talk" })).await;
    report_after_return(&world, &team).await;

    let info = world.api("b", &team.token, "files.info", json!({ "file": file })).await;
    assert_eq!(info["error"], "file_not_found");
    assert!(blobs.iter().all(|blobs| names_in(blobs, "kept/").is_empty()));
    assert_eq!(actions(&world).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_former_home_loses_its_archives_at_once_and_its_audited_names_when_it_is_reachable() {
    let (world, team) = Box::pin(replicated()).await;
    let a = world.context("a");
    let [blobs, _] = open_files(&world);
    let me = Box::pin(actors_access::auth::identify(&a, &team.token)).await.unwrap();
    let mut job = Job::new(&a, &me, Kind::Export);
    Box::pin(job.begin(&a)).await.unwrap();
    blobs.keep(&job.blob(), "zip".into()).await.unwrap();
    Box::pin(world.send_file(&team, b"unfinished")).await;
    for user in ["bob", "eve"] {
        let action = Action::new(Caller::system("test"), "a", "user.role", &json!({ "user": user }));
        let audit = AuditLog::new(a.host.clone(), a.store.clone());
        Box::pin(audit.record(action.in_workspace(team.id.clone()), Outcome::Done)).await.unwrap();
    }
    world.on_acme("a", "workspace.standby", json!({ "remove": true })).await;
    world.on_acme("a", "workspace.move", json!({ "to": "b" })).await;
    let is_left = async || names_in(&blobs, "archives/").is_empty() && names_in(&blobs, "new/").is_empty();
    world.until("the removal of the archive and the upload", is_left).await;
    world.until("the removal of the copy", async || world.rows("a", &team.id).await.is_empty()).await;

    world.cut("a", "b");
    delete(&world, "user.erase", json!({ "user": "bob", "confirm": "bob" })).await;
    sleep(Duration::from_secs(10)).await;
    world.restart("b").await;
    world.heal("a", "b");
    let b = world.context("b");
    let log = audit_log::about_workspace(&team.id);
    world
        .until("the notice", async || actors_deletion::notices::list(&b, None).await.unwrap().is_empty())
        .await;
    let entries = events(&world, "a", &log).await;
    assert!(!entries.contains("\\\"bob") && entries.contains("\\\"eve"), "{entries}");
}

#[tokio::test(start_paused = true)]
async fn a_home_that_has_lost_content_takes_it_back_from_its_standby() {
    let (world, team) = Box::pin(replicated()).await;
    let [a, b] = open_files(&world);
    let holder = world.upload(&team, b"shared", json!({})).await;
    for content in ["shared", "alone"] {
        world.upload(&team, content.as_bytes(), json!({})).await;
    }
    sleep(Duration::from_secs(5)).await;
    let all = names_in(&b, "kept/");
    assert_eq!(all.len(), 2);
    for name in &all {
        a.remove(name).await.unwrap();
    }

    world.ok("a", &team, "files.delete", json!({ "file": holder })).await;
    world.until("the deletion to be sent", async || names_in(&a, "unsent/").is_empty()).await;
    assert_eq!(names_in(&b, "kept/"), all);
    Box::pin(actors_regions::files::copy(&world.context("a"), &team.id)).await.unwrap();
    assert_eq!([names_in(&a, "kept/"), names_in(&b, "kept/")], [all.clone(), all]);
}

#[tokio::test(start_paused = true)]
async fn an_archive_that_a_former_home_has_failed_to_remove_does_not_return_with_its_workspace() {
    // Without file storage, no node removes the job.
    let (world, team) = Box::pin(replicated()).await;
    let a = world.context("a");
    let mut job =
        Job::new(&a, &Box::pin(actors_access::auth::identify(&a, &team.token)).await.unwrap(), Kind::Export);
    Box::pin(job.begin(&a)).await.unwrap();
    assert_eq!(Job::list(&a, &team.id).await.unwrap().len(), 1);
    for (from, to) in [("a", "b"), ("b", "a")] {
        world.on_acme(from, "workspace.move", json!({ "to": to })).await;
        world.until("the move", async || world.context(to).router.serves(&team.id).await.unwrap()).await;
    }
    assert!(Job::find(&a, &team.id, &job.id).await.unwrap().is_none());
}
