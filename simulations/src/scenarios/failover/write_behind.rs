//! The write-behind scenario. Each user posts at one gateway, and never resends a post that was accepted. Meanwhile the
//! store crashes and pauses, and nodes crash or lose power with posts in their journals.
//!
//! The scenario checks that every accepted or acknowledged post is in its log once, that one user's posts are in the
//! order sent, and that all journals end up empty.

use super::fixture::{FailoverCluster, user, workspace};
use super::layout::Layout;
use super::{CAUGHT_UP_WITHIN, CLIENT_TIMEOUT, POLL_INTERVAL, USERS, text_of};
use crate::harness::{connection, operations};
use crate::invariants::Invariant;
use crate::scenarios::Settings;
use crate::world::World;
use crate::world::disk::{POWER_LOSS_MODES, SimDisk};
use crate::world::machine::{Crash, MachineIncarnation};
use crate::world::report::Checked;
use actors::node::Node;
use actors_model::login::Login;
use actors_session::session::Incoming;
use actors_store::LogId;
use cells_store_redb::RedbJournal;
use cluster::host::Entropy;
use parking_lot::Mutex;
use proto::frame::{self, WireForm};
use proto::v1::{Hello, Post, UserRow, client_frame::Frame as Ask, server_frame::Frame as Say};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

const INVARIANT: Invariant = Invariant::of_scenario("write-behind");
/// Default duration, in virtual hours.
const HOURS: f64 = 0.03;
/// Maximum number of posts that a user sends without waiting for a reply.
const BURST_MAX: u64 = 5;
/// Maximum delay between a user's bursts.
const BURST_GAP_MS_MAX: u64 = 1500;
/// Maximum duration of a store outage, and of the calm after it.
const OUTAGE_MS_MAX: u64 = 8000;

#[derive(Default)]
struct History {
    /// The texts that were accepted or acknowledged.
    promised: BTreeSet<String>,
    /// The texts that were refused at first. Later posts may overtake these.
    refused: BTreeSet<String>,
    is_over: bool,
}

/// Runs the scenario for the configured time.
pub async fn run(world: World, settings: Settings) -> Checked {
    let fixture = FailoverCluster::new(&world, Layout::of_seed(&world));
    let history = Arc::new(Mutex::new(History::default()));
    let clients = &fixture.clients;
    fixture.boot_at_once(0..fixture.node_count());
    for number in 0..fixture.node_count() {
        let journaled = fixture.clone();
        fixture.keep_up(number);
        clients.spawn("journals", async move { keep_journal_open(&journaled, number).await });
    }
    let logs = fixture.populate(USERS).await;
    let node = fixture.expect_node(0);
    let on = json!({ "workspace": workspace().as_str(), "on": true });
    Box::pin(node.operate("write_behind.set", &on)).await.expect("no fault is active");
    for person in 0..USERS {
        let rng = world.entropy(&format!("writer/{person}"));
        let fixture = fixture.clone();
        let history = history.clone();
        let unanswered = BTreeMap::new();
        clients.spawn("writes", Writer { fixture, history, person, rng, unanswered, sent: 0 }.run());
    }
    inject_faults(&fixture, settings.span_or(HOURS)).await;
    history.lock().is_over = true;
    world.sleep(CAUGHT_UP_WITHIN).await;
    check(&fixture, &history, &logs).await
}

/// Gives every incarnation of a node a journal, on a disk that survives its crashes.
async fn keep_journal_open(fixture: &FailoverCluster, number: usize) {
    let world = &fixture.world;
    let disk = Arc::new(Mutex::new(SimDisk::new()));
    let rng = world.entropy(&format!("journal/{number}"));
    loop {
        if let Some((incarnation, node)) = fixture.node(number)
            && node.gateway.write_behind().is_none()
        {
            let journal = RedbJournal::on_backend(node.context.host.clone(), disk.lock().clone());
            let disk = disk.clone();
            let rng = rng.clone();
            world.on_crash(fixture.machine(number), move |crash| {
                let mut disk = disk.lock();
                let tear = POWER_LOSS_MODES[rng.below(POWER_LOSS_MODES.len() as u64) as usize];
                *disk = match crash {
                    Crash::Process => disk.after_process_kill(),
                    Crash::Power => disk.cut(tear, &rng),
                };
            });
            if let Some(Err(error)) =
                world.while_alive(incarnation, node.gateway.open_journal(Arc::new(journal))).await
            {
                return world.violate(INVARIANT.violation(format!("cannot open a journal: {error}")));
            }
        }
        world.sleep(POLL_INTERVAL).await;
    }
}

/// Alternates store outages with calm. A node may crash during an outage, or while it empties its journal.
async fn inject_faults(fixture: &FailoverCluster, span: Duration) {
    let world = &fixture.world;
    let rng = fixture.world.entropy("faults");
    let random_span = |ms_max| Duration::from_millis(rng.below(ms_max));
    let until = world.now() + span;
    while world.now() < until {
        world.sleep(random_span(OUTAGE_MS_MAX)).await;
        let outage = random_span(OUTAGE_MS_MAX);
        let store = async {
            if rng.chance(1, 2) {
                return fixture.restart_store(outage).await;
            }
            world.pause(fixture.store_machine, outage);
            world.sleep(outage).await;
        };
        let node = async {
            world.sleep(random_span(outage.as_millis() as u64 + 1500)).await;
            let number = rng.below(fixture.node_count() as u64) as usize;
            if fixture.all_run() && rng.chance(2, 3) {
                world.crash(
                    fixture.machine(number),
                    if rng.chance(1, 2) { Crash::Process } else { Crash::Power },
                );
                world.count("write_behind.crashes", 1);
            }
        };
        futures::join!(store, node);
    }
}

struct Writer {
    fixture: Arc<FailoverCluster>,
    history: Arc<Mutex<History>>,
    person: usize,
    rng: Entropy,
    /// The posts that are neither accepted nor acknowledged, by request id.
    unanswered: BTreeMap<u64, Post>,
    sent: u64,
}

impl Writer {
    async fn run(mut self) {
        // The last nodes are gateways only, and the others also own slots.
        let number = self.fixture.node_count() - 1 - self.person;
        while !self.history.lock().is_over {
            if let Some((incarnation, node)) = self.fixture.node(number) {
                self.run_session(incarnation, &node).await;
            }
            self.fixture.world.sleep(POLL_INTERVAL).await;
        }
    }

    /// Posts until the session or the scenario ends.
    async fn run_session(&mut self, incarnation: MachineIncarnation, node: &Node) -> Option<()> {
        node.gateway.write_behind()?;
        let permit = node.gateway.try_admit().ok()?;
        let login = Login::of_bot(&workspace(), &user(self.person), &UserRow::default());
        let (to_server, mut from_server) = connection::open(node, permit, Some(login));
        let send = |id, ask| to_server.try_send(connection::encode(id, ask)).ok();
        send(0, Ask::Hello(Hello::default()))?;
        while !self.history.lock().is_over {
            if self.unanswered.is_empty() {
                self.compose_burst(node.context.host.now_us());
            }
            self.unanswered.iter().try_for_each(|(id, post)| send(*id, Ask::Post(post.clone())))?;
            let mut waiting: BTreeSet<u64> = self.unanswered.keys().copied().collect();
            while !waiting.is_empty() {
                let bytes =
                    self.fixture.with_timeout(incarnation, CLIENT_TIMEOUT, from_server.recv()).await??;
                if connection::is_ping(&bytes) {
                    to_server.try_send(Incoming::Pong).ok()?;
                } else if let Some(payload) = frame::binary_payload(&bytes) {
                    let server = frame::decode_server(&payload, WireForm::Proto).expect("a valid frame");
                    if waiting.remove(&server.re) {
                        self.record(server.re, &server.frame?);
                    }
                }
            }
            self.fixture.world.sleep(Duration::from_millis(self.rng.below(BURST_GAP_MS_MAX))).await;
        }
        None
    }

    fn compose_burst(&mut self, now_us: u64) {
        let logs = self.fixture.logs();
        for _ in 0..=self.rng.below(BURST_MAX) {
            self.sent += 1;
            let post = Post {
                channel: logs[self.rng.below(2) as usize].channel.to_string(),
                key: proto::key::mint(now_us, u128::from(self.rng.next_u64()) << 64),
                content: Some(operations::content(format!("{}-{:08}", self.person, self.sent))),
                ..Post::default()
            };
            self.unanswered.insert(self.sent, post);
        }
    }

    fn record(&mut self, id: u64, reply: &Say) {
        let text = self.unanswered[&id].content.clone().unwrap_or_default().text;
        let mut history = self.history.lock();
        let world = &self.fixture.world;
        if let Say::Refused(refused) = reply {
            world.count_refusal(&refused.code);
            history.refused.insert(text);
            return;
        }
        world.count(if matches!(reply, Say::Accepted(_)) { "write_behind.accepted" } else { "messages" }, 1);
        history.promised.insert(text);
        self.unanswered.remove(&id);
    }
}

async fn check(fixture: &FailoverCluster, history: &Mutex<History>, logs: &[LogId]) -> Checked {
    let mut stored = BTreeSet::new();
    for log in logs {
        let mut last_by_sender = BTreeMap::new();
        for event in fixture.read_log(log).await.iter().filter(|event| !text_of(event).is_empty()) {
            let text = text_of(event);
            INVARIANT.check(stored.insert(text.clone()), || format!("{text} was appended twice"))?;
            if !history.lock().refused.contains(&text) {
                let last = last_by_sender.insert(event.sender.clone(), text.clone()).unwrap_or_default();
                INVARIANT.check(last < text, || format!("{last} was appended before {text}"))?;
            }
        }
    }
    let lost = history.lock().promised.difference(&stored).next().cloned();
    INVARIANT.check(lost.is_none(), || format!("{lost:?} was accepted or acknowledged, but is in no log"))?;
    let is_empty = |node: &Node| node.gateway.write_behind().is_some_and(|queues| queues.is_empty());
    let empty = fixture.running().filter(|(_, node)| is_empty(node)).count();
    INVARIANT.check(empty == fixture.node_count(), || format!("only {empty} nodes have an empty journal"))
}
