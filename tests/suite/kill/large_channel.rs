//! A fixture: a channel with many subscribers, in which one user posts periodically.

use super::env_number;
use super::load::{move_to, spawn};
use super::operation::LoadOp;
use super::recorder::Recorder;
use crate::prelude::*;
use futures::stream::{self, StreamExt, TryStreamExt};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use tokio::sync::oneshot;
use tokio::task::JoinSet;

/// The number of subscribing users. Each has many sockets.
const PEOPLE: usize = 40;
/// The number of users created concurrently. The operator socket accepts 32 connections and closes any more.
const MADE_AT_ONCE: usize = 16;
/// The number of subscriber sockets, unless `WAGGLE_SOCKETS` is set.
const SOCKETS_DEFAULT: usize = 120;
/// The number of sockets that connect concurrently.
const AT_ONCE: usize = 50;
/// The base delay before a disconnected client reconnects, in ms.
const BACKOFF_MS: u64 = 100;
const POST_INTERVAL: Duration = Duration::from_millis(500);

/// The channel's publisher and subscribers.
pub(super) struct LargeChannel {
    speaker: Arc<Publisher>,
    listeners: Vec<Client>,
    spoken: oneshot::Receiver<Result<()>>,
    _speaking: JoinSet<()>,
}

struct Publisher {
    sender: Client,
    channel: String,
    recorder: Arc<Recorder>,
    /// The `seq` of the last post.
    tail: AtomicU64,
    is_over: AtomicBool,
}

/// The channel's tail, the number of subscribers, and the number of connections that they made.
#[derive(Debug)]
#[allow(dead_code, reason = "printed")]
pub(super) struct LargeChannelStats {
    tail: u64,
    listeners: usize,
    connections: u64,
}

impl LargeChannel {
    /// Connects the subscribers and starts the publisher.
    pub(super) async fn start(node: &Node, recorder: &Arc<Recorder>) -> Result<Self> {
        let sockets = env_number("WAGGLE_SOCKETS").map_or(SOCKETS_DEFAULT, |n: u64| n as usize);
        let users = stream::iter(0..PEOPLE).map(async |n| node.person(&format!("listener{n}")).await);
        let users: Vec<TestUser> = users.buffered(MADE_AT_ONCE).try_collect().await?;
        let speaker = node.person("speaker").await?;
        let all: Vec<&TestUser> = users.iter().chain([&speaker]).collect();
        let channel = node.channel("square", &all).await?;
        let listen = |n: usize| {
            let person = &users[n % PEOPLE];
            let cursors = vec![(channel.clone(), 0)];
            let plain = ClientOptions { cursors, manual: true, keep_events: false, ..node.options(person) };
            connected(ClientOptions { backoff_base_ms: BACKOFF_MS, name: format!("listener{n}"), ..plain })
        };
        let listeners = stream::iter(0..sockets).map(listen).buffer_unordered(AT_ONCE).try_collect().await?;
        let sender =
            connected(ClientOptions { backoff_base_ms: BACKOFF_MS, ..node.options(&speaker) }).await?;
        let speaker = Arc::new(Publisher {
            sender,
            channel,
            recorder: recorder.clone(),
            tail: Default::default(),
            is_over: Default::default(),
        });
        let (sender, spoken) = oneshot::channel();
        let mut speaking = JoinSet::new();
        let speaks = speaker.clone();
        spawn(&mut speaking, async move {
            let _ = sender.send(speaks.run().await); // The receiver is gone if the test has already failed.
        });
        Ok(Self { speaker, listeners, spoken, _speaking: speaking })
    }

    /// Reconnects the subscribers to `urls`, round-robin.
    pub(super) fn move_to(&self, urls: &[String]) {
        move_to(&self.listeners, urls);
    }

    /// Makes the subscribers use `url` for their next connection, as if it were their load balancer.
    pub(super) fn fall_back_to(&self, url: &str) {
        self.listeners.iter().for_each(|client| client.move_to(url));
    }

    /// Posts a message, and waits until every subscriber has received it and all earlier events.
    pub(super) async fn post_and_wait(&self) -> Result<()> {
        let word = step("a post in the large channel", self.speaker.post()).await??;
        wait_until_caught_up(&self.listeners, &self.speaker.channel, word).await
    }

    /// Stops the publisher, and checks that every subscriber has received all events in order.
    pub(super) async fn verify(self) -> Result<LargeChannelStats> {
        let Self { speaker, listeners, spoken, _speaking } = self;
        speaker.is_over.store(true, Relaxed);
        step("the publisher to stop", spoken).await???;
        let channel = &speaker.channel;
        let tail = speaker.tail.load(Relaxed);
        wait_until_caught_up(&listeners, channel, tail).await?;
        let beyond = listeners.iter().find(|listener| listener.cursors()[channel] != tail);
        ensure!(beyond.is_none(), "a subscriber is beyond {tail}: {:?}", beyond.map(Client::cursors));
        let connections = listeners.iter().map(|listener| listener.stats().welcomes).sum();
        Ok(LargeChannelStats { tail, listeners: listeners.len(), connections })
    }
}

async fn wait_until_caught_up(listeners: &[Client], channel: &str, seq: u64) -> Result<()> {
    step("all subscribers to catch up", delivered(listeners, channel, seq)).await?
}

impl Publisher {
    /// Posts periodically until it is stopped.
    async fn run(&self) -> Result<()> {
        while !self.is_over.load(Relaxed) {
            self.post().await?;
            sleep(POST_INTERVAL).await;
        }
        Ok(())
    }

    /// Posts one message and returns its `seq`.
    async fn post(&self) -> Result<u64> {
        let word = LoadOp::post("hear, hear");
        let key = KeyGenerator::default().make();
        let seq = self.recorder.send(&self.sender, &self.channel, &word, &key).await?.seq;
        self.tail.fetch_max(seq, Relaxed);
        Ok(seq)
    }
}
