//! A node on a store of limited capacity, and open-loop load on it.

use crate::harness::deployment::node_id;
use crate::harness::operations;
use crate::harness::tenant::Tenant;
use crate::invariants::Invariant;
use crate::plan;
use crate::world::World;
use crate::world::hooked_store::{HookedStore, StoreHook};
use crate::world::machine::Hardware;
use crate::world::report::Checked;
use actors::node::Node;
use actors_channel::config::Config;
use actors_model::command::{Command, CommandResult, Operation, Reply};
use actors_store::memory::MemoryStore;
use actors_store::{Append, Appended, Store, StoreError};
use cluster::host::Host;
use cluster::node::{BootId, CellId, Node as Me};
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::Posted;
use proto::v1::event::Body;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

pub(super) const INVARIANT: Invariant = Invariant::of_scenario("fairness");
/// The events that the store writes per second.
pub(super) const CAPACITY: u64 = 500;
/// The time from writing an append to its acknowledgement, during which the store writes others.
const SYNC_TIME: Duration = Duration::from_millis(4);
/// The commit window, scaled to [`CAPACITY`]: about 32 events.
const COMMIT_WINDOW_BYTES: u64 = 64 * 1024;
/// A pause after which no workspace counts as waiting and all buckets are full.
pub(super) const PAUSE: Duration = Duration::from_secs(5);

/// Makes the store write appends one after another, in arrival order.
#[derive(Clone)]
struct LimitedCapacity {
    host: Host,
    busy_until: Arc<Mutex<Duration>>,
}

impl StoreHook for LimitedCapacity {
    fn append(
        &self,
        append: &Append,
        _: &Arc<dyn Store>,
    ) -> BoxFuture<'static, Option<Result<Appended, StoreError>>> {
        let now = self.host.monotonic();
        let mut busy_until = self.busy_until.lock();
        *busy_until =
            now.max(*busy_until) + Duration::from_secs(append.events.len() as u64) / CAPACITY as u32;
        self.host.sleep(*busy_until - now + SYNC_TIME).map(|()| None).boxed()
    }
}

/// One command of a load.
pub(super) struct Sent {
    at: Duration,
    channel: usize,
    /// The time of the answer, and the seq or the refusal.
    answer: Option<(Duration, Result<u64, Refusal>)>,
}

/// The commands of one load, in the order in which they were sent.
#[derive(Clone, Default)]
pub(super) struct Load(Arc<Mutex<Vec<Sent>>>);

impl Load {
    /// Returns the number of commands that were acknowledged within a period.
    pub(super) fn acked_in(&self, period: &Range<Duration>) -> u64 {
        let is_acked = |sent: &&Sent| matches!(&sent.answer, Some((at, Ok(_))) if period.contains(at));
        self.0.lock().iter().filter(is_acked).count() as u64
    }

    /// Returns the number of refused commands.
    pub(super) fn refused(&self) -> u64 {
        self.0.lock().iter().filter(|sent| matches!(sent.answer, Some((_, Err(_))))).count() as u64
    }

    /// Returns the number of commands that were waiting for their answer at a time.
    pub(super) fn waiting_at(&self, time: Duration) -> u64 {
        let waits = |sent: &&Sent| sent.at <= time && sent.answer.as_ref().is_none_or(|(at, _)| *at > time);
        self.0.lock().iter().filter(waits).count() as u64
    }

    /// Returns a percentile of the acknowledged commands' latency.
    pub(super) fn latency(&self, percent: usize) -> Duration {
        let of =
            |sent: &Sent| sent.answer.as_ref().filter(|(_, seq)| seq.is_ok()).map(|(at, _)| *at - sent.at);
        let mut all: Vec<Duration> = self.0.lock().iter().filter_map(of).collect();
        all.sort_unstable();
        all.get(all.len().saturating_sub(1) * percent / 100).copied().unwrap_or(Duration::MAX)
    }

    /// Checks that every command has an answer, that each refusal has a retry time, and that each channel's seqs are
    /// consecutive in sending order. A refused command that was applied would leave a gap.
    pub(super) fn check_answers(&self) -> Checked {
        let mut last = std::collections::BTreeMap::new();
        self.0.lock().iter().try_for_each(|Sent { at, channel, answer }| {
            let is_correct = match answer {
                Some((_, Ok(seq))) => last.insert(*channel, *seq).is_none_or(|before| before + 1 == *seq),
                Some((_, Err(refusal))) => matches!(refusal, Refusal::Busy { retry_after_ms: 1.. }),
                None => false,
            };
            INVARIANT.check(is_correct, || {
                format!("the command sent at {at:?} to channel {channel} got {answer:?}")
            })
        })
    }
}

struct RecordedReply {
    world: World,
    load: Load,
    number: usize,
}

impl Reply for RecordedReply {
    fn answer(self: Box<Self>, result: Result<CommandResult, Refusal>) {
        let answer = (self.world.now(), result.map(|done| done.seq));
        self.load.0.lock()[self.number].answer = Some(answer);
    }
    fn is_abandoned(&self) -> bool {
        false
    }
}

pub(super) fn post(_: Micros) -> Operation {
    operations::post("tea?")
}

pub(super) fn import(at_us: Micros) -> Operation {
    let content = Some(operations::content("tea?"));
    let what = Box::new(Body::Posted(Posted { content, ..Posted::default() }));
    Operation::Import { at_us, after_us: 0, what }
}

pub(super) struct SharedNode {
    pub(super) world: World,
    pub(super) node: Node,
}

impl SharedNode {
    pub(super) async fn start(world: &World, config: Config) -> Self {
        let host = world.boot(world.machine("node", Hardware::default()));
        let capacity = LimitedCapacity { host: host.clone(), busy_until: Arc::default() };
        let store = Arc::new(HookedStore::new(MemoryStore::new(), capacity));
        let me = Me { id: node_id(0), boot: BootId(1), cell: CellId::parse("shared").expect("a valid name") };
        let config = Config { commit_window_bytes: COMMIT_WINDOW_BYTES, ..config };
        let node = Node::start(host, store.clone(), store, config, me).await;
        Self { world: world.clone(), node: node.expect("no fault is active") }
    }

    /// Creates a workspace with two users, who are members of all its channels.
    pub(super) async fn tenant(&self, number: usize, channels: usize) -> Tenant {
        let channel = plan::Channel { members: vec![0, 1], private: false, silent_members: 0, aged: 0 };
        let plan = plan::Workspace { site: 0, people: 2, channels: vec![channel; channels] };
        Box::pin(Tenant::create(&self.node.context, number, &plan)).await.expect("no fault is active")
    }

    /// Starts to send commands to random channels at random times, whether or not the node keeps up.
    pub(super) fn offer(
        &self,
        tenant: &Tenant,
        verb: fn(Micros) -> Operation,
        per_s: u64,
        span: Duration,
    ) -> Load {
        let world = self.world.clone();
        let router = self.node.context.router.clone();
        let load = Load::default();
        let logs: Vec<_> = tenant.channels.iter().map(|channel| tenant.log(channel)).collect();
        let user = tenant.people[0].0.clone();
        let until = world.now() + span;
        let sent = load.clone();
        let rng = world.entropy(&format!("load/{}/{}", tenant.number, until.as_millis()));
        self.node.context.host.spawn("load", async move {
            while world.now() < until {
                let channel = rng.below(logs.len() as u64) as usize;
                let number = sent.0.lock().len();
                sent.0.lock().push(Sent { at: world.now(), channel, answer: None });
                let reply = RecordedReply { world: world.clone(), load: sent.clone(), number };
                let command = Command::by(&user, verb(router.host().now_us()));
                router.submit(&logs[channel], router.keyed(command), Box::new(reply));
                world.sleep(Duration::from_micros(1 + rng.below(2_000_000 / per_s))).await;
            }
        });
        load
    }
}
