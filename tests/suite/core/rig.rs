//! The test rig: a node without sockets. It uses the production runtime, the in-memory store and clients connected by
//! in-process channels.

use actors::node::Node;
use actors_channel::channel::load;
use actors_channel::channel::replay::NO_EVENTS;
use actors_channel::config::Config;
use actors_context::Context;
use actors_conversations::create_conversation;
use actors_conversations::create_conversation::NewConversation;
use actors_model::command::{Command, CommandResult, Operation, Reply};
use actors_model::login::Login;
use actors_model::scopes::Scopes;
use actors_session::session;
use actors_session::session::{FrameSocket, Incoming, SocketError};
use actors_session::shard::GoAway;
use actors_store::memory::MemoryStore;
use actors_store::{LogId, Store};
use bytes::Bytes;
use cells_machine::{Machine, Threads};
use cluster::host::Host;
use cluster::node::{BootId, CellId, Node as Me, NodeId};
use cluster::ownership::claims::Claims;
use proto::frame::{self, WireForm};
use proto::id::{ChannelId, ConversationId, UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::client_frame::Frame as Ask;
use proto::v1::event::Body;
use proto::v1::server_frame::Frame as Say;
use proto::v1::{ClientFrame, Content, ConversationKind, Cursor, Event, Hello, SkipTo, Typed};
use simulations::world::hooked_store::{HookedStore, StoreHook};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tests::harness::step;
use tokio::sync::{mpsc, watch};

/// The timeout for any response. A test that waits longer has found a lost message.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct Rig {
    pub(crate) context: Context,
    pub(crate) store: Arc<dyn Store>,
    pub(crate) claims: Arc<dyn Claims>,
    pub(crate) workspace: WorkspaceId,
    pub(crate) node: Node,
}

pub(crate) fn text_of(event: &Event) -> Option<String> {
    match &event.body {
        Some(Body::Posted(posted)) => posted.content.as_ref().map(|content| content.text.clone()),
        _ => None,
    }
}

/// Builds a post with the given text.
pub(crate) fn post_op(text: &str) -> Operation {
    Operation::Post {
        content: Content { text: text.into(), ..Content::default() },
        thread_us: 0,
        reply_broadcast: false,
        client_msg_id: String::new(),
    }
}

pub(crate) fn user_id(name: &str) -> UserId {
    UserId::parse(&format!("U{:0>10}", name.to_uppercase())).unwrap()
}

/// Returns the identity of the rig's only node.
pub(crate) fn me() -> Me {
    Me { id: NodeId::parse("n1").unwrap(), boot: BootId(1), cell: CellId::parse("a").unwrap() }
}

impl Rig {
    /// Runs a test over the in-memory store, with limits that no test reaches by accident.
    pub(crate) fn run(test: impl AsyncFnOnce(&Rig)) {
        Self::run_with(Self::config(), test);
    }

    /// Runs a test with the given config.
    pub(crate) fn run_with(config: Config, test: impl AsyncFnOnce(&Rig)) {
        Self::run_on(config, |_| MemoryStore::new(), test);
    }

    pub(crate) fn config() -> Config {
        Config { rate_per_s: 1_000_000, rate_burst: 1_000_000, ..Config::default() }
    }

    /// Runs a test over the in-memory store, with a hook that intercepts store calls.
    pub(crate) fn run_with_hook(config: Config, hook: &impl StoreHook, test: impl AsyncFnOnce(&Rig)) {
        Self::run_on(config, |_| HookedStore::new(MemoryStore::new(), hook.clone()), test);
    }

    /// Runs a test over any store that also holds the claims.
    pub(crate) fn run_on<S: Store + Claims>(
        config: Config,
        open: impl FnOnce(&Host) -> S,
        test: impl AsyncFnOnce(&Rig),
    ) {
        let machine = Machine::start(Threads::default()).unwrap();
        let host = machine.host();
        machine.block_on(async {
            let store = Arc::new(open(&host));
            let node = Node::start(host, store.clone(), store.clone(), config, me()).await.unwrap();
            let workspace = WorkspaceId::parse("T0000000001").unwrap();
            let context = node.context.clone();
            let rig = Rig { context, claims: store.clone(), store, node, workspace };
            rig.create_workspace(&rig.workspace, &["ann", "bob"]).await;
            test(&rig).await;
        });
    }

    /// Creates a workspace if it does not exist, and adds users to it.
    pub(crate) async fn create_workspace(&self, workspace: &WorkspaceId, users: &[&str]) {
        let log = Context::workspace(workspace);
        let make = Operation::CreateWorkspace { name: "Test".into(), domain: "test".into() };
        self.context.execute(log.clone(), Command::system("make", make)).await.unwrap();
        for name in users {
            let verb = Operation::AddUser {
                user: user_id(name),
                name: (*name).into(),
                real_name: String::new(),
                email: String::new(),
                bot_id: String::new(),
                admin: false,
            };
            let add = Command::system(format!("add-{name}"), verb);
            self.context.execute(log.clone(), add).await.unwrap();
        }
    }

    pub(crate) async fn user_of_other_workspace(&self) -> (WorkspaceId, UserId) {
        let other = WorkspaceId::parse("T0000000002").unwrap();
        self.create_workspace(&other, &["eve"]).await;
        (other, user_id("eve"))
    }

    /// Creates a public channel and waits until its members' user logs have the join.
    pub(crate) async fn channel(&self, name: &str, members: &[&str]) -> String {
        let channel = ConversationId::parse(&self.context.mint('C')).unwrap();
        let plan = NewConversation {
            channel: channel.clone(),
            name: name.into(),
            kind: ConversationKind::Public,
            members: members.iter().map(|name| user_id(name)).collect(),
        };
        create_conversation::open(&self.context, &self.workspace, None, plan).await.unwrap();
        for name in members {
            self.wait_for_join(name, channel.as_str()).await;
        }
        channel.to_string()
    }

    /// Waits until a user's log records their membership of a channel. The join arrives as a follow-up after the
    /// response, so without this wait it could run into a store fault that the test injects next.
    pub(crate) async fn wait_for_join(&self, name: &str, channel: &str) {
        let (user, channel) = (user_id(name), ConversationId::parse(channel).unwrap());
        let has_joined = async || {
            let joined = self.store.joined(&self.workspace, &user, None, 1000).await.unwrap().rows;
            joined.iter().any(|(known, row)| *known == channel && !row.left)
        };
        self.until("the join to reach the user log", has_joined).await;
    }

    pub(crate) fn log(&self, channel: &str) -> LogId {
        LogId::new(self.workspace.clone(), ChannelId::parse(channel).unwrap())
    }

    /// Makes a channel's actor panic while it handles a message, as a bug would. It sends an invalid command whose
    /// reply handle panics.
    pub(crate) fn panic(&self, channel: &str) {
        // An invalid key is refused immediately. A reply that depends on the log would wait for the pending append.
        let malformed = Command::by(&user_id("nobody"), post_op("")).keyed("no key");
        self.context.router.submit(&self.log(channel), malformed, Box::new(PanickingReply));
    }

    /// Waits until the channel's actor has handled all earlier messages. It handles them in order, so all immediate
    /// replies have been sent when this returns.
    pub(crate) async fn wait_for_mailbox(&self, channel: &str) {
        self.context.router.read(&self.log(channel), NO_EVENTS, 1).await.unwrap();
    }

    /// Returns the tail of a channel's log in the store.
    pub(crate) async fn tail(&self, channel: &str) -> u64 {
        load::tail(&*self.store, &self.log(channel)).await.unwrap()
    }

    /// Polls until the condition holds, and panics on timeout.
    pub(crate) async fn until(&self, what: &str, mut is: impl AsyncFnMut() -> bool) {
        let polling = async {
            while !is().await {
                self.context.host.sleep(Duration::from_millis(2)).await;
            }
        };
        step(what, polling).await.unwrap();
    }

    /// Drains all sessions. Each gets its own drain time within `window`.
    pub(crate) async fn drain(&self, window: Duration) {
        self.node.gateway.drain(&GoAway { reason: "restarting", window }).await;
    }

    /// Notifies the sessions that the process has resumed from a pause.
    pub(crate) async fn resume_after_pause(&self) {
        self.node.gateway.resume_after_pause().await;
    }

    /// Executes a command as a user and returns its result.
    pub(crate) async fn execute_as(
        &self,
        name: &str,
        channel: &str,
        verb: Operation,
    ) -> Result<CommandResult, Refusal> {
        self.context.execute(self.log(channel), Command::by(&user_id(name), verb)).await
    }
    /// Posts as a user and returns the result, which includes the log position.
    pub(crate) async fn post_as(&self, name: &str, channel: &str, text: &str) -> CommandResult {
        self.execute_as(name, channel, post_op(text)).await.unwrap()
    }

    pub(crate) fn login(&self, name: &str) -> Login {
        Login {
            workspace: self.workspace.clone(),
            user: user_id(name),
            token_hash: String::new(),
            bot_id: String::new(),
            app_id: String::new(),
            scopes: Scopes::Default(&[]),
            batches_presence: false,
            is_guest: false,
        }
    }

    /// Connects a user and waits until the session is subscribed to all their conversations.
    pub(crate) async fn connect(&self, name: &str, cursors: &[(&str, u64)]) -> Client {
        let mut client = self.welcomed(name, cursors).await;
        client.wait_for_joins(self, name).await;
        client
    }
    /// Connects a user and returns as soon as the welcome arrives.
    pub(crate) async fn welcomed(&self, name: &str, cursors: &[(&str, u64)]) -> Client {
        self.welcomed_as(self.login(name), cursors).await
    }
    pub(crate) async fn welcomed_as(&self, login: Login, cursors: &[(&str, u64)]) -> Client {
        let (to_server, from_client) = mpsc::channel(64);
        let (to_client, from_server) = mpsc::channel(8);
        let (reading, may_write) = watch::channel(true);
        let socket = ChannelSocket { incoming: from_client, out: to_client, may_write };
        let permit = self.node.gateway.try_admit().unwrap();
        let host = self.context.host.clone();
        host.spawn_on(permit.shard(), "session", session::run(permit, socket, WireForm::Proto, Some(login)));
        let mut client = Client {
            to_server,
            from_server,
            reading,
            last_id: 0,
            answers: BTreeMap::new(),
            events: BTreeMap::new(),
            following: Vec::new(),
            lagged: 0,
            skips: Vec::new(),
            typed: Vec::new(),
            pings: 0,
            empty_beacons: 0,
            sent_away: None,
        };
        let cursors =
            cursors.iter().map(|(channel, seq)| Cursor { channel: (*channel).into(), seq: *seq }).collect();
        let hello = Ask::Hello(Hello { cursors, ..Hello::default() });
        match client.request(hello).await {
            Say::Welcome(welcome) => {
                client.following = welcome.following;
            }
            other => panic!("expected a welcome, got {other:?}"),
        }
        client
    }
}

/// A reply handle that panics when it is used.
pub(crate) struct PanickingReply;

impl Reply for PanickingReply {
    fn is_abandoned(&self) -> bool {
        false
    }
    fn answer(self: Box<Self>, _result: Result<CommandResult, Refusal>) {
        panic!("deliberate panic that simulates a bug");
    }
}

/// The server's end of an in-process connection.
struct ChannelSocket {
    incoming: mpsc::Receiver<Incoming>,
    out: mpsc::Sender<Bytes>,
    may_write: watch::Receiver<bool>,
}

impl FrameSocket for ChannelSocket {
    async fn next(&mut self) -> Option<Result<Incoming, SocketError>> {
        self.incoming.recv().await.map(Ok)
    }
    async fn send(&mut self, frames: &[Bytes]) -> Result<(), SocketError> {
        let gone = |_| SocketError::Io("the client is gone".into());
        for frame in frames {
            self.may_write.wait_for(|may| *may).await.map_err(|_| SocketError::Io("gone".into()))?;
            self.out.send(frame.clone()).await.map_err(gone)?;
        }
        Ok(())
    }
    async fn close(&mut self, _code: u16, _reason: &str) {
        self.incoming.close();
    }
}

/// The client's end of an in-process connection.
pub(crate) struct Client {
    to_server: mpsc::Sender<Incoming>,
    from_server: mpsc::Receiver<Bytes>,
    reading: watch::Sender<bool>,
    last_id: u64,
    answers: BTreeMap<u64, Say>,
    events: BTreeMap<String, VecDeque<Event>>,
    following: Vec<Cursor>,
    pub(crate) lagged: u32,
    pub(crate) skips: Vec<SkipTo>,
    pub(crate) typed: Vec<Typed>,
    pub(crate) pings: u32,
    pub(crate) empty_beacons: u32,
    /// The reconnect delay in ms, once a go-away frame has arrived.
    pub(crate) sent_away: Option<u32>,
}

impl Client {
    /// Sends a request without waiting for the response. Returns the request id.
    pub(crate) async fn send(&mut self, ask: Ask) -> u64 {
        self.last_id += 1;
        let frame = ClientFrame { id: self.last_id, frame: Some(ask) };
        let bytes = frame::encode_client(&frame, WireForm::Proto);
        self.to_server.send(Incoming::Binary(bytes.into())).await.unwrap();
        self.last_id
    }

    pub(crate) async fn request(&mut self, ask: Ask) -> Say {
        self.send(ask).await;
        self.response().await
    }

    /// Waits for the response to the last request.
    pub(crate) async fn response(&mut self) -> Say {
        self.response_to(self.last_id).await
    }

    /// Waits for the response to the request with the given id.
    pub(crate) async fn response_to(&mut self, number: u64) -> Say {
        loop {
            if let Some(answer) = self.answers.remove(&number) {
                return answer;
            }
            self.receive().await;
        }
    }

    /// Waits for a channel's events up to `seq`, and returns them in order of arrival.
    pub(crate) async fn events(&mut self, channel: &str, seq: u64) -> Vec<Event> {
        loop {
            let events = self.events.entry(channel.to_owned()).or_default();
            if events.back().is_some_and(|event| event.seq >= seq) {
                return events.iter().filter(|event| event.seq > 1).cloned().collect();
            }
            self.receive().await;
        }
    }

    /// Returns the channel's events received so far.
    pub(crate) fn received(&self, channel: &str) -> Vec<Event> {
        self.events.get(channel).into_iter().flatten().cloned().collect()
    }
    /// Returns whether the welcome listed the channel as subscribed.
    pub(crate) fn follows(&self, channel: &str) -> bool {
        self.start_position(channel).is_some()
    }
    /// Returns the position at which the welcome started the subscription.
    pub(crate) fn start_position(&self, channel: &str) -> Option<u64> {
        self.following.iter().find(|followed| followed.channel == channel).map(|followed| followed.seq)
    }

    pub(crate) fn stop_reading(&self) {
        self.reading.send(false).unwrap();
    }
    pub(crate) fn read_again(&self) {
        self.reading.send(true).unwrap();
    }

    /// Waits until the session is subscribed to all of the user's conversations. Joins are follow-ups, so a session
    /// subscribes only once the user log has the join.
    async fn wait_for_joins(&mut self, rig: &Rig, name: &str) {
        let login = (&rig.workspace, user_id(name));
        let joined = rig.store.joined(login.0, &login.1, None, 1000).await.unwrap().rows;
        for (channel, _) in joined.into_iter().filter(|(_, row)| !row.left) {
            let channel = channel.to_string();
            if rig.store.member(&rig.log(&channel), &login.1).await.unwrap().is_none() {
                continue;
            }
            while !self.follows(&channel) && !self.events.contains_key(&channel) {
                self.receive().await;
            }
        }
    }

    #[allow(clippy::disallowed_methods, reason = "the test's timeout uses real time")]
    pub(crate) async fn receive(&mut self) {
        let host = tokio::time::timeout(RESPONSE_TIMEOUT, self.from_server.recv());
        let bytes =
            host.await.expect("no frame arrived for a minute").expect("the server closed the connection");
        if bytes[0] == PING {
            self.pings += 1;
            // The send fails harmlessly if the session has ended.
            let _ = self.to_server.send(Incoming::Pong).await;
        }
        let Some(payload) = payload(&bytes) else { return };
        let server = frame::decode_server(payload, WireForm::Proto).unwrap();
        match server.frame {
            Some(Say::Deliver(deliver)) => {
                self.events.entry(deliver.channel).or_default().extend(deliver.events);
            }
            Some(Say::Beacon(beacon)) if beacon.tails.is_empty() => self.empty_beacons += 1,
            Some(Say::Lagging(_)) => self.lagged += 1,
            Some(Say::SkipTo(skip)) => self.skips.push(skip),
            Some(Say::Typed(typed)) => self.typed.push(typed),
            Some(Say::GoAway(away)) => self.sent_away = Some(away.delay_ms),
            Some(answer) if server.re != 0 => _ = self.answers.insert(server.re, answer),
            _ => {}
        }
    }
}

/// The first byte of a ping frame.
const PING: u8 = 0x89;

/// Returns the payload of an unmasked binary frame (RFC 6455, 5.2), or `None` for a control frame.
fn payload(frame: &[u8]) -> Option<&[u8]> {
    match frame {
        [0x82, 126, _, _, rest @ ..] => Some(rest),
        [0x82, 127, rest @ ..] => rest.get(8..),
        [0x82, _, rest @ ..] => Some(rest),
        _ => None,
    }
}
