//! Long logs: changes during a replay, and retention of old events.

use super::{follow, unfollow};
use crate::prelude::in_process::*;
use actors_conversations::read_marks;
use actors_store::BUCKET_ROWS;
use proto::ts::Micros;

async fn fill(node: &LocalNode, channel: &str, mut count: u64) {
    while count > 0 {
        let some = count.min(500);
        join_all((0..some).map(|_| node.apply("ann", channel, post_op("x")))).await;
        count -= some;
    }
}

#[test]
fn resubscribing_from_an_older_cursor_during_a_replay_skips_nothing() {
    // No recent events are cached, so every replay reads the store and takes some time.
    let config = Config { channel_recent_max: 1, ..LocalNode::config() };
    LocalNode::run_with(config, async |node| {
        let channel = node.channel_of("team", &["ann", "bob"]).await;
        fill(node, &channel, 3000).await;
        let mut bob = node.connect("bob", &[(&channel, 1000)]).await;
        for _ in 0..20 {
            bob.send(unfollow(&channel)).await;
            bob.request(follow(&channel, 1)).await;
        }
        let events = bob.events(&channel, 3001).await;
        let after_all = events.iter().rposition(|event| event.seq == 2).expect("the replay restarted");
        assert_eq!(seqs_of(&events[after_all..]), Vec::from_iter(2..=3001));
        assert_eq!(bob.skips, [], "nothing was dropped from this log");
    });
}

#[test]
fn full_buckets_leave_the_log_while_the_channel_is_hot() {
    let config = Config { resume_window_hours: 0, ..LocalNode::config() };
    LocalNode::run_with(config, async |node| {
        let channel = node.channel_of("team", &["ann"]).await;
        fill(node, &channel, 2 * BUCKET_ROWS + 10).await;
        let first = async || node.store.log(&node.log(&channel), 0, 1).await.unwrap().first;
        node.until("the first bucket is dropped", async || first().await == BUCKET_ROWS + 1).await;
    });
}

/// Makes bob leave at `left_seq`, and drops the log's first bucket. Returns the seqs that he then receives from a
/// cursor in that bucket.
async fn replay_for_former_member(node: &LocalNode, left_seq: u64) -> Vec<u64> {
    let channel = node.channel_of("team", &["ann", "bob"]).await;
    let fence = node.channel_of("fence", &["ann", "bob"]).await;
    let last = node.post_as("ann", &fence, "replayed after the other").await;
    fill(node, &channel, left_seq - 2).await;
    assert_eq!(node.apply("bob", &channel, Operation::Leave).await.seq, left_seq);
    fill(node, &channel, 10).await;
    super::privacy::wait_for_leave(node).await;
    assert_eq!(node.store.retain_log(&node.log(&channel), Micros::MAX, 1).await, Ok(1));

    let mut bob = node.connect("bob", &[(&channel, 1)]).await;
    while bob.skips.is_empty() {
        bob.receive().await;
    }
    // A session has one catch-up read at a time, so this one follows the read that continues after the skip.
    bob.send(unfollow(&fence)).await;
    bob.request(follow(&fence, 1)).await;
    bob.events(&fence, last.seq).await;
    seqs_of(&bob.received(&channel))
}

#[test]
fn former_member_whose_leave_has_expired_gets_no_later_event() {
    LocalNode::run(async |node| assert_eq!(replay_for_former_member(node, BUCKET_ROWS).await, [0_u64; 0]));
}

#[test]
fn former_member_whose_cursor_has_expired_gets_the_events_up_to_the_leave() {
    LocalNode::run(async |node| {
        assert_eq!(replay_for_former_member(node, BUCKET_ROWS + 2).await, [BUCKET_ROWS + 1, BUCKET_ROWS + 2]);
    });
}

#[test]
fn unread_count_works_for_a_message_dropped_from_the_log() {
    LocalNode::run(async |node| {
        let channel = node.channel_of("team", &["ann"]).await;
        let first = node.post_as("ann", &channel, "x").await.us;
        fill(node, &channel, 3999).await;
        let marked = node.post_as("ann", &channel, "x").await.us;
        node.post_as("ann", &channel, "<!here> it is").await;
        node.apply("ann", &channel, reply_op(marked, "counts for nobody", false)).await;
        node.apply("bob", &channel, Operation::Join).await;
        let target_us = node.post_as("ann", &channel, "is gone").await.us;
        node.apply("ann", &channel, Operation::Delete { target_us }).await;
        fill(node, &channel, 198).await;
        assert_eq!(unread(node, &channel, marked).await, (200, 1), "the log also counts deleted messages");
        assert_eq!(node.store.retain_log(&node.log(&channel), Micros::MAX, 1).await, Ok(1));
        assert_eq!(unread(node, &channel, first).await, (4199, 1));
        assert_eq!(unread(node, &channel, marked).await, (199, 1));
    });
}

/// Marks the channel as read up to `us`. Returns ann's counts of unread messages and unread broadcast mentions.
async fn unread(node: &LocalNode, channel: &str, us: Micros) -> (u64, u64) {
    let log = node.log(channel);
    let id = log.channel.conversation().unwrap();
    read_marks::mark(&node.context, &node.login("ann"), id, String::new(), us).await.unwrap();
    let (_, head) = node.store.head(&log).await.unwrap().unwrap();
    let marks = node.store.marks(&node.workspace, &user_id("ann")).await.unwrap();
    let (_, mark) = marks.into_iter().find(|(marked, _)| marked == id).unwrap();
    (head.countable - mark.countable, head.broadcast - mark.broadcast)
}
