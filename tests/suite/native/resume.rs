//! Resuming after a disconnect, from far behind, and after a restart. A retry finds the result of the first attempt.

use super::messaging::ClientPair;
use crate::prelude::*;
use proto::frame::WireForm;
use proto::v1::event::Body;
use proto::v1::server_frame::Frame as Say;
use tests::client::ClientError;

/// The number of events by which the lagging client is behind.
const LAG_EVENTS: usize = 100_000;
/// The number of events per store read while a session catches up.
const READ_EVENTS: usize = 200;
/// The allowance for reads beyond the minimum: the ends of the log, and requests that beacons trigger.
const READS_SPARE: f64 = 20.0;
/// The number of events per bucket, and the number of buckets to fill so that the oldest can be dropped.
const BUCKET_EVENTS: usize = 4096;
const BUCKETS: usize = 3;
const READS: &str = "waggle_replay_store_reads_total";
const RECONNECTS: &str = "reconnection_rate";

#[tokio::test]
async fn a_client_that_was_cut_off_misses_nothing_and_gets_nothing_twice() -> Result<()> {
    let mut pair = ClientPair::start().await?;
    let posts: Vec<_> = (0..300).map(|n| (format!("post {n}"), pair.keys.make())).collect();
    let exchange = async {
        let mut last = 0;
        for (n, (text, key)) in posts.iter().enumerate() {
            last = pair.ada_client.post(&pair.channel, text, key).await?.seq;
            if n % 50 == 25 {
                pair.bob_client.disconnect();
                // Wait for the reconnect, so that the next cut hits a live connection.
                let welcomes = n / 50 + 2;
                pair.bob_client.notices(welcomes, |notice| matches!(notice, Say::Welcome(_))).await?;
            }
        }
        pair.bob_client.applied(&pair.channel, last).await?;
        anyhow::Ok(())
    };
    step("300 posts and six cuts", exchange).await??;
    let seqs: Vec<u64> = pair.bob_client.events(&pair.channel).iter().map(|event| event.seq).collect();
    assert_eq!(seqs.len(), 300);
    assert!(seqs.windows(2).all(|two| two[1] == two[0] + 1));
    assert_eq!((pair.bob_client.stats().duplicates, pair.bob_client.stats().welcomes), (0, 7));
    Ok(())
}

#[tokio::test]
async fn disconnected_sender_resends_and_each_post_is_stored_once() -> Result<()> {
    let mut pair = ClientPair::start().await?;
    let posts: Vec<_> = (0..400).map(|n| (format!("post {n}"), pair.keys.make())).collect();
    let send = try_join_all(posts.iter().map(|(text, key)| pair.ada_client.post(&pair.channel, text, key)));
    let cuts = async {
        for seen in [40, 120, 240] {
            let first = pair.bob_client.cursors()[&pair.channel];
            pair.bob_client.applied(&pair.channel, first + seen / 10).await?;
            pair.ada_client.disconnect();
        }
        Ok(())
    };
    let (acks, ()) = step("400 posts and three cuts", async { futures::try_join!(send, cuts) }).await??;
    let mut seqs: Vec<u64> = acks.iter().map(|ack| ack.seq).collect();
    seqs.sort_unstable();
    let last = *seqs.last().expect("400 acks");
    step("the last event", pair.bob_client.applied(&pair.channel, last)).await??;
    let events = pair.bob_client.events(&pair.channel);
    assert_eq!(events.iter().map(|event| event.seq).collect::<Vec<_>>(), seqs);
    for (ack, (_, key)) in acks.iter().zip(&posts) {
        let found = events.iter().filter(|event| event.key == *key).map(|event| event.seq);
        assert_eq!(found.collect::<Vec<_>>(), [ack.seq]);
    }
    Ok(())
}

#[tokio::test]
async fn retry_after_a_restart_is_deduplicated_and_other_content_is_refused() -> Result<()> {
    let ClientPair { node, channel, ada, ada_client, bob_client, mut keys, .. } = ClientPair::start().await?;
    let key = keys.make();
    let first = step("an ack", ada_client.post(&channel, "once", &key)).await??;
    let again = step("an ack", ada_client.post(&channel, "once", &key)).await??;
    assert_eq!((again.seq, again.us, again.retried), (first.seq, first.us, true));
    let node = node.restart().await?;
    let client = node.client_in(&ada, WireForm::Json).await?;
    let again = step("an ack", client.post(&channel, "once", &key)).await??;
    assert_eq!((again.seq, again.us, again.retried), (first.seq, first.us, true));
    let other = step("a refusal", client.post(&channel, "twice", &key)).await?;
    let Err(ClientError::Refused(refused)) = other else { panic!("not refused: {other:?}") };
    assert_eq!((&refused.code[..], &refused.state[..]), ("idempotency_key_reused", "not_applied"));
    let edit = step("a refusal", client.edit(&channel, first.us, "once", &key)).await?;
    assert!(matches!(&edit, Err(ClientError::Refused(r)) if r.code == "idempotency_key_reused"), "{edit:?}");
    // Keys are scoped to their sender, so Bob's post with the same key is a new post.
    bob_client.move_to(node.url());
    let bobs = step("an ack", bob_client.post(&channel, "once", &key)).await??;
    assert_eq!((bobs.seq, bobs.retried), (first.seq + 1, false));
    Ok(())
}

#[tokio::test]
async fn a_client_resumes_over_a_restart_by_its_cursors() -> Result<()> {
    let ClientPair { node, channel, ada_client, bob_client, .. } = ClientPair::start().await?;
    let first = acked(&ada_client, &channel, "before").await?;
    step("the first event", bob_client.applied(&channel, first.seq)).await??;
    let node = node.restart().await?;
    ada_client.move_to(node.url());
    bob_client.move_to(node.url());
    let last = acked(&ada_client, &channel, "after").await?;
    assert_eq!(last.seq, first.seq + 1);
    step("the last event", bob_client.applied(&channel, last.seq)).await??;
    let events = bob_client.events(&channel);
    assert_eq!(events.iter().map(|event| event.seq).collect::<Vec<_>>(), [first.seq, last.seq]);
    assert!(events[0].us < events[1].us && events[0].epoch < events[1].epoch, "{events:?}");
    Ok(())
}

/// Posts `count` messages as fast as the node accepts them, from clients without subscriptions. Returns the last `seq`.
async fn fill(node: &Node, channel: &str, count: usize) -> Result<u64> {
    const SENDERS: usize = 4;
    let mut senders = Vec::new();
    for n in 0..SENDERS {
        let person = node.person(&format!("sender{n}")).await?;
        node.join(channel, &person).await?;
        senders.push(connected(ClientOptions { manual: true, ..node.options(&person) }).await?);
    }
    let mut tail = 0;
    let mut sent = 0;
    while sent < count {
        // Each post has its own timeout, so a hang is detected early.
        let batch = (count - sent).min(2000);
        let post =
            async |n: usize| acked(&senders[n % SENDERS], channel, &format!("post {}", sent + n)).await;
        let acks = try_join_all((0..batch).map(post)).await?;
        tail = acks.iter().map(|ack| ack.seq).max().unwrap_or(tail);
        sent += batch;
    }
    Ok(tail)
}

/// Resumes a client at `from`, and checks the events that it receives and the number of store reads.
async fn catch_up(node: &Node, options: ClientOptions, channel: &str, from: u64, tail: u64) -> Result<()> {
    let before = node.metric(READS).await?;
    let returns = node.metric(RECONNECTS).await?;
    let cursors = vec![(channel.to_owned(), from)];
    let client: Client = connected(ClientOptions { cursors, ..options }).await?;
    let mut next = from;
    while next < tail {
        next = (next + 2000).min(tail);
        step("the next events", client.applied(channel, next)).await??;
    }
    let events = client.events(channel);
    let dense = events.iter().zip(from + 1..).all(|(event, seq)| event.seq == seq);
    ensure!(dense && events.len() as u64 == tail - from, "{} events", events.len());
    ensure!(client.stats().duplicates == 0, "{:?}", client.stats());
    ensure!(node.metric(RECONNECTS).await? == returns + 1.0, "a client with a cursor counts as a reconnect");
    let reads = node.metric(READS).await? - before;
    let least = (tail - from).div_ceil(READ_EVENTS as u64) as f64;
    println!("{} events by {reads} reads of the store", events.len());
    ensure!(reads <= least + READS_SPARE, "{reads} reads, at least {least} are needed");
    let posts = events.iter().filter(|event| matches!(event.body, Some(Body::Posted(_)))).count();
    ensure!(posts == LAG_EVENTS, "{posts} posts");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_resumes_from_100k_events_back_also_after_a_restart_by_bounded_reads() -> Result<()> {
    let node = Node::acme(&[]).await?;
    let (reader, channel) = node.person_in("reader", "far").await?;
    let client = node.client(&reader).await?;
    let from = client.cursors()[&channel];
    client.close();
    let tail = fill(&node, &channel, LAG_EVENTS).await?;
    catch_up(&node, node.options(&reader), &channel, from, tail).await?;
    let node = node.restart().await?;
    let json = ClientOptions { form: WireForm::Json, ..node.options(&reader) };
    catch_up(&node, json, &channel, from, tail).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn expired_cursor_gets_skip_to_and_history_has_the_rest() -> Result<()> {
    // Retain only the newest two buckets.
    let node = Node::acme(&[("WAGGLE_ACTORS__RESUME_WINDOW_HOURS", "0")]).await?;
    let (reader, channel) = node.person_in("reader", "old").await?;
    let client = node.client(&reader).await?;
    let from = client.cursors()[&channel];
    client.close();
    let tail = fill(&node, &channel, BUCKETS * BUCKET_EVENTS).await?;
    let cursors = vec![(channel.clone(), tail)];
    let asking = connected(ClientOptions { manual: true, cursors, ..node.options(&reader) }).await?;
    // The newest two buckets remain. Older ones are dropped one at a time.
    let bucket = BUCKET_EVENTS as u64;
    let retained_from = ((tail - 1) / bucket - 1) * bucket + 1;
    let dropped = async || Ok(asking.range(&channel, from, 1).await?.events[0].seq >= retained_from);
    eventually("the oldest rows to be dropped", dropped).await?;
    let client = node.client_from(&reader, &channel, from).await?;
    step("the tail", client.applied(&channel, tail)).await??;
    let skips = client.notices(1, |notice| matches!(notice, Say::SkipTo(_))).await?;
    let [Say::SkipTo(skip)] = &skips[..] else { panic!("one skip_to: {skips:?}") };
    assert!(skip.channel == channel && skip.seq > from + 1 && skip.seq == retained_from, "{skip:?}");
    let seqs: Vec<u64> = client.events(&channel).iter().map(|event| event.seq).collect();
    assert_eq!(seqs, (skip.seq..=tail).collect::<Vec<_>>());
    let page = json!({ "channel": channel, "oldest": "0.000001", "limit": 20 });
    let oldest = node.ok("conversations.history", &reader.token, page).await?;
    let first_us = client.events(&channel)[0].us;
    let older = |message: &&Value| {
        let us = message["ts"].as_str().and_then(proto::ts::parse);
        message["subtype"].is_null() && us.is_some_and(|us| us < first_us)
    };
    let older = elements(&oldest["messages"]).filter(older).count();
    assert_eq!(older, 15, "the views keep what the log has dropped: five joins, then posts");
    Ok(())
}

#[tokio::test]
async fn clients_find_a_node_that_stops_and_comes_back() -> Result<()> {
    let ClientPair { node, channel, ada, ada_client, .. } = ClientPair::start().await?;
    let first = acked(&ada_client, &channel, "before").await?;
    let data: Arc<ScratchDir> = node.data.clone();
    let drained_client = node.client(&ada).await?;
    let stopping = node.stop();
    let gone = drained_client.notices(1, |notice| matches!(notice, Say::GoAway(_)));
    let (gone, code) = step("a stop", async { futures::join!(gone, stopping) }).await?;
    let [Say::GoAway(away)] = &gone?[..] else { panic!("one go_away") };
    assert!(Duration::from_millis(away.delay_ms.into()) <= Duration::from_secs(15), "{away:?}");
    assert_eq!(code?, 0);
    let node = Node::serve(serve_options(&[]).on(data)).await?;
    ada_client.move_to(node.url());
    let last = acked(&ada_client, &channel, "after").await?;
    assert_eq!(last.seq, first.seq + 1);
    Ok(())
}
