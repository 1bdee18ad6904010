//! A file system that is really full: a small tmpfs with the store, the audit log, the files and the search index.

use crate::fixtures::browser::PASSWORD;
use crate::prelude::*;
use std::fs::OpenOptions;
use std::io::{ErrorKind, Write};
use std::process::Stdio;
use tokio::io::AsyncReadExt;
use tokio::process::{Child, Command};

/// Mounts the file system, reports that, and waits until the test ends.
const MOUNT: &str = r#"mount -t tmpfs -o size=48m,nr_inodes=2000,mode=700 tmpfs "$0" && echo && exec cat"#;
/// A number of posts, of [`TEXT_BYTES`] each, that is certain to fill the disk.
const POSTS_MAX: usize = 1000;
const TEXT_BYTES: usize = 30_000;

/// A data directory on a tmpfs in a mount namespace of its own. It disappears with its last process.
struct SmallDisk {
    /// An idle process that keeps the namespace alive. It exits when its stdin closes.
    _holder: Child,
    pid: u32,
    data: Arc<ScratchDir>,
}

impl SmallDisk {
    async fn new() -> Result<Self> {
        let data = Arc::new(ScratchDir::new()?);
        let mut command = Command::new("unshare");
        command.args(["--user", "--map-root-user", "--mount", "sh", "-c", MOUNT]).arg(data.path());
        let mut holder = command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
        let mounted = step("the mount", holder.stdout.as_mut().context("stdout")?.read_u8()).await?;
        mounted.context("this test needs a kernel that lets this user create mount namespaces")?;
        Ok(Self { pid: holder.id().context("a pid")?, _holder: holder, data })
    }

    /// Returns the path at which this process reaches a file of the data directory.
    fn path(&self, name: impl AsRef<Path>) -> PathBuf {
        PathBuf::from(format!("/proc/{}/root{}", self.pid, self.data.path().join(name).display()))
    }

    async fn serve(&self) -> Result<Node> {
        let enter = format!("nsenter --target {} --user --mount --preserve-credentials", self.pid);
        let mut options = ServeOptions::default().on(self.data.clone()).set(&["actors.api_rate_factor=0"]);
        options.command_prefix = enter.split(' ').map(str::to_owned).collect();
        let mut node = Node::serve(options).await?;
        node.operator = self.path(&node.operator).display().to_string();
        Ok(node)
    }

    /// Takes all free space except this many bytes, as another program would.
    fn fill(&self, spared: u64) -> Result<()> {
        let mut file = OpenOptions::new().append(true).create(true).open(self.path("filler"))?;
        let error = std::iter::repeat_with(|| file.write_all(&[1; 64 * 1024])).find_map(Result::err);
        ensure!(error.is_some_and(|error| error.kind() == ErrorKind::StorageFull));
        Ok(file.set_len(file.metadata()?.len() - spared)?)
    }
}

/// A member who posts in one channel, and remembers what was acknowledged.
struct Poster {
    token: String,
    channel: String,
    /// The timestamps of the messages, oldest first.
    posted: Vec<Value>,
}

impl Poster {
    async fn new(node: &Node) -> Result<Self> {
        let Author { token, channel } =
            Author::in_new_channel(node, &node.token("admin").await?, "work").await?;
        Ok(Self { token, channel, posted: Vec::new() })
    }

    /// Returns whether the post was accepted. A refusal must name its cause.
    async fn post(&mut self, node: &Node, text: &str) -> Result<bool> {
        let answer = node
            .api("chat.postMessage", &self.token, json!({ "channel": self.channel, "text": text }))
            .await?;
        let cause = answer["response_metadata"]["messages"][0].as_str().unwrap_or_default();
        let is_full = answer["error"] == "service_unavailable" && cause.contains("disk is full");
        ensure!(answer["ok"] == true || is_full, "{answer}");
        self.posted.extend((!is_full).then(|| answer["ts"].clone()));
        Ok(!is_full)
    }

    async fn assert_history(&self, node: &Node) -> Result<()> {
        let all = http::history(&node.base_url, &self.token, &self.channel).await?;
        let posts =
            all.iter().rev().filter(|message| message["subtype"].is_null() && message["files"].is_null());
        assert_eq!(Vec::from_iter(posts.map(|message| message["ts"].clone())), self.posted);
        Ok(())
    }
}

/// Waits until the gauge shows this state, and asserts that the other signals agree.
async fn until_full(node: &Node, is_full: bool) -> Result<()> {
    let shows = async || Ok((node.metric("waggle_store_full").await? > 0.5) == is_full);
    eventually("the gauge of the disk", shows).await?;
    let ready = node.get("readyz").await?;
    let expected = if is_full { (503, json!("disk_full")) } else { (200, Value::Null) };
    assert_eq!((ready.status, ready.json()?["reason"].clone()), expected);
    let (code, health) = node.cluster(&["health"]).await?;
    ensure!((code == Some(1) && health.contains("disk")) == is_full, "{code:?}: {health}");
    Ok(())
}

#[tokio::test]
async fn a_node_on_a_full_disk_restarts_signs_users_in_and_recovers() -> Result<()> {
    let disk = SmallDisk::new().await?;
    let mut node = disk.serve().await?;
    let mut poster = Poster::new(&node).await?;
    Browser::signed_in(&node, "admin").await?.ok("password", json!({ "password": PASSWORD })).await?;
    let upload = json!({ "content": "x".repeat(100_000), "filename": "a.txt", "channels": poster.channel });
    let file = node.ok("files.upload", &poster.token, upload).await?["file"]["id"].take();
    assert!(poster.post(&node, "needle").await?);
    for is_crash in [true, false] {
        disk.fill(0)?;
        match is_crash {
            true => _ = node.kill().await?,
            false => assert_eq!(node.stop().await?, 0),
        }
        disk.fill(0)?;
        node = disk.serve().await?;
        until_full(&node, true).await?;
        assert!(!poster.post(&node, "refused").await?);
        poster.assert_history(&node).await?;
        disk.fill(0)?;
        Browser::signed_in(&node, "admin").await?.ok("boot", json!({})).await?;
        Browser::at(&node.base_url).ok("signin", json!({ "name": "admin", "password": PASSWORD })).await?;
        let found = node.ok("search.messages", &poster.token, json!({ "query": "needle" })).await?;
        assert_eq!(found["messages"]["total"], 1);
    }
    node.ok("files.delete", &poster.token, json!({ "file": file })).await?;
    node.operate("workspace retention 90d").await?;

    // As after an upgrade from a release that kept no reserve.
    node.kill().await?;
    fs::remove_file(disk.path("store.redb.reserve"))?;
    disk.fill(0)?;
    let node = disk.serve().await?;
    until_full(&node, true).await?;
    poster.assert_history(&node).await?;

    fs::remove_file(disk.path("filler"))?;
    until_full(&node, false).await?;
    assert!(poster.post(&node, "needle again").await?);
    node.until_admin("search status", |status| status.contains("current")).await?;
    node.kill().await?;
    poster.assert_history(&disk.serve().await?).await
}

#[tokio::test]
async fn deleting_messages_makes_room_on_a_disk_that_posts_have_filled() -> Result<()> {
    let disk = SmallDisk::new().await?;
    let node = disk.serve().await?;
    let mut poster = Poster::new(&node).await?;
    let text = "x".repeat(TEXT_BYTES);
    disk.fill(12 * 1024 * 1024)?;
    while poster.post(&node, &text).await? {
        ensure!(poster.posted.len() < POSTS_MAX, "the disk did not become full");
    }
    // Another program takes whatever is left, also what the node frees by itself.
    let stays_full =
        async || Ok(disk.fill(0).is_ok() && fs::metadata(disk.path("store.redb.wal"))?.len() <= 512);
    eventually("the node to compact its files", stays_full).await?;
    disk.fill(0)?;
    poster.assert_history(&node).await?;
    for ts in poster.posted.split_off(1) {
        node.ok("chat.delete", &poster.token, json!({ "channel": poster.channel, "ts": ts })).await?;
    }
    until_full(&node, false).await?;
    assert!(poster.post(&node, &text).await?);
    node.kill().await?;
    poster.assert_history(&disk.serve().await?).await
}

#[tokio::test]
async fn a_backup_leaves_room_on_the_stores_disk() -> Result<()> {
    let disk = SmallDisk::new().await?;
    let node = disk.serve().await?;
    let mut poster = Poster::new(&node).await?;
    let backup = format!("admin backup {}", disk.path("night.zip").display());

    disk.fill(4 << 20)?;
    node.run(&backup).await?.assert_error(1, &["the store may share that disk"]);
    let names: Vec<_> = fs::read_dir(disk.path(""))?.flatten().map(|entry| entry.file_name()).collect();
    assert!(names.iter().all(|name| !name.to_string_lossy().starts_with("night")), "{names:?}");
    assert!(poster.post(&node, "there is still room").await?);

    fs::remove_file(disk.path("filler"))?;
    node.run(&backup).await?.assert_exit(0, &[]);
    Ok(())
}

#[tokio::test]
async fn doctor_names_exhausted_inodes() -> Result<()> {
    let disk = SmallDisk::new().await?;
    let node = disk.serve().await?;
    assert!(!node.run("doctor").await?.stdout.contains("inodes"));

    let error = (0..).find_map(|number| fs::write(disk.path(format!("empty-{number}")), "").err());
    ensure!(error.is_some_and(|error| error.kind() == ErrorKind::StorageFull));
    node.run("doctor").await?.assert_exit(1, &["of 2000 inodes are free", "uploads do not work"]);
    Ok(())
}
