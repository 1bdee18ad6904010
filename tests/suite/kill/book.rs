//! What everybody asked for, was told and was shown. The simulator's oracle notes it, for the simulator's promises.

use super::what::What;
use crate::native::stage::Stage;
use anyhow::{Context, Result, bail};
use proto::id::WorkspaceId;
use proto::v1::Ack;
use simulations::oracle::Oracle;
use simulations::oracle::book::Place;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tests::client::Client;
use tokio::sync::Notify;

#[derive(Debug)]
pub(super) struct Book {
    workspace: WorkspaceId,
    began: Instant,
    pub(super) oracle: Oracle,
    /// Lanes in the order of their answers.
    answered: Mutex<Vec<usize>>,
    retried: AtomicU64,
    longest_us: AtomicU64,
    longest_connected_us: AtomicU64,
    failed: Mutex<Option<String>>,
    over: AtomicBool,
    moved: Notify,
}

fn held<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Book {
    /// An empty one, for the only workspace of a stage.
    pub(super) async fn open(stage: &Stage) -> Result<Self> {
        let listed = stage.node.admin(&["workspace", "list"]).await?;
        let workspace = listed.split_whitespace().find_map(|word| WorkspaceId::parse(word).ok());
        Ok(Self::of(workspace.context("a workspace")?))
    }
    #[allow(clippy::disallowed_methods, reason = "real people ask and are answered at moments of real time")]
    pub(super) fn of(workspace: WorkspaceId) -> Self {
        Self {
            workspace,
            began: Instant::now(),
            oracle: Oracle::default(),
            answered: Mutex::default(),
            retried: AtomicU64::default(),
            longest_us: AtomicU64::default(),
            longest_connected_us: AtomicU64::default(),
            failed: Mutex::default(),
            over: AtomicBool::default(),
            moved: Notify::default(),
        }
    }
    /// Time since it was opened.
    pub(super) fn now(&self) -> Duration {
        self.began.elapsed()
    }
    /// The name under which the oracle knows a channel.
    pub(super) fn name_of(&self, channel: &str) -> String {
        format!("{}/{channel}", self.workspace)
    }

    /// Has something asked for, and notes when, and where it is said to stand.
    pub(super) async fn ask(&self, client: &Client, channel: &str, what: &What, key: &str) -> Result<Ack> {
        let (sent, welcomes) = (self.now(), client.stats().welcomes);
        self.oracle.sent(key, what.noted(self.name_of(channel), client.user(), sent));
        let ack = what.ask(client, channel, key).await.with_context(|| format!("{what:?} under {key}"))?;
        let heard = self.now();
        self.oracle.acked(key, Place { us: ack.us, seq: Some(ack.seq) }, heard)?;
        let waited_us = u64::try_from((heard - sent).as_micros()).unwrap_or(u64::MAX);
        self.longest_us.fetch_max(waited_us, Relaxed);
        if client.stats().welcomes == welcomes {
            self.longest_connected_us.fetch_max(waited_us, Relaxed);
        }
        Ok(ack)
    }
    /// The longest wait for an answer that has come since this was asked last.
    pub(super) fn longest_wait(&self) -> Duration {
        Duration::from_micros(self.longest_us.swap(0, Relaxed))
    }
    /// The same of those who kept their connection meanwhile: they did not have to find another gateway.
    pub(super) fn longest_connected_wait(&self) -> Duration {
        Duration::from_micros(self.longest_connected_us.swap(0, Relaxed))
    }
    /// A lane of the crowd has its answer.
    pub(super) fn answered(&self, lane: usize, ack: &Ack) {
        held(&self.answered).push(lane);
        self.retried.fetch_add(ack.retried.into(), Relaxed);
        self.moved.notify_waiters();
    }
    /// Something that may not happen did: the test ends.
    pub(super) fn failed(&self, why: String) {
        held(&self.failed).get_or_insert(why);
        self.moved.notify_waiters();
    }

    /// Answers to the crowd's lanes.
    pub(super) fn acks(&self) -> u64 {
        held(&self.answered).len() as u64
    }
    /// Of them, those to commands whose first ack was lost with a connection.
    pub(super) fn retried(&self) -> u64 {
        self.retried.load(Relaxed)
    }
    /// Where the last command of a channel stands that was answered.
    pub(super) fn tail(&self, channel: &str) -> u64 {
        let (name, book) = (self.name_of(channel), self.oracle.book());
        let here = book.commands.values().filter(|command| command.channel == name);
        here.filter_map(|command| command.acked.as_ref()?.0.seq).max().unwrap_or(0)
    }

    /// Waits until there are this many acks.
    pub(super) async fn reach(&self, acks: u64) -> Result<()> {
        self.until(|book| book.acks() >= acks).await
    }
    /// Waits until each of so many lanes has had an answer after the first `acks` of all.
    pub(super) async fn everyone(&self, lanes: usize, acks: u64) -> Result<()> {
        let (mut heard, mut seen) = (BTreeSet::new(), usize::try_from(acks)?);
        self.until(move |book| {
            let answered = held(&book.answered);
            heard.extend(answered[seen..].iter().copied());
            seen = answered.len();
            heard.len() >= lanes
        })
        .await
    }
    async fn until(&self, mut is_so: impl FnMut(&Self) -> bool) -> Result<()> {
        loop {
            let moved = self.moved.notified();
            let mut moved = std::pin::pin!(moved);
            moved.as_mut().enable();
            if let Some(why) = &*held(&self.failed) {
                bail!("{why}");
            }
            if is_so(self) {
                return Ok(());
            }
            moved.await;
        }
    }

    /// No sender begins another command.
    pub(super) fn close(&self) {
        self.over.store(true, Relaxed);
    }
    pub(super) fn is_over(&self) -> bool {
        self.over.load(Relaxed)
    }
    pub(super) fn failure(&self) -> Option<String> {
        held(&self.failed).clone()
    }
}
