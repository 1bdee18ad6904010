//! A simulated publish/subscribe server, with faults for each node's connection.

use crate::world::World;
use actors_channel::bus::{BusConnection, BusServer, Inbox, Request, USED_US_MAX};
use cluster::host::Host;
use cluster::jobs::JobError;
use futures::future::{BoxFuture, pending};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

const DELAY: Duration = Duration::from_micros(300);
const LAG: Duration = Duration::from_secs(3);
/// The maximum number of messages on their way to one node.
const IN_FLIGHT_MAX: usize = 4096;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    /// Connections and requests fail.
    Down,
    /// Requests get no response.
    Frozen,
    /// Requests succeed, but no message arrives.
    Loss,
    /// Requests succeed, but messages arrive late.
    Lag,
    /// Messages arrive changed.
    Corruption,
}

struct Subscriber {
    topics: BTreeSet<u64>,
    /// Each message with its arrival time and topic.
    messages: mpsc::Sender<(Duration, u64, Vec<u8>)>,
}

/// The server's state. Nodes are named by their numbers.
#[derive(Default)]
pub(super) struct Server {
    pub(super) faults: BTreeMap<usize, Fault>,
    subscribers: BTreeMap<usize, Subscriber>,
    /// The time at which each counter reaches 0.
    counters: BTreeMap<u128, i64>,
}

impl Server {
    pub(super) fn subscriptions(&self, node: usize) -> usize {
        self.subscribers.get(&node).map_or(0, |subscriber| subscriber.topics.len())
    }

    fn publish(&self, topic: u64, message: &[u8], now: Duration) {
        for (node, subscriber) in self.subscribers.iter().filter(|(_, known)| known.topics.contains(&topic)) {
            let mut delay = DELAY;
            let mut copy = message.to_vec();
            match self.faults.get(node) {
                Some(Fault::Down | Fault::Frozen | Fault::Loss) => continue,
                Some(Fault::Lag) => delay = LAG,
                Some(Fault::Corruption) => copy[message.len() / 2] ^= 1,
                None => {}
            }
            drop(subscriber.messages.try_send((now + delay, topic, copy)));
        }
    }

    fn execute(&mut self, node: usize, request: &Request, now: Duration) -> i64 {
        let topics = &mut self.subscribers.get_mut(&node).expect("the node has connected").topics;
        match request {
            Request::Subscribe(topic) => _ = topics.insert(*topic),
            Request::Unsubscribe(topic) => _ = topics.remove(topic),
            Request::Publish(topic, message) => self.publish(*topic, message, now),
            Request::Count(key, us) => {
                let now_us = now.as_micros() as i64;
                let zero_at = self.counters.entry(*key).or_default();
                *zero_at = (now_us.max(*zero_at) + us).clamp(now_us, now_us + USED_US_MAX);
                return *zero_at - now_us;
            }
            _ => {}
        }
        0
    }
}

/// One node's access to the server. A new connection replaces the node's previous one.
#[derive(Clone)]
pub(super) struct SimBus {
    pub(super) world: World,
    pub(super) host: Host,
    pub(super) node: usize,
    pub(super) server: Arc<Mutex<Server>>,
}

impl SimBus {
    /// Fails or hangs as the node's fault demands.
    async fn reach(&self) -> Result<(), JobError> {
        self.host.sleep(DELAY).await;
        let fault = self.server.lock().faults.get(&self.node).copied();
        match fault {
            Some(Fault::Down) => Err("connection refused".into()),
            Some(Fault::Frozen) => pending().await,
            _ => Ok(()),
        }
    }

    async fn open(&self, inbox: Inbox) -> Result<Box<dyn BusConnection>, JobError> {
        self.reach().await?;
        let (messages, mut arriving) = mpsc::channel(IN_FLIGHT_MAX);
        self.server.lock().subscribers.insert(self.node, Subscriber { topics: BTreeSet::new(), messages });
        let world = self.world.clone();
        let host = self.host.clone();
        self.host.spawn("bus messages", async move {
            while let Some((at, topic, message)) = arriving.recv().await {
                host.sleep(at.saturating_sub(world.now())).await;
                inbox(topic, &message);
            }
        });
        Ok(Box::new(self.clone()))
    }

    async fn send(&self, requests: &[Request]) -> Result<Vec<i64>, JobError> {
        self.reach().await?;
        let mut server = self.server.lock();
        Ok(requests.iter().map(|request| server.execute(self.node, request, self.world.now())).collect())
    }
}

impl BusServer for SimBus {
    fn connect(&self, inbox: Inbox) -> BoxFuture<'_, Result<Box<dyn BusConnection>, JobError>> {
        Box::pin(self.open(inbox))
    }
}

impl BusConnection for SimBus {
    fn execute<'a>(&'a mut self, requests: &'a [Request]) -> BoxFuture<'a, Result<Vec<i64>, JobError>> {
        Box::pin(self.send(requests))
    }
}
