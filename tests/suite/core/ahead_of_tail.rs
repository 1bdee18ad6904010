//! Cursors that are ahead of their log's known tail, and logs that are ahead of their slot's owner.
//!
//! A valid cursor causes no duplicate events, and an invalid cursor causes no missed events.

use super::{follow, unfollow};
use crate::prelude::in_process::*;
use actors_channel::router::Router;
use cluster::ownership::claims::{Claim, ClaimOutcome, partition};
use proto::v1::server_frame::Frame as Say;
use proto::v1::{ConversationJoined, Cursor, JoinedRow, SlotRow};

#[test]
fn cursor_beyond_the_tail_is_reset_to_the_tail() {
    LocalNode::run(async |node| {
        let channel = node.channel_of("team", &["ann", "bob"]).await;
        let own = format!("user:{}", user_id("bob"));
        let health =
            async || Box::pin(node.inner.operate("cluster.health", &Value::Null)).await.unwrap().to_string();
        node.connect("bob", &[(&channel, 1)]).await;
        assert!(!health().await.contains("mark-restored"));

        for beyond in [u64::MAX, 1000] {
            let last = node.post_as("ann", &channel, "before").await.seq;
            let mut bob = node.connect("bob", &[(&channel, beyond), (&own, beyond)]).await;
            assert_eq!(bob.start_position(&channel), Some(last));
            let (_, head) = node.store.head(&node.log(&own)).await.unwrap().unwrap();
            assert_eq!(bob.start_position(&own), Some(head.tail));
            node.post_as("ann", &channel, "after").await;
            assert_eq!(seqs_of(&bob.events(&channel, last + 1).await), [last + 1]);

            bob.send(unfollow(&channel)).await;
            let Say::Following(following) = bob.request(follow(&channel, beyond)).await else {
                panic!("expected the follow request to succeed")
            };
            assert_eq!(following.tails, [Cursor { channel: channel.clone(), seq: last + 1 }]);
            node.post_as("ann", &channel, "at last").await;
            assert_eq!(seqs_of(&bob.events(&channel, last + 2).await), [last + 1, last + 2]);
        }
        assert_contains(&health().await, &["(users: 1)", "waggle admin store mark-restored"]);
    });
}

/// Appends as another owner whose epoch exceeds the log's by `higher`. Returns the new event's `seq`.
async fn append_as_other_owner(node: &LocalNode, channel: &str, higher: u64) -> u64 {
    append_in_epoch(node, next_append(&*node.store, &node.log(channel), None).await, higher).await
}

async fn append_in_epoch(node: &LocalNode, mut append: Append, higher: u64) -> u64 {
    append.epoch += higher;
    append.events[0].epoch = append.epoch;
    assert_eq!(node.store.append(append.clone()).await, Ok(Appended::Applied));
    append.tail + 1
}

#[test]
fn log_with_a_higher_epoch_raises_its_slots_epoch() {
    LocalNode::run(async |node| {
        let channel = node.channel_of("team", &["ann"]).await;
        let before = node.post_as("ann", &channel, "here").await.seq;
        let epoch = async || node.store.head(&node.log(&channel)).await.unwrap().unwrap().1.epoch;
        let own = epoch().await;
        assert_eq!(append_as_other_owner(node, &channel, 5).await, before + 1);
        assert_eq!(node.post_as("ann", &channel, "lifted").await.seq, before + 2);
        let lifted = epoch().await;
        assert!(lifted >= own + 5, "{own} became {lifted}");
        assert_eq!(node.post_as("ann", &channel, "once").await.seq, before + 3);
        assert_eq!(epoch().await, lifted, "the slot's epoch is raised only once");
    });
}

#[test]
fn in_memory_decision_is_redone_if_the_log_has_advanced() {
    LocalNode::run(async |node| {
        let name = node.channel_of("team", &["ann", "bob"]).await;
        let bob = user_id("bob");
        let channel = ConversationId::parse(&name).unwrap();
        let own = format!("user:{bob}");
        let row = async || node.joined("bob").await.pop().map(|(_, row)| row);
        node.apply("bob", &name, Operation::Leave).await;
        node.until("bob's own log knows of it", async || row().await.is_some_and(|row| row.left)).await;
        // A previous owner's append commits after the new actor has loaded the log, but before it has written anything.
        node.panic(&own);
        node.wait_for_mailbox(&own).await;
        let joined = ConversationJoined { channel: name.clone(), seq: 90, kind: 0 };
        let mut late =
            next_append(&*node.store, &node.log(&own), Some(Body::ConversationJoined(joined))).await;
        let back = JoinedRow { seq: 90, ..JoinedRow::default() };
        late.views.push(ViewWrite::Joined { channel: channel.clone(), row: back });
        append_in_epoch(node, late, 0).await;
        let left = Command::system(format!("left:{name}:91"), Operation::NoteLeft { channel, seq: 91 });
        node.context.execute(node.log(&own), left).await.unwrap();
        let found = row().await.unwrap();
        assert_eq!((found.left, found.seq, found.left_seq), (true, 90, 91));
    });
}

#[test]
fn replay_includes_a_previous_owners_late_append() {
    // With a hook, the node has the store to itself, so no delayed tail check hides a missing read.
    LocalNode::run_with_hook(LocalNode::config(), &ReadFaults::default(), async |node| {
        for (name, behind) in [("level", false), ("behind", true)] {
            let channel = node.channel_of(name, &["ann"]).await;
            let log = node.log(&channel);
            let before = node.post_as("ann", &channel, "before").await.seq;
            node.panic(&channel);
            node.wait_for_mailbox(&channel).await;
            let mut after = if behind { 0 } else { before };
            // In the second round, the owner has the first round's event in memory.
            for _ in 0..2 {
                let late = append_as_other_owner(node, &channel, 0).await;
                let read = node.context.router.read(&log, after, 10);
                let replay = step("the replay", read).await.unwrap().unwrap();
                assert_eq!((replay.events.last().unwrap().event.seq, replay.tail), (late, late));
                after = late;
            }
            let tail = node.context.router.read(&log, after, 10).await.unwrap().tail;
            assert_eq!(tail, after, "the owner knows the new tail");
        }
    });
}

#[test]
fn caught_up_replay_needs_no_store_read_once_the_owner_has_written() {
    let hook = ReadFaults::default();
    LocalNode::run_with_hook(LocalNode::config(), &hook, async |node| {
        let channel = node.channel_of("team", &["ann"]).await;
        let last = node.post_as("ann", &channel, "here").await.seq;
        hook.counts.take();
        let replay = node.context.router.read(&node.log(&channel), last, 10).await.unwrap();
        assert_eq!((replay.events.len(), replay.tail), (0, last));
        let reads = hook.counts.take();
        assert!(["head", "heads", "log"].iter().all(|name| !reads.contains_key(name)), "{reads:?}");
    });
}

/// Gives the channel's slot to another node. Returns the new epoch.
async fn claim_as_other_owner(node: &LocalNode, channel: &str) -> u64 {
    let slot = Router::slot(&node.log(channel));
    let rows = node.claims.read(partition(slot)).await.unwrap();
    let (_, row) = rows.into_iter().find(|(of, _)| *of == slot).unwrap();
    let to = SlotRow { epoch: row.epoch + 1, node: "n2".into(), boot: 2, cell: row.cell };
    let taken = node.claims.claim(vec![Claim { slot, from_epoch: row.epoch, to }]).await;
    assert_eq!(taken, Ok(vec![ClaimOutcome::Applied]));
    row.epoch + 1
}

/// A shared store that cannot list the recently active logs until the flag is set.
#[derive(Clone, Default)]
struct DelayedRecovery(Arc<AtomicBool>);

impl StoreHook for DelayedRecovery {
    fn delay(&self, name: &'static str) -> Option<BoxFuture<'static, Result<(), StoreError>>> {
        (name == "last_active" && !self.0.load(Relaxed)).then(|| ready(Err(StoreError::Busy)).boxed())
    }
    fn is_shared(&self) -> bool {
        true
    }
}

#[test]
fn late_append_before_the_takeovers_first_read_is_delivered() {
    let store = MemoryStore::new();
    let recovery = DelayedRecovery::default();
    let mut channel = String::new();
    LocalNode::run_over(LocalNode::config(), store.clone(), async |node| {
        channel = node.channel_of("team", &["ann"]).await;
        claim_as_other_owner(node, &channel).await;
    });
    LocalNode::run_over(LocalNode::config(), HookedStore::new(store, recovery.clone()), async |node| {
        let mut ann = node.connect("ann", &[]).await;
        let late = append_as_other_owner(node, &channel, 0).await;
        assert_eq!(ann.start_position(&channel), Some(late - 1));
        recovery.0.store(true, Relaxed);
        assert_eq!(seqs_of(&ann.events(&channel, late).await), [late]);
    });
}

#[test]
fn owner_stops_writing_after_its_slot_is_taken_over() {
    LocalNode::run(async |node| {
        let channel = node.channel_of("team", &["ann"]).await;
        let before = node.post_as("ann", &channel, "here").await.seq;
        let epoch = claim_as_other_owner(node, &channel).await;
        assert_eq!(append_as_other_owner(node, &channel, 1).await, before + 1);
        let refused = node.execute_as("ann", &channel, post_op("nobody's")).await;
        assert!(matches!(refused, Err(Refusal::Unavailable(_) | Refusal::Unknown)), "{refused:?}");
        let (_, head) = node.store.head(&node.log(&channel)).await.unwrap().unwrap();
        assert_eq!((head.tail, head.epoch), (before + 1, epoch));
    });
}

#[test]
fn cursor_ahead_of_a_stale_tail_is_accepted_without_duplicates() {
    LocalNode::run(async |node| {
        let channel = node.channel_of("team", &["ann", "bob"]).await;
        let mut ann = node.connect("ann", &[]).await;
        let last = node.post_as("ann", &channel, "here").await.seq;
        ann.events(&channel, last).await;
        // Another node appends an event, and bob receives it there.
        let seq = append_as_other_owner(node, &channel, 0).await;
        let mut bob = node.connect("bob", &[(&channel, seq)]).await;
        assert_eq!(bob.start_position(&channel), Some(seq));
        assert_eq!(node.post_as("ann", &channel, "there").await.seq, seq + 1);
        assert_eq!(seqs_of(&bob.events(&channel, seq + 1).await), [seq + 1]);
        assert_eq!(seqs_of(&ann.events(&channel, seq + 1).await), [last, seq, seq + 1]);
    });
}
