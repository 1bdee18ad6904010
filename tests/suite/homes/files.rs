//! File content follows a workspace to its standby and its next home, and the list of its logs is complete.

use super::{Team, World};
use crate::prelude::in_process::*;
use actors_files::blobs::BlobReader;
use actors_files::download::Download;
use actors_files::memory::MemoryBlobs;
use actors_files::pipeline::PipelineOptions;
use actors_files::scan::{ScanError, Scanner, Verdict};
use actors_files::{FileLimits, emoji};
use cluster::ownership::slots::Slot;

const LIMITS: FileLimits = FileLimits { size_max: 1 << 23, upload_ms: 15_000 };

/// Finds every file clean, or is down.
struct FixedScanner(bool);

impl Scanner for FixedScanner {
    fn scan(&self, _: BlobReader) -> BoxFuture<'static, Result<Verdict, ScanError>> {
        ready(if self.0 { Ok(Verdict::Clean) } else { Err(ScanError::Failed("down".into())) }).boxed()
    }
}

struct Fixture {
    world: World,
    team: Team,
    a: MemoryBlobs,
    b: MemoryBlobs,
}

fn kept(blobs: &MemoryBlobs) -> Vec<String> {
    names_in(blobs, "kept/")
}

fn png() -> Vec<u8> {
    let mut png = std::io::Cursor::new(Vec::new());
    image::DynamicImage::new_rgb8(90, 70).write_to(&mut png, image::ImageFormat::Png).unwrap();
    png.into_inner()
}

impl Fixture {
    /// If there are scanners, that of region a is down.
    async fn start(has_scanners: bool) -> Self {
        let (world, team) = World::with_team(2).await;
        let fixture = Self { world, team, a: MemoryBlobs::default(), b: MemoryBlobs::default() };
        fixture.open("a", has_scanners);
        fixture.open("b", has_scanners);
        fixture
    }

    fn open(&self, region: &str, has_scanner: bool) {
        let scanner = has_scanner.then(|| Arc::new(FixedScanner(region == "b")) as Arc<dyn Scanner>);
        let options = PipelineOptions { scanner, deduplicate: true, ..PipelineOptions::default() };
        self.world.open_files(region, if region == "a" { &self.a } else { &self.b }, LIMITS, options);
    }

    async fn ok(&self, region: &str, method: &str, args: Value) -> Value {
        self.world.ok(region, &self.team, method, args).await
    }

    async fn operate(&self, region: &str, verb: &str, mut args: Value) -> Value {
        args["workspace"] = self.team.id.as_str().into();
        self.world.operate(region, verb, args).await
    }

    async fn upload(&self, content: &[u8]) -> String {
        self.world.upload(&self.team, content, json!({})).await
    }

    async fn has(&self, region: &str, id: &str, content: &[u8]) -> bool {
        let context = self.world.context(region);
        let address = format!("{}-{id}/untitled", self.team.id);
        let Ok(file) = Box::pin(Download::open(&context, &self.team.token, &address)).await else {
            return false;
        };
        let Ok(reader) = file.read(0..file.size).await else { return false };
        reader.read_to_end().await.unwrap() == content
    }

    async fn until_equal(&self) {
        let is_sent = || !self.a.names().iter().any(|name| name.starts_with("unsent/"));
        self.world.until("equal content", async || kept(&self.a) == kept(&self.b) && is_sent()).await;
    }

    async fn fail_over(&self) {
        self.world.kill("a");
        assert_eq!(self.operate("b", "region.failover", json!({ "from": "a" })).await["promoted"], 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_standby_gets_existing_content_and_the_changes_of_an_outage() {
    let f = Box::pin(Fixture::start(false)).await;
    let picture = f.upload(&png()).await;
    Box::pin(emoji::add(&f.world.context("a"), &f.team.id, &emoji::encode(&png()))).await.unwrap();
    f.world.add_standby("a", &f.team, "b", "async").await;
    assert!(kept(&f.a).len() > 2, "the picture has thumbnails");
    assert_eq!(kept(&f.a), kept(&f.b));

    f.world.cut("a", "b");
    f.upload(b"during the outage").await;
    f.ok("a", "files.delete", json!({ "file": picture })).await;
    f.world.kill("a");
    f.world.heal("a", "b");
    f.world.restart("a").await;
    f.open("a", false);
    f.until_equal().await;
    assert_eq!(kept(&f.b).len(), 2);

    let refusal = actors_regions::files::remove(&f.world.context("b"), &f.team.id).await.unwrap_err();
    assert!(format!("{refusal:?}").contains("this region still holds"), "{refusal:?}");
    assert!(f.world.context("b").files.store().unwrap().blobs.remove(&kept(&f.b)[0]).await.is_err());
    f.operate("a", "workspace.standby", json!({ "remove": true })).await;
    f.world.until("the copy is removed", async || kept(&f.b).is_empty()).await;
    assert_eq!(kept(&f.a).len(), 2);
}

#[tokio::test(start_paused = true)]
async fn in_sync_mode_an_upload_and_its_scan_survive_a_failover() {
    let f = Box::pin(Fixture::start(true)).await;
    let content = b"several pieces".repeat(160_000);
    f.world.add_standby("a", &f.team, "b", "sync").await;
    let id = f.upload(&content).await;
    assert_eq!(kept(&f.b).len(), 1);
    assert!(!f.has("a", &id, &content).await, "the scan is pending");
    f.fail_over().await;
    f.world.until("the new home has scanned the file", async || f.has("b", &id, &content).await).await;
}

#[tokio::test(start_paused = true)]
async fn a_move_takes_the_content_along() {
    let f = Box::pin(Fixture::start(false)).await;
    let id = f.upload(b"minutes").await;
    f.operate("a", "workspace.move", json!({ "to": "b" })).await;
    f.world.until("the old copy is removed", async || kept(&f.a).is_empty()).await;
    sleep(Duration::from_millis(4 * LIMITS.upload_ms)).await;
    assert!(f.has("b", &id, b"minutes").await);
}

#[tokio::test(start_paused = true)]
async fn a_returned_region_hands_over_only_content_that_is_in_use() {
    let f = Box::pin(Fixture::start(false)).await;
    let deleted = f.upload(b"deleted").await;
    let holder = f.upload(b"shared").await;
    f.world.add_standby("a", &f.team, "b", "async").await;
    f.world.cut("a", "b");
    let orphan = f.upload(b"orphan").await;
    let duplicate = f.upload(b"shared").await;
    f.fail_over().await;
    f.world.until("the new home serves", async || f.has("b", &deleted, b"deleted").await).await;
    f.ok("b", "files.delete", json!({ "file": deleted })).await;
    f.world.heal("a", "b");
    f.world.restart("a").await;
    f.open("a", false);
    f.until_equal().await;
    f.ok("b", "files.delete", json!({ "file": holder })).await;
    assert!(f.has("b", &orphan, b"orphan").await && f.has("b", &duplicate, b"shared").await);
    assert_eq!(kept(&f.b).len(), 2);
}

#[tokio::test(start_paused = true)]
async fn content_that_one_region_has_lost_is_fetched_from_the_other() {
    for region in ["a", "b"] {
        let mut f = Box::pin(Fixture::start(false)).await;
        let id = f.upload(b"minutes").await;
        f.world.add_standby("a", &f.team, "b", "sync").await;
        *(if region == "a" { &mut f.a } else { &mut f.b }) = MemoryBlobs::default();
        f.world.restart(region).await;
        f.open(region, false);
        f.world.until("both copies", async || kept(&f.a).len() + kept(&f.b).len() == 2).await;
        f.world.until("the download", async || f.has("a", &id, b"minutes").await).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_home_with_an_older_file_storage_deletes_no_content_that_is_in_use() {
    let f = Box::pin(Fixture::start(false)).await;
    let holder = f.upload(b"shared").await;
    let duplicate = f.upload(b"shared").await;
    f.world.add_standby("a", &f.team, "b", "sync").await;
    for name in kept(&f.a) {
        actors_files::blobs::BlobStore::remove(&f.a, &name).await.unwrap();
    }
    f.ok("a", "files.delete", json!({ "file": holder })).await;
    f.operate("a", "workspace.standby", json!({ "remove": true })).await;
    f.world.until("the copy is removed", async || kept(&f.b).is_empty()).await;
    assert!(f.has("a", &duplicate, b"shared").await);
}

#[tokio::test(start_paused = true)]
async fn regions_that_share_a_storage_do_not_move_a_workspace() {
    let mut f = Box::pin(Fixture::start(false)).await;
    let id = f.upload(b"minutes").await;
    f.b = f.a.clone();
    f.world.restart("b").await;
    f.open("b", false);
    f.operate("a", "workspace.move", json!({ "to": "b" })).await;
    sleep(Duration::from_secs(30)).await;
    assert!(f.world.failed_jobs().iter().any(|job| job.contains("share a file storage")));
    assert!(f.has("a", &id, b"minutes").await);
}

#[tokio::test(start_paused = true)]
async fn every_log_of_a_workspace_is_listed() {
    let f = Box::pin(Fixture::start(false)).await;
    start_notifier(&f.world.context("a"), None, Duration::ZERO);
    for n in 0..60 {
        f.operate("a", "user.create", json!({ "name": format!("user{n}") })).await;
        f.ok("a", "conversations.create", json!({ "name": format!("room{n}") })).await;
    }
    f.upload(b"minutes").await;
    let parent = f.world.post("a", &f.team, "<!channel> hello").await;
    let reply = json!({ "channel": parent["channel"], "thread_ts": parent["ts"], "text": "hi" });
    f.ok("a", "chat.postMessage", reply).await;
    f.ok("a", "conversations.open", json!({ "users": f.team.user.as_str() })).await;
    f.ok("a", "reminders.add", json!({ "text": "tea", "time": "2" })).await;
    f.operate("a", "retention.set", json!({ "period": "1y" })).await;
    f.operate("a", "channel.delete", json!({ "channel": "room1", "confirm": "room1" })).await;
    f.operate("a", "user.erase", json!({ "user": "user1", "confirm": "user1" })).await;
    sleep(Duration::from_secs(30)).await;

    let store = f.world.context("a").store.clone();
    let mut listed = BTreeSet::new();
    let mut next = Some(String::new());
    while let Some(cursor) = next {
        let logs;
        (logs, next) = actors_regions::logs::page(&*store, &f.team.id, &cursor).await.unwrap();
        assert!(logs.len() <= 256 && logs.into_iter().all(|log| listed.insert(log)));
    }
    let from = Slot::all().map(|slot| (slot, 0)).collect();
    let mut written = f.world.store("a").changed_logs(&from, None, 1000).await.unwrap();
    written.rows.retain(|(_, log)| actors_replication::workspace_of(log).as_ref() == Some(&f.team.id));
    assert!(written.rows.len() > 65 && !written.more);
    written.rows.retain(|(_, log)| !listed.contains(log));
    assert_eq!(written.rows, []);
}
