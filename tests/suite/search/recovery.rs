//! Indexing catches up after an upgrade, damage to the index, and the loss of a node.

use super::{Team, texts};
use crate::prelude::*;

const INDEXED_EVENTS: &str = "waggle_consumer_events_total{consumer=\"search\",source=\"store\"}";

/// A change to a file's bytes.
type Damage = fn(Vec<u8>) -> Vec<u8>;

/// Kills the node, lets `between` change its index's files, and starts it again with these settings.
pub(super) async fn restart(team: Team, env: &[(&str, &str)], between: Damage) -> Result<Team> {
    let data = team.node.kill().await?;
    for file in fs::read_dir(data.path().join("search/2")).into_iter().flatten() {
        let path = file?.path();
        if path.extension().is_some_and(|extension| extension == "idx") {
            fs::write(&path, between(fs::read(&path)?))?;
        }
    }
    let node = Node::serve(serve_options(env).on(data)).await?;
    Ok(Team { node, ann: team.ann, bob: team.bob, tea: team.tea })
}

#[tokio::test]
async fn old_data_is_indexed_and_a_damaged_index_is_rebuilt() -> Result<()> {
    let short_scan = ("WAGGLE_ACTORS__SEARCH_SCAN_MAX", "10");
    let node = Node::acme(&[short_scan, ("WAGGLE_SEARCH__ENABLED", "false")]).await?;
    let mut team = Team::of(node).await?;
    for number in 0..30 {
        team.post(&team.ann, &team.tea, &format!("note {number}")).await?;
    }
    let reply = team.search("note").await?;
    assert_eq!((&reply["messages"]["partial"], &reply["warning"]), (&json!(true), &json!("partial_results")));
    assert_eq!(texts(&reply)?.len(), 10);

    let flip: Damage = |bytes| bytes.iter().enumerate().map(|(at, byte)| byte ^ u8::from(at == 0)).collect();
    let damages: [(Damage, f64); 4] =
        [(|same| same, 0.0), (|same| same, 0.0), (flip, 1.0), (|_| Vec::new(), 1.0)];
    for (round, (damage, resets)) in damages.into_iter().enumerate() {
        team = Box::pin(restart(team, &[short_scan], damage)).await?;
        team.until_indexed(1, 30).await?;
        assert_eq!(team.found("note 0").await?, ["note 0"]);
        assert_eq!(team.node.metric("waggle_search_index_resets_total").await?, resets, "round {round}");
        let events = team.node.metric(INDEXED_EVENTS).await?;
        assert_eq!(events == 0.0, round == 1, "only an intact index continues at its cursors");
    }
    team.control("reindex").await?;
    team.until_indexed(1, 30).await
}

#[tokio::test]
async fn a_killed_node_finds_unindexed_posts_without_a_sweep() -> Result<()> {
    let swept = "waggle_consumer_swept_slots_total{consumer=\"search\"}";
    let mut team = Team::of(Node::acme(&[]).await?).await?;
    let mut posted = 0;
    eventually("both consumers to take a post from memory", async || {
        team.post(&team.ann, &team.tea, "early").await?;
        posted += 1;
        team.until_indexed(1, posted).await?;
        let series = |name| format!("waggle_consumer_events_total{{consumer=\"{name}\",source=\"memory\"}}");
        Ok(team.node.metric(&series("search")).await? > 0.0
            && team.node.metric(&series("notifications")).await? > 0.0)
    })
    .await?;
    // A slot is swept once after its first append, which the audit of a command or a background job may make.
    for _ in 0..5 {
        team.control("resume").await?;
        team.until_indexed(1, posted).await?;
        team.control("pause").await?;
        team.post(&team.ann, &team.tea, "late").await?;
        posted += 1;
        team = Box::pin(restart(team, &[], |same| same)).await?;
        team.until_indexed(1, posted).await?;
        assert_eq!(team.node.metric(INDEXED_EVENTS).await?, 1.0);
        if team.node.metric(swept).await? == 0.0 {
            return Ok(());
        }
    }
    anyhow::bail!("every start swept")
}

/// A cluster of three nodes in whose channels messages are posted and deleted.
pub(super) struct Load {
    pub(super) team: Team,
    channels: Vec<String>,
    keys: KeyGenerator,
    posted: usize,
    /// The texts that were acknowledged and not deleted.
    kept: BTreeSet<String>,
}

impl Load {
    pub(super) async fn start(env: &[(&str, &str)]) -> Result<Self> {
        let team = Team::of(Node::up(3, env).await?).await?;
        let channels = team.node.channels(8, &team.ann).await?;
        Ok(Self { team, channels, keys: KeyGenerator::default(), posted: 0, kept: BTreeSet::new() })
    }

    /// Repeats a call whose outcome may be unknown, as a client does.
    async fn until_done(&self, method: &str, args: Value) -> Result<Value> {
        let url = &self.team.node.api_url;
        let token = &self.team.ann.token;
        let is_done = |reply: &Value| reply["ok"] == true || reply["error"] == "message_not_found";
        eventually(method, async || Ok(http::api(url, method, token, &args).await.ok().filter(is_done))).await
    }

    /// Posts messages, and deletes every fifth.
    pub(super) async fn write(&mut self, count: usize) -> Result<()> {
        for _ in 0..count {
            self.posted += 1;
            let text = format!("note {}", self.posted);
            let channel = &self.channels[self.posted % self.channels.len()];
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
        let node = &self.team.node;
        let status = node.cluster_json(&["status"]).await?;
        node.kill_nodes(&[if status["asked"] == "node-3" { "node-2" } else { "node-3" }]).await
    }

    /// Checks that the two remaining nodes find each kept message once, and no other.
    pub(super) async fn check(self) -> Result<()> {
        self.team.until_indexed(2, self.kept.len()).await?;
        let mut found = Vec::new();
        for page in 1..=self.kept.len() / 100 + 1 {
            let args = json!({ "query": "note", "count": 100, "page": page });
            let reply = self.team.call(&self.team.ann, "search.messages", args).await?;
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
