//! Simulated users and bots. They run outside the product and talk to it over simulated streams. Each client is one
//! device of one user and performs its planned operations as soon as it can.

pub mod malformed;
pub mod memory;
pub mod native;
mod receiver;
pub mod rtm;
pub mod web;

use crate::harness::endpoints::Endpoints;
use crate::invariants::{request_outcomes, tenant_isolation};
use crate::oracle::Oracle;
use crate::oracle::history::{AckPosition, Command};
use crate::oracle::logs::text_hash;
use crate::plan::{Device, TimedOp};
use crate::world::World;
use crate::world::machine::MachineId;
use crate::world::report::Violation;
use crate::world::stream::SimStream;
use cluster::host::Host;
use std::{
    collections::{BTreeSet, VecDeque},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio_tungstenite::{WebSocketStream, client_async_with_config};
use tungstenite::{client::IntoClientRequest, protocol::WebSocketConfig};

/// A client's end of a WebSocket.
type Socket = WebSocketStream<SimStream>;

/// Port on which nodes serve clients.
pub const PORT: u16 = 80;
/// Name of the counter of welcome frames received by native clients.
pub const WELCOMES: &str = "welcomes";
/// Time that a client waits for a response before it reconnects.
pub const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);
/// Delay before reconnecting.
pub const RECONNECT_DELAY: Duration = Duration::from_millis(500);

/// Size of a client's socket read buffer. The WebSocket library zeroes the buffer on each read, and its default of 128
/// KiB took 40% of a run's time.
const READ_BYTES: usize = 1024;

/// State common to all client types: identity, endpoints and planned operations.
pub struct SimClient {
    /// The simulated world.
    pub world: World,
    /// The client's machine.
    pub me: MachineId,
    /// The clock and RNG of the client's machine.
    pub host: Host,
    /// Addresses of the nodes that serve the client's workspace.
    pub doors: Endpoints,
    /// The client's index in the plan.
    pub number: usize,
    /// The protocol that the client uses.
    pub device: Device,
    /// Index of the client's workspace.
    pub tenant: usize,
    /// ID of the client's workspace.
    pub workspace: String,
    /// ID of the client's user.
    pub user: String,
    /// The client's token, which may be replaced during the run.
    pub token: Arc<Mutex<String>>,
    /// The workspace's conversations, by their index in the plan.
    pub channels: Vec<String>,
    /// Conversations in which the user's membership may change, or which the user never joined.
    pub moves: BTreeSet<String>,
    /// The workspace's users, by their index in the plan.
    pub users: Vec<String>,
    /// The remaining planned operations.
    pub ops: Arc<Mutex<VecDeque<TimedOp>>>,
    /// How long a replaced owner may keep serving reads from memory. Zero if no other node can use its store.
    pub stale_max: Duration,
    /// Number of responses that the client is waiting for.
    pub busy: Arc<AtomicUsize>,
    /// The oracle that records the client's history.
    pub oracle: Oracle,
    /// A token known to be revoked, and the simulation time of the revocation.
    pub revoked: Arc<Mutex<Option<(String, Duration)>>>,
    /// Simulation time, in nanoseconds, until which the client does not read from its socket.
    pub deaf_until: Arc<AtomicU64>,
    /// Whether the client skips the retry of a command that was refused as not applied.
    pub gives_up: bool,
}

/// The client's reaction to a refused command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RetryDecision {
    /// Retry after this delay.
    Again(Duration),
    /// Do not retry.
    Over,
}

/// Returns a UUIDv7 (RFC 9562, section 5.7) based on a client's own clock.
pub(crate) fn new_key(host: &Host) -> String {
    let ms = host.now_us() / 1000;
    let random = [(); 2].map(|()| host.entropy().next_u64());
    let a = ms >> 16;
    let b = ms & 0xffff;
    let c = random[0] & 0xfff;
    let d = 0x8000 | (random[0] >> 50);
    let e = random[1] & 0xffff_ffff_ffff;
    format!("{a:08x}-{b:04x}-7{c:03x}-{d:04x}-{e:012x}")
}

impl SimClient {
    /// Removes and returns the next operation, if it is due.
    pub fn next_op(&self) -> Option<TimedOp> {
        let mut ops = self.ops.lock().expect("no task panics while it holds this lock");
        let due = ops.front().is_some_and(|op| Duration::from_millis(op.at_ms) <= self.world.now());
        due.then(|| ops.pop_front()).flatten()
    }
    /// Returns the time until the next operation is due, or `None` if none is left.
    pub fn until_next(&self) -> Option<Duration> {
        let ops = self.ops.lock().expect("no task panics while it holds this lock");
        let at = Duration::from_millis(ops.front()?.at_ms);
        Some(at.saturating_sub(self.world.now()))
    }
    /// Returns the current token.
    pub fn token(&self) -> String {
        self.token.lock().expect("no task panics while it holds this lock").clone()
    }
    /// Returns the time since which this token is known to be revoked.
    pub fn revoked_since(&self, token: &str) -> Option<Duration> {
        let revoked = self.revoked.lock().expect("no task panics while it holds this lock");
        revoked.as_ref().filter(|(revoked, _)| revoked == token).map(|(_, since)| *since)
    }
    /// Opens a connection to one of the workspace's nodes.
    pub async fn connect(&self) -> Option<SimStream> {
        let server = self.doors.pick(self.host.entropy());
        self.world.count("connections", 1);
        let connecting = self.world.connect(self.me, server, PORT);
        self.host.timeout(RESPONSE_TIMEOUT, connecting).await.ok()?.ok()
    }
    /// Upgrades a connection to a WebSocket.
    async fn upgrade(&self, request: impl IntoClientRequest + Unpin, stream: SimStream) -> Option<Socket> {
        let config = WebSocketConfig::default().read_buffer_size(READ_BYTES);
        let upgrading = client_async_with_config(request, stream, Some(config));
        let (socket, _) = self.host.timeout(RESPONSE_TIMEOUT, upgrading).await.ok()?.ok()?;
        Some(socket)
    }
    /// Returns how much longer the client will not read from its socket.
    pub fn reads_paused_for(&self) -> Option<Duration> {
        let until = Duration::from_nanos(self.deaf_until.load(Relaxed));
        let left = until.saturating_sub(self.world.now());
        (!left.is_zero()).then_some(left)
    }
    /// Returns the oracle's name for a channel.
    pub fn name_of(&self, channel: &str) -> String {
        format!("{}/{channel}", self.workspace)
    }
    /// Returns the ID of the channel with this index in the plan.
    pub fn channel(&self, number: usize) -> Option<String> {
        self.channels.get(number).cloned()
    }
    /// Returns a new idempotency key.
    pub fn key(&self) -> String {
        new_key(&self.host)
    }
    /// Generates message text: the workspace's tag, random words and an optional mention.
    pub fn text(&self, words: usize, mention: Option<usize>) -> String {
        let mut text = tenant_isolation::tag(self.tenant);
        for _ in 0..words.max(1) {
            text += &format!(" {:x}", self.host.entropy().below(1 << 24));
        }
        if let Some(user) = mention.and_then(|person| self.users.get(person)) {
            text += &format!(" <@{user}>");
        }
        text
    }
    /// Reports the violation, if any, to the simulation.
    pub fn report(&self, verdict: Result<(), Violation>) {
        self.world.record(verdict);
    }
    /// Checks received bytes for data from another workspace.
    pub fn check_received(&self, bytes: &[u8]) {
        self.report(tenant_isolation::check_bytes(self.number, self.tenant, bytes));
    }
    /// Records that the user is typing in a channel.
    fn record_typing(&self, channel: &str) {
        self.oracle.typed(&self.name_of(channel), &self.user);
    }
    /// Checks a received typing indicator.
    fn check_typing(&self, channel: &str, user: &str) {
        self.report(tenant_isolation::typing(
            &self.oracle.history(),
            self.number,
            &self.name_of(channel),
            user,
        ));
    }
    /// Records the first attempt of a command.
    pub fn record_sent(
        &self,
        key: &str,
        kind: &'static str,
        channel: &str,
        text: Option<&str>,
        deletes: Option<u64>,
    ) {
        let command = Command {
            channel: self.name_of(channel),
            sender: self.user.clone(),
            kind,
            text: text.map(text_hash),
            deletes,
            sent: self.world.now(),
            acked: None,
            given_up: None,
        };
        self.world.narrate(|| format!("{} sends a {kind} to {channel}", self.label()));
        self.world.draw_wait(key, || (self.label(), format!("{kind} to {channel}")));
        self.oracle.sent(key, command);
    }
    /// Records the acknowledgement of a command.
    pub fn acked(&self, key: &str, us: u64, seq: Option<u64>) {
        self.world.count("messages", 1);
        self.world.end_wait(key, None);
        self.world.note(Some(self.me), "acked", [seq.unwrap_or(0), us], key);
        self.world.narrate(|| match seq {
            Some(seq) => format!("{} receives an ack at seq {seq}", self.label()),
            None => format!("{} receives an ack", self.label()),
        });
        self.report(self.oracle.acked(key, AckPosition { us, seq }, self.world.now()));
    }
    /// Records a refusal and decides whether to retry. `first` is true if no earlier attempt can still be in flight.
    pub fn refused(
        &self,
        key: &str,
        refusal: &ClientRefusal<'_>,
        first: bool,
        about: (&'static str, &str, bool),
    ) -> RetryDecision {
        self.world.count("client.refused", 1);
        self.world.count_refusal(refusal.code);
        self.world.note(Some(self.me), "refused", [0, 0], refusal.code);
        let (kind, channel, plain) = about;
        let transient = refusal.again.is_some() || refusal.unknown;
        if transient && !(self.gives_up && !refusal.unknown && refusal.code == "service_unavailable") {
            let delay = refusal.again.unwrap_or_default().max(Duration::from_millis(100));
            return RetryDecision::Again(delay);
        }
        if !transient {
            let moves = self.moves.contains(channel);
            self.report(request_outcomes::refused(self.number, kind, refusal.code, moves, plain));
        }
        self.world.narrate(|| format!("{} is refused with {} and gives up", self.label(), refusal.code));
        self.world.end_wait(key, Some(refusal.code));
        self.oracle.given_up(key, refusal.code, !first || refusal.unknown);
        RetryDecision::Over
    }
    /// Returns the client's name in the event trace.
    pub fn label(&self) -> String {
        let device = match self.device {
            Device::Proto | Device::Json => "app",
            Device::Rtm => "RTM bot",
            Device::Web => "script",
        };
        format!("{} of {} ({device} {})", self.user, self.workspace, self.number)
    }
}

/// A refusal as the client receives it.
#[derive(Debug, Clone, Copy)]
pub struct ClientRefusal<'a> {
    /// The error code.
    pub code: &'a str,
    /// Whether the command may have been applied anyway.
    pub unknown: bool,
    /// The delay after which to retry.
    pub again: Option<Duration>,
}
