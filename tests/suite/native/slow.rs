//! Slow readers: the server drops their queued events, they resume from their cursors, and other clients are not slowed
//! down.

use crate::fixtures::raw_socket::Received;
use crate::prelude::*;

/// The number of posts per round, and the length of each. One round exceeds the kernel's buffers for a socket.
const ROUND: usize = 400;
const TEXT_BYTES: usize = 30_000;
/// The number of rounds within which the server must notice a client that does not read.
const ROUNDS_MAX: usize = 20;

/// Bob's connection, which has read nothing since its welcome.
struct StalledReader {
    bob: TestUser,
    raw: RawSocket,
    channel: String,
    /// Bob's starting position.
    from: u64,
    /// The `seq` of Ada's last post.
    last: u64,
}

/// Makes Ada post while Bob does not read, until `metric` shows that the server has noticed.
async fn stall_reader(node: &Node, metric: &str) -> Result<StalledReader> {
    let (ada, bob, channel) = node.pair_in(["ada", "bob"], "general").await?;
    let ada = node.client(&ada).await?;
    let (raw, welcome) = RawSocket::welcomed(&node.url(), &bob.token, json!([])).await?;
    let following = welcome["following"].as_array().context("the list of subscriptions")?;
    let cursor = following.iter().find(|cursor| cursor["channel"] == channel).context("the channel")?;
    let from = cursor["seq"].as_str().unwrap_or_default().parse()?;
    let text = "x".repeat(TEXT_BYTES);
    for _ in 0..ROUNDS_MAX {
        let last = burst(&ada, &channel, &text, ROUND).await?[ROUND - 1];
        if node.metric(metric).await? >= 1.0 {
            // Ada kept reading and was not delayed.
            step("ada's own events", ada.applied(&channel, last)).await??;
            return Ok(StalledReader { bob, raw, channel, from, last });
        }
    }
    bail!("{metric} did not move")
}

/// Reads a channel's events up to `last`, and checks that they are dense from `from`. Returns the position reached and
/// the number of `lagging` frames.
async fn read_to(raw: &mut RawSocket, channel: &str, mut from: u64, last: u64) -> Result<(u64, usize)> {
    let mut lagging = 0;
    while from < last {
        let Received::Frame(frame) = raw.receive().await? else { break };
        lagging += usize::from(!frame["lagging"].is_null());
        if frame["deliver"]["channel"] == channel {
            for event in elements(&frame["deliver"]["events"]) {
                from += 1;
                assert_eq!(event["seq"], from.to_string());
            }
        }
    }
    Ok((from, lagging))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_reader_is_told_that_it_lags_and_misses_nothing() -> Result<()> {
    // A long write timeout, so that the slow reader is not disconnected.
    let node = Node::acme(&[("WAGGLE_ACTORS__WRITE_TIMEOUT_MS", "600000")]).await?;
    let StalledReader { mut raw, channel, from, last, .. } =
        stall_reader(&node, "waggle_sessions_lagging_total").await?;
    let (seen, lagging) = read_to(&mut raw, &channel, from, last).await?;
    assert_eq!(seen, last);
    assert!(lagging >= 1, "no lagging frame");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stalled_reader_is_closed_as_slow_and_resumes_by_cursor() -> Result<()> {
    let node = Node::acme(&[("WAGGLE_ACTORS__WRITE_TIMEOUT_MS", "100")]).await?;
    let slow = "waggle_sessions_closed_total{code=\"slow_consumer\"}";
    let StalledReader { bob, mut raw, channel, from, last } = stall_reader(&node, slow).await?;
    let (seen, _) = read_to(&mut raw, &channel, from, last).await?;
    assert!(seen < last, "the connection closes before the last event");
    // Such a short timeout can also hit a reader that is waiting for the CPU. It then resumes again from a later
    // position.
    let mut cursor = seen;
    while cursor < last {
        let cursors = json!([{ "channel": channel, "seq": cursor.to_string() }]);
        let (mut raw, _) = RawSocket::welcomed(&node.url(), &bob.token, cursors).await?;
        let (to, _) = read_to(&mut raw, &channel, cursor, last).await?;
        assert!(to > cursor, "resumed at {cursor} and received nothing");
        cursor = to;
    }
    Ok(())
}
