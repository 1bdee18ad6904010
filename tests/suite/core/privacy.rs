//! Event visibility: an event reaches only users who were members at its `seq`, and deleted content reaches no one.

use super::{follow, unfollow};
use crate::prelude::*;
use actors_channel::config::Config;
use actors_context::Context;
use actors_conversations::create_conversation;
use actors_conversations::create_conversation::NewConversation;
use actors_model::command::Operation;
use actors_store::StoreError;
use futures::FutureExt;
use futures::future::{BoxFuture, join};
use proto::id::{ChannelId, ConversationId};
use proto::v1::client_frame::Frame as Ask;
use proto::v1::event::Body;
use proto::v1::server_frame::Frame as Say;
use proto::v1::{Content, ConversationKind, Event, JoinedRow, Ping};
use simulations::world::hooked_store::{AppendBlocker, AppendMode, StoreHook};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use tokio::sync::watch;

fn content_of(event: &Event) -> Option<Content> {
    match &event.body {
        Some(Body::Posted(posted)) => posted.content.clone(),
        Some(Body::Edited(edited)) => edited.content.clone(),
        _ => None,
    }
}

#[test]
fn a_deleted_message_is_not_replayed_though_its_channel_is_hot() {
    LocalNode::run(async |node| {
        let channel = node.channel_of("team", &["ann", "bob"]).await;
        let secret = node.post_as("ann", &channel, "secret").await;
        let content = Content { text: "still secret".into(), ..Content::default() };
        node.execute_as("ann", &channel, Operation::Edit { target_us: secret.us, content }).await.unwrap();
        node.post_as("ann", &channel, "no secret").await;
        let gone =
            node.execute_as("ann", &channel, Operation::Delete { target_us: secret.us }).await.unwrap();
        let mut bob = node.connect("bob", &[(&channel, 1)]).await;
        let events = bob.events(&channel, gone.seq).await;
        let seqs: Vec<u64> = events.iter().map(|event| event.seq).collect();
        assert_eq!(seqs, [2, 3, 4, 5], "redacted events keep their positions");
        let contents: Vec<_> = events.iter().filter_map(content_of).collect();
        let redacted = Content { redacted: true, ..Content::default() };
        assert_eq!(contents[..2], [redacted.clone(), redacted]);
        assert_eq!(contents[2].text, "no secret");
    });
}

#[test]
fn a_hot_channel_replays_no_earlier_version_in_any_event_or_context() {
    LocalNode::run(async |node| {
        let channel = node.channel_of("team", &["ann", "bob"]).await;
        let target_us = node.post_as("ann", &channel, "secret").await.us;
        let content = |text: &str| Content { text: text.into(), ..Content::default() };
        let edit = |text| Operation::Edit { target_us, content: content(text) };
        let preview = |text| format!(r#"[{{"from_url":"https://a/","text":"{text}"}}]"#);
        let unfurl = |text| Operation::Unfurl { target_us, attachments: preview(text) };
        let (reply_broadcast, client_msg_id) = (true, String::new());
        for verb in [
            Operation::React { target_us, name: "eyes".into() },
            Operation::Post {
                content: content("reply"),
                thread_us: target_us,
                reply_broadcast,
                client_msg_id,
            },
            edit("another secret"),
            edit("public"),
            unfurl("secret"),
            unfurl("preview"),
        ] {
            node.execute_as("ann", &channel, verb).await.unwrap();
        }
        let cached = node.context.router.read(&node.log(&channel), 1, 100).await.unwrap().events;
        assert!(!format!("{cached:?}").contains("secret"), "{cached:?}");
        let stored = node.store.log(&node.log(&channel), 1, 100).await.unwrap().events;
        let current = Content { attachments: preview("preview"), ..content("public") };
        let gone = Content { redacted: true, ..Content::default() };
        // The author's last edit remains, because it marks the message as edited.
        let expected = [&current, &content("reply"), &gone, &current, &gone, &current].map(Content::clone);
        assert_eq!(Vec::from_iter(stored.iter().filter_map(content_of)), expected);
        assert_eq!(
            Vec::from_iter(cached.iter().filter_map(|delivery| content_of(&delivery.event))),
            expected
        );
    });
}

/// Waits until bob's user log has a membership row that matches `of`. Returns the log's name and tail.
async fn wait_for_membership(node: &LocalNode, of: impl Fn(&JoinedRow) -> bool) -> (String, u64) {
    let (bob, own) = (user_id("bob"), Context::user(&node.workspace, &user_id("bob")));
    let rows = async || node.store.joined(&node.workspace, &bob, None, 10).await.unwrap().rows;
    node.until("bob's user log has the membership", async || rows().await.iter().any(|(_, row)| of(row)))
        .await;
    let (_, head) = node.store.head(&own).await.unwrap().unwrap();
    (own.channel.to_string(), head.tail)
}
async fn wait_for_leave(node: &LocalNode) -> (String, u64) {
    wait_for_membership(node, |row| row.left).await
}

#[test]
fn former_member_replays_only_their_membership_period() {
    LocalNode::run(async |node| {
        let channel = node.channel_of("team", &["ann"]).await;
        let fence = node.channel_of("fence", &["ann", "bob"]).await;
        node.post_as("ann", &channel, "before").await;
        let joined =
            node.execute_as("ann", &channel, Operation::Invite { user: user_id("bob") }).await.unwrap();
        node.post_as("ann", &channel, "with bob").await;
        let left = node.execute_as("bob", &channel, Operation::Leave).await.unwrap();
        node.post_as("ann", &channel, "after").await;
        wait_for_leave(node).await;
        let mut bob = node.connect("bob", &[(&channel, 0)]).await;
        let seqs: Vec<u64> = bob.events(&channel, left.seq).await.iter().map(|event| event.seq).collect();
        assert_eq!(seqs, (joined.seq..=left.seq).collect::<Vec<_>>());
        let mut ann = node.connect("ann", &[]).await;
        let secret = node.post_as("ann", &channel, "long after").await;
        ann.events(&channel, secret.seq).await;
        let last = node.post_as("ann", &fence, "heard later than the other").await;
        bob.events(&fence, last.seq).await;
        assert_eq!(bob.received(&channel).last().map(|event| event.seq), Some(left.seq));
    });
}

#[test]
fn lagging_user_who_rejoined_gets_both_membership_periods_and_nothing_between() {
    LocalNode::run(async |node| {
        let channel = node.channel_of("team", &["ann", "bob"]).await;
        let mut bob = node.connect("bob", &[]).await;
        bob.stop_reading();
        for _ in 0..1000 {
            node.post_as("ann", &channel, "flood").await;
        }
        let left = node.execute_as("bob", &channel, Operation::Leave).await.unwrap();
        node.post_as("ann", &channel, "not for bob").await;
        let back = node.execute_as("bob", &channel, Operation::Join).await.unwrap();
        let last = node.post_as("ann", &channel, "for bob").await;
        wait_for_membership(node, |row| !row.left && row.seq == back.seq).await;
        bob.read_again();
        let seqs: Vec<u64> = bob.events(&channel, last.seq).await.iter().map(|event| event.seq).collect();
        assert_eq!(seqs, (2..=left.seq).chain(back.seq..=last.seq).collect::<Vec<_>>());
        assert!(bob.lagged > 0, "the queue was bounded, so it must have overflowed");
    });
}

#[test]
fn former_member_who_subscribes_twice_gets_events_once() {
    LocalNode::run(async |node| {
        let channel = node.channel_of("team", &["ann", "bob"]).await;
        let fence = node.channel_of("fence", &["ann", "bob"]).await;
        let mut bob = node.connect("bob", &[]).await;
        let began = node.post_as("ann", &channel, "heard at once").await.seq;
        bob.events(&channel, began).await;
        bob.send(unfollow(&channel)).await;
        bob.request(Ask::Ping(Ping::default())).await;
        node.post_as("ann", &channel, "missed").await;
        let left = node.execute_as("bob", &channel, Operation::Leave).await.unwrap().seq;
        wait_for_leave(node).await;
        bob.request(follow(&channel, began)).await;
        bob.events(&channel, left).await;
        let again = bob.request(follow(&channel, began)).await;
        assert!(matches!(&again, Say::Following(following) if following.tails.is_empty()), "{again:?}");
        let last = node.post_as("ann", &fence, "heard later than anything of the other").await;
        bob.events(&fence, last.seq).await;
        let seqs: Vec<u64> = bob.received(&channel).iter().map(|event| event.seq).collect();
        assert!(seqs.is_sorted_by(|one, next| one < next), "{seqs:?}");
        // After unsubscribing, the client may request the same events again.
        bob.send(unfollow(&channel)).await;
        bob.request(follow(&channel, began)).await;
        node.until("it is shown again", async || {
            bob.request(Ask::Ping(Ping::default())).await;
            bob.received(&channel).iter().filter(|event| event.seq == left).count() == 2
        })
        .await;
    });
}

#[test]
fn a_mention_reaches_members_only() {
    LocalNode::run(async |node| {
        // An event's follow-ups run in order of user id, so abe would be notified before bob.
        node.create_workspace(&node.workspace, &["abe"]).await;
        let channel = node.channel_of("team", &["ann", "bob"]).await;
        let text = format!("<@{}> <@{}>", user_id("abe"), user_id("bob"));
        let posted = node.post_as("ann", &channel, &text).await;
        let log = |name: &str| Context::user(&node.workspace, &user_id(name));
        let is_notified = async |name: &str| {
            let events = node.store.log(&log(name), 0, 100).await.unwrap().events;
            events.into_iter().any(|event| match event.body {
                Some(Body::Mentioned(mentioned)) => mentioned.target_us == posted.us,
                _ => false,
            })
        };
        node.until("bob is notified", async || is_notified("bob").await).await;
        assert!(!is_notified("abe").await, "abe is not in the channel");
    });
}

#[test]
fn private_conversation_names_are_visible_only_to_members() {
    LocalNode::run(async |node| {
        let channel = ConversationId::parse(&node.context.mint('C')).unwrap();
        let plan = NewConversation {
            channel: channel.clone(),
            name: "takeover".into(),
            kind: ConversationKind::Private,
            members: vec![user_id("ann")],
        };
        create_conversation::open(&node.context, &node.workspace, None, plan).await.unwrap();
        let log = Context::workspace(&node.workspace);
        let rename = Operation::RenameConversation { channel: channel.clone(), name: "takeover-2".into() };
        let renamed = node.system(log.clone(), rename).await.unwrap();
        create_conversation::run_follow_ups(&node.context, log.clone(), renamed.clone()).await.unwrap();
        let own = log.channel.to_string();
        let mut bob = node.connect("bob", &[(&own, 0)]).await;
        let events = bob.events(&own, renamed.seq).await;
        assert_eq!(events.len() as u64, renamed.seq - 1, "the log stays dense for everybody");
        let text = format!("{events:?}");
        assert!(!text.contains("takeover") && !text.contains(channel.as_str()), "{text}");
        let mut ann = node.connect("ann", &[(channel.as_str(), 0)]).await;
        let events = ann.events(channel.as_str(), 2).await;
        assert!(matches!(&events[0].body, Some(Body::Renamed(renamed)) if renamed.name == "takeover-2"));
    });
}

#[test]
fn leave_applies_to_new_connections_before_the_user_log_has_it() {
    let held = AppendBlocker::new(|log| matches!(log.channel, ChannelId::User(_)));
    LocalNode::run_with_hook(LocalNode::config(), &held, async |node| {
        let channel = node.channel_of("team", &["ann", "bob"]).await;
        let fence = node.channel_of("fence", &["ann", "bob"]).await;
        node.connect("bob", &[]).await; // Waits until bob's user log has both joins.
        held.set_mode(AppendMode::Wait);
        let left = node.execute_as("bob", &channel, Operation::Leave).await.unwrap();
        let mut bob = node.connect("bob", &[(&channel, left.seq)]).await;
        assert!(!bob.follows(&channel), "the member rows take precedence over bob's lagging user log");
        held.set_mode(AppendMode::Pass);
        let (own, known) = wait_for_leave(node).await;
        bob.events(&own, known).await;
        let mut ann = node.connect("ann", &[]).await;
        let secret = node.post_as("ann", &channel, "not for bob").await;
        ann.events(&channel, secret.seq).await;
        let last = node.post_as("ann", &fence, "heard later than the other").await;
        bob.events(&fence, last.seq).await;
        assert_eq!(bob.received(&channel), []);
    });
}

/// A store hook that delays one kind of read while it is enabled.
#[derive(Clone)]
struct DelayedRead {
    question: &'static str,
    late: watch::Sender<bool>,
    was_read: Arc<AtomicBool>,
}

impl DelayedRead {
    fn to(question: &'static str) -> Self {
        Self { question, late: watch::channel(false).0, was_read: Arc::default() }
    }
}

impl StoreHook for DelayedRead {
    fn delay(&self, name: &'static str) -> Option<BoxFuture<'static, Result<(), StoreError>>> {
        let mut late = self.late.subscribe();
        (name == self.question && *late.borrow_and_update()).then(|| {
            self.was_read.store(true, Relaxed);
            async move {
                late.wait_for(|late| !late).await.expect("the test is still running");
                Ok(())
            }
            .boxed()
        })
    }
}

/// Connects bob with the given cursors, and makes him leave while the member rows are being read. Passes the events he
/// received, his starting position and the `seq` of the leave to `judge`.
fn leave_during_handshake(cursors: &'static [u64], check: impl AsyncFn(&[Event], Option<u64>, u64)) {
    let late = DelayedRead::to("memberships");
    LocalNode::run_with_hook(LocalNode::config(), &late, async |node| {
        let channel = node.channel_of("team", &["ann", "bob"]).await;
        let fence = node.channel_of("fence", &["ann", "bob"]).await;
        node.connect("bob", &[]).await; // Waits until bob's user log has both joins.
        late.late.send_replace(true);
        let leaves = async {
            node.until("the rows are read", async || late.was_read.load(Relaxed)).await;
            let left = node.execute_as("bob", &channel, Operation::Leave).await.unwrap();
            let known = wait_for_leave(node).await;
            late.late.send_replace(false);
            (left.seq, known)
        };
        let cursors: Vec<_> = cursors.iter().map(|seq| (channel.as_str(), *seq)).collect();
        let (mut bob, (left, (own, known))) = join(node.connect("bob", &cursors), leaves).await;
        bob.events(&own, known).await;
        // The session acts on the event before it responds to the next request.
        bob.request(Ask::Ping(Ping::default())).await;
        node.post_as("ann", &channel, "not for bob").await;
        let last = node.post_as("ann", &fence, "heard later than the other").await;
        bob.events(&fence, last.seq).await;
        check(&bob.received(&channel), bob.start_position(&channel), left).await;
    });
}

#[test]
fn leave_during_handshake_is_the_last_event_delivered() {
    leave_during_handshake(&[], async |received, began, left| {
        assert_eq!(began, Some(left - 1), "the rows are read when the tail is known");
        assert_eq!(received.iter().map(|event| event.seq).collect::<Vec<_>>(), [left]);
    });
}

#[test]
fn leave_is_the_last_event_delivered_for_a_cursor_beyond_the_tail() {
    leave_during_handshake(&[1000], async |received, began, left| {
        assert_eq!(began, Some(left - 1), "the end is read before the rows");
        assert_eq!(received.iter().map(|event| event.seq).collect::<Vec<_>>(), [left]);
    });
}

#[test]
fn late_join_event_does_not_undo_an_unsubscribe() {
    let late = DelayedRead::to("log");
    let config = Config { channel_recent_max: 1, ..LocalNode::config() };
    LocalNode::run_with_hook(config, &late, async |node| {
        let channel = node.channel_of("team", &["ann", "bob"]).await;
        let fence = node.channel_of("fence", &["ann", "bob"]).await;
        let (own, known) = wait_for_membership(node, |row| row.seq > 0).await;
        late.late.send_replace(true);
        let mut bob = node.connect("bob", &[(&own, 0)]).await;
        node.until("bob's own log is read", async || late.was_read.load(Relaxed)).await;
        bob.send(unfollow(&channel)).await;
        bob.request(Ask::Ping(Ping::default())).await;
        late.late.send_replace(false);
        bob.events(&own, known).await;
        bob.request(Ask::Ping(Ping::default())).await;
        node.post_as("ann", &channel, "put aside").await;
        let last = node.post_as("ann", &fence, "heard later than the other").await;
        bob.events(&fence, last.seq).await;
        assert_eq!(bob.received(&channel), []);
        // A newer membership is subscribed to again.
        node.execute_as("bob", &channel, Operation::Leave).await.unwrap();
        let back = node.execute_as("bob", &channel, Operation::Join).await.unwrap();
        assert_eq!(bob.events(&channel, back.seq).await.len(), 1);
    });
}

#[test]
fn unsubscribe_before_the_join_event_prevents_the_subscription() {
    let late = DelayedRead::to("log");
    let config = Config { channel_recent_max: 1, ..LocalNode::config() };
    LocalNode::run_with_hook(config, &late, async |node| {
        let fence = node.channel_of("fence", &["ann", "bob"]).await;
        let channel = node.channel_of("team", &["ann"]).await;
        node.channel_of("other", &["ann", "bob"]).await;
        let heads = async || wait_for_membership(node, |row| row.seq > 0).await;
        node.until("bob's user log has both joins", async || heads().await.1 == 2).await;
        let (own, _) = heads().await;
        late.late.send_replace(true);
        let mut bob = node.connect("bob", &[(&own, 0)]).await;
        node.until("bob's own log is read", async || late.was_read.load(Relaxed)).await;
        node.execute_as("bob", &channel, Operation::Join).await.unwrap();
        bob.send(unfollow(&channel)).await;
        bob.request(Ask::Ping(Ping::default())).await;
        let (own, known) = wait_for_membership(node, |row| row.seq > 1).await;
        late.late.send_replace(false);
        bob.events(&own, known).await;
        bob.request(Ask::Ping(Ping::default())).await;
        node.post_as("ann", &channel, "put aside").await;
        let last = node.post_as("ann", &fence, "heard later than the other").await;
        bob.events(&fence, last.seq).await;
        assert_eq!(bob.received(&channel), []);
    });
}
