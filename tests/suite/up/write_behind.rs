//! Write-behind with real processes: posts are accepted while the store is frozen or dead, and appended later.

use crate::prelude::*;

const GATEWAY: &str = "node-1";
const FILL_RATIO: &str = "waggle_write_behind_fill_ratio";

/// A cluster whose workspace has write-behind, and a user with a native connection to [`GATEWAY`].
struct Sender {
    cluster: Node,
    ann: TestUser,
    channel: String,
    url: String,
    socket: RawSocket,
    keys: KeyGenerator,
    last_id: u64,
}

impl Sender {
    async fn start(nodes: usize, env: &[(&str, &str)]) -> Result<Self> {
        let (cluster, ann, channel) = Node::with_channel(serve_options(env).up(nodes)).await?;
        let url = cluster.process(GATEWAY)?.url;
        let socket = RawSocket::at(&url, &ann.token).await?;
        let mut sender =
            Self { cluster, ann, channel, url, socket, keys: KeyGenerator::default(), last_id: 1 };
        assert_eq!(sender.setting(&[]).await?, false);
        sender.change_setting("on").await?;
        Ok(sender)
    }

    async fn setting(&self, words: &[&str]) -> Result<Value> {
        let words = [&["workspace", "write-behind", "--workspace", WORKSPACE], words].concat();
        Ok(serde_json::from_str::<Value>(&self.cluster.admin(&words).await?)?["write_behind"].take())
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
        self.socket.find(&format!("reply {id}"), |frame| frame["re"] == id).await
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

    /// Waits until the gateway's journal is empty, and returns the texts of the conversation's posts, oldest first.
    async fn texts(&self, channel: &str) -> Result<Vec<String>> {
        metrics::until(&self.url, FILL_RATIO, ..=0.0).await?;
        let messages = http::history(&self.url, &self.ann.token, channel).await?;
        let posts = messages.iter().rev().filter(|message| message["subtype"] != "channel_join");
        Ok(posts.filter_map(|message| Some(message["text"].as_str()?.to_owned())).collect())
    }
}

#[tokio::test]
async fn accepted_posts_survive_a_crash_and_are_appended_once_in_order() -> Result<()> {
    let mut sender = Sender::start(1, &[]).await?;
    sender.cluster.kill_nodes(&["store"]).await?;
    let texts: Vec<String> = (0..50).map(|number| format!("post {number}")).collect();
    for text in &texts {
        sender.accepted(text).await?;
    }
    let retried =
        json!({ "channel": sender.channel, "key": sender.keys.make(), "content": { "text": "twice" } });
    for _ in 0..2 {
        assert!(sender.command("post", retried.clone()).await?["accepted"].is_object());
    }
    sender.cluster.kill_nodes(&[GATEWAY]).await?;
    let _store = Node::serve(sender.cluster.again("store")).await?;
    let gateway = Node::serve(sender.cluster.again(GATEWAY)).await?;
    assert_eq!(sender.texts(&sender.channel).await?, [texts, vec!["twice".to_owned()]].concat());
    assert_eq!(gateway.stop().await?, 0);
    Ok(())
}

#[tokio::test]
async fn frozen_store_fills_the_journal_and_acknowledges_when_it_returns() -> Result<()> {
    let mut sender = Sender::start(1, &[("WAGGLE_ACTORS__WRITE_BEHIND_BYTES_MAX", "16000")]).await?;
    sender.cluster.signal_node("store", libc::SIGSTOP)?;
    let texts: Vec<String> = (0..10).map(|number| number.to_string().repeat(1000)).collect();
    let first_id = sender.last_id + 1;
    for text in &texts {
        sender.accepted(text).await?;
    }
    // These would overfill the journal, could never be posted, could be doubled, or would overtake the posts.
    let untimed = json!({ "channel": sender.channel, "key": "no-time", "content": { "text": "x" } });
    let leave = json!({ "channel": sender.channel, "key": sender.keys.make() });
    for reply in [
        sender.post(&"x".repeat(1000)).await?,
        sender.post("").await?,
        sender.command("post", untimed).await?,
        sender.command("leave", leave).await?,
    ] {
        assert_eq!(reply["refused"]["state"], "not_applied", "{reply}");
    }
    let ratio = metrics::read(&sender.url, FILL_RATIO, &[]).await?;
    assert!((0.9..=1.0).contains(&ratio), "{ratio}");
    let (_, health) = sender.cluster.cluster(&["health"]).await?;
    assert!(health.contains("the write-behind journal of node-1 is 9"), "{health}");

    sender.cluster.signal_node("store", libc::SIGCONT)?;
    for id in (first_id..).take(texts.len()) {
        let reply = sender.reply(id).await?;
        assert!(reply["ack"]["seq"].is_string(), "{reply}");
    }
    assert_eq!(sender.texts(&sender.channel).await?, texts);
    sender.cluster.until_healthy().await?;

    sender.change_setting("off").await?;
    sender.cluster.kill_nodes(&["store"]).await?;
    let reply = sender.post("durable or refused").await?;
    assert!(reply["refused"].is_object(), "{reply}");
    Ok(())
}

#[tokio::test]
async fn sender_gets_back_an_accepted_post_that_its_channel_refuses() -> Result<()> {
    let mut sender = Sender::start(1, &[]).await?;
    sender.cluster.signal_node("store", libc::SIGSTOP)?;
    let channel = sender.channel.clone();
    let key = sender.keys.make();
    let orphan = json!({ "channel": channel, "key": key, "content": { "text": "a < b" }, "threadUs": "7" });
    assert!(sender.command("post", orphan).await?["accepted"].is_object());
    let id = sender.last_id;
    sender.accepted("after").await?;
    sender.cluster.signal_node("store", libc::SIGCONT)?;
    assert_eq!(sender.reply(id).await?["refused"]["code"], "thread_not_found");
    assert_eq!(sender.texts(&channel).await?, ["after"]);
    let own =
        sender.cluster.ok("conversations.open", &sender.ann.token, json!({ "users": sender.ann.id })).await?;
    let notices = sender.texts(own["channel"]["id"].as_str().context("an id")?).await?;
    assert_eq!(
        notices,
        [format!("Your message for <#{channel}> was not posted (thread_not_found): a &lt; b")]
    );
    Ok(())
}

#[tokio::test]
async fn a_gateway_stays_ready_until_its_journal_is_full() -> Result<()> {
    let mut sender = Sender::start(2, &[("WAGGLE_ACTORS__WRITE_BEHIND_BYTES_MAX", "16000")]).await?;
    let without_sessions = sender.cluster.process("node-2")?.url;
    sender.cluster.kill_nodes(&["store"]).await?;
    until_unready(&without_sessions, "store_unreachable").await?;
    for _ in 0..10 {
        assert_eq!(readiness(&sender.url).await?["ready"], true);
        sender.accepted(&"x".repeat(1000)).await?;
    }
    until_unready(&sender.url, "store_unreachable").await.map(drop)
}

#[tokio::test]
async fn posts_above_a_limit_are_refused_instead_of_accepted() -> Result<()> {
    // Without a delay, the limit refuses at once. Only that could then make the gateway accept a post.
    let settings =
        [("WAGGLE_ACTORS__WORKSPACE_DELAY_MS", "0"), ("WAGGLE_ACTORS__WRITE_BEHIND_AFTER_MS", "60000")];
    let mut sender = Sender::start(1, &settings).await?;
    sender.cluster.admin(&["workspace", "limit", "--workspace", WORKSPACE, "--bytes", "100"]).await?;

    let mut reply = json!({ "ack": {} });
    while reply["ack"].is_object() {
        reply = sender.post(&"x".repeat(1000)).await?;
    }
    assert_eq!(reply["refused"]["code"], "ratelimited", "{reply}");
    assert_eq!(metrics::read(&sender.url, FILL_RATIO, &[]).await?, 0.0);
    Ok(())
}
