//! A fixture: an in-process node with helpers for users, Web API calls and RTM connections. It checks responses and
//! frames against Slack's shapes.

use super::oracle::ShapeOracle;
use crate::scale::installation::paused_host;
use actors::dispatch;
use actors::node::Node;
use actors_api::Request;
use actors_apps::socket_mode;
use actors_channel::config::Config;
use actors_context::Context;
use actors_files::FileLimits;
use actors_files::memory::MemoryBlobs;
use actors_model::idempotency::Args;
use actors_session::session;
use actors_session::session::{FrameSocket, Incoming, SocketError};
use actors_store::Store;
use actors_store::memory::MemoryStore;
use bytes::Bytes;
use cells_machine::{Machine, Threads};
use cluster::host::Host;
use cluster::node::{BootId, CellId, Node as Me, NodeId};
use cluster::ownership::claims::Claims;
use proto::frame::WireForm;
use proto::id::FileId;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tests::harness::step;
use tokio::sync::mpsc;

pub(super) const URL: &str = "http://127.0.0.1:8065/";

pub(super) struct SlackFixture {
    pub(super) context: Context,
    pub(super) oracle: ShapeOracle,
    /// The store for file contents.
    pub(super) blobs: MemoryBlobs,
    node: Node,
}

/// A user with a token.
#[derive(Debug, Clone)]
pub(super) struct SlackUser {
    pub(super) id: String,
    pub(super) token: String,
    pub(super) workspace: String,
}

impl SlackFixture {
    /// Runs a test on a node that has the workspace "acme".
    pub(super) fn run(test: impl AsyncFnOnce(&SlackFixture)) {
        Self::with(Self::config(), test);
    }
    /// Like [`Self::run`], with the given config.
    pub(super) fn with(config: Config, test: impl AsyncFnOnce(&SlackFixture)) {
        Self::run_on(MemoryStore::new(), config, async |fixture| {
            fixture.admin("workspace.create", json!({ "name": "acme" })).await;
            test(fixture).await;
        });
    }
    /// Runs a test on an empty node.
    pub(super) fn bare(test: impl AsyncFnOnce(&SlackFixture)) {
        Self::over(MemoryStore::new(), test);
    }
    /// Runs a test on a node over the given store.
    pub(super) fn over<S: Store + Claims>(store: S, test: impl AsyncFnOnce(&SlackFixture)) {
        Self::run_on(store, Self::config(), test);
    }
    /// Returns a config with limits that few tests reach by accident.
    pub(super) fn config() -> Config {
        Config {
            public_url: URL.to_owned(),
            rate_per_s: 1_000_000,
            rate_burst: 1_000_000,
            text_chars_max: 1000,
            json_bytes_max: 1000,
            ..Config::default()
        }
    }
    /// Runs a test on a node with the given store and config.
    pub(super) fn run_on<S: Store + Claims>(store: S, config: Config, test: impl AsyncFnOnce(&SlackFixture)) {
        let machine = Machine::start(Threads::default()).unwrap();
        let host = machine.host();
        machine.block_on(async { test(&Box::pin(Self::start(host, store, config)).await).await });
    }
    /// Runs a test on an empty node with a paused clock. A sleep then ends only when all background work is waiting.
    pub(super) fn paused(test: impl AsyncFnOnce(&SlackFixture)) {
        Self::paused_over(MemoryStore::new(), test);
    }
    /// Like [`Self::paused`], over the given store.
    pub(super) fn paused_over<S: Store + Claims>(store: S, test: impl AsyncFnOnce(&SlackFixture)) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
        runtime.unwrap().block_on(async {
            test(&Box::pin(Self::start(paused_host(0), store, Self::config())).await).await;
        });
    }
    async fn start<S: Store + Claims>(host: Host, store: S, config: Config) -> Self {
        let store = Arc::new(store);
        let me = Me { id: NodeId::parse("n1").unwrap(), boot: BootId(1), cell: CellId::parse("a").unwrap() };
        let node = Node::start(host, store.clone(), store.clone(), config, me).await.unwrap();
        let (context, blobs) = (node.context.clone(), MemoryBlobs::default());
        let limits = FileLimits { size_max: 1000, upload_ms: 3_600_000 };
        context.files.open(&context, Arc::new(blobs.clone()), limits);
        Self { context, oracle: ShapeOracle::load(), blobs, node }
    }

    pub(super) async fn admin(&self, verb: &str, args: Value) -> Value {
        let answer = step(verb, actors_admin::run(&self.context, verb, &args)).await.unwrap();
        answer.unwrap_or_else(|error| panic!("{verb} {args}: {error}"))
    }

    /// Creates a user with a user token in the workspace "acme".
    pub(super) async fn person(&self, name: &str) -> SlackUser {
        self.member("acme", name, json!({})).await
    }
    /// Creates a bot with a bot token in the workspace "acme".
    pub(super) async fn bot(&self, name: &str) -> SlackUser {
        self.member("acme", name, json!({ "bot": true })).await
    }
    pub(super) async fn member(&self, workspace: &str, name: &str, more: Value) -> SlackUser {
        let mut args =
            json!({ "workspace": workspace, "name": name, "email": format!("{name}@example.org") });
        args.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        let made = self.admin("user.create", args).await;
        let id = made["id"].as_str().unwrap().to_owned();
        let workspace = made["workspace"].as_str().unwrap().to_owned();
        let token = self.token(&workspace, &id, json!({})).await;
        SlackUser { id, token, workspace }
    }
    pub(super) async fn token(&self, workspace: &str, user: &str, more: Value) -> String {
        let mut args = json!({ "workspace": workspace, "user": user });
        args.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        self.admin("token.create", args).await["token"].as_str().unwrap().to_owned()
    }
    /// Returns the same user with a new token that has these scopes.
    pub(super) async fn scoped(&self, person: &SlackUser, scopes: &[&str]) -> SlackUser {
        let token = self.token(&person.workspace, &person.id, json!({ "scope": scopes })).await;
        SlackUser { token, ..person.clone() }
    }

    pub(super) async fn call(&self, method: &str, token: Option<&str>, args: Value) -> actors_api::Response {
        let args: Args = args.as_object().unwrap().clone().into_iter().collect();
        let bearer = token.map(str::to_owned);
        let request =
            Request { method: method.to_owned(), args, bearer, request_id: "r".to_owned(), key: None };
        step(method, dispatch::call(&self.context, request)).await.unwrap()
    }
    /// Calls a method, and asserts that it succeeds and that the response has Slack's shape.
    pub(super) async fn ok(&self, person: &SlackUser, method: &str, args: Value) -> Value {
        let answer = body(&self.call(method, Some(&person.token), args.clone()).await);
        assert_eq!(answer["ok"], true, "{method} {args}: {answer}");
        let wrong = self.oracle.reply(method, &answer);
        assert!(wrong.is_empty(), "{method} {args}: {wrong:#?} in {answer:#}");
        answer
    }
    /// Calls a method, asserts that it fails with HTTP 200, and returns the error code.
    pub(super) async fn error(&self, person: &SlackUser, method: &str, args: Value) -> String {
        let response = self.call(method, Some(&person.token), args.clone()).await;
        let answer = body(&response);
        assert_eq!((response.status, &answer["ok"]), (200, &json!(false)), "{method} {args}: {answer}");
        answer["error"].as_str().unwrap().to_owned()
    }
    /// Creates a public channel as this user.
    pub(super) async fn channel(&self, person: &SlackUser, name: &str) -> String {
        let made = self.ok(person, "conversations.create", json!({ "name": name })).await;
        made["channel"]["id"].as_str().unwrap().to_owned()
    }
    /// Posts a message and returns its `ts`.
    pub(super) async fn post(&self, person: &SlackUser, channel: &str, text: &str) -> String {
        let answer = self.ok(person, "chat.postMessage", json!({ "channel": channel, "text": text })).await;
        answer["ts"].as_str().unwrap().to_owned()
    }

    /// Returns the names of the blobs that belong to incomplete uploads.
    pub(super) fn incomplete_upload_blobs(&self) -> Vec<String> {
        self.blobs.names().into_iter().filter(|name| name.starts_with("new/")).collect()
    }
    /// Waits until the clock has passed the time in a file's id. Two files created in the same millisecond have no
    /// defined order.
    pub(super) async fn wait_past_creation(&self, file: &str) {
        let made_us = FileId::parse(file).unwrap().created_us();
        while self.context.host.now_us() < made_us + 1000 {
            self.context.host.sleep(Duration::from_micros(100)).await;
        }
    }

    /// Opens an RTM connection through `rtm.connect`, and waits for its `hello`.
    pub(super) async fn rtm(&self, person: &SlackUser) -> SlackSocket<'_> {
        self.rtm_with(person, json!({})).await
    }
    /// Like [`Self::rtm`], with extra arguments for `rtm.connect`.
    pub(super) async fn rtm_with(&self, person: &SlackUser, args: Value) -> SlackSocket<'_> {
        let answer = self.ok(person, "rtm.connect", args).await;
        self.rtm_at(answer["url"].as_str().unwrap()).await
    }
    /// Opens an RTM connection at the given URL, and waits for its `hello`.
    pub(super) async fn rtm_at(&self, url: &str) -> SlackSocket<'_> {
        let mut rtm = self.connect_rtm(url).await;
        assert_eq!(rtm.next().await, json!({ "type": "hello" }));
        rtm
    }
    /// Opens an RTM connection at the given URL without reading a frame.
    pub(super) async fn connect_rtm(&self, url: &str) -> SlackSocket<'_> {
        let ticket = url.strip_prefix("ws://127.0.0.1:8065/rtm/").unwrap();
        let login = self.context.tickets.redeem(ticket).await.expect("a fresh ticket");
        assert_eq!(self.context.tickets.redeem(ticket).await, None, "a ticket works only once");
        let (rtm, wire) = self.wire();
        let permit = self.node.gateway.try_admit().unwrap();
        let shard = permit.shard();
        self.context.host.spawn_on(shard, "rtm", session::run(permit, wire, WireForm::Rtm, Some(login)));
        rtm
    }

    /// Opens a native connection in JSON, which waits for its `hello`.
    pub(super) fn native(&self) -> SlackSocket<'_> {
        let (client, wire) = self.wire();
        let permit = self.node.gateway.try_admit().unwrap();
        let shard = permit.shard();
        self.context.host.spawn_on(shard, "native", session::run(permit, wire, WireForm::Json, None));
        client
    }

    /// Opens a Socket Mode connection through `apps.connections.open`.
    pub(super) async fn app(&self, app: &SlackUser) -> SlackSocket<'_> {
        let answer = self.ok(app, "apps.connections.open", json!({})).await;
        let url = answer["url"].as_str().unwrap();
        let (ticket, _) = url.strip_prefix("ws://127.0.0.1:8065/app/").unwrap().split_once('?').unwrap();
        let login = self.context.tickets.redeem(ticket).await.expect("a fresh ticket");
        let (client, wire) = self.wire();
        let permit = self.node.gateway.try_admit().unwrap();
        let shard = permit.shard();
        self.context.host.spawn_on(shard, "app", socket_mode::run(permit, wire, login));
        client
    }

    fn wire(&self) -> (SlackSocket<'_>, ChannelSocket) {
        let (to_server, incoming) = mpsc::channel(64);
        let (out, from_server) = mpsc::channel(64);
        (SlackSocket { fixture: self, to_server, from_server, last_id: 0 }, ChannelSocket { incoming, out })
    }
}

pub(super) fn body(response: &actors_api::Response) -> Value {
    serde_json::from_slice(&response.body).expect("answers are JSON")
}

struct ChannelSocket {
    incoming: mpsc::Receiver<Incoming>,
    out: mpsc::Sender<Bytes>,
}

impl FrameSocket for ChannelSocket {
    async fn next(&mut self) -> Option<Result<Incoming, SocketError>> {
        self.incoming.recv().await.map(Ok)
    }
    async fn send(&mut self, frames: &[Bytes]) -> Result<(), SocketError> {
        for frame in frames {
            let gone = |_| SocketError::Io("the client is gone".into());
            self.out.send(frame.clone()).await.map_err(gone)?;
        }
        Ok(())
    }
    async fn close(&mut self, _code: u16, _reason: &str) {
        self.incoming.close();
    }
}

/// The client's end of an RTM or Socket Mode connection.
pub(super) struct SlackSocket<'a> {
    fixture: &'a SlackFixture,
    to_server: mpsc::Sender<Incoming>,
    from_server: mpsc::Receiver<Bytes>,
    last_id: i64,
}

impl SlackSocket<'_> {
    pub(super) async fn send(&mut self, frame: &Value) {
        self.to_server.send(Incoming::Text(frame.to_string().into())).await.unwrap();
    }
    /// Sends a frame with a new id, and returns the id.
    pub(super) async fn request(&mut self, mut frame: Value) -> i64 {
        self.last_id += 1;
        frame["id"] = self.last_id.into();
        self.send(&frame).await;
        self.last_id
    }
    /// Returns the next frame after checking its shape. Control frames are skipped.
    pub(super) async fn next(&mut self) -> Value {
        let frame = self.next_unchecked().await.expect("still open");
        let wrong = self.fixture.oracle.frame(&frame);
        assert!(wrong.is_empty(), "{wrong:#?} in {frame:#}");
        frame
    }
    /// Returns the next frame unchecked, or `None` if the connection has closed.
    pub(super) async fn next_unchecked(&mut self) -> Option<Value> {
        loop {
            let frame = step("a frame", self.from_server.recv()).await.unwrap()?;
            if let Some(text) = text(&frame) {
                return Some(serde_json::from_slice(text).expect("frames are JSON"));
            }
        }
    }
    /// Skips frames until one has this type, and returns it.
    pub(super) async fn until(&mut self, kind: &str) -> Value {
        self.find(|frame| frame["type"] == kind).await
    }
    /// Skips frames until one matches `fits`, and returns it.
    pub(super) async fn find(&mut self, fits: impl Fn(&Value) -> bool) -> Value {
        loop {
            let frame = self.next().await;
            if fits(&frame) {
                return frame;
            }
        }
    }
}

/// Returns the payload of an unmasked text frame (RFC 6455, 5.2), or `None` for a control frame.
fn text(frame: &[u8]) -> Option<&[u8]> {
    match frame {
        [0x81, 126, _, _, rest @ ..] => Some(rest),
        [0x81, 127, rest @ ..] => rest.get(8..),
        [0x81, _, rest @ ..] => Some(rest),
        _ => None,
    }
}
