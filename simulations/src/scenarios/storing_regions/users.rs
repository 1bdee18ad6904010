//! The workload. Each user stays with a region until it refuses, and then repeats the command in the other one.

use super::fixture::{Fixture, NAMES, POLL_INTERVAL};
use crate::fold::losses::Failover;
use crate::harness::operations::{channel_id, workspace};
use crate::harness::tenant::Tenant;
use crate::invariants::{availability, liveness};
use crate::plan;
use crate::scenarios::failover::engine_load::next_operation;
use crate::world::report::Checked;
use actors_conversations::create_conversation::{self, NewConversation};
use actors_model::command::{Command, Operation};
use actors_store::LogId;
use proto::id::UserId;
use proto::refusal::Refusal;
use proto::v1::ConversationKind;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

pub(super) const USERS: usize = 3;
const CHANNELS: usize = 2;
/// Maximum delay between a user's commands.
const COMMAND_GAP_MS_MAX: u64 = 1000;
/// One in this many commands starts in the other region.
const SWITCH_ONE_IN: u64 = 6;
/// One in this many commands goes to a new conversation, up to a number of logs.
const CREATE_ONE_IN: u64 = 25;
const LOGS_MAX: usize = 16;

/// An acknowledged command.
#[derive(Debug)]
pub(super) struct Ack {
    pub(super) log: LogId,
    pub(super) key: String,
    pub(super) seq: u64,
    pub(super) us: u64,
    pub(super) region: usize,
    pub(super) at: Duration,
}

/// The acknowledgements that an `async` failover may orphan, by the bound that it reported.
#[derive(Debug)]
pub(super) struct LossWindow {
    pub(super) region: usize,
    pub(super) during: Range<Duration>,
}

#[derive(Default)]
pub(super) struct History {
    pub(super) acks: Vec<Ack>,
    /// Every log that a command may have reached.
    pub(super) logs: BTreeSet<LogId>,
    pub(super) loss_windows: Vec<LossWindow>,
    pub(super) failovers: Vec<Failover>,
    pub(super) report: Vec<actors_regions::recovery::Entry>,
    pub(super) is_over: bool,
    pub(super) users_done: usize,
}

/// Creates the workspace in the first region, and starts its users. Returns its channels.
pub(super) async fn start(fixture: &Arc<Fixture>) -> Checked<Vec<LogId>> {
    let deadline = fixture.deadline();
    while !fixture.has_started() {
        deadline.retry(liveness::timed_out("the nodes do not start")).await?;
    }
    let context = fixture.any_node(0).expect("all nodes run").node.context;
    let channel = plan::Channel { members: (0..USERS).collect(), private: false, silent_members: 0, aged: 2 };
    let plan = plan::Workspace { site: 0, people: USERS, channels: vec![channel; CHANNELS] };
    let tenant = Box::pin(Tenant::create(&context, 1, &plan)).await;
    let tenant = tenant.map_err(|refusal| availability::failed("cannot create the workspace", refusal))?;
    let channels: Vec<LogId> = tenant.channels.iter().map(|channel| tenant.log(channel)).collect();
    fixture.history.lock().logs.extend(tenant.own_logs().chain(channels.clone()));
    for (person, (id, _)) in tenant.people.into_iter().enumerate() {
        let user = User { fixture: fixture.clone(), id, region: 0, commands: 0 };
        fixture.clients.spawn("writes", user.run(channels[person % CHANNELS].clone()));
    }
    Ok(channels)
}

struct User {
    fixture: Arc<Fixture>,
    id: UserId,
    region: usize,
    commands: u64,
}

impl User {
    async fn run(mut self, log: LogId) {
        let fixture = self.fixture.clone();
        let rng = self.fixture.world.entropy(self.id.as_str());
        let mut messages: Vec<(u64, String)> = Vec::new();
        while !fixture.history.lock().is_over {
            fixture.world.sleep(Duration::from_millis(rng.below(COMMAND_GAP_MS_MAX))).await;
            let text = format!("text-{}-{}.", self.id, self.commands);
            if rng.chance(1, CREATE_ONE_IN) {
                if let Some(new) = Box::pin(self.create_conversation()).await {
                    Box::pin(self.send(&new, next_operation(None, &text, 0, &rng))).await;
                }
                continue;
            }
            self.region ^= usize::from(rng.chance(1, SWITCH_ONE_IN));
            let operation = next_operation(messages.last(), &text, self.commands, &rng);
            match (Box::pin(self.send(&log, operation.clone())).await, operation) {
                (Some(us), Operation::Post { thread_us: 0, .. }) => messages.push((us, text)),
                (None, _) | (_, Operation::Delete { .. }) => drop(messages.pop()),
                _ => {}
            }
        }
        fixture.history.lock().users_done += 1;
    }

    async fn create_conversation(&self) -> Option<LogId> {
        let number = Some(self.fixture.history.lock().logs.len()).filter(|logs| *logs < LOGS_MAX)?;
        let channel = channel_id(number);
        let log = LogId::of_conversation(&workspace(), &channel);
        let user = self.id.clone();
        self.fixture.history.lock().logs.insert(log.clone());
        let name = format!("new{number}");
        let members = vec![user.clone()];
        let plan = NewConversation { channel, name, kind: ConversationKind::Public, members };
        let opening = self.fixture.call(self.region, |node| {
            Box::pin(async move {
                node.context.store.workspace(&workspace()).await.ok()??;
                Box::pin(create_conversation::open(&node.context, &workspace(), Some(&user), plan)).await.ok()
            })
        });
        opening.await.flatten().map(|_| log)
    }

    /// Repeats a command until it is acknowledged, and returns its time. A failover may have removed its target.
    async fn send(&mut self, log: &LogId, operation: Operation) -> Option<u64> {
        self.commands += 1;
        let fixture = self.fixture.clone();
        let key = format!("key-{}-{}", self.id, self.commands);
        let mut command = Command::by(&self.id, operation).keyed(key.clone());
        loop {
            let region = self.region;
            let target = log.clone();
            let attempt = command.clone();
            let result = fixture
                .call(region, |node| Box::pin(async move { node.context.execute(target, attempt).await }));
            let result = result.await.unwrap_or(Err(Refusal::Unknown)).map(|done| (done.seq, done.us));
            fixture.world.narrate(|| format!("{key} to {} in {}: {result:?}", log.channel, NAMES[region]));
            if let Ok((seq, us)) = result {
                let ack = Ack { log: log.clone(), key, seq, us, region, at: fixture.world.now() };
                fixture.history.lock().acks.push(ack);
                fixture.world.count("messages", 1);
                return Some(us);
            }
            self.region = 1 - region;
            let Err(
                Refusal::Unknown | Refusal::Busy { .. } | Refusal::Unavailable(_) | Refusal::OutOfReach(_),
            ) = result
            else {
                return None;
            };
            command.attempt += 1;
            fixture.world.sleep(POLL_INTERVAL).await;
        }
    }
}
