//! A channel with very many listeners, in which one person speaks now and then.

use super::book::Book;
use super::load::{move_to, spawn};
use super::what::What;
use super::{number, within};
use crate::native::stage::{Person, Stage, connected};
use anyhow::{Result, ensure};
use futures::stream::{self, StreamExt, TryStreamExt};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use tests::client::{Client, Keys, Options};
use tests::harness::step;
use tokio::sync::oneshot;
use tokio::task::JoinSet;

/// People who listen, each at many sockets.
const PEOPLE: usize = 40;
/// People who are made at a time: the operator's socket takes 32 connections, and closes one more.
const MADE_AT_ONCE: usize = 16;
/// Listeners, unless `WAGGLE_SOCKETS` says how many.
const SOCKETS_DEFAULT: usize = 120;
/// Sockets that connect at a time.
const AT_ONCE: usize = 50;
/// Whoever lost its connection waits for up to so long, in ms.
const BACKOFF_MS: u64 = 100;
const REST: Duration = Duration::from_millis(500);

/// Everybody there.
pub(super) struct Square {
    speaker: Arc<Speaker>,
    listeners: Vec<Client>,
    spoken: oneshot::Receiver<Result<()>>,
    _speaking: JoinSet<()>,
}

struct Speaker {
    mouth: Client,
    channel: String,
    book: Arc<Book>,
    /// The place of the last word.
    tail: AtomicU64,
    is_over: AtomicBool,
}

/// What was said there, to how many, and how often they had to connect.
#[derive(Debug)]
#[allow(dead_code, reason = "printed")]
pub(super) struct Said {
    tail: u64,
    listeners: usize,
    connections: u64,
}

impl Square {
    /// Connects the listeners; somebody begins to speak.
    pub(super) async fn gather(stage: &Stage, book: &Arc<Book>) -> Result<Self> {
        let sockets = number("WAGGLE_SOCKETS").map_or(SOCKETS_DEFAULT, |n: u64| n as usize);
        let people = stream::iter(0..PEOPLE).map(async |n| stage.person(&format!("listener{n}")).await);
        let people: Vec<Person> = people.buffered(MADE_AT_ONCE).try_collect().await?;
        let speaker = stage.person("speaker").await?;
        let all: Vec<&Person> = people.iter().chain([&speaker]).collect();
        let channel = stage.channel("square", &all).await?;
        let listen = |n: usize| {
            let person = &people[n % PEOPLE];
            let cursors = vec![(channel.clone(), 0)];
            let plain = Options { cursors, manual: true, keep_events: false, ..stage.options(person) };
            connected(Options { backoff_base_ms: BACKOFF_MS, name: format!("listener{n}"), ..plain })
        };
        let listeners = stream::iter(0..sockets).map(listen).buffer_unordered(AT_ONCE).try_collect().await?;
        let mouth = connected(Options { backoff_base_ms: BACKOFF_MS, ..stage.options(&speaker) }).await?;
        let (tail, is_over) = Default::default();
        let speaker = Arc::new(Speaker { mouth, channel, book: book.clone(), tail, is_over });
        let ((tells, spoken), mut speaking, speaks) = (oneshot::channel(), JoinSet::new(), speaker.clone());
        spawn(&mut speaking, async move {
            let _ = tells.send(speaks.speak().await); // whoever asked may have failed before
        });
        Ok(Self { speaker, listeners, spoken, _speaking: speaking })
    }

    /// Has the listeners come back at these addresses, in turn.
    pub(super) fn move_to(&self, urls: &[String]) {
        move_to(&self.listeners, urls);
    }

    /// Says something now, and waits until everybody has been shown that and all before it.
    pub(super) async fn whole(&self) -> Result<()> {
        let word = step("a word in the square", self.speaker.say()).await??;
        level(&self.listeners, &self.speaker.channel, word).await
    }

    /// Everybody has been shown everything, in order.
    pub(super) async fn judge(self) -> Result<Said> {
        let Self { speaker, listeners, spoken, _speaking } = self;
        speaker.is_over.store(true, Relaxed);
        step("the speaker to end", spoken).await???;
        let (channel, tail) = (&speaker.channel, speaker.tail.load(Relaxed));
        level(&listeners, channel, tail).await?;
        let beyond = listeners.iter().find(|listener| listener.cursors()[channel] != tail);
        ensure!(beyond.is_none(), "a listener is beyond {tail}: {:?}", beyond.map(Client::cursors));
        let connections = listeners.iter().map(|listener| listener.stats().welcomes).sum();
        Ok(Said { tail, listeners: listeners.len(), connections })
    }
}

async fn level(listeners: &[Client], channel: &str, seq: u64) -> Result<()> {
    let level = async {
        for listener in listeners {
            listener.applied(channel, seq).await?;
        }
        Ok(())
    };
    step("all listeners to come level", level).await?
}

impl Speaker {
    /// Says something now and then.
    async fn speak(&self) -> Result<()> {
        while !self.is_over.load(Relaxed) {
            self.say().await?;
            let _ = within(REST, std::future::pending::<()>()).await;
        }
        Ok(())
    }

    /// The place of the word.
    async fn say(&self) -> Result<u64> {
        let (word, key) = (What::post("hear, hear"), Keys::default().make());
        let seq = self.book.ask(&self.mouth, &self.channel, &word, &key).await?.seq;
        self.tail.fetch_max(seq, Relaxed);
        Ok(seq)
    }
}
