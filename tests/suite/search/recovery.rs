//! Indexing catches up after an upgrade, damage to the index, and the loss of a node.

use super::{SearchFixture, texts};
use crate::native::fixture::{NodeFixture, serve_options};
use crate::stored_data::eventually;
use anyhow::Result;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;
use tests::client::KeyGenerator;
use tests::harness::{LaunchMode, ServeOptions, http, send_signal, step, wait_for_exit};

const INDEXED_EVENTS: &str = "waggle_consumer_events_total{consumer=\"search\",source=\"store\"}";

/// A change to a file's bytes.
type Damage = fn(Vec<u8>) -> Vec<u8>;

/// Kills the node, lets `between` change its index's files, and starts it again with these settings.
pub(super) async fn restart(
    fixture: SearchFixture,
    env: &[(&str, &str)],
    between: Damage,
) -> Result<SearchFixture> {
    let data = fixture.server.node.kill().await?;
    for file in fs::read_dir(data.path().join("search/2")).into_iter().flatten() {
        let path = file?.path();
        if path.extension().is_some_and(|extension| extension == "idx") {
            fs::write(&path, between(fs::read(&path)?))?;
        }
    }
    let server = NodeFixture::reopen(ServeOptions { data: Some(data), ..serve_options(env) }).await?;
    Ok(SearchFixture { server, ann: fixture.ann, bob: fixture.bob, tea: fixture.tea })
}

#[tokio::test]
async fn old_data_is_indexed_and_a_damaged_index_is_rebuilt() -> Result<()> {
    let short_scan = ("WAGGLE_ACTORS__SEARCH_SCAN_MAX", "10");
    let server = NodeFixture::with(&[short_scan, ("WAGGLE_SEARCH__ENABLED", "false")]).await?;
    let mut fixture = SearchFixture::of(server).await?;
    for number in 0..30 {
        fixture.post(&fixture.ann, &fixture.tea, &format!("note {number}")).await?;
    }
    let reply = fixture.search("note").await?;
    assert_eq!((&reply["messages"]["partial"], &reply["warning"]), (&json!(true), &json!("partial_results")));
    assert_eq!(texts(&reply)?.len(), 10);

    let flip: Damage = |bytes| bytes.iter().enumerate().map(|(at, byte)| byte ^ u8::from(at == 0)).collect();
    let damages: [(Damage, f64); 4] =
        [(|same| same, 0.0), (|same| same, 0.0), (flip, 1.0), (|_| Vec::new(), 1.0)];
    for (round, (damage, resets)) in damages.into_iter().enumerate() {
        fixture = Box::pin(restart(fixture, &[short_scan], damage)).await?;
        fixture.until_indexed(1, 30).await?;
        assert_eq!(fixture.found("note 0").await?, ["note 0"]);
        assert_eq!(fixture.server.metric("waggle_search_index_resets_total").await?, resets, "round {round}");
        let events = fixture.server.metric(INDEXED_EVENTS).await?;
        assert_eq!(events == 0.0, round == 1, "only an intact index continues at its cursors");
    }
    fixture.control("reindex").await?;
    fixture.until_indexed(1, 30).await
}

#[tokio::test]
async fn a_killed_node_finds_unindexed_posts_without_a_sweep() -> Result<()> {
    let swept = "waggle_consumer_swept_slots_total{consumer=\"search\"}";
    let mut fixture = SearchFixture::of(NodeFixture::with(&[]).await?).await?;
    let mut posted = 0;
    eventually("both consumers to take a post from memory", async || {
        fixture.post(&fixture.ann, &fixture.tea, "early").await?;
        posted += 1;
        fixture.until_indexed(1, posted).await?;
        let series = |name| format!("waggle_consumer_events_total{{consumer=\"{name}\",source=\"memory\"}}");
        Ok(fixture.server.metric(&series("search")).await? > 0.0
            && fixture.server.metric(&series("notifications")).await? > 0.0)
    })
    .await?;
    // A slot is swept once after its first append, which the audit of a command or a background job may make.
    for _ in 0..5 {
        fixture.control("resume").await?;
        fixture.until_indexed(1, posted).await?;
        fixture.control("pause").await?;
        fixture.post(&fixture.ann, &fixture.tea, "late").await?;
        posted += 1;
        fixture = Box::pin(restart(fixture, &[], |same| same)).await?;
        fixture.until_indexed(1, posted).await?;
        assert_eq!(fixture.server.metric(INDEXED_EVENTS).await?, 1.0);
        if fixture.server.metric(swept).await? == 0.0 {
            return Ok(());
        }
    }
    anyhow::bail!("every start swept")
}

/// A cluster of three nodes in whose channels messages are posted and deleted.
pub(super) struct Load {
    pub(super) fixture: SearchFixture,
    channels: Vec<String>,
    keys: KeyGenerator,
    posted: usize,
    /// The texts that were acknowledged and not deleted.
    kept: BTreeSet<String>,
}

impl Load {
    pub(super) async fn start(env: &[(&str, &str)]) -> Result<Self> {
        let server =
            NodeFixture::open(ServeOptions { launch: LaunchMode::Up(3), ..serve_options(env) }).await?;
        let (fixture, mut channels) = (SearchFixture::of(server).await?, Vec::new());
        for number in 0..8 {
            channels.push(fixture.server.channel(&format!("c{number}"), &[&fixture.ann]).await?);
        }
        Ok(Self { fixture, channels, keys: KeyGenerator::default(), posted: 0, kept: BTreeSet::new() })
    }

    /// Repeats a call whose outcome may be unknown, as a client does.
    async fn until_done(&self, method: &str, args: Value) -> Result<Value> {
        let (url, token) = (&self.fixture.server.node.api_url, &self.fixture.ann.token);
        let retries = async {
            loop {
                match http::api(url, method, token, &args).await {
                    Ok(reply) if reply["ok"] == true || reply["error"] == "message_not_found" => {
                        return reply;
                    }
                    _ => {}
                }
            }
        };
        Box::pin(step(method, retries)).await
    }

    /// Posts messages, and deletes every fifth.
    pub(super) async fn write(&mut self, count: usize) -> Result<()> {
        for _ in 0..count {
            self.posted += 1;
            let (text, channel) =
                (format!("note {}", self.posted), &self.channels[self.posted % self.channels.len()]);
            let post = json!({ "channel": channel, "text": text, "client_msg_id": self.keys.make() });
            let ts = self.until_done("chat.postMessage", post).await?["ts"].take();
            match self.posted % 5 {
                0 => _ = self.until_done("chat.delete", json!({ "channel": channel, "ts": ts })).await?,
                _ => _ = self.kept.insert(text),
            }
        }
        Ok(())
    }

    /// Kills a node other than the one that operators' commands go to.
    pub(super) async fn kill_a_node(&self) -> Result<()> {
        let node = &self.fixture.server.node;
        let status: Value = serde_json::from_str(&crate::up::cluster(node, &["status", "--json"]).await?.1)?;
        let pid = node.pid_of(if status["asked"] == "node-3" { "node-2" } else { "node-3" })?;
        send_signal(pid, libc::SIGKILL)?;
        wait_for_exit(&[pid]).await
    }

    /// Checks that the two remaining nodes find each kept message once, and no other.
    pub(super) async fn check(self) -> Result<()> {
        self.fixture.until_indexed(2, self.kept.len()).await?;
        let mut found = Vec::new();
        for page in 1..=self.kept.len() / 100 + 1 {
            let args = json!({ "query": "note", "count": 100, "page": page });
            let reply = self.fixture.call(&self.fixture.ann, "search.messages", args).await?;
            assert_eq!(reply["messages"]["total"], self.kept.len());
            found.extend(texts(&reply)?);
        }
        found.sort();
        assert_eq!(found, Vec::from_iter(self.kept));
        Ok(())
    }
}

#[tokio::test]
async fn every_gateway_indexes_everything_across_a_failover() -> Result<()> {
    let mut load = Box::pin(Load::start(&[])).await?;
    load.write(32).await?;
    load.kill_a_node().await?;
    load.write(32).await?;
    load.check().await
}
