//! A minimal HTTP client that sends one request per connection, so tests see the server's unmodified response.

use super::values::text;
use super::{lan, step};
use anyhow::{Context, Result, bail};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::Request;
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};

/// An HTTP response.
#[derive(Debug, Clone)]
pub struct HttpReply {
    /// Status code.
    pub status: u16,
    /// The headers in order of arrival, with lower-case names.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: Bytes,
}

impl HttpReply {
    /// Returns the first header with this lower-case name.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(have, _)| have == name).map(|(_, value)| value.as_str())
    }
    /// Returns the body as text.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }
    /// Parses the body as JSON.
    pub fn json(&self) -> Result<Value> {
        serde_json::from_slice(&self.body).context("the body is JSON")
    }
}

/// Calls a method of the Web API at this base URL with a JSON body.
pub async fn api(api_url: &str, method: &str, token: &str, args: &Value) -> Result<Value> {
    let reply = post_as(token, &format!("{api_url}{method}"), &[], args).await?;
    reply.json().with_context(|| format!("{method} returned {}: {:?}", reply.status, reply.text()))
}

/// Calls a method of the Web API of the node at this URL.
pub async fn call(base_url: &str, method: &str, token: &str, args: Value) -> Result<Value> {
    api(&format!("{base_url}api/"), method, token, &args).await
}

/// Like [`call`], but fails unless the response is `ok`.
pub async fn ok(base_url: &str, method: &str, token: &str, args: Value) -> Result<Value> {
    let answer = call(base_url, method, token, args).await?;
    anyhow::ensure!(answer["ok"] == true, "{method} at {base_url} returned {answer}");
    Ok(answer)
}

/// Returns all messages of a channel, newest first.
pub async fn history(base_url: &str, token: &str, channel: &str) -> Result<Vec<Value>> {
    let mut messages = Vec::new();
    let mut args = json!({ "channel": channel, "limit": 999 });
    loop {
        let mut page = ok(base_url, "conversations.history", token, args.clone()).await?;
        messages.append(page["messages"].as_array_mut().context("messages")?);
        if page["has_more"] != true {
            return Ok(messages);
        }
        args["cursor"] = page["response_metadata"]["next_cursor"].take();
    }
}

/// Returns the texts of a channel's messages that have no subtype, oldest first.
pub async fn posts(base_url: &str, token: &str, channel: &str) -> Result<Vec<String>> {
    let all = history(base_url, token, channel).await?;
    Ok(all.iter().rev().filter(|one| one["subtype"].is_null()).map(|one| text(&one["text"])).collect())
}

/// Sends a GET request.
pub async fn get(url: &str) -> Result<HttpReply> {
    send("GET", url, &[], Vec::new()).await
}

/// Sends a GET request with a bearer token.
pub async fn get_as(token: &str, url: &str, headers: &[(&str, &str)]) -> Result<HttpReply> {
    let bearer = format!("Bearer {token}");
    send("GET", url, &[headers, &[("authorization", &bearer)]].concat(), Vec::new()).await
}

/// Posts JSON with a bearer token and further headers.
pub async fn post_as(token: &str, url: &str, headers: &[(&str, &str)], body: &Value) -> Result<HttpReply> {
    let bearer = format!("Bearer {token}");
    let own = [("authorization", bearer.as_str()), ("content-type", "application/json")];
    send("POST", url, &[&own, headers].concat(), body.to_string().into_bytes()).await
}

/// Sends a request with a JSON text, and without a token.
pub async fn send_json(method: &str, url: &str, body: &str) -> Result<HttpReply> {
    send(method, url, &[("content-type", "application/json")], body.into()).await
}

/// Returns the `HOST:PORT` of a URL.
pub fn address(url: &str) -> &str {
    url.split('/').nth(2).expect("a URL has a host")
}

/// Returns the WebSocket URL of a path on a node.
pub fn socket_url(base_url: &str, path: &str) -> String {
    format!("{}{path}", base_url.replacen("http", "ws", 1))
}

/// Sends one request to `http://HOST:PORT/…` and reads the whole response.
pub async fn send(method: &str, url: &str, headers: &[(&str, &str)], body: Vec<u8>) -> Result<HttpReply> {
    let rest = url.strip_prefix("http://").with_context(|| format!("{url} is not an http URL"))?;
    let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
    if !["127.0.0.1:", lan::NETWORK].iter().any(|own| host.starts_with(own)) {
        bail!("tests talk to this machine only, not to {host}");
    }
    let mut request = Request::builder().method(method).uri(format!("/{path}"));
    if headers.iter().all(|(name, _)| *name != "host") {
        request = request.header("host", host);
    }
    for (name, value) in headers {
        request = request.header(*name, value.as_bytes());
    }
    let request = request.body(Full::new(Bytes::from(body)))?;
    step(&format!("{method} {url}"), exchange(host, request)).await?
}

async fn exchange(host: &str, request: Request<Full<Bytes>>) -> Result<HttpReply> {
    let stream =
        tokio::net::TcpStream::connect(host).await.with_context(|| format!("connecting to {host}"))?;
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    let exchange = async {
        let response = sender.send_request(request).await?;
        let status = response.status().as_u16();
        let text =
            |value: &hyper::header::HeaderValue| String::from_utf8_lossy(value.as_bytes()).into_owned();
        let headers =
            response.headers().iter().map(|(name, value)| (name.as_str().to_owned(), text(value))).collect();
        let body = response.into_body().collect().await?.to_bytes();
        anyhow::Ok(HttpReply { status, headers, body })
    };
    tokio::pin!(exchange, connection);
    tokio::select! {
        reply = &mut exchange => reply,
        ended = &mut connection => {
            ended?;
            exchange.await
        }
    }
}
