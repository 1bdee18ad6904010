//! Write-behind with real processes: posts are accepted while the store is frozen or dead, and appended later.

use super::readiness::{readiness, until_unready};
use super::{cluster, processes, wait_until_healthy};
use crate::native::fixture::{NodeFixture, TestUser, WORKSPACE, metric, serve_options};
use crate::native::raw::{RawSocket, Received};
use anyhow::{Context, Result, bail};
use serde_json::{Value, json};
use tests::client::KeyGenerator;
use tests::harness::{LaunchMode, Node, ServeOptions, StartingNode, http, send_signal, step, wait_for_exit};

const GATEWAY: &str = "node-1";
const FILL_RATIO: &str = "waggle_write_behind_fill_ratio";

/// A cluster whose workspace has write-behind, and a user with a native connection to [`GATEWAY`].
struct Fixture {
    cluster: NodeFixture,
    ann: TestUser,
    channel: String,
    url: String,
    socket: RawSocket,
    keys: KeyGenerator,
    last_id: u64,
}

impl Fixture {
    async fn start(env: &[(&str, &str)]) -> Result<Self> {
        Self::with_nodes(1, env).await
    }

    async fn with_nodes(nodes: usize, env: &[(&str, &str)]) -> Result<Self> {
        let cluster =
            NodeFixture::open(ServeOptions { launch: LaunchMode::Up(nodes), ..serve_options(env) }).await?;
        let ann = cluster.person("ann").await?;
        let channel = cluster.channel("tea", &[&ann]).await?;
        let (.., url) =
            processes(&cluster.node)?.into_iter().find(|(name, ..)| name == GATEWAY).context("a node")?;
        let (socket, _) =
            RawSocket::welcomed(&http::socket_url(&url, "connect"), &ann.token, json!([])).await?;
        let mut fixture =
            Self { cluster, ann, channel, url, socket, keys: KeyGenerator::default(), last_id: 1 };
        assert_eq!(fixture.setting(&[]).await?, false);
        fixture.change_setting("on").await?;
        Ok(fixture)
    }

    async fn setting(&self, words: &[&str]) -> Result<Value> {
        let words = [&["workspace", "write-behind", "--workspace", WORKSPACE], words].concat();
        Ok(serde_json::from_str::<Value>(&self.cluster.node.admin(&words).await?)?["write_behind"].take())
    }

    /// Changes the setting, and waits until the session has seen the change.
    async fn change_setting(&mut self, to: &str) -> Result<()> {
        assert_eq!(self.setting(&[to]).await?, to == "on");
        while self.socket.until("deliver").await?["events"][0]["itemKept"]["id"] != "write_behind" {}
        Ok(())
    }

    /// Sends a command and returns its first reply.
    async fn command(&mut self, kind: &str, body: Value) -> Result<Value> {
        self.last_id += 1;
        self.socket.send_json(&json!({ "id": self.last_id, kind: body })).await?;
        self.reply(self.last_id).await
    }

    async fn reply(&mut self, id: u64) -> Result<Value> {
        let id = id.to_string();
        loop {
            match self.socket.receive().await? {
                Received::Frame(frame) if frame["re"] == id.as_str() => return Ok(frame),
                Received::Frame(_) => {}
                other => bail!("waiting for reply {id}: {other:?}"),
            }
        }
    }

    async fn post(&mut self, text: &str) -> Result<Value> {
        let post = json!({ "channel": self.channel, "key": self.keys.make(), "content": { "text": text } });
        self.command("post", post).await
    }

    async fn accepted(&mut self, text: &str) -> Result<()> {
        let reply = self.post(text).await?;
        assert_eq!(reply["accepted"]["channel"], self.channel, "{reply}");
        Ok(())
    }

    async fn kill(&self, name: &str) -> Result<()> {
        let pid = self.cluster.node.pid_of(name)?;
        send_signal(pid, libc::SIGKILL)?;
        wait_for_exit(&[pid]).await
    }

    async fn start_again(&self, name: &str) -> Result<Node> {
        let (launch, data) =
            (LaunchMode::Again(format!("{name}/waggle.toml")), self.cluster.node.data.clone());
        StartingNode::spawn(ServeOptions { launch, data: Some(data), ..ServeOptions::default() })?
            .ready()
            .await
    }

    /// Waits until a gateway's journal is empty, and returns the texts of the conversation's posts, oldest first.
    async fn texts(&self, url: &str, channel: &str) -> Result<Vec<String>> {
        let empty = async {
            while metric(url, FILL_RATIO).await? > 0.0 {}
            anyhow::Ok(())
        };
        Box::pin(step("the journal to become empty", empty)).await??;
        let args = json!({ "channel": channel });
        let page = http::api(&format!("{url}api/"), "conversations.history", &self.ann.token, &args).await?;
        let messages = page["messages"].as_array().with_context(|| page.to_string())?;
        let posts = messages.iter().rev().filter(|message| message["subtype"] != "channel_join");
        Ok(posts.filter_map(|message| Some(message["text"].as_str()?.to_owned())).collect())
    }
}

#[tokio::test]
async fn accepted_posts_survive_a_crash_and_are_appended_once_in_order() -> Result<()> {
    let mut fixture = Fixture::start(&[]).await?;
    fixture.kill("store").await?;
    let texts: Vec<String> = (0..50).map(|number| format!("post {number}")).collect();
    for text in &texts {
        fixture.accepted(text).await?;
    }
    let retried =
        json!({ "channel": fixture.channel, "key": fixture.keys.make(), "content": { "text": "twice" } });
    for _ in 0..2 {
        assert!(fixture.command("post", retried.clone()).await?["accepted"].is_object());
    }
    fixture.kill(GATEWAY).await?;
    let _store = fixture.start_again("store").await?;
    let gateway = fixture.start_again(GATEWAY).await?;
    let url = fixture.url.clone();
    assert_eq!(fixture.texts(&url, &fixture.channel).await?, [texts, vec!["twice".to_owned()]].concat());
    assert_eq!(gateway.stop().await?, 0);
    Ok(())
}

#[tokio::test]
async fn frozen_store_fills_the_journal_and_acknowledges_when_it_returns() -> Result<()> {
    let mut fixture = Fixture::start(&[("WAGGLE_ACTORS__WRITE_BEHIND_BYTES_MAX", "16000")]).await?;
    let store = fixture.cluster.node.pid_of("store")?;
    send_signal(store, libc::SIGSTOP)?;
    let texts: Vec<String> = (0..10).map(|number| number.to_string().repeat(1000)).collect();
    let first_id = fixture.last_id + 1;
    for text in &texts {
        fixture.accepted(text).await?;
    }
    // These would overfill the journal, could never be posted, could be doubled, or would overtake the posts.
    let untimed = json!({ "channel": fixture.channel, "key": "no-time", "content": { "text": "x" } });
    let leave = json!({ "channel": fixture.channel, "key": fixture.keys.make() });
    for reply in [
        fixture.post(&"x".repeat(1000)).await?,
        fixture.post("").await?,
        fixture.command("post", untimed).await?,
        fixture.command("leave", leave).await?,
    ] {
        assert_eq!(reply["refused"]["state"], "not_applied", "{reply}");
    }
    let ratio = metric(&fixture.url, FILL_RATIO).await?;
    assert!((0.9..=1.0).contains(&ratio), "{ratio}");
    let (_, health) = cluster(&fixture.cluster.node, &["health"]).await?;
    assert!(health.contains("the write-behind journal of node-1 is 9"), "{health}");

    send_signal(store, libc::SIGCONT)?;
    for id in (first_id..).take(texts.len()) {
        let reply = fixture.reply(id).await?;
        assert!(reply["ack"]["seq"].is_string(), "{reply}");
    }
    assert_eq!(fixture.texts(&fixture.url, &fixture.channel).await?, texts);
    wait_until_healthy(&fixture.cluster.node).await?;

    fixture.change_setting("off").await?;
    fixture.kill("store").await?;
    let reply = fixture.post("durable or refused").await?;
    assert!(reply["refused"].is_object(), "{reply}");
    Ok(())
}

#[tokio::test]
async fn sender_gets_back_an_accepted_post_that_its_channel_refuses() -> Result<()> {
    let mut fixture = Fixture::start(&[]).await?;
    let store = fixture.cluster.node.pid_of("store")?;
    send_signal(store, libc::SIGSTOP)?;
    let (channel, key) = (fixture.channel.clone(), fixture.keys.make());
    let orphan = json!({ "channel": channel, "key": key, "content": { "text": "a < b" }, "threadUs": "7" });
    assert!(fixture.command("post", orphan).await?["accepted"].is_object());
    let id = fixture.last_id;
    fixture.accepted("after").await?;
    send_signal(store, libc::SIGCONT)?;
    assert_eq!(fixture.reply(id).await?["refused"]["code"], "thread_not_found");
    assert_eq!(fixture.texts(&fixture.url, &channel).await?, ["after"]);
    let own = fixture
        .cluster
        .node
        .ok("conversations.open", &fixture.ann.token, json!({ "users": fixture.ann.id }))
        .await?;
    let notices = fixture.texts(&fixture.url, own["channel"]["id"].as_str().context("an id")?).await?;
    assert_eq!(
        notices,
        [format!("Your message for <#{channel}> was not posted (thread_not_found): a &lt; b")]
    );
    Ok(())
}

#[tokio::test]
async fn a_gateway_stays_ready_until_its_journal_is_full() -> Result<()> {
    let mut fixture = Fixture::with_nodes(2, &[("WAGGLE_ACTORS__WRITE_BEHIND_BYTES_MAX", "16000")]).await?;
    let (.., without_sessions) = processes(&fixture.cluster.node)?.remove(1);
    fixture.kill("store").await?;
    until_unready(&without_sessions, "store_unreachable").await?;
    for _ in 0..10 {
        assert_eq!(readiness(&fixture.url).await?["ready"], true);
        fixture.accepted(&"x".repeat(1000)).await?;
    }
    until_unready(&fixture.url, "store_unreachable").await.map(drop)
}
