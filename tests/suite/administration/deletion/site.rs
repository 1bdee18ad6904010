//! An installation in which a channel, a person and a workspace each have a marker in all that they store.

use crate::prelude::*;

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
    ServeOptions::default().set(settings).set(&["actors.api_rate_factor=0", "storage.reserve_bytes=0"])
}

pub(super) fn markers_in(bytes: &[u8]) -> Vec<&'static str> {
    let text = String::from_utf8_lossy(bytes);
    MARKERS.into_iter().filter(|marker| text.contains(marker)).collect()
}

pub(super) async fn until_deleted(node: &Node) -> Result<()> {
    let done = node.until_admin("workspace deletions", |list| !list.contains("running"));
    done.await.with_context(|| node.data.log_tail(4096))
}

/// Creates a person, and returns their token.
pub(super) async fn person(node: &Node, workspace: &str, name: &str) -> Result<String> {
    node.admin_line(&format!("user create {name} --workspace {workspace} --email {name}@example.org"))
        .await?;
    node.admin_line(&format!("token create --workspace {workspace} --user {name}")).await
}

/// The steps that only the tests of deletion need.
impl Author {
    pub(super) async fn joined_by(&self, node: &Node, token: String) -> Result<Self> {
        let other = Self { token, channel: self.channel.clone() };
        other.call(node, "conversations.join", json!({})).await?;
        Ok(other)
    }

    pub(super) async fn error(&self, node: &Node, method: &str) -> Result<String> {
        string(
            &node.api(method, &self.token, json!({ "channel": self.channel, "text": "late" })).await?["error"],
        )
    }

    /// Writes a marker into three messages, a file, and all else that has both an author and a channel.
    async fn write(&self, node: &Node, marker: &str) -> Result<String> {
        let ts = string(&self.call(node, "chat.postMessage", json!({ "text": marker })).await?["ts"])?;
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
        self.upload(node, &format!("{marker}.txt"), marker.into()).await?;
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
        let set = self.set_photo(node, crate::slack::photos::png()).await?;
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
        node.admin_line("channel join --workspace demo --channel zqchannel --user admin").await?;
        node.operate("settings set default_channels general,zqchannel").await?;
        let call = json!({ "external_unique_id": "1", "title": CHANNEL, "join_url": "https://meet.example/zqchannel" });
        let id = node.ok("calls.add", &ann, call).await?["call"]["id"].take();
        let shown = channel.post(node, json!({ "blocks": [{ "type": "call", "call_id": id }] })).await?;
        channel.call(node, "chat.delete", json!({ "ts": shown })).await?;

        node.admin_line("workspace create zqspace-old").await?;
        let token = person(node, "zqspace-old", WORKSPACE).await?;
        node.admin_line("workspace rename zqspace --workspace zqspace-old").await?;
        node.admin_line("emoji add zqspace --workspace zqspace --alias-for wave").await?;
        node.admin_line("invitation create --workspace zqspace --note zqspace").await?;
        node.ok("usergroups.create", &token, json!({ "name": WORKSPACE })).await?;
        let workspace = Author::in_new_channel(node, &token, "zqspace-old").await?;
        workspace.decorate(node, WORKSPACE, &workspace.write(node, WORKSPACE).await?).await?;
        workspace.personalise(node, WORKSPACE).await?;

        let kept = Author::in_new_channel(node, &ann, "kept").await?;
        let person = kept.joined_by(node, person(node, "demo", PERSON).await?).await?;
        // The content is stored once, under the name of the file that will be deleted.
        person.upload(node, &format!("{PERSON}.txt"), KEPT.into()).await?;
        let ts = kept.write(node, KEPT).await?;
        person.call(node, "chat.postMessage", json!({ "text": PERSON, "thread_ts": ts })).await?;
        person.write(node, PERSON).await?;
        person.personalise(node, PERSON).await?;
        let mut browser = Browser::signed_in(node, PERSON).await?;
        let report = json!({ "channel": kept.channel, "ts": ts, "kind": "spam", "note": PERSON });
        browser.ok("admin/message.report", report).await?;
        browser.ok("admin/export.personal", json!({})).await?;
        let report = json!({ "channel": channel.channel, "ts": reported, "kind": "spam", "note": CHANNEL });
        Browser::signed_in(node, "admin").await?.ok("admin/message.report", report).await?;
        Ok(Self { channel, person, workspace, kept })
    }
}
