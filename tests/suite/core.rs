//! Tests one node's actors over the in-memory store and in-process sockets, by what clients observe.

mod activation;
mod ahead_of_tail;
mod audit_log;
mod balancing;
mod batcher;
mod clock;
mod consumer_cursors;
mod damaged_consumer;
mod deactivated_timers;
mod follow_ups;
mod forward;
mod limits;
mod liveness;
mod long_logs;
mod lost_replies;
mod memory;
mod partial_requests;
mod passive;
mod pause_resume;
mod privacy;
mod read_costs;
mod replay_size;
mod retention;
mod rollback;
mod store_faults;
mod store_outage;
mod ticks;
mod typing;

use crate::fixtures::local_client::LocalClient;
use crate::prelude::in_process::*;
use actors_channel::channel::subscribers::GatewaySink;
use actors_channel::relay_message::RelayMessage;
use proto::v1;
use proto::v1::client_frame::Frame as Ask;
use proto::v1::server_frame::Frame as Say;
use tokio::sync::mpsc;

fn post(channel: &str, key: &str, text: &str) -> Ask {
    let content = Some(text_content(text));
    Ask::Post(v1::Post { channel: channel.into(), key: key.into(), content, ..v1::Post::default() })
}

fn follow(channel: &str, seq: u64) -> Ask {
    Ask::Follow(v1::Follow { cursors: vec![v1::Cursor { channel: channel.into(), seq }] })
}

fn unfollow(channel: &str) -> Ask {
    Ask::Unfollow(v1::Unfollow { channels: vec![channel.into()] })
}

/// Waits until the session has handled all earlier frames.
async fn ping(client: &mut LocalClient) {
    let pong = client.request(Ask::Ping(v1::Ping::default())).await;
    assert!(matches!(pong, Say::Pong(_)), "{pong:?}");
}

/// Posts as ann, and waits until the client has the event.
async fn post_and_receive(node: &LocalNode, client: &mut LocalClient, channel: &str, text: &str) {
    let seq = Box::pin(node.post_as("ann", channel, text)).await.seq;
    client.events(channel, seq).await;
}

/// Creates a channel of ann and bob, and connects both.
async fn connected_pair(node: &LocalNode) -> (String, LocalClient, LocalClient) {
    let channel = node.channel_of("team", &["ann", "bob"]).await;
    (channel, Box::pin(node.connect("ann", &[])).await, Box::pin(node.connect("bob", &[])).await)
}

/// Counts the mentions of a message in a user's log.
async fn mentions(node: &LocalNode, name: &str, us: u64) -> usize {
    let bodies = node.events(&node.user_log(name)).await.into_iter().filter_map(|event| event.body);
    bodies.filter(|body| matches!(body, Body::Mentioned(mention) if mention.target_us == us)).count()
}

async fn acked(client: &mut LocalClient, ask: Ask) -> v1::Ack {
    match client.request(ask).await {
        Say::Ack(ack) => ack,
        other => panic!("expected an ack, got {other:?}"),
    }
}

async fn refused(client: &mut LocalClient, ask: Ask) -> String {
    match client.request(ask).await {
        Say::Refused(refused) => refused.code,
        other => panic!("expected a refusal, got {other:?}"),
    }
}

#[test]
fn a_post_reaches_every_member_in_the_same_order_and_once() {
    LocalNode::run(async |node| {
        let (channel, mut ann, mut bob) = connected_pair(node).await;
        for number in 0..20 {
            let client = if number % 2 == 0 { &mut ann } else { &mut bob };
            let ack = acked(client, post(&channel, &format!("k{number}"), &format!("m{number}"))).await;
            assert_eq!(ack.seq, number + 2, "seq is dense after `created`");
        }
        let expected: Vec<String> = (0..20).map(|number| format!("m{number}")).collect();
        for client in [&mut ann, &mut bob] {
            let events = client.events(&channel, 21).await;
            assert_eq!(events.iter().filter_map(text_of).collect::<Vec<_>>(), expected);
            assert!(events.windows(2).all(|two| two[1].seq == two[0].seq + 1 && two[1].us > two[0].us));
        }
    });
}

#[test]
fn a_retry_is_neither_stored_nor_delivered_twice_and_a_reused_key_is_an_error() {
    LocalNode::run(async |node| {
        let channel = node.channel_of("team", &["ann"]).await;
        let mut ann = node.connect("ann", &[]).await;
        let first = acked(&mut ann, post(&channel, "key", "once")).await;
        let again = acked(&mut ann, post(&channel, "key", "once")).await;
        assert_eq!((again.seq, again.us, again.retried), (first.seq, first.us, true));
        assert_eq!(refused(&mut ann, post(&channel, "key", "twice")).await, "idempotency_key_reused");
        let last = acked(&mut ann, post(&channel, "other", "next")).await;
        assert_eq!(last.seq, first.seq + 1);
    });
}

#[test]
fn a_client_resumes_from_its_cursor_and_meets_live_events_without_a_gap() {
    LocalNode::run(async |node| {
        let channel = node.channel_of("team", &["ann", "bob"]).await;
        let mut ann = node.connect("ann", &[]).await;
        for number in 0..3000 {
            acked(&mut ann, post(&channel, &format!("k{number}"), &format!("m{number}"))).await;
        }
        let mut bob = node.connect("bob", &[(&channel, 1)]).await;
        for number in 3000..3050 {
            acked(&mut ann, post(&channel, &format!("k{number}"), &format!("m{number}"))).await;
        }
        assert_eq!(seqs_of(&bob.events(&channel, 3051).await), Vec::from_iter(2..=3051));
    });
}

#[test]
fn a_panic_in_one_channel_touches_no_other_and_loses_nothing() {
    LocalNode::run(async |node| {
        let sick = node.channel_of("sick", &["ann"]).await;
        let well = node.channel_of("well", &["ann"]).await;
        let mut ann = node.connect("ann", &[]).await;
        for round in 0..5 {
            acked(&mut ann, post(&sick, &format!("s{round}"), "before")).await;
            node.panic(&sick);
            let ack = acked(&mut ann, post(&sick, &format!("t{round}"), "after")).await;
            assert_eq!(ack.seq, 3 + 2 * round, "nothing lost, nothing doubled");
            acked(&mut ann, post(&well, &format!("w{round}"), "meanwhile")).await;
        }
        let events = ann.events(&sick, 11).await;
        assert_eq!(events.len(), 10);
    });
}

#[test]
fn delivery_stops_at_a_leave_and_starts_at_a_join() {
    LocalNode::run(async |node| {
        let (channel, mut ann, mut bob) = connected_pair(node).await;
        acked(&mut ann, post(&channel, "k1", "to both")).await;
        let leave = Ask::Leave(v1::Leave { channel: channel.clone(), key: "leave".into() });
        let left = acked(&mut bob, leave).await;
        acked(&mut ann, post(&channel, "k2", "to ann")).await;
        assert_eq!(refused(&mut bob, post(&channel, "k3", "not a member")).await, "not_in_channel");
        let join = Ask::Join(v1::Join { channel: channel.clone(), key: "join".into() });
        let joined = acked(&mut bob, join).await;
        acked(&mut ann, post(&channel, "k4", "to both again")).await;
        let seen = seqs_of(&bob.events(&channel, joined.seq + 1).await);
        assert_eq!(seen, vec![2, left.seq, joined.seq, joined.seq + 1]);
    });
}

#[test]
fn edits_reactions_threads_and_deletions_follow_the_rules() {
    LocalNode::run(async |node| {
        let (channel, mut ann, mut bob) = connected_pair(node).await;
        let parent = acked(&mut ann, post(&channel, "p", "parent")).await;
        let reply = |key: &str| {
            let channel = channel.clone();
            let key = key.into();
            let content = Some(text_content("reply"));
            Ask::Post(v1::Post { channel, key, content, thread_us: parent.us, reply_broadcast: false })
        };
        let first = acked(&mut bob, reply("r1")).await;
        let second = acked(&mut bob, reply("r2")).await;
        let edit = |us: u64| {
            let content = Some(text_content("edited"));
            Ask::Edit(v1::Edit { channel: channel.clone(), key: String::new(), target_us: us, content })
        };
        assert_eq!(refused(&mut bob, edit(parent.us)).await, "cant_update_message");
        acked(&mut ann, edit(parent.us)).await;
        let react = || {
            let channel = channel.clone();
            let name = "tada".to_owned();
            Ask::React(v1::React { channel, key: String::new(), target_us: parent.us, name })
        };
        acked(&mut bob, react()).await;
        assert_eq!(refused(&mut bob, react()).await, "already_reacted");
        let delete =
            |us: u64| Ask::Delete(v1::Delete { channel: channel.clone(), key: String::new(), target_us: us });
        acked(&mut bob, delete(second.us)).await;
        let log = node.log(&channel);
        let row = node.store.message(&log, parent.us).await.unwrap().unwrap();
        assert_eq!((row.reply_count, row.latest_reply_us), (1, first.us));
        assert_eq!(row.content.unwrap().text, "edited");
        acked(&mut ann, delete(parent.us)).await;
        let stone = node.store.message(&log, parent.us).await.unwrap().unwrap();
        assert_eq!((stone.kind(), stone.content), (v1::MessageKind::Tombstone, None));
        let events = node.events(&log).await;
        let redacted = events.iter().filter_map(privacy::content_of).filter(|content| content.redacted);
        assert_eq!(redacted.count(), 3, "the parent's post and edit, and the deleted reply");
    });
}

#[test]
fn a_slow_reader_is_dropped_to_its_cursor_and_misses_nothing() {
    LocalNode::run(async |node| {
        let (channel, mut ann, mut bob) = connected_pair(node).await;
        bob.stop_reading();
        for number in 0..2000 {
            acked(&mut ann, post(&channel, &format!("k{number}"), "flood")).await;
        }
        bob.read_again();
        assert_eq!(seqs_of(&bob.events(&channel, 2001).await), Vec::from_iter(2..=2001));
        assert!(bob.lagged > 0, "the queue was bounded, so it must have overflowed");
    });
}

#[test]
fn another_workspaces_conversation_does_not_exist() {
    LocalNode::run(async |node| {
        let channel = node.channel_of("team", &["ann"]).await;
        let outsider = node.user_of_other_workspace().await;
        let log = LogId::new(outsider.0.clone(), node.log(&channel).channel);
        let verb = post_op("hello?");
        let refused = node.context.execute(log, Command::by(&outsider.1, verb)).await.unwrap_err();
        assert_eq!(refused, Refusal::Named("channel_not_found"));
    });
}

#[test]
fn subscription_of_a_closed_gateway_is_refused_and_does_not_replace_a_newer_one() {
    LocalNode::run(async |node| {
        let channel = node.channel_of("team", &["ann"]).await;
        let log = node.log(&channel);
        let router = &node.context.router;
        let (relay, mut received) = mpsc::channel(16);
        let gone = GatewaySink::new("g", relay.clone());
        let back = GatewaySink::new("g", relay);
        gone.close();
        assert!(router.subscribe(&log, &gone).await.is_err());
        node.post_as("ann", &channel, "one").await;
        assert!(received.try_recv().is_err(), "there is no subscriber");
        router.subscribe(&log, &back).await.unwrap();
        assert!(router.subscribe(&log, &gone).await.is_err());
        node.post_as("ann", &channel, "two").await;
        assert!(matches!(received.recv().await, Some(RelayMessage::Deliver(_))));
    });
}
