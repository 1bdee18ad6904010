//! Makes one attempt on a native, RTM or Socket Mode connection.

use super::probes::{Outcome, effect};
use super::scene::Scene;
use crate::prelude::in_process::*;
use simulations::surfaces::table::SILENT_FRAMES;

/// A connection, and all that it has received.
struct Connection {
    socket: SlackSocket,
    received: String,
}

impl Connection {
    /// Reads frames until one fits, and returns it.
    async fn find(&mut self, fits: impl Fn(&Value) -> bool) -> Value {
        loop {
            let frame = self.socket.next_unchecked().await.expect("still open");
            self.received += &frame.to_string();
            if let Some(id) = frame["envelope_id"].as_str() {
                self.socket.send(&json!({ "envelope_id": id })).await;
            }
            if fits(&frame) {
                return frame;
            }
        }
    }

    async fn until_received(&mut self, text: &str) {
        while !self.received.contains(text) {
            self.find(|_| true).await;
        }
    }

    /// Sends a native frame, and returns its reply or the code of its refusal.
    async fn native(&mut self, name: &str, fields: &Value) -> Result<Value, String> {
        let id = self.socket.request(json!({ name: fields })).await;
        if SILENT_FRAMES.contains(&name) {
            self.socket.send(&json!({ "id": id, "ping": {} })).await;
        }
        let id = id.to_string();
        let reply = self.find(|frame| frame["re"] == *id).await;
        reply["refused"]["code"].as_str().map(str::to_owned).map_or(Ok(reply), Err)
    }

    /// Sends an RTM frame, and returns its reply or the code of its refusal.
    async fn rtm(&mut self, name: &str, fields: &Value) -> Result<Value, String> {
        let mut frame = fields.clone();
        frame["type"] = name.into();
        let id = self.socket.request(frame).await;
        if SILENT_FRAMES.contains(&name) {
            self.socket.send(&json!({ "id": id, "type": "ping" })).await;
        }
        let reply = self.find(|frame| frame["reply_to"] == id).await;
        reply["error"]["msg"].as_str().map(str::to_owned).map_or(Ok(reply), Err)
    }
}

/// Opens a connection, and returns it with its first frame. For RTM, `hello` may hold a `url` from an earlier call.
async fn connect(
    node: &LocalNode,
    protocol: &str,
    user: &SlackUser,
    hello: &Value,
) -> Result<(Connection, Value), String> {
    let open = |socket| Connection { socket, received: String::new() };
    if protocol == "frame" {
        let mut connection = open(node.native());
        let mut hello = hello.clone();
        hello["token"] = user.token.as_str().into();
        return connection.native("hello", &hello).await.map(|welcome| (connection, welcome));
    }
    let method = if protocol == "app" { "apps.connections.open" } else { "auth.test" };
    let check = node.answer(user, method, json!({})).await;
    let mut connection = open(match (protocol, hello["url"].as_str(), check["error"].as_str()) {
        (_, Some(url), _) => node.connect_rtm(url).await,
        (_, None, Some(code)) => return Err(code.to_owned()),
        ("app", ..) => node.app(user).await,
        _ => node.connect_rtm(node.ok(user, "rtm.connect", json!({})).await["url"].str()).await,
    });
    match connection.socket.next_unchecked().await {
        Some(first) if first["type"] == "hello" => Ok((connection, first)),
        refusal => Err(format!("{refusal:?}")),
    }
}

pub(super) async fn attempt(
    node: &LocalNode,
    scene: &Scene<'_>,
    (kind, name): (&str, &str),
    (actor, is_expected): (&str, bool),
    fields: Value,
) -> Outcome {
    let mut user = scene.user(actor).clone();
    user.token = fields["token"].as_str().map_or(user.token, str::to_owned);
    let protocol = if kind == "receive" { name } else { kind };
    let none = json!({});
    let hello = if name == "hello" || fields["url"].is_string() { &fields } else { &none };
    let (mut connection, first) = match connect(node, protocol, &user, hello).await {
        Ok(connected) => connected,
        Err(code) => return (Err(code), String::new()),
    };
    if kind == "receive" {
        return Box::pin(receive(node, scene, connection, is_expected)).await;
    }
    let observer = match name {
        "typing" => Some(connect(node, "frame", scene.user("witness"), &none).await.unwrap().0),
        _ => None,
    };
    let reply = match (kind, name) {
        ("frame", "hello") => Ok(first),
        ("frame", "follow") => {
            // A subscription only moves forwards, so a replay needs a new one.
            connection.native("unfollow", &json!({ "channels": [scene.variable("channel")] })).await.unwrap();
            connection.native(name, &fields).await
        }
        ("frame", _) => connection.native(name, &fields).await,
        _ => connection.rtm(name, &fields).await,
    };
    match (reply, observer) {
        (Err(code), _) => (Err(code), connection.received),
        (Ok(_), Some(mut observer)) => {
            let (mut owner, _) = connect(node, "frame", scene.user("owner"), &none).await.unwrap();
            owner.native("typing", &fields).await.unwrap();
            let awaited = &scene.user(if is_expected { actor } else { "owner" }).id;
            observer.find(|frame| frame["typed"]["user"] == **awaited).await;
            effect(observer.received.contains(&user.id), connection.received)
        }
        (Ok(reply), None) if fields["cursors"].is_array() => {
            let is_followed = reply.to_string().contains(scene.variable("channel"));
            if is_followed {
                connection.until_received(scene.variable("text")).await;
            }
            effect(is_followed, connection.received)
        }
        (Ok(_), None) => (Ok(()), connection.received),
    }
}

/// Causes an event with each secret while the connection is open. The attempt succeeds if it receives the message.
async fn receive(
    node: &LocalNode,
    scene: &Scene<'_>,
    mut connection: Connection,
    is_expected: bool,
) -> Outcome {
    for (method, arguments) in [
        ("chat.postMessage", r#"{"channel": "$channel", "text": "$text"}"#),
        ("conversations.rename", r#"{"channel": "$channel", "name": "$name-2"}"#),
        ("usergroups.update", r#"{"usergroup": "$usergroup", "description": "$unique"}"#),
        ("users.profile.set", r#"{"name": "title", "value": "$unique"}"#),
    ] {
        node.ok(scene.user("witness"), method, scene.fill(arguments)).await;
    }
    // Every connection receives its workspace's new emoji, after the earlier events of that log.
    let last = format!("last{}", scene.variable("unique"));
    for of in ["owner", "foreigner"] {
        let emoji =
            json!({ "workspace": scene.user(of).workspace, "name": last, "url": "https://a.example/a.png" });
        node.admin("emoji.add", emoji).await;
    }
    connection.until_received(&last).await;
    if is_expected {
        connection.until_received(scene.variable("text")).await;
    }
    effect(connection.received.contains(scene.variable("text")), connection.received)
}
