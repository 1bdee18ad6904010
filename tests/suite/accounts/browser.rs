//! A stand-in for a browser: it keeps a cookie and sends its page's origin.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tests::client::{Client, ClientOptions};
use tests::harness::{HttpReply, Node, http, step};

pub(crate) const PASSWORD: &str = "correct horse battery";

#[derive(Clone)]
pub(crate) struct Browser {
    pub(crate) base_url: String,
    /// `NAME=VALUE`, or empty.
    pub(crate) cookie: String,
}

/// Returns the last segment of a link.
pub(crate) fn code(link: &str) -> &str {
    link.trim().rsplit('/').next().unwrap_or_default()
}

pub(crate) fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

/// Creates a sign-in link for a user of the workspace `demo`.
pub(crate) async fn link(node: &Node, name: &str) -> Result<String> {
    node.admin(&["user", "link", "--workspace", "demo", name]).await
}

/// Creates a member of #general and signs that user in.
pub(crate) async fn member(node: &Node, name: &str) -> Result<Browser> {
    node.admin(&["user", "create", "--workspace", "demo", name]).await?;
    node.admin(&["channel", "join", "--workspace", "demo", "--channel", "general", "--user", name]).await?;
    Browser::signed_in(node, name).await
}

impl Browser {
    pub(crate) fn at(base_url: &str) -> Self {
        Self { base_url: base_url.to_owned(), cookie: String::new() }
    }

    pub(crate) async fn signed_in(node: &Node, name: &str) -> Result<Self> {
        let mut browser = Self::at(&node.base_url);
        browser.ok("link/confirm", json!({ "code": code(&link(node, name).await?) })).await?;
        Ok(browser)
    }

    /// Returns a browser with the same cookie at another address.
    pub(crate) fn moved_to(&self, base_url: &str) -> Self {
        Self { cookie: self.cookie.clone(), ..Self::at(base_url) }
    }

    pub(crate) fn origin(&self) -> &str {
        self.base_url.trim_end_matches('/')
    }

    /// Sends a request with the cookie and these headers, and no others.
    pub(crate) async fn send(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> Result<HttpReply> {
        let headers = [headers, &[("cookie", &self.cookie)]].concat();
        http::send(method, &format!("{}{path}", self.base_url), &headers, body.into()).await
    }

    /// Calls `/web/ACTION` as the web client does, and stores the cookie of the response.
    pub(crate) async fn post(&mut self, action: &str, body: Value) -> Result<HttpReply> {
        let headers =
            [("origin", self.origin()), ("content-type", "application/json"), ("user-agent", "Test/1")];
        let reply = self.send("POST", &format!("web/{action}"), &headers, &body.to_string()).await?;
        if let Some(cookie) = reply.header("set-cookie") {
            self.cookie = cookie.split(';').next().unwrap_or_default().to_owned();
        }
        Ok(reply)
    }

    pub(crate) async fn ok(&mut self, action: &str, body: Value) -> Result<Value> {
        let reply = self.post(action, body).await?;
        ensure!(reply.status == 200, "{action} returned {}: {}", reply.status, reply.text());
        reply.json()
    }

    /// Returns the status and the code of a call that must fail.
    pub(crate) async fn error(&mut self, action: &str, body: Value) -> Result<String> {
        let reply = self.post(action, body).await?;
        let answer = reply.json()?;
        ensure!(answer["ok"] == false && answer["message"].is_string(), "{action} returned {answer}");
        Ok(format!("{} {}", reply.status, text(&answer["error"])))
    }

    pub(crate) async fn token(&mut self) -> Result<String> {
        self.ok("token", json!({})).await?["token"].as_str().map(str::to_owned).context("a token")
    }

    /// Opens a native socket with a new token.
    pub(crate) async fn socket(&mut self) -> Result<Client> {
        let options = ClientOptions::new(http::socket_url(&self.base_url, "connect"), self.token().await?);
        Ok(step("connecting", Client::connect(ClientOptions { token_in_hello: true, ..options })).await??)
    }
}
