//! A node with little memory, in virtual time: logs that unload, retries that follow, and shedding.

use super::post;
use crate::prelude::in_process::*;
use actors_channel::fairness::limits::Overrides;
use actors_store::BUCKET_ROWS;
use cluster::memory::Share;
use proto::key;
use proto::v1::client_frame::Frame as Ask;
use proto::v1::server_frame::Frame as Say;
use proto::v1::{Activity, Ping};
use simulations::world::World;
use simulations::world::machine::Hardware;
use simulations::world::trace::TraceLevel;
use std::sync::atomic::Ordering::Relaxed;

const BUDGET: u64 = 1 << 30;
const MINUTE_US: u64 = 60_000_000;

/// Runs a test on a node whose loaded logs have this share.
fn with_share<F>(logs_bytes: usize, test: impl FnOnce(LocalNode) -> F + Send + 'static)
where
    F: Future<Output = ()> + Send + 'static,
{
    let report = World::simulate(1, TraceLevel::Silent, move |world| async move {
        let host = world.boot(world.machine("node", Hardware::default()));
        host.memory().set_budget(BUDGET, 0, vec![(Share::Logs, logs_bytes)]);
        let config = Config { channel_idle_ms: 24 * 3_600_000, ..LocalNode::config() };
        let node = LocalNode::start(host, MemoryStore::new(), config).await;
        node.create_workspace(&node.workspace, &["ann", "bob"]).await;
        Box::pin(test(node)).await;
        Ok(())
    });
    assert_eq!(report.violation, None);
}

fn logs_bytes(node: &LocalNode) -> usize {
    node.context.host.memory().used(Share::Logs).load(Relaxed)
}

async fn pause(node: &LocalNode, seconds: u64) {
    node.context.host.sleep(Duration::from_secs(seconds)).await;
}

/// Creates a channel of ann, and gives its follow-ups time to complete.
async fn new_channel(node: &LocalNode, name: &str) -> String {
    let channel = node.context.mint('C');
    node.open_conversation(&channel, name, ConversationKind::Public, &["ann"]).await;
    pause(node, 1).await;
    channel
}

/// Posts under a key. Returns the seq, and whether the post was a retry.
async fn post_keyed(node: &LocalNode, channel: &str, key: &str) -> Result<(u64, bool), Refusal> {
    let command = Command::by(&user_id("ann"), post_op("hello")).keyed(key);
    let done = Box::pin(node.context.execute(node.log(channel), command)).await?;
    Ok((done.seq, done.retried))
}

/// Retries a post. Only a log that has stayed loaded since then still has its row.
async fn has_stayed(node: &LocalNode, channel: &str, us: u64) -> bool {
    let event = node.events(&node.log(channel)).await.into_iter().find(|event| event.us == us).unwrap();
    let retry = Command::by(&user_id("ann"), post_op(&text_of(&event).unwrap())).keyed(event.key);
    Box::pin(node.context.execute(node.log(channel), retry)).await.unwrap().message.is_some()
}

async fn fill(node: &LocalNode, channel: &str, count: u64) {
    for _ in 0..count / 512 {
        join_all((0..512).map(|_| node.apply("ann", channel, post_op("x")))).await;
    }
}

#[test]
fn a_retry_takes_effect_once_with_any_clock_and_after_any_unloading() {
    with_share(0, |node| async move {
        let channel = new_channel(&node, "team").await;
        let now = node.context.host.now_us();
        let times = [now, now - 30 * MINUTE_US, now + MINUTE_US / 2, now + 10 * MINUTE_US];
        let mut keys = times.map(|time| key::mint(time, 1)).to_vec();
        keys.extend(["no-time".to_owned(), key::mint_for_server(now, 1)]);
        let mut seqs = Vec::new();
        for key in &keys {
            seqs.push(post_keyed(&node, &channel, key).await.unwrap().0);
        }
        // The second round comes after the time in the fastest clock's key, and the third from the next bucket.
        for (seconds, posts) in [(1, 0), (3600, 0), (1, BUCKET_ROWS)] {
            fill(&node, &channel, posts).await;
            pause(&node, seconds).await;
            for (key, seq) in keys.iter().zip(&seqs) {
                pause(&node, 1).await;
                assert_eq!(logs_bytes(&node), 0, "no log is loaded");
                assert_eq!(post_keyed(&node, &channel, key).await, Ok((*seq, true)), "{key}");
            }
        }
        fill(&node, &channel, 2 * BUCKET_ROWS).await;
        pause(&node, 1).await;
        assert_eq!(post_keyed(&node, &channel, &keys[0]).await, Ok((seqs[0], true)), "in a closed bucket");
    });
}

#[test]
fn posts_keep_their_order_while_one_of_them_waits_for_keys() {
    with_share(0, |node| async move {
        let channel = new_channel(&node, "team").await;
        let timed = |random: u128| key::mint(node.context.host.now_us(), random << 64);
        let keys = [timed(1), "no-time".to_owned(), timed(2), timed(3)];
        let done = join_all(keys.iter().map(|key| post_keyed(&node, &channel, key))).await;
        assert!(done.iter().map(|result| result.as_ref().unwrap().0).is_sorted(), "{done:?}");
    });
}

#[test]
fn the_least_recently_used_logs_unload() {
    const SHARE: usize = 256 * 1024;
    with_share(SHARE, |node| async move {
        let busy = new_channel(&node, "busy").await;
        let first = node.post_as("ann", &busy, "first").await.us;
        let mut quiet = Vec::new();
        for number in 0..30 {
            let channel = new_channel(&node, &format!("quiet{number}")).await;
            quiet.push((node.post_as("ann", &channel, "once").await.us, channel));
            node.post_as("ann", &busy, "again").await;
            pause(&node, 1).await;
            assert!(logs_bytes(&node) <= SHARE);
        }
        assert!(has_stayed(&node, &busy, first).await);
        assert!(has_stayed(&node, &quiet[29].1, quiet[29].0).await);
        assert!(!has_stayed(&node, &quiet[0].1, quiet[0].0).await);
    });
}

#[test]
fn a_full_node_refuses_bursts_and_further_connections_and_loses_nothing() {
    with_share(1 << 20, |node| async move {
        let channel = new_channel(&node, "team").await;
        let gateway = &node.inner.gateway;
        let mut sessions: Vec<_> = (0..150).map(|_| gateway.try_admit().unwrap()).collect();
        node.context.host.memory().observe(BUDGET);
        assert!(gateway.try_admit().is_err());
        sessions.pop();
        assert!(gateway.try_admit().is_ok(), "a session may replace another");

        let keys: Vec<String> = (0..500).map(|number| format!("key{number}")).collect();
        let burst = || join_all(keys.iter().map(|key| post_keyed(&node, &channel, key)));
        let results = burst().await;
        assert_eq!(results.iter().flatten().count(), 64);
        assert!(results.iter().all(|result| matches!(result, Ok(_) | Err(Refusal::Busy { .. }))));
        node.context.host.memory().observe(0);
        assert_eq!(burst().await.iter().flatten().filter(|(_, is_retry)| !is_retry).count(), 500 - 64);
        assert_eq!(node.events(&node.log(&channel)).await.iter().filter_map(text_of).count(), 500);
    });
}

#[test]
fn a_refused_connection_is_not_read_until_its_retry_time() {
    with_share(1 << 20, |node| async move {
        let channel = new_channel(&node, "team").await;
        let mut ann = node.welcomed("ann", &[]).await;
        let limit = Overrides { bytes_per_s: Some(1), ..Overrides::default() };
        node.context.router.fairness().limiter.set_overrides(&node.workspace, limit, u64::MAX);
        assert!(matches!(ann.request(post(&channel, "1", "uses up the limit")).await, Say::Ack(_)));
        assert!(matches!(ann.request(post(&channel, "2", "is refused")).await, Say::Refused(_)));
        let refused_at = node.context.host.monotonic();
        assert!(matches!(ann.request(Ask::Ping(Ping::default())).await, Say::Pong(_)));
        assert_eq!((node.context.host.monotonic() - refused_at).as_secs_f64().round(), 1.0);

        let flooded_at = node.context.host.monotonic();
        for number in 0..30 {
            ann.send(post(&channel, &format!("flood{number}"), "is refused")).await;
        }
        assert!(matches!(ann.request(Ask::Ping(Ping::default())).await, Say::Pong(_)));
        assert!((node.context.host.monotonic() - flooded_at).as_secs() <= 4, "the pauses do not add up");
    });
}

#[test]
fn an_idle_client_that_pings_with_its_activity_gets_no_pings() {
    with_share(1 << 20, |node| async move {
        let mut ann = node.welcomed("ann", &[]).await;
        for _ in 0..10 {
            let ping = Ping { activity: Some(Activity::default()), ..Ping::default() };
            assert!(matches!(ann.request(Ask::Ping(ping)).await, Say::Pong(_)));
            pause(&node, 19).await;
        }
        assert_eq!(ann.pings, 0);
    });
}
