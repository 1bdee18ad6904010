//! An installation with every kind of data, and the answers by which two installations are compared.

use crate::prelude::*;
use std::hash::{DefaultHasher, Hash, Hasher};

/// The time of the first imported message, in 2020.
const IMPORT_START: u64 = 1_577_836_800;
/// A time at which nothing is due yet, in seconds from now.
const FAR_SECONDS: u64 = 30 * 86_400;

/// A user and a channel of the demo workspace. It works with any node that has their data.
#[derive(Clone)]
pub(super) struct Installation {
    pub(super) author: Author,
    /// A revoked token.
    revoked: String,
}

impl std::ops::Deref for Installation {
    type Target = Author;
    fn deref(&self) -> &Author {
        &self.author
    }
}

/// Returns an answer's text without the ports of its URLs, which differ between nodes.
fn without_hosts(answer: &Value) -> String {
    let text = answer.to_string();
    text.split("127.0.0.1:").map(|part| part.trim_start_matches(|c: char| c.is_ascii_digit())).collect()
}

impl Installation {
    pub(super) async fn new(node: &Node) -> Result<Self> {
        let token = node.token("admin").await?;
        let revoked = node.token("admin").await?;
        node.admin(&["token", "revoke", &revoked]).await?;
        Ok(Self { author: Author::in_new_channel(node, &token, "work").await?, revoked })
    }

    /// Imports the channel `history` with this many messages from 2020, and returns its id.
    pub(super) async fn import(&self, node: &Node, messages: u64) -> Result<String> {
        let message = |n| {
            let ts = format!("{}.000100", IMPORT_START + 1 + n);
            json!({ "type": "message", "user": "U0OLD", "text": format!("old {n}"), "ts": ts })
        };
        let folder = node.data.write_export(json!({
            "users.json": [{ "id": "U0OLD", "name": "old" }],
            "channels.json": [{ "id": "C0OLD", "name": "history", "created": IMPORT_START, "members": ["U0OLD"] }],
            "history/2020-01-01.json": Value::from_iter((0..messages).map(message)),
        }))?;
        node.admin(&["import", &folder, "--workspace", "demo"]).await?;
        node.operate("channel join --channel history --user admin").await
    }

    /// Adds threads, reactions, edits, deletions, long texts, items, timers and a second workspace.
    pub(super) async fn populate(&self, node: &Node) -> Result<()> {
        let parent = self.post(node, json!({ "text": "parent" })).await?;
        let reply = self.post(node, json!({ "text": "reply", "thread_ts": parent })).await?;
        self.post(node, json!({ "text": "loud", "thread_ts": parent, "reply_broadcast": true })).await?;
        let long = self.post(node, json!({ "text": "long ".repeat(1200) })).await?;
        let gone = self.post(node, json!({ "text": "to be deleted" })).await?;
        let orphaned = self.post(node, json!({ "text": "to be deleted too" })).await?;
        self.post(node, json!({ "text": "survivor ".repeat(600), "thread_ts": orphaned })).await?;
        let later = parent.split('.').next().unwrap_or_default().parse::<u64>()? + FAR_SECONDS;
        let calls = [
            ("reactions.add", json!({ "timestamp": parent, "name": "wave" })),
            ("reactions.add", json!({ "timestamp": parent, "name": "eyes" })),
            ("reactions.add", json!({ "timestamp": reply, "name": "tada" })),
            ("reactions.remove", json!({ "timestamp": parent, "name": "eyes" })),
            ("chat.update", json!({ "ts": long, "text": "edited ".repeat(900) })),
            ("chat.delete", json!({ "ts": gone })),
            ("chat.delete", json!({ "ts": orphaned })),
            ("pins.add", json!({ "timestamp": parent })),
            ("conversations.setTopic", json!({ "topic": "Überall" })),
            ("conversations.mark", json!({ "ts": long })),
            ("chat.scheduleMessage", json!({ "text": "later", "post_at": later })),
        ];
        for (method, args) in calls {
            self.call(node, method, args).await?;
        }
        node.ok("reminders.add", &self.token, json!({ "text": "remember", "time": later })).await?;
        node.operate("emoji add hi --alias-for wave").await?;
        node.workspace_of("other", "zoe").await?;
        node.admin(&["workspace", "retention", "90d", "--workspace", "other"]).await.map(drop)
    }

    /// Adds a large file, a snippet, an image, a profile photo and a deleted file.
    pub(super) async fn add_files(&self, node: &Node) -> Result<()> {
        self.upload(node, "large.bin", sample_bytes(6_000_000)).await?;
        self.upload(node, "note.txt", b"a note\n".to_vec()).await?;
        let png = crate::slack::photos::png();
        self.upload(node, "image.png", png.clone()).await?;
        let set = self.set_photo(node, png).await?;
        ensure!(set["ok"] == true, "{set}");
        let gone = self.upload(node, "gone.bin", sample_bytes(100)).await?;
        node.ok("files.delete", &self.token, json!({ "file": gone["id"] })).await.map(drop)
    }

    /// Returns everything that the user and an operator can read, by question. Hosts in URLs are removed.
    pub(super) async fn answers(&self, node: &Node) -> Result<BTreeMap<String, String>> {
        let mut all = BTreeMap::new();
        for method in ["conversations.list", "users.list", "files.list", "reminders.list", "emoji.list"] {
            let mut answer = node.ok(method, &self.token, json!({})).await?;
            answer["cache_ts"] = Value::Null;
            all.insert(method.to_owned(), answer);
        }
        for channel in elements(&all["conversations.list"]["channels"].clone()) {
            let id = string(&channel["id"])?;
            let history = self.history(node, &id).await?;
            for parent in history.iter().filter(|message| message["reply_count"].is_number()) {
                let args = json!({ "channel": id, "ts": parent["ts"] });
                all.insert(format!("thread {args}"), self.call(node, "conversations.replies", args).await?);
            }
            all.insert(format!("history {id}"), history.into());
            for method in
                ["conversations.info", "conversations.members", "pins.list", "chat.scheduledMessages.list"]
            {
                all.insert(
                    format!("{method} {id}"),
                    self.call(node, method, json!({ "channel": id })).await?,
                );
            }
        }
        let files =
            elements(&all["files.list"]["files"]).flat_map(|file| [&file["url_private"], &file["thumb_64"]]);
        let photos = elements(&all["users.list"]["members"]).map(|user| &user["profile"]["image_72"]);
        let is_stored = |url: &&Value| url.as_str().is_some_and(|url| url.contains("/files-p"));
        for (at, url) in files.chain(photos).filter(is_stored).cloned().enumerate().collect::<Vec<_>>() {
            let mut hasher = DefaultHasher::new();
            self.download(node, &url).await?.hash(&mut hasher);
            all.insert(format!("content {at}"), hasher.finish().into());
        }
        all.insert("revoked".into(), node.api("auth.test", &self.revoked, json!({})).await?);
        for command in ["store stat", "token list --workspace demo", "workspace retention --workspace other"]
        {
            all.insert(command.into(), node.admin_line(command).await?.into());
        }
        Ok(all.into_iter().map(|(question, answer)| (question, without_hosts(&answer))).collect())
    }

    /// Asserts that the node gives these answers.
    pub(super) async fn assert_answers(
        &self,
        node: &Node,
        expected: &BTreeMap<String, String>,
    ) -> Result<()> {
        let found = self.answers(node).await?;
        assert_eq!(found.keys().collect::<Vec<_>>(), expected.keys().collect::<Vec<_>>());
        found.iter().for_each(|(question, answer)| assert_eq!(answer, &expected[question], "{question}"));
        Ok(())
    }

    /// Asserts that the audit log has the entries of [`Installation::populate`] once, and these further ones.
    pub(super) async fn assert_audited(&self, node: &Node, verbs: &[&str]) -> Result<()> {
        let entries = node.admin(&["audit", "--all", "--json"]).await?;
        assert_eq!(entries.matches("emoji.add").count(), 1, "{entries}");
        assert!(verbs.iter().all(|verb| entries.contains(verb)), "{verbs:?} are not in {entries}");
        Ok(())
    }

    /// Asserts that the node takes a new post, and changes to an old thread.
    pub(super) async fn assert_writable(&self, node: &Node, text: &str) -> Result<()> {
        let ts = self.post(node, json!({ "text": text })).await?;
        let history = self.history(node, &self.channel).await?;
        assert_fields(&history[0], json!({ "ts": ts, "text": text }));
        let parent = history.iter().find(|message| message["text"] == "parent").context("the parent")?;
        self.post(node, json!({ "text": text, "thread_ts": parent["ts"] })).await?;
        let thread = self.call(node, "conversations.replies", json!({ "ts": parent["ts"] })).await?;
        let replies = parent["reply_count"].as_u64().map(|count| count + 1);
        assert_eq!(thread["messages"][0]["reply_count"].as_u64(), replies);
        Ok(())
    }
}
