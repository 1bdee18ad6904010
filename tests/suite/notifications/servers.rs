//! The mail server and the push service. Dropping one kills its process.

use crate::prelude::*;
use std::process::Stdio;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Child;

struct Server {
    _process: Child,
    port: String,
    folder: ScratchDir,
}

impl Server {
    async fn start(name: &str) -> Result<Self> {
        let folder = ScratchDir::new()?;
        let mut command = server_command(&format!("{name}/run"), &folder)?;
        let mut process = command.arg(folder.path()).stdout(Stdio::piped()).spawn()?;
        let mut lines = BufReader::new(process.stdout.take().context("its output")?).lines();
        let port = step(name, lines.next_line()).await??.with_context(|| folder.log_tail(2000))?;
        Ok(Self { _process: process, port, folder })
    }
}

pub(crate) struct MailServer(Server);

impl MailServer {
    pub(crate) async fn start() -> Result<Self> {
        Ok(Self(Box::pin(Server::start("smtp")).await?))
    }

    pub(crate) fn url(&self) -> String {
        format!("smtp://127.0.0.1:{}", self.0.port)
    }

    /// Adds the settings that make a node send its email here.
    pub(crate) fn used_by(&self, options: ServeOptions) -> ServeOptions {
        options.set(&[
            &format!("notifications.smtp_url={}", self.url()),
            "notifications.from=waggle@example.org",
        ])
    }

    /// Makes the server refuse every recipient with this reply, or accept them again.
    pub(crate) fn refuse(&self, reply: Option<&str>) -> Result<()> {
        let file = self.0.folder.path().join("refuse");
        let draft = self.0.folder.path().join("draft");
        let Some(reply) = reply else { return Ok(fs::remove_file(file)?) };
        fs::write(&draft, reply)?;
        Ok(fs::rename(draft, file)?)
    }

    /// Returns the emails that a user has received.
    pub(crate) fn mails(&self, name: &str) -> Vec<Value> {
        let lines = fs::read_to_string(self.0.folder.path().join("mail.jsonl")).unwrap_or_default();
        let mails = lines.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        mails.filter(|mail| mail["recipients"] == json!([format!("{name}@example.org")])).collect()
    }

    /// Returns the lines that a user's emails quote, sorted.
    pub(super) fn quotes(&self, name: &str) -> Vec<String> {
        let mails = self.mails(name);
        let lines = mails.iter().flat_map(|mail| mail["text"].as_str().unwrap_or_default().lines());
        let mut quotes: Vec<String> =
            lines.filter_map(|line| line.strip_prefix("> ")).map(str::to_owned).collect();
        quotes.sort();
        quotes
    }

    /// Waits until a user's emails quote these lines, and checks that they quote each once and no other.
    pub(super) async fn expect(&self, name: &str, expected: &[&str]) -> Result<()> {
        let what = format!("{name} to be mailed {expected:?}");
        let arrived = eventually(&what, async || Ok(self.quotes(name).len() >= expected.len()));
        arrived.await.with_context(|| format!("received {:?}", self.quotes(name)))?;
        let mut expected = expected.to_vec();
        expected.sort_unstable();
        assert_eq!(self.quotes(name), expected, "{name}");
        Ok(())
    }
}

pub(super) struct PushService(Server);

impl PushService {
    pub(super) async fn start() -> Result<Self> {
        Ok(Self(Box::pin(Server::start("push")).await?))
    }

    async fn post(&self, path: &str, body: Value) -> Result<Value> {
        let url = format!("http://127.0.0.1:{}/{path}", self.0.port);
        let reply = http::send_json("POST", &url, &body.to_string()).await?;
        ensure!(reply.status == 200, "{path}: {}", reply.text());
        Ok(reply.json().unwrap_or_default()["data"].clone())
    }

    /// Subscribes as a browser does. Returns the arguments for `notifications/subscribe`, and the subscription's `id`.
    pub(super) async fn subscribe(&self, key: &Value) -> Result<Value> {
        let made =
            self.post("subscribe", json!({ "userVisibleOnly": "true", "applicationServerKey": key })).await?;
        let keys = &made["keys"];
        let id = &made["clientHash"];
        Ok(json!({ "endpoint": made["endpoint"], "p256dh": keys["p256dh"], "auth": keys["auth"], "id": id }))
    }

    pub(super) async fn expire(&self, device: &Value) -> Result<()> {
        let path = format!("expire-subscription/{}", device["id"].as_str().context("an id")?);
        self.post(&path, json!({})).await.map(drop)
    }

    /// Returns the payloads whose signature the service has verified, as the device decrypts them.
    pub(super) async fn received(&self, device: &Value) -> Result<Vec<Value>> {
        let data = self.post("get-notifications", json!({ "clientHash": device["id"] })).await?;
        let texts: Vec<String> = serde_json::from_value(data["messages"].clone())?;
        texts.iter().map(|text| serde_json::from_str::<Value>(text).context("a payload")).collect()
    }
}
