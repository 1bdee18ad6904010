//! Bounds on the work of a node that do not depend on the machine: allocations, memory and wake-ups.
//!
//! The node runs in this process, under an allocator that counts. The counts cover all threads, so there is one test,
//! and its clients allocate nothing while they are measured. Counts are quantiles, because periodic work, closing
//! sessions and growing tables add to a few samples, and timing decides which.
//! `cargo test --workspace --test costs -- --nocapture` prints the values.

mod client;
mod hand_overs;
mod node;
mod old_logs;
mod replies;

use anyhow::Result;
use client::Client;
use dhat::HeapStats;
use node::CountedNode;
use std::time::Duration;

#[global_allocator]
static ALLOCATOR: dhat::Alloc = dhat::Alloc;

const ALLOCATIONS_PER_POST_MAX: f64 = 96.0;
const ALLOCATIONS_PER_DELIVERY_MAX: f64 = 0.1;
const BYTES_KEPT_PER_POST_MAX: f64 = 320.0;
/// Leaves 256 bytes of 4 KiB for the growth of the node's tables, which the median omits.
const BYTES_PER_IDLE_SESSION_MAX: f64 = 3840.0;
const IDLE_WAKE_UPS_PER_S_MAX: f64 = 20.0;

/// The sessions whose memory is measured. Each has its own user.
const SESSIONS: usize = 200;
/// The sessions of one sample.
const GROUP: usize = 10;
/// Earlier sessions, which make the allocations that a node needs only once.
const FIRST_SESSIONS: usize = 100;
/// They reconnect this often, until the slots' mailboxes have all their blocks.
const FIRST_ROUNDS: usize = 3;
/// With the logs of its user and its workspace, a session has 20 subscriptions.
const CHANNELS: usize = 18;
const POSTS: usize = 200;
/// Periodic work changes the heap by a few KiB between two samples, so a sample of the kept memory has many posts.
/// All of them fit into the channel's cache of events.
const KEPT_POSTS: usize = 32;
const KEPT_SAMPLES: usize = 18;
const CONSUMED: &str = "waggle_consumer_events_total";
const LISTENERS: usize = 50;
const IDLE_SAMPLES: usize = 3;
const IDLE_TIME: Duration = Duration::from_secs(2);

fn check(what: &str, measured: f64, max: f64) -> Option<String> {
    println!("{what}: {measured:.2}");
    (measured > max).then(|| format!("{what}: {measured:.2} exceeds {max}"))
}

fn heap_bytes(node: &CountedNode) -> f64 {
    node.aggregate_metrics();
    HeapStats::get().curr_bytes as f64
}

fn quartile(mut samples: Vec<f64>, nth: usize) -> f64 {
    samples.sort_by(f64::total_cmp);
    samples[samples.len() * nth / 4]
}

fn median(samples: Vec<f64>) -> f64 {
    quartile(samples, 2)
}

/// Posts one message at a time, each after all listeners have the previous one.
fn post_allocations(sender: &mut Client, listeners: &mut [Client], channel: &str) -> Result<f64> {
    let mut allocations = Vec::new();
    for _ in 0..POSTS {
        let frame = client::post(channel);
        let before = HeapStats::get().total_blocks;
        sender.request(&frame)?;
        listeners.iter_mut().try_for_each(Client::receive_post)?;
        allocations.push((HeapStats::get().total_blocks - before) as f64);
    }
    Ok(median(allocations))
}

/// Returns the memory that a post still takes once the consumer, which holds it for a round, has processed it.
/// `consumed` counts the events up to the previous post.
fn bytes_kept(node: &CountedNode, sender: &mut Client, channel: &str, consumed: f64) -> Result<f64> {
    let mut heaps = Vec::with_capacity(KEPT_SAMPLES);
    for sample in 1..=KEPT_SAMPLES {
        (0..KEPT_POSTS).try_for_each(|_| sender.request(&client::post(channel)))?;
        node.until_metric(CONSUMED, "notifications", consumed + (sample * KEPT_POSTS) as f64)?;
        heaps.push(HeapStats::get().curr_bytes as f64);
    }
    // What each post keeps is in every sample. Other growth adds to about half of them, which would move the median.
    Ok(quartile(heaps.windows(2).map(|pair| pair[1] - pair[0]).collect(), 1) / KEPT_POSTS as f64)
}

#[test]
fn posts_deliveries_idle_sessions_and_replies_stay_within_their_costs() -> Result<()> {
    let node = CountedNode::start()?;
    let (tokens, channels) = node.populate(FIRST_SESSIONS + SESSIONS, CHANNELS)?;
    let node = node.restart()?;
    node.until_metric("waggle_job_runs_total", "notifications sweep", 1.0)?;
    let profiler = dhat::Profiler::builder().testing().trim_backtraces(Some(0)).build();
    let mut sender = Client::connect(node.port(), &tokens[0], true)?;
    let connect = |tokens: &[String]| -> Result<Vec<Client>> {
        tokens.iter().map(|token| Client::connect(node.port(), token, false)).collect()
    };
    let (first, others) = tokens.split_at(FIRST_SESSIONS);
    (0..FIRST_ROUNDS).try_for_each(|_| connect(first).map(drop))?;
    let mut clients = connect(first)?;
    let mut idle = Vec::new();
    let mut session_bytes = Vec::new();
    for group in others.chunks(GROUP) {
        let before = heap_bytes(&node);
        idle.extend(connect(group)?);
        session_bytes.push((heap_bytes(&node) - before) / GROUP as f64);
    }
    let wake_ups = median((0..IDLE_SAMPLES).map(|_| node.polls_per_s(IDLE_TIME)).collect());

    let consumed = node.metric(CONSUMED, "notifications");
    drop(idle);
    clients.truncate(1 + LISTENERS);
    let to_many = post_allocations(&mut sender, &mut clients, &channels[0])?;
    clients.truncate(1);
    let to_one = post_allocations(&mut sender, &mut clients, &channels[0])?;
    let per_delivery = (to_many - to_one) / LISTENERS as f64;
    let kept = bytes_kept(&node, &mut sender, &channels[0], consumed + 2.0 * POSTS as f64)?;

    let failures = [
        check("allocations per post", to_one, ALLOCATIONS_PER_POST_MAX),
        check("allocations per delivery", per_delivery, ALLOCATIONS_PER_DELIVERY_MAX),
        check("bytes kept per post", kept, BYTES_KEPT_PER_POST_MAX),
        check("bytes per idle session", median(session_bytes), BYTES_PER_IDLE_SESSION_MAX),
        check("wake-ups per second with idle sessions", wake_ups, IDLE_WAKE_UPS_PER_S_MAX),
    ];
    drop((profiler, sender, clients));
    let hand_overs = hand_overs::failures(&node, &tokens[..LISTENERS], &channels[CHANNELS - 1])?;
    let replies = replies::failures(node.port(), &tokens[0], [&channels[1], &channels[2]])?;
    let old_logs = old_logs::failures(node, &tokens[0], [&channels[3], &channels[4]])?;
    let failures = failures.into_iter().flatten().chain(hand_overs).chain(replies).chain(old_logs);
    assert_eq!(failures.collect::<Vec<_>>(), [""; 0]);
    Ok(())
}
