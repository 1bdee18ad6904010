//! Deletions reach unrecovered text, recovered files and former homes, and nothing else removes a last copy.

use super::decisions::{actions, operate};
use super::{isolate, promote, replicated, report_after_return, run};
use crate::homes::{Team, World};
use crate::prelude::*;
use actors_admin::audit::{Action, AuditLog, Caller, Outcome};
use actors_files::FileLimits;
use actors_files::archives::{Job, Kind};
use actors_files::blobs::BlobStore;
use actors_files::memory::MemoryBlobs;
use actors_files::pipeline::PipelineOptions;
use actors_files::upload::{FileUpload, UploadMetadata};
use actors_model::command::Command;
use actors_store::{LogId, Store, audit_log};
use proto::id::ConversationId;

pub(super) fn open_files(world: &World) -> [MemoryBlobs; 2] {
    ["a", "b"].map(|region| {
        let (context, blobs) = (world.context(region), MemoryBlobs::default());
        let attached = actors_regions::files::attach(&context, Arc::new(blobs.clone()));
        let limits = FileLimits { size_max: 1024, upload_ms: 3_600_000 };
        let options = PipelineOptions { deduplicate: true, ..PipelineOptions::default() };
        context.files.open_with(&context, attached, limits, options);
        blobs
    })
}

pub(super) fn names_in(blobs: &MemoryBlobs, folder: &str) -> Vec<String> {
    blobs.names().into_iter().filter(|name| name.starts_with(folder)).collect()
}

pub(super) async fn send(world: &World, team: &Team, content: &str) -> String {
    let a = world.context("a");
    let mut upload =
        FileUpload::for_owner(&a, &team.id, &team.user, UploadMetadata::default()).await.unwrap();
    upload.write(content.to_owned().into()).await.unwrap();
    Box::pin(upload.finish()).await.unwrap().0.to_string()
}

async fn upload(world: &World, team: &Team, content: &str) -> String {
    let args =
        json!({ "file": Box::pin(send(world, team, content)).await, "channels": team.channel.as_str() });
    assert_eq!(world.api("a", &team.token, "files.upload", args.clone()).await["ok"], true);
    args["file"].as_str().unwrap().to_owned()
}

pub(super) async fn delete(world: &World, verb: &str, args: Value) {
    operate(world, "b", verb, args).await;
    let b = world.context("b");
    let is_done = async || actors_deletion::list(&b, None).await.unwrap().iter().all(|it| it.finished_us > 0);
    world.until("the deletion", is_done).await;
}

async fn events(world: &World, region: &str, log: &LogId) -> String {
    format!("{:?}", world.store(region).log(log, 0, 1000).await.unwrap().events)
}

/// Returns the first words of the unrecovered texts that an export gets.
async fn exported(world: &World, args: Value) -> Vec<String> {
    let page = operate(world, "b", "archive.unrecovered", args).await;
    let word = |message: &Value| message["text"].as_str().unwrap().split(' ').next().unwrap().to_owned();
    let mut words: Vec<_> = page["messages"].as_array().unwrap().iter().map(word).collect();
    words.sort();
    words
}

#[tokio::test(start_paused = true)]
async fn unrecovered_text_goes_to_those_who_may_read_it_until_it_is_erased_or_expires() {
    let (world, team) = Box::pin(replicated()).await;
    let (a, b, bob, eve) = (world.context("a"), world.context("b"), user_id("bob"), user_id("eve"));
    open_files(&world);
    let private = operate(&world, "a", "channel.create", json!({ "name": "board", "private": true })).await;
    let private =
        LogId::of_conversation(&team.id, &ConversationId::parse(private["id"].as_str().unwrap()).unwrap());
    operate(&world, "a", "channel.join", json!({ "channel": "board", "user": "eve" })).await;
    operate(&world, "a", "user.create", json!({ "name": "kim", "role": "admin" })).await;
    isolate(&world, &team).await;
    let long = format!("quince {}", "é\"".repeat(18_000));
    for (log, user, text) in
        [(&team.log(), &bob, long.as_str()), (&team.log(), &eve, "medlar"), (&private, &eve, "sloe")]
    {
        run(&a, log, Command::by(user, post_op(text))).await;
    }
    promote(&world).await;
    for channel in ["talk", "board"] {
        operate(&world, "b", "channel.archive", json!({ "channel": channel })).await;
    }
    report_after_return(&world, &team).await;

    assert_eq!(operate(&world, "b", "archive.unrecovered", json!({})).await["messages"][0]["text"], long);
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

    operate(&world, "b", "retention.set", json!({ "period": "1s" })).await;
    assert!(exported(&world, json!({ "all": true })).await.is_empty());
    Box::pin(actors_retention::Retention::new(b).pass()).await;
    assert_eq!(stored().await, [false; 3]);
}

#[tokio::test(start_paused = true)]
async fn a_file_of_a_channel_that_the_new_home_has_deleted_stays_deleted() {
    let (world, team) = Box::pin(replicated()).await;
    let blobs = open_files(&world);
    isolate(&world, &team).await;
    let file = upload(&world, &team, "salaries").await;
    assert!(!names_in(&blobs[0], "kept/").is_empty());
    promote(&world).await;
    delete(&world, "channel.delete", json!({ "channel": "talk", "confirm": "talk" })).await;
    report_after_return(&world, &team).await;

    assert_eq!(
        world.api("b", &team.token, "files.info", json!({ "file": file })).await["error"],
        "file_not_found"
    );
    assert!(blobs.iter().all(|blobs| names_in(blobs, "kept/").is_empty()));
    assert_eq!(actions(&world).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_former_home_loses_its_archives_at_once_and_its_audited_names_when_it_is_reachable() {
    let (world, team) = Box::pin(replicated()).await;
    let (a, [blobs, _]) = (world.context("a"), open_files(&world));
    let me = Box::pin(actors_access::auth::identify(&a, &team.token)).await.unwrap();
    let mut job = Job::new(&a, &me, Kind::Export);
    Box::pin(job.begin(&a)).await.unwrap();
    blobs.keep(&job.blob(), "zip".into()).await.unwrap();
    Box::pin(send(&world, &team, "unfinished")).await;
    for user in ["bob", "eve"] {
        let action = Action::new(Caller::system("test"), "a", "user.role", &json!({ "user": user }));
        let audit = AuditLog::new(a.host.clone(), a.store.clone());
        Box::pin(audit.record(action.in_workspace(team.id.clone()), Outcome::Done)).await.unwrap();
    }
    operate(&world, "a", "workspace.standby", json!({ "remove": true })).await;
    operate(&world, "a", "workspace.move", json!({ "to": "b" })).await;
    let is_left = async || names_in(&blobs, "archives/").is_empty() && names_in(&blobs, "new/").is_empty();
    world.until("the removal of the archive and the upload", is_left).await;
    world.until("the removal of the copy", async || world.rows("a", &team.id).await.is_empty()).await;

    world.cut("a", "b");
    delete(&world, "user.erase", json!({ "user": "bob", "confirm": "bob" })).await;
    sleep(Duration::from_secs(10)).await;
    world.restart("b").await;
    world.heal("a", "b");
    let (b, log) = (world.context("b"), audit_log::about_workspace(&team.id));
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
    let holder = upload(&world, &team, "shared").await;
    for content in ["shared", "alone"] {
        upload(&world, &team, content).await;
    }
    sleep(Duration::from_secs(5)).await;
    let all = names_in(&b, "kept/");
    assert_eq!(all.len(), 2);
    for name in &all {
        a.remove(name).await.unwrap();
    }

    assert_eq!(world.api("a", &team.token, "files.delete", json!({ "file": holder })).await["ok"], true);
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
        operate(&world, from, "workspace.move", json!({ "to": to })).await;
        world.until("the move", async || world.context(to).router.serves(&team.id).await.unwrap()).await;
    }
    assert!(Job::find(&a, &team.id, &job.id).await.unwrap().is_none());
}
