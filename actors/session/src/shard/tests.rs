//! Shard tests: the requests sent to the relay, their order, and the removal of sessions.

use super::*;
use crate::session::mailbox::{Mail, Mailbox};
use actors_channel::relay_message::RelayMessage;
use actors_channel::trace_buffer::TraceBuffer;
use actors_model::command::EventContext;
use actors_slack::delivery::Delivery;
use actors_store::LogId;
use cluster::host::{Blocking, Entropy, Machine};
use futures::FutureExt;
use futures::future::{BoxFuture, pending, ready};
use proto::id::{ConversationId, WorkspaceId};
use proto::v1::Event;
use std::sync::Mutex;

/// Sleeps up to this duration finish immediately. Longer ones never finish.
const INSTANT_SLEEP_MAX: Duration = Duration::from_secs(4);

/// A machine whose tasks run only on demand, newest first, because task order is not guaranteed.
#[derive(Default)]
struct Tasks(Mutex<Vec<BoxFuture<'static, ()>>>);

impl Machine for Tasks {
    fn now_us(&self) -> u64 {
        0
    }
    fn monotonic(&self) -> Duration {
        Duration::ZERO
    }
    fn sleep(&self, delay: Duration) -> BoxFuture<'static, ()> {
        if delay <= INSTANT_SLEEP_MAX { ready(()).boxed() } else { pending().boxed() }
    }
    fn spawn(&self, _label: &'static str, task: BoxFuture<'static, ()>) {
        self.0.lock().unwrap().push(task);
    }
    fn spawn_on(&self, _shard: usize, label: &'static str, task: BoxFuture<'static, ()>) {
        self.spawn(label, task);
    }
    fn shards(&self) -> usize {
        1
    }
    fn blocking(&self, _work: Blocking) -> BoxFuture<'static, ()> {
        panic!("a shard never blocks")
    }
}

/// A shard whose relay and sessions are played by the test.
struct ShardFixture {
    shard: Shard,
    mailbox: mpsc::Receiver<ShardMessage>,
    relay: mpsc::Receiver<RelayMessage>,
    tasks: Arc<Tasks>,
    _myself: mpsc::Sender<ShardMessage>,
}

impl ShardFixture {
    fn new() -> Self {
        let tasks = Arc::new(Tasks::default());
        let host = Host::new(tasks.clone(), Entropy::from_u64(1));
        let (to_relay, relay) = mpsc::channel(64);
        let (myself, mailbox) = mpsc::channel(64);
        let shard = Shard::new(0, host, to_relay, TraceBuffer::new(0), &myself);
        Self { shard, mailbox, relay, tasks, _myself: myself }
    }
    /// Opens a session with a mailbox of this size, and returns its number and its mailbox.
    fn open_session(&mut self, size: usize) -> (u32, Mailbox) {
        let mailbox = Mailbox::new(size);
        let (answer, mut number) = oneshot::channel();
        self.shard.handle(ShardMessage::Open(mailbox.sender(), answer));
        (number.try_recv().unwrap(), mailbox)
    }
    fn follow(&mut self, session: u32) -> oneshot::Receiver<Tails> {
        let (answer, tails) = oneshot::channel();
        self.shard.handle(ShardMessage::Follow(session, vec![log()], answer));
        tails
    }
    /// Runs tasks and handles messages until idle, and returns the requests that the relay received. Subscriptions are
    /// answered immediately with `tail`.
    fn settle(&mut self, tail: Option<u64>) -> Vec<&'static str> {
        let mut received = Vec::new();
        for _ in 0..10 {
            let tasks = std::mem::take(&mut *self.tasks.0.lock().unwrap());
            let left: Vec<_> = tasks.into_iter().rev().filter_map(unfinished).collect();
            self.tasks.0.lock().unwrap().extend(left.into_iter().rev());
            while let Ok(message) = self.relay.try_recv() {
                match message {
                    RelayMessage::Follow(_, _, answer) => {
                        received.push("follow");
                        answer.send(tail).unwrap();
                    }
                    RelayMessage::Unfollow(..) => received.push("unfollow"),
                    _ => received.push("something else"),
                }
            }
            while let Ok(message) = self.mailbox.try_recv() {
                self.shard.handle(message);
            }
        }
        received
    }
}

fn unfinished(mut task: BoxFuture<'static, ()>) -> Option<BoxFuture<'static, ()>> {
    (&mut task).now_or_never().is_none().then_some(task)
}

fn log() -> LogId {
    LogId::new(WorkspaceId::parse("T1").unwrap(), ConversationId::parse("C1").unwrap())
}

fn events(seqs: std::ops::RangeInclusive<u64>) -> ShardMessage {
    let event = |seq| Event { seq, ..Event::default() };
    let deliveries = seqs.map(|seq| Arc::new(Delivery::new(log(), event(seq), EventContext::default())));
    ShardMessage::Events(deliveries.collect())
}

#[test]
fn subscribes_once_and_unsubscribes_after_last_session() {
    let mut fixture = ShardFixture::new();
    let (one, _one) = fixture.open_session(8);
    let (two, _two) = fixture.open_session(8);
    let mut first = fixture.follow(one);
    let mut second = fixture.follow(two);
    assert_eq!(fixture.settle(Some(5)), ["follow"]);
    for tails in [&mut first, &mut second] {
        assert_eq!(tails.try_recv().unwrap(), [(log(), Some(5))]);
    }
    fixture.shard.handle(events(6..=7));
    assert_eq!(fixture.follow(two).try_recv().unwrap(), [(log(), Some(7))], "the tail is current");
    fixture.shard.handle(ShardMessage::Unfollow(one, log()));
    assert!(fixture.settle(None).is_empty());
    fixture.shard.handle(ShardMessage::Close(two, vec![log()]));
    assert_eq!(fixture.settle(None), ["unfollow"]);
    assert!(fixture.shard.logs.is_empty());
}

#[test]
fn immediate_resubscribe_follows_the_unsubscribe() {
    let mut fixture = ShardFixture::new();
    let (session, _end) = fixture.open_session(8);
    fixture.follow(session);
    assert_eq!(fixture.settle(Some(5)), ["follow"]);
    fixture.shard.handle(ShardMessage::Unfollow(session, log()));
    let mut tails = fixture.follow(session);
    assert_eq!(
        fixture.settle(Some(9)),
        ["unfollow", "follow"],
        "in the reverse order no events would be delivered"
    );
    assert_eq!(tails.try_recv().unwrap(), [(log(), Some(9))]);
}

#[test]
fn failed_subscription_can_be_retried() {
    let mut fixture = ShardFixture::new();
    let (session, _end) = fixture.open_session(8);
    let mut tails = fixture.follow(session);
    assert_eq!(fixture.settle(None), ["follow", "unfollow"]);
    assert_eq!(tails.try_recv().unwrap(), [(log(), None)]);
    assert!(fixture.shard.logs.is_empty());
    let mut tails = fixture.follow(session);
    assert_eq!(fixture.settle(Some(5)), ["follow"]);
    assert_eq!(tails.try_recv().unwrap(), [(log(), Some(5))]);
}

#[test]
fn dead_session_is_unsubscribed() {
    let mut fixture = ShardFixture::new();
    let (session, end) = fixture.open_session(8);
    fixture.follow(session);
    assert_eq!(fixture.settle(Some(5)), ["follow"]);
    drop(end);
    (0..TICK_GROUPS).for_each(|_| fixture.shard.tick_group(Duration::ZERO));
    assert_eq!(fixture.settle(None), ["unfollow"]);
    assert!(fixture.shard.sessions.is_empty() && fixture.shard.logs.is_empty());
}

#[test]
fn large_groups_are_ticked_in_slices_and_each_session_once() {
    let mut fixture = ShardFixture::new();
    let mut sessions: Vec<_> = (0..1000).map(|_| (fixture.open_session(8).1, 0)).collect();
    let mut ticked_once = || {
        for (mailbox, ticks) in &mut sessions {
            let mut mail = Mail::new();
            mailbox.try_take(&mut mail);
            *ticks += mail.len();
        }
        sessions.iter().filter(|(_, ticks)| *ticks == 1).count()
    };
    (0..TICK_GROUPS).for_each(|_| fixture.shard.tick_group(Duration::from_millis(500)));
    assert_eq!(ticked_once(), TICK_GROUPS as usize * TICK_SLICE_MIN);
    fixture.settle(None);
    assert_eq!(ticked_once(), 1000);
}

#[test]
fn full_session_lags_without_delaying_others() {
    let mut fixture = ShardFixture::new();
    let (slow, mut slow_end) = fixture.open_session(2);
    let (quick, mut quick_end) = fixture.open_session(8);
    fixture.follow(slow);
    fixture.follow(quick);
    fixture.settle(Some(0));
    fixture.shard.handle(events(1..=5));
    let taken = |end: &mut Mailbox| {
        let mut mail = Mail::new();
        (end.try_take(&mut mail), mail.len())
    };
    assert_eq!(taken(&mut slow_end), (true, 0), "it reads all of them from the log");
    assert_eq!(taken(&mut quick_end), (false, 5));
}

#[test]
fn session_opened_during_drain_is_drained() {
    let mut fixture = ShardFixture::new();
    let (_, mut before) = fixture.open_session(4);
    fixture
        .shard
        .handle(ShardMessage::GoAway(GoAway { reason: "restarting", window: Duration::from_secs(1) }));
    let (_, mut after) = fixture.open_session(4);
    for (mailbox, messages) in [(&mut before, 1), (&mut after, 3)] {
        let mut mail = Mail::new();
        mailbox.try_take(&mut mail);
        let now = ("restarting", Duration::ZERO);
        let goes_away = |message: &ToSession| matches!(message, ToSession::GoAway(leave) if **leave == now);
        assert!(mail.first().is_some_and(goes_away) && mail.len() == messages);
        // A session that opens during the drain is not scheduled: it must leave immediately.
        assert!(messages == 1 || matches!(mail[1..], [ToSession::Goodbye, ToSession::Leave]));
    }
    let mut is_welcome = |reason| {
        fixture.shard.handle(ShardMessage::Welcome(reason));
        let (_, mut later) = fixture.open_session(4);
        let mut mail = Mail::new();
        later.try_take(&mut mail);
        mail.is_empty()
    };
    assert!(!is_welcome("cut_off"), "the drain has a different reason");
    assert!(is_welcome("restarting"));
}

#[test]
fn goodbye_precedes_each_drain_time() {
    let mut fixture = ShardFixture::new();
    let mut ends = [0, 1, 2, 3].map(|_| fixture.open_session(4).1);
    // The drain times are 0, 2.25, 4.5 and 6.75 s. Each goodbye comes 0.9 s earlier.
    fixture
        .shard
        .handle(ShardMessage::GoAway(GoAway { reason: "restarting", window: Duration::from_secs(9) }));
    fixture.settle(None);
    let received = ends.each_mut().map(|end| {
        let mut mail = Mail::new();
        end.try_take(&mut mail);
        match mail[1..] {
            [ToSession::Goodbye, ToSession::Leave] => "left",
            [ToSession::Goodbye] => "goodbye",
            [] => "stays",
            _ => "something else",
        }
    });
    assert_eq!(received, ["left", "left", "goodbye", "stays"]);
}
