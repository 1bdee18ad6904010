//! An installation in which a channel, a person and a workspace each have a marker in all that they store.

use crate::accounts::browser::{Browser, code};
use crate::stored_data::eventually;
use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tests::harness::{Node, ServeOptions, http};

pub(super) const CHANNEL: &str = "zqchannel";
pub(super) const PERSON: &str = "zqperson";
pub(super) const WORKSPACE: &str = "zqspace";
/// The marker of data that no deletion may touch.
pub(super) const KEPT: &str = "zqkept";
pub(super) const MARKERS: [&str; 4] = [CHANNEL, PERSON, WORKSPACE, KEPT];

pub(super) const DELETE_CHANNEL: &str = "channel delete zqchannel --workspace demo --confirm zqchannel";
pub(super) const ERASE_PERSON: &str =
    "user erase zqperson --workspace demo --messages --files --confirm zqperson";
pub(super) const DELETE_WORKSPACE: &str = "workspace delete --workspace zqspace --confirm zqspace";

pub(super) fn options(settings: &[&str]) -> ServeOptions {
    let settings = settings.iter().chain(&["actors.api_rate_factor=0", "storage.reserve_bytes=0"]);
    let args = settings.flat_map(|setting| ["--set".to_owned(), (*setting).to_owned()]).collect();
    ServeOptions { args, ..ServeOptions::default() }
}

pub(super) fn markers_in(bytes: &[u8]) -> Vec<&'static str> {
    let text = String::from_utf8_lossy(bytes);
    MARKERS.into_iter().filter(|marker| text.contains(marker)).collect()
}

pub(super) fn text(value: &Value) -> Result<String> {
    value.as_str().map(str::to_owned).with_context(|| format!("{value} is not a string"))
}

pub(super) async fn admin(node: &Node, line: &str) -> Result<String> {
    node.admin(&line.split(' ').collect::<Vec<_>>()).await
}

pub(super) async fn admin_json(node: &Node, line: &str) -> Result<Value> {
    Ok(serde_json::from_str(&admin(node, &format!("{line} --json")).await?)?)
}

pub(super) async fn until_deleted(node: &Node) -> Result<()> {
    let done = eventually("the deletions", async || {
        Ok(!admin(node, "workspace deletions").await?.contains("running"))
    });
    done.await.with_context(|| node.data.log_tail(4096))
}

/// Creates a person, and returns their token.
pub(super) async fn person(node: &Node, workspace: &str, name: &str) -> Result<String> {
    admin(node, &format!("user create {name} --workspace {workspace} --email {name}@example.org")).await?;
    admin(node, &format!("token create --workspace {workspace} --user {name}")).await
}

pub(super) async fn signed_in(node: &Node, name: &str) -> Result<Browser> {
    let (mut browser, link) =
        (Browser::at(&node.base_url), admin(node, &format!("user link --workspace demo {name}")).await?);
    browser.ok("link/confirm", json!({ "code": code(&link) })).await?;
    Ok(browser)
}

/// A person who acts in one channel.
pub(super) struct Author {
    pub(super) token: String,
    pub(super) channel: String,
}

impl Author {
    pub(super) async fn in_new_channel(node: &Node, token: &str, name: &str) -> Result<Self> {
        let created = node.ok("conversations.create", token, json!({ "name": name })).await?;
        Ok(Self { token: token.to_owned(), channel: text(&created["channel"]["id"])? })
    }

    pub(super) async fn joined_by(&self, node: &Node, token: String) -> Result<Self> {
        let other = Self { token, channel: self.channel.clone() };
        other.call(node, "conversations.join", json!({})).await?;
        Ok(other)
    }

    pub(super) async fn call(&self, node: &Node, method: &str, mut args: Value) -> Result<Value> {
        args["channel"] = self.channel.as_str().into();
        node.ok(method, &self.token, args).await
    }

    pub(super) async fn error(&self, node: &Node, method: &str) -> Result<String> {
        text(
            &node.api(method, &self.token, json!({ "channel": self.channel, "text": "late" })).await?["error"],
        )
    }

    /// Shares a file, and returns its id.
    pub(super) async fn upload(&self, node: &Node, name: &str, content: &str) -> Result<Value> {
        let args = json!({ "filename": format!("{name}.txt"), "length": content.len() });
        let reserved = node.ok("files.getUploadURLExternal", &self.token, args).await?;
        let reply = http::send("POST", &text(&reserved["upload_url"])?, &[], content.into()).await?;
        ensure!(reply.status == 200, "the upload failed: {}", reply.text());
        let args = json!({ "files": [{ "id": reserved["file_id"] }], "channel_id": self.channel });
        node.ok("files.completeUploadExternal", &self.token, args).await?;
        Ok(reserved["file_id"].clone())
    }

    /// Writes a marker into three messages, a file, and all else that has both an author and a channel.
    async fn write(&self, node: &Node, marker: &str) -> Result<String> {
        let ts = text(&self.call(node, "chat.postMessage", json!({ "text": marker })).await?["ts"])?;
        let later = ts.split('.').next().unwrap_or_default().parse::<u64>()? + 86_400;
        let me = node.ok("auth.test", &self.token, json!({})).await?;
        for (method, args) in [
            ("chat.postMessage", json!({ "text": format!("{marker} ").repeat(600), "thread_ts": ts })),
            ("chat.update", json!({ "text": format!("{marker} again"), "ts": ts })),
            ("chat.postEphemeral", json!({ "text": marker, "user": me["user_id"] })),
            ("chat.scheduleMessage", json!({ "text": marker, "post_at": later })),
            ("conversations.setTopic", json!({ "topic": marker })),
            ("conversations.setPurpose", json!({ "purpose": marker })),
            ("pins.add", json!({ "timestamp": ts })),
        ] {
            self.call(node, method, args).await?;
        }
        self.upload(node, marker, marker).await?;
        Ok(ts)
    }

    /// Writes a marker into what belongs to the channel.
    async fn decorate(&self, node: &Node, marker: &str, ts: &str) -> Result<()> {
        self.call(node, "reactions.add", json!({ "timestamp": ts, "name": marker })).await?;
        let bookmark = json!({
            "channel_id": self.channel, "title": marker, "type": "link", "link": "https://example.org/",
        });
        self.call(node, "bookmarks.add", bookmark).await?;
        self.call(node, "conversations.rename", json!({ "name": marker })).await?;
        let is_renamed =
            async || Ok(self.call(node, "conversations.info", json!({})).await?["channel"]["name"] == marker);
        eventually("the rename", is_renamed).await
    }

    /// Writes a marker into what belongs to the person, and gives them a photo.
    async fn personalise(&self, node: &Node, marker: &str) -> Result<()> {
        for (method, args) in [
            (
                "users.profile.set",
                json!({ "profile": { "real_name": marker, "title": marker, "status_text": marker } }),
            ),
            ("users.prefs.set", json!({ "name": "highlight_words", "value": marker })),
            ("reminders.add", json!({ "text": marker, "time": "in 5 hours" })),
            ("files.getUploadURLExternal", json!({ "filename": marker, "length": 1 })),
            ("dnd.setSnooze", json!({ "num_minutes": 60 })),
        ] {
            node.ok(method, &self.token, args).await?;
        }
        let head = b"--x\r\nContent-Disposition: form-data; name=\"image\"; filename=\"a.png\"\r\n\r\n";
        let body = [head, &crate::slack::photos::png()[..], b"\r\n--x--\r\n"].concat();
        let bearer = format!("Bearer {}", self.token);
        let headers = [("content-type", "multipart/form-data; boundary=x"), ("authorization", &bearer)];
        let set =
            http::send("POST", &format!("{}users.setPhoto", node.api_url), &headers, body).await?.json()?;
        ensure!(set["ok"] == true, "{set}");
        Ok(())
    }
}

/// The authors of the four markers.
pub(super) struct Site {
    pub(super) channel: Author,
    pub(super) person: Author,
    pub(super) workspace: Author,
    pub(super) kept: Author,
}

impl Site {
    pub(super) async fn new(node: &Node) -> Result<Self> {
        let ann = person(node, "demo", "ann").await?;
        let channel = Author::in_new_channel(node, &ann, "zqchannel-old").await?;
        let reported = channel.write(node, CHANNEL).await?;
        channel.decorate(node, CHANNEL, &reported).await?;
        admin(node, "channel join --workspace demo --channel zqchannel --user admin").await?;

        admin(node, "workspace create zqspace-old").await?;
        let token = person(node, "zqspace-old", WORKSPACE).await?;
        admin(node, "workspace rename zqspace --workspace zqspace-old").await?;
        admin(node, "emoji add zqspace --workspace zqspace --alias-for wave").await?;
        admin(node, "invitation create --workspace zqspace --note zqspace").await?;
        node.ok("usergroups.create", &token, json!({ "name": WORKSPACE })).await?;
        let workspace = Author::in_new_channel(node, &token, "zqspace-old").await?;
        workspace.decorate(node, WORKSPACE, &workspace.write(node, WORKSPACE).await?).await?;
        workspace.personalise(node, WORKSPACE).await?;

        let kept = Author::in_new_channel(node, &ann, "kept").await?;
        let person = kept.joined_by(node, person(node, "demo", PERSON).await?).await?;
        // The content is stored once, under the name of the file that will be deleted.
        person.upload(node, PERSON, KEPT).await?;
        let ts = kept.write(node, KEPT).await?;
        person.call(node, "chat.postMessage", json!({ "text": PERSON, "thread_ts": ts })).await?;
        person.write(node, PERSON).await?;
        person.personalise(node, PERSON).await?;
        let mut browser = signed_in(node, PERSON).await?;
        let report = json!({ "channel": kept.channel, "ts": ts, "kind": "spam", "note": PERSON });
        browser.ok("admin/message.report", report).await?;
        browser.ok("admin/export.personal", json!({})).await?;
        let report = json!({ "channel": channel.channel, "ts": reported, "kind": "spam", "note": CHANNEL });
        signed_in(node, "admin").await?.ok("admin/message.report", report).await?;
        Ok(Self { channel, person, workspace, kept })
    }
}
