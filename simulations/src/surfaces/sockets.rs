//! The client's native, RTM and Socket Mode connections.

use super::table::SILENT_FRAMES;
use super::text;
use super::transport::{Call, Outcome, Reply, Transport, path};
use crate::world::stream::SimStream;
use futures::{SinkExt, StreamExt};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio_tungstenite::{WebSocketStream, client_async};
use tungstenite::client::IntoClientRequest;
use tungstenite::{Error, Message};

/// The time for which a connection stays open after its call, and receives what others do.
const OPEN_FOR: Duration = Duration::from_secs(10);

/// The time for which a resuming client waits for `skip_to`.
const SKIPS_WITHIN: Duration = Duration::from_millis(500);

/// The server's response to a native client's `hello`.
pub(super) struct Resumed {
    pub(super) generation: u32,
    /// The seq after which each log's deliveries start.
    pub(super) following: BTreeMap<String, u64>,
    /// The logs whose history the client must read again, with the seq at which they continue.
    pub(super) skipped: BTreeMap<String, u64>,
}

/// Returns the log and the seq in a cursor or a `skip_to`.
fn position(fields: &Value) -> (String, u64) {
    (text(&fields["channel"]), text(&fields["seq"]).parse().unwrap_or(0))
}

struct Connection {
    transport: Transport,
    socket: WebSocketStream<SimStream>,
    call: Call,
    opened: Duration,
}

impl Connection {
    async fn send(&mut self, frame: Value) -> Option<()> {
        self.socket.send(Message::text(frame.to_string())).await.ok()
    }

    /// Receives frames until one fits.
    async fn find(&mut self, fits: impl Fn(&Value) -> bool) -> Option<Value> {
        loop {
            let Message::Text(received) = self.socket.next().await?.ok()? else { continue };
            let frame: Value = serde_json::from_str(&received).ok()?;
            let peers = &self.transport.peers;
            if frame["envelope_id"].is_string() {
                let payload = peers.serve_app(frame["payload"].clone());
                self.send(json!({ "envelope_id": frame["envelope_id"], "payload": payload })).await?;
            } else if !received.contains(r#""asked":"#) {
                // An interaction in a bot's own log is left out, as it is at the app.
                peers.deliver(&self.call.user, &self.call.surface, Some(self.opened), received.to_string());
            }
            if fits(&frame) {
                return Some(frame);
            }
        }
    }

    async fn native(&mut self, id: &str, name: &str, fields: Value) -> Option<Outcome> {
        self.send(json!({ "id": id, name: fields })).await?;
        if SILENT_FRAMES.contains(&name) {
            return Some(Outcome::Done);
        }
        Some(Outcome::of_error(&self.find(|frame| frame["re"] == id).await?["refused"]["code"]))
    }

    async fn attempt(&mut self, protocol: &str, name: Option<&str>) -> Option<Outcome> {
        let mut fields = self.call.arguments.clone();
        if protocol == "frame" {
            let mut hello = if name == Some("hello") { fields.take() } else { json!({}) };
            hello["token"] = self.call.credential.as_str().into();
            return match (self.native("1", "hello", hello).await?, name) {
                (Outcome::Done, Some(name)) if name != "hello" => self.native("2", name, fields).await,
                (outcome, _) => Some(outcome),
            };
        }
        if self.find(|_| true).await.is_none_or(|first| first["type"] != "hello") {
            return Some(Outcome::Refused("closed".to_owned()));
        }
        let Some(name) = name else { return Some(Outcome::Done) };
        fields["type"] = name.into();
        fields["id"] = 1.into();
        self.send(fields).await?;
        if SILENT_FRAMES.contains(&name) {
            return Some(Outcome::Done);
        }
        Some(Outcome::of_error(&self.find(|frame| frame["reply_to"] == 1).await?["error"]["msg"]))
    }
}

fn handshake(url: &str, is_native: bool) -> Option<tungstenite::handshake::client::Request> {
    let mut request = format!("ws://waggle{}", path(url)).into_client_request().ok()?;
    if is_native {
        request.headers_mut().insert("sec-websocket-protocol", "waggle.v1.json".parse().ok()?);
    }
    Some(request)
}

impl Transport {
    /// Sends a call's arguments as `hello`, and closes the connection soon after the `welcome`.
    pub(super) async fn resume(&self, call: &Call) -> Option<Resumed> {
        let request = handshake("/connect", true)?;
        let socket = Box::pin(client_async(request, self.connect(&call.workspace).await?)).await.ok()?.0;
        let mut connection =
            Connection { transport: self.clone(), socket, call: call.clone(), opened: self.world.now() };
        let mut hello = call.arguments.clone();
        hello["token"] = call.credential.as_str().into();
        connection.send(json!({ "id": "1", "hello": hello })).await?;
        let welcome = connection.find(|frame| frame["re"] == "1").await?["welcome"].take();
        let following = welcome["following"].as_array()?.iter().map(position).collect();
        let mut skipped = BTreeMap::new();
        let is_skip = |frame: &Value| frame["skipTo"].is_object();
        while let Ok(Some(frame)) = self.host.timeout(SKIPS_WITHIN, connection.find(is_skip)).await {
            skipped.extend([position(&frame["skipTo"])]);
        }
        Some(Resumed { generation: welcome["generation"].as_u64().unwrap_or(0) as u32, following, skipped })
    }

    /// Opens a connection, and sends a call's frame if it has one.
    pub(super) async fn use_socket(&self, (kind, name): (&str, &str), call: &Call) -> Option<Reply> {
        let (protocol, name) = if kind == "receive" { (name, None) } else { (kind, Some(name)) };
        let opened = self.world.now();
        let method = if protocol == "app" { "apps.connections.open" } else { "rtm.connect" };
        let url = match call.arguments["url"].as_str() {
            _ if protocol == "frame" => "/connect".to_owned(),
            Some(url) => url.to_owned(),
            None => match Box::pin(self.http(&Call { surface: method.to_owned(), ..call.clone() })).await? {
                (Outcome::Done, body) => text(&body["url"]),
                refused => return Some(refused),
            },
        };
        let request = handshake(&url, protocol == "frame")?;
        let socket = match Box::pin(client_async(request, self.connect(&call.workspace).await?)).await {
            Err(Error::Http(response)) => {
                return Some((Outcome::Refused(response.status().to_string()), Value::Null));
            }
            upgraded => upgraded.ok()?.0,
        };
        let mut connection = Connection { transport: self.clone(), socket, call: call.clone(), opened };
        let outcome = connection.attempt(protocol, name).await?;
        let host = self.host.clone();
        self.host
            .spawn("socket", async move { drop(host.timeout(OPEN_FOR, connection.find(|_| false)).await) });
        Some((outcome, Value::Null))
    }
}
