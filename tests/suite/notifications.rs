//! Notifications by email and Web Push, on real processes and the servers of `tests/servers`.

mod durability;
mod inbox;
mod mail;
mod message_text;
mod push;
mod rules;
pub(crate) mod servers;
mod time_zones;

use crate::accounts::browser::{Browser, code};
use crate::native::fixture::{NodeFixture, TestUser, WORKSPACE, serve_options};
use crate::stored_data::eventually;
use anyhow::{Context, Result};
use serde_json::{Value, json};
use servers::MailServer;
use tests::harness::{LaunchMode, ServeOptions};

const QUEUED: &str = "waggle_notifications_queued_total";
const SENT: &str = "waggle_notifications_sent_total";
const POSTPONED: &str = "waggle_notifications_postponed_total";

/// Returns options for a node that notifies without delay, through this mail server if one is given.
fn options(mail: Option<&MailServer>, env: &[(&str, &str)]) -> ServeOptions {
    let url = mail.map(MailServer::url).unwrap_or_default();
    let own = [
        ("WAGGLE_NOTIFICATIONS__SMTP_URL", url.as_str()),
        ("WAGGLE_NOTIFICATIONS__FROM", "Waggle <waggle@example.org>"),
        ("WAGGLE_NOTIFICATIONS__MAIL_DELAY_MS", "0"),
        ("WAGGLE_NOTIFICATIONS__PUSH_DELAY_MS", "0"),
        ("WAGGLE_SEARCH__ENABLED", "false"),
    ];
    serve_options(&[&own[..], env].concat())
}

/// A node or cluster, and the user Ann, who writes the messages.
struct Office {
    server: NodeFixture,
    ann: TestUser,
}

impl Office {
    async fn open(options: ServeOptions) -> Result<Self> {
        let server = Box::pin(NodeFixture::open(options)).await?;
        let ann = Box::pin(server.person("ann")).await?;
        Ok(Self { server, ann })
    }

    /// Kills the node, and starts another one on its data.
    async fn restart(self, options: ServeOptions) -> Result<Self> {
        let data = Some(self.server.node.kill().await?);
        let options = ServeOptions { data, launch: LaunchMode::Serve, ..options };
        Ok(Self { server: Box::pin(NodeFixture::reopen(options)).await?, ann: self.ann })
    }

    /// Creates a user whose address is `NAME@example.org`.
    async fn person(&self, name: &str) -> Result<TestUser> {
        let (node, email) = (&self.server.node, format!("{name}@example.org"));
        let id = Box::pin(node.admin(&["user", "create", "--workspace", WORKSPACE, name, "--email", &email]))
            .await?;
        let token =
            Box::pin(node.admin(&["token", "create", "--workspace", WORKSPACE, "--user", &id])).await?;
        Ok(TestUser { id, token })
    }

    /// Signs a user in as the web client does.
    async fn browser(&self, name: &str) -> Result<Browser> {
        let link =
            Box::pin(self.server.node.admin(&["user", "link", "--workspace", WORKSPACE, name])).await?;
        let mut browser = Browser::at(&self.server.node.base_url);
        Box::pin(browser.ok("link/confirm", json!({ "code": code(&link) }))).await?;
        Ok(browser)
    }

    async fn call(&self, user: &TestUser, method: &str, args: Value) -> Result<Value> {
        Box::pin(self.server.node.ok(method, &user.token, args)).await
    }

    /// Creates a private channel of Ann and these users.
    async fn channel(&self, name: &str, users: &[&TestUser]) -> Result<String> {
        let made =
            self.call(&self.ann, "conversations.create", json!({ "name": name, "is_private": true })).await?;
        let users: Vec<&str> = users.iter().map(|user| user.id.as_str()).collect();
        let channel = made["channel"]["id"].as_str().context("an id")?;
        self.call(&self.ann, "conversations.invite", json!({ "channel": channel, "users": users.join(",") }))
            .await?;
        Ok(channel.to_owned())
    }

    /// Posts as Ann, to a conversation or a user. Returns the timestamp.
    async fn say(&self, channel: &str, text: &str) -> Result<Value> {
        self.reply(&self.ann, channel, &Value::Null, text).await
    }

    async fn reply(&self, user: &TestUser, channel: &str, thread: &Value, text: &str) -> Result<Value> {
        let args = json!({ "channel": channel, "text": text, "thread_ts": thread });
        Ok(self.call(user, "chat.postMessage", args).await?["ts"].take())
    }

    async fn set_prefs(&self, user: &TestUser, prefs: Value) -> Result<Value> {
        self.call(user, "users.prefs.set", json!({ "prefs": prefs })).await
    }

    async fn snooze(&self, user: &TestUser) -> Result<()> {
        self.call(user, "dnd.setSnooze", json!({ "num_minutes": 60 })).await.map(drop)
    }

    async fn resume(&self, user: &TestUser) -> Result<()> {
        self.call(user, "dnd.endDnd", json!({})).await.map(drop)
    }

    async fn metric(&self, name: &str) -> Result<usize> {
        Ok(Box::pin(self.server.metric(name)).await? as usize)
    }

    /// Waits until a counter has reached a value.
    async fn until(&self, name: &str, least: usize) -> Result<()> {
        let what = format!("{name} to reach {least}");
        Box::pin(eventually(&what, async || Ok(self.metric(name).await? >= least))).await
    }
}

/// Returns the series of a counter of notifications for a medium and a cause.
fn series(counter: &str, medium: &str, cause: &str) -> String {
    format!("waggle_notifications_{counter}_total{{medium=\"{medium}\",cause=\"{cause}\"}}")
}

fn mention(user: &TestUser, text: &str) -> String {
    format!("<@{}> {text}", user.id)
}
