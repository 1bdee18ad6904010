//! How much other work runs ahead of a delivery on one shard. The tests count work instead of measuring time.

use actors_channel::relay_message::RelayMessage;
use actors_channel::trace_buffer::TraceBuffer;
use actors_model::command::EventContext;
use actors_session::admission::turns::{HandshakeTurns, yield_now};
use actors_session::session::ToSession;
use actors_session::session::mailbox::{Mail, Mailbox};
use actors_session::shard::fan_out::SLICE_SESSIONS;
use actors_session::shard::{Shard, ShardMessage};
use actors_slack::delivery::Delivery;
use actors_store::LogId;
use cells_machine::{Machine, Threads};
use cluster::host::Host;
use proto::id::{ConversationId, WorkspaceId};
use proto::v1::Event;
use std::future::poll_fn;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tests::harness::STEP_MAX;
use tokio::sync::{mpsc, oneshot};

const LARGE: usize = 5000;
const MEDIUM: usize = 2 * SLICE_SESSIONS;

/// Runs a test as a task of a real shard.
fn on_a_shard<T: Send + 'static, F: Future<Output = T> + Send + 'static>(test: impl FnOnce(Host) -> F) -> T {
    let machine = Machine::start(Threads { shards: 1, workers: 1, blocking_max: 1 }).unwrap();
    let host = machine.host();
    let (done, result) = oneshot::channel();
    let test = test(host.clone());
    host.spawn_on(0, "test", async move { _ = done.send(test.await) });
    machine.block_on(async { host.timeout(STEP_MAX, result).await }).unwrap().unwrap()
}

fn log(workspace: &str, channel: &str) -> LogId {
    LogId::new(WorkspaceId::parse(workspace).unwrap(), ConversationId::parse(channel).unwrap())
}

/// A shard whose sessions record each event that they would write, as (channel, session, seq).
struct RecordingShard {
    host: Host,
    shard: mpsc::Sender<ShardMessage>,
    writes: Arc<Mutex<Vec<(LogId, u32, u64)>>>,
}

impl RecordingShard {
    fn start(host: Host) -> Self {
        let (relay, mut requests) = mpsc::channel(64);
        let (shard, mailbox) = mpsc::channel(64);
        let running = Shard::new(0, host.clone(), relay, TraceBuffer::new(0), &shard)
            .with_coalescing(Duration::from_millis(20));
        host.spawn_on(0, "shard", running.run(mailbox, Duration::from_secs(36_000)));
        host.spawn_on(0, "relay", async move {
            while let Some(RelayMessage::Follow(_, _, answer)) = requests.recv().await {
                answer.send(Some(0)).unwrap();
            }
        });
        Self { host, shard, writes: Arc::default() }
    }

    async fn subscribe(&self, log: &LogId, sessions: usize) {
        for _ in 0..sessions {
            let mut mailbox = Mailbox::new(128);
            let (opened, number) = oneshot::channel();
            let (followed, tails) = oneshot::channel();
            assert!(self.shard.send(ShardMessage::Open(mailbox.sender(), opened)).await.is_ok());
            let number = number.await.unwrap();
            let writes = self.writes.clone();
            assert!(self.shard.send(ShardMessage::Follow(number, vec![log.clone()], followed)).await.is_ok());
            tails.await.unwrap();
            self.host.spawn_on(0, "session", async move {
                let mut mail = Mail::new();
                while !poll_fn(|cx| mailbox.poll_take(cx, &mut mail)).await {
                    for message in mail.drain(..) {
                        if let ToSession::Event(event) | ToSession::LastEvent(_, event) = message {
                            writes.lock().unwrap().push((event.log.clone(), number, event.event.seq));
                        }
                    }
                }
            });
        }
    }

    async fn deliver(&self, log: &LogId, seq: u64) {
        let event = Delivery::new(log.clone(), Event { seq, ..Event::default() }, EventContext::default());
        assert!(self.shard.send(ShardMessage::Events([Arc::new(event)].into())).await.is_ok());
    }

    async fn wait_for_writes(&self, count: usize) -> Vec<(LogId, u32, u64)> {
        while self.writes.lock().unwrap().len() < count {
            yield_now().await;
        }
        self.writes.lock().unwrap().clone()
    }
}

#[test]
fn a_busy_shard_lets_sessions_write_several_events_at_once() {
    let channel = log("T1", "C1");
    let burst = 4;
    let (sent, writes) = on_a_shard(|host| async move {
        let shard = RecordingShard::start(host);
        let mut sent = 0;
        shard.subscribe(&channel, SLICE_SESSIONS).await;
        shard.deliver(&channel, 1).await;
        shard.wait_for_writes(SLICE_SESSIONS).await;
        // The sessions could run after each event. Continue until they fall a whole burst behind.
        while shard.writes.lock().unwrap().len() + burst * SLICE_SESSIONS > (1 + sent) * SLICE_SESSIONS {
            sent += 1;
            shard.deliver(&channel, 1 + sent as u64).await;
            for _ in 0..3 {
                yield_now().await;
            }
        }
        (1 + sent, shard.wait_for_writes((1 + sent) * SLICE_SESSIONS).await)
    });
    assert!(sent > 25, "the shard delayed its sessions after only {sent} events");
    let own: Vec<u64> = writes.iter().filter(|(_, session, _)| *session == 1).map(|(.., seq)| *seq).collect();
    assert_eq!(own, (1..=sent as u64).collect::<Vec<_>>(), "the last events arrive without a further one");
}

#[test]
fn a_large_channel_does_not_starve_smaller_ones() {
    let large = log("T1", "C1");
    let sibling = log("T1", "C2");
    let medium = log("T2", "C1");
    let small = log("T2", "C2");
    let channels = [(large, LARGE), (sibling, MEDIUM), (medium, MEDIUM), (small, 2)];
    let subscribed = channels.clone();
    let writes = on_a_shard(|host| async move {
        let shard = RecordingShard::start(host);
        for (log, sessions) in &subscribed {
            shard.subscribe(log, *sessions).await;
        }
        for (log, _) in &subscribed {
            shard.deliver(log, 1).await;
        }
        shard.wait_for_writes(LARGE / 2).await;
        shard.deliver(&subscribed[0].0, 2).await;
        shard.deliver(&subscribed[0].0, 3).await;
        shard.wait_for_writes(3 * LARGE + 2 * MEDIUM + 2).await
    });
    let finished = channels.map(|(log, _)| writes.iter().rposition(|(of, ..)| *of == log).unwrap());
    let [_, sibling, medium, small] = finished.map(|writes| writes.div_ceil(SLICE_SESSIONS));
    assert!(small <= 3 && medium <= 6 && sibling <= 8, "the channels finished after {finished:?} writes");
    let mut last = std::collections::BTreeMap::new();
    for (_, session, seq) in writes {
        assert_eq!(last.insert(session, seq).unwrap_or(0) + 1, seq, "events arrive once and in order");
    }
}

#[test]
fn only_a_few_of_5000_handshakes_run_ahead_of_other_work() {
    const TURNS: usize = 16;
    let most_ahead = on_a_shard(|host| async move {
        let turns = Arc::new(HandshakeTurns::new(TURNS));
        let steps = Arc::new(AtomicUsize::new(0));
        for _ in 0..5000 {
            let turns = turns.clone();
            let steps = steps.clone();
            host.spawn_on(0, "handshake", async move {
                let handshake = async {
                    for _ in 0..3 {
                        steps.fetch_add(1, Relaxed);
                        yield_now().await;
                    }
                };
                turns.run(Box::pin(handshake)).await;
            });
        }
        let mut most_ahead = 0;
        let mut before = 0;
        while before < 3 * 5000 {
            yield_now().await;
            most_ahead = most_ahead.max(steps.load(Relaxed) - before);
            before = steps.load(Relaxed);
        }
        most_ahead
    });
    assert!(most_ahead <= 3 * TURNS, "{most_ahead} steps ran in one round");
}

#[test]
fn a_busy_shard_shows_in_the_busy_time() {
    const WORK: Duration = Duration::from_millis(30);
    on_a_shard(|host| async move {
        let began = host.monotonic();
        while host.monotonic() < began + WORK {}
        while host.busy_time().shards < WORK {
            host.sleep(WORK).await;
        }
    });
}
